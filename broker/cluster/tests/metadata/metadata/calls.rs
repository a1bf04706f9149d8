//! Calls between brokers and their replies: brokers of other releases rely on every byte.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::{
    BalanceReport, BlankBroker, BlockedMove, BrokerUsage, ClusterCall, ClusterReply,
    ControllerCallFailure, ControllerView, DiskUsage, Endpoint, EntryId, Heartbeat, HeartbeatReply,
    LastEntry, MeasuredLoss, MetadataIndex, MetadataPart, MetadataPosition, MoveProgress,
    MoveReason, OwnProblem, RegisteredDirectory, RequestId, Term, VoterId,
};
use thalweg_protocol::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, PartitionIndex, TimestampMs, TopicId,
    TopicPartition,
};

fn voter() -> VoterId {
    VoterId { broker: BrokerId::new(3), number: u64::MAX }
}

fn endpoints() -> Vec<Endpoint> {
    let listener = "listener-0".to_owned();
    let host = "broker-1.example".to_owned();
    vec![Endpoint { listener, host, port: 9092 }]
}

fn partition() -> TopicPartition {
    TopicPartition::new(TopicId::from_bytes([9; 16]), PartitionIndex::new(2))
}

fn balance() -> BalanceReport {
    BalanceReport {
        moves: vec![MoveProgress {
            partition: partition(),
            reason: MoveReason::Drain,
            bytes_total: 800,
            bytes_left: 300,
            bytes_per_second: 50,
            waits_for: Some("waits".to_owned()),
        }],
        moving: vec![(MoveReason::Drain, 1)],
        waiting: 1,
        bytes_left: 300,
        queued: 12,
        pause: Some("pause".to_owned()),
        blocked_moves: vec![BlockedMove {
            reason: MoveReason::Heal,
            is_urgent: true,
            partitions: 4,
            message: "cannot".to_owned(),
            example: Some(partition()),
        }],
        log_bytes: vec![(BrokerId::new(3), 900)],
        replica_skew: 5,
        leader_skew: 6,
    }
}

fn calls() -> Vec<ClusterCall> {
    vec![
        ClusterCall::Submit {
            id: RequestId { broker: BrokerId::new(3), incarnation: 7, sequence: 1 },
            request: Bytes::from_static(b"change"),
        },
        ClusterCall::Heartbeat(Heartbeat {
            broker: BrokerId::new(3),
            incarnation: u64::MAX,
            applied: MetadataIndex::new(412),
            offline: Vec::new(),
            troubled: vec![DirectoryId::from_bytes([7; 16])],
        }),
        ClusterCall::FetchMetadata {
            position: MetadataPosition::After { last: EntryId::NONE },
            wait_max: Duration::from_millis(500),
            bytes_max: 1 << 20,
        },
        ClusterCall::DescribeController,
        ClusterCall::Raft { to: voter(), message: Bytes::from_static(b"message") },
        ClusterCall::PrepareVoter,
        ClusterCall::Resigned,
        ClusterCall::Announce { broker: BrokerId::new(3), endpoints: endpoints() },
        ClusterCall::ReportUsage(BrokerUsage {
            broker: BrokerId::new(3),
            incarnation: 7,
            sync_median: Some(Duration::from_millis(250)),
            unreachable: vec![BrokerId::new(2)],
            disks: vec![DiskUsage {
                directory: DirectoryId::from_bytes([7; 16]),
                log_bytes: 900,
                free_bytes: 1 << 40,
            }],
            replicas: vec![(partition(), 800)],
            other_replica_bytes_max: 100,
            shared: Vec::new(),
            probe_time: None,
        }),
        ClusterCall::DescribeBalance,
        ClusterCall::CheckDirectory {
            broker: BrokerId::new(3),
            directory: RegisteredDirectory::new(DirectoryId::from_bytes([7; 16])),
        },
        ClusterCall::SupportElection {
            to: voter(),
            last: LastEntry { term: Term::new(2), index: MetadataIndex::new(9) },
        },
        ClusterCall::MeasureLoss,
        ClusterCall::ReadClock,
        ClusterCall::DescribeProblems,
    ]
}

