//! Starts a broker in this order: listen and respond to probes of other brokers, open the log directories, read the
//! metadata, register, recover the partitions, serve clients.

mod checks;
mod cluster;
mod directories;
mod error;
mod figures;
mod forming;
mod join;
mod listening;
mod marks;
mod pulse;
mod recovery;
mod removal;
mod sockets;
mod standing;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use thalweg_protocol::BrokerId;
use thalweg_storage::fs::{FileSystem, OsFileSystem};
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

use super::broker_identity::BrokerIdentity;
use super::listener_context::ClientService;
use super::peers::PeerLinks;
use crate::api::{ReadPool, Services};
use crate::base::{Readiness, Tasks};
use crate::cluster::{Heartbeats, Image};
use crate::config::BrokerConfig;
use crate::coordinator::{Coordinator, CoordinatorOptions};
use crate::metrics::Metrics;
use crate::partition::{
    Compactor, CompactorHandle, CompactorOptions, Decompressor, DecompressorWorker, Maintenance,
    MaintenanceOptions, Recompression, Scrub, ScrubOptions, Table,
};
use crate::replication::{AssignmentDriver, LeaderSessions, ReplicationOptions};

use directories::{DirectoryWorkers, open_directories, run_directories, watch_directories};
pub use error::StartError;
use figures::{show_controller, show_figures};
use join::Joining;
pub(super) use join::Membership;
use listening::Listening;
use recovery::Retirement;

/// Concurrent reads that may wait for the disk.
const READS_MAX: usize = 8;

/// A running broker. Dropping it stops it without draining; [`Broker::stop`] drains first.
pub struct Broker {
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) stop_delay: Duration,
    pub(super) drain_max: Duration,
    pub(super) table: Arc<Table>,
    /// `None` once the broker has stopped.
    pub(super) membership: Option<Membership>,
    pub(super) http_address: Option<SocketAddr>,
    pub(super) readiness: Readiness,
    pub(super) stop: CancellationToken,
    /// Cancelled last: until then `/readyz` reports that the broker is stopping.
    pub(super) stop_http: CancellationToken,
    retired: Retirement,
    pub(super) connections: Tasks,
    pub(super) assignment: Option<JoinHandle<()>>,
    pub(super) maintenance: Option<Maintenance>,
    pub(super) scrub: Option<Scrub>,
    pub(super) workers: DirectoryWorkers,
    pub(super) decompressor: Option<DecompressorWorker>,
    pub(super) compactor: Option<Compactor>,
    pub(super) data: Option<Runtime>,
    pub(super) control: Option<Runtime>,
}

impl Broker {
    /// Starts a broker on the machine's file system. Blocks until it serves clients, which includes the recovery after a
    /// crash.
    pub fn start(config: BrokerConfig) -> Result<Self, StartError> {
        Self::start_on(&(Arc::new(OsFileSystem) as Arc<dyn FileSystem>), config)
    }

