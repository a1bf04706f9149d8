//! Calls other brokers: finds their addresses and keeps connections to them.
//!
//! A `Link` is a connection that is opened on demand. This file has all links and the search for
//! the controller: a broker that is not the controller replies with a *referral* to it.
//! `leaders.rs`, `shards.rs` and `voters.rs` use the other links.

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use thalweg_cluster::{ClusterCall, ClusterReply, ControllerLink, Endpoint, Image, Probe, Probed};
use thalweg_config::{Address, TlsMode};
use thalweg_protocol::native::{Api, Purpose};
use thalweg_protocol::{BrokerId, ClusterId};
use thalweg_runtime::Tasks;
use thalweg_runtime::transport::PeerError;
use thalweg_safeguards::MutexExt;
use thalweg_service::replication::FetchLane;
use thalweg_tls::{Cause, HandshakeError, Stream, server_name};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{SetOnce, watch};
use tokio::time::{Instant, timeout_at};

use super::announced::Announced;
use super::connection::PeerConnection;
use super::hello::PeerIdentity;
use super::link::Link;
use super::link_log::{Callee, Images, LinkLog};
use super::loss::measure_loss;
use super::open::{Candidate, PeerCredentials};
use super::probe::probe;
use super::security::PeerSecurity;

/// Shorter than the client's own limit, so that the client reports the cause.
const REACH_MAX: Duration = Duration::from_secs(3);

/// A call fails after this many brokers have referred it to another one.
const REFERRALS_MAX: usize = 3;

pub(in crate::server) struct PeerOptions {
    pub(in crate::server) security: PeerSecurity,
    /// A random number for each start of the broker.
    pub(in crate::server) incarnation: u64,
    /// Addresses to ask while no broker of the cluster is known or responds.
    pub(in crate::server) join: Vec<Address>,
    /// The runtime for calls.
    pub(in crate::server) control: Handle,
    /// The runtime for records.
    pub(in crate::server) data: Handle,
    /// The tasks of connections.
    pub(in crate::server) tasks: Tasks,
}

pub(in crate::server) struct PeerLinks {
    pub(super) options: PeerOptions,
    identity: Mutex<PeerIdentity>,
    /// Contains the addresses of the brokers.
    images: Images,
    pub(super) log: Arc<LinkLog>,
    /// Addresses that the metadata does not have yet.
    pub(super) announced: Announced,
    /// The addresses of other brokers according to the disk, if the metadata is lost.
    remembered: SetOnce<Vec<Address>>,
    controller: Link,
    /// The addresses of the controller, according to another broker.
    pub(super) referral: Mutex<Vec<Candidate>>,
    /// The controller according to the metadata at the last call.
    named: Mutex<BrokerId>,
    /// The last broker that was asked and did not know the controller. It is asked again after all
    /// others.
    asked_in_vain: Mutex<BrokerId>,
    /// Links to the leaders that this broker follows.
    pub(super) leaders: Mutex<HashMap<(BrokerId, FetchLane), Arc<Link>>>,
    /// Links for calls about transactions.
    pub(super) shards: Mutex<HashMap<BrokerId, Link>>,
    /// Links for calls to certain brokers, above all for messages between voters, each with the
    /// time of its last use.
    pub(super) brokers: Mutex<HashMap<BrokerId, (Arc<Link>, Instant)>>,
}

impl PeerLinks {
    /// Creates links for a broker that belongs to no cluster yet.
    pub(in crate::server) fn new(options: PeerOptions) -> Self {
        let control = options.control.clone();
        let tasks = options.tasks.clone();
        let identity = PeerIdentity {
            cluster: ClusterId::NONE,
            broker: BrokerId::NONE,
            incarnation: options.incarnation,
            recovery: 0,
        };
        let images = Images::default();
        let log = Arc::new(LinkLog::new(Arc::clone(&images)));
        Self {
            identity: Mutex::new(identity),
            images,
            log: Arc::clone(&log),
            announced: Announced::default(),
            remembered: SetOnce::new(),
            controller: Link::new(Callee::Cluster, log, Purpose::Broker, control, tasks),
            referral: Mutex::default(),
            named: Mutex::new(BrokerId::NONE),
            asked_in_vain: Mutex::new(BrokerId::NONE),
            leaders: Mutex::default(),
            shards: Mutex::default(),
            brokers: Mutex::default(),
            options,
        }
    }

    /// Sets the identity for future connections.
    pub(in crate::server) fn set_identity(&self, cluster: ClusterId, broker: BrokerId) {
        let mut identity = self.identity.locked();
        *identity = PeerIdentity { cluster, broker, ..*identity };
    }

