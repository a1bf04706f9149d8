//! The simulated world of one seed: machines, clients, the network, and the queue of events that
//! drives them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use thalweg_cluster::{Image, Partition, Probed, Topic};
use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::Crash;

use crate::broker::{Process, ProcessContext, Replicas};
use crate::client::{Client, ClientRole};
use crate::corrections::Corrections;
use crate::crashes::RetentionStep;
use crate::erasure::ErasureScenario;
use crate::faults::{Fault, FaultSchedule};
use crate::history::History;
use crate::invariants::{CheckResult, Invariants};
use crate::lagging::LagRemovals;
use crate::machine::{Armed, Machine, Presence, index_of};
use crate::messages::{Address, Envelope, Message, Node, Outgoing};
use crate::mirrors::Migration;
use crate::moves::{MovePlan, Stalls};
use crate::network::{CONNECTION_TIMEOUT, Network};
use crate::operator::Repair;
use crate::pace::SimulationPace;
use crate::queues::QueueScenario;
use crate::quorum::{QuorumHandle, SimulatedQuorum};
use crate::setup::Setup;
use crate::themes::Theme;
use crate::tiering::{TierOperation, TieringScenario};
use crate::topic::TopicPlan;
use crate::totals::{Occurrence, SimulationTotals};
use crate::transactions::SimulatedTransactions;
use crate::trash::TrashScenario;

#[derive(Debug)]
pub enum Event {
    Arrive {
        from: Address,
        to: Address,
        message: Message,
    },
    /// Poll a process for work that is due.
    Poll(Address),
    /// A sync has completed, or its completion is published.
    SyncDue(Address),
    /// Run the compactor of a broker, and retention in the partition of the corrections.
    Compact(Address),
    /// Repair the damaged logs of a broker.
    Heal(Address),
    Start(usize),
    /// The last step of a clean stop.
    CloseLogs(Address),
    Repair(Repair),
    /// The operator's regular check for problems that no broker can solve alone.
    Operate,
    /// The regular messages between the voters.
    Vote,
    /// A random operation in a history with moves.
    Reorganise,
    /// An operation in a history with tiered topics.
    Tier(TierOperation),
    /// The end of such an operation, with the machine that it concerns.
    EndTier(TierOperation, usize),
    /// A turn of the source and the operator in a history with a mirror.
    Migrate,
    /// A turn of the operator who deletes and restores topics.
    UseTrash,
    /// A turn of the operator who corrects settings that remove records.
    Correct,
    /// A round of an eraser, or a turn of the operator who erases records.
    Erase,
}