    /// Starts a broker on `fs`.
    pub fn start_on(fs: &Arc<dyn FileSystem>, config: BrokerConfig) -> Result<Self, StartError> {
        if config.voters.len() > 1 {
            return Err(StartError::Voters(config.voters.len()));
        }
        let mut listening = Listening::start(config)?;
        for warning in &listening.config.warnings {
            tracing::warn!("{warning}");
        }
        let links = listening.links();
        let dirs = open_directories(fs, &listening.config)?;
        let joining = Joining { fs, listening: &listening, directories: &dirs, links: &links };
        let membership = joining.join()?;
        // The cluster may have assigned the id just now.
        let node_id = Some(membership.broker);
        listening.config =
            Arc::new(BrokerConfig { node_id, ..BrokerConfig::clone(&listening.config) });
        let Listening { config, clock, metrics, readiness, .. } = &listening;
        let threads = supervised_threads(metrics, readiness);
        let (directories, workers) = run_directories(&dirs, config, clock, metrics, &threads)?;
        watch_directories(&directories, config, readiness);
        let placement = Arc::new(membership.metadata.clone());
        let table = Table::new(membership.broker, directories).with_placement(placement);
        let table = Arc::new(table);
        show_figures(&table, &membership.metadata, metrics);
        let parts = Parts { listening, membership, links, table, threads };
        let lease = parts.join_cluster();
        show_controller(&lease, &parts.listening.metrics);
        parts.follow_recoveries();
        parts.retire_if_removed();
        let assignment = parts.assign()?;
        let followers = parts.serve_followers();
        let maintenance = parts.maintain()?;
        let scrub = parts.scrub()?;
        let compactor = parts.compact()?;
        let (decompressor, decompressor_worker) =
            Decompressor::start(&parts.threads).map_err(StartError::Thread)?;
        parts.serve_clients(lease, followers, compactor.handle(), decompressor);
        parts.listening.readiness.ready("start");
        let Parts { listening, membership, table, .. } = parts;
        Ok(Self {
            addresses: listening.sockets.iter().map(|(_, address)| *address).collect(),
            http_address: listening.http_address,
            stop_delay: listening.config.stop_delay_ms.duration(),
            drain_max: listening.config.drain_ms_max.duration(),
            table,
            membership: Some(membership),
            readiness: listening.readiness,
            stop: listening.stop,
            stop_http: listening.stop_http,
            retired: listening.retired,
            connections: listening.connections,
            assignment: Some(assignment),
            maintenance: Some(maintenance),
            scrub: Some(scrub),
            workers,
            decompressor: Some(decompressor_worker),
            compactor: Some(compactor),
            data: Some(listening.data),
            control: Some(listening.control),
        })
    }

    /// The addresses of the listeners, in the order of the configuration.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The address for metrics and health.
    pub const fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// This broker's id and its current view of the cluster, or `None` once it has stopped.
    pub fn cluster(&self) -> Option<(BrokerId, Arc<Image>)> {
        self.membership.as_ref().map(|it| (it.broker, it.metadata.image()))
    }

    /// Calls `tell` with the reason when this broker retires, because its data does not belong to the current state of its
    /// cluster. It then serves nobody; call [`Broker::stop`].
    pub fn when_retired(&self, tell: impl FnOnce(&str) + Send + 'static) {
        let retired = Arc::clone(&self.retired);
        if let Some(control) = &self.control {
            control.spawn(async move { tell(retired.wait().await) });
        }
    }

    /// The partitions that are offline, with the reasons.
    pub fn offline_partitions(&self) -> Vec<(String, String)> {
        self.table.offline()
    }
}

