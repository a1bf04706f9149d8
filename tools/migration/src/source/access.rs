//! Reads the ACLs and the quotas of the source, and finds out which topics and groups it hides.

use std::collections::BTreeMap;

use thalweg_protocol::access::{
    Acl, Operation, Pattern, PatternKind, Permission, Quota, QuotaEntity, QuotaKey, QuotaName,
    ResourceKind,
};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::describe_acls::{AclDescription, AclResource, DescribeAclsRequest};
use thalweg_protocol::kafka::describe_client_quotas::{
    DescribeClientQuotasRequest, DescribedValue, EntityPart,
};
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;

use super::brokers::Brokers;
use super::error::{SourceError, SourceErrorKind, check};
use super::topics::SourceLeaders;

/// Matches every value of a field in a filter of ACLs.
const ANY: i8 = 1;

/// A name that only a right to all topics, or to all groups, covers.
pub(crate) const UNUSED_NAME: &str = "0-thalweg-migrate-checks-its-rights";

/// The topics and groups that the source shows to the user.
#[derive(Clone, Debug)]
pub(crate) enum Visibility {
    /// With the hidden names, and the hidden prefixes followed by `*`.
    AllBut { topics: Vec<String>, groups: Vec<String> },
    /// The user has rights only to certain topics.
    Partial,
    /// The user has a right to all topics, but cannot see the denials.
    Unknown,
}

/// The way in which the source guards its topics.
#[derive(Clone, Debug, Default)]
pub(crate) struct Protection {
    /// Whether this connection has a login, or the source has ACLs or hides them.
    pub(crate) is_protected: bool,
    /// A sentence for each denial on topics that Thalweg cannot store.
    pub(crate) denials_left_out: Vec<String>,
}

/// The entries of the source, divided by whether Thalweg can store them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described<T> {
    /// Sorted.
    pub items: Vec<T>,
    /// A sentence for each other entry.
    pub left_out: Vec<String>,
}

impl<T: Ord> Described<T> {
    fn divide(entries: impl Iterator<Item = Result<T, String>>) -> Self {
        let mut items = Vec::new();
        let mut left_out = Vec::new();
        for entry in entries {
            match entry {
                Ok(item) => items.push(item),
                Err(reason) => left_out.push(reason),
            }
        }
        items.sort_unstable();
        left_out.sort_unstable();
        Self { items, left_out }
    }
}

pub(super) async fn acls(brokers: &Brokers) -> Result<Described<Acl>, SourceError> {
    let listed = resources(brokers).await?;
    let all = listed.iter().flat_map(|on| on.acls.iter().map(move |entry| acl(on, entry)));
    Ok(Described::divide(all))
}

pub(super) async fn protection(brokers: &Brokers) -> Result<Protection, SourceError> {
    let mut protection = Protection { is_protected: brokers.has_login(), ..Protection::default() };
    let listed = match resources(brokers).await {
        Ok(listed) => listed,
        Err(error) if error.is_retriable() => return Err(error),
        Err(error) => {
            protection.is_protected |= error.kind == SourceErrorKind::Denied;
            Vec::new()
        }
    };
    for resource in &listed {
        protection.is_protected |= !resource.acls.is_empty();
        if resource.resource_type.cast_unsigned() == ResourceKind::Topic.number() {
            let denials = resource.acls.iter().filter(|entry| is_denial(entry));
            protection.denials_left_out.extend(denials.filter_map(|it| acl(resource, it).err()));
        }
    }
    Ok(protection)
}

/// Includes the ACLs that Thalweg cannot store.
async fn resources(brokers: &Brokers) -> Result<Vec<AclResource>, SourceError> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        pattern_type_filter: ANY,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    };
    let response = brokers.call_any(&request).await?;
    // A source without an authorizer has no ACLs.
    if response.error_code != ErrorCode::SECURITY_DISABLED {
        check(response.error_code, "list the ACLs", "Describe on the cluster")?;
    }
    Ok(response.resources)
}

/// Asks for an unused name, and for the unlisted names in ACLs. The source refuses a forbidden name
/// whether it exists or not. A user who may list the ACLs gets all groups but the denied groups.
pub(super) async fn visibility(
    brokers: &Brokers,
    leaders: &SourceLeaders,
) -> Result<Visibility, SourceError> {
    let listed = match resources(brokers).await {
        Ok(listed) => Some(listed),
        Err(error) if error.is_retriable() => return Err(error),
        // `None` means that ACLs may exist, but the user may not list them.
        Err(error) => (error.kind != SourceErrorKind::Denied).then(Vec::new),
    };
    let mut patterns = BTreeMap::new();
    let mut groups = Vec::new();
    for resource in listed.as_deref().unwrap_or_default() {
        let name = &resource.resource_name;
        let is_prefix = resource.pattern_type.cast_unsigned() == PatternKind::Prefixed.number();
        let shown = if is_prefix { format!("{name}*") } else { name.clone() };
        let kind = ResourceKind::from_number(resource.resource_type.cast_unsigned());
        if kind == Some(ResourceKind::Topic) && name != "*" && !leaders.has(name) {
            patterns.insert(shown, name.clone());
        } else if kind == Some(ResourceKind::Group)
            && resource.acls.iter().any(is_denial)
            && hides_group(brokers, name).await?
        {
            groups.push(shown);
        }
    }
    groups.sort_unstable();
    let mut names: Vec<String> = patterns.values().cloned().collect();
    names.push(UNUSED_NAME.to_owned());
    let mut denied = Vec::new();
    for answer in leaders.describe(brokers, &names).await? {
        denied.push(answer.is_err_and(|error| error.kind == SourceErrorKind::Denied));
    }
    if denied.pop() == Some(true) {
        return Ok(Visibility::Partial);
    }
    let hidden = patterns.into_keys().zip(denied).filter(|(_, is_denied)| *is_denied);
    let topics = hidden.map(|(shown, _)| shown).collect();
    Ok(if listed.is_some() { Visibility::AllBut { topics, groups } } else { Visibility::Unknown })
}

