//! Lists, sets and removes quotas.

use thalweg_cluster::AccessEdit;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::{Quota, QuotaEntity, QuotaKey, QuotaName};
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::kafka::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlterEntity, AlteredEntity, QuotaChange,
};
use thalweg_protocol::kafka::describe_client_quotas::{
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribedEntity, DescribedValue,
    EntityPart, QuotaComponent,
};
use thalweg_service::api::Failure;
use thalweg_service::api::access::describe;

use super::results::{EntryResult, alter, whole_reply};
use crate::frontend::IncomingRequest;
use crate::frontend::kafka::admin::entries::{Entries, check_distinct};
use crate::frontend::kafka::request::{RequestContext, Translate};

// The types of the parts of an entity.
const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
/// Kafka limits the rate of connections by address. This broker has no such quotas, so a filter for
/// them selects nothing.
const IP: &str = "ip";

// The ways in which a filter compares a part.
const MATCH_NAME: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_ANY: i8 = 2;

/// An entity as Kafka has it: the type and the name of each part, sorted. No name stands for the
/// default.
type Parts = Vec<(String, Option<String>)>;

impl Translate for DescribeClientQuotasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let request = describe::Request { quotas: true, ..Default::default() };
        context.begin(request, move |response: Result<describe::Response, Failure>| {
            let entries = match response {
                Ok(response) => select(&self, &response.quotas),
                // No quota applies on an open broker. Respond as Kafka does without quotas.
                Err(failure) if failure.code == ErrorCode::SecurityDisabled => select(&self, &[]),
                Err(failure) => Err(failure),
            };
            whole_reply(
                ApiKey::DescribeClientQuotas,
                entries,
                |error_code, error_message, entries| DescribeClientQuotasResponse {
                    error_code,
                    error_message,
                    entries,
                    ..Default::default()
                },
            )
        })
    }
}

fn select(
    filter: &DescribeClientQuotasRequest,
    quotas: &[Quota],
) -> Result<Vec<DescribedEntity>, Failure> {
    let DescribeClientQuotasRequest { components, strict } = filter;
    check_filter(components)?;
    let is_selected = |described: &DescribedEntity| {
        let has = |component| described.entity.iter().any(|part| matches(component, part));
        components.iter().all(has) && (!strict || described.entity.len() == components.len())
    };
    let entities = quotas.chunk_by(|left, right| left.entity == right.entity);
    Ok(entities.map(described).filter(is_selected).collect())
}

fn check_filter(components: &[QuotaComponent]) -> Result<(), Failure> {
    check_distinct(components.iter().map(|component| &component.entity_type))?;
    for QuotaComponent { entity_type, match_type, r#match: name } in components {
        match entity_type.as_str() {
            USER | CLIENT_ID => {}
            IP if components.len() == 1 => {}
            IP => return Err(invalid("a filter for ip cannot have another part")),
            "" => return Err(invalid("an entity type cannot be empty")),
            _ => {
                return Err(Failure::new(ErrorCode::UnsupportedVersion, unknown_type(entity_type)));
            }
        }
        if !matches!((*match_type, name), (MATCH_NAME, Some(_)) | (MATCH_DEFAULT | MATCH_ANY, None))
        {
            return Err(invalid("expected match type 0 with a name, or 1 or 2 without a name"));
        }
    }
    Ok(())
}

fn matches(component: &QuotaComponent, part: &EntityPart) -> bool {
    component.entity_type == part.entity_type
        && (component.match_type == MATCH_ANY || component.r#match == part.entity_name)
}

/// Describes the quotas of one entity.
fn described(quotas: &[Quota]) -> DescribedEntity {
    let QuotaEntity { user, client_id } = &quotas[0].entity;
    let part = |(entity_type, name): (&str, &Option<QuotaName>)| {
        let entity_name = match name.as_ref()? {
            QuotaName::Default => None,
            QuotaName::Named(name) => Some(name.clone()),
        };
        Some(EntityPart { entity_type: entity_type.to_owned(), entity_name })
    };
    let value = |quota: &Quota| DescribedValue { key: quota.key.to_string(), value: quota.value };
    DescribedEntity {
        entity: [(USER, user), (CLIENT_ID, client_id)].into_iter().filter_map(part).collect(),
        values: quotas.iter().map(value).collect(),
    }
}

impl Translate for AlterClientQuotasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let entry = |AlterEntity { entity, ops }| {
            let parts = entity.into_iter().map(|part| (part.entity_type, part.entity_name));
            let mut parts: Parts = parts.collect();
            parts.sort_unstable();
            let edits = entity_of(&parts).and_then(|entity| edits(&entity, &ops));
            (parts, edits)
        };
        let entries = Entries::split_distinct(self.entries.into_iter().map(entry));
        alter(context, entries, self.validate_only, |results| {
            let entries = results.into_iter().map(altered).collect();
            AlterClientQuotasResponse { entries, ..Default::default() }
        })
    }
}

fn entity_of(parts: &Parts) -> Result<QuotaEntity, Failure> {
    check_distinct(parts.iter().map(|(entity_type, _)| entity_type))?;
    let mut entity = QuotaEntity { user: None, client_id: None };
    for (entity_type, name) in parts {
        let name = Some(name.clone().map_or(QuotaName::Default, QuotaName::Named));
        match entity_type.as_str() {
            USER => entity.user = name,
            CLIENT_ID => entity.client_id = name,
            IP => {
                let message = "there are no quotas for addresses; \
                    the broker's limits.connections_per_address_max applies to each of them";
                return Err(invalid(message));
            }
            _ => return Err(invalid(unknown_type(entity_type))),
        }
    }
    entity.check().map_err(|error| invalid(error.to_string()))?;
    Ok(entity)
}

fn edits(entity: &QuotaEntity, changes: &[QuotaChange]) -> Result<Vec<AccessEdit>, Failure> {
    check_distinct(changes.iter().map(|change| &change.key))?;
    let mut edits = Vec::new();
    for QuotaChange { key: name, value, remove } in changes {
        let entity = entity.clone();
        match (QuotaKey::ALL.iter().copied().find(|key| key.name() == name), remove) {
            (Some(key), true) => edits.push(AccessEdit::RemoveQuota { entity, key }),
            (Some(key), false) => {
                edits.push(AccessEdit::SetQuota { quota: Quota { entity, key, value: *value } });
            }
            // As in Kafka. Tools remove each of Kafka's quotas that they do not set.
            (None, true) => {}
            (None, false) => {
                let known: Vec<_> = QuotaKey::ALL.iter().map(|key| key.name()).collect();
                let message = format!("there is no quota {name:?}; there are {}", known.join(", "));
                return Err(invalid(message));
            }
        }
    }
    Ok(edits)
}

fn altered(result: EntryResult<Parts>) -> AlteredEntity {
    let EntryResult { key, error_code, error_message, .. } = result;
    let part = |(entity_type, entity_name)| EntityPart { entity_type, entity_name };
    AlteredEntity { error_code, error_message, entity: key.into_iter().map(part).collect() }
}

fn unknown_type(entity_type: &str) -> String {
    format!("unknown entity type {entity_type:?}; expected {USER} or {CLIENT_ID}")
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidRequest, message)
}
