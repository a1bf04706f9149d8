//! One broker process: handles messages, and polls its parts for work that is due.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_broker::base::{Clock, ManualClock, Monotonic};
use thalweg_broker::cluster::{
    ClusterCall, ClusterReply, ControllerCore, ControllerRequest, ControllerResponse, EntryId,
    FileMetadataLog, FileMetadataLogOptions, HeartbeatReply, Image, Lease, METADATA_VERSION,
    Probed, RegisteredDirectory, Registration, Rules,
};
use thalweg_broker::config::BrokerConfig;
use thalweg_broker::metrics::Metrics;
use thalweg_broker::partition::{Follower, Member};
use thalweg_broker::replication::{AfterRestart, isr_changes};
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId, ErrorCode, TimestampMs};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{LastStop, LogDir, LogDirOptions, OpenFiles, Owner};

use super::controller::{Controller, refer};
use super::membership::{Heartbeats, MetadataCopy};
use super::replicas::Replicas;
use super::stale_reply::take_stale_for_refused;
use super::submissions::{Done, Purpose, Submissions};
use crate::defects::DriverDefect;
use crate::history::History;
use crate::machine::{DiskSpeed, Machine, broker_of, node_of};
use crate::messages::{Address, ClientResponse, Message, Node, Outgoing};
use crate::quorum::{QuorumHandle, QuorumLog};

/// The cluster id of all brokers.
const CLUSTER: ClusterId = ClusterId::from_bytes([7; 16]);

/// Small, so that brokers that were down for a while fetch a snapshot.
const SNAPSHOT_LOG_BYTES: u64 = 8 * 1024;

/// Pause after the controller has refused to unfence this broker.
const UNFENCE_PAUSE: Duration = Duration::from_millis(250);

