//! Brokers without a cluster: each asks for the others at the addresses of `join`, and tells them its own plan.

use std::future::ready;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::native::Purpose;
use thalweg_protocol::{BrokerId, ClusterId};
use tokio::sync::watch;
use tokio::time::Instant;

use super::greeting::call_once;
use super::hello::PeerIdentity;
use super::links::{PeerLinks, at};
use super::open::Credentials;
use super::probe::probe;
use crate::cluster::{
    BlankBroker, CallHandler, ClusterCall, ClusterReply, Endpoint, ListedBroker, Probed,
};
use crate::config::Address;
use crate::transport::PeerError;

/// The time for the brokers of the list to answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);

impl PeerLinks {
    /// Asks for the broker at each address of `join`, at all of them at the same time.
    pub(in crate::server) async fn listed_brokers(&self) -> Vec<(String, ListedBroker)> {
        let Credentials { secret, identity } = self.credentials();
        let (cluster, broker, recovery) = (ClusterId::NONE, BrokerId::NONE, 0);
        let identity = PeerIdentity { cluster, broker, recovery, ..identity };
        let credentials = &Credentials { secret, identity };
        let ask = |address: &Address| {
            let address = address.clone();
            async move { (address.to_string(), broker_at(&address, credentials).await) }
        };
        join_all(self.options.join.iter().map(ask)).await
    }

    /// Looks for the cluster at this position of `join` first.
    pub(in crate::server) fn join_at(&self, place: usize) {
        *self.referral() = self.options.join.get(place).map(at).into_iter().collect();
    }
}

async fn broker_at(address: &Address, credentials: &Credentials) -> ListedBroker {
    let deadline = Instant::now() + ANSWER_MAX;
    let (host, port) = (address.host.clone(), address.port);
    let endpoint = Endpoint { listener: String::new(), host, port };
    // A probe needs no secret, and a broker answers it from the moment when it listens.
    let itself = Probed::Incarnation(credentials.identity.incarnation);
    if probe(&endpoint, BrokerId::NONE, deadline).await == itself {
        return ListedBroker::Itself;
    }
    let peer = address.to_string();
    let call = ClusterCall::DescribeController;
    let asked =
        call_once(&peer, &[at(address)], Purpose::Joining, call, credentials, deadline).await;
    match asked {
        Ok((PeerIdentity { incarnation, .. }, ClusterReply::WithoutCluster(plan))) => {
            ListedBroker::Blank { incarnation, plan }
        }
        Ok((PeerIdentity { cluster, broker, .. }, ClusterReply::Controller(view))) => {
            ListedBroker::Member { cluster, broker, last: view.last }
        }
        Ok((_, other)) => ListedBroker::Absent(format!("its answer is of another kind: {other:?}")),
        Err(error @ PeerError::NotAccepted { .. }) => ListedBroker::Unaccepting(error.to_string()),
        Err(PeerError::Unreachable { reason, .. }) => {
            let reason = reason.strip_prefix(&format!("{peer}: ")).unwrap_or(&reason);
            ListedBroker::Absent(reason.to_owned())
        }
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
