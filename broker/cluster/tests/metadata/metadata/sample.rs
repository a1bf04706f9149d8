//! Records and folders that the tests share.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use thalweg_cluster::{
    AclsChanged, AnsweredRequest, AssignedReplica, Balance, BrokerChanged, BrokerFenceChanged,
    BrokerRegistered, BrokerRemoved, CatalogBegun, CatalogName, CatalogWritten, ClusterCreated,
    ClusterRecovered, Configs, ControllerChanged, ControllerResponse, CredentialsChanged,
    DirectoryAssigned, DirectoryRegistered, DrainChanged, EndedErasures, Endpoint, ErasedCopy,
    ErasureConfirmed, ErasureEnded, ErasureOrdered, Factor, FactorChanged, FileMetadataLog,
    FileMetadataLogOptions, FormerPassword, FormerPasswordChanged, GroupConfigChanged,
    HeadsChanged, KnownCatalog, LeaderEpochsRaised, LostName, MetadataIndex, MetadataLog,
    MetadataLogError, MetadataRecord, MetadataVersionRaised, Move, MoveReason, NamesLost,
    Partition, PartitionChanged, PartitionEpoch, PartitionsAdded, ProducerIdsGranted,
    ProducerIdsReserved, Proposal, QuotaChanged, RemovedBroker, Replica, ReplicaEnd, RequestId,
    RequestsAnswered, SaltKeyChosen, SettingEdit, SettingsChanged, Sickness, SicknessChanged,
    SpaceStop, SpaceStopsChanged, StopCause, StopTopics, StoreClaim, StoreClaimChanged,
    StoreProblem, StoreProblemChanged, Term, TopicConfigChanged, TopicCreated, TopicDeleted,
    TopicMerge, TopicRenamed, TopicsGone, Trashed, VoterId, Voters, VotersChanged, VotersChosen,
};
use thalweg_protocol::access::{
    Acl, Operation, Pattern, QuotaEntity, QuotaKey, QuotaName, QuotaValue, ResourceKind,
    ScramCredential, ScramHash,
};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, LeaderEpoch, Offset, PartitionIndex,
    ProducerEpoch, ProducerId, ProducerPair, TimestampMs, TopicId, TopicName, TopicPartition,
};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::object::{AttachPoint, AttachPoints, ObjectName, ObjectRef, PendingMarker};
use thalweg_storage::{Head, Suspicion};

pub(crate) fn folder() -> PathBuf {
    PathBuf::from("/data/metadata")
}

/// A disk with a durable `/data`, like a log directory before the metadata folder is created.
pub(crate) fn disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_folder(Path::new("/data")).unwrap();
    disk.sync_folder(Path::new("/")).unwrap();
    disk
}

pub(crate) fn open(
    disk: &(impl FileSystem + Clone),
    snapshot_log_bytes: u64,
) -> Result<FileMetadataLog, MetadataLogError> {
    open_at(disk, &folder(), snapshot_log_bytes)
}

pub(crate) fn open_at(
    disk: &(impl FileSystem + Clone),
    folder: &Path,
    snapshot_log_bytes: u64,
) -> Result<FileMetadataLog, MetadataLogError> {
    let options = FileMetadataLogOptions { folder: folder.to_owned(), snapshot_log_bytes };
    FileMetadataLog::open(Arc::new(disk.clone()), options)
}

pub(crate) const BROKER: BrokerId = BrokerId::new(1);

pub(crate) fn directory(number: u8) -> DirectoryId {
    DirectoryId::from_bytes([number; 16])
}

pub(crate) fn topic_id(number: u8) -> TopicId {
    TopicId::from_bytes([number; 16])
}

pub(crate) fn cluster() -> MetadataRecord {
    let cluster = ClusterId::from_bytes([0xc1; 16]);
    ClusterCreated { cluster, metadata_version: 1, controller: BrokerId::NONE }.into()
}

