//! Translates requests about brokers and replicas.

use thalweg_protocol::native;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};

use super::request::{Decoded, RequestContext, Translate};
use crate::api::cluster::{
    check_cluster, describe_cluster, remove_broker, upgrade_cluster, voters,
};
use crate::api::native_fields::{count, endpoint, millis, split};
use crate::api::replicas::describe_replicas::{self, LedPartition};
use crate::api::replicas::{elect_leaders, rebuild_replicas, stray_replicas};
use crate::cluster::{CheckResult, Finding, METADATA_VERSION};
use crate::frontend::{Reply, error_codes};
use crate::partition::FollowerStatus;

impl Translate for native::DescribeClusterRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(describe_cluster::Request, cluster)
    }
}

fn cluster(response: describe_cluster::Response) -> Reply<native::DescribeClusterResponse> {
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
    let message = native::DescribeClusterResponse {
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
    };
    Reply::new(Vec::new(), message)
}

impl Translate for native::CheckClusterRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(check_cluster::Request { stop: self.stop }, checked)
    }
}

fn checked(result: CheckResult) -> Reply<native::CheckClusterResponse> {
    let message = native::CheckClusterResponse {
        problems: result.problems.into_iter().map(finding).collect(),
        warnings: result.warnings.into_iter().map(finding).collect(),
    };
    Reply::new(Vec::new(), message)
}

fn finding(finding: Finding) -> native::Finding {
    native::Finding { code: finding.code.to_owned(), message: finding.message }
}

impl Translate for native::DescribeReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { names, behind_only } = self;
        context.read(describe_replicas::Request { names, behind_only }, replicas)
    }
}

fn replicas(response: describe_replicas::Response) -> Reply<native::DescribeReplicasResponse> {
    let topics = response.topics.into_iter().map(|(topic, partitions)| native::ReplicatedTopic {
        topic: topic.id,
        name: topic.name.to_string(),
        partitions: partitions.iter().map(led_partition).collect(),
    });
    Reply::new(Vec::new(), native::DescribeReplicasResponse { topics: topics.collect() })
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

impl Translate for native::StrayReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let remove = self.remove.iter().map(|it| TopicPartition::new(it.topic, it.partition));
        context.change(stray_replicas::Request { remove: remove.collect() }, strays)
    }
}

fn strays(response: stray_replicas::Response) -> Reply<native::StrayReplicasResponse> {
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
    let message = native::StrayReplicasResponse {
        replicas: response.replicas.into_iter().map(replica).collect(),
    };
    Reply::new(Vec::new(), message)
}

impl Translate for native::RebuildReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(rebuild_replicas::Request { broker: self.broker }, |response| {
            let (replicas, without_copy) = (count(response.replicas), count(response.without_copy));
            Reply::new(Vec::new(), native::RebuildReplicasResponse { replicas, without_copy })
        })
    }
}

impl Translate for native::RemoveBrokerRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { broker, accept_loss } = self;
        context.change(remove_broker::Request { broker, accept_loss }, removal)
    }
}

fn removal(response: remove_broker::Removal) -> Reply<native::RemoveBrokerResponse> {
    let last_copy = |it: remove_broker::LastCopy| native::LastCopy {
        topic: it.topic,
        partition: it.partition,
        others: it.others,
    };
    let message = native::RemoveBrokerResponse {
        removed: response.removal.is_done,
        replaced: response.removal.replaced,
        not_replaced: response.removal.not_replaced,
        last_copies: response.last_copies.into_iter().map(last_copy).collect(),
    };
    Reply::new(Vec::new(), message)
}

impl Translate for native::UpgradeClusterRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let (version, validate_only) = (METADATA_VERSION, self.validate_only);
        context.change(upgrade_cluster::Request { version, validate_only }, |done| {
            let upgrade_cluster::Upgrade { former_version, version } = done;
            Reply::new(Vec::new(), native::UpgradeClusterResponse { former_version, version })
        })
    }
}

impl Translate for native::VotersRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { choose, accept_single } = self;
        context.change(voters::Request { choose, accept_single }, voters)
    }
}

fn voters(response: voters::Voters) -> Reply<native::VotersResponse> {
    let voter = |it: voters::Voter| {
        let address = it.broker.as_deref().map(|broker| endpoint(broker, &response.listener));
        let (host, port) = address.unwrap_or_default();
        let (role, state) = (it.role.to_owned(), it.state.to_owned());
        native::DescribedVoter { broker: it.id, role, host, port, state }
    };
    let voters = response.brokers.into_iter().map(voter).collect();
    Reply::new(Vec::new(), native::VotersResponse { chosen: response.chosen, voters })
}

impl Translate for native::ElectLeadersRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let election = |it: native::Election| elect_leaders::Election {
            partition: TopicPartition::new(it.topic, it.partition),
            leader: it.leader,
            unclean: it.unclean,
        };
        let elections = self.elections.into_iter().map(election).collect();
        context.change(elect_leaders::Request { elections }, elected)
    }
}

fn elected(response: elect_leaders::Elected) -> Reply<native::ElectLeadersResponse> {
    let codes = error_codes(&response.items);
    let elected = response.items.into_iter().map(|(at, outcome)| {
        let (elected, failed) = split(outcome);
        let (leader, leader_epoch) = elected.unwrap_or((BrokerId::NONE, LeaderEpoch::UNCHECKED));
        let (topic, partition) = (at.topic, at.partition);
        native::Elected { topic, partition, error: failed, leader, leader_epoch }
    });
    Reply::new(codes, native::ElectLeadersResponse { elections: elected.collect() })
}
