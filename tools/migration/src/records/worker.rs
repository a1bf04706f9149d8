//! The loop that polls the planners. An event costs only as much as the partitions that it
//! concerns.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thalweg_client::MirrorAppend;
use thalweg_foundation::MutexExt;
use thalweg_operations::clock::wall_clock;
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TimestampMs};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::lanes::{LaneKey, Lanes, Returned};
use super::target::{self, Outcome, Single};
use crate::context::{Context, mirror_state};
use crate::mirrors::{Halt, Head, MirrorPartition, Mirrors, Slot};
use crate::plan::{FetchId, SourceAnswer, SourceRequest, Stop, TargetAnswer, TargetRequest};
use crate::source::{Boundary, FetchPosition, Fetcher, SourceError, SourceErrorKind};

/// The interval at which all planners are polled, for new partitions and for the ends of pauses.
const TICK: Duration = Duration::from_millis(100);
/// A partition is idle after this time without records.
const IDLE_MS: i64 = 5_000;
/// A throttle of this length is worth a warning.
const THROTTLE_NOTED: Duration = Duration::from_secs(5);
/// The most reads and deletions in flight.
const SINGLES_MAX: usize = 16;

enum Event {
    Fetched(Box<Returned>),
    /// The pause of a lane has ended.
    Rested(LaneKey, Box<Fetcher>),
    Bounds(Vec<(Slot, FetchId, Result<SourceAnswer, SourceError>)>),
    Target(Vec<(Slot, Outcome)>),
}

struct Worker {
    context: Arc<Context>,
    lanes: Lanes,
    tasks: JoinSet<Event>,
    turns: Arc<Semaphore>,
    /// The requests of the current step. A broker that hangs delays only its own appends.
    appends: BTreeMap<BrokerId, Vec<(Slot, MirrorAppend)>>,
    bounds: Vec<((Slot, FetchId), (String, PartitionIndex))>,
}

/// Copies the records of all mirrors, until the future is dropped.
pub(crate) async fn copy_records(context: Arc<Context>) {
    let mut worker = Worker {
        lanes: Lanes::new(context.source.clone(), context.options.scope.rate()),
        tasks: JoinSet::new(),
        turns: Arc::new(Semaphore::new(SINGLES_MAX)),
        appends: BTreeMap::new(),
        bounds: Vec::new(),
        context: Arc::clone(&context),
    };
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let event = tokio::select! {
            _ = ticks.tick() => None,
            Some(joined) = worker.tasks.join_next() => match joined {
                Ok(event) => Some(event),
                Err(error) => return context.end(format!("a request of the copier has failed: {error}")),
            },
        };
        worker.step(&mut context.mirrors.locked(), event, wall_clock());
    }
}

impl Worker {
    fn step(&mut self, mirrors: &mut Mirrors, event: Option<Event>, now: TimestampMs) {
        match event {
            Some(event) => self.handle(mirrors, event, now),
            None => {
                for mirror in mirrors.by_id.values_mut() {
                    for (index, partition) in mirror.partitions.iter_mut().enumerate() {
                        self.poll(mirror.head.slot(index), &mirror.head, partition, now);
                    }
                }
            }
        }
        while let Some(Ok(event)) = self.tasks.try_join_next() {
            self.handle(mirrors, event, now);
        }
        for (leader, slot) in self.lanes.take_joining() {
            if let Some((head, partition)) = mirrors.get(slot)
                && is_quiet(partition, now)
            {
                self.lanes.lane(leader, false).waiting.remove(&slot);
                partition.is_idle = true;
                partition.planner.withdraw_fetch();
                self.poll(slot, head, partition, now);
            }
        }
        self.send(mirrors);
    }

    fn handle(&mut self, mirrors: &mut Mirrors, event: Event, now: TimestampMs) {
        match event {
            Event::Fetched(returned) => self.fetched(mirrors, *returned, now),
            Event::Rested(key, fetcher) => self.lanes.free(key, *fetcher),
            Event::Bounds(answers) => {
                for (slot, id, answer) in answers {
                    self.source_answered(mirrors, (slot, id), answer, now);
                }
            }
            Event::Target(outcomes) => {
                for (slot, outcome) in outcomes {
                    self.target_answered(mirrors, slot, outcome, now);
                }
            }
        }
    }

