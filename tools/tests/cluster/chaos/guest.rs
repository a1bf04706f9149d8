//! A fourth broker that joins for the time of one fault, so that replicas have a place to move to.

use tempfile::TempDir;
use thalweg_client::{
    Admin, AlterCluster, BrokerId, DescribedBroker, DescribedDrain, PartitionMove,
};
use thalweg_harness::{Broker, until_async};

use super::partitions;
use crate::brokers::{BROKERS, Cluster, id};

const THROTTLE: &str = "replica_catch_up_bytes_per_second_max";

/// Low enough that the moves are still under way when the fault hits.
const RATE: &str = "4KiB";

pub struct Guest {
    broker: Broker,
    id: BrokerId,
    admin: Admin,
    _folder: TempDir,
}

impl Guest {
    pub async fn join(cluster: &Cluster) -> Self {
        let (folder, admin) = (tempfile::tempdir().unwrap(), cluster.client().admin());
        let join = format!("join={}", cluster.addresses());
        let store = cluster.settings().filter(|it| it.starts_with("tiering."));
        let settings: Vec<_> = store.chain([join.as_str()]).collect();
        let broker = Broker::start_set(&folder.path().join("guest"), &settings, &[]);
        let id = until_async("the guest is registered", async || {
            let brokers = admin.describe_cluster().await.ok()?.brokers;
            let is_guest =
                |it: &&DescribedBroker| format!("{}:{}", it.host, it.port) == broker.address;
            brokers.iter().find(is_guest).map(|it| it.id)
        })
        .await;
        Self { broker, id, admin, _folder: folder }
    }

    /// Starts throttled moves of all replicas of a broker to the guest.
    pub async fn take_replicas_of(&self, source: usize) {
        self.alter(AlterCluster::new().set(THROTTLE, RATE)).await;
        let replace = |place| if place == source { self.id } else { id(place) };
        let brokers: Vec<_> = (0..BROKERS).map(replace).collect();
        until_async("the moves begin", async || {
            let moves = partitions();
            let moves = moves.map(|it| PartitionMove::to(it.topic, it.partition, brokers.clone()));
            match self.admin.move_replicas(moves.collect()).await {
                Ok(moved) if moved.iter().all(|it| it.error.is_none()) => Ok(()),
                other => Err(other),
            }
        })
        .await;
    }

    /// Lifts the throttle, and waits until the moves have ended.
    pub async fn finish_moves(&self) {
        self.alter(AlterCluster::new().reset(THROTTLE)).await;
        until_async("the moves end", async || match self.admin.describe_moves().await {
            Ok(described) if described.moves.is_empty() => Ok(()),
            other => Err(other),
        })
        .await;
    }

    /// Drains a broker, and waits until it has neither replicas nor a vote.
    pub async fn drain(&self, broker: BrokerId) {
        until_async("the drain begins", async || self.admin.drain_broker(broker).await).await;
        let is_done = |it: &DescribedDrain| it.broker == broker && it.replicas == 0 && !it.is_voter;
        until_async("the drain ends", async || match self.admin.describe_moves().await {
            Ok(described) if described.drains.iter().any(is_done) => Ok(()),
            other => Err(other),
        })
        .await;
    }

    /// Lets a drained broker get replicas again.
    pub async fn cancel_drain(&self, broker: BrokerId) {
        until_async("the drain is cancelled", async || self.admin.cancel_drain(broker).await).await;
    }

    /// Drains and removes the guest. Afterwards the three other brokers have all replicas again.
    pub async fn leave(mut self) {
        self.drain(self.id).await;
        let remove = async || self.admin.remove_broker(self.id, false).await;
        assert!(until_async("the guest is removed", remove).await.removed);
        assert_eq!(self.broker.stop_after_signal(), 0, "{}", self.broker.log());
    }

    async fn alter(&self, change: AlterCluster) {
        let alter = async || self.admin.alter_cluster(change.clone()).await;
        until_async("the settings are changed", alter).await;
    }
}
