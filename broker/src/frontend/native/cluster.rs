//! Translates requests about brokers and replicas.

use thalweg_cluster::{CheckResult, METADATA_VERSION, SicknessCause};
use thalweg_problems::Problem;
use thalweg_protocol::native;
use thalweg_protocol::{BrokerId, LeaderEpoch, TopicPartition};
use thalweg_service::api::cluster::{
    check_cluster, describe_cluster, remove_broker, upgrade_cluster,
};
use thalweg_service::api::native_fields::{count, endpoint, millis, split};
use thalweg_service::api::replicas::elect_leaders;

use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Reply, error_codes};

impl Translate for native::ListClientsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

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
        is_full_for_consumers: dir.is_full_for_consumers,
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
        topics: count(response.image.live_topic_count()),
        partitions: count(response.image.live_partition_count()),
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
    Reply::plain(message)
}

impl Translate for native::CheckClusterRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(check_cluster::Request { stop: self.stop }, checked)
    }
}

fn checked(result: CheckResult) -> Reply<native::CheckClusterResponse> {
    let brief = |problem: Problem| native::Finding { code: problem.code, message: problem.message };
    let message = native::CheckClusterResponse {
        problems: result.problems.into_iter().map(brief).collect(),
        warnings: result.warnings.into_iter().map(brief).collect(),
    };
    Reply::plain(message)
}

impl Translate for native::ListProblemsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(check_cluster::Request { stop: self.stop }, listed)
    }
}

fn listed(result: CheckResult) -> Reply<native::ListProblemsResponse> {
    let problem = |problem: Problem| {
        let Problem { code, is_warning, broker, message, remedy, topics } = problem;
        native::ListedProblem { code, is_warning, broker, message, remedy, topics }
    };
    let problems = result.problems.into_iter().chain(result.warnings).map(problem).collect();
    Reply::plain(native::ListProblemsResponse { problems, mirrors: count(result.mirrors) })
}

fn finding(finding: SicknessCause) -> native::Finding {
    native::Finding { code: finding.code.to_owned(), message: finding.message }
}

impl Translate for native::DescribeReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::StrayReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::RebuildReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::ResumeExpiryRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::LogLevelRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::RemoveBrokerRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { broker, accept_loss } = self;
        context.change(remove_broker::Request { broker, accept_loss }, removal)
    }
}

fn removal(response: remove_broker::Removal) -> Reply<native::RemoveBrokerResponse> {
    let last_copy = |copy: remove_broker::LastCopy| native::LastCopy {
        topic: copy.topic,
        partition: copy.partition,
        others: copy.others,
    };
    let message = native::RemoveBrokerResponse {
        removed: response.removal.is_done,
        replaced: response.removal.replaced,
        not_replaced: response.removal.not_replaced,
        last_copies: response.last_copies.into_iter().map(last_copy).collect(),
    };
    Reply::plain(message)
}

impl Translate for native::UpgradeClusterRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let version = METADATA_VERSION;
        let validate_only = self.validate_only;
        context.change(upgrade_cluster::Request { version, validate_only }, |done| {
            let upgrade_cluster::Upgrade { former_version, version } = done;
            Reply::plain(native::UpgradeClusterResponse { former_version, version })
        })
    }
}

impl Translate for native::VotersRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::ElectLeadersRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let election = |election: native::Election| elect_leaders::Election {
            partition: TopicPartition::new(election.topic, election.partition),
            leader: election.leader,
            unclean: election.unclean,
        };
        let elections = self.elections.into_iter().map(election).collect();
        context.change(elect_leaders::Request { elections }, elected)
    }
}

fn elected(response: elect_leaders::Elected) -> Reply<native::ElectLeadersResponse> {
    let codes = error_codes(&response.items);
    let elected = response.items.into_iter().map(|(topic_partition, outcome)| {
        let (elected, failed) = split(outcome);
        let (leader, leader_epoch) = elected.unwrap_or((BrokerId::NONE, LeaderEpoch::UNCHECKED));
        let topic = topic_partition.topic;
        let partition = topic_partition.partition;
        native::Elected { topic, partition, error: failed, leader, leader_epoch }
    });
    Reply::new(codes, native::ElectLeadersResponse { elections: elected.collect() })
}

impl Translate for native::BrokerSettingsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DescribeDisksRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DiagnosticsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}