pub(crate) fn registered(epoch: i64) -> MetadataRecord {
    BrokerRegistered {
        broker: BROKER,
        epoch: BrokerEpoch::new(epoch),
        endpoints: vec![Endpoint {
            listener: "auto".to_owned(),
            host: "broker-1.example".to_owned(),
            port: 9092,
        }],
        rack: Some("r1".to_owned()),
        release: "0.1.0".to_owned(),
        directories: vec![directory(0xd1)],
        fenced: false,
        incarnation: 0,
        metadata_version_max: 1,
        marks: Vec::new(),
        offline: Vec::new(),
        troubled: Vec::new(),
        stopping: false,
        older_copies: Vec::new(),
    }
    .into()
}

pub(crate) fn partition(index: i32) -> Arc<Partition> {
    let replica = Replica { broker: BROKER, directory: DirectoryId::NONE };
    Arc::new(Partition::new(PartitionIndex::new(index), vec![replica]))
}

pub(crate) fn propose(
    log: &mut impl MetadataLog,
    records: &[MetadataRecord],
) -> Result<MetadataIndex, MetadataLogError> {
    let planned_on = log.image().changed();
    log.propose(Proposal { planned_on, time: TimestampMs::new(1_800_000_000_000), records })
}

pub(crate) fn topic(number: u8, name: &str) -> MetadataRecord {
    TopicCreated {
        topic: topic_id(number),
        name: TopicName::new(name).unwrap(),
        internal: false,
        configs: Configs::from([("retention.ms".to_owned(), "60000".to_owned())]),
        partitions: vec![partition(0), partition(1)],
        factor: None,
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::FIRST,
    }
    .into()
}

/// Entries that contain every kind of record.
pub(crate) fn every_kind() -> Vec<Vec<MetadataRecord>> {
    let epoch = BrokerEpoch::new(1);
    let assigned = |index: i32| AssignedReplica {
        topic: topic_id(0xa1),
        partition: PartitionIndex::new(index),
        directory: directory(0xd1),
    };
    vec![
        vec![cluster(), registered(1)],
        vec![topic(0xa1, "events")],
        vec![DirectoryAssigned { broker: BROKER, replicas: vec![assigned(0), assigned(1)] }.into()],
        vec![topic(0xa2, "short.lived")],
        vec![ProducerIdsReserved { broker: BROKER, next: ProducerId::new(1000) }.into()],
        vec![PartitionsAdded { topic: topic_id(0xa1), partitions: vec![partition(2)] }.into()],
        vec![
            TopicConfigChanged {
                topic: topic_id(0xa1),
                changes: [
                    ("retention.ms".to_owned(), None),
                    ("durability".to_owned(), Some("replicated".to_owned())),
                ]
                .into(),
            }
            .into(),
        ],
        vec![TopicDeleted { topic: topic_id(0xa2) }.into()],
        vec![DirectoryRegistered { broker: BROKER, directory: directory(0xd2) }.into()],
        vec![BrokerFenceChanged { broker: BROKER, epoch, fenced: true }.into()],
        vec![
            PartitionChanged {
                topic: topic_id(0xa1),
                partition: PartitionIndex::new(2),
                leader: BrokerId::NONE,
                leader_epoch: LeaderEpoch::new(1),
                isr: vec![BROKER],
                partition_epoch: PartitionEpoch::new(1),
                eligible: Vec::new(),
                unclean: Vec::new(),
                recovering: Vec::new(),
                unclean_ends: Vec::new(),
                unclean_epoch: LeaderEpoch::UNCHECKED,
                awaits_sync: false,
                replicas: None,
                moving: None,
                pinned: false,
            }
            .into(),
        ],
        vec![registered(2), LeaderEpochsRaised { broker: BROKER }.into()],
    ]
}

