//! The scenario of one history: form a cluster, inject the planned faults, end them all and check
//! that the cluster recovers.

use std::fmt::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use thalweg_cluster::{ControllerRequest, NewTopic};
use thalweg_protocol::{PartitionIndex, TopicPartition};

use crate::client::{Client, ClientRole};
use crate::consumer::Consumer;
use crate::faults::{Fault, FaultSchedule};
use crate::history::History;
use crate::invariants::{CheckResult, ensure};
use crate::machine::{Presence, broker_of};
use crate::messages::{Address, Node};
use crate::network::Conditions;
use crate::producer::Producer;
use crate::queues::QueuePlan;
use crate::schemas::Registrar;
use crate::setup::Setup;
use crate::themes::Theme;
use crate::topic::TopicPlan;
use crate::world::{Event, World};

pub const TOPIC: &str = "events";

/// Longest time from the end of the last fault to full recovery.
pub const RECOVERY_MAX: Duration = Duration::from_mins(1);

/// Time within which all planned faults must have happened.
const FAULTS_MAX: Duration = Duration::from_mins(10);

/// Runs the history of a seed, and returns the first violated invariant.
pub fn run(seed: u64, history: History, setup: Setup) -> (CheckResult, World) {
    thalweg_safeguards::invariants::panic_on_this_thread();
    let mut world = World::new(seed, history, setup);
    let result = match catch_unwind(AssertUnwindSafe(|| world.run(setup))) {
        Ok(result) => result,
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            return (Err(format!("panic: {}", text.unwrap_or_default())), world);
        }
    };
    world.count_transactions();
    let committed = world
        .partitions
        .iter()
        .map(|topic_partition| world.invariants.committed(*topic_partition).len());
    let records = committed.sum::<usize>() as u64;
    let World { totals, network, now, invariants, quorum, .. } = &mut world;
    totals.epochs = invariants.epochs() as u64;
    totals.histories = 1;
    totals.time = *now;
    totals.records = records;
    totals.messages_lost = network.lost;
    totals.messages_duplicated = network.duplicated;
    totals.quorum = quorum.lock().unwrap().commits.figures;
    (result, world)
}

impl World {
    pub fn form_cluster(&mut self) -> CheckResult {
        self.run_until(RECOVERY_MAX, "all brokers are unfenced", |world| {
            let live = world.controller().map(|it| it.core.image().live_brokers().count());
            live == Some(world.members().count())
        })?;
        self.form_quorum()
    }

    fn run(&mut self, setup: Setup) -> CheckResult {
        self.form_cluster()?;
        let mut roles = self.create_topics(setup)?;
        // The first faults should meet a store with objects, and workers a backlog in it.
        let wait_ms = if setup.has_tiering { self.planner.u64(..3_000) } else { 0 };
        let later = self.now + Duration::from_millis(wait_ms);
        if setup.has_queue {
            let plan = QueuePlan::new(&mut self.planner);
            self.add_queue(plan, |topic| topic)?;
            roles.retain(|role| !matches!(role, ClientRole::Consumer(_)));
            roles.extend([false, false, true].map(|is_member| self.worker(is_member, later)));
        }
        if setup.has_tiering {
            roles.extend(self.begin_tiering(&roles)?);
        }
        if setup.has_validation {
            roles.extend(self.begin_validation()?);
        }
        if setup.has_trash {
            roles.push(self.begin_trash()?);
            roles.push(self.begin_corrections()?);
        }
        if setup.has_erasure {
            roles.extend(self.begin_erasures()?);
        }
        self.start_clients(roles);
        let begin = later + Duration::from_millis(500);
        let has_spare_copies = self.topic.as_ref().is_some_and(TopicPlan::has_spare_copies);
        let theme = self.theme;
        let has_quorum = self.has_quorum;
        self.plan =
            FaultSchedule::new(theme, begin, has_spare_copies, has_quorum, &mut self.planner);
        if setup.has_mirror {
            self.plan.shorten(begin);
        }
        self.add(begin, Event::Operate);
        if let Some(delay_us_max) = self.theme.delay_us_max(&mut self.planner) {
            self.network.conditions = Conditions { delay_us_max, ..Conditions::GOOD };
        }
        self.schedule_moves()?;
        self.schedule_trash();
        let mut end = if setup.has_tiering { self.schedule_tier_operations() } else { self.now };
        if setup.has_mirror {
            end = end.max(self.schedule_migration());
        }
        self.inject_faults()?;
        while self.now < end {
            self.step()?;
        }
        self.recover()
    }

