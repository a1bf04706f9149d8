//! Runs one leader for fixed histories. Reads return at once, and a history decides when the shard
//! answers.

use std::time::Duration;

use thalweg_config::GroupSettings;
use thalweg_groups::{QueueCall, QueueReply, QueueStep, Save};
use thalweg_protocol::native::{
    AcquiredRange, ChangedJob, JobAction, JobOutcome, ListJobsResponse, Verdict,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, TimestampMs};
use thalweg_queues::{
    Acknowledgement, Delivery, Fetch, JobFilter, Letter, Queue, QueueCommandReport, QueueContext,
    QueueEffect, QueueError, QueueLimits, QueueMemberId, Receipt, Request, RequestId, Response,
};
use thalweg_runtime::Monotonic;

use crate::log::{ModelQueueLog, QueueRecord};
use crate::shard::{AT, GROUP, Shard};

pub const LOCK: Duration = Duration::from_secs(30);
pub const TIMEOUT: Duration = Duration::from_mins(1);

pub struct ModelQueueScript {
    pub queue: Queue,
    pub log: ModelQueueLog,
    pub shard: Shard,
    pub now: Monotonic,
    pub wall: TimestampMs,
    pub settings: GroupSettings,
    /// The time by which the settings may lag; `None` while they are not confirmed at all.
    pub settings_lag: Option<Duration>,
    pub limits: QueueLimits,
    pub is_shard_full: bool,
    /// The call that the shard has not answered.
    call: Option<QueueCall>,
    /// The deliveries that were sent.
    pub deliveries: Vec<Delivery>,
    /// The first offset of each read.
    pub reads: Vec<Offset>,
    /// The last save that was sent.
    pub save: Option<Save>,
    /// The members in all reports of idle members.
    pub idle_members: Vec<String>,
    /// The letters, which are committed at once.
    pub letters: Vec<Letter>,
    /// Whether the next append of letters reports a failure, although it has written them.
    pub loses_confirmation: bool,
    /// The last response, without its deliveries.
    pub response: Response,
    requests: u64,
}

impl ModelQueueScript {
    /// A queue without records that is not open yet. A record has one attempt.
    pub fn new() -> Self {
        Self {
            queue: Queue::new(GROUP.to_owned(), 0),
            log: ModelQueueLog::new(),
            shard: Shard::new(),
            now: Monotonic::ZERO.plus(TIMEOUT),
            settings: GroupSettings { attempts_max: 1, lock_duration: LOCK, ..Default::default() },
            settings_lag: Some(Duration::ZERO),
            limits: QueueLimits::DEFAULT,
            is_shard_full: false,
            call: None,
            deliveries: Vec::new(),
            reads: Vec::new(),
            wall: TimestampMs::new(0),
            save: None,
            idle_members: Vec::new(),
            letters: Vec::new(),
            loses_confirmation: false,
            response: Response::default(),
            requests: 0,
        }
    }

    /// An ordered queue with dead letters, and one record for each of these keys.
    pub fn ordered(keys: &[u8]) -> Self {
        let mut script = Self::new();
        script.settings.orders_by_key = true;
        script.settings.dead_letter_topic = Some("dead".parse().unwrap());
        script.log.append(
            keys.iter().map(|key| QueueRecord { name: 1, key: Some(*key), due: None }).collect(),
        );
        script
    }

    /// Lets time pass on both clocks.
    pub fn wait(&mut self, time: Duration) {
        self.now = self.now.plus(time);
        self.wall = self.wall.plus(time.as_millis().try_into().unwrap());
        self.run(true);
    }

    /// The next leader knows only the saves.
    pub fn replace_leader(&mut self) {
        self.log.epoch = LeaderEpoch::new(self.log.epoch.get() + 1);
        self.queue = Queue::new(GROUP.to_owned(), self.requests);
    }

    /// Wakes the leader as the coordinator does, and waits for its save.
    pub fn wake(&mut self) {
        self.with(|queue, context| queue.wake(&[AT], context));
        self.run(true);
        self.wait(Duration::from_secs(1));
    }

    /// Appends one batch of records without a key.
    pub fn append(&mut self, count: usize) {
        self.log.append(vec![QueueRecord { name: 1, key: None, due: None }; count]);
    }

    pub fn with<T>(&mut self, act: impl FnOnce(&mut Queue, &QueueContext<'_>) -> T) -> T {
        let confirmed = |lag| Monotonic::new(self.now.get().saturating_sub(lag));
        let context = QueueContext {
            now: self.now,
            wall: self.wall,
            settings: &self.settings,
            settings_confirmed: self.settings_lag.map(confirmed),
            lends_members: true,
            limits: self.limits,
            logs: &self.log,
        };
        act(&mut self.queue, &context)
    }

    pub fn request(&mut self, request: Request) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.with(|queue, context| queue.request(id, request, context));
        id
    }

    pub fn fetch(
        &mut self,
        member: Option<QueueMemberId>,
        records: usize,
        bytes: usize,
    ) -> RequestId {
        self.fetch_as(member, false, records, bytes)
    }

