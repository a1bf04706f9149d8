//! The state of the cluster (brokers, topics, partitions, access) as of one index of the metadata
//! log.
//!
//! A published [`Image`] is immutable. A change creates the next image, which shares all unchanged
//! parts. Only `replay` creates changes, and only from records.

mod replica_counts;
mod topics;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_config::{MirrorSettings, MirrorState, REMOTE_STORAGE_ENABLE, SCHEMA_REGISTRY};
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, LeaderEpoch, Offset, PartitionIndex, ProducerId,
    TimestampMs, TopicId, TopicName, TopicPartition, number,
};
use thalweg_safeguards::defects::{Defect, planted};

pub(crate) use self::replica_counts::Counted;
pub use self::topics::ChangedTopic;
use self::topics::Topics;
use super::cluster_settings::ClusterSettings;
use super::entry_id::{MetadataIndex, Term};
use super::erasures::{ErasedCopy, Erasures};
use super::field::fields;
use super::former_names::FormerNames;
use super::group_configs::GroupConfigs;
use super::moves::Move;
use super::producer_owners::ProducerOwners;
use super::request_id::{AnsweredRequest, RequestId};
use super::sickness::Sickness;
use super::space_stop::SpaceStop;
use super::tiering::Tiering;
use super::trashed::{TopicMerge, Trashed};
use super::voters::Voters;
use crate::access::Access;

number! {
    /// Increases with every change of a partition's entry. A leader's ISR proposal contains the
    /// epoch that it knows.
    PartitionEpoch(i32)
}

impl PartitionEpoch {
    pub const FIRST: Self = Self::new(0);

    /// The next epoch. Saturates at the maximum.
    #[must_use]
    pub const fn next(self) -> Self {
        Self::new(self.get().saturating_add(1))
    }
}

/// The name of the setting that [`Topic::insync_replicas_min`] reads.
pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// A topic's stored settings, by name. `controller/topic_settings.rs` explains the entries.
pub type Configs = BTreeMap<String, String>;