impl Event {
    fn is_for_client(&self) -> bool {
        let (Self::Poll(to) | Self::Arrive { to, .. }) = self else { return false };
        matches!(to.node, Node::Client(_))
    }
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts about one history")]
pub struct World {
    pub now: Duration,
    pub rng: Rng,
    /// Chooses the topic, the clients and the faults, so that a seed keeps them when the product
    /// sends other messages.
    pub planner: Rng,
    pub machines: Vec<Machine>,
    /// The machine whose broker runs the controller.
    pub controller: usize,
    /// Keeps the metadata once it is formed.
    pub quorum: Arc<Mutex<SimulatedQuorum>>,
    pub has_quorum: bool,
    /// The number of voters, if there is a quorum.
    pub voters: usize,
    /// When the controller's disk was lost; `None` once another broker has taken over.
    pub controller_lost_at: Option<Duration>,
    pub network: Network,
    pub history: History,
    pub totals: SimulationTotals,
    pub partitions: Vec<TopicPartition>,
    pub theme: Theme,
    pub pace: SimulationPace,
    /// `None` until the topic exists.
    pub topic: Option<TopicPlan>,
    /// The topic acknowledges records before they are synced. If all in-sync replicas lose power
    /// together, it may lose them.
    pub may_lose: bool,
    /// A fault has happened that may make replicas lag.
    pub is_disturbed: bool,
    /// The last damage of a disk left no trace, although the page cache survived. No fault follows
    /// until it has healed.
    pub hides_loss: bool,
    pub retention_step: RetentionStep,
    pub plan: FaultSchedule,
    /// `None` in a history without moves.
    pub moves: Option<MovePlan>,
    pub stalls: Stalls,
    /// `None` in a history without transactions, and until the topics exist.
    pub transactions: Option<SimulatedTransactions>,
    /// `None` in a history without a queue, and until its topics exist.
    pub queue: Option<QueueScenario>,
    /// `None` in a history without tiered topics.
    pub tiering: Option<TieringScenario>,
    /// `None` in a history without a mirror, and until its topics exist.
    pub migration: Option<Migration>,
    /// `None` in a history without the trash, and until its topics exist.
    pub trash: Option<TrashScenario>,
    /// `None` unless the removals in a partition are checked against its settings.
    pub corrections: Option<Corrections>,
    /// `None` in a history without erasures.
    pub erasures: Option<ErasureScenario>,
    pub clients: Vec<Client>,
    pub invariants: Invariants,
    lag_removals: LagRemovals,
    /// Ordered by time; events of the same time in the order in which they were added.
    events: BTreeMap<(Duration, u64), Event>,
    added: u64,
}

/// The lists of a partition's entry, by broker number.
fn describe_entry(topic: &Topic, entry: &Partition) -> String {
    let ids = |list: &[BrokerId]| list.iter().map(|it| it.get()).collect::<Vec<_>>();
    let moving = entry.moving.as_ref();
    let moving =
        moving.map(|it| format!(", {} {:?} to {:?}", it.reason, ids(&it.from), ids(&it.to)));
    format!(
        "{}-{}: leader {} in epoch {}, replicas {:?}, ISR {:?}, eligible {:?}, unclean {:?}, recovering {:?}{}",
        topic.name,
        entry.index,
        entry.leader,
        entry.leader_epoch,
        ids(&entry.brokers().collect::<Vec<_>>()),
        ids(&entry.isr),
        ids(&entry.eligible),
        ids(&entry.unclean),
        ids(&entry.recovering),
        moving.unwrap_or_default()
    )
}

impl World {
    pub fn new(seed: u64, history: History, setup: Setup) -> Self {
        let driver_defect = setup.driver_defect;
        let mut rng = Rng::with_seed(seed);
        let theme = setup.theme_of(seed);
        let has_quorum = theme.has_quorum().or(setup.has_quorum).unwrap_or(rng.u8(..10) > 0);
        let has_journal = setup.has_journal.unwrap_or(rng.u8(..8) > 0);
        let quorum = Arc::new(Mutex::new(SimulatedQuorum::new(seed, driver_defect)));
        let counts = if setup.has_moves { [4, 4, 5, 5, 5] } else { [3, 3, 3, 4, 5] };
        let count = rng.choice(counts).unwrap();
        let config = theme.config(has_journal, &mut rng);
        let speed = theme.disk_speed();
        let machine = |index| {
            let quorum = QuorumHandle { broker: index, quorum: Arc::clone(&quorum) };
            let mut machine = Machine::new(index, &config, speed, quorum, driver_defect, &mut rng);
            machine.has_address = has_quorum;
            machine
        };
        let mut machines: Vec<Machine> = (0..count).map(machine).collect();
        let moves = setup.has_moves.then(|| MovePlan::new(&mut machines, &mut rng));
        let is_asked = std::env::var("DURABILITY").is_ok_and(|it| it == "replicated");
        let may_lose = (is_asked || rng.u8(..8) == 0 || setup.has_tiering && rng.u8(..4) == 0)
            && !theme.needs_spare_copies()
            && !setup.has_transactions
            && !setup.has_validation
            && !setup.has_mirror;
        // With moves, brokers without a vote take the places of voters that leave.
        let voters = if count == 5 && moves.is_none() && rng.bool() { 5 } else { 3 };
        let mut world = Self {
            now: Duration::ZERO,
            planner: rng.fork(),
            rng,
            machines,
            controller: 0,
            quorum,
            has_quorum,
            voters,
            controller_lost_at: None,
            network: Network::new(),
            history,
            totals: SimulationTotals::default(),
            partitions: Vec::new(),
            theme,
            pace: if setup.is_mixed { SimulationPace::MIXED } else { SimulationPace::NORMAL },
            topic: None,
            may_lose,
            is_disturbed: false,
            hides_loss: false,
            retention_step: RetentionStep::PauseProducers,
            plan: FaultSchedule::default(),
            moves,
            stalls: Stalls::new(),
            transactions: None,
            queue: None,
            tiering: None,
            migration: None,
            trash: None,
            corrections: None,
            erasures: None,
            clients: Vec::new(),
            invariants: Invariants::default(),
            lag_removals: LagRemovals::default(),
            events: BTreeMap::new(),
            added: 0,
        };
        world.begin(seed, setup, has_journal);
        world
    }

