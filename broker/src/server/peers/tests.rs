//! Brokers call each other over real loopback sockets. Only the replies are made up.

mod errors;
mod fallback;
mod followers;
mod forming;
mod slow;
mod voters;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_auth::{Audit, Authorizer};
use thalweg_cluster::{
    CallHandler, ClusterCall, ClusterReply, ControllerCallFailure, ControllerLink, Endpoint,
    MetadataIndex, Probe, Probed, RequestId,
};
use thalweg_config::{Address, BrokerConfig, Protocol};
use thalweg_metrics::Metrics;
use thalweg_protocol::{BrokerId, ClusterId, ErrorCode};
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::transport::{PeerError, bind};
use thalweg_runtime::{SystemClock, Tasks};
use thalweg_service::api::peers::CallServer;
use tokio::runtime::Handle;
use tokio::sync::{SetOnce, mpsc};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::first_calls::ADDRESS_MAX;
use super::secret::ClusterSecret;
use super::{BrokerAccess, PeerLinks, PeerOptions, PeerSecurity};
use crate::server::capacity::connection_slots::ConnectionSlots;
use crate::server::capacity::limits::ConnectionLimits;
use crate::server::listener::accept;
use crate::server::listener_context::ListenerContext;
use crate::server::login_policy::LoginPolicy;
use crate::server::requests::RequestCounts;
use crate::server::tls::TlsAcceptor;

/// Longer than any step takes.
const TIMEOUT: Duration = Duration::from_secs(20);

struct Called {
    address: SocketAddr,
    access: Arc<BrokerAccess>,
    replies: Arc<Replies>,
    /// The incarnations of brokers that have disconnected.
    gone: mpsc::UnboundedReceiver<u64>,
    stop: DropGuard,
}

/// Responds to each call with the next reply, and to messages for a voter with the same message.
#[derive(Debug)]
struct Replies {
    next: Mutex<VecDeque<ClusterReply>>,
    gone: mpsc::UnboundedSender<u64>,
}

impl CallHandler for Replies {
    fn answer(&self, call: ClusterCall, _timeout: Duration) -> BoxFuture<'_, ClusterReply> {
        if let ClusterCall::Raft { message, .. } = call {
            if message == voters::UNANSWERED {
                return Box::pin(std::future::pending());
            }
            return Box::pin(std::future::ready(ClusterReply::Raft(message)));
        }
        match call {
            ClusterCall::DescribeController => return Box::pin(std::future::ready(done())),
            ClusterCall::FetchMetadata { .. } => {}
            _ => assert_eq!(call, a_call()),
        }
        let reply = self.next.lock().unwrap().pop_front();
        Box::pin(std::future::ready(reply.unwrap_or_else(done)))
    }

    fn disconnected(&self, incarnation: u64) -> BoxFuture<'_, ()> {
        self.gone.send(incarnation).unwrap();
        Box::pin(std::future::ready(()))
    }
}

impl Called {
    /// Listens on a free port if `port` is 0, or on the port of an earlier broker.
    fn start(id: i32, cluster: ClusterId, secret: &ClusterSecret, port: u16) -> Self {
        let called = Self::listen(id, secret, port);
        called.join(id, cluster);
        called
    }