pub(crate) fn is_switched_on(configs: &Configs, setting: &str) -> bool {
    configs.get(setting).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fields! {
    /// The address for clients of one listener of a broker.
    pub struct Endpoint {
        pub listener: String,
        pub host: String,
        pub port: u16,
    }

    pub struct Replica {
        pub broker: BrokerId,
        /// The log directory that contains its folder; [`DirectoryId::NONE`] until the broker has
        /// created the folder. Once this is set, a missing folder means a missing disk, and the
        /// folder is never created again.
        pub directory: DirectoryId,
    }

    /// The end of a replica's log, as its broker reported it for an election.
    pub struct ReplicaEnd {
        pub broker: BrokerId,
        pub last_epoch: LeaderEpoch,
        pub log_end: Offset,
    }

    /// A broker that was removed from the cluster.
    pub struct RemovedBroker {
        pub id: BrokerId,
        /// The epoch of its last registration.
        pub epoch: BrokerEpoch,
        /// Its log directories. A broker that returns with one of them is refused.
        pub directories: Vec<DirectoryId>,
        /// Whether it was draining and had no replicas left. The broker itself may have missed the
        /// images that show this.
        pub was_drained: bool = since 4 else false,
    }

    /// The number of replicas that each partition of a topic is to have.
    #[derive(Copy)]
    pub struct Factor {
        pub replicas: u16,
        /// Whether it follows the default upwards as brokers join.
        pub is_automatic: bool,
    }

    /// One partition of a topic.
    ///
    /// Invariants: `isr`, `eligible` and `unclean` are disjoint subsets of the replicas; the ISR is
    /// empty only while there is no leader; the replicas include both lists of a move.
    pub struct Partition {
        pub index: PartitionIndex,
        /// All replicas, the preferred leader first. No broker appears twice.
        pub replicas: Vec<Replica>,
        pub isr: Vec<BrokerId>,
        /// The leader, a member of `isr`, or [`BrokerId::NONE`].
        pub leader: BrokerId,
        /// Increases with every change of leader and with every start of the leader; never
        /// decreases.
        pub leader_epoch: LeaderEpoch,
        /// Increases with every change of leader, epoch, replicas or one of the lists; never
        /// decreases.
        pub partition_epoch: PartitionEpoch,
        /// Eligible leader replicas: they left the ISR when it fell below `min.insync.replicas`,
        /// and lack no committed record. One of them is elected if no in-sync replica is alive.
        pub eligible: Vec<BrokerId> = since 2 else Vec::new(),
        /// Replicas of a `replicated` topic that lost their eligibility through an unclean stop,
        /// and of any topic after a recovery: they may lack committed records. One of them is
        /// elected only if no replica is eligible any more.
        pub unclean: Vec<BrokerId> = since 2 else Vec::new(),
        /// Replicas that were electable when their brokers started, and have neither led nor joined
        /// the ISR since. Their disks may have lost records, so they lead only after a comparison
        /// of log ends. While there is a leader, all are eligible.
        pub recovering: Vec<BrokerId> = since 2 else Vec::new(),
        /// The reported log ends of unclean and recovering replicas, and of others while those wait
        /// for a comparison.
        pub unclean_ends: Vec<ReplicaEnd> = since 2 else Vec::new(),
        /// The last epoch whose leader may have lacked committed records, or
        /// [`LeaderEpoch::UNCHECKED`].
        pub unclean_epoch: LeaderEpoch = since 2 else LeaderEpoch::UNCHECKED,
        /// Whether electable replicas may have unsynced committed records, because the topic was
        /// `replicated` before, or the cluster was recovered. Until the leader reports that they
        /// have synced them, an unclean stop has the same effect as in a `replicated` topic.
        pub awaits_sync: bool = since 2 else false,
        pub moving: Option<Move> = since 4 else None,
        /// Whether an operator has chosen the replicas. The balancer then moves them only to heal
        /// or to drain.
        pub pinned: bool = since 4 else false,
    }
}

/// The `min.insync.replicas` of a topic with these settings.
pub(crate) fn insync_replicas_min(configs: &Configs) -> usize {
    configs.get(MIN_INSYNC_REPLICAS).and_then(|text| text.parse().ok()).unwrap_or(1)
}

impl Factor {
    pub fn new(replicas: usize, is_automatic: bool) -> Self {
        Self { replicas: u16::try_from(replicas).unwrap_or(u16::MAX), is_automatic }
    }
}

impl Partition {
    /// A new partition with all replicas in sync, led by the first.
    pub fn new(index: PartitionIndex, replicas: Vec<Replica>) -> Self {
        let isr: Vec<BrokerId> = replicas.iter().map(|replica| replica.broker).collect();
        Self {
            index,
            replicas,
            leader: isr.first().copied().unwrap_or(BrokerId::NONE),
            isr,
            leader_epoch: LeaderEpoch::FIRST,
            partition_epoch: PartitionEpoch::FIRST,
            eligible: Vec::new(),
            unclean: Vec::new(),
            recovering: Vec::new(),
            unclean_ends: Vec::new(),
            unclean_epoch: LeaderEpoch::UNCHECKED,
            awaits_sync: false,
            moving: None,
            pinned: false,
        }
    }

    pub fn replica(&self, broker: BrokerId) -> Option<&Replica> {
        self.replicas.iter().find(|replica| replica.broker == broker)
    }

    /// The brokers that hold replicas, the preferred leader first.
    pub fn brokers(&self) -> impl Iterator<Item = BrokerId> + '_ {
        self.replicas.iter().map(|replica| replica.broker)
    }

    /// Whether the broker's replica is in sync or eligible.
    pub fn is_electable(&self, broker: BrokerId) -> bool {
        self.isr.contains(&broker) || self.eligible.contains(&broker)
    }

    /// Whether the broker's replica is electable or unclean, so that an election may depend on it.
    pub fn is_listed(&self, broker: BrokerId) -> bool {
        self.is_electable(broker) || self.unclean.contains(&broker)
    }

    /// Whether it has a leader, all its replicas are in sync, and it waits for nothing.
    fn is_settled(&self) -> bool {
        self.leader != BrokerId::NONE
            && self.isr.len() == self.replicas.len()
            && self.recovering.is_empty()
            && !self.awaits_sync
            && self.moving.is_none()
    }

    /// Whether the next leader depends on the log ends of recovering replicas.
    pub fn awaits_comparison(&self) -> bool {
        self.leader == BrokerId::NONE && !self.recovering.is_empty()
    }

    /// The last epoch and the log end that the broker has reported. Of two logs, the one with the
    /// larger pair goes further.
    pub fn reported_end(&self, broker: BrokerId) -> Option<(LeaderEpoch, Offset)> {
        let end = self.unclean_ends.iter().find(|end| end.broker == broker)?;
        Some((end.last_epoch, end.log_end))
    }

    /// A broker that has reported a log that goes further than the reported log of `broker`.
    pub fn further_than(&self, broker: BrokerId) -> Option<BrokerId> {
        let own = self.reported_end(broker)?;
        self.brokers().find(|other| self.reported_end(*other) > Some(own))
    }

    /// Whether a replica is missing from the ISR. A replica that a move has added does not count.
    pub fn is_under_replicated(&self) -> bool {
        self.isr.len() < self.replicas.len()
            && self.brokers().any(|one| !self.isr.contains(&one) && !self.is_added(one))
    }

    /// The brokers that hold replicas once the move, if there is one, has finished. The preferred
    /// leader is first.
    pub fn target(&self) -> impl Iterator<Item = BrokerId> + '_ {
        let (moved, unmoved) = match &self.moving {
            Some(moving) => (moving.to.as_slice(), [].as_slice()),
            None => ([].as_slice(), self.replicas.as_slice()),
        };
        moved.iter().copied().chain(unmoved.iter().map(|replica| replica.broker))
    }

    /// The brokers of the move's target that had no replica before the move.
    pub fn adding(&self) -> impl Iterator<Item = BrokerId> + '_ {
        self.target().filter(|broker| self.is_added(*broker))
    }

    /// The brokers that lose their replicas when the move finishes.
    pub fn leaving(&self) -> impl Iterator<Item = BrokerId> + '_ {
        self.brokers().filter(|broker| self.is_leaving(*broker))
    }

    /// Whether the broker has a replica that the move has added. After a cancellation that replica
    /// is also leaving.
    pub fn is_added(&self, broker: BrokerId) -> bool {
        self.moving.as_ref().is_some_and(|moving| !moving.from.contains(&broker))
            && self.replica(broker).is_some()
    }

    /// Whether the broker is still copying a replica that an operator's move has added.
    pub fn is_ordered_copy(&self, broker: BrokerId) -> bool {
        self.moving.as_ref().is_some_and(|moving| moving.reason.is_manual())
            && self.is_added(broker)
            && !self.isr.contains(&broker)
    }

    pub fn is_leaving(&self, broker: BrokerId) -> bool {
        self.moving.as_ref().is_some_and(|moving| !moving.to.contains(&broker))
            && self.replica(broker).is_some()
    }

    /// The number of replicas without those that a move has added.
    pub fn settled_count(&self) -> usize {
        self.moving.as_ref().map_or(self.replicas.len(), |moving| moving.from.len())
    }

    /// Whether the broker has the only replica, apart from those that a move is still copying.
    pub fn is_only_copy(&self, broker: BrokerId) -> bool {
        let is_copy = |one: &BrokerId| !self.is_added(*one) || self.is_listed(*one);
        self.brokers().filter(is_copy).eq([broker])
    }
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    pub id: BrokerId,
    /// The epoch of its last registration. Each start gets a new one.
    pub epoch: BrokerEpoch,
    /// The random number of this start; 0 if the broker sent none.
    pub incarnation: u64,
    /// Its addresses, one for each listener.
    pub endpoints: Vec<Endpoint>,
    pub rack: Option<String>,
    pub release: String,
    /// The newest version of the metadata's records that it supports.
    pub metadata_version_max: u16,
    /// All its log directories, including those that are offline.
    pub directories: Vec<DirectoryId>,
    /// The last mark of each directory: a number that the broker stores there before each
    /// registration. A directory without its mark is an older copy of the disk.
    pub marks: Vec<(DirectoryId, u64)>,
    /// Directories that are unusable. Their replicas are not elected.
    pub offline: Vec<DirectoryId>,
    /// Directories that are full or slow. Their replicas lead only if no other in-sync replica can.
    pub troubled: Vec<DirectoryId>,
    /// Why it is in quarantine, in which all its directories count as troubled.
    pub sickness: Option<Sickness>,
    /// Whether it is excluded from leading and from ISRs, because its heartbeats stopped or because
    /// it has not caught up yet.
    pub fenced: bool,
    /// Whether this start was unfenced at any time, so that the controller has acted on the first
    /// report about its logs.
    pub was_unfenced: bool,
    /// Whether it is shutting down: it gets no leaderships.
    pub stopping: bool,
    /// Directories that were older copies of their disks at registration. All replicas in them lost
    /// their eligibility.
    pub older_copies: Vec<DirectoryId>,
}

