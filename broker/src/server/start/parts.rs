//! The last stage of a start: runs the components of a registered broker, and serves clients.
//!
//! Most methods build the options of one component and start it; `start.rs` calls them in order. A
//! parameter `lease` is this broker's heartbeats, which show whether the controller still confirms
//! it.

use std::sync::Arc;
use std::thread::JoinHandle;

use thalweg_cluster::{ClusterChecker, Downtimes, Heartbeats, Image, ImageWatches, Rules};
use thalweg_partition::{
    Compactor, CompactorHandle, CompactorOptions, Decompressor, Follower, KeyIndexer,
    KeyIndexerOptions, Maintenance, MaintenanceOptions, PartitionTable, Recompression, Regulator,
    Scrub, ScrubOptions, Throttles,
};
use thalweg_runtime::log_levels::ProcessLog;
use thalweg_runtime::{ReadPool, Tasks};
use thalweg_service::api::cluster::own_problems::own_problems;
use thalweg_service::api::registry::{SchemaLister, load_when_leading};
use thalweg_service::api::validation::{Validator, keep_schemas_known};
use thalweg_service::api::{ClientTable, Pacer, SearchPool, Services};
use thalweg_service::coordinator::{Coordinator, CoordinatorOptions, SchemaRegistry};
use thalweg_service::queues::{QueueOptions, Queues};
use thalweg_service::replication::{
    AfterRestart, AssignmentDriver, DiskMover, DiskMoves, Eraser, FolderThread, LeaderSessions,
    Purger, ReplicationOptions, Witnesses,
};
use thalweg_tiering::Cache;

use super::addresses::report_problems;
use super::error::StartError;
use super::join::Membership;
use super::listening::Listening;
use super::supervision::supervised;
use crate::frontend::ShareSessions;
use crate::server::clock_watch::{ClockWatch, ClockWatchOptions};
use crate::server::health::{
    Monitor, StopDriver, UsageReporter, Vitals, forecast_space, measure_delay,
};
use crate::server::listener_context::{BrokerIdentity, ClientService};
use crate::server::peers::PeerLinks;

/// Concurrent reads that keep one disk busy.
const READS_PER_DISK: usize = 8;

/// Concurrent reads that keep one core busy: old records are verified even if they are in memory.
const READS_PER_CORE: usize = 2;

/// Leaves half of the runtime's blocking threads to other work.
const READS_MAX: usize = 256;

/// The parts of a broker whose log directories are open and which is registered.
pub(super) struct BrokerParts {
    pub(super) listening: Listening,
    pub(super) membership: Membership,
    pub(super) links: Arc<PeerLinks>,
    pub(super) table: Arc<PartitionTable>,
    pub(super) disk_moves: Arc<DiskMoves>,
    pub(super) threads: Tasks,
    /// The store with its cache; `None` without `tiering.url`.
    pub(super) cache: Option<Cache>,
}

