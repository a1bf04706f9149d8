//! The records of the metadata log, one variant for each kind of change, and their encoding.
//!
//! Owns the numbers of kinds and versions. Records are written in the metadata version that all
//! brokers support, and read in the version that they contain. An unknown kind or version comes
//! from a later release and is an error. It must not be skipped: the image would then differ from
//! that of the other brokers.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::access::{Acl, QuotaEntity, QuotaKey, QuotaValue, ScramCredential, Secret};
use thalweg_protocol::codec::{Reader, Writer};
use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, LeaderEpoch, PartitionIndex, ProducerId,
    TimestampMs, TopicId, TopicName, TopicPartition,
};
use thalweg_storage::Head;
use thalweg_storage::object::PendingMarker;

use super::cluster_settings::SettingEdit;
use super::erasures::{EndedErasures, ErasedCopy};
use super::field::{MetadataField, fields};
use super::former_names::LostName;
use super::image::{
    Configs, Endpoint, Factor, Partition, PartitionEpoch, RemovedBroker, Replica, ReplicaEnd,
};
use super::moves::Move;
use super::record_error::RecordError;
use super::request_id::AnsweredRequest;
use super::sickness::Sickness;
use super::space_stop::SpaceStop;
use super::tiering::{CatalogName, KnownCatalog, StoreClaim, StoreProblem};
use super::trashed::Trashed;
use super::voters::Voters;
use crate::access::FormerPassword;

/// The newest version of the metadata's records that this release supports.
pub const METADATA_VERSION: u16 = 9;

/// The lowest version with which brokers serve: the newest version of the previous release. Older
/// metadata is [migrated](crate::migration_step) first. So only the migration and the readers of
/// stored data may ask for a lower version.
pub const METADATA_VERSION_MIN: u16 = 8;

/// The first version for several brokers.
pub(crate) const SEVERAL_BROKERS_SINCE: u16 = 2;

/// The first version in which a quorum can keep the metadata.
pub(crate) const QUORUM_SINCE: u16 = 3;

/// The first version with settings of the cluster, the balancer, and the factors of topics.
pub(crate) const OPERATIONS_SINCE: u16 = 4;

/// The first version whose catalogs list pending markers.
pub(crate) const PENDING_MARKERS_SINCE: u16 = 6;

/// The first version with the trash.
pub(crate) const TRASH_SINCE: u16 = 7;

/// The first version with `share_disks`, and with the former names of topics.
pub(crate) const SHARING_SINCE: u16 = 8;

/// The first version with the facts that safe defaults need, such as where a group has begun to
/// read. All records, calls and files that release 0.6.0 cannot read wait for this version.
pub const SAFE_DEFAULTS_SINCE: u16 = 9;

/// The first version with orders of erasure, whose brokers can read an object that is rewritten
/// meanwhile.
pub const ERASURE_SINCE: u16 = 9;

/// The minimum size of an encoded record: kind, version and length.
pub(crate) const RECORD_BYTES_MIN: usize = 8;