impl Broker {
    /// All its addresses, for messages.
    pub fn addresses(&self) -> String {
        let each = self.endpoints.iter().map(|at| format!("{}:{}", at.host, at.port));
        each.collect::<Vec<_>>().join(", ")
    }

    /// Whether the directory takes new replicas: it is neither offline nor troubled.
    pub fn is_usable(&self, directory: DirectoryId) -> bool {
        !self.offline.contains(&directory) && !self.troubled.contains(&directory)
    }

    /// Whether one of its log directories takes new replicas.
    pub fn has_room(&self) -> bool {
        self.directories.is_empty() || self.directories.iter().any(|id| self.is_usable(*id))
    }

    /// The address for clients of `listener`.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.listener == listener)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub id: TopicId,
    pub name: TopicName,
    /// Whether it belongs to the brokers, like `__consumer_offsets`.
    pub internal: bool,
    pub configs: Arc<Configs>,
    /// `None` only before the migration of metadata below version 4.
    pub factor: Option<Factor>,
    /// Its partitions; the position equals the index.
    pub partitions: Vec<Arc<Partition>>,
    /// The time of its creation, if that is known.
    pub created: Option<TimestampMs>,
    /// Set while the topic is deleted, but can still be restored.
    pub trashed: Option<Trashed>,
    /// Lower leader epochs are those of earlier topics of the same name.
    pub first_leader_epoch: LeaderEpoch,
}