/// Entries to follow [`every_kind`], with the records and fields of metadata version 2.
pub(crate) fn later_kinds() -> Vec<Vec<MetadataRecord>> {
    let other = BrokerId::new(2);
    let epoch = BrokerEpoch::new(3);
    let registered = BrokerRegistered {
        broker: other,
        epoch,
        endpoints: Vec::new(),
        rack: None,
        release: "0.2.0".to_owned(),
        directories: vec![directory(0xd3), directory(0xd4)],
        fenced: true,
        incarnation: 0x1234_5678_9abc_def0,
        metadata_version_max: 2,
        marks: vec![(directory(0xd3), 7)],
        offline: vec![directory(0xd4)],
        troubled: Vec::new(),
        stopping: false,
        older_copies: vec![directory(0xd3)],
    };
    let changed = BrokerChanged {
        broker: other,
        epoch,
        stopping: true,
        offline: Vec::new(),
        troubled: vec![directory(0xd3)],
    };
    let replica = |broker| Replica { broker, directory: DirectoryId::NONE };
    let partition = PartitionChanged {
        topic: topic_id(0xa1),
        partition: PartitionIndex::new(2),
        leader: BrokerId::NONE,
        leader_epoch: LeaderEpoch::new(3),
        isr: Vec::new(),
        partition_epoch: PartitionEpoch::new(4),
        eligible: vec![BROKER],
        unclean: vec![other],
        recovering: vec![BROKER],
        unclean_ends: vec![ReplicaEnd {
            broker: other,
            last_epoch: LeaderEpoch::new(2),
            log_end: Offset::new(1_000),
        }],
        unclean_epoch: LeaderEpoch::new(1),
        awaits_sync: true,
        replicas: Some(vec![replica(BROKER), replica(other)]),
        moving: None,
        pinned: false,
    };
    let recovered = ClusterRecovered {
        controller: other,
        recovery: 1,
        broker_epoch: BrokerEpoch::new(1_000_003),
    };
    let answered = RequestsAnswered {
        answers: vec![AnsweredRequest {
            id: RequestId { broker: other, incarnation: 7, sequence: 1 },
            response: ControllerResponse::Done.encode(2),
        }],
    };
    vec![
        vec![
            MetadataVersionRaised { version: 2 }.into(),
            ControllerChanged { controller: BROKER }.into(),
            registered.into(),
        ],
        vec![changed.into()],
        vec![partition.into(), recovered.into()],
        vec![TopicsGone { topics: vec![topic_id(0xa2)] }.into(), answered.into()],
    ]
}

/// Entries to follow [`later_kinds`], with the records of metadata version 3.
pub(crate) fn quorum_kinds() -> Vec<Vec<MetadataRecord>> {
    let other = BrokerId::new(2);
    let voter = |broker| VoterId { broker, number: 0x1234_5678_9abc_def0 };
    let voters = Voters {
        named_by: MetadataIndex::new(17),
        term: Term::FIRST,
        groups: vec![vec![voter(BROKER)], vec![voter(BROKER), voter(other)]],
        learners: vec![voter(BrokerId::new(3))],
    };
    let removed = RemovedBroker {
        id: other,
        epoch: BrokerEpoch::new(3),
        directories: vec![directory(0xd3), directory(0xd4)],
        was_drained: false,
    };
    vec![
        vec![MetadataVersionRaised { version: 3 }.into()],
        vec![VotersChanged { voters }.into()],
        vec![VotersChosen { brokers: vec![BROKER, other] }.into()],
        vec![BrokerRemoved { removed }.into()],
    ]
}

