//! One broker process: handles messages, and polls its parts for work that is due.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_cluster::{
    BalanceReport, ClusterCall, ClusterReply, ControllerCore, ControllerRequest,
    ControllerResponse, Endpoint, EntryId, FailingDirectories, FileMetadataLog,
    FileMetadataLogOptions, Heartbeat, Image, METADATA_VERSION, MetadataError, MetadataIndex,
    OFFSETS_TOPIC, Observer, Probed, RegisteredDirectory, Registering, Registration, Replies,
    Rules, StartRaise, Unfencing,
};
use thalweg_config::BrokerConfig;
use thalweg_metrics::Metrics;
use thalweg_partition::Follower;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, ErrorCode, TimestampMs, TopicId, TopicPartition,
};
use thalweg_queues::QueueLimits;
use thalweg_runtime::{Clock, GuardedClock, ManualClock, Monotonic};
use thalweg_service::replication::{AfterRestart, failing_directories, isr_changes, measure_usage};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{DirectoryOwner, LogDir, LogDirOptions, OpenFiles, RecentBudget};

use super::balancing::Balancing;
use super::calls::{CallEnding, Calls};
use super::controller::{Controller, Host};
use super::coordinator::Surroundings;
use super::healer::heal;
use super::membership::SimulatedMembership;
use super::peers::Peers;
use super::purging::PurgeDecision;
use super::replicas::Replicas;
use super::shard::ImageTopics;
use super::stale_reply::take_stale_for_refused;
use super::submissions::{RequestPurpose, Submissions};
use super::tiering::{self, TieringDriver};
use crate::clocks::ClockWatch;
use crate::defects::DriverDefect;
use crate::history::History;
use crate::machine::{DiskSpeed, Machine, broker_of, node_of};
use crate::messages::{Address, ClientRequest, ClientResponse, Message, Node, Outgoing};
use crate::moves::ImageChange;
use crate::quorum::{QuorumHandle, QuorumLog};
use crate::tiering::StoreAccess;
use crate::totals::SimulationTotals;

/// The cluster id of all brokers.
const CLUSTER: ClusterId = ClusterId::from_bytes([7; 16]);

/// Small, so that brokers that were down for a while fetch a snapshot.
const SNAPSHOT_LOG_BYTES: u64 = 8 * 1024;

/// A write that takes longer than this counts as a problem of the disk.
const HANGS_AFTER: Duration = Duration::from_secs(2);

/// The resources of a process while it handles one event.
pub struct ProcessContext<'a> {
    pub me: Node,
    /// The true time.
    pub now: Duration,
    pub rng: &'a mut Rng,
    /// The result of probing each machine.
    pub ports: &'a [Probed],
    pub disk: &'a SimDisk,
    pub speed: DiskSpeed,
    /// For how long the disk has blocked all writes; `None` if it does not.
    pub blocked_for: Option<Duration>,
    /// Whether the network has delivered a message twice, which no real connection does.
    pub has_duplicates: bool,
    pub has_transactions: bool,
    /// The time between two reservations of producer ids.
    pub reservation_interval: Duration,
    /// `None` in a history without a queue.
    pub queue_limits: Option<QueueLimits>,
    /// `None` in a history without tiered topics.
    pub tiering: Option<&'a StoreAccess>,
    /// The topics that no full disk may purge; `None` in a history without the trash.
    pub spared_topics: Option<&'a BTreeSet<TopicId>>,
    pub driver_defect: Option<DriverDefect>,
    pub history: &'a mut History,
    pub totals: &'a mut SimulationTotals,
    pub outbox: &'a mut Vec<Outgoing>,
}

impl ProcessContext<'_> {
    pub fn send(&mut self, outgoing: Outgoing) {
        self.outbox.push(outgoing);
    }

    pub fn log(&mut self, what: impl FnOnce() -> String) {
        self.history.log(self.me, what);
    }

    pub fn probe(&self, broker: BrokerId) -> Probed {
        let Node::Broker(index) = node_of(broker) else { return Probed::Silent };
        self.ports[index]
    }
}