impl Topic {
    /// Whether it is in the trash, where clients must not see it.
    pub const fn is_trashed(&self) -> bool {
        self.trashed.is_some()
    }

    /// The merge that appends to this topic in the trash.
    pub fn merge(&self) -> Option<TopicMerge> {
        self.trashed.as_ref()?.merge
    }

    /// The name by which clients and ACLs know it, or knew it before it went to the trash.
    pub fn public_name(&self) -> &TopicName {
        self.trashed.as_ref().map_or(&self.name, |trashed| &trashed.name)
    }

    /// The `min.insync.replicas` that is in force. Leader and controller must decide by the same
    /// value, so it always comes from the image.
    pub fn insync_replicas_min(&self) -> usize {
        insync_replicas_min(&self.configs)
    }

    /// The number of replicas that each partition is to have. A partition has fewer after the
    /// removal of a broker, and more during a move.
    pub fn replication_factor(&self) -> usize {
        let longest = || self.partitions.iter().map(|partition| partition.target().count()).max();
        self.factor.map(|factor| usize::from(factor.replicas)).or_else(longest).unwrap_or(1)
    }

    /// Whether its older records are in the store. No default applies here.
    pub fn is_tiered(&self) -> bool {
        is_switched_on(&self.configs, REMOTE_STORAGE_ENABLE)
    }

    /// Whether the built-in schema registry owns it.
    pub fn is_registry(&self) -> bool {
        is_switched_on(&self.configs, SCHEMA_REGISTRY)
    }

