//! Lets *blank* brokers, which have no cluster yet, find each other at the addresses of `join`.
//!
//! Each answers with its *plan*: whether it still waits for the others, has decided to form a
//! cluster, or only joins.

use std::future::ready;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_cluster::{
    BlankBroker, CallHandler, ClusterCall, ClusterReply, ListedBroker, Probed, listed_brokers,
};
use thalweg_config::Address;
use thalweg_protocol::native::Purpose;
use thalweg_protocol::{BrokerId, ClusterId};
use thalweg_runtime::transport::PeerError;
use thalweg_safeguards::MutexExt;
use tokio::sync::watch;
use tokio::time::Instant;

use super::greeting::call_once;
use super::hello::PeerIdentity;
use super::links::{PeerLinks, at};
use super::open::{Candidate, PeerCredentials};
use super::probe::probe_address;
use super::resolver::resolve;

/// The time for a name of the list to be resolved, and for a broker to answer: five round trips on
/// a slow network.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// An entry of `join` with its addresses, or the reason why it has none.
pub(in crate::server) type ResolvedEntry = (String, Result<Vec<SocketAddr>, String>);

impl PeerLinks {
    /// Resolves all entries of `join` at the same time.
    pub(in crate::server) async fn resolve_join(&self) -> Vec<ResolvedEntry> {
        let deadline = Instant::now() + ANSWER_MAX;
        let entries = self.options.join.iter().map(|entry| async move {
            let resolved = resolve(&entry.host, entry.port, deadline).await;
            (entry.to_string(), resolved.map_err(|error| error.to_string()))
        });
        join_all(entries).await
    }

    /// Asks for the broker at each address of `join`, at all of them at the same time. `entries`
    /// are those of [`Self::resolve_join`].
    pub(in crate::server) async fn listed_brokers(
        &self,
        entries: &[ResolvedEntry],
    ) -> Vec<(String, ListedBroker)> {
        let PeerCredentials { security, identity, .. } = self.credentials();
        let cluster = ClusterId::NONE;
        let broker = BrokerId::NONE;
        let recovery = 0;
        let identity = PeerIdentity { cluster, broker, recovery, ..identity };
        let credentials = &PeerCredentials { security, identity, unmigrated: None };
        let entries =
            entries.iter().zip(&self.options.join).map(|((entry, found), name)| async move {
                let host = name.host.as_str();
                let ask =
                    |socket| async move { (socket, broker_at(host, socket, credentials).await) };
                let brokers = match found {
                    Ok(addresses) => Ok(join_all(addresses.iter().copied().map(ask)).await),
                    Err(reason) => Err(reason.clone()),
                };
                (entry.clone(), brokers)
            });
        listed_brokers(join_all(entries).await)
    }

    /// Looks for the cluster at this address first, which is one of `entries` or belongs to one.
    pub(in crate::server) fn join_at(&self, address: &Address, entries: &[ResolvedEntry]) {
        let mut named = entries.iter().zip(&self.options.join);
        let resolved = named.find_map(|((_, found), name)| {
            let socket =
                found.iter().flatten().find(|socket| socket.to_string() == address.to_string())?;
            Some(Candidate::resolved(&name.host, *socket))
        });
        *self.referral.locked() = vec![resolved.unwrap_or_else(|| at(address))];
    }
}

async fn broker_at(host: &str, socket: SocketAddr, credentials: &PeerCredentials) -> ListedBroker {
    // A probe needs no secret, and a broker answers it from the moment when it listens.
    match probe_address(host, socket, credentials, Instant::now() + ANSWER_MAX).await {
        Probed::Incarnation(found) if found == credentials.identity.incarnation => {
            ListedBroker::Itself
        }
        // After a silent probe, the call only finds the reason, such as an unreachable network.
        Probed::Silent => ask(host, socket, credentials, ANSWER_MAX / 6).await,
        _ => ask(host, socket, credentials, ANSWER_MAX).await,
    }
}

async fn ask(
    host: &str,
    socket: SocketAddr,
    credentials: &PeerCredentials,
    within: Duration,
) -> ListedBroker {
    let deadline = Instant::now() + within;
    let peer = socket.to_string();
    let at = [Candidate::resolved(host, socket)];
    let call = ClusterCall::DescribeController;
    let asked = call_once(&peer, &at, Purpose::Joining, call, credentials, deadline).await;
    match asked {
        Ok((PeerIdentity { incarnation, .. }, ClusterReply::WithoutCluster(plan))) => {
            ListedBroker::Blank { incarnation, plan }
        }
        Ok((PeerIdentity { cluster, broker, .. }, ClusterReply::Controller(view))) => {
            ListedBroker::Member { cluster, broker, last: view.last }
        }
        Ok((_, ClusterReply::Failed(failure))) => ListedBroker::Absent(failure.message),
        Ok((_, other)) => ListedBroker::Absent(format!("its answer is of another kind: {other:?}")),
        Err(error @ PeerError::NotAccepted { .. }) => ListedBroker::Unaccepting(error.to_string()),
        Err(PeerError::Unreachable { reason, .. }) => ListedBroker::Absent(reason),
        Err(error) => ListedBroker::Absent(error.to_string()),
    }
}

/// Answers each call with the plan of this broker, which belongs to no cluster yet.
#[derive(Debug)]
pub(in crate::server) struct BlankService(pub(in crate::server) watch::Receiver<BlankBroker>);

impl CallHandler for BlankService {
    fn answer(&self, _call: ClusterCall, _timeout: Duration) -> BoxFuture<'_, ClusterReply> {
        Box::pin(ready(ClusterReply::WithoutCluster(self.0.borrow().clone())))
    }

    fn disconnected(&self, _incarnation: u64) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
