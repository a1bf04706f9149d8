//! The difference between two images, as needed by a broker that holds replicas.

use std::sync::Arc;

use thalweg_protocol::{BrokerId, TopicPartition};

use super::image::{Image, Partition, Topic};

/// The difference between two images. Each list is ordered by topic id and partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delta {
    pub topics_created: Vec<Arc<Topic>>,
    /// Deleted topics, in their last state.
    pub topics_deleted: Vec<Arc<Topic>>,
    /// Topics with changed settings, in their new state.
    pub configs_changed: Vec<Arc<Topic>>,
    /// New partitions, and those with a changed leader, epoch, ISR or directory, in their new state.
    pub partitions_changed: Vec<(TopicPartition, Arc<Partition>)>,
    /// Partitions of deleted topics, in their last state.
    pub partitions_deleted: Vec<(TopicPartition, Arc<Partition>)>,
    /// Replicas that were moved to another broker: the old broker, and the partition before the change.
    pub replicas_removed: Vec<(BrokerId, (TopicPartition, Arc<Partition>))>,
    /// Whether a broker was added or changed.
    pub brokers_changed: bool,
}

impl Delta {
    /// Compares two images. Shared topics and partitions are skipped by address, so the cost depends on the number of
    /// topics, not of partitions.
    pub fn between(old: &Image, new: &Image) -> Self {
        let mut delta = Self { brokers_changed: old.brokers != new.brokers, ..Self::default() };
        if Arc::ptr_eq(&old.topics, &new.topics) {
            return delta;
        }
        for (id, topic) in old.topics.iter() {
            if !new.topics.contains_key(id) {
                delta.topic_deleted(topic);
            }
        }
        for (id, topic) in new.topics.iter() {
            match old.topics.get(id) {
                None => delta.topic_created(topic),
                Some(before) if Arc::ptr_eq(before, topic) => {}
                Some(before) => delta.topic_changed(before, topic),
            }
        }
        delta
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The changed partitions that `broker` now leads.
    pub fn to_lead(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = &(TopicPartition, Arc<Partition>)> {
        self.partitions_changed.iter().filter(move |(_, partition)| partition.leader == broker)
    }

    /// The changed partitions of which `broker` holds a replica without leading them.
    pub fn to_follow(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = &(TopicPartition, Arc<Partition>)> {
        self.partitions_changed.iter().filter(move |(_, partition)| {
            partition.leader != broker && partition.replica(broker).is_some()
        })
    }

    /// The partitions whose replica on `broker` must be deleted, in their last state.
    pub fn to_delete(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = &(TopicPartition, Arc<Partition>)> {
        self.partitions_deleted
            .iter()
            .filter(move |(_, partition)| partition.replica(broker).is_some())
            .chain(
                self.replicas_removed
                    .iter()
                    .filter(move |(holder, _)| *holder == broker)
                    .map(|(_, removed)| removed),
            )
    }

    fn topic_created(&mut self, topic: &Arc<Topic>) {
        self.topics_created.push(Arc::clone(topic));
        self.partitions_changed.extend(partitions(topic));
    }

    fn topic_deleted(&mut self, topic: &Arc<Topic>) {
        self.topics_deleted.push(Arc::clone(topic));
        self.partitions_deleted.extend(partitions(topic));
    }

    fn topic_changed(&mut self, before: &Arc<Topic>, topic: &Arc<Topic>) {
        if before.configs != topic.configs {
            self.configs_changed.push(Arc::clone(topic));
        }
        let changed = partitions(topic).filter(|(_, partition)| {
            before
                .partition(partition.index)
                .is_none_or(|one| !Arc::ptr_eq(one, partition) && one != partition)
        });
        for (at, partition) in changed {
            if let Some(old) = before.partition(at.partition) {
                let gone = old.brokers().filter(|broker| partition.replica(*broker).is_none());
                self.replicas_removed.extend(gone.map(|broker| (broker, (at, Arc::clone(old)))));
            }
            self.partitions_changed.push((at, partition));
        }
    }
}

fn partitions(topic: &Topic) -> impl Iterator<Item = (TopicPartition, Arc<Partition>)> + '_ {
    topic
        .partitions
        .iter()
        .map(|partition| (TopicPartition::new(topic.id, partition.index), Arc::clone(partition)))
}