    pub fn mirror(&self) -> MirrorSettings {
        MirrorSettings::of(&self.configs)
    }

    /// Whether only copiers write to it.
    pub fn is_mirror(&self) -> bool {
        self.mirror().state == MirrorState::Mirror
    }

    pub(crate) fn highest_leader_epoch(&self) -> LeaderEpoch {
        let epochs = self.partitions.iter().map(|partition| partition.leader_epoch);
        epochs.fold(LeaderEpoch::FIRST, Ord::max)
    }

    /// The ids of its partitions.
    pub fn partition_ids(&self) -> impl Iterator<Item = TopicPartition> {
        self.partitions.iter().map(|partition| TopicPartition::new(self.id, partition.index))
    }

    /// Whether the factor follows the default upwards as brokers join.
    pub fn is_automatic(&self) -> bool {
        self.factor.is_some_and(|factor| factor.is_automatic)
    }

    /// The number of replicas that every partition has for certain, whether its move finishes or is
    /// cancelled.
    pub(crate) fn replicas_min(&self) -> usize {
        let counts = self
            .partitions
            .iter()
            .map(|partition| partition.settled_count().min(partition.target().count()));
        counts.min().unwrap_or(1)
    }

    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<Partition>> {
        self.partitions.get(usize::try_from(index.get()).ok()?)
    }
}

/// The state of the cluster as of one index of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    pub(crate) cluster: ClusterId,
    pub(crate) metadata_version: u16,
    /// The broker that owns the metadata log.
    pub(crate) controller: BrokerId,
    pub(crate) voters: Arc<Voters>,
    /// The voters that an operator wants, in ascending order; empty if the controller chooses.
    pub(crate) chosen_voters: Vec<BrokerId>,
    /// The number of times that the cluster was recovered from a copy of its metadata.
    pub(crate) recovery: u32,
    pub(crate) index: MetadataIndex,
    pub(crate) term: Term,
    /// The last entry that changed more than `index` and `term`.
    pub(crate) changed: MetadataIndex,
    pub(crate) brokers: Arc<BTreeMap<BrokerId, Arc<Broker>>>,
    /// In order of removal. An operator removes each, so they are few.
    pub(crate) removed: Arc<Vec<RemovedBroker>>,
    /// In ascending order. It is not part of [`Broker`], which each registration replaces.
    pub(crate) draining: Vec<BrokerId>,
    pub(crate) settings: Arc<ClusterSettings>,
    /// No broker has an empty list. The stops outlast a registration.
    pub(crate) space_stops: Arc<BTreeMap<BrokerId, Vec<SpaceStop>>>,
    pub(crate) topics: Topics,
    /// The ids of recently deleted topics, in order of deletion.
    pub(crate) deleted: Arc<VecDeque<TopicId>>,
    pub(super) former_names: FormerNames,
    /// Responses to recent requests that changed the metadata, in order.
    pub(crate) answered: Arc<VecDeque<AnsweredRequest>>,
    /// The first producer id that is not reserved yet.
    pub(crate) producer_next: ProducerId,
    pub(super) producer_owners: ProducerOwners,
    /// The largest broker epoch that was ever assigned.
    pub(crate) broker_epoch_last: BrokerEpoch,
    pub(crate) access: Access,
    pub(super) group_configs: GroupConfigs,
    pub(super) tiering: Tiering,
    pub(super) erasures: Erasures,
}

impl Default for Image {
    fn default() -> Self {
        Self {
            cluster: ClusterId::NONE,
            metadata_version: 0,
            controller: BrokerId::NONE,
            voters: Arc::default(),
            chosen_voters: Vec::new(),
            recovery: 0,
            index: MetadataIndex::ZERO,
            term: Term::default(),
            changed: MetadataIndex::ZERO,
            brokers: Arc::default(),
            removed: Arc::default(),
            draining: Vec::new(),
            settings: Arc::default(),
            space_stops: Arc::default(),
            topics: Topics::default(),
            deleted: Arc::default(),
            former_names: FormerNames::default(),
            answered: Arc::default(),
            producer_next: ProducerId::new(0),
            producer_owners: ProducerOwners::default(),
            broker_epoch_last: BrokerEpoch::new(0),
            access: Access::default(),
            group_configs: GroupConfigs::default(),
            tiering: Tiering::default(),
            erasures: Erasures::default(),
        }
    }
}

