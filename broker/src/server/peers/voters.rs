//! Calls certain brokers, whoever the controller is, and carries the messages between voters.
//!
//! The connections to the voters stay open, so that an election, and the turn to its winner, need no lookup and no handshake.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use thalweg_foundation::MutexExt;
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{Api, Purpose};
use tokio::time::{Instant, MissedTickBehavior};

use super::connection::PeerConnection;
use super::link::Link;
use super::links::{PeerLinks, at, decode_reply};
use super::open::Candidate;
use super::resolver::Resolver;
use crate::cluster::{BrokerLink, ClusterCall, ClusterReply, Failure, VoterId, VoterLink};
use crate::transport::PeerError;

/// The interval in which connections to the voters are opened again.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

impl PeerLinks {
    /// Keeps connections to all voters open, and the addresses of all brokers at hand. Runs as long as the broker.
    pub(in crate::server) async fn keep_connected(&self) {
        let mut ticks = tokio::time::interval(RECONNECT_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let (image, own) =
                (self.image().unwrap_or_default(), self.credentials().identity.broker);
            let mut connecting = Vec::new();
            for other in image.brokers().filter(|broker| broker.id != own) {
                for endpoint in &other.endpoints {
                    Resolver::system().prefetch(&endpoint.host);
                }
                if image.voters().of(other.id).is_some() {
                    connecting
                        .push(self.connection_to(other.id, Instant::now() + RECONNECT_INTERVAL));
                }
            }
            // The links log their failures.
            join_all(connecting).await;
        }
    }

    async fn call_one(
        &self,
        broker: BrokerId,
        call: ClusterCall,
        timeout: Duration,
    ) -> Result<ClusterReply, PeerError> {
        let deadline = Instant::now() + timeout;
        let connection = self.connection_to(broker, deadline).await?;
        let link = self.broker(broker);
        decode_reply(
            &connection,
            link.call(&connection, self.credentials(), &call, deadline).await?,
        )
    }

    async fn connection_to(
        &self,
        broker: BrokerId,
        deadline: Instant,
    ) -> Result<Arc<PeerConnection>, PeerError> {
        let candidates = || {
            // It may have moved before it could register its new address.
            let joined = self.options.join.iter().map(at);
            let joined = joined.map(|it| Candidate { broker: Some(broker), ..it });
            self.known(broker).into_iter().chain(joined).collect()
        };
        self.broker(broker).connection(self.credentials(), candidates, deadline).await
    }

    /// The link to a broker. Drops the links to brokers that have left the cluster.
    pub(super) fn broker(&self, broker: BrokerId) -> Arc<Link> {
        let link = || {
            let (control, tasks) = (self.options.control.clone(), self.options.tasks.clone());
            Arc::new(Link::new(format!("broker {broker}"), Purpose::Broker, control, tasks))
        };
        let image = self.image();
        let mut brokers = self.brokers.locked();
        brokers
            .retain(|known, _| image.as_ref().is_some_and(|image| image.broker(*known).is_some()));
        Arc::clone(brokers.entry(broker).or_insert_with(link))
    }
}

impl BrokerLink for PeerLinks {
    fn call_broker(
        &self,
        broker: BrokerId,
        call: ClusterCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ClusterReply, PeerError>> {
        Box::pin(self.call_one(broker, call, timeout))
    }
}

impl VoterLink for PeerLinks {
    fn send(
        &self,
        to: VoterId,
        message: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, PeerError>> {
        Box::pin(async move {
            let call = ClusterCall::Raft { to, message };
            let (peer, api) = (to.to_string(), Api::ClusterCall.name());
            match self.call_one(to.broker, call, timeout).await? {
                ClusterReply::Raft(response) => Ok(response),
                ClusterReply::Failed(Failure { code, message }) => {
                    Err(PeerError::Refused { peer, api, code, message })
                }
                other => {
                    let reason = format!("its answer is of another kind: {other:?}");
                    Err(PeerError::Broken { peer, api, reason })
                }
            }
        })
    }
}
