//! The state of a cluster in JSON.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{ClusterOverview, DescribedBroker};
use thalweg_problems::ProblemKind;

use super::balancer::ShownBalancer;
use super::inspection::Inspection;
use super::progress::CatchUp;
use super::versions::MetadataVersions;
use crate::broker_state::ShownState;
use crate::health::{Health, clocks};

/// A cluster with its brokers.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ClusterStatus {
    pub cluster: String,
    pub controller: i32,
    pub controller_answers: bool,
    /// The number of brokers that keep the metadata.
    pub voters: usize,
    pub voters_answering: usize,
    /// If false, elections and changes of topics wait.
    pub majority_answers: bool,
    pub topics: u32,
    pub partitions: u32,
    pub partitions_leaderless: u32,
    pub partitions_under_replicated: u32,
    /// The number of partitions that refuse writes with `acks=all`.
    pub partitions_below_min_isr: u32,
    pub topics_with_one_replica: u32,
    pub metadata_version: u16,
    /// Whether the upgraded brokers can still return to the earlier release.
    pub can_downgrade: bool,
    /// `on`, `heal` or `off`. This field and the next two are null without a controller.
    pub balance: Option<String>,
    pub partitions_moving: Option<usize>,
    pub balancer: Option<ShownBalancer>,
    pub brokers: Vec<BrokerStatus>,
    /// The brokers with replicas that are not in sync.
    pub behind: Vec<CatchUp>,
    /// One message for each default for topics in which the brokers differ.
    pub differing_defaults: Vec<String>,
    #[serde(flatten)]
    pub health: Health,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BrokerStatus {
    pub broker: i32,
    pub epoch: i64,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
    pub version: String,
    /// In the metadata: `online`, `fenced`, `stopping` (also after the stop) or `restoring`.
    pub state: String,
    #[serde(flatten)]
    pub health: ShownState,
    pub answers: bool,
    /// Whether the broker is draining or drained; null without a controller.
    pub draining: Option<bool>,
    /// The difference from the middle one of all brokers' clocks.
    pub clock_ahead_ms: Option<i64>,
    /// The number of partitions that it leads.
    pub leaders: u32,
    pub replicas: u32,
    pub directories: Vec<DirectoryStatus>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct DirectoryStatus {
    pub id: String,
    pub path: String,
    /// `online`, `read-only` or `offline`.
    pub state: String,
    /// The reason why the directory is not online.
    pub reason: String,
    pub total_bytes: u64,
    pub free_bytes: u64,
    pub replicas: u32,
    /// Whether a write or a sync does not return.
    pub hangs: bool,
    /// Whether its replicas lead only if no other replica can.
    pub troubled: bool,
}

impl ClusterStatus {
    pub fn of(inspection: &Inspection) -> Self {
        let Inspection { overview, health, behind, voters, moves } = inspection;
        let moves = moves.as_ref();
        let ClusterOverview { cluster, silent, .. } = overview;
        Self {
            cluster: cluster.cluster.to_string(),
            controller: cluster.controller.get(),
            controller_answers: !silent.contains(&cluster.controller),
            voters: voters.voters(),
            voters_answering: voters.answering.len(),
            majority_answers: voters.has_majority(),
            topics: cluster.topics,
            partitions: cluster.partitions,
            partitions_leaderless: cluster.partitions_leaderless,
            partitions_under_replicated: cluster.partitions_under_replicated,
            partitions_below_min_isr: cluster.partitions_below_min_isr,
            topics_with_one_replica: cluster.topics_with_one_replica,
            metadata_version: cluster.metadata_version,
            can_downgrade: MetadataVersions::of(cluster).can_downgrade(),
            balance: moves.and_then(|it| it.balance.clone()),
            partitions_moving: moves.map(|it| it.moves.len()),
            balancer: moves.and_then(|it| it.balancer.as_ref()).map(ShownBalancer::of),
            brokers: cluster
                .brokers
                .iter()
                .map(|broker| BrokerStatus::of(broker, inspection))
                .collect(),
            behind: behind.clone(),
            differing_defaults: health.messages(ProblemKind::DefaultsDiffer),
            health: health.clone(),
        }
    }
}

impl BrokerStatus {
    pub(super) fn of(it: &DescribedBroker, inspection: &Inspection) -> Self {
        let overview = &inspection.overview;
        let answers = !overview.silent.contains(&it.id);
        let clock = overview.clocks.iter().find(|clock| clock.broker == it.id);
        let clocks = clock.zip(clocks::reference(&overview.clocks, overview.cluster.controller));
        Self {
            broker: it.id.get(),
            epoch: it.epoch.get(),
            host: it.host.clone(),
            port: it.port,
            rack: it.rack.clone(),
            version: it.version.clone(),
            state: it.state.clone(),
            health: ShownState::of(it, answers),
            answers,
            draining: inspection.is_draining(it.id),
            clock_ahead_ms: clocks
                .map(|(own, reference)| own.ahead_ms.saturating_sub(reference.ahead_ms)),
            leaders: it.leaders,
            replicas: it.replicas,
            directories: it
                .directories
                .iter()
                .map(|one| DirectoryStatus {
                    id: one.id.to_string(),
                    path: one.path.clone(),
                    state: one.state.clone(),
                    reason: one.reason.clone(),
                    total_bytes: one.total_bytes,
                    free_bytes: one.free_bytes,
                    replicas: one.replicas,
                    hangs: one.hangs,
                    troubled: it.troubled.contains(&one.id),
                })
                .collect(),
        }
    }
}
