//! Limits for groups, and the context in which requests are processed.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use thalweg_config::GroupsConfig;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_units::Millis;

use crate::shares::OtherShards;
use crate::starts::ClientConnection;

/// Limits and defaults for groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupOptions {
    pub session_timeout_ms: u32,
    pub session_timeout_ms_min: u32,
    pub session_timeout_ms_max: u32,
    pub classic_session_timeout_ms_min: u32,
    /// The time for which the first rebalance of a classic group waits for more members.
    pub initial_delay: Duration,
    /// The interval in which members should send heartbeats.
    pub heartbeat_interval_ms: u32,
    /// The default time for releasing revoked partitions.
    pub drain_timeout_ms: u32,
    /// The maximum of that time.
    pub drain_timeout_ms_max: u32,
    /// The maximum number of members of one group.
    pub members_max: usize,
    /// The maximum number of members of all groups of one broker.
    pub members_all_max: usize,
    /// The number of groups of one broker beyond which each user gets only its share.
    pub groups_max: usize,
    /// The maximum length of commit metadata, in bytes.
    pub metadata_bytes_max: usize,
    /// The size of all saves of one broker beyond which the scans of their queues pause.
    pub save_bytes_max: usize,
    /// The retention time of offsets in a group without members, and in former topics; `None` if
    /// no setting names one.
    pub offsets_retention: Option<Duration>,
    /// Retention times of single groups. A name that ends in `*` is a prefix. The first match
    /// applies.
    pub offsets_retention_overrides: Vec<(String, Duration)>,
}

impl Default for GroupOptions {
    fn default() -> Self {
        Self::of(&GroupsConfig::default())
    }
}

impl GroupOptions {
    pub fn of(config: &GroupsConfig) -> Self {
        let ms = |time: Millis| u32::try_from(time.ms()).unwrap_or(u32::MAX);
        let count = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
        let own = config.offsets_retention_overrides.iter();
        Self {
            session_timeout_ms: ms(config.session_timeout_ms),
            session_timeout_ms_min: ms(config.session_timeout_ms_min),
            session_timeout_ms_max: ms(config.session_timeout_ms_max),
            classic_session_timeout_ms_min: ms(config.classic_session_timeout_ms_min),
            initial_delay: config.initial_delay_ms.duration(),
            heartbeat_interval_ms: ms(config.heartbeat_interval_ms),
            drain_timeout_ms: ms(config.drain_timeout_ms),
            drain_timeout_ms_max: ms(config.drain_timeout_ms_max),
            members_max: count(config.members_max),
            members_all_max: count(config.members_all_max),
            groups_max: count(config.groups_max),
            metadata_bytes_max: count(config.metadata_bytes_max),
            save_bytes_max: 128 * 1024 * 1024,
            offsets_retention: config.offsets_retention_ms.map(Millis::duration),
            offsets_retention_overrides: own
                .map(|own| (own.group.clone(), own.time.duration()))
                .collect(),
        }
    }

    /// The retention time of the offsets of `group` once nobody uses them; `None` if they last as
    /// long as their topics.
    pub fn retention_of(&self, group: &str) -> Option<Duration> {
        let fits = |(name, _): &&(String, Duration)| match name.strip_suffix('*') {
            Some(start) => group.starts_with(start),
            None => group == name,
        };
        let own = self.offsets_retention_overrides.iter().find(fits);
        own.map(|(_, time)| *time).or(self.offsets_retention)
    }
}

/// The properties of a topic that matter to groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicFacts {
    pub id: TopicId,
    pub partitions: usize,
}

/// The difference between two states of [`ClusterTopics`], as far as it matters to groups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicChanges {
    /// The names whose topics were created, deleted, restored, renamed or extended.
    pub names: BTreeSet<String>,
    /// Whether an ACL was added or removed.
    pub has_new_acls: bool,
}

impl TopicChanges {
    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && !self.has_new_acls
    }
}

/// The current topics of the cluster.
///
/// A topic in the trash counts as deleted, and has neither facts nor a name. It may return, though,
/// so its offsets, saves and transactions stay until its purge.
pub trait ClusterTopics: Sync {
    fn named(&self, name: &str) -> Option<TopicFacts>;

    fn with_id(&self, id: TopicId) -> Option<TopicFacts>;

    fn name_of(&self, id: TopicId) -> Option<&str>;

    /// Whether the topic was deleted. One that is only missing may be newer than this broker's
    /// metadata.
    fn was_deleted(&self, id: TopicId) -> bool;

    /// The former name of a topic that is in the trash.
    fn trashed_name(&self, _: TopicId) -> Option<&str> {
        None
    }

    /// The last name of a topic that was deleted for good, if the metadata still has it. May be
    /// slow.
    fn last_name_of_deleted(&self, _: TopicId) -> Option<&str> {
        None
    }

    fn is_trashed(&self, id: TopicId) -> bool {
        self.trashed_name(id).is_some()
    }

