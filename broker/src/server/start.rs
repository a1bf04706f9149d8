//! Starts a broker in this order: listen and respond to probes of other brokers, open the log
//! directories, read the metadata, register, recover the partitions, serve clients.
//!
//! 1. `start/listening.rs` binds the sockets. Probes of other brokers are answered immediately;
//!    clients have to wait.
//! 2. `start.rs` opens the log directories (`broker/storage/src/log_dir/`: lock, identity,
//!    checkpoints, clean mark), and replays their journals
//!    (`broker/storage/src/journal/replay.rs`).
//! 3. `start/metadata.rs` opens the copy of the metadata, or sets a damaged copy aside once a
//!    controller answers. With old metadata, `start/migration.rs` waits until no earlier release
//!    answers. `start/join.rs` asks `broker/cluster/src/identity.rs` (a table) whether this broker
//!    is a voter, keeps the metadata alone, copies it, or must not start.
//! 4. If it has no cluster, `broker/cluster/src/forming.rs` (pure) decides whether it joins one, or
//!    forms one with the other brokers of its `join` list; `start/forming.rs` asks them, at every
//!    address of each name.
//! 5. A broker of a cluster announces its addresses to all that it reaches until it is registered
//!    (`peers/announcements.rs`), so that voters find each other even if all have moved. A voter
//!    gives up its vote if its disk is an older copy (`start/checks.rs`).
//! 6. The broker registers, with a new broker epoch; `broker/cluster/src/membership/joining.rs`
//!    registers it at another broker, which first checks that no earlier process with the same id
//!    still runs.
//! 7. A blank broker gets the id of the dead one that had its addresses
//!    (`broker/cluster/src/controller/registration.rs`), copies its replicas
//!    (`broker/service/src/replication/assignment/former_disks.rs`), and is ready when it has them
//!    and its vote (`start/succession.rs`).
//! 8. `broker/service/src/replication/assignment/open.rs` opens each log. After an unclean stop,
//!    the table in `broker/storage/src/recovery/decision.rs` decides what is kept: everything below
//!    the recovery point, and above it what is complete and continuous. The kept tail is written
//!    again and synced; what is truncated is set aside and reported.
//! 9. `start/parts.rs` starts the remaining components and serves clients, and
//!    `broker/cluster/src/membership/presence.rs` has the controller unfence the broker.

mod addresses;
mod checks;
mod cluster;
mod defaults;
mod directories;
mod error;
mod figures;
mod forming;
mod http;
mod join;
mod listening;
mod lost_metadata;
mod marks;
mod metadata;
mod migration;
mod parts;
mod recovery;
mod removal;
mod retirement;
mod runtimes;
mod security;
mod sockets;
mod standing;
mod succession;
mod supervision;
mod tiering;
mod topics;
mod upgrade;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use thalweg_auth::Audit;
use thalweg_cluster::{ClusterChecker, Image};
use thalweg_config::{Address, BrokerConfig};
use thalweg_partition::{
    Compactor, Decompressor, DecompressorWorker, KeyIndexer, Maintenance, PartitionTable,
    Regulator, Scrub,
};
use thalweg_problems::Readiness;
use thalweg_protocol::BrokerId;
use thalweg_runtime::Tasks;
use thalweg_service::replication::{DiskMoves, MetadataPlacement};
use thalweg_storage::fs::{FileSystem, OsFileSystem, UnsyncedFileSystem};
use tokio::runtime::Runtime;
use tokio::sync::SetOnce;
use tokio_util::sync::CancellationToken;

use super::clock_watch::ClockWatch;

use directories::{DirectoryWorkers, open_directories, run_directories, watch_directories};
pub use error::StartError;
use figures::{show_controller, show_figures};
pub use http::HttpRoutes;
use join::Joining;
pub(super) use join::Membership;
use listening::Listening;
use parts::BrokerParts;
pub use retirement::Retirement;
use supervision::supervised_threads;