    /// Sets the source of the metadata, which contains the addresses of the brokers. Only the first
    /// call has an effect.
    pub(in crate::server) fn follow(&self, images: watch::Receiver<Arc<Image>>) {
        let _ = self.images.set(images);
    }

    /// Adds addresses that are asked for the controller after all others. Only the first call has
    /// an effect.
    pub(in crate::server) fn remember(&self, peers: Vec<Address>) {
        drop(self.remembered.set(peers));
    }

    pub(in crate::server) fn remembers_peers(&self) -> bool {
        self.remembered.initialized()
    }

    pub(super) fn credentials(&self) -> PeerCredentials {
        let identity = *self.identity.locked();
        let image = self.image();
        let recovery = image.as_ref().map_or(0, |image| image.recovery());
        // The copy of a new broker passes through all former versions of its cluster.
        let own_image = image.filter(|image| image.broker(identity.broker).is_some());
        let unmigrated = own_image.and_then(|image| image.unmigrated_version());
        let identity = PeerIdentity { recovery, ..identity };
        PeerCredentials { security: self.options.security.clone(), identity, unmigrated }
    }

    /// The newest metadata, if this broker has any.
    pub(super) fn image(&self) -> Option<Arc<Image>> {
        self.images.get().map(|images| Arc::clone(&images.borrow()))
    }

    /// The addresses of `broker` according to the metadata and to its announcements.
    pub(super) fn known(&self, broker: BrokerId) -> Vec<Candidate> {
        let Some(image) = self.image() else { return Vec::new() };
        let endpoints = image.broker(broker).map(|known| self.announced.endpoints(known));
        of(Some(broker), &endpoints.unwrap_or_default()).collect()
    }

    /// Addresses of brokers that may be the controller or know it.
    fn controllers(&self) -> Vec<Candidate> {
        let mut candidates = self.referral.locked().clone();
        let own = self.credentials().identity.broker;
        if let Some(image) = self.image() {
            let asked_in_vain = *self.asked_in_vain.locked();
            let mut others: Vec<_> = image.brokers().filter(|broker| broker.id != own).collect();
            // Voters learn of the next controller by themselves, other brokers only from the
            // controller.
            let is_no_voter = |id| image.voters().of(id).is_none();
            others.sort_by_key(|broker| (broker.id == asked_in_vain, is_no_voter(broker.id)));
            let others = others.into_iter();
            candidates.extend(others.flat_map(|other| self.known(other.id)));
        }
        candidates.extend(self.options.join.iter().map(at));
        candidates.extend(self.remembered.get().into_iter().flatten().map(at));
        candidates
    }

    /// Asks `broker` first for the controller from now on, and drops the connection to the previous
    /// one.
    pub(in crate::server) fn refer_to(&self, broker: BrokerId) {
        *self.referral.locked() = self.known(broker);
        self.controller.reset(self.open_to(broker));
    }

    /// A connection for calls to `broker` that is open already.
    fn open_to(&self, broker: BrokerId) -> Option<Arc<PeerConnection>> {
        let own = self.controller.current().filter(|open| open.identity().broker == broker);
        own.or_else(|| self.brokers.locked().get(&broker).and_then(|(link, _)| link.current()))
    }

    /// The connection to the broker that is asked for the controller next.
    async fn controller_connection(
        &self,
        deadline: Instant,
    ) -> Result<Arc<PeerConnection>, PeerError> {
        if self.controller.current().is_none()
            && let Some(open) = self.controllers().first().and_then(|it| self.open_to(it.broker?))
        {
            self.controller.reset(Some(open));
        }
        self.controller.connection(self.credentials(), || self.controllers(), deadline).await
    }

    /// Turns to the next controller once the metadata names it. The former one may only be
    /// suspended, and keep its connection.
    fn follow_controller(&self) {
        let Some(named) = self.image().map(|image| image.controller()) else { return };
        let former = {
            let mut last = self.named.locked();
            std::mem::replace(&mut *last, named)
        };
        if ![former, self.credentials().identity.broker].contains(&named) {
            self.refer_to(named);
        }
    }

