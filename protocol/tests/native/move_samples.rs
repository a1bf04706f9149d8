//! The values in the test vectors of messages about moves, drains and the cluster's settings,
//! repeated in Rust.

use thalweg_protocol::native::*;
use thalweg_protocol::{BrokerId, ErrorCode, PartitionIndex};

use super::cluster_samples;
use super::samples::brokers;

/// Version 2 adds the replication factor, moves and pins.
pub(crate) fn describe_topics_2() -> (DescribeTopicsRequest, DescribeTopicsResponse) {
    let (request, mut response) = cluster_samples::describe_topics_1();
    let topic = &mut response.topics[0];
    topic.factor = Some(ReplicationFactor { replicas: 3, is_automatic: true });
    topic.partitions[0].moving = Some(ReplicaMove { from: brokers(&[1]), to: brokers(&[4, 2]) });
    topic.partitions[0].is_pinned = true;
    (request, response)
}

pub(crate) fn move_replicas() -> (MoveReplicasRequest, MoveReplicasResponse) {
    let asked = |partition, action, to: &[i32]| PartitionMove {
        topic: "earthquakes".into(),
        partition: PartitionIndex::new(partition),
        action,
        to: brokers(to),
    };
    let result = |partition, error, changed| MovedPartition {
        topic: "earthquakes".into(),
        partition: PartitionIndex::new(partition),
        error,
        changed,
    };
    let moves = vec![
        asked(0, MoveAction::Start, &[4, 2, 3]),
        asked(1, MoveAction::Cancel, &[]),
        asked(2, MoveAction::Unpin, &[]),
    ];
    let draining = ApiError::new(ErrorCode::InvalidPlacement, "broker 4 is draining");
    let results =
        vec![result(0, Some(draining), false), result(1, None, true), result(2, None, false)];
    (MoveReplicasRequest { moves, validate_only: true }, MoveReplicasResponse { moves: results })
}

pub(crate) fn describe_moves() -> (DescribeMovesRequest, DescribeMovesResponse) {
    let moving = DescribedMove {
        topic: "earthquakes".into(),
        partition: PartitionIndex::new(1),
        from: brokers(&[1, 2]),
        to: brokers(&[4, 2]),
        reason: "drain".into(),
        total_bytes: 8192,
        remaining_bytes: 4096,
        bytes_per_second: 1024,
        remaining_ms: Some(4000),
        waits_for: Some("broker 4 is down".into()),
    };
    let drain = DescribedDrain {
        broker: BrokerId::new(1),
        replicas: 12,
        log_bytes: Some(65_536),
        is_voter: true,
    };
    let obstacle = Obstacle {
        reason: "drain".into(),
        partitions: 2,
        is_urgent: true,
        message: "no disk has room".into(),
        example: Some("orders:0".into()),
    };
    let balancer = BalancerState {
        activity: "moving 1 partition".into(),
        is_settled: false,
        queued: 9,
        pause: None,
        replica_skew: 5,
        leader_skew: 3,
        obstacles: vec![obstacle],
    };
    let response = DescribeMovesResponse {
        balance: Some("on".into()),
        moves: vec![moving],
        drains: vec![drain],
        balancer: Some(balancer),
    };
    (DescribeMovesRequest {}, response)
}

pub(crate) fn drain_broker() -> (DrainBrokerRequest, DrainBrokerResponse) {
    let broker = BrokerId::new(3);
    (DrainBrokerRequest { broker, cancel: false, validate_only: true }, DrainBrokerResponse {})
}

pub(crate) fn broker_settings() -> (BrokerSettingsRequest, BrokerSettingsResponse) {
    let [key, value, source, doc] = ["rack", "east", "broker", "The rack."].map(str::to_owned);
    let settings = vec![AppliedSetting { key, value, source, doc }];
    (BrokerSettingsRequest {}, BrokerSettingsResponse { broker: BrokerId::new(2), settings })
}

pub(crate) fn cluster_settings() -> (ClusterSettingsRequest, ClusterSettingsResponse) {
    let rate = "replica_catch_up_bytes_per_second_max";
    let changes = vec![
        ConfigChange { key: "balance".into(), value: Some("heal".into()) },
        ConfigChange { key: rate.into(), value: None },
    ];
    let settings = vec![
        ClusterSetting { key: "balance".into(), value: Some("heal".into()), is_default: false },
        ClusterSetting { key: rate.into(), value: None, is_default: true },
    ];
    (ClusterSettingsRequest { changes }, ClusterSettingsResponse { settings })
}