    /// A broker that serves nobody yet.
    fn listen(id: i32, secret: &ClusterSecret, port: u16) -> Self {
        let (sender, gone) = mpsc::unbounded_channel();
        let replies = Arc::new(Replies { next: Mutex::default(), gone: sender });
        let tasks = tasks();
        let stop = CancellationToken::new();
        let runtime = Handle::current();
        let config = BrokerConfig::default();
        let metrics = Metrics::new(&config);
        let incarnation = 1_000 + u64::try_from(id).unwrap();
        let access = BrokerAccess::new(PeerSecurity::of(secret), incarnation, &metrics.connections);
        let access = Arc::new(access);
        let socket = bind(SocketAddr::from(([127, 0, 0, 1], port))).unwrap();
        let address = socket.local_addr().unwrap();
        let listener = ListenerContext {
            waiting_consumers: Arc::default(),
            name: "listener-0".into(),
            protocol: Protocol::Native,
            tls: TlsAcceptor::off(Arc::new(SystemClock::new()), Arc::clone(&metrics.security)),
            logins: LoginPolicy::new(&config, config.http_logins(), [127, 0, 0, 1].into()),
            clients: Arc::new(SetOnce::new()),
            brokers: Arc::clone(&access),
            authorizer: Arc::new(Authorizer::new(&config, Audit::capturing().0)),
            limits: Arc::new(ConnectionLimits::of(
                &config.limits,
                &metrics.connections,
                10_000,
                10,
            )),
            surplus: ConnectionSlots::new(1),
            clock: Arc::new(SystemClock::new()),
            metrics: Arc::clone(&metrics.connections),
            log_limiter: Arc::new(LogRateLimiter::default()),
            requests: Arc::new(RequestCounts::new(&metrics)),
            data: runtime.clone(),
            control: runtime.clone(),
            coordinator: runtime.clone(),
            connections: tasks.clone(),
            stop: stop.clone(),
        };
        tasks.spawn("accept", &runtime, accept(socket.into(), Arc::new(listener)));
        Self { address, access, replies, gone, stop: stop.drop_guard() }
    }

    fn join(&self, id: i32, cluster: ClusterId) {
        self.access.serve_calls(cluster, BrokerId::new(id), self.server(self.replies.clone()));
        let replicas = followers::replica_server(BrokerId::new(id), self.stop.token().clone());
        self.access.serve_replicas(cluster, BrokerId::new(id), Arc::new(replicas));
    }

    fn server(&self, handler: Arc<dyn CallHandler>) -> Arc<CallServer> {
        Arc::new(CallServer::new(handler, Handle::current(), tasks(), self.stop.token().clone()))
    }

    fn will_answer(&self, reply: ClusterReply) {
        self.replies.next.lock().unwrap().push_back(reply);
    }
}

fn tasks() -> Tasks {
    Tasks::new(|failure| panic!("{failure:?}"))
}

fn secret(text: &str) -> ClusterSecret {
    ClusterSecret::of(text.as_bytes())
}

/// Creates broker 1 of `cluster`, which looks for the controller at `addresses`.
fn caller(cluster: ClusterId, secret: &ClusterSecret, addresses: &[SocketAddr]) -> PeerLinks {
    let join = addresses
        .iter()
        .map(|address| Address { host: address.ip().to_string(), port: address.port() });
    let links = PeerLinks::new(PeerOptions {
        security: PeerSecurity::of(secret),
        incarnation: 7,
        join: join.collect(),
        control: Handle::current(),
        data: Handle::current(),
        tasks: tasks(),
    });
    links.set_identity(cluster, BrokerId::new(1));
    links
}

fn a_call() -> ClusterCall {
    let id = RequestId { broker: BrokerId::new(2), incarnation: 7, sequence: 1 };
    ClusterCall::Submit { id, request: "change".into() }
}

/// The reply if the test has prepared none.
fn done() -> ClusterReply {
    ClusterReply::Submitted { result: Ok("done".into()), index: MetadataIndex::new(1) }
}

fn refusal(message: &str) -> ClusterReply {
    ClusterReply::Failed(ControllerCallFailure {
        code: ErrorCode::InvalidRequest,
        message: message.to_owned(),
    })
}

#[tokio::test]
async fn call_reaches_handler_and_reply_comes_back() {
    let cluster = ClusterId::random();
    let secret = secret("0123456789abcdef");
    let mut called = Called::start(2, cluster, &secret, 0);
    let links = caller(cluster, &secret, &[called.address]);
    for text in ["one", "two"] {
        called.will_answer(refusal(text));
        assert_eq!(links.call(a_call(), TIMEOUT).await, Ok(refusal(text)));
    }
    drop(links);
    assert_eq!(called.gone.recv().await, Some(7), "the end of its connection is reported");
}

