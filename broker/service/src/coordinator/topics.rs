//! Provides groups with the cluster's topics, from the metadata image and the logs that this broker
//! leads.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use thalweg_cluster::{AclSubject, Image, Topic};
use thalweg_config::GroupSettings;
use thalweg_partition::PartitionTable;
use thalweg_protocol::access::{Operation, ResourceKind};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};

use thalweg_groups::{ClusterTopics, TopicChanges, TopicFacts};

/// One image, and the partitions of this broker.
#[derive(Clone, Debug)]
pub(super) struct ImageTopics {
    pub(super) image: Arc<Image>,
    pub(super) table: Arc<PartitionTable>,
    /// Whether the controller had confirmed this image, or an older one, when it was taken.
    pub(super) is_current: bool,
}

fn facts(topic: &Topic) -> TopicFacts {
    TopicFacts { id: topic.id, partitions: topic.partitions.len() }
}

/// The changes between two images that matter to groups. New leaders and settings do not.
pub fn changes_between(old: &Image, new: &Image) -> TopicChanges {
    let mut names = BTreeSet::new();
    for change in new.changed_topics(old) {
        let before = change.old.and_then(|topic| name_and_size(topic));
        let after = change.new.and_then(|topic| name_and_size(topic));
        if before != after {
            names.extend(before.into_iter().chain(after).map(|(name, _)| name.to_owned()));
        }
    }
    TopicChanges { names, has_new_acls: old.access().acls() != new.access().acls() }
}

/// `None` for a topic in the trash.
fn name_and_size(topic: &Topic) -> Option<(&str, usize)> {
    (!topic.is_trashed()).then(|| (topic.name.as_str(), topic.partitions.len()))
}

impl ClusterTopics for ImageTopics {
    fn named(&self, name: &str) -> Option<TopicFacts> {
        self.image.topic_named(name).map(|topic| facts(topic))
    }

    fn with_id(&self, id: TopicId) -> Option<TopicFacts> {
        self.image.live_topic(id).map(|topic| facts(topic))
    }

    fn name_of(&self, id: TopicId) -> Option<&str> {
        self.image.live_topic(id).map(|topic| topic.name.as_str())
    }

    fn was_deleted(&self, id: TopicId) -> bool {
        // Most topics exist, and the list of deleted ones may be long.
        self.image.topic(id).map_or_else(|| self.image.was_deleted(id), |topic| topic.is_trashed())
    }

    fn trashed_name(&self, id: TopicId) -> Option<&str> {
        Some(self.image.topic(id)?.trashed.as_ref()?.name.as_str())
    }

    fn last_name_of_deleted(&self, id: TopicId) -> Option<&str> {
        Some(self.image.last_name_of_deleted(id)?.as_str())
    }

    fn may_be_incomplete(&self) -> bool {
        self.table.has_lost_metadata()
    }

    fn hold_of(&self, id: TopicId) -> Option<(TopicId, u64)> {
        self.image.hold_of(id)
    }

    fn topics_in_merge(&self) -> Vec<TopicId> {
        self.image.topics_in_merge().collect()
    }

    fn is_mirror(&self, id: TopicId) -> bool {
        self.image.topic(id).is_some_and(|topic| topic.is_mirror())
    }

    fn records_since(&self, id: TopicId) -> Option<TimestampMs> {
        let topic = self.image.topic(id)?;
        topic.created.filter(|_| topic.mirror().first_epoch.is_none() && !topic.is_mirror())
    }

    fn wants_out_of_range_error(&self, group: &str) -> bool {
        GroupSettings::of(self.image.group_configs().of(group)).wants_out_of_range_error
    }

    fn each(&self, visit: &mut dyn FnMut(&str, TopicFacts)) {
        for topic in self.image.live_topics().filter(|topic| !topic.internal) {
            visit(topic.name.as_str(), facts(topic));
        }
    }

    fn has_acls(&self) -> bool {
        !self.image.access().acls().is_empty()
    }

    fn may_describe(
        &self,
        user: &str,
        token_groups: &[String],
        address: IpAddr,
        topic: TopicId,
    ) -> bool {
        let acls = self.image.access().acls();
        let user = AclSubject { user, groups: token_groups };
        self.name_of(topic).is_some_and(|name| {
            acls.decide(user, address, Operation::Describe, ResourceKind::Topic, name).is_allowed()
        })
    }

    fn preferred_leader(&self, topic_partition: TopicPartition) -> BrokerId {
        self.image
            .partition(topic_partition)
            .and_then(|entry| entry.brokers().next())
            .unwrap_or(BrokerId::NONE)
    }

    fn leader_epoch(&self, topic_partition: TopicPartition) -> Option<LeaderEpoch> {
        self.image.partition(topic_partition).map(|entry| entry.leader_epoch)
    }

    fn may_be_replaced_since(&self, topic_partition: TopicPartition, epoch: LeaderEpoch) -> bool {
        let Some(entry) = self.image.partition(topic_partition) else { return false };
        entry.leader == BrokerId::NONE || epoch < entry.unclean_epoch
    }

    fn log_end(&self, topic_partition: TopicPartition) -> Option<Offset> {
        let partition = self.table.get(topic_partition).ok()?;
        partition.leads_in(LeaderEpoch::FIRST).then(|| partition.reader().log_end())
    }
}