    fn begin(&mut self, seed: u64, setup: Setup, has_journal: bool) {
        for index in 0..self.members().count() {
            self.add(Duration::ZERO, Event::Start(index));
        }
        if setup.has_tiering {
            self.choose_store(seed);
        }
        self.totals.note(Occurrence::HistoryWithQuorum, self.has_quorum.into());
        self.totals.note(Occurrence::HistoryWithJournal, has_journal.into());
    }

    pub fn add(&mut self, at: Duration, event: Event) {
        self.added += 1;
        self.events.insert((at, self.added), event);
    }

    /// Executes the next event.
    pub fn step(&mut self) -> CheckResult {
        let Some(((at, _), event)) = self.events.pop_first() else {
            return Err("the event queue is empty".to_owned());
        };
        self.now = at;
        self.totals.steps += 1;
        self.history.set_now(at);
        if !event.is_for_client() {
            self.connect_voters();
        }
        match event {
            Event::Start(index) => self.start(index),
            Event::Operate => self.operate(),
            Event::Reorganise => self.reorganise(),
            Event::Tier(operation) => self.operate_tiers(operation),
            Event::EndTier(operation, index) => self.end_tier_operation(operation, index),
            Event::Migrate => self.migrate(),
            Event::UseTrash => self.use_trash(),
            Event::Correct => self.correct_settings(),
            Event::Erase => self.erase(),
            Event::Vote => {
                self.vote();
                Ok(())
            }
            Event::Repair(repair) => {
                self.repair(repair);
                Ok(())
            }
            Event::Poll(to)
            | Event::SyncDue(to)
            | Event::Compact(to)
            | Event::Heal(to)
            | Event::CloseLogs(to)
            | Event::Arrive { to, .. } => {
                if !self.is_running(to) {
                    return Ok(());
                }
                if let Some(until) = self.paused_until(to) {
                    // Postpone all events of a paused process to the same time: the queue keeps
                    // their order.
                    self.add(until, event);
                    return Ok(());
                }
                if let Some(until) = self.blocked_until(to, &event) {
                    self.add(until, event);
                    return Ok(());
                }
                self.deliver(to, event)
            }
        }
    }

    /// The machines that have joined and have not left.
    pub fn members(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(|machine| machine.presence == Presence::Member)
    }

    /// The process that runs the controller; `None` while it is down.
    pub fn controller(&self) -> Option<&Process> {
        self.machines[self.controller].process.as_ref()
    }

    pub fn controller_mut(&mut self) -> Option<&mut Process> {
        self.machines[self.controller].process.as_mut()
    }

    fn start(&mut self, index: usize) -> CheckResult {
        if self.machines[index].presence == Presence::Gone {
            return Ok(());
        }
        if self.controller_lost_at.is_some() && index == self.controller {
            // With an empty disk it would form a new cluster.
            self.add(self.now + Duration::from_secs(1), Event::Start(index));
            return Ok(());
        }
        let machine = &mut self.machines[index];
        let has_journal = machine.disk.exists(Path::new("/data/journal.checkpoint"));
        self.totals.note(Occurrence::StartWithJournal, has_journal.into());
        let started = machine.start(self.now, &mut self.rng);
        let node = machine.node();
        self.history.log(node, || format!("start {}: {started:?}", machine.starts));
        if started.is_err() {
            machine.process = None;
            self.add(self.now + Duration::from_secs(1), Event::Start(index));
            return Ok(());
        }
        let address = machine.process.as_ref().unwrap().address;
        self.invariants.started(machine);
        self.quorum.lock().unwrap().started(index);
        self.add(self.now, Event::Poll(address));
        self.add(self.now + Duration::from_secs(1), Event::Compact(address));
        self.add(self.now, Event::Heal(address));
        self.check_node(node)
    }