/// Entries to follow [`quorum_kinds`], with the records that metadata version 4 adds or changes.
pub(crate) fn operations_kinds() -> Vec<Vec<MetadataRecord>> {
    let topic = topic_id(0xa4);
    let replicas = || vec![Replica { broker: BROKER, directory: directory(0xd1) }];
    let [first, second] =
        [0, 1].map(|index| Partition::new(PartitionIndex::new(index), replicas()));
    let leaderless = Partition {
        leader: BrokerId::NONE,
        leader_epoch: first.leader_epoch.next(),
        partition_epoch: PartitionEpoch::new(7),
        recovering: vec![BROKER],
        ..first.clone()
    };
    let changed = PartitionChanged::between(topic, &first, &leaderless);
    let created = TopicCreated {
        topic,
        name: TopicName::new("later").unwrap(),
        internal: false,
        configs: Configs::new(),
        partitions: vec![Arc::new(first)],
        factor: Some(Factor::new(1, true)),
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::FIRST,
    };
    let added = PartitionsAdded { topic, partitions: vec![Arc::new(second)] };
    let sick = |sickness| {
        MetadataRecord::from(SicknessChanged {
            broker: BROKER,
            epoch: BrokerEpoch::new(2),
            sickness,
        })
    };
    let reasons =
        [None, Some(Sickness::Unreachable), Some(Sickness::SlowDisk), Some(Sickness::Flapping)];
    vec![
        vec![MetadataVersionRaised { version: 4 }.into()],
        vec![created.into(), added.into(), changed.into()],
        reasons.map(sick).into(),
        access_kinds(),
        move_kinds(topic, &leaderless),
    ]
}

/// Entries to follow [`operations_kinds`], with the records that version 5 adds or changes.
pub(crate) fn defaults_kinds() -> Vec<Vec<MetadataRecord>> {
    let set = |broker, name: &str, value: &str| SettingEdit {
        broker,
        name: name.to_owned(),
        value: Some(value.to_owned()),
    };
    let edits = vec![
        set(BROKER, "auto_create_topics", "true"),
        set(BROKER, "topic_defaults.retention.ms", "2000"),
        set(BrokerId::NONE, "topic_defaults.retention.ms", "-1"),
    ];
    let changes = [("share.ordering", Some("key")), ("share.retry.backoff.ms", None)];
    let changes = changes.map(|(name, value)| (name.to_owned(), value.map(str::to_owned)));
    let sickness = Some(Sickness::PacketLoss);
    let first = ProducerId::new(1_000);
    let end = ProducerId::new(2_000);
    let tiered = [("remote.storage.enable".to_owned(), Some("true".to_owned()))];
    let name = CatalogName { number: 7, random: 9 };
    vec![
        vec![MetadataVersionRaised { version: 5 }.into()],
        vec![
            SettingsChanged { edits }.into(),
            SicknessChanged { broker: BROKER, epoch: BrokerEpoch::new(2), sickness }.into(),
            ProducerIdsReserved { broker: BROKER, next: end }.into(),
            ProducerIdsGranted { user: "billing".to_owned(), first, end }.into(),
            GroupConfigChanged { group: "mail".to_owned(), changes: changes.into() }.into(),
            TopicConfigChanged { topic: topic_id(0xa4), changes: tiered.into() }.into(),
            HeadsChanged { heads: heads(), pending_markers: Vec::new() }.into(),
            StoreClaimChanged { claim: StoreClaim { take_over: Some(7), ..StoreClaim::default() } }
                .into(),
            CatalogBegun { catalog: KnownCatalog { name, time: TimestampMs::new(5) } }.into(),
            CatalogWritten { name }.into(),
            StoreProblemChanged { broker: BROKER, problem: Some(StoreProblem::Failing) }.into(),
        ],
    ]
}

/// Entries to follow [`defaults_kinds`], with the records that version 6 changes.
pub(crate) fn witnesses_kinds() -> Vec<Vec<MetadataRecord>> {
    let (topic_partition, head) = heads()[0];
    let suspicion = Some(Suspicion { number: 15, reads_records: true, has_own_epoch: false });
    let last_epoch = LeaderEpoch::new(1);
    let next_epoch = LeaderEpoch::new(2);
    let attach_points =
        AttachPoints::NONE.with(AttachPoint { end: Offset::new(21), last_epoch, next_epoch });
    let heads = vec![(topic_partition, head.map(|head| Head { suspicion, attach_points, ..head }))];
    let pair = ProducerPair { id: ProducerId::new(16), epoch: ProducerEpoch::new(17) };
    let pending_markers =
        vec![(topic_partition, vec![PendingMarker { pair, marker: Marker::Abort }])];
    let schemas_stored = Some(CatalogName { number: 18, random: 19 });
    let schemas_copy = Some(CatalogName { number: 22, random: 23 });
    let claim =
        StoreClaim { schemas_stored, schemas_copy, attachments: 20, ..StoreClaim::default() };
    vec![
        vec![MetadataVersionRaised { version: 6 }.into()],
        vec![HeadsChanged { heads, pending_markers }.into(), StoreClaimChanged { claim }.into()],
    ]
}