/// Declares the kinds: number, the metadata versions that changed the record's encoding, and the
/// record's body.
macro_rules! kinds {
    ($($(#[$meta:meta])* $name:ident = $kind:literal, versions [$first:literal $(, $later:literal)*];)*) => {
        /// One change of the metadata.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum MetadataRecord {
            $($(#[$meta])* $name($name),)*
        }

        impl MetadataRecord {
            /// The kind's name, for messages and logs.
            pub const fn name(&self) -> &'static str {
                match self {
                    $(Self::$name(_) => stringify!($name),)*
                }
            }

            /// The name of the kind with this number, if it is known.
            pub const fn name_of_kind(kind: u16) -> Option<&'static str> {
                match kind {
                    $($kind => Some(stringify!($name)),)*
                    _ => None,
                }
            }

            /// The first metadata version that has this kind.
            pub(crate) const fn since(&self) -> u16 {
                match self {
                    $(Self::$name(_) => $first,)*
                }
            }

            /// Writes kind, version, length and body, in the metadata version of `writer`.
            pub fn encode(&self, writer: &mut Writer) {
                let mut body = Writer::new();
                match self {
                    $(Self::$name(record) => {
                        let version = form(&[$first $(, $later)*], writer.version());
                        writer.u16($kind);
                        writer.u16(version);
                        body.set_version(version);
                        record.encode(&mut body);
                    })*
                }
                writer.bytes(&body.into_bytes());
            }

            fn decode_body(kind: u16, version: u16, body: Bytes) -> Result<Self, RecordError> {
                let mut reader = Reader::new(body).in_version(version);
                let (record, name) = match (kind, version) {
                    $(($kind, _) if [$first $(, $later)*].contains(&version) => {
                        let record = $name::decode(&mut reader, stringify!($name));
                        (record.map(Self::$name), stringify!($name))
                    })*
                    $(($kind, found) => return Err(RecordError::Version {
                        name: stringify!($name),
                        found,
                        known: form(&[$first $(, $later)*], u16::MAX),
                    }),)*
                    _ => return Err(RecordError::Kind { kind, version }),
                };
                let refuse = |source| RecordError::Body { name, version, source };
                let record = record.map_err(refuse)?;
                reader.finish(name).map_err(refuse)?;
                Ok(record)
            }
        }

        $(impl From<$name> for MetadataRecord {
            fn from(record: $name) -> Self {
                Self::$name(record)
            }
        })*
    };
}

/// Chooses the encoding for a metadata version: the newest of `forms` that is not above it. A kind
/// that was added later uses its first form, which older releases reject; `ControllerPlan::add`
/// refuses to plan such a record.
fn form(forms: &[u16], version: u16) -> u16 {
    let known = forms.iter().copied().filter(|form| *form <= version).max();
    known.or(forms.first().copied()).unwrap_or(version)
}

kinds! {
    /// Creates the cluster; the first record of every log.
    ClusterCreated = 1, versions [1, 2];
    BrokerRegistered = 2, versions [1, 2];
    BrokerFenceChanged = 3, versions [1];
    /// A running broker has added a log directory.
    DirectoryRegistered = 4, versions [1];
    /// A broker has restarted and leads the same partitions again, in a new epoch.
    LeaderEpochsRaised = 5, versions [1];
    TopicCreated = 6, versions [1, 2, 4, 7, 8, 9];
    PartitionsAdded = 7, versions [1, 2, 4];
    TopicConfigChanged = 8, versions [1];
    TopicDeleted = 9, versions [1];
    PartitionChanged = 10, versions [1, 2, 4];
    /// A broker has created the folders of replicas.
    DirectoryAssigned = 11, versions [1];
    ProducerIdsReserved = 12, versions [1];
    /// All brokers support a newer version of the records.
    MetadataVersionRaised = 13, versions [2];
    /// Another broker owns the metadata log.
    ControllerChanged = 14, versions [2];
    /// A broker is shutting down, or the state of its log directories has changed.
    BrokerChanged = 15, versions [2];
    /// The cluster continues from a copy of the metadata that may lack the last changes.
    ClusterRecovered = 16, versions [2];
    /// Topics that were deleted before a snapshot was taken.
    TopicsGone = 17, versions [2];
    /// Responses to requests that changed the metadata.
    RequestsAnswered = 18, versions [2];
    /// Other voters keep the metadata.
    VotersChanged = 19, versions [3];
    /// An operator has chosen the voters, or leaves the choice to the controller.
    VotersChosen = 20, versions [3];
    /// A broker never comes back.
    BrokerRemoved = 21, versions [3, 4];
    /// A broker is in quarantine, or has left it.
    SicknessChanged = 24, versions [4];
    /// A user was added or removed, or has another password.
    CredentialsChanged = 25, versions [4];
    AclsChanged = 26, versions [4];
    QuotaChanged = 27, versions [4];
    /// The cluster has got its first user.
    SaltKeyChosen = 28, versions [4];
    FactorChanged = 29, versions [4];
    /// A broker is draining, or its drain was cancelled.
    DrainChanged = 30, versions [4];
    SettingsChanged = 31, versions [4];
    ProducerIdsGranted = 32, versions [5];
    GroupConfigChanged = 33, versions [5];
    HeadsChanged = 34, versions [5, 6];
    CatalogBegun = 35, versions [5];
    CatalogWritten = 36, versions [5];
    StoreClaimChanged = 37, versions [5, 6];
    StoreProblemChanged = 38, versions [5];
    TopicRenamed = 39, versions [7, 8, 9];
    NamesLost = 40, versions [8];
    SpaceStopsChanged = 43, versions [8, 9];
    FormerPasswordChanged = 45, versions [8];
    ErasureOrdered = 50, versions [9];
    ErasureConfirmed = 51, versions [9];
    ErasureEnded = 52, versions [9];
}

fields! {
    pub struct ClusterCreated {
        pub cluster: ClusterId,
        pub metadata_version: u16,
        /// The broker that forms the cluster and owns the metadata log. If missing, it is the first
        /// broker that registers.
        pub controller: BrokerId = since 2 else BrokerId::NONE,
    }

    /// A broker has started. Replaces the broker's previous registration.
    pub struct BrokerRegistered {
        pub broker: BrokerId,
        /// The epoch of this start, larger than every epoch assigned before.
        pub epoch: BrokerEpoch,
        /// Its addresses, one for each listener.
        pub endpoints: Vec<Endpoint>,
        pub rack: Option<String>,
        pub release: String,
        pub directories: Vec<DirectoryId>,
        /// Whether it starts fenced.
        pub fenced: bool,
        /// The random number of this start.
        pub incarnation: u64 = since 2 else 0,
        /// The newest version of the records that it supports.
        pub metadata_version_max: u16 = since 2 else 1,
        /// The last mark of each directory.
        pub marks: Vec<(DirectoryId, u64)> = since 2 else Vec::new(),
        /// Unusable directories.
        pub offline: Vec<DirectoryId> = since 2 else Vec::new(),
        /// Directories that are full or slow.
        pub troubled: Vec<DirectoryId> = since 2 else Vec::new(),
        /// Whether it is shutting down.
        pub stopping: bool = since 2 else false,
        /// Directories that are older copies of their disks.
        pub older_copies: Vec<DirectoryId> = since 2 else Vec::new(),
    }

    /// A broker was fenced or unfenced.
    pub struct BrokerFenceChanged {
        pub broker: BrokerId,
        /// The registration to which this applies.
        pub epoch: BrokerEpoch,
        pub fenced: bool,
    }

    /// A running broker has added a log directory.
    pub struct DirectoryRegistered {
        pub broker: BrokerId,
        pub directory: DirectoryId,
    }

    /// Increases leader epoch and partition epoch of every partition that the broker leads.
    pub struct LeaderEpochsRaised {
        pub broker: BrokerId,
    }

    /// A new topic, or an existing one in a snapshot.
    pub struct TopicCreated {
        /// Its id, never used before.
        pub topic: TopicId,
        /// Its name, which no other topic has.
        pub name: TopicName,
        /// Whether it belongs to the brokers.
        pub internal: bool,
        /// Its settings that differ from the defaults.
        pub configs: Configs,
        /// Its partitions, numbered from 0 without gaps.
        pub partitions: Vec<Arc<Partition>>,
        pub factor: Option<Factor> = since 4 else None,
        /// The time of its creation, if that is known.
        pub created: Option<TimestampMs> = since 7 else None,
        pub trashed: Option<Trashed> = since 7 else None,
        /// Lower leader epochs are those of earlier topics of the same name.
        pub first_leader_epoch: LeaderEpoch = since 8 else LeaderEpoch::FIRST,
    }

    /// A topic was put into the trash, was restored, or has made way for a restored topic.
    pub struct TopicRenamed {
        pub topic: TopicId,
        /// Its name from now on, which no other topic has.
        pub name: TopicName,
        /// Replaces the previous mark.
        pub trashed: Option<Trashed>,
    }

    pub struct PartitionsAdded {
        pub topic: TopicId,
        /// The new partitions, numbered from the topic's previous partition count.
        pub partitions: Vec<Arc<Partition>>,
    }

    pub struct TopicConfigChanged {
        pub topic: TopicId,
        /// New values by name; `None` restores the default.
        pub changes: BTreeMap<String, Option<String>>,
    }

    /// Settings of a group have changed. The group need not exist.
    pub struct GroupConfigChanged {
        pub group: String,
        /// New values by name; `None` restores the default.
        pub changes: BTreeMap<String, Option<String>>,
    }

    /// A topic was deleted with all its records, or purged from the trash.
    pub struct TopicDeleted {
        pub topic: TopicId,
    }

    /// Topics that were deleted before a snapshot was taken.
    pub struct TopicsGone {
        /// Their ids, in order of deletion.
        pub topics: Vec<TopicId>,
    }

    /// Names that topics have lost before a snapshot was taken.
    pub struct NamesLost {
        /// The oldest first.
        pub names: Vec<LostName>,
    }

    /// Responses to requests that changed the metadata. A repeated request gets the same response,
    /// even from another controller.
    pub struct RequestsAnswered {
        /// The oldest first.
        pub answers: Vec<AnsweredRequest>,
    }

    /// A partition has another leader, other replicas, or another ISR. Its lists replace the
    /// previous ones.
    pub struct PartitionChanged {
        pub topic: TopicId,
        pub partition: PartitionIndex,
        /// The new leader, or -1.
        pub leader: BrokerId,
        /// The leader's epoch. It is larger than the previous one if the leader has changed.
        pub leader_epoch: LeaderEpoch,
        pub isr: Vec<BrokerId>,
        /// Larger than the previous one.
        pub partition_epoch: PartitionEpoch,
        pub eligible: Vec<BrokerId> = since 2 else Vec::new(),
        /// Replicas that lost their eligibility through an unclean stop.
        pub unclean: Vec<BrokerId> = since 2 else Vec::new(),
        /// Replicas that were electable when their brokers started, and still await a comparison.
        pub recovering: Vec<BrokerId> = since 2 else Vec::new(),
        /// The log ends that replicas have reported for an election.
        pub unclean_ends: Vec<ReplicaEnd> = since 2 else Vec::new(),
        /// The last epoch whose leader may have lacked committed records.
        pub unclean_epoch: LeaderEpoch = since 2 else LeaderEpoch::UNCHECKED,
        /// Whether electable replicas may have unsynced committed records.
        pub awaits_sync: bool = since 2 else false,
        /// The replicas, if they have changed.
        pub replicas: Option<Vec<Replica>> = since 2 else None,
        pub moving: Option<Move> = since 4 else None,
        pub pinned: bool = since 4 else false,
    }

    /// A broker has created and synced the folders of replicas.
    pub struct DirectoryAssigned {
        pub broker: BrokerId,
        pub replicas: Vec<AssignedReplica>,
    }

    /// A replica and the directory that contains its folder.
    pub struct AssignedReplica {
        pub topic: TopicId,
        pub partition: PartitionIndex,
        pub directory: DirectoryId,
    }

    /// Producer ids below `next` may have been assigned and are never reserved again.
    pub struct ProducerIdsReserved {
        /// The broker that assigns them; -1 in a snapshot.
        pub broker: BrokerId,
        /// The first id that is still free.
        pub next: ProducerId,
    }

    /// Reserved producer ids belong to a user. Written in the entry that reserves them.
    pub struct ProducerIdsGranted {
        pub user: String,
        pub first: ProducerId,
        /// The first id after the range.
        pub end: ProducerId,
    }

    /// All brokers support a newer version of the records. This record and all later ones are
    /// written in it.
    pub struct MetadataVersionRaised {
        pub version: u16,
    }

    /// Another broker owns the metadata log.
    pub struct ControllerChanged {
        pub controller: BrokerId,
    }

    /// The state of a running broker. Replaces its previous state.
    pub struct BrokerChanged {
        pub broker: BrokerId,
        /// The epoch of its registration.
        pub epoch: BrokerEpoch,
        /// Whether it is shutting down.
        pub stopping: bool,
        /// Unusable directories.
        pub offline: Vec<DirectoryId>,
        /// Directories that are full or slow.
        pub troubled: Vec<DirectoryId>,
    }

    /// Why a broker is in quarantine. Replaces the previous reason.
    pub struct SicknessChanged {
        pub broker: BrokerId,
        /// The epoch of its registration.
        pub epoch: BrokerEpoch,
        /// `None` ends the quarantine.
        pub sickness: Option<Sickness>,
    }

    /// Other voters keep the metadata. Replaces the previous ones.
    pub struct VotersChanged {
        pub voters: Voters,
    }

    /// The voters that an operator wants. Replaces the previous choice.
    pub struct VotersChosen {
        /// In ascending order; empty if the controller chooses.
        pub brokers: Vec<BrokerId>,
    }

    /// A broker never comes back. The records after this one remove its replicas.
    pub struct BrokerRemoved {
        pub removed: RemovedBroker,
    }

    /// The cluster continues from a copy of the metadata that may lack the last changes.
    pub struct ClusterRecovered {
        /// The broker that owns the metadata log from now on.
        pub controller: BrokerId,
        /// The number of recoveries of the cluster, including this one.
        pub recovery: u32,
        /// Larger than every broker epoch that may have been assigned.
        pub broker_epoch: BrokerEpoch,
    }

    /// Replaces the credentials of a user, and ends its former password.
    pub struct CredentialsChanged {
        pub user: String,
        /// At most one for each hash, by hash. An empty list removes the user.
        pub credentials: Vec<ScramCredential>,
    }

    /// Replaces the former password of a user. Backups leave this out, so that a restore cannot
    /// revive a password that was ended early.
    pub struct FormerPasswordChanged {
        pub user: String,
        pub former: Option<FormerPassword>,
    }

    /// Removes ACLs, and then adds others.
    pub struct AclsChanged {
        pub removed: Vec<Acl>,
        pub added: Vec<Acl>,
    }

    pub struct QuotaChanged {
        pub entity: QuotaEntity,
        pub key: QuotaKey,
        /// `None` removes the quota.
        pub value: Option<QuotaValue>,
    }

    /// The random key from which brokers derive the salts of unknown users.
    pub struct SaltKeyChosen {
        pub key: Secret,
    }

    /// A topic is to have another number of replicas. Other records change its partitions.
    pub struct FactorChanged {
        pub topic: TopicId,
        pub factor: Factor,
    }

    pub struct DrainChanged {
        pub broker: BrokerId,
        pub is_draining: bool,
    }

    /// Replaces the heads of tiered partitions.
    pub struct HeadsChanged {
        /// `None` removes a head.
        pub heads: Vec<(TopicPartition, Option<Head>)>,
        /// A head with another last object has no pending markers unless they are here.
        pub pending_markers: Vec<(TopicPartition, Vec<PendingMarker>)> = since 6 else Vec::new(),
    }

    /// The controller is about to store a catalog. Copies each remote end to the begun end.
    pub struct CatalogBegun {
        pub catalog: KnownCatalog,
    }

    /// The store has confirmed a catalog. Copies each begun end to the saved end, forgets the
    /// earlier catalogs, and ends a take-over.
    pub struct CatalogWritten {
        pub name: CatalogName,
    }

    /// Replaces the cluster's claim to the store: at a recovery, a restore or an attachment, for
    /// stored schemas, and in a snapshot.
    pub struct StoreClaimChanged {
        pub claim: StoreClaim,
    }

    /// A broker cannot upload to the store, or can again.
    pub struct StoreProblemChanged {
        pub broker: BrokerId,
        pub problem: Option<StoreProblem>,
    }

    /// Replaces the stops of all disks of a broker.
    pub struct SpaceStopsChanged {
        pub broker: BrokerId,
        pub stops: Vec<SpaceStop>,
    }

    /// Begins the order of a partition, or adds to it. No earlier confirmation counts any more.
    pub struct ErasureOrdered {
        pub partition: TopicPartition,
        /// Larger than all earlier numbers of the partition.
        pub number: u64,
        pub ordered: TimestampMs,
        pub ranges: Vec<ErasedRange>,
        /// False if the ranges have only offsets below the log start.
        pub names_records: bool,
    }

    /// A copy has none of the records of the partition's order.
    pub struct ErasureConfirmed {
        pub partition: TopicPartition,
        pub copy: ErasedCopy,
        pub partition_epoch: PartitionEpoch,
    }

    /// All copies have confirmed the order of a partition.
    pub struct ErasureEnded {
        pub partition: TopicPartition,
        pub ended: EndedErasures,
    }

    /// Settings of the cluster have changed.
    pub struct SettingsChanged {
        pub edits: Vec<SettingEdit>,
    }
}

impl PartitionChanged {
    /// The record that changes `old` into `new`, an entry of the same partition.
    pub fn between(topic: TopicId, old: &Partition, new: &Partition) -> Self {
        Self {
            topic,
            partition: new.index,
            leader: new.leader,
            leader_epoch: new.leader_epoch,
            isr: new.isr.clone(),
            partition_epoch: new.partition_epoch,
            eligible: new.eligible.clone(),
            unclean: new.unclean.clone(),
            recovering: new.recovering.clone(),
            unclean_ends: new.unclean_ends.clone(),
            unclean_epoch: new.unclean_epoch,
            awaits_sync: new.awaits_sync,
            replicas: (new.replicas != old.replicas).then(|| new.replicas.clone()),
            moving: new.moving.clone(),
            pinned: new.pinned,
        }
    }
}

impl MetadataRecord {
    /// Whether it invalidates what was planned before. Raft proposes changes of the voters itself,
    /// while other changes are being planned.
    pub(crate) const fn affects_plans(&self) -> bool {
        !matches!(self, Self::VotersChanged(_))
    }

    /// The metadata version in which this record is written if the records before it were written
    /// in `current`.
    pub(crate) const fn version_after(&self, current: u16) -> u16 {
        match self {
            Self::ClusterCreated(record) => record.metadata_version,
            Self::MetadataVersionRaised(record) => record.version,
            _ => current,
        }
    }

    /// Writes records in the versions that they need, after an image of version `current`.
    pub(crate) fn encode_all(records: &[Self], current: u16, writer: &mut Writer) {
        let mut version = current;
        for record in records {
            version = record.version_after(version);
            writer.set_version(version);
            record.encode(writer);
        }
    }

    /// The record after encoding and decoding it in this metadata version, which removes fields
    /// that were added later.
    pub(crate) fn in_version(&self, version: u16) -> Result<Self, RecordError> {
        let mut writer = Writer::new();
        writer.set_version(version);
        self.encode(&mut writer);
        Self::decode(&mut Reader::new(writer.into_bytes()))
    }

    /// Reads one record from the front of `reader`.
    pub fn decode(reader: &mut Reader) -> Result<Self, RecordError> {
        let head = |source| RecordError::Head { source };
        let kind = reader.u16("record kind").map_err(head)?;
        let version = reader.u16("record version").map_err(head)?;
        let body = reader.bytes("record body").map_err(head)?;
        Self::decode_body(kind, version, body)
    }
}