/// The resources of a process while it handles one event.
pub struct ProcessContext<'a> {
    pub me: Node,
    pub rng: &'a mut Rng,
    /// The result of probing each machine.
    pub ports: &'a [Probed],
    pub disk: DiskSpeed,
    /// For how long the disk has blocked all writes; `None` if it does not.
    pub blocked_for: Option<Duration>,
    pub driver_defect: Option<DriverDefect>,
    pub history: &'a mut History,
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
    pub clock: Arc<ManualClock>,
    pub(super) broker: BrokerId,
    incarnation: u64,
    dir: Arc<LogDir>,
    /// Identifies this start in the log directory and to the controller.
    pub mark: u64,
    /// The log directory as it is registered.
    directory: RegisteredDirectory,
    pub(super) driver_defect: Option<DriverDefect>,
    config: Arc<BrokerConfig>,
    metrics: Arc<Metrics>,
    calls: u64,
    pub(super) quorum: QuorumHandle,
    /// The broker to which calls to the controller are sent.
    pub(super) controller_id: BrokerId,
    /// Only on the broker that runs the controller.
    pub(super) controller: Option<Controller>,
    /// The controller of the last time, if a planted defect uses its sessions again.
    pub(super) former: Option<Controller>,
    /// Only on brokers that neither run the controller nor vote.
    pub(super) copy: Option<MetadataCopy>,
    pub(super) submissions: Submissions,
    pub(super) heartbeats: Heartbeats,
    lease: Lease,
    pub(super) next_reservation: Monotonic,
    /// The controller has unfenced this start once.
    was_unfenced: bool,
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
        let owner = Owner { node: broker, cluster: Some(CLUSTER) };
        let dir = LogDir::open(Arc::clone(&fs), Path::new("/data"), &owner, options)
            .map_err(|error| error.to_string())?;
        let mark = dir.add_mark(rng.u64(..)).map_err(|error| error.to_string())?;
        let driver_defect = machine.driver_defect;
        let mut directory = RegisteredDirectory {
            id: dir.directory_id(),
            marks: dir.marks(),
            is_intact: dir.last_stop() != LastStop::Unclean
                || driver_defect == Some(DriverDefect::HidePowerLoss),
        };
        if driver_defect == Some(DriverDefect::TrustOldDisk) {
            directory.marks.splice(0..0, machine.last_mark);
        }
        let folder = PathBuf::from("/data/metadata");
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: SNAPSHOT_LOG_BYTES };
        let log = FileMetadataLog::open(fs, options).map_err(|error| error.to_string())?;
        let quorum = machine.quorum.clone();
        let log = QuorumLog::new(log, quorum.clone());
        let mut ids = rng.fork();
        let mut core = ControllerCore::new(log, Rules::default(), move || ids.u128(..));
        let clock = Arc::new(ManualClock::new(wall));
        let is_formed = quorum.is_formed();
        let is_controller = broker == machine.controller && !is_formed;
        let is_observer = !is_controller && !quorum.is_voter();
        let new_controller = || Controller::new(quorum.clone(), core.last(), clock.now());
        let controller = is_controller.then(new_controller);
        let known_controller = Some(core.image().controller()).filter(|it| *it != BrokerId::NONE);
        let mut process = Self {
            address,
            copy: is_observer.then(|| MetadataCopy::new(&mut core)),
            controller,
            former: None,
            stored: core.image(),
            after_restart: None,
            quorum,
            core,
            replicas: None,
            clock,
            broker,
            incarnation,
            dir,
            mark,
            directory,
            driver_defect,
            config: Arc::clone(&machine.config),
            metrics: Arc::clone(&machine.metrics),
            calls: 0,
            controller_id: known_controller.filter(|_| is_formed).unwrap_or(machine.controller),
            submissions: Submissions::new(broker, incarnation),
            heartbeats: Heartbeats::default(),
            lease: Lease::default(),
            next_reservation: Monotonic::ZERO,
            was_unfenced: false,
            unfence_at: Monotonic::ZERO,
        };
        if is_controller {
            process.change(&process.registration())?;
        }
        Ok(process)
    }

    /// Changes the metadata; only on the broker that runs the controller.
    pub fn change(&mut self, request: &ControllerRequest) -> Result<ControllerResponse, String> {
        let controller = self.controller.as_mut().ok_or("not the controller")?;
        let id = self.submissions.next_id();
        let changed = controller.execute(&mut self.core, id, request, &self.clock);
        changed.map_err(|error| error.to_string())
    }

    /// Sends calls to another controller from now on, because the cluster was recovered.
    pub fn refer_to(&mut self, controller: BrokerId) {
        self.controller_id = controller;
    }

    /// The metadata entries committed by this start, or by the quorum, since the last call.
    pub fn take_committed(&mut self) -> Vec<EntryId> {
        let mut committed = self.quorum.lock().commits.take();
        committed.extend(self.controller.iter_mut().flat_map(Controller::take_committed));
        committed
    }

    pub fn is_controller(&self) -> bool {
        self.controller.is_some()
    }

    /// Whether the metadata here is current enough for reads that must not be outdated.
    pub fn has_current_metadata(&self, now: Monotonic) -> bool {
        self.lease.until(self.core.last().index).is_some_and(|until| now < until)
    }

    /// The reason for which the broker would stop: the controller has another history.
    pub fn diverged(&self) -> Option<&String> {
        self.copy.as_ref().and_then(MetadataCopy::diverged)
    }

    /// Whether a leader on this broker waits for the controller to change an ISR.
    pub fn changes_isr(&self) -> bool {
        self.submissions.is_under_way(|it| matches!(it, Purpose::ChangeIsr(_)))
    }

    fn registration(&self) -> ControllerRequest {
        let registration = Registration {
            cluster: CLUSTER,
            broker: self.broker,
            incarnation: self.incarnation,
            endpoints: Vec::new(),
            rack: None,
            release: "0.1.0".to_owned(),
            metadata_version_max: METADATA_VERSION,
            directories: vec![self.directory.clone()],
        };
        ControllerRequest::Register { registration }
    }

    /// Closes all logs, so that the next start has nothing to recover.
    pub fn close(&self) {
        let Some(replicas) = &self.replicas else { return };
        let closed = replicas.table.online().into_iter().all(|partition| partition.close().is_ok());
        for directory in replicas.table.directories() {
            replicas.table.checkpoint(directory);
        }
        if closed {
            // If the clean-stop mark cannot be written, the next start recovers.
            drop(self.dir.close_clean());
        }
    }

    /// The epoch of this start, once the local metadata image includes its registration.
    pub fn registered(&self, image: &Image) -> Option<BrokerEpoch> {
        let known = image.broker(self.broker)?;
        (known.incarnation == self.incarnation).then_some(known.epoch)
    }

    /// Handles a message.
    pub fn receive(&mut self, from: Address, message: Message, context: &mut ProcessContext<'_>) {
        let now = self.clock.now();
        match message {
            Message::Call(number, call) => self.call(from, number, call, context),
            Message::Reply(number, reply) => self.replied(from, number, &reply, context),
            Message::Disconnected(from) => self.disconnected(from, context),
            Message::ClientResponse(..) => {}
            others => {
                let image = self.core.image();
                let Some(replicas) = &mut self.replicas else {
                    if let Message::ClientRequest(number, _) = others {
                        let served = ClientResponse::Failed(ErrorCode::LeaderNotAvailable);
                        context.send(Outgoing::Response(
                            from,
                            Message::ClientResponse(number, served),
                        ));
                    }
                    return;
                };
                match others {
                    Message::Fetch(fetch) => {
                        replicas.serving.follower_fetched(from, &fetch, now, context);
                    }
                    Message::Synced(report) => replicas.serving.follower_synced(&report, now),
                    Message::Fetched(id, fetched) => {
                        let Node::Broker(leader) = from.node else { return };
                        let fetchers = &mut replicas.fetchers;
                        fetchers.answered(broker_of(leader), id, fetched, &self.clock, context);
                    }
                    Message::ClientRequest(number, request) => {
                        let to = (from, number);
                        replicas.serving.client(to, request, &image, &self.clock, context);
                    }
                    _ => {}
                }
            }
        }
    }

    fn call(
        &mut self,
        from: Address,
        number: u64,
        call: ClusterCall,
        context: &mut ProcessContext<'_>,
    ) {
        if let Some(controller) = &mut self.controller {
            controller.call(&mut self.core, from, number, call, &self.clock, context);
        } else if self.quorum.is_formed() {
            let reply = refer(&self.quorum, &self.core);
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
        let now = self.clock.now();
        if self.driver_defect == Some(DriverDefect::TakeStaleForRefused)
            && let Some((replicas, batch)) =
                self.replicas.as_ref().zip(self.submissions.proposals(number))
        {
            let image = self.core.image();
            take_stale_for_refused(&replicas.table, batch, reply, &image, now);
        }
        let is_copied = |copy: &mut MetadataCopy| copy.answered(&mut self.core, number, reply, now);
        if !self.copy.as_mut().is_some_and(is_copied)
            && !self.submissions.answered(number, reply, now)
            && let Some(sent) = self.heartbeats.answered(number)
            && let ClusterReply::Heartbeat(HeartbeatReply { registered: true, last, .. }) = reply
        {
            self.lease.answered(sent, *last);
        }
        if let ClusterReply::NotController { controller, .. } = reply
            && from.node == node_of(self.controller_id)
        {
            self.look_for_controller(*controller, context.ports.len());
        }
    }

    fn disconnected(&mut self, from: Address, context: &ProcessContext<'_>) {
        let (Node::Broker(index), now) = (from.node, self.clock.now()) else { return };
        let broker = broker_of(index);
        if let Some(replicas) = &mut self.replicas {
            replicas.fetchers.disconnected(broker, now);
        }
        if let Some(controller) = &mut self.controller {
            let incarnation = Machine::incarnation_of(index, from.start);
            controller.disconnected(&mut self.core, incarnation, context);
        }
        if broker == self.controller_id {
            if self.quorum.is_formed() {
                self.look_for_controller(None, context.ports.len());
            } else {
                self.lose_controller();
            }
        }
    }

    /// Does all work that is due.
    pub fn run(&mut self, context: &mut ProcessContext<'_>) {
        self.follow_quorum();
        if let Some(controller) = &mut self.controller {
            let next_id = || self.submissions.next_id();
            controller.run(&mut self.core, next_id, &self.clock, context);
        }
        let image = self.core.image();
        match self.registered(&image) {
            Some(epoch) => self.take_part(epoch, &image, context),
            None => self.register(),
        }
        self.end_submissions(context);
        self.send_calls(context);
    }

    fn register(&mut self) {
        let is_first = !self.submissions.is_under_way(|it| *it == Purpose::Register);
        let has_caught_up = self.copy.as_ref().is_some_and(MetadataCopy::has_caught_up);
        if is_first && (has_caught_up || self.quorum.is_voter()) {
            let request = self.registration();
            self.submissions.submit(Purpose::Register, &request, self.clock.now());
        }
    }

    fn take_part(
        &mut self,
        epoch: BrokerEpoch,
        image: &Arc<Image>,
        context: &mut ProcessContext<'_>,
    ) {
        let (now, broker) = (self.clock.now(), self.broker);
        if self.replicas.is_none() {
            // Ignore the result: a failure changes the state of the directory.
            drop(self.dir.keep_mark(self.mark));
            let me = Follower { broker, epoch };
            self.replicas =
                Some(Replicas::new(me, &self.dir, &self.clock, &self.config, &self.metrics));
        }
        let Some(replicas) = &mut self.replicas else { return };
        if context.blocked_for.is_some() {
            // The threads that write are blocked. Others still answer followers and consumers, and send heartbeats.
            return replicas.serving.run(now, context);
        }
        replicas.sync(now, context.disk, context.rng);
        let requests = replicas.apply(image, now);
        let assigns = |it: &Purpose| *it == Purpose::AssignDirectories;
        if !self.submissions.is_under_way(assigns) {
            match requests.first() {
                Some(request) => {
                    self.submissions.submit(Purpose::AssignDirectories, request, now);
                }
                None => replicas.opened(),
            }
        }
        replicas.maintain(now);
        replicas.fetchers.run(now, context);
        replicas.serving.run(now, context);
        let changes = replicas.proposals.with(|reporter| reporter.next(now));
        if let Some(batch) = changes {
            let leader = Member { broker, broker_epoch: epoch };
            let changes = isr_changes(&batch);
            context.log(|| format!("proposes {changes:?}"));
            let request = ControllerRequest::ChangeIsr {
                leader: leader.broker,
                broker_epoch: epoch,
                changes,
            };
            self.submissions.submit(Purpose::ChangeIsr(batch), &request, now);
        }
        self.stay_unfenced(epoch, image);
        self.settle_restart(epoch, image);
        self.reserve_producer_ids();
    }

    /// Asks the controller to unfence this broker whenever it is fenced.
    fn stay_unfenced(&mut self, broker_epoch: BrokerEpoch, image: &Image) {
        let (now, broker) = (self.clock.now(), self.broker);
        let Some(known) = image.broker(broker) else { return };
        let is_fenced = known.fenced && !known.stopping;
        if now < self.unfence_at
            || !is_fenced && self.was_unfenced
            || self.submissions.is_under_way(|it| *it == Purpose::Unfence)
        {
            return;
        }
        let is_first = !self.was_unfenced;
        let reports = self.replicas.as_ref().and_then(|replicas| replicas.reports(image, is_first));
        let Some(mut replicas) = reports else { return };
        if self.driver_defect == Some(DriverDefect::HideLostRecords) {
            replicas.clear();
        }
        if is_fenced || !replicas.is_empty() {
            let request =
                ControllerRequest::ChangeFence { broker, broker_epoch, fenced: false, replicas };
            self.submissions.submit(Purpose::Unfence, &request, now);
        } else {
            self.was_unfenced = true;
        }
    }

    /// Asks the controller for what the replicas need after a restart.
    fn settle_restart(&mut self, epoch: BrokerEpoch, image: &Image) {
        let Some(replicas) = self.replicas.as_ref().filter(|_| self.was_unfenced) else { return };
        let (now, table, stored) = (self.clock.now(), &replicas.table, &self.stored);
        let new = || AfterRestart::new(epoch, Arc::clone(table), Arc::clone(stored), now);
        if !self.submissions.is_under_way(|it| *it == Purpose::AfterRestart) {
            for request in self.after_restart.get_or_insert_with(new).due(image, now) {
                self.submissions.submit(Purpose::AfterRestart, &request, now);
            }
        }
    }

    fn end_submissions(&mut self, context: &mut ProcessContext<'_>) {
        let now = self.clock.now();
        for (purpose, response) in self.submissions.take_done(self.core.last().index, now) {
            context.log(|| format!("{purpose:?}: {response:?}"));
            self.done((purpose, response));
        }
    }

    fn done(&mut self, (purpose, response): Done) {
        let now = self.clock.now();
        match purpose {
            Purpose::Unfence if response.is_none() => self.unfence_at = now.plus(UNFENCE_PAUSE),
            Purpose::Unfence => self.was_unfenced = true,
            Purpose::AfterRestart if response.is_none() => {
                self.after_restart.iter_mut().for_each(AfterRestart::failed);
            }
            Purpose::ChangeIsr(batch) => {
                let Some(replicas) = &self.replicas else { return };
                replicas.proposals.with(|reporter| match response {
                    Some(_) => reporter.completed(),
                    None => reporter.failed(batch, now),
                });
            }
            _ => {}
        }
    }

    fn send_calls(&mut self, context: &mut ProcessContext<'_>) {
        let (now, calls) = (self.clock.now(), &mut self.calls);
        let mut number = || {
            *calls += 1;
            *calls
        };
        let mut due = self.submissions.due(now, &mut number);
        let copy = self.copy.as_mut().filter(|_| !self.quorum.is_voter());
        due.extend(copy.and_then(|copy| copy.due(now, &mut number)));
        if let Some(replicas) = &self.replicas {
            let (applied, image) = (self.core.last().index, self.core.image());
            let (broker, incarnation) = (self.broker, self.incarnation);
            let known = image.broker(broker).map_or(&[][..], |known| &known.directories);
            let trouble = replicas.trouble(known, context.blocked_for);
            due.extend(self.heartbeats.due(
                broker,
                incarnation,
                applied,
                trouble,
                now,
                &mut number,
            ));
        }
        for (number, call) in due {
            context
                .send(Outgoing::Request(node_of(self.controller_id), Message::Call(number, call)));
        }
    }
}
