//! The records of a shard: golden bytes of every kind, and records from later releases or damaged
//! ones.

use std::fmt::Write as _;
use std::path::Path;

use bytes::Bytes;
use thalweg_groups::{
    Basis, ClientInfo, CommittedOffset, Current, EndingTransaction, GroupKind, LastMarker,
    MemberProtocol, Open, PendingOffset, RecordError, Save, ScannedEpoch, ShardRecord, Start,
    StoredAssignment, StoredClassicMember, StoredGeneration, StoredGroup, StoredMember,
    StoredTransaction, Subscription, TopicSubscription, TransactionOutcome, shard_of,
};
use thalweg_progress::QueueProgress;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{
    GroupEpoch, LeaderEpoch, MemberEpoch, Offset, ProducerEpoch, ProducerId, ProducerPair,
    TimestampMs, TopicId, TransactionNumber,
};

use super::world::topic_partition;

const PRODUCER: ProducerId = ProducerId::new(258);
const TIME: TimestampMs = TimestampMs::new(1_700_000_000_000);

fn every_kind() -> Vec<(&'static str, ShardRecord)> {
    let topic = TopicId::from_bytes([7; 16]);
    let group = || "orders".into();
    let member = || "m-1".into();
    let target = [topic_partition(topic, 0), topic_partition(topic, 1)].into_iter().collect();
    let subscription =
        TopicSubscription { topic, partitions: 4, since: TIME, left: Some(TIME.plus(1)) };
    let start = Start { offset: Offset::new(41), has_older_records: true, is_used: false };
    let number = TransactionNumber::new(9);
    let pending = PendingOffset { producer: PRODUCER, number, offset: an_offset() };
    let commit = Basis::Commit { offset: Offset::new(41), time: TIME };
    let delta = a_save(1, Basis::Save { id: 6 });
    vec![
        ("offset", ShardRecord::Offset(group(), topic_partition(topic, 3), Some(an_offset()))),
        ("offset_gone", ShardRecord::Offset(group(), topic_partition(topic, 3), None)),
        ("group", ShardRecord::Group(group(), Some(a_group()))),
        ("group_gone", ShardRecord::Group(group(), None)),
        ("member", ShardRecord::Member(group(), member(), Some(a_member()))),
        ("guest", ShardRecord::Member(group(), member(), Some(a_guest()))),
        ("member_gone", ShardRecord::Member(group(), member(), None)),
        ("target", ShardRecord::Target(group(), member(), Some(target))),
        ("target_gone", ShardRecord::Target(group(), member(), None)),
        ("current", ShardRecord::Current(group(), member(), Some(a_current(topic)))),
        ("current_gone", ShardRecord::Current(group(), member(), None)),
        ("classic_member", ShardRecord::ClassicMember(group(), member(), Some(a_classic_member()))),
        ("classic_member_gone", ShardRecord::ClassicMember(group(), member(), None)),
        ("assignment", ShardRecord::Assignment(group(), member(), Some(an_assignment()))),
        ("assignment_gone", ShardRecord::Assignment(group(), member(), None)),
        ("generation", ShardRecord::Generation(group(), Some(a_generation()))),
        ("generation_gone", ShardRecord::Generation(group(), None)),
        ("transaction", ShardRecord::Transaction("billing".into(), Some(a_transaction(topic)))),
        ("transaction_new", ShardRecord::Transaction("billing".into(), Some(a_new_id()))),
        ("transaction_gone", ShardRecord::Transaction("billing".into(), None)),
        (
            "pending",
            ShardRecord::PendingOffsets(group(), topic_partition(topic, 3), Some(vec![pending])),
        ),
        ("pending_gone", ShardRecord::PendingOffsets(group(), topic_partition(topic, 3), None)),
        ("last_marker", ShardRecord::LastMarker(PRODUCER, Some(LastMarker { number, time: TIME }))),
        ("last_marker_gone", ShardRecord::LastMarker(PRODUCER, None)),
        ("barrier", ShardRecord::Barrier),
        ("group_creator", ShardRecord::GroupCreator(group(), Some("ann".into()))),
        ("group_creator_gone", ShardRecord::GroupCreator(group(), None)),
        (
            "transaction_creator",
            ShardRecord::TransactionCreator("billing".into(), Some("ann".into())),
        ),
        ("transaction_creator_gone", ShardRecord::TransactionCreator("billing".into(), None)),
        ("queue", ShardRecord::Group(group(), Some(StoredGroup::queue(GroupEpoch::new(5), TIME)))),
        (
            "snapshot",
            ShardRecord::Save(group(), topic_partition(topic, 3), 0, Some(a_save(0, commit))),
        ),
        ("delta", ShardRecord::Save(group(), topic_partition(topic, 3), 1, Some(delta))),
        ("save_gone", ShardRecord::Save(group(), topic_partition(topic, 3), 1, None)),
        ("queue_topic", ShardRecord::QueueTopic(group(), "jobs".into(), Some(topic))),
        ("queue_topic_gone", ShardRecord::QueueTopic(group(), "jobs".into(), None)),
        ("departure", ShardRecord::Departure(group(), topic, Some(TIME))),
        ("departure_gone", ShardRecord::Departure(group(), topic, None)),
        ("subscription", ShardRecord::Subscription(group(), "jobs".into(), Some(subscription))),
        ("subscription_gone", ShardRecord::Subscription(group(), "jobs".into(), None)),
        ("start", ShardRecord::Start(group(), topic_partition(topic, 3), Some(start))),
        ("start_gone", ShardRecord::Start(group(), topic_partition(topic, 3), None)),
        ("first_run", ShardRecord::FirstRun(group(), Some(TIME))),
        ("first_run_gone", ShardRecord::FirstRun(group(), None)),
    ]
}

