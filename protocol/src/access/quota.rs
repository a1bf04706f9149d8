//! A quota: a limit for a user, a client id, or both, on each broker.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use super::choices::choices;
use super::error::AccessError;
use super::name::check_name;

choices! {
    /// The quantity that a quota limits.
    pub enum QuotaKey {
        /// Produced bytes per second.
        ProducerByteRate = 1, "producer_byte_rate";
        /// Fetched bytes per second.
        ConsumerByteRate = 2, "consumer_byte_rate";
        /// The time for handling requests, in percent of one thread.
        RequestPercentage = 3, "request_percentage";
        /// The open connections of a user. Kafka has no such quota.
        ConnectionsMax = 4, "connections_max";
    }
}

/// A user or a client id in a quota.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaName {
    /// Each user, or each client id, that has no quota of its own.
    Default,
    /// The user or client id with this name.
    Named(String),
}

/// The clients to which a quota applies. At least one part is present.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuotaEntity {
    /// The user; with `None`, all users of a client id share the quota.
    pub user: Option<QuotaName>,
    /// The client id; with `None`, all clients of a user share the quota.
    pub client_id: Option<QuotaName>,
}

impl QuotaEntity {
    /// Checks that quotas can be stored for the entity.
    pub fn check(&self) -> Result<(), AccessError> {
        if self.user.is_none() && self.client_id.is_none() {
            return Err(AccessError::Quota("a quota needs a user, a client id or both".to_owned()));
        }
        for (subject, name) in
            [("the user of a quota", &self.user), ("the client id of a quota", &self.client_id)]
        {
            if let Some(QuotaName::Named(name)) = name {
                check_name(subject, name).map_err(AccessError::Quota)?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (part, name) in [("user", &self.user), ("client id", &self.client_id)] {
            match name {
                Some(QuotaName::Named(name)) => write!(f, "{separator}{part} {name:?}")?,
                Some(QuotaName::Default) => write!(f, "{separator}each {part}")?,
                None => continue,
            }
            separator = " with ";
        }
        Ok(())
    }
}

/// The limit of a quota: a floating-point number, as in Kafka, but with a total order.
#[derive(Clone, Copy, Debug)]
pub struct QuotaValue(f64);

impl QuotaValue {
    /// The largest limit. Kafka's tools send it for the largest 64-bit number.
    const MAX: f64 = 9_223_372_036_854_775_808.0;

    /// Wraps a number; [`Quota::check`] decides whether it is valid.
    pub const fn new(value: f64) -> Self {
        Self(value)
    }

    /// The number.
    pub const fn get(self) -> f64 {
        self.0
    }

    /// The value that is nearest to a whole number.
    #[expect(clippy::cast_precision_loss, reason = "no limit needs more than 15 digits")]
    pub const fn from_whole(value: u64) -> Self {
        Self(value as f64)
    }

    /// The number without its fraction.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
    pub const fn whole(self) -> u64 {
        self.0 as u64
    }
}

impl Ord for QuotaValue {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.total_cmp(&other.0)
    }
}

impl PartialOrd for QuotaValue {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for QuotaValue {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for QuotaValue {}

impl Hash for QuotaValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.to_bits().hash(state);
    }
}

impl fmt::Display for QuotaValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// One limit for one entity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Quota {
    /// The clients.
    pub entity: QuotaEntity,
    /// The quantity.
    pub key: QuotaKey,
    /// The limit on each broker.
    pub value: QuotaValue,
}

impl Quota {
    /// Checks that the quota can be stored.
    pub fn check(&self) -> Result<(), AccessError> {
        let Self { entity, key, value: QuotaValue(value) } = self;
        entity.check()?;
        let is_in_range = *value > 0.0 && *value <= QuotaValue::MAX;
        let message = if !is_in_range {
            format!("{key} must be above 0 and fit 63 bits, not {value:?}; remove it for no limit")
        } else if *key != QuotaKey::RequestPercentage && value.fract() > 0.0 {
            format!("{key} must be a whole number, not {value:?}")
        } else if *key == QuotaKey::ConnectionsMax && entity.client_id.is_some() {
            format!("{key} applies to users, not to client ids")
        } else {
            return Ok(());
        };
        Err(AccessError::Quota(message))
    }
}

#[cfg(test)]
mod tests {
    use super::QuotaKey::{ConnectionsMax, ProducerByteRate, RequestPercentage};
    use super::*;

    fn entity() -> QuotaEntity {
        let user = Some(QuotaName::Named("billing".to_owned()));
        QuotaEntity { user, client_id: Some(QuotaName::Default) }
    }

    fn check(key: QuotaKey, value: f64) -> Result<(), AccessError> {
        Quota { entity: entity(), key, value: QuotaValue::new(value) }.check()
    }

    #[test]
    fn values_are_positive_and_finite() {
        for value in [0.0, -1.0, f64::NAN, f64::INFINITY, 1e19] {
            assert!(check(RequestPercentage, value).is_err(), "{value}");
        }
        let unlimited = QuotaValue::from_whole(i64::MAX.cast_unsigned());
        assert_eq!(check(ProducerByteRate, unlimited.get()), Ok(()));
    }

    #[test]
    fn only_a_percentage_has_a_fraction() {
        assert_eq!(check(RequestPercentage, 0.5), Ok(()));
        assert!(check(ProducerByteRate, 1.5).is_err());
    }

    #[test]
    fn entity_must_fit_the_key() {
        assert!(check(ConnectionsMax, 1.0).is_err());
        assert!(QuotaEntity { user: None, client_id: None }.check().is_err());
    }

    #[test]
    fn entity_is_shown_in_words() {
        assert_eq!(entity().to_string(), r#"user "billing" with each client id"#);
    }
}