pub struct Process {
    pub address: Address,
    pub core: ControllerCore,
    pub replicas: Option<Replicas>,
    pub machine_clock: Arc<ManualClock>,
    pub clock: Arc<GuardedClock>,
    pub clock_watch: ClockWatch,
    pub(super) broker: BrokerId,
    incarnation: u64,
    dir: Arc<LogDir>,
    /// Identifies this start in the log directory and to the controller.
    pub mark: u64,
    /// The true time at which it last did the work that was due.
    pub ran_at: Duration,
    /// `None` once it was handed to `membership`.
    registration: Option<Registration>,
    registered_before_recovery: bool,
    pub(super) driver_defect: Option<DriverDefect>,
    config: Arc<BrokerConfig>,
    metrics: Arc<Metrics>,
    calls: Calls,
    pub(super) quorum: QuorumHandle,
    /// The broker to which calls to the controller are sent.
    pub(super) controller_id: BrokerId,
    /// Only on the broker that runs the controller.
    pub(super) controller: Option<Controller>,
    /// The controller of the last time, if a planted defect uses its sessions again.
    pub(super) former: Option<Controller>,
    /// `None` in histories without moves.
    balancing: Option<Balancing>,
    /// `None` until the cluster uses a store.
    pub tiering: Option<TieringDriver>,
    pub membership: SimulatedMembership,
    pub(super) submissions: Submissions,
    pub(super) next_reservation: Monotonic,
    pub(super) next_purge: Monotonic,
    /// The decision that the checks have not taken yet.
    pub purge_decision: Option<PurgeDecision>,
    unfencing: Unfencing,
    unfence_at: Monotonic,
    /// The metadata that this start found on the disk.
    stored: Arc<Image>,
    /// `None` until the broker was unfenced.
    after_restart: Option<AfterRestart>,
}