    /// Creates the topics that a queue or tiering is then added to, and returns their clients.
    fn create_topics(&mut self, setup: Setup) -> Result<Vec<ClientRole>, String> {
        let adapt = |plan: TopicPlan| if setup.has_tiering { plan.for_tiering() } else { plan };
        if setup.is_mixed {
            self.begin_mixed()
        } else if setup.has_transactions {
            let plan = adapt(TopicPlan::for_transactions(self.theme, &mut self.planner));
            self.create_transaction_topics(TOPIC, plan)?;
            Ok(self.transaction_roles())
        } else if setup.has_mirror {
            // The source's records are few, and so are ours.
            let plan = adapt(TopicPlan::for_queue(self.theme, false, &mut self.planner));
            self.begin_mirror(plan)
        } else {
            let plan_of = if setup.has_queue { TopicPlan::for_queue } else { TopicPlan::new };
            let plan = adapt(plan_of(self.theme, self.may_lose, &mut self.planner));
            self.create_topic(plan.request(TOPIC), plan)?;
            Ok(self.roles())
        }
    }

    /// Runs until every planned fault has happened.
    fn inject_faults(&mut self) -> CheckResult {
        let end = self.now + FAULTS_MAX;
        let planned = self.plan.left();
        while self.plan.next().is_some() || self.machines.iter().any(|it| it.armed.is_some()) {
            if self.plan.next().is_some_and(|due| due <= self.now)
                && let Some(fault) = self.plan.take()
            {
                let may_drop = self.now > self.pace.repetitions_until
                    && self.totals.missing_faults(&[fault]).is_empty();
                if !self.inject(fault) && !may_drop {
                    let is_time_critical = fault == Fault::SlowController;
                    let after = Duration::from_millis(if is_time_critical { 0 } else { 200 });
                    self.plan.postpone(self.now + after, fault);
                }
                // A request may have changed the metadata, or triggered a power loss.
                self.check_node(Node::Broker(self.controller))?;
            }
            if self.now > end {
                let armed = self.machines.iter().filter_map(|machine| machine.armed);
                let left: Vec<Fault> =
                    self.plan.left().into_iter().chain(armed.map(|it| it.fault)).collect();
                return Err(format!("vacuous: these faults never happened: {left:?}"));
            }
            self.step()?;
        }
        let missing = self.totals.missing_faults(&[self.theme.faults(), &planned].concat());
        ensure(missing.is_empty(), || format!("vacuous: these faults never happened: {missing:?}"))
    }

    /// Ends all faults. Within [`RECOVERY_MAX`] every record must be present, once and in order.
    pub fn recover(&mut self) -> CheckResult {
        let end = self.now + Duration::from_millis(self.rng.u64(0..3_000));
        while self.now < end {
            self.step()?;
        }
        self.network.conditions = Conditions::GOOD;
        self.network.blocked_links.clear();
        for machine in &mut self.machines {
            machine.speed = self.theme.disk_speed();
            machine.disk.set_capacity(None);
        }
        for client in &mut self.clients {
            match &mut client.role {
                ClientRole::Producer(producer) => producer.until = end,
                ClientRole::Copier(copier) => copier.calm_from = self.now,
                ClientRole::Worker(worker) => worker.calm_down(self.now),
                ClientRole::Registrar(registrar) => registrar.until = self.now,
                ClientRole::Writer(writer) => writer.until = self.now,
                _ => {}
            }
        }
        if let Some(transactions) = &mut self.transactions {
            transactions.holds.per_mille = 0;
        }
        self.end_operations();
        self.end_deletions();
        self.end_corrections();
        self.end_erasures();
        self.end_tier_operations();
        self.end_migration_faults();
        self.align_clocks();
        let began = self.now;
        self.run_until(
            RECOVERY_MAX,
            "all replicas are in sync and all records are read",
            Self::is_settled,
        )?;
        self.totals.recovery_max = self.now.saturating_sub(began);
        self.check_balance()?;
        self.check_records()?;
        self.search_for_erased()?;
        self.judge_transactions()?;
        self.judge_migration()?;
        self.judge_queue()?;
        self.check_stored_schemas()?;
        self.judge_tiering()
    }

    pub fn is_settled(&mut self) -> bool {
        let Some(controller) = self.controller() else { return false };
        let image = controller.core.image();
        let read_to = |topic_partition, offset| {
            self.invariants.committed(topic_partition).len() as u64 == offset
        };
        let is_done = |client: &Client| match &client.role {
            ClientRole::Producer(producer) => producer.is_done(),
            ClientRole::Consumer(consumer) => {
                read_to(consumer.topic_partition, u64::try_from(consumer.offset.get()).unwrap())
            }
            ClientRole::CommittedReader(reader) => {
                read_to(reader.topic_partition, u64::try_from(reader.offset.get()).unwrap())
            }
            ClientRole::Copier(copier) => copier.is_done(read_to),
            ClientRole::Registrar(Registrar { topic_partition, listed_end, .. }) => listed_end
                .is_some_and(|end| read_to(*topic_partition, u64::try_from(end.get()).unwrap())),
            ClientRole::Worker(_)
            | ClientRole::Writer(_)
            | ClientRole::Tasks(_)
            | ClientRole::Scripted(_) => true,
        };
        image.live_brokers().count() == self.members().count()
            && self.machines.iter().all(|it| it.presence != Presence::Awaited)
            && self.clients.iter().all(is_done)
            && self
                .partitions
                .iter()
                .all(|topic_partition| self.invariants.is_settled(&image, *topic_partition))
            && self.have_transactions_ended()
            && self.has_migration_ended()
            && self.has_restored_all()
            && self.have_erasures_ended()
    }

