//! Passes each request to its handler.

use std::future::Future;
use std::sync::Arc;

use futures_util::TryFutureExt;
use thalweg_protocol::BrokerId;

use super::response::answer_all;
use super::{
    Context, Failure, Response, Services, Started, compact_topics, delete_records,
    describe_cluster, describe_configs, describe_producers, describe_replicas, describe_topics,
    elect_leaders, fetch, groups, init_producer, leader_epoch, list_offsets, log_dirs, metadata,
    peers, produce, rebuild_replicas, remove_broker, stray_replicas, topics, upgrade_cluster,
    voters,
};

/// A request, independent of the protocol.
#[derive(Debug)]
pub(crate) enum Request {
    Metadata(metadata::Request),
    DescribeCluster,
    /// Checks that this broker may be stopped, or without one, that nothing is wrong at all.
    CheckCluster(Option<BrokerId>),
    DescribeReplicas(describe_replicas::Request),
    ElectLeaders(elect_leaders::Request),
    RebuildReplicas(rebuild_replicas::Request),
    RemoveBroker(remove_broker::Request),
    UpgradeCluster(upgrade_cluster::Request),
    Voters(voters::Request),
    StrayReplicas(stray_replicas::Request),
    CreateTopics(topics::Create),
    DeleteTopics(topics::Delete),
    AlterTopics(topics::Alter),
    DescribeTopics(describe_topics::Request),
    DescribeConfigs(describe_configs::Request),
    LogDirs(log_dirs::Request),
    CompactTopics(compact_topics::Request),
    Produce(produce::Request),
    Fetch(fetch::Request),
    ListOffsets(list_offsets::Request),
    InitProducer(init_producer::Request),
    LeaderEpoch(leader_epoch::Request),
    DescribeProducers(describe_producers::Request),
    DeleteRecords(delete_records::Request),
    Group(groups::Request),
    Classic(groups::ClassicRequest),
    /// A request from another broker.
    Peer(peers::Request),
}

/// Begins a request without checking whether this broker's view of the cluster is current.
#[expect(clippy::too_many_lines, reason = "a flat table with one arm for each request")]
pub(super) fn begin_now(services: Arc<Services>, request: Request, context: Context) -> Started {
    match request {
        Request::Produce(request) => produce::begin(services, request, &context),
        Request::Fetch(request) => fetch::begin(services, request, &context),
        Request::Metadata(request) => metadata::begin(services, request, context),
        Request::DescribeCluster => Started::Ready(Ok(Response::DescribeCluster(
            describe_cluster::answer(&services, &context),
        ))),
        Request::CheckCluster(stop) => {
            pending(async move { Ok(Response::CheckCluster(services.checker.check(stop).await)) })
        }
        Request::DescribeReplicas(request) => {
            let topics = describe_replicas::topic_count(&services, &request);
            answer_all(services, topics, move |services| {
                describe_replicas::answer(services, &request).map(Response::DescribeReplicas)
            })
        }
        Request::StrayReplicas(request) => answer_all(services, usize::MAX, move |services| {
            Ok(Response::StrayReplicas(stray_replicas::answer(services, &request)))
        }),
        Request::ElectLeaders(request) => pending(
            elect_leaders::answer(services, request, context).map_ok(Response::ElectLeaders),
        ),
        Request::RebuildReplicas(request) => pending(
            rebuild_replicas::answer(services, request, context).map_ok(Response::RebuildReplicas),
        ),
        Request::RemoveBroker(request) => pending(
            remove_broker::answer(services, request, context).map_ok(Response::RemoveBroker),
        ),
        Request::UpgradeCluster(request) => pending(
            upgrade_cluster::answer(services, request, context).map_ok(Response::UpgradeCluster),
        ),
        Request::Voters(request) => {
            pending(voters::answer(services, request, context).map_ok(Response::Voters))
        }
        Request::DescribeTopics(request) => {
            let topics = describe_topics::topic_count(&services, &request);
            answer_all(services, topics, move |services| {
                describe_topics::answer(services, &request).map(Response::DescribeTopics)
            })
        }
        Request::DescribeConfigs(request) => {
            answer_all(services, request.resources.len(), move |services| {
                describe_configs::answer(services, &request).map(Response::DescribeConfigs)
            })
        }
        Request::LogDirs(request) => answer_all(services, usize::MAX, move |services| {
            Ok(Response::LogDirs(log_dirs::answer(services, &request)))
        }),
        Request::CompactTopics(request) => {
            answer_all(services, request.items.len(), move |services| {
                Ok(Response::CompactTopics(compact_topics::answer(services, &request)))
            })
        }
        Request::LeaderEpoch(request) => {
            answer_all(services, request.items.len(), move |services| {
                Ok(Response::LeaderEpoch(leader_epoch::answer(services, &request)))
            })
        }
        Request::DescribeProducers(request) => answer_all(services, usize::MAX, move |services| {
            Ok(Response::DescribeProducers(describe_producers::answer(services, &request)))
        }),
        Request::CreateTopics(request) => {
            pending(topics::create(services, request, context).map_ok(Response::CreateTopics))
        }
        Request::DeleteTopics(request) => {
            pending(topics::delete(services, request, context).map_ok(Response::DeleteTopics))
        }
        Request::AlterTopics(request) => {
            pending(topics::alter(services, request, context).map_ok(Response::AlterTopics))
        }
        Request::ListOffsets(request) => pending(
            list_offsets::answer(services, request, context.timeout).map_ok(Response::ListOffsets),
        ),
        Request::InitProducer(request) => pending(
            init_producer::answer(services, request, context).map_ok(Response::InitProducer),
        ),
        Request::DeleteRecords(request) => pending(
            delete_records::answer(services, request, context.timeout)
                .map_ok(Response::DeleteRecords),
        ),
        Request::Group(request) => groups::begin(services, request, context),
        Request::Classic(request) => groups::begin_classic(&services, request, &context),
        Request::Peer(request) => Started::Ready(Err(peers::refuse(&request))),
    }
}

fn pending(answer: impl Future<Output = Result<Response, Failure>> + Send + 'static) -> Started {
    Started::Pending(Box::pin(answer))
}