    pub fn fetch_as(
        &mut self,
        member: Option<QueueMemberId>,
        shares_process: bool,
        records: usize,
        bytes: usize,
    ) -> RequestId {
        let fetch = Some(Fetch {
            partitions: vec![AT],
            records_max: records,
            bytes_max: bytes,
            wait: TIMEOUT,
            acquires: true,
            may_add_topics: false,
            shares_process,
        });
        let acknowledgements = Vec::new();
        self.request(Request { member, acknowledgements, fetch, closes: false, timeout: TIMEOUT })
    }

    /// The records of one fetch that ends as soon as the queue has nothing more to do.
    pub fn take(&mut self, records: usize, bytes: usize) -> Vec<Receipt> {
        let id = self.fetch(None, records, bytes);
        self.run(true);
        self.queue.abandon(id);
        self.take_receipts()
    }

    pub fn take_receipts(&mut self) -> Vec<Receipt> {
        let mut receipts = Vec::new();
        for Delivery { acquired, generation, .. } in self.deliveries.drain(..) {
            for AcquiredRange { first, last, attempt, leader_epoch } in acquired {
                let offsets = (first.get()..=last.get()).map(Offset::new);
                receipts.extend(offsets.map(|offset| Receipt {
                    offset,
                    attempt,
                    leader_epoch,
                    generation: Some(generation),
                }));
            }
        }
        receipts
    }

    /// The offsets of the next records, which are accepted.
    pub fn work(&mut self) -> Vec<i64> {
        let receipts = self.take(100, 1 << 20);
        self.accept(&receipts);
        receipts.iter().map(|receipt| receipt.offset.get()).collect()
    }

    pub fn accept(&mut self, receipts: &[Receipt]) {
        assert!(self.decide(receipts, Verdict::Accept), "{:?}", self.response);
    }

    /// Returns whether all verdicts are confirmed.
    pub fn decide(&mut self, receipts: &[Receipt], verdict: Verdict) -> bool {
        self.acknowledge(receipts.iter().map(|it| Acknowledgement::Receipt(*it, verdict.into())))
    }

    pub fn acknowledge(&mut self, all: impl IntoIterator<Item = Acknowledgement>) -> bool {
        let acknowledgements: Vec<_> = all.into_iter().map(|it| (AT, it)).collect();
        let count = acknowledgements.len();
        self.response = Response::default();
        self.request(Request {
            member: None,
            acknowledgements,
            fetch: None,
            closes: false,
            timeout: TIMEOUT,
        });
        self.run(true);
        self.response.acknowledged == vec![Ok(()); count]
    }

    pub fn change(&mut self, offset: i64, action: JobAction) -> JobOutcome {
        self.command(ChangedJob {
            offset: Offset::new(offset),
            action,
            is_forced: false,
            letter: None,
        })
    }

    pub fn command(&mut self, change: ChangedJob) -> JobOutcome {
        assert!(self.acknowledge([Acknowledgement::Change(change)]), "{:?}", self.response);
        let [QueueCommandReport::Change(outcome)] = self.response.reports[..] else {
            panic!("no outcome")
        };
        outcome
    }

    pub fn list(&mut self) -> ListJobsResponse {
        let filter = JobFilter { jobs_max: 100, ..JobFilter::default() };
        assert!(self.acknowledge([Acknowledgement::List(filter)]), "{:?}", self.response);
        let Some(QueueCommandReport::List(list)) = self.response.reports.pop() else {
            panic!("no list")
        };
        list
    }

    pub fn answer(&mut self) {
        if let Some(call) = self.call.take() {
            let reply = self.shard.call(call, TimestampMs::new(0), false).unwrap();
            let reply = QueueReply { is_full: self.is_shard_full, ..reply };
            self.with(|queue, context| queue.on_reply(Ok(reply), context));
        }
    }

    pub fn run(&mut self, is_shard_up: bool) {
        for _ in 0..10 {
            if is_shard_up {
                self.answer();
            }
            for effect in self.with(Queue::step).unwrap() {
                match effect {
                    QueueEffect::Call(call) => {
                        for (_, step) in call.steps.clone() {
                            match step {
                                QueueStep::Save { save } => self.save = Some(save),
                                QueueStep::Idle { members } => self.idle_members.extend(members),
                                _ => {}
                            }
                        }
                        self.call = Some(call);
                    }
                    QueueEffect::Read(id, read) => {
                        let chunk = self.log.read(read);
                        self.reads.push(read.from);
                        self.with(|queue, context| queue.on_read(id, chunk, context));
                    }
                    QueueEffect::Respond(_, response) => {
                        self.response = response.unwrap();
                        let has_failed = |it: &(_, Result<_, QueueError>)| {
                            it.1.as_ref().is_err_and(|it| it.code() != ErrorCode::Corrupt)
                        };
                        assert!(
                            !self.response.partitions.iter().any(has_failed),
                            "{:?}",
                            self.response
                        );
                        let delivered = self.response.partitions.extract_if(.., |it| it.1.is_ok());
                        self.deliveries.extend(delivered.map(|it| it.1.unwrap()));
                    }
                    QueueEffect::AppendLetters(id, _, letters) => {
                        self.letters.extend(letters);
                        let is_confirmed = !std::mem::take(&mut self.loses_confirmation);
                        self.with(|queue, context| queue.on_letters(id, is_confirmed, context));
                    }
                    QueueEffect::Find(..) => panic!("an unexpected effect"),
                }
            }
        }
    }
}