    /// Describes the position of each replica and client, for the error message.
    pub fn describe(&self) -> String {
        let mut text = self.describe_migration();
        for machine in &self.machines {
            let Some(process) = &machine.process else { continue };
            let image = process.core.image();
            writeln!(text, "broker {}, metadata {}", machine.index + 1, image.index()).unwrap();
            if let Some(report) = process.balance_report() {
                writeln!(text, "  {report:?}, draining {:?}", image.draining()).unwrap();
            }
            for partition in process.replicas.iter().flat_map(|it| it.table.online()) {
                let entry = image.partition(partition.topic_partition());
                let high_watermark = partition.high_watermark();
                writeln!(
                    text,
                    "  {partition}: high watermark {high_watermark}, last stable offset {}, {:?}; {entry:?}",
                    partition.last_stable_offset(),
                    partition.position()
                )
                .unwrap();
                if let Some(wait) = partition.erasure().replica_wait() {
                    writeln!(text, "  its erasure waits: {wait:?}").unwrap();
                }
            }
            for offline in process.replicas.iter().flat_map(|it| it.table.offline()) {
                writeln!(text, "  offline: {offline:?}").unwrap();
            }
        }
        self.clients.iter().fold(text, |text, client| format!("{text}{client:?}\n"))
    }

    /// Checks that the records of each producer are present, once and in order.
    fn check_records(&self) -> CheckResult {
        for client in &self.clients {
            let ClientRole::Producer(producer) = &client.role else { continue };
            let committed =
                self.invariants.committed(producer.topic_partition).iter().map(|it| it.number);
            let found: Vec<u64> = committed.filter(|number| producer.owns(*number)).collect();
            let created = producer.created();
            if producer.may_lose() && found.is_sorted() {
                continue;
            }
            if found != created {
                let difference =
                    found.iter().zip(&created).take_while(|(one, other)| one == other).count();
                return Err(format!(
                    "{:?} created {} records, {} of them are committed; they differ from number {difference} on",
                    client.address,
                    created.len(),
                    found.len()
                ));
            }
        }
        Ok(())
    }

    pub fn create_topic(&mut self, topic: NewTopic, plan: TopicPlan) -> CheckResult {
        self.history.log(Node::Broker(0), || format!("{:?}, {plan:?}", self.theme));
        let topics = vec![topic];
        let request = ControllerRequest::CreateTopics { topics, validate_only: false };
        let controller = self.controller_mut().unwrap();
        controller.change(&request)?;
        let image = controller.core.image();
        let id = image.topic_named(TOPIC).ok_or("the topic was not created")?.id;
        let partitions = (0..plan.partitions).map(PartitionIndex::new);
        self.partitions.extend(partitions.map(|it| TopicPartition::new(id, it)));
        self.topic = Some(plan);
        self.check_node(Node::Broker(0))
    }

    fn roles(&mut self) -> Vec<ClientRole> {
        let mut roles = Vec::new();
        let workload = self.topic.as_ref().unwrap().workload;
        for (topic_partition, number) in self.partitions.iter().zip((0..).step_by(10)) {
            let least = if self.theme == Theme::Load { workload.producers_max } else { 1 };
            for id in number..number + self.planner.i64(least..=workload.producers_max) {
                roles.push(ClientRole::Producer(Producer::new(*topic_partition, id, workload)));
            }
            roles.push(ClientRole::Consumer(Consumer::new(*topic_partition, None)));
            if self.moves.is_some() {
                let near = broker_of(self.planner.usize(..self.machines.len()));
                roles.push(ClientRole::Consumer(Consumer::new(*topic_partition, Some(near))));
            }
        }
        roles
    }

    pub fn start_clients(&mut self, roles: Vec<ClientRole>) {
        for role in roles {
            let address = Address { node: Node::Client(self.clients.len()), start: 1 };
            self.clients.push(Client::new(address, role));
            self.add(self.now, Event::Poll(address));
        }
    }

    /// Steps until `holds` returns true; fails if that takes longer than `within`.
    pub fn run_until(
        &mut self,
        within: Duration,
        what: &str,
        mut holds: impl FnMut(&mut Self) -> bool,
    ) -> CheckResult {
        let end = self.now + within;
        while !holds(self) {
            self.step_before(end, what)?;
        }
        Ok(())
    }

    /// Executes the next event, unless the time for reaching `what` has ended.
    pub fn step_before(&mut self, end: Duration, what: &str) -> CheckResult {
        ensure(self.now <= end, || format!("not reached in time: {what}\n{}", self.describe()))?;
        self.step()
    }
}
