//! The topics of a simulated cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use thalweg_groups::{ClusterTopics, TopicChanges, TopicFacts};
use thalweg_protocol::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};

#[derive(Clone, Debug)]
pub struct WorldTopic {
    pub id: TopicId,
    pub ends: Vec<i64>,
}

/// Topics by name, with the end of each partition's log.
#[derive(Clone, Debug, Default)]
pub struct TopicWorld {
    pub topics: BTreeMap<String, WorldTopic>,
    /// The ACLs: a user, and a topic that it may describe.
    pub describable: Vec<(&'static str, TopicId)>,
    pub may_be_incomplete: bool,
    /// The names of deleted topics, which the metadata has from version 8 on.
    pub last_names: BTreeMap<TopicId, &'static str>,
    pub created: BTreeMap<TopicId, TimestampMs>,
    pub mirrors: BTreeSet<TopicId>,
    /// Whether all groups ask for the error below the log start.
    pub wants_errors: bool,
    deleted: BTreeSet<TopicId>,
    /// The deleted topics that can be restored, each with its former name.
    trash: BTreeMap<TopicId, (String, WorldTopic)>,
    made: u128,
    /// The topics that have changed since [`Self::take_changes`], and the ACLs at that time.
    changed: BTreeSet<String>,
    reported_acls: Vec<(&'static str, TopicId)>,
    look_ups: Arc<AtomicUsize>,
}

impl TopicWorld {
    /// Creates a topic. Ids are counted, so that a history is the same in every run.
    pub fn create(&mut self, name: &str, partitions: usize) -> TopicId {
        self.made += 1;
        self.changed.insert(name.to_owned());
        let id = TopicId::from_bytes(self.made.to_be_bytes());
        self.topics.insert(name.to_owned(), WorldTopic { id, ends: vec![0; partitions] });
        id
    }

    pub fn delete(&mut self, name: &str) {
        let topic = self.topics.remove(name).unwrap();
        self.deleted.insert(topic.id);
        self.changed.insert(name.to_owned());
    }

    pub fn put_into_trash(&mut self, name: &str) {
        let topic = self.topics[name].clone();
        self.delete(name);
        self.trash.insert(topic.id, (name.to_owned(), topic));
    }

    pub fn restore(&mut self, id: TopicId, name: &str) {
        let (_, topic) = self.trash.remove(&id).unwrap();
        self.deleted.remove(&id);
        assert!(self.topics.insert(name.to_owned(), topic).is_none(), "{name} is taken");
        self.changed.insert(name.to_owned());
    }

    pub fn rename(&mut self, name: &str, new_name: &str) {
        let id = self.topics[name].id;
        self.put_into_trash(name);
        self.restore(id, new_name);
    }

    pub fn purge(&mut self, id: TopicId) {
        self.trash.remove(&id).unwrap();
    }

    pub fn grow(&mut self, name: &str, partitions: usize) {
        let topic = self.topics.get_mut(name).unwrap();
        topic.ends.resize(partitions.max(topic.ends.len()), 0);
        self.changed.insert(name.to_owned());
    }

    pub fn take_changes(&mut self) -> TopicChanges {
        let has_new_acls = self.reported_acls != self.describable;
        self.reported_acls.clone_from(&self.describable);
        TopicChanges { names: std::mem::take(&mut self.changed), has_new_acls }
    }

    /// The number of topics and rights that groups have looked up since the last call.
    pub fn take_look_ups(&self) -> usize {
        self.look_ups.swap(0, Ordering::Relaxed)
    }

    fn count_look_up(&self) {
        self.look_ups.fetch_add(1, Ordering::Relaxed);
    }

    pub fn produce(&mut self, records: impl Fn() -> i64) {
        for topic in self.topics.values_mut() {
            topic.ends.iter_mut().for_each(|end| *end += records());
        }
    }

    pub fn end(&self, topic_partition: TopicPartition) -> Option<i64> {
        let topic = self.topics.values().find(|topic| topic.id == topic_partition.topic)?;
        topic.ends.get(usize::try_from(topic_partition.partition.get()).unwrap()).copied()
    }

    pub fn all(&self) -> Vec<TopicPartition> {
        let partitions = |topic: &WorldTopic| {
            let id = topic.id;
            (0..topic.ends.len()).map(move |number| topic_partition(id, number))
        };
        self.topics.values().flat_map(partitions).collect()
    }
}

pub fn topic_partition(topic: TopicId, number: usize) -> TopicPartition {
    TopicPartition::new(topic, PartitionIndex::new(i32::try_from(number).unwrap()))
}

impl ClusterTopics for TopicWorld {
    fn named(&self, name: &str) -> Option<TopicFacts> {
        self.count_look_up();
        let topic = self.topics.get(name)?;
        Some(TopicFacts { id: topic.id, partitions: topic.ends.len() })
    }

    fn may_be_incomplete(&self) -> bool {
        self.may_be_incomplete
    }

    fn with_id(&self, id: TopicId) -> Option<TopicFacts> {
        self.count_look_up();
        let topic = self.topics.values().find(|topic| topic.id == id)?;
        Some(TopicFacts { id, partitions: topic.ends.len() })
    }

    fn name_of(&self, id: TopicId) -> Option<&str> {
        self.topics.iter().find(|(_, topic)| topic.id == id).map(|(name, _)| name.as_str())
    }

    fn was_deleted(&self, id: TopicId) -> bool {
        self.deleted.contains(&id)
    }

    fn last_name_of_deleted(&self, id: TopicId) -> Option<&str> {
        self.last_names.get(&id).copied()
    }

    fn trashed_name(&self, id: TopicId) -> Option<&str> {
        self.trash.get(&id).map(|(name, _)| name.as_str())
    }

    fn is_mirror(&self, id: TopicId) -> bool {
        self.mirrors.contains(&id)
    }

    fn records_since(&self, id: TopicId) -> Option<TimestampMs> {
        self.created.get(&id).copied()
    }

    fn wants_out_of_range_error(&self, _: &str) -> bool {
        self.wants_errors
    }

    fn each(&self, visit: &mut dyn FnMut(&str, TopicFacts)) {
        for (name, topic) in &self.topics {
            self.count_look_up();
            visit(name, TopicFacts { id: topic.id, partitions: topic.ends.len() });
        }
    }

    fn has_acls(&self) -> bool {
        !self.describable.is_empty()
    }

    fn may_describe(
        &self,
        user: &str,
        _token_groups: &[String],
        _address: IpAddr,
        topic: TopicId,
    ) -> bool {
        self.count_look_up();
        self.describable.contains(&(user, topic))
    }

    fn leader_epoch(&self, topic_partition: TopicPartition) -> Option<LeaderEpoch> {
        self.with_id(topic_partition.topic).map(|_| LeaderEpoch::FIRST)
    }

    /// Each partition of a topic has a leader of its own.
    fn preferred_leader(&self, topic_partition: TopicPartition) -> BrokerId {
        BrokerId::new(topic_partition.partition.get())
    }

    fn log_end(&self, topic_partition: TopicPartition) -> Option<Offset> {
        self.end(topic_partition).map(Offset::new)
    }
}