/// Entries to follow [`witnesses_kinds`], with the records that version 7 adds or changes.
pub(crate) fn maintenance_kinds() -> Vec<Vec<MetadataRecord>> {
    let name = |text: &str| TopicName::new(text).unwrap();
    let created = |number, text: &str| {
        MetadataRecord::from(TopicCreated {
            topic: topic_id(number),
            name: name(text),
            internal: false,
            configs: Configs::new(),
            partitions: vec![partition(0)],
            factor: Some(Factor::new(1, false)),
            created: Some(TimestampMs::new(24)),
            trashed: None,
            first_leader_epoch: LeaderEpoch::FIRST,
        })
    };
    let trashed = |number, former: &str, expiry| {
        let topic = topic_id(number);
        MetadataRecord::from(TopicRenamed {
            topic,
            name: name(&format!("__trash.{former}.{topic}")),
            trashed: Some(Trashed {
                name: name(former),
                deleted: TimestampMs::new(25),
                expiry,
                merge: None,
            }),
        })
    };
    let restored = TopicRenamed { topic: topic_id(0xb2), name: name("restored"), trashed: None };
    vec![
        vec![MetadataVersionRaised { version: 7 }.into()],
        vec![created(0xb1, "deleted"), created(0xb2, "mistaken")],
        vec![trashed(0xb1, "deleted", Some(TimestampMs::new(26))), trashed(0xb2, "mistaken", None)],
        vec![restored.into()],
    ]
}

/// Entries to follow [`maintenance_kinds`], with the records that version 8 adds or changes.
pub(crate) fn sharing_kinds() -> Vec<Vec<MetadataRecord>> {
    let name = |text: &str| TopicName::new(text).unwrap();
    let topic = topic_id(0xb1);
    let first_epoch = LeaderEpoch::new(27);
    let merge = TopicMerge { newer: topic_id(0xb2), first_epoch, hold: Some(28), lease: None };
    let deleted = TimestampMs::new(25);
    let merging = TopicRenamed {
        topic,
        name: name(&format!("__trash.deleted.{topic}")),
        trashed: Some(Trashed { name: name("deleted"), deleted, expiry: None, merge: Some(merge) }),
    };
    let names = vec![LostName {
        name: TopicName::new("lost").unwrap(),
        topic: topic_id(0xb9),
        highest_epoch: LeaderEpoch::new(27),
    }];
    let namesake = TopicCreated {
        topic: topic_id(0xb3),
        name: TopicName::new("lost").unwrap(),
        internal: false,
        configs: Configs::new(),
        partitions: vec![partition(0)],
        factor: Some(Factor::new(1, false)),
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::new(28),
    };
    vec![
        vec![MetadataVersionRaised { version: 8 }.into()],
        vec![merging.into()],
        vec![NamesLost { names }.into(), TopicDeleted { topic: topic_id(0xb1) }.into()],
        vec![namesake.into()],
        former_password_kinds(),
        vec![space_stops().into()],
    ]
}

