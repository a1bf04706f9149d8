//! Lists the steps from Kafka's secured settings to a broker that starts and has users.

use crate::broker::BrokerConfig;
use crate::error::{ConfigError, SettingOrigin};
use crate::security::{AccessMode, LoginMethod};
use crate::setting::SourceSetting;

/// The error if one of Kafka's settings enforces access, and the cluster has no secret.
pub(crate) fn missing_secret(
    config: &BrokerConfig,
    settings: &[SourceSetting],
) -> Option<ConfigError> {
    let mode = settings.iter().rfind(|setting| setting.key == "access.mode")?;
    let is_from_kafka = mode.alias.as_ref().is_some_and(|name| *name != mode.key);
    if !is_from_kafka
        || config.access.mode() != AccessMode::Enforce
        || config.cluster_secret_file.is_some()
    {
        return None;
    }
    let (secret, password) = if matches!(mode.origin, SettingOrigin::Environment(_)) {
        ("THALWEG_CLUSTER_SECRET_FILE", "THALWEG_ACCESS__ADMIN_PASSWORD_FILE")
    } else {
        ("cluster_secret_file", "access.admin_password_file")
    };
    let users = password_mechanism(config).map_or_else(
        || {
            "Then give each client its rights with kafka-acls, as one of Kafka's super users"
                .to_owned()
        },
        |mechanism| {
            let option = format!("--mechanism {mechanism}");
            format!(
                "Write a password for the user admin to another file, and set {password} to its \
                 path. Then start the broker, and add each user, even those of a JAAS \
                 configuration: `thalweg user add NAME --new-password-file FILE --read TOPIC \
                 --write TOPIC --user admin --password-file ADMIN_FILE {option}`"
            )
        },
    );
    let message = format!(
        "SASL or an authorizer enforces logins and ACLs, which needs {secret} even for a single \
         broker. Write the output of `openssl rand -hex 32` to a file, the same for all brokers, and \
         set {secret} to its path. {users}"
    );
    Some(ConfigError::Kafka { origin: mode.origin.clone(), message })
}

/// A mechanism for passwords that a listener accepts, as `--mechanism` spells it.
fn password_mechanism(config: &BrokerConfig) -> Option<String> {
    let is_accepted = |login: &LoginMethod| {
        config.listeners.iter().any(|listener| config.logins(listener).contains(*login))
    };
    let mechanisms = [LoginMethod::ScramSha512, LoginMethod::ScramSha256, LoginMethod::Plain];
    mechanisms.into_iter().find(is_accepted).map(|login| login.name().to_ascii_lowercase())
}
