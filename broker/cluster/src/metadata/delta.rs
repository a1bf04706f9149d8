//! The difference between two images, as needed by a broker that holds replicas.

use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::image::{Image, Topic};

/// The difference between two images. Each list is ordered by topic id and partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delta {
    /// Topics with changed settings or another name, in their new state.
    pub configs_changed: Vec<Arc<Topic>>,
    /// New partitions, and those with a changed leader, epoch, ISR or replica.
    pub partitions_changed: Vec<TopicPartition>,
    /// The partitions of topics that are gone. A topic in the trash only has another name.
    pub partitions_deleted: Vec<TopicPartition>,
    /// Whether a broker was added or changed.
    pub brokers_changed: bool,
}

impl Delta {
    /// Compares two images. The cost depends on the changed topics, not on those that both share.
    pub fn between(old: &Image, new: &Image) -> Self {
        let mut delta = Self { brokers_changed: old.brokers != new.brokers, ..Self::default() };
        for changed in new.changed_topics(old) {
            match (changed.old, changed.new) {
                (Some(before), Some(topic)) => delta.topic_changed(before, topic),
                (None, Some(topic)) => delta.partitions_changed.extend(topic.partition_ids()),
                (Some(topic), None) => delta.partitions_deleted.extend(topic.partition_ids()),
                (None, None) => {}
            }
        }
        delta
    }

    fn topic_changed(&mut self, before: &Arc<Topic>, topic: &Arc<Topic>) {
        if before.configs != topic.configs || before.name != topic.name {
            self.configs_changed.push(Arc::clone(topic));
        }
        let changed = topic.partitions.iter().filter(|partition| {
            before
                .partition(partition.index)
                .is_none_or(|old| !Arc::ptr_eq(old, partition) && old != *partition)
        });
        self.partitions_changed
            .extend(changed.map(|partition| TopicPartition::new(topic.id, partition.index)));
    }
}