    /// Delivers an event to a running process.
    fn deliver(&mut self, to: Address, event: Event) -> CheckResult {
        match event {
            Event::Arrive { from, message, .. } => {
                if !message.is_routine() {
                    self.history.log(to.node, || format!("from {:?}: {message}", from.node));
                }
                self.run_process(to.node, Some((from, message)))
            }
            Event::CloseLogs(_) => {
                let Node::Broker(index) = to.node else { return Ok(()) };
                self.machines[index].process.as_ref().unwrap().close();
                let downtime = self.choose_downtime();
                self.kill(index, downtime);
                Ok(())
            }
            Event::Compact(_) => self.clean_logs(to),
            Event::Heal(_) => self.heal(to),
            Event::Poll(_) => self.poll(to),
            _ => self.run_process(to.node, None),
        }
    }

    fn clean_logs(&mut self, to: Address) -> CheckResult {
        let Node::Broker(index) = to.node else { return Ok(()) };
        let before = self.count_corrected_records(index);
        self.compact(to, index)?;
        self.apply_corrected_retention(index)?;
        self.check_removal(index, before)
    }

    fn compact(&mut self, to: Address, index: usize) -> CheckResult {
        let machine = &self.machines[index];
        machine.set_now(self.now);
        let replicas = machine.process.as_ref().and_then(|process| process.replicas.as_ref());
        let compacted = replicas.map_or_default(Replicas::compact);
        self.totals.note(Occurrence::Compaction, compacted.len() as u64);
        self.invariants.rewritten(index, &compacted);
        if let Some(transactions) = &mut self.transactions {
            transactions.checks.compare_again(index, &compacted);
        }
        self.history.log(to.node, || format!("compacted {compacted:?}"));
        let next = self.now + Duration::from_millis(self.rng.u64(100..3_000));
        self.add(next, Event::Compact(to));
        self.check_node(to.node)
    }

    /// The end of the process's pause; `None` if it is running.
    fn paused_until(&mut self, address: Address) -> Option<Duration> {
        let Node::Broker(index) = address.node else { return None };
        let paused_until = &mut self.machines[index].paused_until;
        *paused_until = paused_until.filter(|until| *until > self.now);
        *paused_until
    }

    /// The end of the time in which the disk blocks the event; `None` if it does not.
    fn blocked_until(&self, to: Address, event: &Event) -> Option<Duration> {
        let Node::Broker(index) = to.node else { return None };
        let needs_disk = match event {
            Event::Arrive { message, .. } => message.needs_disk(),
            Event::SyncDue(_) | Event::Compact(_) | Event::Heal(_) | Event::CloseLogs(_) => true,
            _ => false,
        };
        let (_, until) = self.machines[index].blocked(self.now).filter(|_| needs_disk)?;
        Some(until)
    }

    fn is_running(&self, address: Address) -> bool {
        match address.node {
            Node::Client(_) => true,
            Node::Broker(index) => {
                self.machines[index].process.as_ref().is_some_and(|it| it.address == address)
            }
        }
    }

    /// Hands the message, if any, to the process and then does all its work that is due.
    pub fn run_process(&mut self, node: Node, message: Option<(Address, Message)>) -> CheckResult {
        let is_lookup = message.as_ref().is_some_and(|(_, message)| message.is_lookup());
        let runs = self.pace.runs_after_lookups || !is_lookup;
        let mut outbox = Vec::new();
        match node {
            Node::Client(index) => {
                let now = self.now;
                let brokers = self.machines.len();
                let client = &mut self.clients[index];
                if let Some((_, message)) = message {
                    client.receive(message, now, &mut self.rng);
                }
                // Check first: after an error the check may move the consumer to another offset.
                if let ClientRole::Consumer(consumer) = &mut client.role {
                    self.invariants.check_consumer(consumer)?;
                }
                outbox = client.run(now, brokers, &mut self.rng);
                self.note_polls(index);
                self.check_registrar(index)?;
                self.check_writer(index)?;
            }
            Node::Broker(index) => {
                let ports = self.ports(node);
                self.machines[index].set_now(self.now);
                self.watch_clock(index);
                let machine = &mut self.machines[index];
                let mut context = ProcessContext {
                    me: node,
                    now: self.now,
                    rng: &mut self.rng,
                    ports: &ports,
                    disk: &machine.disk,
                    speed: machine.speed,
                    blocked_for: machine
                        .blocked(self.now)
                        .map(|(began, _)| self.now.saturating_sub(began)),
                    has_duplicates: self.network.duplicated > 0,
                    has_transactions: self.transactions.is_some() || self.migration.is_some(),
                    reservation_interval: self.pace.reservation_interval,
                    queue_limits: self.queue.as_ref().map(|queue| queue.plan.limits),
                    tiering: machine.tiering.as_ref(),
                    spared_topics: self.trash.as_ref().map(|scenario| &scenario.spared),
                    driver_defect: machine.driver_defect,
                    history: &mut self.history,
                    totals: &mut self.totals,
                    outbox: &mut outbox,
                };
                let process = machine.process.as_mut().unwrap();
                if let Some((from, message)) = message {
                    process.receive(from, message, &mut context);
                }
                if runs {
                    process.run(&mut context);
                    self.schedule_sync_event(index);
                    self.check_node(node)?;
                }
            }
        }
        // Drop messages that a process sent after its power had failed.
        if let Some(from) = self.address(node) {
            for outgoing in outbox {
                self.send(from, outgoing);
            }
        }
        Ok(())
    }