    /// Whether the metadata has lost changes, so that a missing topic may return with a newer copy
    /// of the metadata.
    fn may_be_incomplete(&self) -> bool {
        false
    }

    /// If a merge holds the topic, the deleted topic of that merge and the number of the hold.
    fn hold_of(&self, _: TopicId) -> Option<(TopicId, u64)> {
        None
    }

    /// The newer topics of the merges that are running.
    fn topics_in_merge(&self) -> Vec<TopicId> {
        Vec::new()
    }

    /// Whether only copiers write to the topic.
    fn is_mirror(&self, _: TopicId) -> bool {
        false
    }

    /// The time at which the topic was created without records; `None` if that is unknown, or if it
    /// has got older records from another cluster.
    fn records_since(&self, _: TopicId) -> Option<TimestampMs> {
        None
    }

    /// Whether the settings of a group ask for an error if its offset is below the log start.
    fn wants_out_of_range_error(&self, _group: &str) -> bool {
        false
    }

    /// Visits all topics that are not internal, by name.
    fn each(&self, visit: &mut dyn FnMut(&str, TopicFacts));

    /// Whether the cluster has any ACL.
    fn has_acls(&self) -> bool;

    /// Whether the ACLs allow the user, with the groups of its token, at this address to describe
    /// the topic.
    fn may_describe(
        &self,
        user: &str,
        token_groups: &[String],
        address: IpAddr,
        topic: TopicId,
    ) -> bool;

    /// The log end offset of a partition; `None` if this broker does not lead it.
    fn log_end(&self, topic_partition: TopicPartition) -> Option<Offset>;

    /// The broker that leads the partition unless that broker is down.
    fn preferred_leader(&self, _: TopicPartition) -> BrokerId {
        BrokerId::NONE
    }

    /// The leader epoch of a partition in the metadata; `None` if the partition is unknown.
    fn leader_epoch(&self, topic_partition: TopicPartition) -> Option<LeaderEpoch>;

    /// Whether an unclean election or an attachment of the store may have replaced records of the
    /// partition since this leader epoch, or may be about to.
    fn may_be_replaced_since(&self, _: TopicPartition, _: LeaderEpoch) -> bool {
        false
    }
}

/// The context of a request: the time, the topics, and the sizes of other shards.
#[derive(Clone, Copy)]
pub struct GroupContext<'a> {
    /// The time for sessions.
    pub now: Monotonic,
    /// The time for commits. Nothing expires by it: see `expiry_time`.
    pub wall: TimestampMs,
    /// How far `wall` may be ahead of the true time; `None` if that is unknown.
    pub uncertainty_ms: Option<i64>,
    pub topics: &'a dyn ClusterTopics,
    /// The number of groups in other shards of this broker.
    pub groups_elsewhere: usize,
    /// The number of members in other shards of this broker.
    pub members_elsewhere: usize,
    /// The size of subscriptions and assignments of classic members in other shards of this broker.
    pub classic_bytes_elsewhere: usize,
    /// The size of the saves in other shards of this broker.
    pub save_bytes_elsewhere: usize,
    /// The number of transactional ids in other shards of this broker.
    pub transactional_ids_elsewhere: usize,
    /// The parts that users have in those groups and ids; `None` if there are no other shards.
    pub other_shards: Option<&'a dyn OtherShards>,
    /// The user for whom a new group or id counts. The shard sets it for a request that names its
    /// user.
    pub user: Option<&'a Arc<str>>,
    /// The connection of the client. The shard sets it for a request that names its connection.
    pub connection: Option<&'a ClientConnection>,
    /// Whether the controller has confirmed recently that this broker's metadata is current.
    pub has_current_lease: bool,
    /// Whether the cluster has metadata version 9, which adds the facts that safe defaults need.
    pub has_safe_defaults: bool,
}

impl GroupContext<'_> {
    /// The only time against which anything may expire by age; `None` while expiry pauses.
    pub(crate) fn expiry_time(&self) -> Option<TimestampMs> {
        self.uncertainty_ms.map(|uncertainty_ms| self.wall.plus(uncertainty_ms.saturating_neg()))
    }

    /// The time before which something has certainly been for longer than `age`; `None` while
    /// expiry pauses.
    pub(crate) fn expiry_time_before(&self, age: Duration) -> Option<TimestampMs> {
        let age_ms = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
        self.expiry_time().map(|time| time.plus(-age_ms))
    }

    /// The topic's name, or its id if it was deleted.
    pub(crate) fn name_of_topic(&self, id: TopicId) -> String {
        self.topics.name_of(id).map_or_else(|| id.to_string(), str::to_owned)
    }

    /// `<topic>:<partition>`, for messages.
    pub(crate) fn name_of_partition(&self, topic_partition: TopicPartition) -> String {
        format!("{}:{}", self.name_of_topic(topic_partition.topic), topic_partition.partition)
    }
}
