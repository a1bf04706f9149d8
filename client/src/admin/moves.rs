//! Moves of replicas, drains of brokers, and the cluster's settings, which steer the balancer.

use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{
    self, ClusterSetting, ClusterSettingsRequest, ConfigChange, DescribeMovesRequest,
    DescribeMovesResponse, DrainBrokerRequest, MoveAction, MoveReplicasRequest, MovedPartition,
};

use super::Admin;
use crate::error::AdminError;
use crate::record::Partition;
use crate::router::TargetBroker;

/// A change to the placement of a partition.
///
/// ```
/// use thalweg_client::admin::PartitionMove;
/// use thalweg_client::BrokerId;
///
/// let change = PartitionMove::to("events", 0, [4, 2, 3].map(BrokerId::new));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "`Admin::move_replicas` applies the change"]
pub struct PartitionMove {
    wire: native::PartitionMove,
}

impl PartitionMove {
    /// Moves the replicas to these brokers, the preferred leader first, and pins them there: the
    /// balancer then moves them only to replace or drain a broker. The former replicas are deleted
    /// once the new ones are in sync.
    pub fn to(
        topic: impl Into<String>,
        partition: impl Into<Partition>,
        brokers: impl IntoIterator<Item = BrokerId>,
    ) -> Self {
        Self::new(topic.into(), partition.into(), MoveAction::Start, brokers.into_iter().collect())
    }

    /// Returns to the brokers that had the replicas before the current move.
    pub fn cancel(topic: impl Into<String>, partition: impl Into<Partition>) -> Self {
        Self::new(topic.into(), partition.into(), MoveAction::Cancel, Vec::new())
    }

    /// Leaves the placement to the balancer again.
    pub fn unpin(topic: impl Into<String>, partition: impl Into<Partition>) -> Self {
        Self::new(topic.into(), partition.into(), MoveAction::Unpin, Vec::new())
    }

    const fn new(
        topic: String,
        partition: Partition,
        action: MoveAction,
        to: Vec<BrokerId>,
    ) -> Self {
        Self { wire: native::PartitionMove { topic, partition: partition.0, action, to } }
    }
}

/// Changes to the cluster's settings, applied all together or not at all.
///
/// ```
/// use thalweg_client::admin::AlterCluster;
///
/// let change = AlterCluster::new().set("balance", "off").reset("heal_after_ms");
/// ```
#[derive(Clone, Debug, Default)]
#[must_use = "`Admin::alter_cluster` applies the changes"]
pub struct AlterCluster {
    changes: Vec<ConfigChange>,
}

impl AlterCluster {
    /// No changes yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Changes a setting.
    pub fn set(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.changes.push(ConfigChange { key: key.into(), value: Some(value.into()) });
        self
    }

    /// Resets a setting to its default.
    pub fn reset(mut self, key: impl Into<String>) -> Self {
        self.changes.push(ConfigChange { key: key.into(), value: None });
        self
    }
}

impl Admin {
    /// Starts or cancels moves, or unpins partitions. Each change succeeds or fails on its own; the
    /// results are in the same order. [`describe_moves`](Self::describe_moves) shows the progress.
    pub async fn move_replicas(
        &self,
        moves: Vec<PartitionMove>,
    ) -> Result<Vec<MovedPartition>, AdminError> {
        self.request_moves(moves, false).await
    }

    /// Returns the results that [`move_replicas`](Self::move_replicas) would have, and changes
    /// nothing.
    pub async fn validate_moves(
        &self,
        moves: Vec<PartitionMove>,
    ) -> Result<Vec<MovedPartition>, AdminError> {
        self.request_moves(moves, true).await
    }

    async fn request_moves(
        &self,
        moves: Vec<PartitionMove>,
        validate_only: bool,
    ) -> Result<Vec<MovedPartition>, AdminError> {
        let moves = moves.into_iter().map(|change| change.wire).collect();
        let request = MoveReplicasRequest { moves, validate_only };
        self.router
            .ask_cluster("move replicas", TargetBroker::Controller, &request, |it, _| Ok(it.moves))
            .await
    }

    /// The moves and drains that are under way, and the state of the balancer.
    pub async fn describe_moves(&self) -> Result<DescribeMovesResponse, AdminError> {
        let request = DescribeMovesRequest {};
        self.router.ask_cluster("describe the moves", self.any(), &request, |it, _| Ok(it)).await
    }

    /// Has the cluster move all replicas and the vote of a broker to other brokers. Returns before
    /// they have moved; [`describe_moves`](Self::describe_moves) shows the progress. A drained
    /// broker can be [removed](Self::remove_broker) while it runs.
    pub async fn drain_broker(&self, broker: BrokerId) -> Result<(), AdminError> {
        self.drain(DrainBrokerRequest { broker, cancel: false, validate_only: false }).await
    }

    /// Checks that [`drain_broker`](Self::drain_broker) would succeed, and changes nothing.
    pub async fn validate_drain(&self, broker: BrokerId) -> Result<(), AdminError> {
        self.drain(DrainBrokerRequest { broker, cancel: false, validate_only: true }).await
    }

    /// Ends the drain of a broker, if there is one, so that the broker may get replicas again.
    pub async fn cancel_drain(&self, broker: BrokerId) -> Result<(), AdminError> {
        self.drain(DrainBrokerRequest { broker, cancel: true, validate_only: false }).await
    }

    async fn drain(&self, request: DrainBrokerRequest) -> Result<(), AdminError> {
        let verb = if request.cancel { "cancel the drain of" } else { "drain" };
        let operation = format!("{verb} broker {}", request.broker);
        self.router.ask_cluster(&operation, TargetBroker::Controller, &request, |_, _| Ok(())).await
    }

    /// The settings of the cluster, such as `balance`.
    pub async fn cluster_settings(&self) -> Result<Vec<ClusterSetting>, AdminError> {
        let request = ClusterSettingsRequest { changes: Vec::new() };
        let operation = "describe the cluster's settings";
        self.router.ask_cluster(operation, self.any(), &request, |it, _| Ok(it.settings)).await
    }

    /// Changes settings of the cluster, and returns all its settings.
    pub async fn alter_cluster(
        &self,
        change: AlterCluster,
    ) -> Result<Vec<ClusterSetting>, AdminError> {
        let request = ClusterSettingsRequest { changes: change.changes };
        let operation = "change the cluster's settings";
        self.router
            .ask_cluster(operation, TargetBroker::Controller, &request, |it, _| Ok(it.settings))
            .await
    }
}