fn a_save(slot: u8, follows: Basis) -> Save {
    let epoch = ScannedEpoch { epoch: LeaderEpoch::new(1), start: Offset::new(7) };
    Save {
        id: 6 + u64::from(slot),
        follows,
        leader_epoch: LeaderEpoch::new(2),
        slot,
        start: Offset::new(41),
        end_epoch: LeaderEpoch::new(1),
        epochs: Vec::from_iter((slot == 0).then_some(epoch)),
        lock_ms: 30_000,
        progress: QueueProgress { locked: 1, waiting: 3, ..QueueProgress::at(Offset::new(45)) },
        entries: Bytes::from_static(&[0, 0, 0, 0, 0, 0, 0, 41, 3, 0, 1]),
    }
}

fn a_new_id() -> StoredTransaction {
    StoredTransaction::new(PRODUCER, 60_000, TIME)
}

fn a_transaction(topic: TopicId) -> StoredTransaction {
    let pair = |epoch| ProducerPair { id: PRODUCER, epoch: ProducerEpoch::new(epoch) };
    let outcome = TransactionOutcome {
        pair: pair(4),
        number: TransactionNumber::new(8),
        marker: Marker::Commit,
    };
    let only = |number| [topic_partition(topic, number)].into_iter().collect();
    StoredTransaction {
        current: pair(4),
        previous: Some(pair(3)),
        number: TransactionNumber::new(9),
        open: Some(Open { started: TIME.plus(-1), participants: only(1) }),
        ending: Some(EndingTransaction { outcome, started: TIME.plus(-2), unconfirmed: only(2) }),
        decided: Some((pair(3), Marker::Commit)),
        ..a_new_id()
    }
}

fn an_offset() -> CommittedOffset {
    CommittedOffset {
        offset: Offset::new(41),
        leader_epoch: LeaderEpoch::new(2),
        metadata: "note".to_owned(),
        commit_time: TimestampMs::new(1_700_000_000_000),
    }
}

fn a_group() -> StoredGroup {
    StoredGroup {
        kind: GroupKind::Consumer,
        epoch: GroupEpoch::new(5),
        assignor: "sticky".to_owned(),
        empty_since: Some(TimestampMs::new(1_700_000_000_000)),
    }
}