    /// Schedules an event for the end of the next sync.
    fn schedule_sync_event(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        let (Some(due), Some(process)) = (machine.next_sync(), &machine.process) else { return };
        if due < machine.sync_event_at || machine.sync_event_at <= self.now {
            let at = due.max(self.now + Duration::from_micros(10));
            let address = process.address;
            machine.sync_event_at = at;
            self.add(at, Event::SyncDue(address));
        }
    }

    /// Checks the state after an event on `node`, and handles a disk fault or power loss that the
    /// event triggered.
    pub fn check_node(&mut self, node: Node) -> CheckResult {
        let Node::Broker(index) = node else { return Ok(()) };
        if self.machines[index].has_met_fault()
            && let Some(Armed { fault, .. }) = self.machines[index].armed.take()
        {
            self.count_fault(fault, index);
            if fault == Fault::FullDisk {
                self.repair_later(Repair::Disk(index));
            }
        }
        let served = self.take_served(index);
        if self.machines[index].disk.is_down() {
            let crash = Crash::seeded(self.rng.u64(..));
            let downtime = Duration::from_millis(self.rng.u64(0..4_000));
            self.lose_power(index, crash, downtime);
            return Ok(());
        }
        let replicas = self.machines[index].process.as_ref().and_then(|it| it.replicas.as_ref());
        let proposed = replicas.map_or_default(|it| it.proposals.take_lagging());
        // A drained broker that is switched off may get new replicas if its drain is cancelled.
        let (gone, lagging): (Vec<_>, Vec<_>) = proposed
            .into_iter()
            .partition(|(_, broker)| self.machines[index_of(*broker)].presence == Presence::Gone);
        self.totals.note(Occurrence::LagOfGoneBroker, gone.len() as u64);
        if !self.is_disturbed {
            self.lag_removals.check(&lagging, self.invariants.image())?;
        }
        let before = Arc::clone(self.invariants.image());
        let checked = self.invariants.check(&mut self.machines, index, self.now);
        self.log_partitions(node, &before);
        checked?;
        self.check_trash(index)?;
        self.check_erasures()?;
        self.follow_controller(index)?;
        self.check_transactions(index)?;
        self.check_tiering(index)?;
        self.check_migration(index, &served)?;
        if self.moves.is_some() {
            self.check_moves(index)?;
            self.retire_removed();
        }
        Ok(())
    }

    /// Checks the entries that the broker has written, and the folders that it has deleted.
    fn check_moves(&mut self, index: usize) -> CheckResult {
        let machine = &mut self.machines[index];
        for change in machine.process.iter_mut().flat_map(Process::take_changes) {
            change.check()?;
            change.completed().for_each(|(topic, reason)| self.totals.count_move(topic, reason));
        }
        self.totals.note(Occurrence::LateDeletion, self.invariants.check_folders(machine)?);
        Ok(())
    }

