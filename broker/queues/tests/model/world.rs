//! The leaders, workers and faults of one history.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_config::GroupSettings;
use thalweg_groups::{QueueCall, QueueReply};
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::native::{ApiError, JobAction, JobOutcome, Verdict};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_queues::{
    Acknowledgement, Chunk, Delivery, Fetch, JobFilter, Letter, Logs, Queue, QueueCommandReport,
    QueueContext, QueueEffect, QueueLimits, QueuePartitionId, Receipt, Request, RequestId,
    Response,
};
use thalweg_runtime::Monotonic;

use crate::judge::{Judge, SeenDelivery};
use crate::log::{ModelQueueLog, QueueRecord};
use crate::operator::{DeadLetter, OperatorCommand};
use crate::shard::{AT, GROUP, Shard};

const STEP: Duration = Duration::from_millis(10);
const FAULTY_STEPS: usize = 1_200;
const CALM_STEPS_MAX: usize = 40_000;

type Action = fn(&mut World);

struct Leader {
    log: ModelQueueLog,
    queue: Queue,
    /// The time of its next step; at once after an event.
    due: Option<Monotonic>,
}

impl Leader {
    fn new(log: ModelQueueLog, seed: u64) -> Self {
        Self { log, queue: Queue::new(GROUP.to_owned(), seed), due: None }
    }
}

/// Something under way for the leader with an epoch.
enum Message {
    Call(QueueCall),
    /// A call whose sender no longer waits for the reply.
    Stray(QueueCall),
    Reply(Option<QueueReply>),
    Read(QueuePartitionId, Result<Chunk, ApiError>),
    Letters(QueuePartitionId, Vec<DeadLetter>),
}

/// A request without a response: a fetch, an acknowledgement, or a command.
struct Asked {
    leader: LeaderEpoch,
    time: Monotonic,
    acknowledges: Option<(SeenDelivery, Verdict)>,
    command: Option<OperatorCommand>,
}

struct World {
    random: fastrand::Rng,
    now: Monotonic,
    is_faulty: bool,
    keys: u8,
    settings: GroupSettings,
    /// Until this time, the first leader has the default settings, and metadata from before the
    /// creation of the queue.
    settings_arrive: Monotonic,
    limits: QueueLimits,
    /// The last one is the true leader.
    leaders: Vec<Leader>,
    shard: Shard,
    network: Vec<(LeaderEpoch, Message)>,
    asked: BTreeMap<RequestId, Asked>,
    requests: u64,
    renewals: u64,
    letters: Vec<DeadLetter>,
    /// The action of each confirmed change.
    changes: Vec<JobAction>,
    /// By name, from 1 on.
    records: Vec<QueueRecord>,
    judge: Judge,
}

thalweg_harness::totals!(
    accepted,
    renewed,
    retried,
    dead,
    rescanned_bytes,
    hastened,
    skipped,
    redriven
);