fn replies() -> Vec<ClusterReply> {
    let index = MetadataIndex::new(9);
    let failure =
        ControllerCallFailure { code: ErrorCode::NotController, message: "no".to_owned() };
    vec![
        ClusterReply::Submitted { result: Ok(Bytes::from_static(b"response")), index },
        ClusterReply::Submitted { result: Err(failure.clone()), index },
        ClusterReply::Heartbeat(HeartbeatReply { registered: true, fenced: false, last: index }),
        ClusterReply::Metadata {
            part: MetadataPart::Entries { entries: vec![Bytes::from_static(b"entry")] },
            last: index,
        },
        ClusterReply::NotController { controller: Some(BrokerId::new(1)), endpoints: endpoints() },
        ClusterReply::Failed(failure),
        ClusterReply::Controller(ControllerView {
            controller: BrokerId::new(1),
            is_reachable: true,
            last: index,
            recovery: 2,
        }),
        ClusterReply::Raft(Bytes::from_static(b"response")),
        ClusterReply::Voter(voter()),
        ClusterReply::Election(true),
        ClusterReply::Noted,
        ClusterReply::Addresses(vec![(BrokerId::new(3), endpoints())]),
        ClusterReply::Time(TimestampMs::new(1_700_000_000_000)),
        ClusterReply::Balance { report: balance(), last: index },
        ClusterReply::OlderCopy(true),
        ClusterReply::ConfirmOlderCopy(BrokerEpoch::new(7)),
        ClusterReply::WithoutCluster(BlankBroker::Waits {
            list: vec![("broker-1.example:9092".to_owned(), Some(7))],
        }),
        ClusterReply::Loss(vec![MeasuredLoss { peer: BrokerId::new(3), percent: 20 }]),
        ClusterReply::Problems(vec![OwnProblem {
            code: "records-lost".to_owned(),
            is_warning: false,
            summary: "damaged".to_owned(),
            detail: "at offset 5".to_owned(),
            remedy: "check the disk".to_owned(),
            partitions: vec![partition()],
            unlisted: 7,
        }]),
    ]
}

#[test]
fn calls_and_replies_read_back() {
    for call in calls() {
        assert_eq!(ClusterCall::decode(call.encode()), Ok(call));
    }
    for reply in replies() {
        assert_eq!(ClusterReply::decode(reply.encode()), Ok(reply));
    }
}

#[test]
fn only_a_report_with_later_fields_has_version_2() {
    let shared = vec![(DirectoryId::from_bytes([8; 16]), DirectoryId::from_bytes([7; 16]))];
    let plain = BrokerUsage::new(BrokerId::new(3), 7);
    let call = ClusterCall::ReportUsage(BrokerUsage { shared, ..plain.clone() });
    let probe_time = Some(Duration::from_millis(9));
    let timed = ClusterCall::ReportUsage(BrokerUsage { probe_time, ..plain.clone() });
    let former = ClusterCall::ReportUsage(plain).encode();
    assert_eq!(former[..2], [0, 1]);
    let expected = [&[0, 2], &former[2..], &[0, 0, 0, 1], &[8; 16], &[7; 16], &[0]].concat();
    assert_eq!(call.encode(), expected);
    assert_eq!(ClusterCall::decode(call.encode()), Ok(call));
    let expected = [&[0, 2], &former[2..], &[0, 0, 0, 0], &[1, 0, 0, 0, 9]].concat();
    assert_eq!(timed.encode(), expected);
    assert_eq!(ClusterCall::decode(timed.encode()), Ok(timed));
}

#[test]
fn truncated_and_extended_bodies_are_refused() {
    let bodies = calls().iter().map(ClusterCall::encode).collect::<Vec<_>>();
    for body in bodies {
        for end in 0..body.len() {
            assert!(ClusterCall::decode(body.slice(..end)).is_err(), "{end} bytes");
        }
        let longer = Bytes::from([&body[..], &[0]].concat());
        assert!(ClusterCall::decode(longer).is_err());
    }
    for body in replies().iter().map(ClusterReply::encode) {
        for end in 0..body.len() {
            assert!(ClusterReply::decode(body.slice(..end)).is_err(), "{end} bytes");
        }
    }
}

#[test]
fn bodies_of_a_later_version_are_refused() {
    let failure = ControllerCallFailure { code: ErrorCode::Internal, message: String::new() };
    let body = [&[0, 2], &ClusterReply::Failed(failure).encode()[2..]].concat();
    assert!(ClusterReply::decode(Bytes::from(body)).is_err());
}

/// The file has one line for each call, then for each reply. `BLESS=1` updates it; use that only to
/// add lines.
#[test]
fn calls_and_replies_keep_their_bytes() {
    let calls = calls();
    let replies = replies();
    let bodies =
        calls.iter().map(ClusterCall::encode).chain(replies.iter().map(ClusterReply::encode));
    let lines: Vec<_> = bodies.map(|body| format!("{body:x}")).collect();
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/cluster_calls.hex");
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&golden, lines.join("\n") + "\n").unwrap();
    }
    assert_eq!(lines, std::fs::read_to_string(golden).unwrap().lines().collect::<Vec<_>>());
}