fn count(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Supervises tasks and counts their panics.
fn supervised(metrics: &Arc<Metrics>) -> Tasks {
    let metrics = Arc::clone(metrics);
    Tasks::new(move |_failure| metrics.broker.task_panics.increment(1))
}

/// Supervises threads and counts their panics. The broker needs all of them, so it is not ready after a panic.
fn supervised_threads(metrics: &Arc<Metrics>, readiness: &Readiness) -> Tasks {
    let (metrics, readiness) = (Arc::clone(metrics), readiness.clone());
    Tasks::new(move |failure| {
        metrics.broker.task_panics.increment(1);
        let reason = format!("it has panicked, restart the broker: {}", failure.message);
        readiness.not_ready(format!("{} thread", failure.name), reason);
    })
}

/// The parts of a broker whose log directories are open and which is registered.
struct Parts {
    listening: Listening,
    membership: Membership,
    links: Arc<PeerLinks>,
    table: Arc<Table>,
    threads: Tasks,
}

impl Parts {
    /// Opens the partitions, then starts the thread that applies changes of the metadata.
    fn assign(&self) -> Result<JoinHandle<()>, StartError> {
        let Listening { config, clock, metrics, control, data, stop, .. } = &self.listening;
        let mut assignment = AssignmentDriver::new(ReplicationOptions {
            broker: self.membership.broker,
            epoch: self.membership.epoch,
            config: Arc::clone(config),
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            clock: Arc::clone(clock),
            metrics: Arc::clone(metrics),
            leaders: Arc::<PeerLinks>::clone(&self.links),
            control: control.handle().clone(),
            data: data.handle().clone(),
            tasks: supervised(metrics),
            stop: stop.clone(),
        });
        let (handle, stop) = (control.handle().clone(), stop.clone());
        assignment.open_all(&handle);
        self.threads
            .spawn_thread("assignment", move || assignment.run(&handle, &stop))
            .map_err(StartError::Thread)
    }

    fn maintain(&self) -> Result<Maintenance, StartError> {
        let storage = &self.listening.config.storage;
        let options = MaintenanceOptions {
            checkpoint_interval: storage.checkpoint_interval_ms.duration(),
            retention_interval: storage.retention_check_interval_ms.duration(),
        };
        let (table, clock) = (Arc::clone(&self.table), Arc::clone(&self.listening.clock));
        Maintenance::start(options, table, clock, &self.threads).map_err(StartError::Thread)
    }

    fn scrub(&self) -> Result<Scrub, StartError> {
        let storage = &self.listening.config.storage;
        let options = ScrubOptions {
            bytes_per_second: storage.scrub_bytes_per_second.bytes(),
            interval: storage.scrub_interval_ms.duration(),
        };
        let (table, clock) = (Arc::clone(&self.table), Arc::clone(&self.listening.clock));
        let last_pass = self.listening.metrics.broker.scrub_last_pass.clone();
        Scrub::start(options, table, clock, last_pass, &self.threads).map_err(StartError::Thread)
    }

    fn compact(&self) -> Result<Compactor, StartError> {
        let storage = &self.listening.config.storage;
        let memory = storage.compaction_memory_max.bytes();
        let options = CompactorOptions {
            interval: storage.compaction_check_interval_ms.duration(),
            memory_bytes_max: usize::try_from(memory).unwrap_or(usize::MAX),
            bytes_per_second_max: storage.compaction_bytes_per_second_max.bytes(),
        };
        let (table, clock) = (Arc::clone(&self.table), Arc::clone(&self.listening.clock));
        let metrics = Arc::clone(&self.listening.metrics.compaction);
        Compactor::start(options, table, clock, metrics, &self.threads).map_err(StartError::Thread)
    }

    /// Starts the coordinator of the groups whose shards this broker leads.
    fn coordinate(&self) -> Coordinator {
        Coordinator::start(CoordinatorOptions {
            config: Arc::clone(&self.listening.config),
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            leaders: Arc::<PeerLinks>::clone(&self.links),
            clock: Arc::clone(&self.listening.clock),
            control: self.listening.control.handle().clone(),
            data: self.listening.data.handle().clone(),
            tasks: supervised(&self.listening.metrics),
            readiness: self.listening.readiness.clone(),
            metrics: Arc::clone(&self.listening.metrics.coordinator),
            series: Arc::clone(&self.listening.metrics.groups),
        })
    }

    /// Serves clients, including those that have connected since the broker listens.
    fn serve_clients(
        &self,
        lease: Arc<Heartbeats>,
        followers: Arc<LeaderSessions>,
        compactor: CompactorHandle,
        decompressor: Decompressor,
    ) {
        let services = Arc::new(Services {
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            lease,
            followers,
            groups: self.coordinate(),
            compactor,
            decompressor,
            recompression: Recompression::default(),
            reads: ReadPool::new(READS_MAX, self.listening.metrics.broker.cold_reads.clone()),
            clients: Arc::clone(&self.listening.metrics.connections.clients),
            config: Arc::clone(&self.listening.config),
            clock: Arc::clone(&self.listening.clock),
            stop: self.listening.stop.clone(),
        });
        let identity = BrokerIdentity {
            cluster: self.membership.cluster,
            broker: self.listening.config.broker_id(),
            broker_epoch: self.membership.epoch,
        };
        let served = self.listening.clients.set(ClientService { identity, services });
        assert!(served.is_ok(), "the broker starts to serve clients once");
    }
}
