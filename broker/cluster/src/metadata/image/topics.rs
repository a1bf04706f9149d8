//! The topics of an image, with the indexes and counts that spare a visit of all partitions.
//!
//! A clone shares everything, and a change copies only the changed topic and the paths to it.
//! Invariant: the indexes and counts depend on the present topics alone, not on their history.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_config::TopicPattern;
use thalweg_protocol::{TimestampMs, TopicId, TopicName, TopicPartition};

use super::replica_counts::ReplicaCounts;
use super::{Configs, Factor, Partition, Topic};
use crate::access::SharedMap;
use crate::metadata::trashed::Trashed;

/// A topic that differs between two images. It exists in at least one of them.
#[derive(Clone, Copy, Debug)]
pub struct ChangedTopic<'a> {
    id: TopicId,
    pub old: Option<&'a Arc<Topic>>,
    pub new: Option<&'a Arc<Topic>>,
}

impl ChangedTopic<'_> {
    pub const fn id(&self) -> TopicId {
        self.id
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Topics {
    by_id: SharedMap<TopicId, Arc<Topic>>,
    by_name: SharedMap<TopicName, TopicId>,
    tiered: SharedMap<TopicId, ()>,
    count: usize,
    partitions: PartitionSummary,
    trash: TrashSummary,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TrashSummary {
    ids: SharedMap<TopicId, ()>,
    /// The topics by their former name, each with the time of its deletion.
    by_name: SharedMap<TopicName, BTreeSet<(TimestampMs, TopicId)>>,
    /// For each merge, the newer topic and then the topic in the trash.
    merges: SharedMap<(TopicId, TopicId), ()>,
    count: usize,
    partition_count: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct PartitionSummary {
    count: usize,
    unsettled: SharedMap<TopicPartition, ()>,
    moving: SharedMap<TopicPartition, ()>,
    replicas: ReplicaCounts,
}

impl Topics {
    pub(super) const fn count(&self) -> usize {
        self.count
    }

    pub(super) const fn partition_count(&self) -> usize {
        self.partitions.count
    }

    pub(super) const fn trashed_count(&self) -> usize {
        self.trash.count
    }

    pub(super) const fn trashed_partition_count(&self) -> usize {
        self.trash.partition_count
    }

    pub(crate) const fn replica_counts(&self) -> &ReplicaCounts {
        &self.partitions.replicas
    }

    pub(crate) fn get(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.by_id.get(&id)
    }

    pub(crate) fn named(&self, name: &str) -> Option<&Arc<Topic>> {
        self.get(*self.by_name.get(name)?)
    }

    /// The first name that is not below `start`.
    pub(crate) fn first_name_from(&self, start: &str) -> Option<&TopicName> {
        self.by_name.first_key_from(start)
    }

    pub(crate) fn by_id(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_id.iter().map(|(_, topic)| topic)
    }

    pub(super) fn by_name(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.iter().filter_map(|(_, id)| self.get(*id))
    }

    /// Visits no other topics.
    pub(crate) fn matching<'a>(
        &'a self,
        pattern: &'a TopicPattern,
    ) -> impl Iterator<Item = &'a Arc<Topic>> {
        let following = self.by_name.iter_from(pattern.start());
        let matching = following.take_while(|(name, _)| pattern.matches(name.as_str()));
        matching.filter_map(|(_, id)| self.get(*id))
    }

    pub(super) fn tiered(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.tiered.iter().filter_map(|(id, ())| self.get(*id))
    }

    pub(super) fn trashed(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.trash.ids.iter().filter_map(|(id, ())| self.get(*id))
    }

    pub(super) fn trashed_named<'a>(
        &'a self,
        name: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Arc<Topic>> + use<'a> {
        self.trash.by_name.get(name).into_iter().flatten().filter_map(|(_, id)| self.get(*id))
    }

    /// The topics in the trash whose merge has begun.
    pub(super) fn merging(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.trash.merges.iter().filter_map(|((_, deleted), ())| self.get(*deleted))
    }

    /// The topic in the trash that is being merged with this newer topic.
    pub(crate) fn merging_with(&self, newer: TopicId) -> Option<&Arc<Topic>> {
        let mut merges = self.trash.merges.iter();
        self.get(merges.find(|((id, _), ())| *id == newer).map(|((_, deleted), ())| *deleted)?)
    }

    pub(super) fn unsettled(&self) -> impl Iterator<Item = (&Arc<Topic>, &Arc<Partition>)> {
        self.partitions
            .unsettled
            .iter()
            .filter_map(|(topic_partition, ())| self.partition(*topic_partition))
    }

    pub(super) fn moving(&self) -> impl Iterator<Item = (&Arc<Topic>, &Arc<Partition>)> {
        self.partitions
            .moving
            .iter()
            .filter_map(|(topic_partition, ())| self.partition(*topic_partition))
    }

    fn partition(&self, topic_partition: TopicPartition) -> Option<(&Arc<Topic>, &Arc<Partition>)> {
        let topic = self.get(topic_partition.topic)?;
        Some((topic, topic.partition(topic_partition.partition)?))
    }

    pub(super) fn changed_since<'a>(
        &'a self,
        old: &'a Self,
    ) -> impl Iterator<Item = ChangedTopic<'a>> {
        self.by_id.differences(&old.by_id).map(|changed| ChangedTopic {
            id: *changed.key,
            old: changed.old,
            new: changed.new,
        })
    }

    /// Adds a topic whose id and name are unused.
    pub(crate) fn insert(&mut self, topic: Topic) {
        let id = topic.id;
        self.count += 1;
        for partition in &topic.partitions {
            self.partitions.replace(id, None, Some(partition));
        }
        set_member(&mut self.tiered, id, topic.is_tiered());
        self.trash.add(&topic);
        self.by_name.update(topic.name.clone(), |_| Some(id));
        self.by_id.update(id, |_| Some(Arc::new(topic)));
    }

    pub(crate) fn remove(&mut self, id: TopicId) -> Option<Arc<Topic>> {
        let topic = self.by_id.remove(&id)?;
        self.count -= 1;
        for partition in &topic.partitions {
            self.partitions.replace(id, Some(partition), None);
        }
        set_member(&mut self.tiered, id, false);
        self.trash.remove(&topic);
        self.by_name.remove(&topic.name);
        Some(topic)
    }

    /// Gives a topic a name that no other topic has, and replaces its mark.
    pub(crate) fn rename(&mut self, id: TopicId, name: TopicName, trashed: Option<Trashed>) {
        let topic = self.known_mut(id);
        let old = topic.clone();
        let new = Topic { name, trashed, ..old.clone() };
        topic.clone_from(&new);
        self.trash.remove(&old);
        self.trash.add(&new);
        self.by_name.remove(&old.name);
        self.by_name.update(new.name, |_| Some(id));
    }

    pub(crate) fn set_factor(&mut self, id: TopicId, factor: Factor) {
        self.known_mut(id).factor = Some(factor);
    }

    pub(crate) fn set_configs(&mut self, id: TopicId, configs: Configs) {
        let topic = self.known_mut(id);
        topic.configs = Arc::new(configs);
        let is_tiered = topic.is_tiered();
        set_member(&mut self.tiered, id, is_tiered);
    }

    /// Replaces the partition with the same index, or adds the topic's next partition.
    pub(crate) fn set_partition(&mut self, id: TopicId, partition: &Arc<Partition>) {
        let partitions = &mut self.known_mut(id).partitions;
        let position = usize::try_from(partition.index.get()).ok();
        let slot = position.and_then(|position| partitions.get_mut(position));
        let old = slot.map(|slot| std::mem::replace(slot, Arc::clone(partition)));
        if old.is_none() {
            assert_eq!(position, Some(partitions.len()), "the partitions of a topic have no gap");
            partitions.push(Arc::clone(partition));
        }
        if old.is_none() && self.trash.ids.get(&id).is_some() {
            self.trash.partition_count += 1;
        }
        self.partitions.replace(id, old.as_deref(), Some(partition));
    }

    fn known_mut(&mut self, id: TopicId) -> &mut Topic {
        Arc::make_mut(self.by_id.get_mut(&id).expect("the replay has looked the topic up"))
    }
}