#[tokio::test]
async fn broker_without_cluster_may_call() {
    let none = ClusterSecret::default();
    let called = Called::start(2, ClusterId::random(), &none, 0);
    let links = caller(ClusterId::NONE, &none, &[called.address]);
    assert_eq!(links.call(a_call(), TIMEOUT).await, Ok(done()));
}

#[tokio::test]
async fn call_follows_brokers_to_the_controller() {
    let cluster = ClusterId::random();
    let secret = secret("0123456789abcdef");
    let other = Called::start(2, cluster, &secret, 0);
    let controller = Called::start(3, cluster, &secret, 0);
    other.will_answer(ClusterReply::NotController {
        controller: Some(BrokerId::new(3)),
        endpoints: vec![endpoint(controller.address)],
    });
    let links = caller(cluster, &secret, &[other.address]);
    for text in ["one", "two"] {
        controller.will_answer(refusal(text));
        assert_eq!(links.call(a_call(), TIMEOUT).await, Ok(refusal(text)));
    }
}

#[tokio::test]
async fn silent_address_does_not_hold_up_the_next() {
    let cluster = ClusterId::random();
    let none = ClusterSecret::default();
    let silent = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let called = Called::start(2, cluster, &none, 0);
    let links = caller(cluster, &none, &[silent.local_addr().unwrap(), called.address]);
    // The silent address alone could use up this timeout.
    assert_eq!(links.call(a_call(), ADDRESS_MAX).await, Ok(done()));
}

#[tokio::test]
async fn controller_that_is_gone_is_named() {
    let cluster = ClusterId::random();
    let none = ClusterSecret::default();
    let other = Called::start(2, cluster, &none, 0);
    let gone = ClusterReply::NotController {
        controller: Some(BrokerId::new(3)),
        endpoints: vec![endpoint(closed_port())],
    };
    other.will_answer(gone);
    let links = caller(cluster, &none, &[other.address]);
    let error = links.call(a_call(), TIMEOUT).await.unwrap_err();
    assert!(error.to_string().contains("the controller, broker 3"), "{error}");
    assert!(other.replies.next.lock().unwrap().is_empty(), "asked once");
}

#[tokio::test]
async fn call_finds_restarted_broker() {
    let cluster = ClusterId::random();
    let secret = secret("0123456789abcdef");
    let called = Called::start(2, cluster, &secret, 0);
    let links = caller(cluster, &secret, &[called.address]);
    assert_eq!(links.call(a_call(), TIMEOUT).await, Ok(done()));
    let at = endpoint(called.address);
    drop(called);
    while links.probe(at.clone(), TIMEOUT).await != Probed::Refused {}
    let called = Called::start(2, cluster, &secret, at.port);
    called.will_answer(refusal("back"));
    // The end of the old connection may be noticed only now.
    let found = async {
        loop {
            if let Ok(reply) = links.call(a_call(), TIMEOUT).await {
                return reply;
            }
        }
    };
    assert_eq!(tokio::time::timeout(TIMEOUT, found).await, Ok(refusal("back")));
}

#[tokio::test]
async fn probe_tells_start_from_closed_port() {
    let cluster = ClusterId::random();
    let none = ClusterSecret::default();
    let called = Called::start(2, cluster, &none, 0);
    let links = caller(cluster, &none, &[]);
    let at = endpoint(called.address);
    assert_eq!(links.probe(at, TIMEOUT).await, Probed::Incarnation(1_002));
    assert_eq!(links.probe(endpoint(closed_port()), TIMEOUT).await, Probed::Refused);
}

fn endpoint(address: SocketAddr) -> Endpoint {
    let host = address.ip().to_string();
    let port = address.port();
    Endpoint { listener: "listener-0".to_owned(), host, port }
}

/// A loopback address without a listener.
fn closed_port() -> SocketAddr {
    bind("127.0.0.1:0".parse().unwrap()).unwrap().local_addr().unwrap()
}
