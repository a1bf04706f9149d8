//! The topic in which the cluster's registry stores its schemas.

use thalweg_base::config::SCHEMA_REGISTRY;
use thalweg_client::DescribedTopic;
use thalweg_protocol::native::SCHEMAS_TOPIC;

/// False for a `_schemas` of another registry, and if the user may not read the topic's settings.
pub fn is_registry_topic(topic: &DescribedTopic) -> bool {
    topic.name == SCHEMAS_TOPIC
        && topic
            .configs
            .iter()
            .any(|config| config.key == SCHEMA_REGISTRY && config.value == "true")
}
