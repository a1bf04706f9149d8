//! Short connections to other brokers: to make this broker known, or to ask a single question.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use thalweg_cluster::{Broker, ClusterCall, ClusterReply, ControllerView, Image, Probed};
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{Api, ClusterCallRequest, Purpose};
use thalweg_runtime::transport::PeerError;
use tokio::time::Instant;

use super::hello::PeerIdentity;
use super::links::{PeerLinks, of};
use super::open::{Candidate, PeerCredentials, open};
use super::probe::probe;
use super::security::PeerSecurity;

/// The time for a broker to accept a greeting.
const GREETING_MAX: Duration = Duration::from_secs(2);

/// The time for the round trips of a probe, three without TLS, when a broker starts.
pub(in crate::server) const REACH_MAX: Duration = Duration::from_millis(1_500);

impl PeerLinks {
    /// Opens a connection to `broker`, if it responds. Both sides then exchange how often the
    /// cluster was recovered.
    pub(in crate::server) async fn greet(&self, broker: BrokerId) {
        let peer = format!("broker {broker}");
        let candidates = self.known(broker);
        let credentials = self.credentials();
        let deadline = Instant::now() + GREETING_MAX;
        let greeted = open(&peer, &candidates, Purpose::Broker, &credentials, deadline).await;
        tracing::debug!(%broker, is_there = greeted.is_ok(), "greeted a broker");
    }
}

/// Asks each other broker what it knows of the controller, on behalf of broker `caller`, which has
/// not started and has the metadata `image`. `within` does not include the round trips.
pub(in crate::server) async fn ask_others(
    security: &PeerSecurity,
    image: &Image,
    caller: BrokerId,
    within: Duration,
) -> Vec<(BrokerId, Result<ControllerView, PeerError>)> {
    let credentials = &credentials(security, image, caller);
    let describe = async |other: &Broker| match ask(
        other,
        ClusterCall::DescribeController,
        credentials,
        within,
    )
    .await?
    {
        ClusterReply::Controller(view) => Ok(view),
        reply => Err(PeerError::Broken {
            peer: format!("broker {}", other.id),
            api: Api::ClusterCall.name(),
            reason: format!("its answer is of another kind: {reply:?}"),
        }),
    };
    let others = image.brokers().filter(|other| other.id != caller);
    join_all(others.map(|other| async { (other.id, describe(other).await) })).await
}

/// Like [`ask_others`], but sends one broker any call.
pub(in crate::server) async fn ask_one(
    security: &PeerSecurity,
    image: &Image,
    caller: BrokerId,
    other: &Broker,
    call: ClusterCall,
    within: Duration,
) -> Result<ClusterReply, PeerError> {
    ask(other, call, &credentials(security, image, caller), within).await
}

/// The credentials of a broker that has not started. Its questions change nothing, so they also go
/// to the previous release before the migration: such a broker must not count as stopped.
fn credentials(security: &PeerSecurity, image: &Image, caller: BrokerId) -> PeerCredentials {
    let identity = PeerIdentity {
        cluster: image.cluster(),
        broker: caller,
        incarnation: uuid::Uuid::new_v4().as_u64_pair().0,
        recovery: image.recovery(),
    };
    PeerCredentials { security: security.clone(), identity, unmigrated: None }
}

async fn ask(
    broker: &Broker,
    call: ClusterCall,
    credentials: &PeerCredentials,
    within: Duration,
) -> Result<ClusterReply, PeerError> {
    // The call takes five round trips.
    let round_trips = 2 * probe_time(broker, credentials).await;
    let deadline = Instant::now() + round_trips + within;
    let peer = format!("broker {}", broker.id);
    let candidates: Vec<_> = of(Some(broker.id), &broker.endpoints).collect();
    let called = call_once(&peer, &candidates, Purpose::Broker, call, credentials, deadline).await;
    called.map(|(_, reply)| reply)
}

/// The time in which the broker answers a probe, which it does even while it starts. Zero if it
/// does not.
async fn probe_time(broker: &Broker, caller: &PeerCredentials) -> Duration {
    let began = Instant::now();
    let mut probes = FuturesUnordered::new();
    probes.extend(broker.endpoints.iter().map(|at| probe(at, caller, began + REACH_MAX)));
    while let Some(probed) = probes.next().await {
        if matches!(probed, Probed::Incarnation(_)) {
            return began.elapsed();
        }
    }
    Duration::ZERO
}

/// Sends a call to the first of `candidates` that accepts this broker. Returns the broker and its
/// reply.
///
/// Boxed, so that it is compiled once, and not for each caller.
pub(super) fn call_once<'a>(
    peer: &'a str,
    candidates: &'a [Candidate],
    purpose: Purpose,
    call: ClusterCall,
    credentials: &'a PeerCredentials,
    deadline: Instant,
) -> BoxFuture<'a, Result<(PeerIdentity, ClusterReply), PeerError>> {
    Box::pin(async move {
        let (connection, driver) = open(peer, candidates, purpose, credentials, deadline).await?;
        let request = ClusterCallRequest { body: call.encode() };
        let answer = tokio::select! {
            answer = connection.call(&request, deadline) => answer?,
            () = driver.run() => {
                let peer = peer.to_owned();
                let reason = "it has hung up".to_owned();
                return Err(PeerError::Unreachable { peer, reason });
            }
        };
        let reply = ClusterReply::decode(answer.body).map_err(|error| PeerError::Broken {
            peer: peer.to_owned(),
            api: Api::ClusterCall.name(),
            reason: error.to_string(),
        })?;
        Ok((connection.identity(), reply))
    })
}