pub fn run(seed: u64, totals: &mut Totals) -> Result<(), String> {
    let mut world = World::new(seed);
    let mut weight = |weights: &[usize]| weights[world.random.usize(..weights.len())];
    let calm: [(Action, usize); 3] =
        [(World::fetch, 60), (World::work, weight(&[30, 80])), (World::deliver, 300)];
    let faults: [(Action, usize); 11] = [
        (World::produce, weight(&[5, 15])),
        (|it| it.shard.compact_and_load(&mut it.random), weight(&[0, 3])),
        (|it| it.replace_leader(0), weight(&[0, 1, 4])),
        (World::remove_records, weight(&[0, 0, 3])),
        (|it| it.replace_leader(3), weight(&[0, 0, 2])),
        (World::reset, weight(&[0, 0, 1])),
        (World::switch_ordering, weight(&[0, 0, 2])),
        (World::change_unfinished, weight(&[0, 4, 12])),
        (World::redrive, weight(&[0, 6, 20])),
        (World::pause_or_resume, weight(&[0, 0, 6])),
        (World::look, weight(&[0, 4])),
    ];
    let expand = |(action, weight)| std::iter::repeat_n(action, weight);
    let all: Vec<_> = calm.into_iter().chain(faults).flat_map(expand).collect();
    (0..FAULTY_STEPS).try_for_each(|_| world.step(&all))?;
    world.is_faulty = false;
    world.pause_or_resume();
    world.leaders.drain(..world.leaders.len() - 1);
    let calm: Vec<_> = calm.into_iter().flat_map(expand).collect();
    let mut progress = 0;
    let mut idle_steps = 0;
    for _ in 0..CALM_STEPS_MAX {
        let unfinished = world.judge.unfinished(world.log()).count();
        // Busy workers fetch nothing until they have ended the jobs whose locks they have lost.
        let is_idle = unfinished == progress && !world.has_busy_workers();
        idle_steps = if is_idle { idle_steps + 1 } else { 0 };
        if unfinished == 0 || idle_steps > 2_000 {
            break;
        }
        progress = unfinished;
        world.step(&calm)?;
    }
    let tally = world.leaders[0].queue.take_tally();
    totals.accepted += tally.accepted;
    totals.renewed += world.renewals;
    totals.retried += tally.released + tally.expired;
    totals.dead += tally.dead;
    let changes = |action| world.changes.iter().filter(|it| **it == action).count() as u64;
    totals.hastened += changes(JobAction::Retry);
    totals.skipped += changes(JobAction::Skip);
    totals.redriven += changes(JobAction::Redrive);
    totals.rescanned_bytes += tally.rescanned_bytes;
    let unfinished = world.judge.unfinished(world.log()).next();
    unfinished.map_or(Ok(()), |(offset, _)| Err(format!("offset {offset} is never finished")))
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let settings = GroupSettings {
            lock_duration: Duration::from_millis(random.choice([400, 1_000]).unwrap()),
            attempts_max: random.choice([0, 2, 5]).unwrap(),
            locks_max: random.choice([2, 2_000]).unwrap(),
            orders_by_key: true,
            backoff: Duration::from_millis(random.choice([0, 50]).unwrap()),
            backoff_max: Duration::from_millis(300),
            dead_letter_topic: Some("dead".parse().unwrap()),
            copies_dead_records: random.bool(),
            ..GroupSettings::default()
        };
        let limits = QueueLimits {
            entries_max: random.choice([1, 2, 4, 50]).unwrap(),
            waiting_max: random.choice([0, 1, 3, 50]).unwrap(),
            cache_bytes_max: random.choice([0, 1_000, 1 << 20]).unwrap(),
            read_bytes_max: random.choice([1, 300, 1 << 20]).unwrap(),
            letter_bytes_max: 1 << 20,
            deltas_max: random.choice([1, 3, 8]).unwrap(),
            window_min: 1,
        };
        Self {
            now: Monotonic::ZERO,
            is_faulty: true,
            keys: random.choice([1, 2, 4, 8]).unwrap(),
            settings,
            settings_arrive: Monotonic::from_ms(random.choice([0, 0, 2_000]).unwrap()),
            limits,
            leaders: vec![Leader::new(ModelQueueLog::new(), seed)],
            shard: Shard::new(),
            network: Vec::new(),
            asked: BTreeMap::new(),
            requests: 0,
            renewals: 0,
            letters: Vec::new(),
            changes: Vec::new(),
            records: Vec::new(),
            judge: Judge { ordered_after: Some(0), ..Judge::default() },
            random,
        }
    }

    fn log(&self) -> &ModelQueueLog {
        &self.leaders.last().unwrap().log
    }

    fn wall(&self) -> TimestampMs {
        TimestampMs::new(i64::try_from(self.now.get().as_millis()).unwrap())
    }

    fn fault(&mut self, percent: u8) -> bool {
        self.is_faulty && self.random.u8(..100) < percent
    }

    /// Does nothing if that leader has stopped.
    fn at_leader<T>(
        &mut self,
        epoch: LeaderEpoch,
        act: impl FnOnce(&mut Queue, &QueueContext<'_>) -> T,
    ) -> Option<T> {
        let now = self.now;
        let wall = self.wall();
        let limits = self.limits;
        let Leader { log, queue, due } =
            self.leaders.iter_mut().find(|it| it.log.epoch == epoch)?;
        *due = Some(now);
        let (settings, confirmed) = if epoch == LeaderEpoch::FIRST && now < self.settings_arrive {
            (&GroupSettings::default(), Monotonic::ZERO)
        } else {
            (&self.settings, now)
        };
        let settings_confirmed = Some(confirmed);
        Some(act(
            queue,
            &QueueContext {
                now,
                wall,
                settings,
                settings_confirmed,
                lends_members: true,
                limits,
                logs: log,
            },
        ))
    }

    fn step(&mut self, actions: &[Action]) -> Result<(), String> {
        self.now = self.now.plus(STEP);
        actions[self.random.usize(..actions.len())](self);
        for index in 0..self.leaders.len() {
            let epoch = self.leaders[index].log.epoch;
            if self.leaders[index].due.is_none_or(|due| due > self.now) {
                continue;
            }
            let effects = self.at_leader(epoch, Queue::step).unwrap();
            self.leaders[index].due =
                self.at_leader(epoch, |it, context| it.next_step(context)).flatten();
            for effect in effects.map_err(|violation| violation.to_string())? {
                let log = &self.leaders[index].log;
                let message = match effect {
                    QueueEffect::Respond(id, response) => {
                        self.on_response(id, response.unwrap())?;
                        continue;
                    }
                    QueueEffect::Call(call) => Message::Call(call),
                    QueueEffect::Read(id, read) => Message::Read(id, log.read(read)),
                    QueueEffect::AppendLetters(id, _, letters) => {
                        Message::Letters(id, dead_letters(&letters, log))
                    }
                    QueueEffect::Find(..) => panic!("the queue has an offset"),
                };
                self.network.push((epoch, message));
            }
        }
        Ok(())
    }

    fn deliver(&mut self) {
        let Some(index) = self.random.choice(0..self.network.len()) else { return };
        let (epoch, message) = self.network.swap_remove(index);
        let is_lost = self.fault(10);
        let wall = self.wall();
        let lost = || ApiError::new(ErrorCode::OutcomeUnknown, "lost");
        match message {
            Message::Call(call) if is_lost => {
                self.network.extend([(epoch, Message::Stray(call)), (epoch, Message::Reply(None))]);
            }
            Message::Call(call) => {
                let is_torn = self.fault(3);
                self.network.push((epoch, Message::Reply(self.shard.call(call, wall, is_torn))));
            }
            Message::Stray(call) => drop(self.shard.call(call, wall, false)),
            Message::Reply(reply) => {
                let reply = reply.filter(|_| !is_lost).ok_or_else(lost);
                self.at_leader(epoch, |queue, context| queue.on_reply(reply, context));
            }
            Message::Read(id, chunk) => {
                self.at_leader(epoch, |queue, context| queue.on_read(id, chunk, context));
            }
            Message::Letters(id, letters) => {
                let is_committed = !self.fault(30);
                for letter in letters.into_iter().filter(|_| is_committed) {
                    self.judge.settled.insert(letter.record.name);
                    self.letters.push(letter);
                }
                self.at_leader(epoch, |queue, context| {
                    queue.on_letters(id, is_committed && !is_lost, context);
                });
            }
        }
    }

    fn produce(&mut self) {
        let first = self.records.len();
        for _ in 0..self.random.u8(1..=3) {
            let name = u64::try_from(self.records.len()).unwrap() + 1;
            let key = (!self.fault(10)).then(|| self.random.u8(..self.keys));
            let due = self.fault(10).then(|| self.wall().plus(self.random.i64(0..1_000)));
            self.records.push(QueueRecord { name, key, due });
        }
        self.leaders.last_mut().unwrap().log.append(self.records[first..].to_vec());
        self.announce();
    }

    fn remove_records(&mut self) {
        self.leaders.last_mut().unwrap().log.remove_records(&mut self.random);
        self.announce();
    }

    /// A change of the log or of the settings is an event for each leader.
    fn announce(&mut self) {
        self.leaders.iter_mut().for_each(|leader| leader.due = Some(self.now));
    }

    fn change_unfinished(&mut self) {
        let log = &self.leaders.last().unwrap().log;
        let Some(command) = OperatorCommand::on_unfinished(&mut self.judge, log, &mut self.random)
        else {
            return;
        };
        // The offset names this record only in the present log.
        self.command(log.epoch, Acknowledgement::Change(command.change), Some(command));
    }

    fn redrive(&mut self) {
        let Some(command) =
            OperatorCommand::redrive(&self.letters, &mut self.judge, &mut self.random)
        else {
            return;
        };
        let leader = self.any_leader();
        self.command(leader, Acknowledgement::Change(command.change), Some(command));
    }

    /// Lets a leader scan without a worker, for the coordinator or for a list.
    fn look(&mut self) {
        let leader = self.any_leader();
        if self.random.bool() {
            self.at_leader(leader, |queue, context| queue.wake(&[AT], context));
        } else {
            let filter = JobFilter { jobs_max: 10, ..JobFilter::default() };
            self.command(leader, Acknowledgement::List(filter), None);
        }
    }

    fn pause_or_resume(&mut self) {
        self.settings.is_paused = self.fault(30);
        let since = self.judge.paused_since.unwrap_or(self.now);
        self.judge.paused_since = self.settings.is_paused.then_some(since);
        self.announce();
    }

    fn any_leader(&mut self) -> LeaderEpoch {
        self.leaders[self.random.usize(..self.leaders.len())].log.epoch
    }

    fn command(
        &mut self,
        leader: LeaderEpoch,
        sent: Acknowledgement,
        command: Option<OperatorCommand>,
    ) {
        self.send(
            Asked { leader, time: self.now, acknowledges: None, command },
            vec![(AT, sent)],
            None,
        );
    }

    fn ask(&mut self, acknowledges: Option<(SeenDelivery, Verdict)>, fetch: Option<Fetch>) {
        let leader = self.any_leader();
        let by_receipt = |(job, verdict): (SeenDelivery, Verdict)| {
            (AT, Acknowledgement::Receipt(job.receipt, verdict.into()))
        };
        let acknowledgements = acknowledges.map(by_receipt).into_iter().collect();
        self.send(
            Asked { leader, time: self.now, acknowledges, command: None },
            acknowledgements,
            fetch,
        );
    }

    fn send(
        &mut self,
        asked: Asked,
        acknowledgements: Vec<(TopicPartition, Acknowledgement)>,
        fetch: Option<Fetch>,
    ) {
        let leader = asked.leader;
        let timeout = Duration::from_secs(2);
        let request = Request { member: None, acknowledgements, fetch, closes: false, timeout };
        self.requests += 1;
        let id = RequestId(self.requests);
        self.asked.insert(id, asked);
        self.at_leader(leader, |queue, context| queue.request(id, request, context));
    }

    /// Workers that take more than they can finish in time would lose all their locks.
    fn has_busy_workers(&self) -> bool {
        !self.is_faulty && self.judge.jobs.len() >= 3
    }

    fn fetch(&mut self) {
        if self.has_busy_workers() {
            return;
        }
        let records_max = self.random.usize(1..4);
        let wait = Duration::from_millis(self.random.u64(..300));
        let shares_process = self.random.bool();
        self.ask(
            None,
            Some(Fetch {
                partitions: vec![AT],
                records_max,
                bytes_max: 1 << 20,
                wait,
                acquires: true,
                may_add_topics: false,
                shares_process,
            }),
        );
    }

    fn work(&mut self) {
        let Some(index) = self.random.choice(0..self.judge.jobs.len()) else { return };
        if self.fault(25) {
            return self.ask(Some((self.judge.jobs[index], Verdict::Renew)), None);
        }
        let job = self.judge.jobs.swap_remove(index);
        if !self.fault(30) {
            *self.judge.accepts.entry(job.record.name).or_default() += 1;
            return self.ask(Some((job, Verdict::Accept)), None);
        }
        // Without a verdict, the worker has crashed.
        let verdicts = [Some(Verdict::Release), Some(Verdict::Reject), Some(Verdict::Return), None];
        if let Some(verdict) = self.random.choice(verdicts).flatten() {
            self.ask(Some((job, verdict)), None);
        }
    }

    fn is_final(&self, job: SeenDelivery, verdict: Verdict) -> bool {
        let is_last = (1..=job.receipt.attempt).contains(&self.settings.attempts_max)
            && !self.judge.redrives.contains_key(&job.record.name);
        matches!(verdict, Verdict::Accept | Verdict::Reject)
            || verdict == Verdict::Release && is_last
    }

    fn on_response(&mut self, id: RequestId, response: Response) -> Result<(), String> {
        let Asked { time, acknowledges, command, .. } = self.asked.remove(&id).unwrap();
        if let (Some(command), [QueueCommandReport::Change(outcome)], [Ok(())]) =
            (command, &response.reports[..], &response.acknowledged[..])
        {
            command.confirm(*outcome, &mut self.judge, self.now);
            self.changes.extend((*outcome == JobOutcome::Changed).then_some(command.change.action));
        }
        let locked_until = self.now.plus(response.lock);
        let mut granted = Vec::new();
        match (acknowledges, response.acknowledged.first()) {
            (Some((job, verdict)), Some(Ok(()))) if self.is_final(job, verdict) => {
                self.judge.confirm(job.record.name, job.receipt.attempt, self.now);
            }
            (Some((job, Verdict::Accept)), Some(Err(error)))
                if error.code() == ErrorCode::LockLost =>
            {
                *self.judge.accepts.get_mut(&job.record.name).unwrap() -= 1;
            }
            (Some((job, Verdict::Renew)), Some(Ok(()))) => {
                self.renewals += 1;
                let is_running = self.judge.jobs.iter().any(|it| it.receipt == job.receipt);
                granted.extend(is_running.then_some(SeenDelivery { locked_until, ..job }));
            }
            _ => {}
        }
        for delivery in response.partitions.into_iter().filter_map(|(_, delivery)| delivery.ok()) {
            for (receipt, name) in receipts(delivery) {
                let record = self.records[name - 1];
                if record.due.is_some_and(|due| due > self.wall())
                    && !self.judge.hastened.contains(&record.name)
                {
                    return Err(format!("{receipt:?} is delivered before its time"));
                }
                let job = SeenDelivery { receipt, record, locked_until };
                self.judge.deliver(job, time, &self.leaders.last().unwrap().log)?;
                granted.push(job);
            }
        }
        let log = &self.leaders.last().unwrap().log;
        granted.into_iter().try_for_each(|job| self.judge.grant(job, time, self.now, log))
    }

    /// The last leader may keep running with its own copy of the log.
    fn replace_leader(&mut self, lost_batches_max: usize) {
        let mut log = self.log().clone();
        log.epoch = LeaderEpoch::new(log.epoch.get() + 1);
        log.lose_tail(self.random.usize(..=lost_batches_max));
        let kept = usize::from(self.fault(60));
        self.leaders.drain(..self.leaders.len() - kept);
        self.leaders.push(Leader::new(log, self.random.u64(..)));
        // A log never ends with a compacted batch.
        self.produce();
    }

    fn reset(&mut self) {
        for (id, asked) in std::mem::take(&mut self.asked) {
            self.at_leader(asked.leader, |queue, _| queue.abandon(id));
        }
        let log = &self.leaders.last().unwrap().log;
        let offset = self.random.i64(0..=log.end());
        let epoch = log.epoch_at(AT, Offset::new(offset - 1)).unwrap_or(LeaderEpoch::UNCHECKED);
        self.shard.reset(Offset::new(offset), epoch, log.epoch);
        self.judge.reset(offset, log);
        self.letters.clear();
    }

    fn switch_ordering(&mut self) {
        self.settings.orders_by_key ^= true;
        let last = self.records.last().map_or(0, |record| record.name);
        self.judge.ordered_after = self.settings.orders_by_key.then_some(last);
        self.announce();
    }
}

fn dead_letters(letters: &[Letter], log: &ModelQueueLog) -> Vec<DeadLetter> {
    let with_record = |&Letter { offset, attempts, .. }: &Letter| {
        let (_, record) = log.records().find(|(at, _)| *at == offset.get())?;
        Some(DeadLetter { offset, record, attempts })
    };
    letters.iter().filter_map(with_record).collect()
}

/// The receipt and the name of each record.
fn receipts(Delivery { records, acquired, generation }: Delivery) -> Vec<(Receipt, usize)> {
    let mut found = Vec::new();
    for batch in BatchReader::new(records) {
        for record in batch.unwrap().records().unwrap() {
            let record = record.unwrap();
            let range =
                acquired.iter().find(|it| (it.first..=it.last).contains(&record.offset)).unwrap();
            let receipt = Receipt {
                offset: record.offset,
                attempt: range.attempt,
                leader_epoch: range.leader_epoch,
                generation: Some(generation),
            };
            let name = u64::from_be_bytes(record.value.unwrap()[..].try_into().unwrap());
            found.push((receipt, usize::try_from(name).unwrap()));
        }
    }
    found
}