/// Entries to follow [`sharing_kinds`], with the records that version 9 adds or changes.
pub(crate) fn safe_defaults_kinds() -> Vec<Vec<MetadataRecord>> {
    let name = |text: &str| TopicName::new(text).unwrap();
    let topic = topic_id(0xb3);
    let first_epoch = LeaderEpoch::new(29);
    let merge = TopicMerge { newer: topic_id(0xb4), first_epoch, hold: None, lease: Some(30) };
    let deleted = TimestampMs::new(31);
    let merging = TopicRenamed {
        topic,
        name: name(&format!("__trash.lost.{topic}")),
        trashed: Some(Trashed { name: name("lost"), deleted, expiry: None, merge: Some(merge) }),
    };
    let mut changed = space_stops();
    let protected = vec![topic_id(0xb4), topic_id(0xb5)];
    changed.stops[1].topics =
        Some(StopTopics { largest: topic_id(0xb3), has_jobs: true, protected });
    let raised = vec![MetadataVersionRaised { version: 9 }.into()];
    vec![raised, vec![merging.into(), changed.into()], erasure_kinds()]
}

/// An order that has ended, and an open order with confirmations.
fn erasure_kinds() -> Vec<MetadataRecord> {
    let partition = TopicPartition::new(topic_id(0xa4), PartitionIndex::new(0));
    let range = |start, end, epoch, includes_earlier_epochs| ErasedRange {
        start: Offset::new(start),
        end: Offset::new(end),
        leader_epoch: LeaderEpoch::new(epoch),
        includes_earlier_epochs,
    };
    let ordered = |number| ErasureOrdered {
        partition,
        number,
        ordered: TimestampMs::new(32),
        ranges: vec![range(50, 52, 2, false), range(0, 40, 3, true)],
        names_records: true,
    };
    let partition_epoch = PartitionEpoch::new(36);
    let confirmed = |copy| ErasureConfirmed { partition, copy, partition_epoch }.into();
    let deleted = Some(range(0, 40, 3, true));
    let ended = EndedErasures { last: 34, last_with_records: 33, deleted, with_store: true };
    vec![
        ordered(34).into(),
        ErasureEnded { partition, ended }.into(),
        ordered(35).into(),
        confirmed(ErasedCopy::Replica { broker: BROKER }),
        confirmed(ErasedCopy::Store),
    ]
}

fn space_stops() -> SpaceStopsChanged {
    let causes = [
        StopCause::Limit { name: "space_limit.a.*".to_owned(), value: "30%".to_owned() },
        StopCause::Flood { topic: topic_id(0xb3), growth_bytes: 31, free_bytes: 30 },
    ];
    let stop = |cause| SpaceStop {
        directory: directory(0xd1),
        path: "/data".to_owned(),
        cause,
        topics: None,
    };
    SpaceStopsChanged { broker: BROKER, stops: causes.map(stop).to_vec() }
}

/// A head with objects, a head without objects, and the removal of a head. No two fields have the
/// same value.
fn heads() -> Vec<(TopicPartition, Option<Head>)> {
    let topic_partition = |index| TopicPartition::new(topic_id(0xa4), PartitionIndex::new(index));
    let first = Offset::new(70);
    let end = Offset::new(80);
    let epoch = LeaderEpoch::new(3);
    let last = ObjectRef {
        name: ObjectName { first, end, epoch, random: 11 },
        bytes: 1_000,
        batch_bytes: 800,
        trailer_bytes: 200,
        largest_timestamp: TimestampMs::new(12),
        last_append: TimestampMs::new(13),
        last_epoch: LeaderEpoch::new(2),
    };
    let head = Head {
        log_start: Offset::new(40),
        remote_end: end,
        last: Some(last),
        newest: TimestampMs::new(14),
        uploaded_bytes: 6_400,
        begun_end: Offset::new(60),
        saved_end: Offset::new(50),
        suspicion: None,
        attach_points: AttachPoints::NONE,
    };
    vec![
        (topic_partition(0), Some(head)),
        (topic_partition(1), Some(Head::at(Offset::new(9)))),
        (topic_partition(1), None),
    ]
}

