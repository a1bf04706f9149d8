//! The values in the test vectors of messages between brokers, repeated in Rust.

use bytes::Bytes;
use thalweg_protocol::native::*;
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId,
};

use super::samples::topic;

/// `batch` is the record batch in the vector.
pub(crate) fn replica_fetch(batch: Bytes) -> (ReplicaFetchRequest, ReplicaFetchResponse) {
    let stale = ApiError::new(ErrorCode::FencedLeaderEpoch, "partition 1 is in epoch 9");
    let none = ReplicaFetchedPartition {
        partition: PartitionIndex::new(0),
        error: None,
        contradicts: false,
        diverging: None,
        start_over: None,
        records: None,
        damaged: None,
    };
    let news =
        |number, news| ReplicaFetchedPartition { partition: PartitionIndex::new(number), ..news };
    let records = ReplicaBatches {
        high_watermark: Offset::new(40),
        log_start: Offset::new(10),
        tombstones_kept_from: Offset::new(40),
        discarded_end: ProducerId::new(3990),
        records: batch,
    };
    let diverging = EpochEnd { epoch: LeaderEpoch::new(6), end: Offset::new(90) };
    let state = Bytes::from_static(&[0, 1, 0xca, 0xfe]);
    let start = ReplicaStart { at: Offset::new(500), state };
    let damaged = ReplicaDamage {
        epoch: LeaderEpoch::new(7),
        next: Offset::new(60),
        followers: vec![BrokerId::new(2), BrokerId::new(3)],
        high_watermark: Offset::new(80),
        tombstones_kept_from: Offset::new(40),
    };
    let partitions = vec![
        news(0, ReplicaFetchedPartition { records: Some(records), ..none.clone() }),
        news(1, ReplicaFetchedPartition { error: Some(stale), ..none.clone() }),
        news(2, ReplicaFetchedPartition { contradicts: true, ..none.clone() }),
        news(3, ReplicaFetchedPartition { diverging: Some(diverging), ..none.clone() }),
        news(4, ReplicaFetchedPartition { start_over: Some(start), ..none.clone() }),
        news(5, ReplicaFetchedPartition { damaged: Some(damaged), ..none }),
    ];
    (
        replica_fetch_request(),
        ReplicaFetchResponse {
            session_lost: false,
            topics: vec![ReplicaFetchedTopic { topic: topic(), partitions }],
        },
    )
}

fn replica_fetch_request() -> ReplicaFetchRequest {
    let known = ReplicaFetchPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::new(7),
        last_epoch: LeaderEpoch::new(7),
        last_checksum: Some(0xc0d7_2ed9),
        log_start: Offset::new(10),
        log_end: Offset::new(43),
        synced_end: Offset::new(40),
        removed_tombstones_end: Offset::new(12),
        is_damaged: true,
    };
    let empty = ReplicaFetchPartition {
        partition: PartitionIndex::new(1),
        leader_epoch: LeaderEpoch::new(8),
        last_epoch: LeaderEpoch::new(-1),
        last_checksum: None,
        log_start: Offset::ZERO,
        log_end: Offset::ZERO,
        synced_end: Offset::ZERO,
        removed_tombstones_end: Offset::ZERO,
        is_damaged: false,
    };
    ReplicaFetchRequest {
        broker: BrokerId::new(2),
        broker_epoch: BrokerEpoch::new(13),
        session: 7001,
        sequence: 0,
        wait_ms_max: 500,
        bytes_max: 8 * 1024 * 1024,
        catch_up_bytes_max: 1024 * 1024,
        topics: vec![ReplicaFetchTopic { topic: topic(), partitions: vec![known, empty] }],
        forgotten: vec![ForgottenTopic {
            topic: topic(),
            partitions: vec![PartitionIndex::new(5)],
        }],
    }
}

pub(crate) fn replica_synced() -> (ReplicaSyncedRequest, ReplicaSyncedResponse) {
    let partition = ReplicaSyncedPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::new(7),
        synced_end: Offset::new(43),
    };
    (
        ReplicaSyncedRequest {
            broker: BrokerId::new(2),
            broker_epoch: BrokerEpoch::new(13),
            topics: vec![ReplicaSyncedTopic { topic: topic(), partitions: vec![partition] }],
        },
        ReplicaSyncedResponse {},
    )
}

pub(crate) fn replica_read() -> (ReplicaReadRequest, ReplicaReadResponse) {
    (
        ReplicaReadRequest {
            broker: BrokerId::new(2),
            broker_epoch: BrokerEpoch::new(13),
            topic: topic(),
            partition: PartitionIndex::new(5),
            leader_epoch: LeaderEpoch::new(7),
            from: Offset::new(40),
            bytes_max: 1024 * 1024,
        },
        ReplicaReadResponse { records: Some(Bytes::from_static(&[0xca, 0xfe])) },
    )
}

pub(crate) fn cluster_call() -> (ClusterCallRequest, ClusterCallResponse) {
    (
        ClusterCallRequest { body: Bytes::from_static(&[1, 0, 0, 0, 2]) },
        ClusterCallResponse { body: Bytes::from_static(&[1, 9]) },
    )
}

pub(crate) fn shard_call() -> (ShardCallRequest, ShardCallResponse) {
    (
        ShardCallRequest { body: Bytes::from_static(&[1, 0, 0, 0, 2]) },
        ShardCallResponse { body: Bytes::from_static(&[1, 9]) },
    )
}

pub(crate) fn probe() -> (ProbeRequest, ProbeResponse) {
    (ProbeRequest {}, ProbeResponse { incarnation: 0x1122_3344_5566_7788 })
}