    /// Logs the partitions whose entries have changed since the image `before`.
    fn log_partitions(&mut self, node: Node, before: &Image) {
        let image = self.invariants.image();
        if image.index() == before.index() {
            return;
        }
        for (topic, entry) in image.partitions() {
            if before.partition(TopicPartition::new(topic.id, entry.index)) != Some(entry) {
                self.history.log(node, || describe_entry(topic, entry));
            }
        }
    }

    fn ports(&self, from: Node) -> Vec<Probed> {
        let port = |machine: &Machine| match machine.port() {
            found if self.network.connects(from, machine.node()) => found,
            _ => Probed::Silent,
        };
        self.machines.iter().map(port).collect()
    }

    /// The addresses of all running processes.
    pub fn addresses(&self) -> Vec<Address> {
        let brokers = self.machines.iter().filter_map(|machine| machine.process.as_ref());
        let brokers = brokers.map(|process| process.address);
        brokers.chain(self.clients.iter().map(|client| client.address)).collect()
    }

    pub fn address(&self, node: Node) -> Option<Address> {
        match node {
            Node::Client(index) => Some(self.clients[index].address),
            Node::Broker(index) => self.machines[index].process.as_ref().map(|it| it.address),
        }
    }

    pub fn send(&mut self, from: Address, outgoing: Outgoing) {
        let (to, message) = match outgoing {
            Outgoing::Response(to, message) => (to, message),
            Outgoing::Request(node, message) => match self.address(node) {
                Some(to) => (to, message),
                None => return self.refuse(node, from),
            },
        };
        let times = self.network.arrivals(self.now, from.node, to.node, &mut self.rng);
        if times.is_empty() {
            self.disconnect(from, to, CONNECTION_TIMEOUT);
            self.disconnect(to, from, CONNECTION_TIMEOUT);
        }
        for at in times {
            let passed = self.network.pass(Envelope { from, to, message: message.clone() });
            if let Some(Envelope { message, .. }) = passed.and_then(|it| self.pass(it)) {
                self.add(at, Event::Arrive { from, to, message });
            }
        }
    }

    /// No process listens on `node`: a running machine refuses the connection at once, one without
    /// power only times out.
    fn refuse(&mut self, node: Node, to: Address) {
        let Node::Broker(index) = node else { return };
        let machine = &self.machines[index];
        let after =
            if machine.is_powered_off { CONNECTION_TIMEOUT } else { Duration::from_micros(200) };
        self.disconnect(Address { node, start: machine.starts }, to, after);
    }

    /// Tells `to`, after the delay, that its connection with `lost` is broken.
    pub fn disconnect(&mut self, lost: Address, to: Address, after: Duration) {
        let message = Message::Disconnected(lost);
        self.add(self.now + after, Event::Arrive { from: lost, to, message });
    }

    /// Ends the process. Its peers notice after `found_after`; it starts again after `downtime`.
    fn end_process(&mut self, index: usize, downtime: Duration, found_after: Duration) {
        let machine = &mut self.machines[index];
        let Some(process) = machine.process.take() else { return };
        self.quorum.lock().unwrap().stopped(index, machine.is_powered_off);
        machine.paused_until = None;
        machine.blocked = None;
        if let Some(Armed { fault, .. }) = machine.armed.take() {
            // The armed fault has not been triggered: disarm the disk and schedule the fault again.
            machine.disk.set_capacity(None);
            self.plan.postpone(self.now, fault);
        }
        for other in self.addresses() {
            self.disconnect(process.address, other, found_after);
        }
        self.add(self.now + downtime, Event::Start(index));
    }

    /// Ends the process as `kill -9` does, and starts it again after `downtime`.
    pub fn kill(&mut self, index: usize, downtime: Duration) {
        self.history.log(Node::Broker(index), || "killed".to_owned());
        // A kill that only prepares another fault also makes the broker's replicas lag.
        self.is_disturbed = true;
        self.machines[index].disk.kill();
        self.end_process(index, downtime, Duration::from_micros(300));
    }

    /// Cuts the power of the machine, and starts it again after `downtime`.
    pub fn lose_power(&mut self, index: usize, crash: Crash, downtime: Duration) {
        self.history.log(Node::Broker(index), || format!("power lost: {crash:?}"));
        self.machines[index].disk.crash(crash);
        self.machines[index].is_powered_off = true;
        self.end_process(index, downtime, CONNECTION_TIMEOUT);
    }
}
