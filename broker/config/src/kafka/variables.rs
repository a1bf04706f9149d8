//! The environment variables with which Kafka's container images are configured.
//!
//! A name begins with `KAFKA_`, or with Bitnami's `KAFKA_CFG_`. In the rest, `_` stands for a dot,
//! `__` for an underscore, and `___` for a hyphen. An empty variable counts as not set.

use super::counterparts::is_translated;
use super::given::{KafkaSettings, Property};
use super::security::is_about_security;
use crate::error::SettingOrigin;

/// The prefix in the images of Apache and Confluent.
const PREFIX: &str = "KAFKA_";

/// The prefix in Bitnami's image.
pub(super) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";

/// Adds the variables to `settings`. Those that are no settings, such as `KAFKA_HEAP_OPTS`, end
/// among the ignored ones.
pub(crate) fn read_variables(environment: &[(String, String)], settings: &mut KafkaSettings) {
    let mut variables: Vec<_> = environment.iter().collect();
    // Bitnami's image has a meaning of its own for some variables with the shorter prefix.
    variables.sort_by_key(|(variable, _)| variable.starts_with(BITNAMI_PREFIX));
    for (variable, value) in variables {
        // Compose passes a variable that is not defined as an empty one, which must not erase a
        // value of the file.
        if let Some(name) = setting_name(variable).filter(|_| !value.trim().is_empty()) {
            let origin = SettingOrigin::Environment(variable.clone());
            settings.insert(Property { name, value: value.trim().to_owned(), origin });
        }
    }
}

/// The warning for a start without `--kafka-env`, if the option would make a difference.
pub(crate) fn unused_variables(environment: &[(String, String)]) -> Option<String> {
    let counts = |variable: &&str| setting_name(variable).is_some_and(|name| has_effect(&name));
    let mut unused: Vec<&str> =
        environment.iter().map(|(variable, _)| variable.as_str()).filter(counts).collect();
    unused.sort_unstable();
    (!unused.is_empty())
        .then(|| format!("Kafka's variables count only with --kafka-env: {}", unused.join(", ")))
}

/// Whether the broker applies or refuses the setting of this name, and does not just ignore it.
pub(super) fn has_effect(name: &str) -> bool {
    is_translated(name) || is_about_security(name)
}

/// The name of the setting: `_` stands for a dot, `__` for an underscore, and `___` for a hyphen.
fn setting_name(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix(BITNAMI_PREFIX).or_else(|| variable.strip_prefix(PREFIX));
    let rest = rest.or((variable == "CLUSTER_ID").then_some(variable))?;
    Some(rest.to_ascii_lowercase().replace("___", "-").replace('_', ".").replace("..", "_"))
}
