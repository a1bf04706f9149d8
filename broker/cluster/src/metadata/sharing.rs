//! The settings by which topics share the cluster, and the topics to which they apply.

use thalweg_config::TopicRule;
use thalweg_protocol::mirror::MIGRATION_TOPIC;
use thalweg_protocol::native::SCHEMAS_TOPIC;

use super::image::{Image, Topic};

impl Image {
    /// Whether floods are stopped, and replicas move only to even out bytes.
    pub fn shares_disks(&self) -> bool {
        self.settings().share_disks()
    }

    /// The rules that apply to a topic, by name.
    pub fn rules_of<'a>(&'a self, topic: &'a Topic) -> impl Iterator<Item = &'a TopicRule> {
        let rules = self.settings().topic_rules().values();
        rules.filter(|rule| rule.pattern.matches(topic.name.as_str()) && topic.is_user_topic())
    }
}

impl Topic {
    /// Whether rules and stops apply to it. They spare the trash, and the topics on which groups,
    /// schemas and migrations depend.
    pub fn is_user_topic(&self) -> bool {
        !self.internal
            && !self.is_trashed()
            && ![SCHEMAS_TOPIC, MIGRATION_TOPIC].contains(&self.name.as_str())
    }
}
