//! Encodes responses about brokers and replicas.

use std::time::Duration;

use thalweg_protocol::native;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset};

use super::fields::{count, endpoint, split};
use crate::api::describe_replicas::{self, LedPartition};
use crate::api::{
    describe_cluster, elect_leaders, rebuild_replicas, remove_broker, stray_replicas,
    upgrade_cluster, voters,
};
use crate::cluster::{CheckResult, Finding};
use crate::partition::FollowerStatus;

pub(super) fn cluster(response: describe_cluster::Response) -> native::DescribeClusterResponse {
    let directory = |dir: describe_cluster::DescribedDirectory| native::DescribedDirectory {
        id: dir.id,
        path: dir.path,
        state: dir.state,
        reason: dir.reason,
        total_bytes: dir.total_bytes,
        free_bytes: dir.free_bytes,
        replicas: count(dir.replicas),
        hangs: dir.hangs,
    };
    let broker = |described: describe_cluster::DescribedBroker| {
        let (host, port) = endpoint(&described.broker, &response.listener);
        native::DescribedBroker {
            id: described.broker.id,
            epoch: described.broker.epoch,
            host,
            port,
            rack: described.broker.rack.clone(),
            version: described.broker.release.clone(),
            leaders: count(described.leaders),
            replicas: count(described.replicas),
            directories: described.directories.into_iter().map(directory).collect(),
            state: described.state.to_owned(),
            native_connections: described.native_connections,
            kafka_connections: described.kafka_connections,
            is_fenced: described.broker.fenced,
            fenced_ms: described.fenced_for.map(millis),
            sickness: described.sickness.map(finding),
            troubled: described.broker.troubled.clone(),
            metadata_version_max: described.broker.metadata_version_max,
        }
    };
    native::DescribeClusterResponse {
        cluster: response.image.cluster(),
        controller: response.image.controller(),
        topics: count(response.image.topic_count()),
        partitions: count(response.image.partition_count()),
        partitions_leaderless: count(response.leaderless),
        partitions_under_replicated: count(response.under_replicated),
        partitions_below_min_isr: count(response.below_min_isr),
        topics_with_one_replica: count(response.topics_with_one_replica),
        metadata_version: response.image.metadata_version(),
        metadata_index: response.image.index().get(),
        is_current: response.is_current,
        time_ms: Some(response.time.get()),
        brokers: response.brokers.into_iter().map(broker).collect(),
    }
}

pub(super) fn checked(result: CheckResult) -> native::CheckClusterResponse {
    native::CheckClusterResponse {
        problems: result.problems.into_iter().map(finding).collect(),
        warnings: result.warnings.into_iter().map(finding).collect(),
    }
}

fn finding(finding: Finding) -> native::Finding {
    native::Finding { code: finding.code.to_owned(), message: finding.message }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn replicas(response: describe_replicas::Response) -> native::DescribeReplicasResponse {
    let topics = response.topics.into_iter().map(|(topic, partitions)| native::ReplicatedTopic {
        topic: topic.id,
        name: topic.name.to_string(),
        partitions: partitions.iter().map(led_partition).collect(),
    });
    native::DescribeReplicasResponse { topics: topics.collect() }
}

fn led_partition(led: &LedPartition) -> native::ReplicatedPartition {
    let follower = |follower: &FollowerStatus| native::FollowerProgress {
        broker: follower.broker,
        in_sync: follower.is_in_sync(&led.entry.isr),
        log_end: follower.log_end.unwrap_or(Offset::NONE),
        behind_ms: millis(follower.lag),
    };
    native::ReplicatedPartition {
        partition: led.entry.index,
        leader_epoch: led.entry.leader_epoch,
        log_end: led.log_end,
        followers: led.followers.iter().map(follower).collect(),
    }
}

pub(super) fn strays(response: stray_replicas::Response) -> native::StrayReplicasResponse {
    let replica = |stray: stray_replicas::Stray| {
        let (removed, failed) = split(stray.removed);
        native::StrayReplica {
            topic: stray.at.topic,
            partition: stray.at.partition,
            name: stray.name,
            path: stray.path.display().to_string(),
            bytes: stray.bytes,
            removed: removed.unwrap_or(false),
            error: failed,
        }
    };
    native::StrayReplicasResponse { replicas: response.replicas.into_iter().map(replica).collect() }
}

pub(super) fn rebuilding(
    response: &rebuild_replicas::Rebuilding,
) -> native::RebuildReplicasResponse {
    let (replicas, without_copy) = (count(response.replicas), count(response.without_copy));
    native::RebuildReplicasResponse { replicas, without_copy }
}

pub(super) fn removal(response: remove_broker::Removal) -> native::RemoveBrokerResponse {
    let last_copy = |it: remove_broker::LastCopy| native::LastCopy {
        topic: it.topic,
        partition: it.partition,
        others: it.others,
    };
    native::RemoveBrokerResponse {
        removed: response.removal.is_done,
        replaced: response.removal.replaced,
        not_replaced: response.removal.not_replaced,
        last_copies: response.last_copies.into_iter().map(last_copy).collect(),
    }
}

pub(super) const fn upgrade(done: &upgrade_cluster::Upgrade) -> native::UpgradeClusterResponse {
    native::UpgradeClusterResponse { former_version: done.former_version, version: done.version }
}

pub(super) fn voters(response: voters::Voters) -> native::VotersResponse {
    let voter = |it: voters::Voter| {
        let address = it.broker.as_deref().map(|broker| endpoint(broker, &response.listener));
        let (host, port) = address.unwrap_or_default();
        let (role, state) = (it.role.to_owned(), it.state.to_owned());
        native::DescribedVoter { broker: it.id, role, host, port, state }
    };
    let voters = response.brokers.into_iter().map(voter).collect();
    native::VotersResponse { chosen: response.chosen, voters }
}

pub(super) fn elected(response: elect_leaders::Elected) -> native::ElectLeadersResponse {
    let elected = response.items.into_iter().map(|(at, outcome)| {
        let (elected, failed) = split(outcome);
        let (leader, leader_epoch) = elected.unwrap_or((BrokerId::NONE, LeaderEpoch::UNCHECKED));
        let (topic, partition) = (at.topic, at.partition);
        native::Elected { topic, partition, error: failed, leader, leader_epoch }
    });
    native::ElectLeadersResponse { elections: elected.collect() }
}
