//! Protects the topic of the schema registry, and checks the topics that depend on the registry.
//!
//! The registry orders its changes in one partition, and retention would delete schemas that
//! records still need.

use thalweg_config::{
    CleanupPolicy, SCHEMA_REGISTRY, SchemaValidation, TopicConfig, TopicConfigError, TopicOverrides,
};
use thalweg_protocol::TopicName;
use thalweg_protocol::native::SCHEMAS_TOPIC;

use super::{Refusal, Rules};
use crate::metadata::image::{Configs, Image, Topic, is_switched_on};

/// Checks a topic as it is after its creation or a change.
pub(super) fn check(
    image: &Image,
    name: &TopicName,
    partitions: usize,
    configs: &Configs,
) -> Result<(), Refusal> {
    // Without the defaults, which could change later.
    let config = TopicConfig::resolve(&TopicOverrides::new(), configs);
    // A request that replaces all settings must not drop the policy together with its protection.
    let was_registry = image.topic_named(name.as_str()).is_some_and(|it| it.is_registry());
    let reason = if !is_switched_on(configs, SCHEMA_REGISTRY) && !was_registry {
        return Ok(());
    } else if name.as_str() != SCHEMAS_TOPIC {
        "only the topic _schemas can have schema.registry=true"
    } else if partitions != 1 {
        "with schema.registry=true, the topic must have exactly one partition"
    } else if config.cleanup_policy != CleanupPolicy::Compact {
        "with schema.registry=true, the topic itself must have cleanup.policy=compact"
    } else {
        return Ok(());
    };
    Err(refuse(name, reason))
}

/// Refuses to begin the validation of schemas while producers register their schemas elsewhere.
/// The topic would then accept no record.
pub(super) fn check_validation(
    image: &Image,
    name: &TopicName,
    configs: &Configs,
    rules: &Rules,
) -> Result<(), Refusal> {
    let validates = |configs: &Configs| SchemaValidation::of(configs).is_some();
    let has_validated = image.topic_named(name.as_str()).is_some_and(|it| validates(&it.configs));
    let reason = if !validates(configs) || has_validated {
        return Ok(());
    } else if image.topic_named(SCHEMAS_TOPIC).is_some_and(|topic| !topic.is_registry()) {
        "the validation of schemas needs the built-in registry, but _schemas belongs to another \
         registry: stop that registry, and set schema.registry=true for _schemas"
    } else if rules.has_other_registry {
        "the validation of schemas needs the built-in registry, but the brokers use another \
         registry: import its schemas, and remove schema_registry.url"
    } else {
        return Ok(());
    };
    Err(refuse(name, reason))
}

/// Refuses to delete the registry's topic, unless it is a mirror, which holds only a copy.
pub(super) fn check_deletion(topic: &Topic) -> Result<(), Refusal> {
    if topic.is_registry() && !topic.is_mirror() {
        let reason = "the topic holds the schemas without which records cannot be decoded, and a \
            new topic would give their ids to other schemas; to delete it anyway, first set \
            schema.registry=false";
        return Err(refuse(&topic.name, reason));
    }
    Ok(())
}

fn refuse(name: &TopicName, reason: &str) -> Refusal {
    Refusal::Config { name: name.clone(), reason: TopicConfigError::Together(reason.to_owned()) }
}
