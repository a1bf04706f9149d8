//! Collects the state of a cluster from all its brokers.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::admin::{
    ClusterOverview, DescribedBroker, Moves, ReplicatedTopic, VoterAttendance,
};
use thalweg_client::{Admin, BrokerId};

use super::progress::{CatchUp, catch_up};
use crate::broker_state::BrokerState;
use crate::failure::Failure;
use crate::health::{self, Health, attendance};

/// The time between two samples from which the speed of lagging replicas is computed.
const SAMPLE: Duration = Duration::from_millis(500);

/// The state of a cluster.
#[derive(Clone, Debug)]
pub struct Inspection {
    pub overview: ClusterOverview,
    pub health: Health,
    /// The brokers with replicas that are not in sync.
    pub behind: Vec<CatchUp>,
    pub voters: VoterAttendance,
    /// `None` without a controller.
    pub moves: Option<Moves>,
}

impl Inspection {
    pub fn state(&self, broker: &DescribedBroker) -> BrokerState {
        BrokerState::of(broker, !self.overview.silent.contains(&broker.id))
    }

    /// Whether the broker is draining or drained; `None` without a controller.
    pub fn is_draining(&self, broker: BrokerId) -> Option<bool> {
        self.moves.as_ref().map(|moves| moves.drains.iter().any(|drain| drain.broker == broker))
    }
}

/// Asks all brokers. While replicas lag, measuring their speed takes half a second.
pub fn inspect(admin: &Admin) -> BoxFuture<'_, Result<Inspection, Failure>> {
    Box::pin(async move {
        let overview = admin.overview().await?;
        let (health, behind, voters, moves) = tokio::join!(
            health::find(&overview),
            look_twice(&overview),
            attendance(&overview),
            moves(&overview)
        );
        Ok(Inspection { overview, health, behind: behind?, voters: voters?, moves })
    })
}

/// The moves, if a controller can report them. The rest of the status must not depend on it.
async fn moves(overview: &ClusterOverview) -> Option<Moves> {
    if !overview.cluster.is_current {
        return None;
    }
    overview.admin.describe_moves().await.ok()
}

/// Takes two samples and returns the brokers with lagging replicas.
async fn look_twice(overview: &ClusterOverview) -> Result<Vec<CatchUp>, Failure> {
    let admin = &overview.admin;
    if overview.cluster.brokers.len() <= 1 {
        return Ok(Vec::new());
    }
    let first = admin.describe_replicas(None, true).await?;
    if first.is_empty() {
        return Ok(Vec::new());
    }
    tokio::time::sleep(SAMPLE).await;
    let second: Vec<ReplicatedTopic> = admin.describe_replicas(None, true).await?;
    let names = second.iter().map(|topic| topic.name.clone()).collect();
    let offline = admin.offline_replicas(Some(names)).await?;
    Ok(catch_up(&first, &second, SAMPLE, &offline))
}