/// Gives a move of `partition` each reason in turn, and changes a factor, a drain and settings.
fn move_kinds(topic: TopicId, partition: &Partition) -> Vec<MetadataRecord> {
    use MoveReason as Reason;

    let target = BrokerId::new(4);
    let mut next = Partition { pinned: true, ..partition.clone() };
    next.replicas.push(Replica { broker: target, directory: DirectoryId::NONE });
    let by_operator = [Reason::Manual, Reason::Factor];
    let by_balancer =
        [Reason::Grow, Reason::Heal, Reason::Drain, Reason::Rack, Reason::Disk, Reason::Balance];
    let mut records = Vec::new();
    for reason in by_operator.into_iter().chain(by_balancer) {
        next.partition_epoch = next.partition_epoch.next();
        next.moving = Some(Move { from: vec![BROKER], to: vec![target], reason });
        records.push(PartitionChanged::between(topic, partition, &next).into());
    }
    let throttle = |broker, value: Option<&str>| SettingEdit {
        broker,
        name: "follower.replication.throttled.rate".to_owned(),
        value: value.map(str::to_owned),
    };
    let edits = vec![
        SettingEdit::balance(Balance::Heal),
        throttle(BROKER, Some("1000")),
        throttle(BrokerId::NONE, None),
    ];
    records.push(SettingsChanged { edits }.into());
    records.push(FactorChanged { topic, factor: Factor::new(3, false) }.into());
    records.push(DrainChanged { broker: BROKER, is_draining: true }.into());
    records
}

/// Ends a former password of a user of [`access_kinds`], and keeps another.
fn former_password_kinds() -> Vec<MetadataRecord> {
    let credential = ScramCredential {
        hash: ScramHash::Sha256,
        iterations: 4_096,
        salt: vec![0x5a; 16],
        stored_key: vec![0x53; 32].into(),
        server_key: vec![0x54; 32].into(),
    };
    let former = FormerPassword { credentials: vec![credential], until: TimestampMs::new(29) };
    let change = |former| FormerPasswordChanged { user: "billing".to_owned(), former }.into();
    vec![change(None), change(Some(former))]
}

/// Adds users, ACLs and quotas, and removes one of each.
fn access_kinds() -> Vec<MetadataRecord> {
    let credential = |hash: &ScramHash| ScramCredential {
        hash: *hash,
        iterations: 4_096,
        salt: vec![0x5a; 16],
        stored_key: vec![0x51; hash.key_bytes()].into(),
        server_key: vec![0x52; hash.key_bytes()].into(),
    };
    let user = |name: &str, hashes: &[ScramHash]| {
        let credentials = hashes.iter().map(credential).collect();
        MetadataRecord::from(CredentialsChanged { user: name.to_owned(), credentials })
    };
    let write =
        Acl::allow("billing", Operation::Write, Pattern::prefixed(ResourceKind::Topic, "pay."));
    let alter =
        Acl { host: "10.0.0.1".to_owned(), ..Acl::deny("*", Operation::Alter, Pattern::cluster()) };
    let read = Acl::allow("former", Operation::Read, Pattern::literal(ResourceKind::Group, "g"));
    let quota = |user, client_id, key, value: Option<f64>| {
        let entity = QuotaEntity { user, client_id };
        let value = value.map(QuotaValue::new);
        MetadataRecord::from(QuotaChanged { entity, key, value })
    };
    let billing = QuotaName::Named("billing".to_owned());
    let default = || Some(QuotaName::Default);
    vec![
        user("billing", &[ScramHash::Sha256, ScramHash::Sha512]),
        user("former", &[ScramHash::Sha512]),
        SaltKeyChosen { key: vec![0x5c; 32].into() }.into(),
        AclsChanged { removed: Vec::new(), added: vec![write, alter, read.clone()] }.into(),
        quota(Some(billing), default(), QuotaKey::ProducerByteRate, Some(1e6)),
        quota(None, default(), QuotaKey::RequestPercentage, Some(12.5)),
        quota(default(), None, QuotaKey::ConnectionsMax, Some(100.0)),
        user("former", &[]),
        AclsChanged { removed: vec![read], added: Vec::new() }.into(),
        quota(default(), None, QuotaKey::ConnectionsMax, None),
    ]
}
