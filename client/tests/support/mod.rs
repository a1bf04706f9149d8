//! A small broker in the test's process: the native protocol over loopback, an in-memory log with
//! the same sequence checks as the real one, and faults on demand.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests fail by panicking, and each test binary uses its own part"
)]

pub mod access;
pub mod chaos;
pub mod faults;
mod find;
pub mod groups;
pub mod leaders;
pub mod log;
mod serve;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use thalweg_client::{Client, TopicId};
use thalweg_harness::ClosedPort;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub use faults::{Faults, ProduceFault};
pub use log::PartitionLog;

/// The shared state of all brokers in a fake cluster.
pub struct State {
    pub topics: BTreeMap<String, FakeTopic>,
    pub brokers: Vec<SocketAddr>,
    pub faults: Faults,
    pub next_producer: i64,
    pub init_requests: usize,
    pub metadata_requests: usize,
    /// Number of batches and requests of each produce request, in order of arrival.
    pub produce_requests: Vec<Vec<(i32, i32)>>,
    pub fetch_bytes_max: Vec<u32>,
    /// Partitions and offsets of each fetch, in order of arrival.
    pub fetches: Vec<Vec<(i32, i64)>>,
    pub requests_in_flight_max: u32,
    pub frame_bytes_max: u32,
    /// Whether the brokers offer `DescribeGroups` only in the versions of release 0.5.0.
    pub is_too_old: bool,
    /// The versions of the only subject in the schema registry.
    pub schema_versions: Vec<i32>,
    pub access: access::Access,
    pub groups: groups::Groups,
    pub membership: leaders::BrokerDifferences,
    /// Runs once, between the next search by time and its response.
    pub after_search: Option<fn(&mut Self)>,
    /// Delays responses to produce requests.
    pub produce_gate: Option<Arc<tokio::sync::Semaphore>>,
    /// Delays responses to fetches, after reading their records.
    pub fetch_gate: Option<Arc<tokio::sync::Semaphore>>,
    /// Delays the last bytes of large responses and everything after them.
    pub tail_gate: Option<Arc<tokio::sync::Semaphore>>,
}

pub struct FakeTopic {
    pub id: TopicId,
    pub partitions: Vec<PartitionLog>,
}

/// A fake cluster. Its brokers share one log, and each partition has a leader.
#[derive(Clone)]
pub struct FakeCluster {
    pub state: Arc<Mutex<State>>,
    brokers: Vec<Arc<Broker>>,
    broken: Arc<AtomicBool>,
}

impl Drop for FakeCluster {
    fn drop(&mut self) {
        let is_sound = !self.broken.load(Ordering::SeqCst) || std::thread::panicking();
        assert!(is_sound, "a task of the fake broker has panicked");
    }
}

struct Broker {
    id: i32,
    port: ClosedPort,
    running: Mutex<CancellationToken>,
    paused: watch::Sender<bool>,
    pub connections: Arc<AtomicUsize>,
}

impl FakeCluster {
    pub async fn start(brokers: usize) -> Self {
        let state = State {
            topics: BTreeMap::new(),
            brokers: Vec::new(),
            faults: Faults::none(),
            next_producer: 100,
            init_requests: 0,
            metadata_requests: 0,
            produce_requests: Vec::new(),
            fetch_bytes_max: Vec::new(),
            fetches: Vec::new(),
            requests_in_flight_max: 64,
            frame_bytes_max: 64 * 1024 * 1024,
            is_too_old: false,
            schema_versions: Vec::new(),
            access: access::Access::default(),
            groups: groups::Groups::default(),
            membership: leaders::BrokerDifferences::default(),
            after_search: None,
            produce_gate: None,
            fetch_gate: None,
            tail_gate: None,
        };
        let state = Arc::new(Mutex::new(state));
        let mut cluster = Self { state, brokers: Vec::new(), broken: Arc::default() };
        for id in 0..brokers {
            let port = ClosedPort::reserve();
            let address = port.socket_address();
            let listener = TcpListener::bind(address).await.unwrap();
            let broker = Arc::new(Broker {
                id: i32::try_from(id).unwrap(),
                port,
                running: Mutex::default(),
                paused: watch::Sender::new(false),
                connections: Arc::default(),
            });
            cluster.state().brokers.push(address);
            cluster.serve(&broker, listener);
            cluster.brokers.push(broker);
        }
        cluster
    }

    /// One broker with the topic "events" of one partition.
    pub async fn start_with_events() -> Self {
        let cluster = Self::start(1).await;
        cluster.create("events", 1);
        cluster
    }

    fn serve(&self, broker: &Arc<Broker>, listener: TcpListener) {
        let token = CancellationToken::new();
        *broker.running.lock().unwrap() = token.clone();
        let server = serve::Server {
            id: broker.id,
            state: self.state.clone(),
            connections: broker.connections.clone(),
            token,
            paused: broker.paused.subscribe(),
            broken: self.broken.clone(),
        };
        server.spawn(server.clone().accept(listener));
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn create(&self, name: &str, partitions: usize) {
        let mut state = self.state();
        let brokers = state.brokers.len().max(1);
        let partitions = (0..partitions).map(|index| PartitionLog::new(index % brokers));
        let topic = FakeTopic { id: TopicId::random(), partitions: partitions.collect() };
        state.topics.insert(name.to_owned(), topic);
    }

    /// All values in a partition in order.
    pub fn values(&self, topic: &str, partition: usize) -> Vec<Vec<u8>> {
        self.state().topics[topic].partitions[partition].values()
    }

    pub fn address(&self, broker: usize) -> String {
        self.brokers[broker].port.address.clone()
    }

    pub fn connections(&self) -> usize {
        let open = |broker: &Arc<Broker>| broker.connections.load(Ordering::SeqCst);
        self.brokers.iter().map(open).sum()
    }

    /// Stops a broker like SIGKILL: all connections end, and new ones are refused.
    pub fn kill(&self, broker: usize) {
        self.brokers[broker].running.lock().unwrap().cancel();
    }

    /// Starts a broker again at the same address.
    pub async fn restart(&self, broker: usize) {
        let broker = &self.brokers[broker];
        let listener = loop {
            match TcpListener::bind(broker.port.socket_address()).await {
                Ok(listener) => break listener,
                Err(_) => tokio::task::yield_now().await,
            }
        };
        self.serve(broker, listener);
    }

    /// A client with short retry delays.
    pub fn client(&self) -> Client {
        let ms = Duration::from_millis;
        Client::builder()
            .bootstrap(self.address(0))
            .retry_backoff(ms(1), ms(10))
            .breaker(20, ms(20))
            .connect_timeout(ms(2000))
            .request_timeout(ms(5000))
            .api_timeout(ms(10_000))
            .build()
            .unwrap()
    }
}
