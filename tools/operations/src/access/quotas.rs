//! Sets and removes the limits of users and client ids.

use clap::ValueEnum;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::Admin;
use thalweg_client::access::{
    ADMIN, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue, TOKEN_GROUP_PREFIX, WILDCARD,
};
use thalweg_client::admin::AccessChange;

use super::alter::alter;
use super::no_effect::unknown_user_warning;
use crate::{Failure, FailureKind, Warned, values};

/// A kind of quota, as commands and forms name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    Produce,
    Consume,
    RequestPercentage,
    Connections,
}

impl Limit {
    pub const fn of(key: QuotaKey) -> Self {
        match key {
            QuotaKey::ProducerByteRate => Self::Produce,
            QuotaKey::ConsumerByteRate => Self::Consume,
            QuotaKey::RequestPercentage => Self::RequestPercentage,
            QuotaKey::ConnectionsMax => Self::Connections,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Produce => "produce",
            Self::Consume => "consume",
            Self::RequestPercentage => "request-percentage",
            Self::Connections => "connections",
        }
    }
}

/// One limit of a user, a client id, or both together.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownQuota<'a> {
    /// `*` stands for each user without a quota of its own.
    pub user: Option<&'a str>,
    pub client_id: Option<&'a str>,
    /// `producer_byte_rate`, `consumer_byte_rate`, `request_percentage` or `connections_max`.
    pub key: &'static str,
    pub value: f64,
}

impl<'a> From<&'a Quota> for ShownQuota<'a> {
    fn from(quota: &'a Quota) -> Self {
        let typed = |name: &'a QuotaName| match name {
            QuotaName::Default => WILDCARD,
            QuotaName::Named(name) => name.as_str(),
        };
        Self {
            user: quota.entity.user.as_ref().map(typed),
            client_id: quota.entity.client_id.as_ref().map(typed),
            key: quota.key.name(),
            value: quota.value.get(),
        }
    }
}

/// The clients with these names, of which `*` stands for each name without a quota of its own.
pub fn quota_entity(user: Option<String>, client_id: Option<String>) -> QuotaEntity {
    let name =
        |name: String| if name == WILDCARD { QuotaName::Default } else { QuotaName::Named(name) };
    QuotaEntity { user: user.map(name), client_id: client_id.map(name) }
}

/// Parses bytes per second, such as `10MiB` or `10MiB/s`.
pub fn byte_rate(text: &str) -> Result<QuotaValue, String> {
    let bytes = values::bytes(text.strip_suffix("/s").unwrap_or(text))?;
    Ok(QuotaValue::from_whole(u64::try_from(bytes).unwrap_or(u64::MAX)))
}

pub fn quota_in_words(Quota { key, value, .. }: &Quota) -> String {
    match key {
        QuotaKey::ProducerByteRate => format!("produce {}/s", values::size(value.whole())),
        QuotaKey::ConsumerByteRate => format!("consume {}/s", values::size(value.whole())),
        QuotaKey::RequestPercentage => format!("{value} % of a thread"),
        QuotaKey::ConnectionsMax => values::count(value.whole(), "connection"),
    }
}

/// A quota for each limit that has a value.
pub fn checked_quotas(
    entity: &QuotaEntity,
    limits: &[(QuotaKey, Option<QuotaValue>)],
) -> Result<Vec<Quota>, String> {
    let quotas = limits
        .iter()
        .filter_map(|&(key, value)| Some(Quota { entity: entity.clone(), key, value: value? }));
    let quotas: Vec<Quota> = quotas.collect();
    if quotas.is_empty() {
        return Err("name at least one limit".to_owned());
    }
    quotas.iter().try_for_each(check_quota)?;
    Ok(quotas)
}

/// Names a limit as commands and forms do. The protocol's own check names its key.
fn check_quota(quota: &Quota) -> Result<(), String> {
    if quota.entity.user.is_none() && quota.entity.client_id.is_none() {
        return Err("name a user, a client id or both".to_owned());
    }
    quota.entity.check().map_err(|error| error.to_string())?;
    if quota.check().is_ok() {
        return Ok(());
    }
    let limit = Limit::of(quota.key).name().replace('-', " ");
    Err(if quota.key == QuotaKey::ConnectionsMax && quota.entity.client_id.is_some() {
        "the limit of connections applies to users, not to client ids".to_owned()
    } else if quota.value.get() > 0.0 {
        format!("the limit for {limit} is too large; remove it for no limit")
    } else {
        format!("the limit for {limit} must be above 0; remove it for no limit")
    })
}

/// A warning if the entity names a group of tokens, on which a quota has no effect.
pub fn group_quota_warning(entity: &QuotaEntity) -> Option<&'static str> {
    matches!(&entity.user, Some(QuotaName::Named(user)) if user.starts_with(TOKEN_GROUP_PREFIX))
        .then_some("quotas apply to users, not to the groups in their tokens")
}

/// Sets the limits that have a value. The other limits stay.
pub async fn set_quotas(
    admin: &Admin,
    entity: &QuotaEntity,
    limits: &[(QuotaKey, Option<QuotaValue>)],
) -> Result<Warned<Vec<Quota>>, Failure> {
    let quotas = checked_quotas(entity, limits).map_err(Failure::usage)?;
    let user = match &entity.user {
        Some(QuotaName::Named(user)) => Some(user.as_str()),
        _ => None,
    };
    if user == Some(ADMIN) {
        return Err(Failure::usage(
            "nothing was changed: no quota applies to the built-in user admin; give the application a user of its own",
        ));
    }
    let mut set =
        alter(admin, quotas.iter().cloned().map(AccessChange::SetQuota).collect(), quotas).await?;
    set.warnings.extend(group_quota_warning(entity).map(str::to_owned));
    if let Some(user) = user {
        set.warnings.extend(unknown_user_warning(admin, user).await);
    }
    Ok(set)
}

/// Removes the limits in `only`, or all limits if it is empty.
pub async fn remove_quotas(
    admin: &Admin,
    entity: &QuotaEntity,
    only: &[Limit],
) -> Result<Warned<Vec<Quota>>, Failure> {
    let mut quotas = admin.list_quotas().await?;
    quotas.retain(|quota| {
        quota.entity == *entity && (only.is_empty() || only.contains(&Limit::of(quota.key)))
    });
    if quotas.is_empty() {
        return Err(Failure::new(
            FailureKind::NotFound,
            format!("there is no such quota for {entity}"),
        )
        .with_hint("`thalweg quota list` shows what there is"));
    }
    let removal =
        |quota: &Quota| AccessChange::RemoveQuota { entity: entity.clone(), key: quota.key };
    alter(admin, quotas.iter().map(removal).collect(), quotas).await
}