fn a_member() -> StoredMember {
    StoredMember {
        instance: Some("i".to_owned()),
        client: ClientInfo { name: "c".to_owned(), host: "10.0.0.1".to_owned() },
        session_timeout_ms: 10_000,
        drain_timeout_ms: 60_000,
        assignor: None,
        subscription: Subscription {
            names: vec!["a".to_owned(), "b".to_owned()],
            pattern: Some("logs-.*".to_owned()),
        },
        classic_protocols: Vec::new(),
    }
}

fn a_guest() -> StoredMember {
    StoredMember { classic_protocols: vec!["range".to_owned()], ..a_member() }
}

fn a_current(topic: TopicId) -> Current {
    Current {
        epoch: MemberEpoch::new(5),
        previous: MemberEpoch::new(4),
        assigned: [topic_partition(topic, 0)].into_iter().collect(),
        revoking: [topic_partition(topic, 2)].into_iter().collect(),
    }
}

fn a_classic_member() -> StoredClassicMember {
    let subscription = Bytes::from_static(&[0, 1, 0, 0]);
    StoredClassicMember {
        instance: Some("i".to_owned()),
        client: ClientInfo { name: "c".to_owned(), host: "10.0.0.1".to_owned() },
        session_timeout_ms: 45_000,
        rebalance_timeout_ms: 300_000,
        protocols: vec![MemberProtocol { name: "range".to_owned(), subscription }],
    }
}

fn an_assignment() -> StoredAssignment {
    let assignment = Bytes::from_static(&[0, 0, 9]);
    StoredAssignment { generation: GroupEpoch::new(5), assignment }
}

fn a_generation() -> StoredGeneration {
    StoredGeneration {
        protocol_type: "consumer".to_owned(),
        leader: "m-1".to_owned(),
        is_rebalancing: true,
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

#[test]
fn records_keep_their_disk_format() {
    let mut shown = String::new();
    for (name, record) in every_kind() {
        let value = record.value().map_or("-".to_owned(), |value| hex(&value));
        writeln!(shown, "{name} {} {value}", hex(&record.key())).unwrap();
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/groups/records_0.txt");
    if std::env::var_os("BLESS").is_some() {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, &shown).unwrap();
    }
    assert_eq!(shown, std::fs::read_to_string(&path).unwrap(), "{}", path.display());
}

#[test]
fn records_read_back() {
    for (name, record) in every_kind() {
        let read = ShardRecord::decode(record.key(), record.value()).unwrap();
        assert_eq!(read, Some(record), "{name}");
    }
}

#[test]
fn truncated_records_are_refused() {
    for (_, record) in every_kind() {
        let key = record.key();
        let value = record.value();
        for end in 0..key.len() {
            assert!(ShardRecord::decode(key.slice(..end), value.clone()).is_err());
        }
        for end in 0..value.as_ref().map_or(0, Bytes::len) {
            let cut = value.as_ref().map(|value| value.slice(..end));
            assert!(ShardRecord::decode(key.clone(), cut).is_err());
        }
    }
}

#[test]
fn records_of_later_releases() {
    let unknown_kind = Bytes::from_static(&[0, 99, 1, 2, 3]);
    assert_eq!(ShardRecord::decode(unknown_kind, None), Ok(None));
    let (_, record) = &every_kind()[0];
    let newer = Bytes::from_static(&[0, 1, 9, 9]);
    let refused = ShardRecord::decode(record.key(), Some(newer));
    assert_eq!(refused, Err(RecordError::Version { kind: 1, version: 1 }));
}

#[test]
fn the_shard_of_a_group_never_changes() {
    let vectors = [
        ("a", 24),
        ("orders", 22),
        ("payments-eu", 32),
        ("grüße", 48),
        ("console-consumer-17", 13),
    ];
    let found = vectors.map(|(group, _)| (group, shard_of(group, 50).get()));
    assert_eq!(found, vectors);
}
