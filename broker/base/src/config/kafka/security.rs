//! Refuses settings that ask for encryption, authentication or authorization: without them, the broker would be open
//! to clients that the operator wants to keep out.

use super::given::{KafkaSettings, Property};
use crate::config::error::ConfigError;

/// Settings that ask for security, each with the value that does not. Passwords, types of stores and the like ask for
/// nothing by themselves.
const DEMANDS: &[(&str, &str)] = &[
    ("allow.everyone.if.no.acl.found", "true"),
    ("alter.config.policy.class.name", ""),
    ("authorizer.class.name", ""),
    ("create.topic.policy.class.name", ""),
    ("sasl.enabled.mechanisms", "GSSAPI"),
    ("sasl.jaas.config", ""),
    ("sasl.mechanism.controller.protocol", "GSSAPI"),
    ("sasl.mechanism.inter.broker.protocol", "GSSAPI"),
    ("security.inter.broker.protocol", "PLAINTEXT"),
    ("security.protocol", "PLAINTEXT"),
    ("ssl.client.auth", "none"),
    ("ssl.keystore.filename", ""),
    ("ssl.keystore.key", ""),
    ("ssl.keystore.location", ""),
];

/// The error for a setting that asks for security. `subject` completes "asks for".
pub(super) fn refusal(property: &Property, subject: &str) -> ConfigError {
    property.error(&format!(
        "asks for {subject}, but Thalweg has no TLS, SASL or ACLs; remove it only if everybody who can reach this \
         broker may read and change all data"
    ))
}

/// The errors for all settings that ask for security, except listeners.
pub(super) fn refusals(settings: &KafkaSettings) -> impl Iterator<Item = ConfigError> {
    let asks = |property: &&Property| {
        let differs = |harmless: &str| !property.value.eq_ignore_ascii_case(harmless);
        property.is_set() && harmless_value(&property.name).is_some_and(differs)
    };
    settings.iter().filter(asks).map(|property| refusal(property, "security"))
}

pub(super) fn is_about_security(name: &str) -> bool {
    harmless_value(name).is_some()
}

/// Also finds the settings of a single listener, such as `listener.name.external.plain.sasl.jaas.config`.
fn harmless_value(name: &str) -> Option<&'static str> {
    let matches = |demand: &str| {
        name == demand || (name.starts_with("listener.name.") && name.ends_with(demand))
    };
    DEMANDS.iter().find(|(demand, _)| matches(demand)).map(|(_, harmless)| *harmless)
}