impl BrokerParts {
    /// Runs a task on the control runtime, and cancels it when the broker stops.
    pub(super) fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = self.listening.stop.clone();
        self.spawn_to_end(name, async move {
            stop.run_until_cancelled(task).await;
        });
    }

    /// Like [`Self::spawn`], for a task whose steps grow with topics, records or clients.
    pub(super) fn spawn_on_coordinator(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let Listening { metrics, coordinator, stop, .. } = &self.listening;
        let task = stop.clone().run_until_cancelled_owned(task);
        supervised(metrics).spawn(name, coordinator.handle(), async { task.await.unwrap_or(()) });
    }

    /// Runs a task that ends by itself when the broker stops.
    pub(super) fn spawn_to_end(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        supervised(&self.listening.metrics).spawn(name, self.listening.control.handle(), task);
    }

    /// Makes all removals of records wait for the controller's confirmation of the settings.
    pub(super) fn require_current_settings(&self, lease: &Arc<Heartbeats>) {
        // The heartbeats hold the table.
        let lease = Arc::downgrade(lease);
        let check = move || lease.upgrade().is_some_and(|lease| lease.has_current_settings());
        self.table.check_settings_by(check);
    }

    /// Opens the partitions, then starts the thread that applies changes of the metadata, and the
    /// thread that moves replicas between disks. The first ends after the second.
    pub(super) fn assign(&self) -> Result<JoinHandle<()>, StartError> {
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
        self.keep_connected();
        let handle = control.handle().clone();
        let stop = stop.clone();
        assignment.open_all(&handle);
        let folders = FolderThread::start(&self.threads).map_err(StartError::Thread)?;
        let (copies, ready_copies) = tokio::sync::mpsc::channel(1);
        let mover = DiskMover {
            moves: Arc::clone(&self.disk_moves),
            config: Arc::clone(config),
            clock: Arc::clone(clock),
            copies,
            runtime: handle.clone(),
            stop: stop.clone(),
        };
        let mover = self.threads.spawn_thread("disk moves", move || mover.run());
        let mover = mover.map_err(StartError::Thread)?;
        let run = move || {
            assignment.run(folders, ready_copies, &handle, &stop);
            // A panic of the thread was counted and logged already.
            drop(mover.join());
        };
        self.threads.spawn_thread("assignment", run).map_err(StartError::Thread)
    }

    fn keep_connected(&self) {
        let links = Arc::clone(&self.links);
        self.spawn("voter connections", async move { links.keep_connected().await });
    }

    pub(super) fn report_addresses(&self) {
        let metadata = self.membership.metadata.clone();
        let readiness = self.listening.readiness.clone();
        self.spawn("addresses", report_problems(metadata, self.membership.broker, readiness));
    }

    /// Called when the logs are open. Asks the controller for what the replicas need after a
    /// restart. `stored` is the metadata that this start found on the disk.
    pub(super) fn settle_restart(&self, stored: Arc<Image>) {
        let table = Arc::clone(&self.table);
        let clock = Arc::clone(&self.listening.clock);
        let requests = AfterRestart::new(self.membership.epoch, table, stored, clock.now());
        self.spawn("after restart", requests.run(self.membership.metadata.clone(), clock));
    }

    pub(super) fn purge_trash(&self) {
        let purger = self.purger();
        let service = Arc::clone(&self.membership.service);
        self.spawn_on_coordinator(
            "trash",
            async move { purger.run(|| service.is_controller()).await },
        );
    }

    fn purger(&self) -> Purger {
        Purger {
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            clock: Arc::clone(&self.listening.clock),
            metrics: Arc::clone(&self.listening.metrics),
            audit: self.listening.auth.audit.clone(),
            rules: Arc::new(Rules::of(&self.listening.config)),
        }
    }

    pub(super) fn maintain(&self) -> Result<Maintenance, StartError> {
        let storage = &self.listening.config.storage;
        let options = MaintenanceOptions {
            checkpoint_interval: storage.checkpoint_interval_ms.duration(),
            retention_interval: storage.retention_check_interval_ms.duration(),
        };
        if self.cache.is_some() {
            self.table.require_object_checks();
        }
        Maintenance::start(options, &self.table, &self.listening.clock, &self.threads)
            .map_err(StartError::Thread)
    }

    pub(super) fn regulate(&self) -> Result<Regulator, StartError> {
        let Listening { config, clock, metrics, readiness, .. } = &self.listening;
        let table = Arc::clone(&self.table);
        let clock = Arc::clone(clock);
        Regulator::start(&config.storage, table, clock, metrics, readiness.clone(), &self.threads)
            .map_err(StartError::Thread)
    }

    pub(super) fn scrub(&self, throttles: &Throttles) -> Result<Scrub, StartError> {
        let storage = &self.listening.config.storage;
        let options = ScrubOptions {
            throttle: Arc::clone(&throttles.scrub),
            interval: storage.scrub_interval_ms.duration(),
        };
        let table = Arc::clone(&self.table);
        let clock = Arc::clone(&self.listening.clock);
        let last_pass = self.listening.metrics.broker.scrub_last_pass.clone();
        let witnesses = Witnesses {
            me: Follower { broker: self.membership.broker, epoch: self.membership.epoch },
            leaders: Arc::<PeerLinks>::clone(&self.links),
            metadata: self.membership.metadata.clone(),
            runtime: self.listening.data.handle().clone(),
            stop: self.listening.stop.clone(),
        };
        let ask = Box::new(move |topic_partition, from| witnesses.ask(topic_partition, from));
        Scrub::start(options, table, clock, ask, last_pass, &self.threads)
            .map_err(StartError::Thread)
    }

    pub(super) fn index_keys(&self, throttles: &Throttles) -> Result<KeyIndexer, StartError> {
        let storage = &self.listening.config.storage;
        let options = KeyIndexerOptions {
            throttle: Arc::clone(&throttles.key_index),
            interval: storage.key_index_interval_ms.duration(),
        };
        let table = Arc::clone(&self.table);
        let clock = Arc::clone(&self.listening.clock);
        KeyIndexer::start(options, table, clock, &self.threads).map_err(StartError::Thread)
    }

    pub(super) fn compact(&self, throttles: &Throttles) -> Result<Compactor, StartError> {
        let storage = &self.listening.config.storage;
        let memory = storage.compaction_memory_max.bytes();
        let options = CompactorOptions {
            interval: storage.compaction_check_interval_ms.duration(),
            memory_bytes_max: usize::try_from(memory).unwrap_or(usize::MAX),
            cores: self.listening.data.handle().metrics().num_workers(),
        };
        let throttle = Arc::clone(&throttles.compaction);
        let table = Arc::clone(&self.table);
        let clock = Arc::clone(&self.listening.clock);
        let metrics = Arc::clone(&self.listening.metrics.compaction);
        Compactor::start(options, throttle, table, clock, metrics, &self.threads)
            .map_err(StartError::Thread)
    }

    /// Starts the thread that erases records. It shares the rate of compaction.
    pub(super) fn erase(&self, throttles: &Throttles) -> Result<JoinHandle<()>, StartError> {
        let Listening { clock, metrics, data, stop, .. } = &self.listening;
        let eraser =
            Eraser::new(Arc::clone(&self.table), Arc::clone(clock), Arc::clone(&metrics.erasure));
        let metadata = self.membership.metadata.clone();
        let throttle = Arc::clone(&throttles.compaction);
        let runtime = data.handle().clone();
        let stop = stop.clone();
        let run = move || eraser.run(&metadata, &throttle, &runtime, &stop);
        self.threads.spawn_thread("erasure", run).map_err(StartError::Thread)
    }

    /// Starts the coordinator of the groups and transactions whose shards this broker leads.
    pub(super) fn coordinate(&self, lease: &Arc<Heartbeats>) -> Coordinator {
        Coordinator::start(CoordinatorOptions {
            cache: self.cache.clone(),
            config: Arc::clone(&self.listening.config),
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            lease: Some(Arc::clone(lease)),
            leaders: Arc::<PeerLinks>::clone(&self.links),
            peers: Arc::<PeerLinks>::clone(&self.links),
            clock: Arc::clone(&self.listening.clock),
            runtime: self.listening.coordinator.handle().clone(),
            data: self.listening.data.handle().clone(),
            tasks: supervised(&self.listening.metrics),
            readiness: self.listening.readiness.clone(),
            metrics: Arc::clone(&self.listening.metrics.coordinator),
            series: Arc::clone(&self.listening.metrics.groups),
        })
    }

    fn run_queues(
        &self,
        coordinator: &Coordinator,
        lease: &Arc<Heartbeats>,
        reads: &ReadPool,
        watches: &Arc<ImageWatches>,
    ) -> Queues {
        let options = QueueOptions {
            config: Arc::clone(&self.listening.config),
            table: Arc::clone(&self.table),
            cache: self.cache.clone(),
            reads: reads.clone(),
            metadata: self.membership.metadata.clone(),
            watches: Arc::clone(watches),
            lease: Arc::clone(lease),
            clock: Arc::clone(&self.listening.clock),
            data: self.listening.data.handle().clone(),
            tasks: supervised(&self.listening.metrics),
            metrics: Arc::clone(&self.listening.metrics.coordinator),
        };
        Queues::start(options, coordinator)
    }

    pub(super) fn checker(&self, lease: &Arc<Heartbeats>) -> Arc<ClusterChecker> {
        Arc::new(ClusterChecker::new(Arc::clone(&self.membership.service), Arc::clone(lease)))
    }

    /// Notes from now on since when brokers are fenced.
    fn follow_downtimes(&self) -> Arc<Downtimes> {
        let downtimes = Arc::new(Downtimes::default());
        let noting = Arc::clone(&downtimes);
        let images = self.membership.metadata.subscribe();
        let clock = Arc::clone(&self.listening.clock);
        self.spawn("downtimes", async move { noting.follow(images, &*clock).await });
        downtimes
    }

    fn follow_images(&self) -> Arc<ImageWatches> {
        let watches = Arc::new(ImageWatches::default());
        let follow = Arc::clone(&watches).follow(self.membership.metadata.subscribe());
        self.spawn_on_coordinator("watches of the metadata", follow);
        watches
    }

    fn end_log_levels(&self) {
        if let Some(log) = ProcessLog::get() {
            self.spawn("end of temporary log levels", log.run());
        }
    }

    /// Serves clients, including those that have connected since the broker listens.
    pub(super) fn serve_clients(
        &self,
        lease: Arc<Heartbeats>,
        checker: Arc<ClusterChecker>,
        followers: Arc<LeaderSessions>,
        coordinator: Coordinator,
        compactor: CompactorHandle,
        decompressor: Decompressor,
    ) {
        let cores = self.listening.data.handle().metrics().num_workers();
        let pool_size = read_pool_size(cores, self.table.directories().len());
        let reads = ReadPool::new(pool_size, self.listening.metrics.broker.cold_reads.clone());
        let registry = Arc::new(SchemaRegistry::new(
            reads.clone(),
            Arc::clone(&self.listening.metrics.schemas),
            Arc::clone(&self.listening.clock),
            supervised(&self.listening.metrics),
            self.listening.stop.clone(),
        ));
        let watches = self.follow_images();
        let queues = self.run_queues(&coordinator, &lease, &reads, &watches);
        let services = Arc::new(Services {
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            lease,
            checker,
            downtimes: self.follow_downtimes(),
            followers,
            queues,
            watches,
            groups: coordinator,
            tiering: self.tier(Arc::clone(&registry)),
            registry,
            validator: Validator::new(
                Arc::clone(&self.listening.metrics.schemas),
                Arc::clone(&self.listening.clock),
            ),
            compactor,
            purger: self.purger(),
            disk_moves: Arc::clone(&self.disk_moves),
            namesake_readers: Arc::default(),
            decompressor,
            recompression: Recompression::default(),
            pacer: Pacer::new(
                self.listening.config.limits.round_interval_ms_max.duration(),
                supervised(&self.listening.metrics),
                self.listening.metrics.broker.paced_requests.clone(),
            ),
            reads,
            cache: self.cache.clone(),
            searches: SearchPool::new(Arc::clone(&self.listening.metrics.search)),
            clients: Arc::clone(&self.listening.metrics.connections.clients),
            metrics: Arc::clone(&self.listening.metrics),
            readiness: self.listening.readiness.clone(),
            client_table: Arc::new(ClientTable::new(
                Arc::clone(&self.listening.metrics.users),
                Arc::clone(&self.listening.clock),
            )),
            auth: Arc::clone(&self.listening.auth),
            config: Arc::clone(&self.listening.config),
            clock: Arc::clone(&self.listening.clock),
            guarded_clock: Arc::clone(&self.listening.guarded_clock),
            stop: self.listening.stop.clone(),
        });
        self.serve_schemas(&services);
        self.end_log_levels();
        // The services own the checker, which must not keep them alive in turn.
        let weak = Arc::downgrade(&services);
        services.checker.answer_with(move || Some(own_problems(&*weak.upgrade()?)));
        let identity = BrokerIdentity {
            cluster: self.membership.cluster,
            broker: self.listening.config.broker_id(),
            broker_epoch: self.membership.epoch,
        };
        let gate = Arc::clone(&self.listening.gate);
        let share_sessions = ShareSessions::new(Arc::clone(&self.listening.clock));
        let clients = ClientService { identity, services, gate, share_sessions };
        let served = self.listening.clients.set(clients);
        assert!(served.is_ok(), "the broker starts to serve clients once");
    }

    fn serve_schemas(&self, services: &Arc<Services>) {
        self.spawn_on_coordinator(
            "schema registry's load",
            load_when_leading(Arc::clone(services)),
        );
        services.groups.calls().list_schemas_with(Box::new(SchemaLister(Arc::downgrade(services))));
        self.spawn_on_coordinator(
            "schemas of validated topics",
            keep_schemas_known(Arc::clone(services)),
        );
    }

    pub(super) fn vitals(&self) -> Arc<Vitals> {
        let data = self.listening.data.handle().clone();
        let clock = Arc::clone(&self.listening.clock);
        Arc::new(Vitals::new(Arc::clone(&self.table), data, clock))
    }

    /// Compares the clock once before the logs are opened, because their recovery and their first
    /// appends need the time.
    pub(super) fn watch_clock(&self) -> Arc<ClockWatch> {
        let Self { listening, membership, table, .. } = self;
        let watch = Arc::new(ClockWatch::open(ClockWatchOptions {
            broker: membership.broker,
            clock: Arc::clone(&listening.guarded_clock),
            service: Arc::clone(&membership.service),
            dirs: table.directories().iter().map(|it| Arc::clone(it.dir())).collect(),
            readiness: listening.readiness.clone(),
            metrics: Arc::clone(&listening.metrics.health),
        }));
        listening.control.block_on(watch.compare());
        watch.save();
        self.spawn("clock", Arc::clone(&watch).run());
        watch
    }

    pub(super) fn watch_health(
        &self,
        vitals: Arc<Vitals>,
        heartbeats: &Arc<Heartbeats>,
        followers: &Arc<LeaderSessions>,
        clock_watch: &Arc<ClockWatch>,
    ) {
        let Self { listening, membership, table, .. } = self;
        let monitor = Monitor {
            vitals,
            metadata: membership.metadata.clone(),
            heartbeats: Arc::clone(heartbeats),
            service: Arc::clone(&membership.service),
            followers: Arc::clone(followers),
            gate: Arc::clone(&listening.gate),
            readiness: listening.readiness.clone(),
            metrics: Arc::clone(&listening.metrics.health),
            clock: Arc::clone(&listening.clock),
            session_max: listening.config.broker_session_timeout_ms.duration(),
        };
        let usage = UsageReporter {
            incarnation: listening.brokers.incarnation(),
            table: Arc::clone(table),
            metadata: membership.metadata.clone(),
            service: Arc::clone(&membership.service),
            controller: Arc::clone(&membership.controller),
            clock_watch: Arc::clone(clock_watch),
            clock: Arc::clone(&listening.clock),
        };
        let stops = StopDriver {
            table: Arc::clone(table),
            metadata: membership.metadata.clone(),
            epoch: membership.epoch,
            clock: Arc::clone(&listening.clock),
        };
        self.spawn_on_coordinator("stops", async move { stops.run().await });
        self.spawn("health", async move {
            tokio::join!(monitor.run(), usage.run());
        });
        self.spawn("delay of control", measure_delay(Arc::clone(&listening.metrics.health)));
        let table = Arc::clone(table);
        let metadata = membership.metadata.clone();
        let clock = Arc::clone(&listening.clock);
        let forecasts = async move { forecast_space(&table, &metadata, &*clock).await };
        self.spawn_on_coordinator("forecasts", forecasts);
    }
}

/// The number of concurrent reads of old records.
fn read_pool_size(cores: usize, disks: usize) -> usize {
    (cores * READS_PER_CORE).max(disks * READS_PER_DISK).min(READS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_pool_follows_cores_and_disks() {
        let machines = [(2, 1), (32, 1), (4, 12), (192, 60)];
        assert_eq!(machines.map(|(cores, disks)| read_pool_size(cores, disks)), [8, 64, 96, 256]);
    }
}