/// Any broker can answer, because it checks the rights before it looks for the group.
async fn hides_group(brokers: &Brokers, name: &str) -> Result<bool, SourceError> {
    let request = DescribeGroupsRequest { groups: vec![name.to_owned()], ..Default::default() };
    let response = brokers.call_any(&request).await?;
    Ok(response
        .groups
        .iter()
        .all(|group| group.error_code == ErrorCode::GROUP_AUTHORIZATION_FAILED))
}

fn is_denial(entry: &AclDescription) -> bool {
    entry.permission_type.cast_unsigned() == Permission::Deny.number()
}

fn acl(resource: &AclResource, entry: &AclDescription) -> Result<Acl, String> {
    let principal = &entry.principal;
    let name = &resource.resource_name;
    let noun = if is_denial(entry) { "denial" } else { "ACL" };
    let left_out =
        |reason: &str| format!("the {noun} for {principal:?} on {name:?} is left out: {reason}");
    let user = principal.strip_prefix("User:").ok_or_else(|| left_out("it names no user"))?;
    let known = || {
        let pattern = Pattern {
            resource: ResourceKind::from_number(resource.resource_type.cast_unsigned())?,
            kind: PatternKind::from_number(resource.pattern_type.cast_unsigned())?,
            name: name.clone(),
        };
        let operation = Operation::from_number(entry.operation.cast_unsigned())?;
        let permission = Permission::from_number(entry.permission_type.cast_unsigned())?;
        Some(Acl {
            user: user.to_owned(),
            host: entry.host.clone(),
            pattern,
            operation,
            permission,
        })
    };
    let acl = known().ok_or_else(|| left_out("its resource or its operation is unknown"))?;
    acl.check().map_err(|error| left_out(&error.to_string()))?;
    Ok(acl)
}

pub(super) async fn quotas(brokers: &Brokers) -> Result<Described<Quota>, SourceError> {
    let response = brokers.call_any(&DescribeClientQuotasRequest::default()).await?;
    // An open cluster of Thalweg has no quotas.
    if response.error_code != ErrorCode::SECURITY_DISABLED {
        check(response.error_code, "list the quotas", "DescribeConfigs on the cluster")?;
    }
    let entities = response.entries.iter().flatten();
    let all = entities.flat_map(|of| of.values.iter().map(move |value| quota(&of.entity, value)));
    Ok(Described::divide(all))
}

fn quota(parts: &[EntityPart], described: &DescribedValue) -> Result<Quota, String> {
    let left_out = |reason: &str| {
        let part = |part: &EntityPart| {
            format!("{} {}", part.entity_type, part.entity_name.as_deref().unwrap_or("<default>"))
        };
        let entity = parts.iter().map(part).collect::<Vec<_>>().join(" with ");
        let key = described.key.escape_debug();
        let entity = entity.escape_debug();
        format!("the quota {key} of {entity} is left out: {reason}")
    };
    let mut entity = QuotaEntity { user: None, client_id: None };
    for part in parts {
        let name = Some(part.entity_name.clone().map_or(QuotaName::Default, QuotaName::Named));
        match part.entity_type.as_str() {
            "user" => entity.user = name,
            "client-id" => entity.client_id = name,
            _ => return Err(left_out("only users and client ids have quotas here")),
        }
    }
    let key = QuotaKey::from_name(&described.key);
    let key = key.ok_or_else(|| left_out("there is no such quota here"))?;
    let quota = Quota { entity, key, value: described.value };
    quota.check().map_err(|error| left_out(&error.to_string()))?;
    Ok(quota)
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::access::QuotaValue;

    use super::*;

    #[test]
    fn acls_that_cannot_be_stored_are_named() {
        let resource = AclResource {
            resource_type: 2,
            resource_name: "orders".to_owned(),
            ..Default::default()
        };
        let denial = |principal: &str, host: &str| {
            let principal = principal.to_owned();
            let host = host.to_owned();
            acl(&resource, &AclDescription { principal, host, operation: 4, permission_type: 2 })
        };
        let orders = Pattern::literal(ResourceKind::Topic, "orders");
        assert_eq!(denial("User:eve", "*"), Ok(Acl::deny("eve", Operation::Write, orders)));
        let expected = r#"the denial for "Group:a" on "orders" is left out: it names no user"#;
        assert_eq!(denial("Group:a", "*"), Err(expected.to_owned()));
        assert!(denial("User:eve", "example.org").unwrap_err().contains("one IP address"));
    }

    #[test]
    fn quotas_that_cannot_be_stored_are_named() {
        let read = |entity_type: &str, key: &str| {
            let part = EntityPart { entity_type: entity_type.to_owned(), entity_name: None };
            quota(&[part], &DescribedValue { key: key.to_owned(), value: QuotaValue::new(9.0) })
        };
        assert_eq!(read("user", "producer_byte_rate").unwrap().entity.to_string(), "each user");
        assert!(read("ip", "connection_creation_rate").unwrap_err().contains("of ip <default>"));
        assert!(read("user", "controller_mutation_rate").unwrap_err().contains("no such quota"));
    }
}
