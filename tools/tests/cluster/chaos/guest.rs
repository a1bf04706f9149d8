//! A fourth broker that joins for the time of one fault, so that replicas have a place to move to.

use tempfile::TempDir;
use thalweg_client::admin::{AlterCluster, DescribedBroker, DescribedDrain, PartitionMove};
use thalweg_client::{Admin, BrokerId};
use thalweg_harness::{Broker, thalweg, until_async};
use thalweg_launcher::process::ANY_PORT;
use thalweg_launcher::proxy::{Backend, ProxyNetwork};

use crate::cluster::brokers::{BROKERS, Cluster, all_topics, id};

const THROTTLE: &str = "replica_catch_up_bytes_per_second_max";

/// Low enough that the moves are still under way when the fault hits.
const RATE: &str = "4KiB";

pub struct Guest {
    broker: Broker,
    id: BrokerId,
    admin: Admin,
    _proxy: ProxyNetwork,
    _folder: TempDir,
}

impl Guest {
    pub async fn join(cluster: &Cluster) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let admin = cluster.client().admin();
        // Plain clients need a proxy to reach a broker that requires TLS.
        let proxy = ProxyNetwork::new(1).unwrap();
        if let Some(keys) = cluster.keys() {
            keys.add_tls(&proxy);
        }
        let mut serve = thalweg();
        let address = proxy.address(0);
        let listener = format!("listeners={ANY_PORT}?advertised={address}");
        serve.args([
            "serve",
            "--output",
            "json",
            "--http",
            ANY_PORT,
            "--join",
            &cluster.addresses(),
        ]);
        serve.args(cluster.settings().chain([&*listener]).flat_map(|setting| ["--set", setting]));
        serve.arg("--data-dir").arg(folder.path().join("guest"));
        let broker = Broker::spawn(&mut serve, &cluster.folder().join("guest"));
        proxy.set(0, Some(Backend { pid: broker.pid(), address: broker.address.parse().unwrap() }));
        let id = until_async("the guest is registered", async || {
            let brokers = admin.describe_cluster().await.ok()?.brokers;
            let is_guest = |it: &&DescribedBroker| format!("{}:{}", it.host, it.port) == address;
            brokers.iter().find(is_guest).map(|it| it.id)
        })
        .await;
        Self { broker, id, admin, _proxy: proxy, _folder: folder }
    }

    /// Starts throttled moves of all replicas of a broker to the guest.
    pub async fn take_replicas_of(&self, source: usize) {
        self.alter(AlterCluster::new().set(THROTTLE, RATE)).await;
        let replace = |place| if place == source { self.id } else { id(place) };
        let brokers: Vec<_> = (0..BROKERS).map(replace).collect();
        until_async("the moves begin", async || {
            let mut moves = Vec::new();
            for topic in all_topics(&self.admin).await.map_err(Err)? {
                let to =
                    |partition| PartitionMove::to(topic.name.as_str(), partition, brokers.clone());
                moves.extend(topic.partitions.iter().map(|it| to(it.partition)));
            }
            match self.admin.move_replicas(moves).await {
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

    /// Waits until the guest is in sync in every partition of every topic. Returns the number of
    /// these partitions.
    pub async fn count_replicas(&self) -> u64 {
        until_async("the guest has a replica of every partition", async || {
            let topics = all_topics(&self.admin).await.map_err(Err)?;
            let mut partitions = topics.iter().flat_map(|it| &it.partitions);
            let count =
                partitions.try_fold(0, |sum, it| it.isr.contains(&self.id).then_some(sum + 1));
            count.ok_or(Ok(topics))
        })
        .await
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
