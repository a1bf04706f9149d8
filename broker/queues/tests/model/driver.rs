//! Runs one leader for fixed histories. Reads return at once, and a history decides when the shard answers.

use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_base::config::GroupSettings;
use thalweg_groups::{QueueCall, QueueReply};
use thalweg_protocol::native::{AcquiredRange, Verdict};
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_queues::{
    Acknowledgement, Delivery, Effect, Fetch, Limits, Member, Queue, QueueContext, Receipt,
    Request, RequestId,
};

use crate::log::{Log, Record};
use crate::shard::{AT, GROUP, Shard};

pub const LOCK: Duration = Duration::from_secs(30);
pub const TIMEOUT: Duration = Duration::from_mins(1);

pub struct Script {
    pub queue: Queue,
    pub log: Log,
    shard: Shard,
    pub now: Monotonic,
    pub settings: GroupSettings,
    /// The time by which the settings may lag; `None` while they are not confirmed at all.
    pub settings_lag: Option<Duration>,
    pub limits: Limits,
    pub is_shard_full: bool,
    /// The call that the shard has not answered.
    call: Option<QueueCall>,
    /// The deliveries that were sent.
    pub deliveries: Vec<Delivery>,
    /// The first offset of each read.
    pub reads: Vec<Offset>,
    requests: u64,
}

impl Script {
    /// A queue without records that is not open yet. A record has one attempt.
    pub fn new() -> Self {
        Self {
            queue: Queue::new(GROUP.to_owned(), 0),
            log: Log::new(),
            shard: Shard::new(),
            now: Monotonic::ZERO.plus(TIMEOUT),
            settings: GroupSettings { attempts_max: 1, lock_duration: LOCK, ..Default::default() },
            settings_lag: Some(Duration::ZERO),
            limits: Limits::of_each(1, Limits::MEMORY_BYTES, 0),
            is_shard_full: false,
            call: None,
            deliveries: Vec::new(),
            reads: Vec::new(),
            requests: 0,
        }
    }

    /// Appends one batch of records without a key.
    pub fn append(&mut self, count: usize) {
        self.log.append(vec![Record { name: 1, key: None, due: None }; count]);
    }

    pub fn with<T>(&mut self, act: impl FnOnce(&mut Queue, &QueueContext<'_>) -> T) -> T {
        let confirmed = |lag| Monotonic::new(self.now.get().saturating_sub(lag));
        let context = QueueContext {
            now: self.now,
            wall: TimestampMs::new(0),
            settings: &self.settings,
            settings_confirmed: self.settings_lag.map(confirmed),
            limits: self.limits,
            logs: &self.log,
        };
        act(&mut self.queue, &context)
    }

    fn request(&mut self, request: Request) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.with(|queue, context| queue.request(id, request, context));
        id
    }

    pub fn fetch(&mut self, member: Option<Member>, records: usize, bytes: usize) -> RequestId {
        let fetch = Some(Fetch {
            partitions: vec![AT],
            records_max: records,
            bytes_max: bytes,
            wait: TIMEOUT,
            acquires: true,
            may_add_topics: false,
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
        let receipts = |AcquiredRange { first, last, attempt, leader_epoch }| {
            let offsets = (first.get()..=last.get()).map(Offset::new);
            offsets.map(move |offset| Receipt { offset, attempt, leader_epoch })
        };
        self.deliveries.drain(..).flat_map(|it| it.acquired).flat_map(receipts).collect()
    }

    pub fn accept(&mut self, receipts: &[Receipt]) {
        let accept = |it: &Receipt| (AT, Acknowledgement::Receipt(*it, Verdict::Accept.into()));
        let (acknowledgements, timeout) = (receipts.iter().map(accept).collect(), TIMEOUT);
        self.request(Request {
            member: None,
            acknowledgements,
            fetch: None,
            closes: false,
            timeout,
        });
        self.run(true);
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
                    Effect::Call(call) => self.call = Some(call),
                    Effect::Read(id, read) => {
                        let chunk = self.log.read(read);
                        self.reads.push(read.from);
                        self.with(|queue, context| queue.on_read(id, chunk, context));
                    }
                    Effect::Respond(_, response) => {
                        let response = response.unwrap();
                        assert!(response.acknowledged.iter().all(Result::is_ok));
                        self.deliveries
                            .extend(response.partitions.into_iter().map(|it| it.1.unwrap()));
                    }
                    Effect::Find(..) | Effect::AppendLetters(..) => panic!("an unexpected effect"),
                }
            }
        }
    }
}