    fn poll(&mut self, slot: Slot, head: &Head, partition: &mut MirrorPartition, now: TimestampMs) {
        if let Some(request) = partition.planner.poll_target(now) {
            self.ask_target(slot, head, partition.our_leader, request);
        }
        let Some(leader) = partition.source_leader.broker else {
            if head.halt.is_none() {
                self.context.leaders_wanted.notify_one();
            }
            return;
        };
        let topic = head.name.as_str();
        let index = slot.at.partition;
        match partition.planner.poll_source(now) {
            None if partition.planner.is_backed_up() => {
                self.lanes.lane(leader, false).is_hurried = true;
            }
            None => {}
            Some((id, SourceRequest::Bounds)) => {
                self.bounds.push(((slot, id), (topic.into(), index)));
            }
            Some((id, SourceRequest::Fetch { offset })) => {
                let is_quiet = is_quiet(partition, now);
                partition.is_idle &= is_quiet;
                if is_quiet && !partition.is_idle {
                    self.lanes.lane(leader, true).joining.insert(slot);
                }
                let position = FetchPosition {
                    topic: topic.to_owned(),
                    topic_id: head.source_id,
                    partition: index,
                    leader_epoch: partition.source_leader.epoch,
                    offset,
                };
                self.lanes.lane(leader, partition.is_idle).waiting.insert(slot, (id, position));
            }
        }
    }

    fn ask_target(&mut self, slot: Slot, head: &Head, leader: BrokerId, request: TargetRequest) {
        let empty = MirrorAppend::new(head.name.clone(), head.id, slot.at.partition);
        let append = match request {
            TargetRequest::Read { offset } => {
                return self.ask_single(slot, head, Single::Read(offset));
            }
            TargetRequest::Delete { before } => {
                return self.ask_single(slot, head, Single::Delete(before));
            }
            TargetRequest::Confirm => empty,
            TargetRequest::Append { expected_end, batches, end } if batches.is_empty() => {
                empty.at(expected_end).fill_to(end)
            }
            TargetRequest::Append { expected_end, batches, .. } => {
                empty.at(expected_end).batches(batches)
            }
        };
        self.appends.entry(leader).or_default().push((slot, append));
    }

    fn ask_single(&mut self, slot: Slot, head: &Head, request: Single) {
        let admin = self.context.admin.clone();
        let turns = Arc::clone(&self.turns);
        let asked = target::single(admin, turns, (head.name.clone(), slot), request);
        self.tasks.spawn(async { Event::Target(asked.await) });
    }

    fn send(&mut self, mirrors: &mut Mirrors) {
        for appends in std::mem::take(&mut self.appends).into_values() {
            let appended = target::append(self.context.admin.clone(), appends);
            self.tasks.spawn(async { Event::Target(appended.await) });
        }
        for fetch in self.lanes.begin(mirrors) {
            self.tasks.spawn(async { Event::Fetched(Box::new(fetch.await)) });
        }
        if self.bounds.is_empty() {
            return;
        }
        let (asked, partitions): (Vec<_>, Vec<_>) = self.bounds.drain(..).unzip();
        let source = self.context.source.clone();
        self.tasks.spawn(async move {
            let starts = source.offsets(&partitions, Boundary::Start).await;
            let ends = source.offsets(&partitions, Boundary::End).await;
            let bounds = |start: Result<Offset, SourceError>, end: Result<Offset, SourceError>| {
                Ok(SourceAnswer::Bounds { log_start: start?, high_watermark: end? })
            };
            let answers = asked.into_iter().zip(starts.into_iter().zip(ends));
            Event::Bounds(answers.map(|((slot, id), it)| (slot, id, bounds(it.0, it.1))).collect())
        });
    }

    fn fetched(&mut self, mirrors: &mut Mirrors, returned: Returned, now: TimestampMs) {
        let pause = self.lanes.pause_after(&returned);
        if returned.result.is_ok() {
            self.excuse_throttle(mirrors, &returned, now);
        }
        let Returned { key, fetcher, asked, result, .. } = returned;
        if pause.is_zero() {
            self.lanes.free(key, fetcher);
        } else {
            self.tasks.spawn(async move {
                sleep(pause).await;
                Event::Rested(key, Box::new(fetcher))
            });
        }
        let is_broken = result.is_err();
        let results = result.unwrap_or_else(|error| vec![Err(error); asked.len()]);
        for ((slot, id, offset), result) in asked.into_iter().zip(results) {
            let answer = result.map(|it| {
                let has_records = it.high_watermark > offset || !it.batches.is_empty();
                if has_records && let Some((_, partition)) = mirrors.get(slot) {
                    partition.active_at = now;
                }
                let log_start = it.log_start;
                let high_watermark = it.high_watermark;
                SourceAnswer::Fetched { batches: it.batches, log_start, high_watermark }
            });
            self.source_answered(mirrors, (slot, id), answer, now);
        }
        if is_broken {
            // The broker may have restarted, which its other lane need not notice.
            let partitions = mirrors.by_id.values_mut().flat_map(|it| &mut it.partitions);
            let led = partitions.filter(|it| it.source_leader.broker == Some(key.leader));
            led.filter(|it| it.planner.is_following()).for_each(|it| it.planner.doubt_source());
        }
    }

