//! The values in the test vectors of messages about tiered storage, repeated in Rust.

use thalweg_protocol::native::*;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs};

use super::samples::topic;

pub(crate) fn describe_tiers() -> (DescribeTiersRequest, DescribeTiersResponse) {
    (
        DescribeTiersRequest { names: Some(vec!["events".into()]) },
        DescribeTiersResponse {
            topics: vec![TieredTopic {
                topic: topic(),
                name: "events".into(),
                partitions: vec![TieredPartition {
                    partition: PartitionIndex::new(2),
                    leader_epoch: LeaderEpoch::new(7),
                    log_start: Offset::new(0),
                    local_start: Offset::new(40),
                    remote_end: Offset::new(80),
                    saved_end: Offset::new(70),
                    remote_bytes: Some(8_000),
                    backlog_bytes: 1_000,
                    backlog_ms: 60_000,
                    transaction: Some(BlockingTransaction {
                        producer: ProducerId::new(4_000),
                        first_offset: Offset::new(90),
                    }),
                    problem: None,
                }],
            }],
        },
    )
}

pub(crate) fn describe_remote() -> (DescribeRemoteRequest, DescribeRemoteResponse) {
    (
        DescribeRemoteRequest {},
        DescribeRemoteResponse {
            broker: BrokerId::new(1),
            url: Some("s3://logs/a".into()),
            state: "ready".into(),
            problem: None,
            newest_catalog: Some("00000000000000000007-00000000000000000042".into()),
            own_catalog: Some(DescribedCatalog {
                name: "00000000000000000007-00000000000000000042".into(),
                time: TimestampMs::new(1_700_000_000_000),
            }),
            awaiting_topics: 0,
            sweep: Some(DescribedSweep {
                time: TimestampMs::new(1_700_000_000_005),
                deleted_objects: 12,
                missing_objects: 0,
                unknown_folders: 1,
                problem: None,
                spared_objects: 0,
            }),
            hold_end: None,
        },
    )
}

pub(crate) fn describe_remote_1() -> (DescribeRemoteRequest, DescribeRemoteResponse) {
    let (request, mut response) = describe_remote();
    response.sweep.as_mut().unwrap().spared_objects = 3;
    response.hold_end = Some(TimestampMs::new(1_700_000_000_000));
    (request, response)
}

pub(crate) fn verify_remote() -> (VerifyRemoteRequest, VerifyRemoteResponse) {
    (
        VerifyRemoteRequest {
            topic: topic(),
            partition: PartitionIndex::new(2),
            from: Offset::new(0),
            records: true,
        },
        VerifyRemoteResponse {
            next: Some(Offset::new(80)),
            objects: 2,
            bytes: 8_000,
            damaged: vec![DamagedObject {
                key: "a/2/b".into(),
                start: Offset::new(0),
                end: Offset::new(40),
                problem: "missing".into(),
            }],
        },
    )
}

pub(crate) fn attach_remote() -> (AttachRemoteRequest, AttachRemoteResponse) {
    (
        AttachRemoteRequest {
            take_over: true,
            ignore_catalog: false,
            discard_local: false,
            validate_only: true,
            catalog: None,
        },
        AttachRemoteResponse {
            catalog: Some(DescribedCatalog {
                name: "00000000000000000007-00000000000000000042".into(),
                time: TimestampMs::new(1_700_000_000_000),
            }),
            is_changed: true,
            is_adopted: true,
            partitions: 3,
            created_topics: vec!["events".into()],
            skipped_topics: vec![],
            replaced: vec![ReplacedRecords {
                topic: "orders".into(),
                partition: PartitionIndex::new(2),
                start: Offset::new(40),
                end: Offset::new(80),
            }],
            hidden: vec![],
            restored_schemas: 0,
            hold_ms: 0,
            warnings: vec![],
        },
    )
}

pub(crate) fn attach_remote_1() -> (AttachRemoteRequest, AttachRemoteResponse) {
    let (request, response) = attach_remote();
    let hidden = HiddenRecords {
        topic: "events".into(),
        partition: PartitionIndex::new(1),
        start: Offset::new(0),
        end: Offset::new(40),
        cause: "expired".into(),
    };
    (
        AttachRemoteRequest { catalog: Some("7-42".into()), ..request },
        AttachRemoteResponse {
            hidden: vec![hidden],
            restored_schemas: 5,
            hold_ms: 60_000,
            warnings: vec!["old".into()],
            ..response
        },
    )
}

pub(crate) fn list_catalogs() -> (ListCatalogsRequest, ListCatalogsResponse) {
    let listed = ListedCatalog {
        name: "7-42".into(),
        time: Some(TimestampMs::new(1_700_000_000_000)),
        topics: 2,
        problem: None,
    };
    (
        ListCatalogsRequest { before: Some("8-42".into()) },
        ListCatalogsResponse { catalogs: vec![listed], next: None, damaged_schemas: vec![] },
    )
}