impl Process {
    /// Opens the log directory and metadata log on the machine's disk. Fails if the disk does.
    pub fn start(machine: &Machine, wall: TimestampMs, rng: &mut Rng) -> Result<Self, String> {
        let broker = broker_of(machine.index);
        let address = Address { node: Node::Broker(machine.index), start: machine.starts };
        let incarnation = machine.incarnation();
        let fs: Arc<dyn FileSystem> = Arc::new(machine.disk.clone());
        let free_bytes_min = rng.choice([0, 50_000]).unwrap();
        let options =
            LogDirOptions { free_bytes_min, reserve_bytes: 0, open_files: OpenFiles::new(64) };
        let owner = DirectoryOwner { node: broker, cluster: Some(CLUSTER) };
        let dir = LogDir::open(Arc::clone(&fs), Path::new("/data"), &owner, options)
            .map_err(|error| error.to_string())?;
        dir.allow_recent_batches(&RecentBudget::new(20_000));
        let mark = dir.add_mark(rng.u64(..)).map_err(|error| error.to_string())?;
        let folder = PathBuf::from("/data/metadata");
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: SNAPSHOT_LOG_BYTES };
        let log = FileMetadataLog::open(fs, options).map_err(|error| error.to_string())?;
        let quorum = machine.quorum.clone();
        let log = QuorumLog::new(log, quorum.clone());
        let mut ids = rng.fork();
        let rules = Rules { has_store: machine.tiering.is_some(), ..Rules::default() };
        let mut core = ControllerCore::new(log, rules, move || ids.u128(..));
        let machine_clock = Arc::new(ManualClock::new(wall));
        let clock = Arc::new(GuardedClock::new(Arc::clone(&machine_clock) as _));
        if let Some(stored) = &machine.stored_clock {
            clock.restore(stored);
        }
        let is_formed = quorum.is_formed();
        let is_controller = broker == machine.controller && !is_formed;
        let is_observer = !is_controller && !quorum.is_voter();
        let new_controller = || Controller::new(quorum.clone(), core.last(), clock.now());
        let controller = is_controller.then(new_controller);
        let known_controller = Some(core.image().controller()).filter(|it| *it != BrokerId::NONE);
        let observer = is_observer.then(|| Observer::new(core.take_over(None).unwrap()));
        let mut process = Self {
            address,
            membership: SimulatedMembership::new(observer),
            registration: Some(registration(machine, &dir)),
            controller,
            former: None,
            balancing: machine.has_balancer.then(Balancing::default),
            tiering: None,
            stored: core.image(),
            after_restart: None,
            registered_before_recovery: false,
            quorum,
            core,
            replicas: None,
            machine_clock,
            clock,
            clock_watch: ClockWatch::default(),
            broker,
            incarnation,
            dir,
            mark,
            ran_at: Duration::ZERO,
            driver_defect: machine.driver_defect,
            config: Arc::clone(&machine.config),
            metrics: Arc::clone(&machine.metrics),
            calls: Calls::default(),
            controller_id: known_controller.filter(|_| is_formed).unwrap_or(machine.controller),
            submissions: Submissions::new(broker, incarnation),
            next_reservation: Monotonic::ZERO,
            next_purge: Monotonic::ZERO,
            purge_decision: None,
            unfencing: Unfencing::default(),
            unfence_at: Monotonic::ZERO,
        };
        if let Some(registration) = process.registration.take_if(|_| is_controller) {
            process.change(&ControllerRequest::Register { registration })?;
        }
        Ok(process)
    }

    /// Changes the metadata; only on the broker that runs the controller.
    pub fn change(&mut self, request: &ControllerRequest) -> Result<ControllerResponse, String> {
        let (controller, mut host) = self.controller().ok_or("not the controller")?;
        controller.execute(&mut host, None, request).map_err(|error| error.to_string())
    }

    fn controller(&mut self) -> Option<(&mut Controller, Host<'_>)> {
        let Self { controller, core, clock, submissions, incarnation, .. } = self;
        Some((controller.as_mut()?, Host { core, clock, submissions, incarnation: *incarnation }))
    }

    /// Sends calls to another controller from now on, because the cluster was recovered.
    pub fn refer_to(&mut self, controller: BrokerId) {
        self.controller_id = controller;
        self.registered_before_recovery =
            self.registration.is_none() && self.membership.registering.is_none();
    }

    /// The metadata entries committed by this start, or by the quorum, since the last call.
    pub fn take_committed(&mut self) -> Vec<EntryId> {
        let mut committed = self.quorum.lock().commits.take();
        committed.extend(self.controller.iter_mut().flat_map(Controller::take_committed));
        committed
    }

    /// The effects of the requests that this controller has executed since the last call.
    pub fn take_changes(&mut self) -> Vec<ImageChange> {
        self.controller.as_mut().map_or_default(|it| std::mem::take(&mut it.changes))
    }

    /// The state of the balancer, if it runs here.
    pub fn balance_report(&self) -> Option<&BalanceReport> {
        self.balancing.as_ref()?.report()
    }

    pub fn is_controller(&self) -> bool {
        self.controller.is_some()
    }

    /// Whether the metadata here is current enough for reads that must not be outdated.
    pub fn has_current_metadata(&self, now: Monotonic) -> bool {
        let Some(replicas) = &self.replicas else { return false };
        let applied = MetadataIndex::new(*replicas.table.watch_image_applied().borrow());
        self.membership.lease.is_current(self.core.last().index, applied, now)
    }

    /// Whether the leader here would accept a write with `acks=1`.
    pub fn may_write_alone(&self, topic_partition: TopicPartition, now: Monotonic) -> bool {
        let is_current = self.has_current_metadata(now);
        let replicas = self.replicas.as_ref();
        replicas
            .is_some_and(|it| it.serving.sessions.may_write_alone(topic_partition, is_current, now))
    }

    /// Whether this start stays fenced, because another start has replaced it or a recovery has
    /// lost its registration.
    pub fn is_stranded(&self) -> bool {
        let has_registered = self.replicas.is_some() || self.registered_before_recovery;
        has_registered && self.registered(&self.core.image()).is_none()
    }

    /// Whether a leader on this broker waits for the controller to change an ISR.
    pub fn changes_isr(&self) -> bool {
        self.submissions.is_under_way(|it| matches!(it, RequestPurpose::ChangeIsr(_)))
    }

    /// Tries to repair each damaged log, and to copy past the damage in the logs of leaders.
    pub fn heal(&mut self, peers: &Peers, totals: &mut SimulationTotals) {
        let Some(replicas) = &mut self.replicas else { return };
        for election in heal(replicas, &self.core.image(), peers, &self.clock, totals) {
            self.submit(RequestPurpose::HandOver, &election);
        }
    }

    /// Runs a round of the eraser. Returns whether it has rewritten a segment.
    pub fn erase(&mut self) -> bool {
        let is_confirming = self.submissions.is_under_way(|it| *it == RequestPurpose::Erasure);
        let Some(replicas) = self.replicas.as_mut().filter(|_| !is_confirming) else {
            return false;
        };
        let round = replicas.eraser.round(&self.core.image(), &mut |_| true);
        if !round.confirmations.is_empty() {
            let request = ControllerRequest::ConfirmErasures { confirmations: round.confirmations };
            self.submit(RequestPurpose::Erasure, &request);
        }
        round.has_rewritten
    }

    /// Asks the controller for the log start of a deletion.
    pub fn raise_start(&mut self, raise: StartRaise) {
        self.submit(RequestPurpose::Heads, &ControllerRequest::RaiseStarts { raises: vec![raise] });
    }

    /// Closes all logs, so that the next start has nothing to recover.
    pub fn close(&self) {
        if let Some(Replicas { table, .. }) = &self.replicas {
            table.close(&table.directories()[0], 1);
        }
    }

    /// The epoch of this start, once the local metadata image includes its registration.
    pub fn registered(&self, image: &Image) -> Option<BrokerEpoch> {
        let known = image.broker(self.broker)?;
        (known.incarnation == self.incarnation).then_some(known.epoch)
    }

    /// The facts that the coordinator needs; `None` while there are no shards or no replicas.
    fn surroundings(&self) -> Option<Surroundings> {
        let image = self.core.image();
        let now = self.clock.now();
        image.topic_named(OFFSETS_TOPIC).or_else(|| image.topic_named(SCHEMAS_TOPIC))?;
        Some(Surroundings {
            table: Arc::clone(&self.replicas.as_ref()?.table),
            metadata_confirmed: self.membership.lease.confirmed(image.index()),
            topics: ImageTopics(image),
            now,
            wall: self.clock.stamp(),
            machine_wall: self.clock.wall(),
            expiry_time: self.clock.expiry_time(),
            has_current_metadata: self.has_current_metadata(now),
        })
    }

    /// Whether the shard is loaded here, and has no transaction that is open or ending.
    pub fn is_idle(&self, shard: TopicPartition) -> bool {
        let parts = self.surroundings().zip(self.replicas.as_ref());
        parts.is_some_and(|(broker, replicas)| replicas.coordinator.is_idle(shard, &broker))
    }

    /// Handles a message. Clients cannot use a topic in the trash.
    pub fn receive(&mut self, from: Address, message: Message, context: &mut ProcessContext<'_>) {
        if let Message::ClientRequest(number, request) = &message
            && request
                .used_partition()
                .is_some_and(|topic_partition| self.core.image().is_trashed(topic_partition.topic))
        {
            let refusal = ClientResponse::Failed(ErrorCode::UnknownTopic);
            context.send(Outgoing::Response(from, Message::ClientResponse(*number, refusal)));
        } else if let Some(message) = self.pass_validation(from, message, context) {
            self.handle(from, message, context);
        }
    }

    /// Returns the message, unless the validation of schemas handles it.
    fn pass_validation(
        &mut self,
        from: Address,
        message: Message,
        context: &mut ProcessContext<'_>,
    ) -> Option<Message> {
        match self.surroundings().zip(self.replicas.as_mut()) {
            Some((broker, it)) => it.receive_for_validation(from, message, &broker, context),
            // This broker does not know `_schemas` yet, or has no logs.
            None if matches!(message, Message::ClientRequest(_, ClientRequest::ListSchemas(_))) => {
                None
            }
            None => Some(message),
        }
    }

    fn handle(&mut self, from: Address, message: Message, context: &mut ProcessContext<'_>) {
        let now = self.clock.now();
        match (message, &mut self.replicas) {
            (Message::Call(_, ClusterCall::ReportUsage(usage)), _) => {
                self.balancing.as_mut().unwrap().reported(usage, now);
            }
            (Message::Call(number, call), _) => self.call(from, number, call, context),
            (Message::Reply(number, reply), _) => self.replied(from, number, &reply, context),
            (Message::Disconnected(from), _) => self.disconnected(from, context),
            (Message::Fetch(fetch), Some(replicas)) => {
                replicas.serving.follower_fetched(from, &fetch, now, context);
            }
            (Message::Synced(report), Some(it)) => it.serving.sessions.synced(&report, now),
            (Message::Fetched(id, fetched), Some(replicas)) => {
                let Node::Broker(leader) = from.node else { return };
                replicas.fetchers.answered(broker_of(leader), id, fetched, &self.clock, context);
            }
            (Message::ClientRequest(number, ClientRequest::Transaction(call)), Some(_)) => {
                if let Some((broker, replicas)) = self.surroundings().zip(self.replicas.as_mut()) {
                    replicas.coordinator.serve((from, number), *call, &broker, context);
                }
            }
            (Message::ClientRequest(number, ClientRequest::Receive(request)), Some(replicas)) => {
                replicas.queue.receive((from, number), *request);
            }
            (
                Message::ClientRequest(
                    number,
                    ClientRequest::AppendLetters { topic_partition, letters },
                ),
                Some(_),
            ) => {
                if let Some((broker, replicas)) = self.surroundings().zip(self.replicas.as_mut()) {
                    replicas.queue.append_letters(
                        (from, number),
                        (topic_partition, &letters),
                        &broker,
                        context,
                    );
                }
            }
            (
                Message::ClientRequest(number, ClientRequest::Mirror { topic_partition, request }),
                Some(it),
            ) => {
                it.mirroring.receive((from, number), (topic_partition, request), now);
            }
            (Message::ClientRequest(number, ClientRequest::Registry(call)), Some(replicas)) => {
                replicas.registry.receive((from, number), call, now);
            }
            (Message::ClientResponse(number, response), Some(it)) if it.queue.awaits(number) => {
                it.queue.answered(number, response);
            }
            (Message::ClientResponse(number, response), Some(_)) => {
                if let Some((broker, replicas)) = self.surroundings().zip(self.replicas.as_mut()) {
                    replicas.coordinator.answered(number, response, &broker, context);
                }
            }
            (Message::ClientRequest(number, request), Some(replicas)) => {
                let image = self.core.image();
                replicas.serving.client((from, number), request, &image, &self.clock, context);
            }
            (Message::ClientRequest(number, _), None) => {
                let served = ClientResponse::Failed(ErrorCode::LeaderNotAvailable);
                context.send(Outgoing::Response(from, Message::ClientResponse(number, served)));
            }
            _ => {}
        }
    }

    fn call(
        &mut self,
        from: Address,
        number: u64,
        call: ClusterCall,
        context: &mut ProcessContext<'_>,
    ) {
        if let Some((controller, mut host)) = self.controller() {
            controller.call(&mut host, (from, number), call, context);
        } else if self.quorum.is_formed() {
            let reply = Replies { broker: self.broker, image: self.core.image() }.referral();
            context.send(Outgoing::Response(from, Message::Reply(number, reply)));
        }
    }

    fn replied(
        &mut self,
        from: Address,
        number: u64,
        reply: &ClusterReply,
        context: &ProcessContext<'_>,
    ) {
        if self.driver_defect == Some(DriverDefect::TakeStaleForRefused)
            && let Some((replicas, RequestPurpose::ChangeIsr(batch))) =
                self.replicas.as_ref().zip(self.submissions.purpose_of(number))
        {
            let image = self.core.image();
            let now = self.clock.now();
            take_stale_for_refused(&replicas.table, batch, reply, &image, now);
        }
        self.end_calls(CallEnding::Reply(number, reply));
        if let ClusterReply::NotController { controller, .. } = reply
            && from.node == node_of(self.controller_id)
        {
            self.look_for_controller(*controller, context.ports.len());
        }
    }

    fn disconnected(&mut self, from: Address, context: &ProcessContext<'_>) {
        self.replicas.iter_mut().for_each(|replicas| replicas.queue.disconnected(from));
        let (Node::Broker(index), now) = (from.node, self.clock.now()) else { return };
        let broker = broker_of(index);
        if let Some(replicas) = &mut self.replicas {
            replicas.fetchers.disconnected(broker, now);
        }
        if let Some(controller) = &mut self.controller {
            let incarnation = Machine::incarnation_of(index, from.start);
            controller.disconnected(&self.core.image(), incarnation, context);
        }
        if broker == self.controller_id {
            if self.quorum.is_formed() {
                self.look_for_controller(None, context.ports.len());
            } else {
                self.end_calls(CallEnding::Disconnected);
            }
        }
    }

    pub(super) fn end_calls(&mut self, ending: CallEnding<'_>) {
        let now = self.clock.now();
        self.membership.end_calls(ending, &mut self.core, now);
        self.submissions.end_calls(ending, now);
    }

    pub(super) fn submit(&mut self, purpose: RequestPurpose, request: &ControllerRequest) {
        self.submissions.submit(purpose, request, &self.core.image(), self.clock.now());
    }

    /// Does all work that is due.
    pub fn run(&mut self, context: &mut ProcessContext<'_>) {
        self.ran_at = context.now;
        self.follow_quorum();
        if let Some((controller, mut host)) = self.controller() {
            controller.check_sessions(&mut host, context);
            controller.answer_reads(&mut host, context);
        }
        let image = self.core.image();
        match self.replicas.as_ref().map(|it| it.me.epoch).or_else(|| self.registered(&image)) {
            Some(epoch) => self.take_part(epoch, &image, context),
            None => self.register(&image),
        }
        self.end_submissions(context);
        self.balance(&image, context);
        self.send_calls(context);
    }

    fn balance(&mut self, image: &Image, context: &mut ProcessContext<'_>) {
        let (Some(balancing), Some(replicas)) = (&mut self.balancing, &self.replicas) else {
            return;
        };
        let now = self.clock.now();
        let measure = || measure_usage(&replicas.table, image, self.incarnation);
        balancing.send_usage(measure, &mut self.calls, now);
        if self.controller.is_some() {
            balancing.run(image, &mut self.submissions, now, context);
        } else {
            balancing.resign();
        }
    }

    fn register(&mut self, image: &Image) {
        let is_due = self.membership.has_caught_up || self.quorum.is_voter();
        let Some(mut registration) = self.registration.take_if(|_| is_due) else { return };
        let disk = registration.directories[0].id;
        let is_blank = image.broker(self.broker).is_some_and(|it| !it.directories.contains(&disk));
        if is_blank && !registration.endpoints.is_empty() && self.mark.is_multiple_of(2) {
            // No `--node-id` is set, so the broker succeeds the one with its addresses.
            registration.broker = BrokerId::NONE;
        }
        self.membership.registering = Some(Registering::new(registration, image));
    }

    fn take_part(
        &mut self,
        epoch: BrokerEpoch,
        image: &Arc<Image>,
        context: &mut ProcessContext<'_>,
    ) {
        let now = self.clock.now();
        let broker = self.broker;
        if self.replicas.is_none() {
            // Ignore the result: a failure changes the state of the directory.
            drop(self.dir.keep_mark(self.mark));
            let me = Follower { broker, epoch };
            self.replicas = Some(Replicas::new(
                me,
                self.incarnation,
                &self.dir,
                &self.clock,
                &self.config,
                &self.metrics,
            ));
        }
        let Some(replicas) = &mut self.replicas else { return };
        if context.blocked_for.is_some() {
            // The threads that write are blocked. Others still answer followers and consumers, and
            // send heartbeats.
            return replicas.serving.run(now, context);
        }
        replicas.sync(now, context.speed, context.rng);
        let is_assigning =
            self.submissions.is_under_way(|it| *it == RequestPurpose::AssignDirectories);
        let requests = replicas.apply(image, is_assigning, now);
        replicas.confirm_settings(&self.membership.lease, image);
        if !is_assigning {
            match requests.first() {
                Some(request) => {
                    self.submissions.submit(RequestPurpose::AssignDirectories, request, image, now);
                }
                None => replicas.opened(),
            }
        }
        replicas.maintain(now);
        replicas.fetchers.run(now, context);
        replicas.serving.run(now, context);
        let changes = replicas.proposals.with(|reporter| reporter.next(now));
        if let Some(batch) = changes {
            let changes = isr_changes(&batch);
            context.log(|| format!("proposes {changes:?}"));
            let request =
                ControllerRequest::ChangeIsr { leader: broker, broker_epoch: epoch, changes };
            self.submit(RequestPurpose::ChangeIsr(batch), &request);
        }
        if let Some((broker, replicas)) = self.surroundings().zip(self.replicas.as_mut()) {
            replicas.coordinator.run(&broker, context);
            replicas.queue.run(&broker, context);
            replicas.registry.run(&broker, context);
            replicas.run_validation(&broker, &self.clock, context);
            let raises = replicas.mirroring.run(&broker, &replicas.serving.sessions, context);
            // The flusher must see the records that the coordinator has appended.
            replicas.sync(now, context.speed, context.rng);
            for raise in raises {
                self.raise_start(raise);
            }
        }
        self.run_tiering(image, context);
        self.purge(image, context);
        self.stay_unfenced(epoch, image);
        self.settle_restart(epoch, image);
        self.reserve_producer_ids(context.reservation_interval);
    }

    fn run_tiering(&mut self, image: &Arc<Image>, context: &mut ProcessContext<'_>) {
        // Requests to the store take effect at once, so a process without power must send none.
        let access = context.tiering.filter(|_| image.uses_store() && !context.disk.is_down());
        let Some((access, replicas)) = access.zip(self.replicas.as_ref()) else { return };
        let mut host = tiering::Host {
            table: &replicas.table,
            image,
            submissions: &mut self.submissions,
            objects: access.objects.as_ref(),
            now: self.clock.now(),
            clock: &*self.clock,
        };
        let new = || TieringDriver::new(self.broker, access.timing);
        self.tiering.get_or_insert_with(new).run(&mut host, context);
    }

    /// Asks the controller to unfence this broker whenever it is fenced.
    fn stay_unfenced(&mut self, epoch: BrokerEpoch, image: &Image) {
        let is_waiting = self.clock.now() < self.unfence_at
            || self.submissions.is_under_way(|it| *it == RequestPurpose::Unfence);
        let known = image.broker(self.broker).filter(|it| it.epoch == epoch && !is_waiting);
        let logs = self.replicas.as_ref().and_then(|replicas| replicas.reports(image));
        let Some((known, logs)) = known.zip(logs) else { return };
        let hides = self.driver_defect == Some(DriverDefect::HideLostRecords);
        let reports = |is_first| if hides { Vec::new() } else { logs.reports(image, is_first) };
        if let Some(request) = self.unfencing.due(known, reports) {
            self.submit(RequestPurpose::Unfence, &request);
        }
    }

    /// Asks the controller for what the replicas need after a restart.
    fn settle_restart(&mut self, epoch: BrokerEpoch, image: &Image) {
        let Some(replicas) = self.replicas.as_ref().filter(|_| self.unfencing.has_reported) else {
            return;
        };
        let now = self.clock.now();
        let table = &replicas.table;
        let stored = &self.stored;
        let new = || AfterRestart::new(epoch, Arc::clone(table), Arc::clone(stored), now);
        if !self.submissions.is_under_way(|it| *it == RequestPurpose::AfterRestart) {
            for request in self.after_restart.get_or_insert_with(new).due(image, now) {
                self.submit(RequestPurpose::AfterRestart, &request);
            }
        }
    }

    fn end_submissions(&mut self, context: &mut ProcessContext<'_>) {
        let now = self.clock.now();
        for (purpose, id, result) in self.submissions.take_done(&self.core.image(), now) {
            context.log(|| format!("{purpose:?}: {result:?}"));
            if matches!(result, Err(MetadataError::TimedOut { .. })) && !context.has_duplicates {
                self.quorum.lock().commits.deny(id);
            }
            match (purpose, result.is_ok(), &self.replicas) {
                (RequestPurpose::Unfence, true, _) => self.unfencing.accepted(),
                (RequestPurpose::Unfence, false, _) => self.unfence_at = now.plus(Unfencing::PAUSE),
                (RequestPurpose::AfterRestart, false, _) => {
                    self.after_restart.iter_mut().for_each(AfterRestart::failed);
                }
                (RequestPurpose::ChangeIsr(batch), is_ok, Some(replicas)) => {
                    replicas
                        .proposals
                        .with(|it| if is_ok { it.completed() } else { it.failed(batch, now) });
                }
                _ => {}
            }
        }
    }

    fn send_calls(&mut self, context: &mut ProcessContext<'_>) {
        self.end_calls(CallEnding::Time);
        let now = self.clock.now();
        let image = self.core.image();
        let calls = &mut self.calls;
        self.membership.register(calls, now);
        self.submissions.call(&image, calls, now);
        if !self.quorum.is_voter() {
            self.membership.copy(calls, now);
        }
        if let Some((replicas, known)) = self.replicas.as_ref().zip(image.broker(self.broker)) {
            let all_hang = context.blocked_for.is_some_and(|time| time >= HANGS_AFTER);
            let FailingDirectories { offline, troubled } =
                failing_directories(&replicas.table, known, all_hang);
            let broker = self.broker;
            let incarnation = self.incarnation;
            let applied = image.index();
            let heartbeat = Heartbeat { broker, incarnation, applied, offline, troubled };
            self.membership.beat(heartbeat, calls, now);
        }
        for (number, call) in calls.unsent.drain(..) {
            context
                .send(Outgoing::Request(node_of(self.controller_id), Message::Call(number, call)));
        }
    }
}

/// The registration of the process that starts on the machine.
fn registration(machine: &Machine, dir: &LogDir) -> Registration {
    let mut directory = RegisteredDirectory::of(dir);
    match machine.driver_defect {
        Some(DriverDefect::HidePowerLoss) => directory.is_intact = true,
        Some(DriverDefect::TrustOldDisk) => drop(directory.marks.splice(0..0, machine.last_mark)),
        _ => {}
    }
    let host = format!("machine-{}", machine.index);
    let endpoint = Endpoint { listener: String::new(), host, port: 1 };
    Registration {
        cluster: CLUSTER,
        broker: broker_of(machine.index),
        incarnation: machine.incarnation(),
        endpoints: Vec::from_iter(machine.has_address.then_some(endpoint)),
        rack: machine.rack.clone(),
        release: "0.1.0".to_owned(),
        metadata_version_max: METADATA_VERSION,
        directories: vec![directory],
    }
}