impl Image {
    /// Whether no cluster exists yet.
    pub fn is_empty(&self) -> bool {
        self.cluster == ClusterId::NONE
    }

    /// The cluster's id; [`ClusterId::NONE`] while the image is empty.
    pub const fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// The version of the metadata's records that all brokers of the cluster support.
    pub const fn metadata_version(&self) -> u16 {
        self.metadata_version
    }

    /// The broker that decides about changes: the leader of the quorum, or the broker that formed
    /// the cluster.
    pub const fn controller(&self) -> BrokerId {
        self.controller
    }

    /// The broker without which no leader can be elected, or [`BrokerId::NONE`] if the voters can
    /// replace the controller.
    pub fn sole_controller(&self) -> BrokerId {
        if self.voters.all().len() > 1 { BrokerId::NONE } else { self.controller }
    }

    /// The brokers that keep the metadata together. Empty while one broker alone keeps it.
    pub fn voters(&self) -> &Voters {
        &self.voters
    }

    /// The brokers that keep the metadata: the voters, or the controller alone. In ascending order.
    pub fn voting_brokers(&self) -> Vec<BrokerId> {
        if !self.voters.is_quorum() {
            return vec![self.controller];
        }
        let mut brokers: Vec<BrokerId> = self.voters.all().iter().map(|it| it.broker).collect();
        brokers.dedup();
        brokers
    }

    /// Whether the metadata depends on a broker. A controller that has lost its vote remains the
    /// controller until the voters have elected the next one.
    pub fn votes_or_controls(&self, broker: BrokerId) -> bool {
        broker == self.controller || self.voting_brokers().contains(&broker)
    }

    /// The voters that an operator wants, in ascending order; empty if the controller chooses.
    pub fn chosen_voters(&self) -> &[BrokerId] {
        &self.chosen_voters
    }

    /// The number of times that the cluster was recovered from a copy of its metadata. Metadata
    /// with a lower number is outdated, even if its index is higher.
    pub const fn recovery(&self) -> u32 {
        self.recovery
    }

    /// The last entry that changed the cluster. A plan is only valid for an image with the same
    /// value.
    pub const fn changed(&self) -> MetadataIndex {
        self.changed
    }

    /// The last entry of the metadata log that this image includes.
    pub const fn index(&self) -> MetadataIndex {
        self.index
    }

    pub const fn term(&self) -> Term {
        self.term
    }

    /// The controller's response to a recent request that changed the metadata.
    pub(crate) fn response_to(&self, id: RequestId) -> Option<&Bytes> {
        let answered = self.answered.iter().rev().find(|answered| answered.id == id);
        answered.map(|answered| &answered.response)
    }

    /// Whether the topic was deleted, so that a leftover folder of it can be removed. Only the last
    /// few thousand deletions are remembered.
    pub fn was_deleted(&self, topic: TopicId) -> bool {
        self.deleted.contains(&topic)
    }

    /// All brokers, by id.
    pub fn brokers(&self) -> impl ExactSizeIterator<Item = &Arc<Broker>> {
        self.brokers.values()
    }

    /// The brokers that are not fenced, by id.
    pub fn live_brokers(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.brokers.values().filter(|broker| !broker.fenced)
    }

    pub fn broker(&self, id: BrokerId) -> Option<&Arc<Broker>> {
        self.brokers.get(&id)
    }

    /// The brokers whose replicas and votes are to go to other brokers, in ascending order.
    pub fn draining(&self) -> &[BrokerId] {
        &self.draining
    }

    pub fn is_draining(&self, broker: BrokerId) -> bool {
        self.draining.contains(&broker)
    }

    /// The brokers that are not draining, by id.
    pub fn staying_brokers(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.brokers.values().filter(|broker| !self.is_draining(broker.id))
    }

