//! Fixed histories, in which records are acquired for responses that are never sent.

use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_base::config::GroupSettings;
use thalweg_groups::QueueCall;
use thalweg_protocol::TimestampMs;
use thalweg_queues::{Effect, Fetch, Limits, Member, Queue, QueueContext, Request, RequestId};

use crate::log::{Log, Record};
use crate::shard::{AT, GROUP, Shard};

const LOCK: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_mins(1);

/// An open queue with one record, which has one attempt.
struct Script {
    queue: Queue,
    log: Log,
    shard: Shard,
    now: Monotonic,
    /// The call that the shard has not answered.
    call: Option<QueueCall>,
    /// The attempt in each delivery that was sent.
    attempts: Vec<u16>,
}

impl Script {
    fn new() -> Self {
        let mut script = Self {
            queue: Queue::new(GROUP.to_owned(), 0),
            log: Log::new(),
            shard: Shard::new(),
            now: Monotonic::ZERO,
            call: None,
            attempts: Vec::new(),
        };
        script.fetch(0, None);
        script.run(true);
        script.queue.abandon(RequestId(0));
        script.log.append(vec![Record { name: 1, key: None, due: None }]);
        script
    }

    fn with<T>(&mut self, act: impl FnOnce(&mut Queue, &QueueContext<'_>) -> T) -> T {
        let settings =
            GroupSettings { attempts_max: 1, lock_duration: LOCK, ..GroupSettings::default() };
        let (wall, limits) = (TimestampMs::new(0), Limits::of_each(1, Limits::MEMORY_BYTES, 0));
        let context =
            QueueContext { now: self.now, wall, settings: &settings, limits, logs: &self.log };
        act(&mut self.queue, &context)
    }

    fn fetch(&mut self, id: u64, member: Option<Member>) {
        let fetch = Some(Fetch {
            partitions: vec![AT],
            records_max: 1,
            bytes_max: 1_000,
            wait: TIMEOUT,
            acquires: true,
            may_add_topics: false,
        });
        let acknowledgements = Vec::new();
        let request = Request { member, acknowledgements, fetch, closes: false, timeout: TIMEOUT };
        self.with(|queue, context| queue.request(RequestId(id), request, context));
    }

    fn answer(&mut self) {
        if let Some(call) = self.call.take() {
            let reply = self.shard.call(call, TimestampMs::new(0), false).unwrap();
            self.with(|queue, context| queue.on_reply(Ok(reply), context));
        }
    }

    fn run(&mut self, is_shard_up: bool) {
        for _ in 0..10 {
            if is_shard_up {
                self.answer();
            }
            for effect in self.with(Queue::step).unwrap() {
                match effect {
                    Effect::Call(call) => self.call = Some(call),
                    Effect::Read(id, read) => {
                        let chunk = self.log.read(read);
                        self.with(|queue, context| queue.on_read(id, chunk, context));
                    }
                    Effect::Respond(_, response) => {
                        let partitions = response.unwrap().partitions.into_iter();
                        self.attempts
                            .extend(partitions.map(|it| it.1.unwrap().acquired[0].attempt));
                    }
                    Effect::Find(..) | Effect::AppendLetters(..) => panic!("an unexpected effect"),
                }
            }
        }
    }

    fn assert_one_first_attempt(mut self) {
        assert!(self.attempts.is_empty());
        self.fetch(100, None);
        self.run(true);
        assert_eq!(self.attempts, [1]);
        assert!(self.queue.take_tally().returned > 0);
    }
}

#[test]
fn lost_sessions_spend_no_attempt_before_the_save() {
    let (mut script, member) = (Script::new(), Member::from("m"));
    for id in 1..=5 {
        script.fetch(id, Some(Member::clone(&member)));
        script.run(false);
        script.with(|queue, context| queue.lose_session(&member, context));
    }
    script.assert_one_first_attempt();
}

#[test]
fn ended_requests_keep_no_records_while_the_shard_is_down() {
    let mut script = Script::new();
    for id in 1..=5 {
        script.fetch(id, None);
        script.run(false);
        script.now = script.now.plus(TIMEOUT);
        script.run(false);
    }
    assert_eq!(script.queue.take_tally().returned, 5);
    script.fetch(6, None);
    script.run(false);
    script.queue.abandon(RequestId(6));
    script.assert_one_first_attempt();
}

#[test]
fn slow_save_spends_no_attempt() {
    let mut script = Script::new();
    script.fetch(1, None);
    script.run(false);
    script.now = script.now.plus(LOCK / 2);
    script.assert_one_first_attempt();
}

#[test]
fn expired_lock_is_not_sent() {
    let mut script = Script::new();
    script.fetch(1, None);
    script.run(false);
    script.answer();
    script.now = script.now.plus(LOCK);
    script.assert_one_first_attempt();
}
