//! The values in the test vectors of messages about queues, repeated in Rust.

use bytes::Bytes;
use thalweg_protocol::native::*;
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, PartitionIndex};

use super::samples::topic;

pub(crate) fn receive(records: Bytes) -> (ReceiveRequest, ReceiveResponse) {
    (
        ReceiveRequest {
            group: "mail".into(),
            acknowledgements: vec![
                Acknowledgement {
                    topic: topic(),
                    partition: PartitionIndex::new(2),
                    offset: Offset::new(38),
                    attempt: 1,
                    leader_epoch: LeaderEpoch::new(7),
                    verdict: Verdict::Accept,
                    delay_ms: None,
                    reason: String::new(),
                },
                Acknowledgement {
                    topic: topic(),
                    partition: PartitionIndex::new(2),
                    offset: Offset::new(39),
                    attempt: 3,
                    leader_epoch: LeaderEpoch::new(7),
                    verdict: Verdict::Release,
                    delay_ms: Some(60_000),
                    reason: "no route".into(),
                },
            ],
            topics: vec![GroupPartitions {
                topic: topic(),
                partitions: vec![PartitionIndex::new(0), PartitionIndex::new(2)],
            }],
            records_max: 10,
            bytes_max: 1_048_576,
            wait_ms_max: 0,
        },
        ReceiveResponse {
            acknowledged: vec![
                Acknowledged { error: None },
                Acknowledged {
                    error: Some(ApiError::new(ErrorCode::LockLost, "the lock has expired")),
                },
            ],
            partitions: vec![ReceivedPartition {
                topic: topic(),
                partition: PartitionIndex::new(2),
                error: None,
                records,
                acquired: vec![
                    AcquiredRange {
                        first: Offset::new(40),
                        last: Offset::new(40),
                        attempt: 2,
                        leader_epoch: LeaderEpoch::new(7),
                    },
                    AcquiredRange {
                        first: Offset::new(41),
                        last: Offset::new(42),
                        attempt: 1,
                        leader_epoch: LeaderEpoch::new(7),
                    },
                ],
            }],
            lock_ms: 29_990,
            is_ready: false,
        },
    )
}

pub(crate) fn queue_heartbeat() -> (QueueHeartbeatRequest, QueueHeartbeatResponse) {
    (
        QueueHeartbeatRequest {
            group: "mail".into(),
            member: "5a0c8f0e-7d3b-4c1a-9e21-3f6b8d2c4a10".into(),
            epoch: MemberEpoch::new(0),
            topics: Some(vec!["earthquakes".into()]),
        },
        QueueHeartbeatResponse {
            epoch: MemberEpoch::new(4),
            heartbeat_interval_ms: 5_000,
            topics: vec![AssignedTopic {
                topic: topic(),
                name: "earthquakes".into(),
                partitions: vec![
                    PartitionIndex::new(0),
                    PartitionIndex::new(1),
                    PartitionIndex::new(2),
                ],
            }],
        },
    )
}

pub(crate) fn start_queue() -> (StartQueueRequest, StartQueueResponse) {
    (
        StartQueueRequest {
            group: "mail".into(),
            is_reset: true,
            topics: vec![CommitTopic {
                topic: topic(),
                partitions: vec![CommitPartition {
                    partition: PartitionIndex::new(2),
                    offset: Offset::new(40),
                    leader_epoch: LeaderEpoch::new(7),
                    metadata: String::new(),
                }],
            }],
        },
        StartQueueResponse {
            topics: vec![GroupTopicResult {
                topic: topic(),
                partitions: vec![GroupPartitionResult {
                    partition: PartitionIndex::new(2),
                    error: None,
                }],
            }],
        },
    )
}

pub(crate) fn group_settings() -> (GroupSettingsRequest, GroupSettingsResponse) {
    (
        GroupSettingsRequest {
            group: "mail".into(),
            changes: vec![
                ConfigChange { key: "share.ordering".into(), value: Some("key".into()) },
                ConfigChange { key: "share.retry.backoff.ms".into(), value: None },
            ],
        },
        GroupSettingsResponse {
            settings: vec![GroupSettingValue {
                key: "share.ordering".into(),
                value: "key".into(),
                is_default: false,
                doc: "The order.".into(),
            }],
        },
    )
}

pub(crate) fn describe_groups_1() -> (DescribeGroupsRequest, DescribeGroupsResponse) {
    (
        DescribeGroupsRequest { groups: vec!["mail".into()] },
        DescribeGroupsResponse {
            groups: vec![],
            queues: vec![DescribedQueue {
                group: "mail".into(),
                partitions: vec![DescribedQueuePartition {
                    topic: topic(),
                    partition: PartitionIndex::new(2),
                    end: Offset::new(50),
                    ready: 11,
                    locked: 3,
                    delayed: 2,
                    waiting: 4,
                    dead: 1,
                }],
            }],
        },
    )
}

pub(crate) fn list_groups_1() -> (ListGroupsRequest, ListGroupsResponse) {
    (
        ListGroupsRequest { states: vec![] },
        ListGroupsResponse {
            groups: vec![ListedGroup {
                group: "mail".into(),
                kind: GroupKind::Consumer,
                state: GroupState::Stable,
                members: 3,
            }],
            missing: vec![],
            queues: vec!["mail".into()],
        },
    )
}