    pub fn settings(&self) -> &ClusterSettings {
        &self.settings
    }

    /// The stops that a broker has reported for its disks.
    pub fn space_stops(&self, broker: BrokerId) -> &[SpaceStop] {
        self.space_stops.get(&broker).map_or(&[], Vec::as_slice)
    }

    /// The brokers that were removed from the cluster, in order of removal.
    pub fn removed_brokers(&self) -> &[RemovedBroker] {
        &self.removed
    }

    /// All topics, including those in the trash, by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.by_name()
    }

    /// The topics that are not in the trash, by name.
    pub fn live_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics().filter(|topic| !topic.is_trashed())
    }

    /// The topics in the trash with their marks, by id. Visits no other topic.
    pub fn trash(&self) -> impl Iterator<Item = (&Arc<Topic>, &Trashed)> {
        self.topics.trashed().filter_map(|topic| Some((topic, topic.trashed.as_ref()?)))
    }

    /// The topics in the trash that have had this name, in the order of their deletion.
    pub fn trashed_named<'a>(
        &'a self,
        name: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Arc<Topic>> + use<'a> {
        self.topics.trashed_named(name)
    }

    /// The lowest leader epoch that a partition of `topic` may have under this name: above the
    /// epochs of all other topics that have or had the name. `former_names.rs` has the reason.
    pub fn leader_epoch_min(&self, name: &TopicName, topic: TopicId) -> LeaderEpoch {
        let named = self.trashed_named(name.as_str()).chain(self.topic_named(name.as_str()));
        let others = named.filter(|other| other.id != topic);
        let highest = others.map(|other| other.highest_leader_epoch()).max();
        let highest = highest.max(self.former_names.highest_epoch(name));
        highest.map_or(LeaderEpoch::FIRST, LeaderEpoch::next)
    }

    /// The last name of a topic that was deleted for good, unless a later topic has lost the same
    /// name. Visits all former names.
    pub fn last_name_of_deleted(&self, topic: TopicId) -> Option<&TopicName> {
        self.former_names.lost_by(topic)
    }

    pub const fn has_trash(&self) -> bool {
        self.topics.trashed_count() > 0
    }

    /// The topics that were created, changed or deleted since `old`, by id. Does not visit the
    /// topics that both images share.
    pub fn changed_topics<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = ChangedTopic<'a>> {
        self.topics.changed_since(&old.topics)
    }

    /// The number of topics, including those in the trash.
    pub const fn topic_count(&self) -> usize {
        self.topics.count()
    }

    /// The number of partitions in all topics.
    pub const fn partition_count(&self) -> usize {
        self.topics.partition_count()
    }

    /// The number of topics that are not in the trash.
    pub const fn live_topic_count(&self) -> usize {
        self.topics.count() - self.topics.trashed_count()
    }

    /// The number of partitions in the topics that are not in the trash.
    pub const fn live_partition_count(&self) -> usize {
        self.topics.partition_count() - self.topics.trashed_partition_count()
    }

    /// The number of partitions with a replica on the broker.
    pub fn replica_count(&self, broker: BrokerId) -> usize {
        self.topics.replica_counts().of(Counted::Replica(broker))
    }

    /// Whether `follower` has a replica of a partition that `leader` leads.
    pub fn follows(&self, follower: BrokerId, leader: BrokerId) -> bool {
        self.topics.replica_counts().of(Counted::Link { leader, follower }) > 0
    }

    /// The topic with this id, even if it is in the trash.
    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(id)
    }

    /// The topic with this id, unless it is in the trash.
    pub fn live_topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topic(id).filter(|topic| !topic.is_trashed())
    }

    /// If a merge holds the topic with this id, the deleted topic of that merge and the number of
    /// the hold.
    pub fn hold_of(&self, newer: TopicId) -> Option<(TopicId, u64)> {
        let deleted = self.topics.merging_with(newer)?;
        Some((deleted.id, deleted.merge()?.hold?))
    }

    /// The newer topics of the merges that have a lease or a hold.
    pub fn topics_in_merge(&self) -> impl Iterator<Item = TopicId> {
        let merges = self.topics.merging().filter_map(|topic| topic.merge());
        merges.filter(|merge| merge.lease.or(merge.hold).is_some()).map(|merge| merge.newer)
    }

    /// The state that decides who may write to the topic. A deleted topic accepts the copies of its
    /// merge as a mirror does.
    pub fn writers_of(&self, topic: &Topic) -> MirrorState {
        match self.hold_of(topic.id) {
            _ if topic.merge().is_some() => MirrorState::Mirror,
            Some((_, hold)) => MirrorState::Held { hold },
            None => topic.mirror().state,
        }
    }

    /// Whether the topic with this id is in the trash.
    pub fn is_trashed(&self, id: TopicId) -> bool {
        self.topic(id).is_some_and(|topic| topic.is_trashed())
    }

    /// The topic with this name. No name finds a topic in the trash.
    pub fn topic_named(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.named(name).filter(|topic| !topic.is_trashed())
    }

    pub fn partition(&self, topic_partition: TopicPartition) -> Option<&Arc<Partition>> {
        self.topic(topic_partition.topic)?.partition(topic_partition.partition)
    }

    /// Every partition with its topic, by topic id.
    pub fn partitions(&self) -> impl Iterator<Item = (&Arc<Topic>, &Arc<Partition>)> {
        self.topics
            .by_id()
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)))
    }

    /// The partitions that lack a leader or an in-sync replica, move, recover or await a sync, by
    /// topic id. Visits no other partition.
    pub fn unsettled_partitions(&self) -> impl Iterator<Item = (&Arc<Topic>, &Arc<Partition>)> {
        self.topics.unsettled()
    }

    /// Every move with its topic and partition.
    pub fn moves(&self) -> impl Iterator<Item = (&Arc<Topic>, &Arc<Partition>, &Move)> {
        self.topics
            .moving()
            .filter_map(|(topic, partition)| Some((topic, partition, partition.moving.as_ref()?)))
    }

    /// The first producer id that is not reserved yet.
    pub const fn producer_next(&self) -> ProducerId {
        self.producer_next
    }

    /// The user to whom a producer id belongs, if any.
    pub fn producer_owner(&self, id: ProducerId) -> Option<&str> {
        self.producer_owners.owner(id)
    }

    pub const fn group_configs(&self) -> &GroupConfigs {
        &self.group_configs
    }

    /// The heads of tiered partitions, and the cluster's claim to the store.
    pub const fn tiering(&self) -> &Tiering {
        &self.tiering
    }

    /// The tiered topics, by id.
    pub fn tiered_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.tiered()
    }

    /// Whether the cluster has a tiered topic, or may still have objects in the store.
    pub fn uses_store(&self) -> bool {
        let has_claim = self.tiering.claim().take_over.is_some();
        has_claim
            || self.tiering.known_catalogs().next().is_some()
            || self.tiered_topics().next().is_some()
    }

    pub const fn erasures(&self) -> &Erasures {
        &self.erasures
    }

    /// The copies of a partition whose confirmation its order of erasure still needs.
    pub fn awaited_copies(&self, topic_partition: TopicPartition) -> Vec<ErasedCopy> {
        let (Some(order), Some(topic), Some(entry)) = (
            self.erasures.order(topic_partition),
            self.topic(topic_partition.topic),
            self.partition(topic_partition),
        ) else {
            return Vec::new();
        };
        let is_awaited = |copy: &ErasedCopy| {
            let confirmed = order.confirmed.get(copy);
            if planted(Defect::ConfirmInOldPartitionEpoch) {
                return confirmed.is_none();
            }
            confirmed != Some(&entry.partition_epoch.get())
        };
        let replicas = entry.brokers().map(|broker| ErasedCopy::Replica { broker });
        replicas.chain(topic.is_tiered().then_some(ErasedCopy::Store)).filter(is_awaited).collect()
    }

    /// The users, ACLs and quotas.
    pub const fn access(&self) -> &Access {
        &self.access
    }
}
