//! The values in the test vectors of messages about the cluster and its replicas, repeated in Rust.

use thalweg_protocol::native::*;
use thalweg_protocol::{BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex};

use super::samples::{self, brokers, topic};

/// Version 1 adds the states of brokers and the consequences of lost disks.
pub(crate) fn describe_cluster_1() -> (DescribeClusterRequest, DescribeClusterResponse) {
    let (request, mut response) = samples::describe_cluster();
    response.brokers[0].state = "stopping".into();
    response.brokers[0].native_connections = 7;
    response.brokers[0].kafka_connections = 5;
    response.partitions_below_min_isr = 1;
    response.topics_with_one_replica = 4;
    (request, response)
}

/// Version 2 adds sickness, the time since a broker was fenced, the metadata's version and the
/// clock.
pub(crate) fn describe_cluster_2() -> (DescribeClusterRequest, DescribeClusterResponse) {
    let (request, mut response) = describe_cluster_1();
    let broker = &mut response.brokers[0];
    broker.directories[0].hangs = true;
    broker.is_fenced = true;
    broker.fenced_ms = Some(360_000);
    broker.sickness = Some(finding("disk", "its disk hangs"));
    broker.troubled = vec![broker.directories[0].id];
    broker.metadata_version_max = 4;
    response.metadata_version = 3;
    response.metadata_index = 77;
    response.is_current = true;
    response.time_ms = Some(1_700_000_000_000);
    (request, response)
}

pub(crate) fn check_cluster() -> (CheckClusterRequest, CheckClusterResponse) {
    let problems = vec![finding("broker-down", "broker 3 is down")];
    let warnings = vec![finding("single-replica", "logs:0 goes offline")];
    (
        CheckClusterRequest { stop: Some(BrokerId::new(2)) },
        CheckClusterResponse { problems, warnings },
    )
}

pub(crate) fn list_problems() -> (ListProblemsRequest, ListProblemsResponse) {
    let problem = ListedProblem {
        code: "records-lost".to_owned(),
        is_warning: false,
        broker: Some(BrokerId::new(3)),
        message: "damaged: logs:0".to_owned(),
        remedy: "check the disk".to_owned(),
        topics: vec!["logs".to_owned()],
    };
    let response = ListProblemsResponse { problems: vec![problem], mirrors: 2 };
    (ListProblemsRequest { stop: None }, response)
}

fn finding(code: &str, message: &str) -> Finding {
    Finding { code: code.into(), message: message.into() }
}

/// Version 1 adds the replication factor.
pub(crate) fn alter_topics_1() -> (AlterTopicsRequest, AlterTopicsResponse) {
    let (mut request, response) = samples::alter_topics();
    request.topics[0].replication_factor = Some(3);
    (request, response)
}

/// Version 1 adds eligible replicas.
pub(crate) fn describe_topics_1() -> (DescribeTopicsRequest, DescribeTopicsResponse) {
    let (request, mut response) = samples::describe_topics();
    response.topics[0].partitions[0].eligible = brokers(&[2, 3]);
    (request, response)
}

pub(crate) fn describe_replicas() -> (DescribeReplicasRequest, DescribeReplicasResponse) {
    let follower = |broker, in_sync, log_end, behind_ms| FollowerProgress {
        broker: BrokerId::new(broker),
        in_sync,
        log_end: Offset::new(log_end),
        behind_ms,
    };
    let partition = ReplicatedPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::new(7),
        log_end: Offset::new(45),
        followers: vec![follower(2, true, 45, 0), follower(3, false, -1, 12_000)],
    };
    let replicated =
        ReplicatedTopic { topic: topic(), name: "earthquakes".into(), partitions: vec![partition] };
    (
        DescribeReplicasRequest { names: Some(vec!["earthquakes".into()]), behind_only: true },
        DescribeReplicasResponse { topics: vec![replicated] },
    )
}

pub(crate) fn elect_leaders() -> (ElectLeadersRequest, ElectLeadersResponse) {
    let election = |partition, leader, unclean| Election {
        topic: topic(),
        partition: PartitionIndex::new(partition),
        leader: BrokerId::new(leader),
        unclean,
    };
    let elected = |partition, error, leader| Elected {
        topic: topic(),
        partition: PartitionIndex::new(partition),
        error,
        leader: BrokerId::new(leader),
        leader_epoch: LeaderEpoch::new(8),
    };
    let gone = ApiError::new(ErrorCode::LeaderNotAvailable, "broker 3 is not alive");
    (
        ElectLeadersRequest { elections: vec![election(0, -1, false), election(1, 3, true)] },
        ElectLeadersResponse { elections: vec![elected(0, None, 1), elected(1, Some(gone), -1)] },
    )
}

pub(crate) fn stray_replicas() -> (StrayReplicasRequest, StrayReplicasResponse) {
    let id = |partition| StrayId { topic: topic(), partition: PartitionIndex::new(partition) };
    let replica = |partition, path: &str, bytes, error: Option<ApiError>| StrayReplica {
        topic: topic(),
        partition: PartitionIndex::new(partition),
        name: "earthquakes".into(),
        path: path.into(),
        bytes,
        removed: error.is_none(),
        error,
    };
    let offline = ApiError::new(ErrorCode::StorageOffline, "data/0 is offline");
    let replicas = vec![
        replica(0, "data/0/a.stray", 4096, None),
        replica(1, "data/0/b.stray", 8192, Some(offline)),
    ];
    (StrayReplicasRequest { remove: vec![id(0), id(1)] }, StrayReplicasResponse { replicas })
}

pub(crate) fn rebuild_replicas() -> (RebuildReplicasRequest, RebuildReplicasResponse) {
    (
        RebuildReplicasRequest { broker: BrokerId::new(3) },
        RebuildReplicasResponse { replicas: 12, without_copy: 1 },
    )
}

pub(crate) fn resume_expiry() -> (ResumeExpiryRequest, ResumeExpiryResponse) {
    (ResumeExpiryRequest { broker: BrokerId::new(3) }, ResumeExpiryResponse { resumed: true })
}

pub(crate) fn remove_broker() -> (RemoveBrokerRequest, RemoveBrokerResponse) {
    let last_copy = |partition, others: &[i32]| LastCopy {
        topic: "earthquakes".into(),
        partition: PartitionIndex::new(partition),
        others: brokers(others),
    };
    let last_copies = vec![last_copy(0, &[]), last_copy(1, &[1, 2])];
    (
        RemoveBrokerRequest { broker: BrokerId::new(3), accept_loss: true },
        RemoveBrokerResponse { removed: true, replaced: 12, not_replaced: 1, last_copies },
    )
}

pub(crate) fn voters() -> (VotersRequest, VotersResponse) {
    let voter = |broker, role: &str, state: &str| DescribedVoter {
        broker: BrokerId::new(broker),
        role: role.into(),
        host: "10.0.0.1".into(),
        port: 9092,
        state: state.into(),
    };
    let voters = vec![voter(1, "controller", "online"), voter(2, "learner", "fenced")];
    (
        VotersRequest { choose: Some(brokers(&[1, 2, 3])), accept_single: false },
        VotersResponse { chosen: brokers(&[1, 2, 3]), voters },
    )
}

pub(crate) fn upgrade_cluster() -> (UpgradeClusterRequest, UpgradeClusterResponse) {
    (
        UpgradeClusterRequest { validate_only: true },
        UpgradeClusterResponse { former_version: 3, version: 4 },
    )
}