/// A running broker. Dropping it stops it without draining; [`Broker::stop`] drains first.
pub struct Broker {
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) stop_delay: Duration,
    pub(super) drain_max: Duration,
    pub(super) table: Arc<PartitionTable>,
    /// `None` once the broker has stopped.
    pub(super) membership: Option<Membership>,
    pub(super) checker: Arc<ClusterChecker>,
    pub(super) clock_watch: Arc<ClockWatch>,
    pub(super) http_address: Option<SocketAddr>,
    pub(super) registry_address: Option<SocketAddr>,
    pub(super) readiness: Readiness,
    pub(super) audit: Audit,
    pub(super) stop: CancellationToken,
    /// Cancelled last: until then `/readyz` reports that the broker is stopping.
    pub(super) stop_http: CancellationToken,
    retired: Arc<SetOnce<Retirement>>,
    pub(super) connections: Tasks,
    pub(super) http_servers: Tasks,
    pub(super) assignment: Option<JoinHandle<()>>,
    pub(super) maintenance: Option<Maintenance>,
    pub(super) regulator: Option<Regulator>,
    pub(super) scrub: Option<Scrub>,
    pub(super) key_indexer: Option<KeyIndexer>,
    pub(super) workers: DirectoryWorkers,
    pub(super) decompressor: Option<DecompressorWorker>,
    pub(super) compactor: Option<Compactor>,
    pub(super) eraser: Option<JoinHandle<()>>,
    pub(super) data: Option<Runtime>,
    pub(super) coordinator: Option<Runtime>,
    pub(super) control: Option<Runtime>,
    pub(super) http: Option<Runtime>,
}

impl Broker {
    /// Starts a broker on the machine's file system. Blocks until it serves clients, which includes
    /// the recovery after a crash.
    pub fn start(config: BrokerConfig) -> Result<Self, StartError> {
        Self::start_on(&(Arc::new(OsFileSystem) as Arc<dyn FileSystem>), config)
    }

    /// Like [`Self::start`], and serves `routes` on the HTTP port if the setting `http_api` allows
    /// that.
    pub fn start_serving(config: BrokerConfig, routes: HttpRoutes<'_>) -> Result<Self, StartError> {
        Self::start_with(&(Arc::new(OsFileSystem) as Arc<dyn FileSystem>), config, Some(routes))
    }

    /// Starts a broker on `fs`.
    pub fn start_on(fs: &Arc<dyn FileSystem>, config: BrokerConfig) -> Result<Self, StartError> {
        Self::start_with(fs, config, None)
    }

    fn start_with(
        fs: &Arc<dyn FileSystem>,
        config: BrokerConfig,
        routes: Option<HttpRoutes<'_>>,
    ) -> Result<Self, StartError> {
        if config.voters.len() > 1 {
            return Err(StartError::Voters(config.voters.len()));
        }
        security::check_settings(&config)?;
        let fs: Arc<dyn FileSystem> = if config.is_temporary {
            Arc::new(UnsyncedFileSystem::new(Arc::clone(fs)))
        } else {
            Arc::clone(fs)
        };
        let (mut listening, sockets) = Listening::bind(config)?;
        let links = listening.links();
        let contexts = listening.contexts()?;
        listening.serve_http(routes, &contexts, &links)?;
        listening.accept(sockets, contexts);
        for warning in &listening.config.warnings {
            tracing::warn!("{warning}");
        }
        let cache = tiering::open_store(&listening)?;
        let (fs, open_files) = listening.retrying_file_system(&fs);
        let fs = &fs;
        let dirs = open_directories(fs, &listening.config, &open_files)?;
        let joining = Joining { fs, listening: &listening, directories: &dirs, links: &links };
        let (membership, stored) = joining.join()?;
        // A new broker has not seen the metadata before.
        security::check_mode(&listening.config, &membership.metadata.image())?;
        // The cluster may have assigned the id just now.
        let node_id = Some(membership.broker);
        // The system may have chosen the port, which the consoles of other brokers link to.
        let http = listening.config.http_address.as_ref().zip(listening.http_address);
        let http_address = http.map(|(wanted, bound)| Address::new(&wanted.host, bound.port()));
        let applied = BrokerConfig { node_id, http_address, ..(*listening.config).clone() };
        listening.config = Arc::new(applied);
        let Listening { config, clock, metrics, readiness, .. } = &listening;
        let threads = supervised_threads(metrics, readiness);
        let (directories, workers) = run_directories(&dirs, config, clock, metrics, &threads)?;
        watch_directories(&directories, readiness);
        let placement = Arc::new(MetadataPlacement(membership.metadata.clone()));
        let table = PartitionTable::new(membership.broker, directories).with_placement(placement);
        let table = Arc::new(table);
        show_figures(&table, &membership.metadata, metrics);
        let disk_moves = Arc::new(DiskMoves::new(Arc::clone(&table), membership.metadata.clone()));
        let parts = BrokerParts { listening, membership, links, table, disk_moves, threads, cache };
        Self::run(parts, stored, workers)
    }

