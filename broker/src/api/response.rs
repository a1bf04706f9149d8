//! The result of a handler: a response of any kind, now or later.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use super::in_pool::ITEMS_AT_ONCE;
use super::{
    Failure, Services, compact_topics, delete_records, describe_cluster, describe_configs,
    describe_producers, describe_replicas, describe_topics, elect_leaders, fetch, groups,
    init_producer, leader_epoch, list_offsets, log_dirs, metadata, peers, produce,
    rebuild_replicas, remove_broker, stray_replicas, topics, upgrade_cluster, voters,
};
use crate::cluster::CheckResult;

/// A response, independent of the protocol.
#[derive(Debug)]
pub(crate) enum Response {
    Metadata(metadata::Response),
    DescribeCluster(describe_cluster::Response),
    CheckCluster(CheckResult),
    DescribeReplicas(describe_replicas::Response),
    ElectLeaders(elect_leaders::Elected),
    RebuildReplicas(rebuild_replicas::Rebuilding),
    RemoveBroker(remove_broker::Removal),
    UpgradeCluster(upgrade_cluster::Upgrade),
    Voters(voters::Voters),
    StrayReplicas(stray_replicas::Response),
    CreateTopics(topics::Created),
    DeleteTopics(topics::Deleted),
    AlterTopics(topics::Outcomes),
    DescribeTopics(describe_topics::Response),
    DescribeConfigs(describe_configs::Response),
    LogDirs(log_dirs::Response),
    CompactTopics(compact_topics::Response),
    Produce(produce::Response),
    Fetch(fetch::Response),
    ListOffsets(list_offsets::Response),
    InitProducer(init_producer::Response),
    LeaderEpoch(leader_epoch::Response),
    DescribeProducers(describe_producers::Response),
    DeleteRecords(delete_records::Response),
    Group(groups::Response),
    Classic(groups::ClassicResponse),
    Peer(peers::Response),
}

pub(crate) type Pending = Pin<Box<dyn Future<Output = Result<Response, Failure>> + Send>>;

/// The state of a request when its handler returns.
pub(crate) enum Started {
    /// The response is ready.
    Ready(Result<Response, Failure>),
    /// All effects that depend on the order of requests have happened. The response comes later.
    Pending(Pending),
    /// An effect that depends on the order of requests takes too long for a thread that also serves other connections. No
    /// other request of this connection may begin before the future ends.
    Blocking(Pin<Box<dyn Future<Output = Self> + Send>>),
    /// A produce request with `acks=none` gets no response. Only closing the connection can report its failure.
    NoResponse(Result<(), Failure>),
}

/// Handles a request with few items at once, and one with many in the read pool.
pub(super) fn answer_all(
    services: Arc<Services>,
    item_count: usize,
    answer: impl FnOnce(&Services) -> Result<Response, Failure> + Send + 'static,
) -> Started {
    if item_count <= ITEMS_AT_ONCE {
        return Started::Ready(answer(&services));
    }
    let pool = services.reads.clone();
    Started::Pending(Box::pin(async move { pool.run(move || answer(&services)).await }))
}
