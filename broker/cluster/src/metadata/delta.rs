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
            // The leaders of the newer topic obey the hold in the mark of the deleted topic.
            let merges = [changed.old, changed.new].map(|topic| topic.and_then(|it| it.merge()));
            if merges[0] != merges[1] {
                let newer = merges.iter().flatten().filter_map(|merge| new.topic(merge.newer));
                delta.partitions_changed.extend(newer.flat_map(|topic| topic.partition_ids()));
            }
        }
        delta
    }

    fn topic_changed(&mut self, before: &Arc<Topic>, topic: &Arc<Topic>) {
        let has_other_merge = before.merge().is_some() != topic.merge().is_some();
        if before.configs != topic.configs || before.name != topic.name || has_other_merge {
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