    /// Starts the components of a registered broker, and serves clients.
    fn run(
        parts: BrokerParts,
        stored: Arc<Image>,
        workers: DirectoryWorkers,
    ) -> Result<Self, StartError> {
        let clock_watch = parts.watch_clock();
        let vitals = parts.vitals();
        let lease = parts.join_cluster(Arc::clone(&vitals));
        parts.require_current_settings(&lease);
        show_controller(&lease, &parts.listening.metrics);
        parts.follow_recoveries();
        parts.retire_if_removed();
        parts.report_succession();
        parts.report_addresses();
        parts.remember_peers();
        parts.upgrade_after_delay();
        parts.report_defaults();
        let assignment = parts.assign()?;
        parts.purge_trash();
        let coordinator = parts.coordinate(&lease);
        let followers = parts.serve_followers(coordinator.clone());
        parts.settle_restart(stored);
        parts.watch_health(vitals, &lease, &followers, &clock_watch);
        let maintenance = parts.maintain()?;
        let regulator = parts.regulate()?;
        let scrub = parts.scrub(regulator.throttles())?;
        let key_indexer = parts.index_keys(regulator.throttles())?;
        let compactor = parts.compact(regulator.throttles())?;
        let eraser = parts.erase(regulator.throttles())?;
        let (decompressor, decompressor_worker) =
            Decompressor::start(&parts.threads).map_err(StartError::Thread)?;
        let checker = parts.checker(&lease);
        parts.serve_clients(
            lease,
            Arc::clone(&checker),
            followers,
            coordinator,
            compactor.handle(),
            decompressor,
        );
        parts.create_wanted_topics();
        parts.listening.readiness.ready("start");
        let BrokerParts { listening, membership, table, .. } = parts;
        Ok(Self {
            addresses: listening.sockets.iter().map(|(_, address)| *address).collect(),
            http_address: listening.http_address,
            registry_address: listening.registry_address,
            stop_delay: listening.config.stop_delay_ms.duration(),
            drain_max: listening.config.drain_ms_max.duration(),
            table,
            membership: Some(membership),
            checker,
            clock_watch,
            readiness: listening.readiness,
            audit: listening.auth.audit.clone(),
            stop: listening.stop,
            stop_http: listening.stop_http,
            retired: listening.retired,
            connections: listening.connections,
            http_servers: listening.http_servers,
            assignment: Some(assignment),
            maintenance: Some(maintenance),
            regulator: Some(regulator),
            scrub: Some(scrub),
            key_indexer: Some(key_indexer),
            workers,
            decompressor: Some(decompressor_worker),
            compactor: Some(compactor),
            eraser: Some(eraser),
            data: Some(listening.data),
            coordinator: Some(listening.coordinator),
            control: Some(listening.control),
            http: listening.http,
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

    /// The address of the schema registry's own port.
    pub const fn registry_address(&self) -> Option<SocketAddr> {
        self.registry_address
    }

    /// This broker's id and its current view of the cluster, or `None` once it has stopped.
    pub fn cluster(&self) -> Option<(BrokerId, Arc<Image>)> {
        self.membership.as_ref().map(|membership| (membership.broker, membership.metadata.image()))
    }

    /// Calls `tell` with the reason when this broker retires. It then serves nobody; call
    /// [`Broker::stop`].
    pub fn when_retired(&self, tell: impl FnOnce(&Retirement) + Send + 'static) {
        self.watch_retirement(Box::new(tell));
    }

    /// Has no type parameter, so that the task is not compiled into each user of this package.
    fn watch_retirement(&self, tell: Box<dyn FnOnce(&Retirement) + Send>) {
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