    async fn call_controller(
        &self,
        call: ClusterCall,
        timeout: Duration,
    ) -> Result<ClusterReply, PeerError> {
        let deadline = Instant::now() + timeout;
        self.follow_controller();
        let mut referred = None;
        for _ in 0..REFERRALS_MAX {
            let connection = self.controller_connection(deadline).await?;
            let asked = connection.identity().broker;
            if referred.is_some_and(|controller| controller != asked) {
                return Err(unreachable(
                    referred,
                    format!("it does not answer, and broker {asked} names it"),
                ));
            }
            let answer = self.controller.call(&connection, self.credentials(), &call, deadline);
            let reply = decode_reply(&connection, answer.await?)?;
            let ClusterReply::NotController { controller, endpoints } = reply else {
                return Ok(reply);
            };
            self.controller.close(&connection);
            // The other broker's metadata may have outdated addresses.
            let mut referral: Vec<Candidate> = of(controller, &endpoints).collect();
            let mut known = controller.map_or_default(|controller| self.known(controller));
            known.retain(|candidate| !referral.contains(candidate));
            referral.append(&mut known);
            *self.referral.locked() = referral;
            if controller.is_none() {
                *self.asked_in_vain.locked() = asked;
                return Err(unreachable(None, format!("broker {asked} does not know it")));
            }
            referred = controller;
        }
        Err(unreachable(referred, format!("{REFERRALS_MAX} brokers refer to each other")))
    }

    /// Opens a stream to the address at which `broker` has proved its identity to this broker. Its
    /// address for clients may be unreachable from here, or lead to another broker, as in a
    /// container.
    ///
    /// In the mode `mutual`, the stream has this broker's certificate if `may_show_certificate` is
    /// true.
    pub(in crate::server) async fn open_for_client(
        &self,
        broker: BrokerId,
        may_show_certificate: bool,
    ) -> io::Result<Stream> {
        let link = self.broker(broker);
        let deadline = Instant::now() + REACH_MAX;
        let peer = link.connection(self.credentials(), || self.known(broker), deadline).await;
        let peer = peer.map_err(io::Error::other)?;
        let socket = TcpStream::connect(peer.address()).await?;
        let Some(tls) = &self.options.security.tls else { return Ok(Stream::plain(socket)) };
        let with_certificate = may_show_certificate && tls.mode() == TlsMode::Mutual;
        let config = tls.config(with_certificate).map_err(io::Error::other)?;
        let name = server_name(peer.host()).map_err(io::Error::other)?;
        match Stream::connect(socket, config, name).await.map_err(HandshakeError::from) {
            Err(error) if tls.mode() == TlsMode::Optional && error.cause() == Cause::NotTls => {
                Ok(Stream::plain(TcpStream::connect(peer.address()).await?))
            }
            connected => connected.map_err(io::Error::other),
        }
    }
}

pub(super) fn decode_reply(
    connection: &PeerConnection,
    body: Bytes,
) -> Result<ClusterReply, PeerError> {
    ClusterReply::decode(body).map_err(|error| PeerError::Broken {
        peer: connection.peer().to_owned(),
        api: Api::ClusterCall.name(),
        reason: error.to_string(),
    })
}

/// The error if the controller cannot be found.
fn unreachable(controller: Option<BrokerId>, reason: String) -> PeerError {
    let id = controller.map_or_default(|controller| format!(", broker {controller}"));
    PeerError::Unreachable { peer: format!("the controller{id}"), reason }
}

/// The candidate for any broker at `address`.
pub(super) fn at(address: &Address) -> Candidate {
    Candidate { host: address.host.clone(), port: address.port, resolved: None, broker: None }
}

/// A candidate for each endpoint, at which `broker` must respond if it is given.
pub(super) fn of(
    broker: Option<BrokerId>,
    endpoints: &[Endpoint],
) -> impl Iterator<Item = Candidate> {
    let at = move |endpoint: &Endpoint| Candidate {
        host: endpoint.host.clone(),
        port: endpoint.port,
        resolved: None,
        broker,
    };
    endpoints.iter().map(at)
}

impl Debug for PeerLinks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerLinks").field("controller", &self.controller).finish_non_exhaustive()
    }
}

impl ControllerLink for PeerLinks {
    fn call(
        &self,
        call: ClusterCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ClusterReply, PeerError>> {
        Box::pin(self.call_controller(call, timeout))
    }
}

impl Probe for PeerLinks {
    fn probe(&self, endpoint: Endpoint, timeout: Duration) -> BoxFuture<'_, Probed> {
        let credentials = self.credentials();
        let deadline = Instant::now() + timeout;
        Box::pin(async move { probe(&endpoint, &credentials, deadline).await })
    }

    fn measure_loss(&self, endpoint: Endpoint, timeout: Duration) -> BoxFuture<'_, Option<u32>> {
        let deadline = Instant::now() + timeout;
        Box::pin(async move { timeout_at(deadline, measure_loss(&endpoint, deadline)).await.ok()? })
    }
}