    /// Otherwise the planners would compare their overlaps again after each long throttle, and
    /// never get further.
    fn excuse_throttle(&mut self, mirrors: &mut Mirrors, returned: &Returned, now: TimestampMs) {
        let throttled = returned.fetcher.throttled();
        if throttled >= THROTTLE_NOTED {
            self.context.notes.warn(
                "a quota of the source slows the copier down; raise its consumer_byte_rate there",
            );
        }
        let throttled_ms = i64::try_from(throttled.as_millis()).unwrap_or(0);
        if throttled_ms == 0 {
            return;
        }
        let waiting = self.lanes.lane(returned.key.leader, returned.key.is_idle).waiting.keys();
        for slot in returned.asked.iter().map(|(slot, ..)| slot).chain(waiting) {
            if let Some((_, partition)) = mirrors.get(*slot) {
                partition.planner.excuse_silence(now, throttled_ms);
            }
        }
    }

    fn source_answered(
        &mut self,
        mirrors: &mut Mirrors,
        (slot, id): (Slot, FetchId),
        answer: Result<SourceAnswer, SourceError>,
        now: TimestampMs,
    ) {
        let Some((head, partition)) = mirrors.get(slot) else { return };
        let answer = answer.unwrap_or_else(|error| self.source_error(&error, partition, now));
        partition.planner.source_answered(now, id, answer);
        if head.halt.is_none()
            && partition.planner.progress(now).stop.is_some_and(Stop::is_divergence)
        {
            return mirrors.halt(slot.at.topic, Halt::Diverged);
        }
        self.check_and_poll(slot, head, partition, now);
    }

    fn source_error(
        &self,
        error: &SourceError,
        partition: &mut MirrorPartition,
        now: TimestampMs,
    ) -> SourceAnswer {
        match error.kind {
            SourceErrorKind::OutOfRange => return SourceAnswer::OutOfRange,
            SourceErrorKind::Corrupt => return SourceAnswer::Damaged,
            SourceErrorKind::Denied | SourceErrorKind::Login | SourceErrorKind::Unsupported => {
                partition.refusal = Some((now, error.to_string()));
            }
            _ => {
                self.context.notes.trouble("fetch from the source", error);
                self.context.leaders_wanted.notify_one();
            }
        }
        self.context.source_failed(error);
        SourceAnswer::Failed
    }

    fn target_answered(
        &mut self,
        mirrors: &mut Mirrors,
        slot: Slot,
        outcome: Outcome,
        now: TimestampMs,
    ) {
        let Some((head, partition)) = mirrors.get(slot) else { return };
        let figures = &self.context.figures;
        let is_error = matches!(outcome, Outcome::Refused(_) | Outcome::Failed(_));
        figures.target_errors.fetch_add(is_error.into(), Ordering::Relaxed);
        let answer = match outcome {
            Outcome::Promoted => return mirrors.halt(slot.at.topic, Halt::Promoted),
            Outcome::Appended(ends) => {
                TargetAnswer::Appended(mirror_state(ends, head.limits.unsaved_bytes_max))
            }
            Outcome::Answered(answer) => answer,
            Outcome::Overtaken => TargetAnswer::Failed,
            Outcome::Refused(text) => {
                partition.refusal = Some((now, text));
                TargetAnswer::Failed
            }
            Outcome::Failed(text) => {
                self.context.notes.trouble("append to the target", &text);
                TargetAnswer::Failed
            }
        };
        let before = partition.planner.progress(now).copied;
        partition.planner.target_answered(now, answer);
        let after = partition.planner.progress(now).copied;
        figures.copied_bytes.fetch_add(after.bytes - before.bytes, Ordering::Relaxed);
        figures.copied_records.fetch_add(after.records - before.records, Ordering::Relaxed);
        self.check_and_poll(slot, head, partition, now);
    }

    fn check_and_poll(
        &mut self,
        slot: Slot,
        head: &Head,
        partition: &mut MirrorPartition,
        now: TimestampMs,
    ) {
        if let Err(violation) = partition.planner.check_invariants() {
            partition.planner.halt();
            self.context.end(format!("topic {}: {violation}", head.name));
        }
        self.poll(slot, head, partition, now);
    }
}

fn is_quiet(partition: &MirrorPartition, now: TimestampMs) -> bool {
    partition.planner.is_following() && now.since(partition.active_at) > IDLE_MS
}