impl TrashSummary {
    fn note_merge(&mut self, topic: &Topic, is_member: bool) {
        if let Some(merge) = topic.merge() {
            set_member(&mut self.merges, (merge.newer, topic.id), is_member);
        }
    }

    fn add(&mut self, topic: &Topic) {
        if let Some(trashed) = &topic.trashed {
            set_member(&mut self.ids, topic.id, true);
            self.by_name.update(trashed.name.clone(), |namesakes| {
                let mut namesakes = namesakes.unwrap_or_default();
                namesakes.insert((trashed.deleted, topic.id));
                Some(namesakes)
            });
            self.note_merge(topic, true);
            self.count += 1;
            self.partition_count += topic.partitions.len();
        }
    }

    fn remove(&mut self, topic: &Topic) {
        if let Some(trashed) = &topic.trashed {
            set_member(&mut self.ids, topic.id, false);
            self.by_name.update(trashed.name.clone(), |namesakes| {
                let mut namesakes = namesakes?;
                namesakes.remove(&(trashed.deleted, topic.id));
                (!namesakes.is_empty()).then_some(namesakes)
            });
            self.note_merge(topic, false);
            self.count -= 1;
            self.partition_count -= topic.partitions.len();
        }
    }
}

impl PartitionSummary {
    /// Accounts for a partition that is created, changed or deleted.
    fn replace(&mut self, topic: TopicId, old: Option<&Partition>, new: Option<&Partition>) {
        let Some(partition) = new.or(old) else { return };
        let topic_partition = TopicPartition::new(topic, partition.index);
        self.count += usize::from(new.is_some());
        self.count -= usize::from(old.is_some());
        set_member(&mut self.unsettled, topic_partition, new.is_some_and(|new| !new.is_settled()));
        set_member(&mut self.moving, topic_partition, new.is_some_and(|new| new.moving.is_some()));
        self.replicas.replace(old, new);
    }
}

fn set_member<K: Ord + Clone>(set: &mut SharedMap<K, ()>, key: K, is_member: bool) {
    if set.get(&key).is_some() != is_member {
        set.update(key, |_| is_member.then_some(()));
    }
}

#[cfg(test)]
impl Topics {
    /// The number of entries by id and by name that no clone shares.
    pub(crate) fn unshared_count(&self) -> usize {
        self.by_id.unshared().len() + self.by_name.unshared().len()
    }
}
