//! The event loop that copies records.
//!
//! Each partition has a planner, which makes all decisions and does no I/O. The loop only carries
//! its requests and their answers:
//!
//! ```text
//! planner --poll--> Requests --send--> task --Event--> Worker --answer--> planner
//! ```
//!
//! This file is the second half: it turns events into answers. A planner is polled right after its
//! answer, so an event costs only as much as the partitions that it concerns. Only a tick polls all
//! planners. The mirrors stay locked for one step, which never waits.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thalweg_operations::clock::wall_clock;
use thalweg_protocol::{BrokerId, TimestampMs};
use thalweg_safeguards::MutexExt;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{MissedTickBehavior, interval};

use super::lanes::{EndedFetch, SentFetch};
use super::requests::{CopierEvent, CopierRequests, SourceReply};
use super::target::MirrorAppendOutcome;
use crate::context::{Context, mirror_state};
use crate::mirrors::{Halt, Head, MirrorPartition, Mirrors, PlannerSlot};
use crate::plan::{CopyStop, SourceAnswer, TargetAnswer};
use crate::source::{Fetched, SourceError, SourceErrorKind};

/// The interval at which all planners are polled, for new partitions and for the ends of pauses.
const TICK: Duration = Duration::from_millis(100);
/// A throttle of this length is worth a warning.
const THROTTLE_NOTED: Duration = Duration::from_secs(5);

struct Worker {
    context: Arc<Context>,
    requests: CopierRequests,
}

/// Copies the records of all mirrors, until the future is dropped.
pub(crate) async fn copy_records(context: Arc<Context>) {
    let requests = CopierRequests::new(Arc::clone(&context));
    let mut worker = Worker { context: Arc::clone(&context), requests };
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let event = tokio::select! {
            _ = ticks.tick() => Ok(CopierEvent::Tick),
            Some(joined) = worker.requests.tasks.join_next() => joined,
        };
        match event.and_then(|event| with_ready(event, &mut worker.requests.tasks)) {
            Ok(events) => worker.step(&mut context.mirrors.locked(), events, wall_clock()),
            Err(error) => {
                return context.end(format!("a request of the copier has failed: {error}"));
            }
        }
    }
}

/// This event and all others that are ready. Fails for a task without an event, because its
/// planners would wait for ever.
fn with_ready(
    first: CopierEvent,
    tasks: &mut JoinSet<CopierEvent>,
) -> Result<Vec<CopierEvent>, JoinError> {
    let mut events = vec![first];
    while let Some(joined) = tasks.try_join_next() {
        events.push(joined?);
    }
    Ok(events)
}

impl Worker {
    /// Handles all events first, so that their requests are sent together.
    fn step(&mut self, mirrors: &mut Mirrors, events: Vec<CopierEvent>, now: TimestampMs) {
        for event in events {
            self.handle(mirrors, event, now);
        }
        self.requests.send(mirrors, now);
    }

    fn handle(&mut self, mirrors: &mut Mirrors, event: CopierEvent, now: TimestampMs) {
        match event {
            CopierEvent::Tick => self.requests.poll_all(mirrors, now),
            CopierEvent::Fetched(fetch) => self.fetch_ended(mirrors, *fetch, now),
            CopierEvent::PauseEnded(lane, fetcher) => self.requests.lanes.free(lane, *fetcher),
            CopierEvent::Bounds(replies) => {
                for reply in replies {
                    self.source_answered(mirrors, reply, now);
                }
            }
            CopierEvent::Target(outcomes) => {
                for (slot, outcome) in outcomes {
                    self.target_answered(mirrors, slot, outcome, now);
                }
            }
        }
    }

    /// Returns the connection to its lane, and gives each planner its part of the response.
    fn fetch_ended(&mut self, mirrors: &mut Mirrors, fetch: EndedFetch, now: TimestampMs) {
        let pause = self.requests.lanes.pause_after(&fetch);
        let has_failed = fetch.result.is_err();
        if !has_failed {
            self.excuse_throttle(mirrors, &fetch, now);
        }
        let EndedFetch { key, fetcher, asked, result, .. } = fetch;
        self.requests.free_lane_after(pause, key, fetcher);

        // The failure of the whole fetch is a failure of each partition.
        let results = result.unwrap_or_else(|error| vec![Err(error); asked.len()]);
        for (SentFetch { slot, id, offset }, result) in asked.into_iter().zip(results) {
            if let Ok(fetched) = &result
                && (fetched.high_watermark > offset || !fetched.batches.is_empty())
                && let Some((_, partition)) = mirrors.get(slot)
            {
                partition.active_at = now;
            }
            let answer = result.map(|Fetched { batches, log_start, high_watermark, .. }| {
                SourceAnswer::Fetched { batches, log_start, high_watermark }
            });
            self.source_answered(mirrors, SourceReply { slot, id, answer }, now);
        }
        if has_failed {
            recheck_sources_of(mirrors, key.leader);
        }
    }

    /// Tells the planners of a lane for how long a quota has held up its fetch. They would take
    /// that time for an outage, compare their last records with the source again after each long
    /// throttle, and never get further.
    fn excuse_throttle(&mut self, mirrors: &mut Mirrors, fetch: &EndedFetch, now: TimestampMs) {
        let throttled = fetch.fetcher.throttled();
        if throttled >= THROTTLE_NOTED {
            self.context.notes.warn(
                "a quota of the source slows the copier down; raise its consumer_byte_rate there",
            );
        }
        let throttled_ms = i64::try_from(throttled.as_millis()).unwrap_or(0);
        if throttled_ms == 0 {
            return;
        }
        let waiting = self.requests.lanes.lane(fetch.key).waiting.keys();
        for slot in fetch.asked.iter().map(|sent| &sent.slot).chain(waiting) {
            if let Some((_, partition)) = mirrors.get(*slot) {
                partition.planner.excuse_silence(now, throttled_ms);
            }
        }
    }

    /// Passes an answer of the source to its planner. A divergence halts the whole topic.
    fn source_answered(&mut self, mirrors: &mut Mirrors, reply: SourceReply, now: TimestampMs) {
        let SourceReply { slot, id, answer } = reply;
        let Some((head, partition)) = mirrors.get(slot) else { return };
        let answer = answer.unwrap_or_else(|error| self.source_error(&error, partition, now));
        partition.planner.source_answered(now, id, answer);
        let has_diverged =
            partition.planner.progress(now).stop.is_some_and(CopyStop::is_divergence);
        if has_diverged && head.halt.is_none() {
            return mirrors.halt(slot.topic_partition.topic, Halt::Diverged);
        }
        self.check_and_poll(slot, head, partition, now);
    }

    /// Turns an error into an answer, and reports it unless the planner can act on it.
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
                partition.note_refusal(now, error.to_string());
            }
            _ => {
                self.context.notes.still_trying("fetch from the source", error);
                self.context.leaders_wanted.notify_one();
            }
        }
        self.context.source_failed(error);
        SourceAnswer::Failed
    }

    /// Passes an answer of the mirror to its planner, and updates the metrics.
    fn target_answered(
        &mut self,
        mirrors: &mut Mirrors,
        slot: PlannerSlot,
        outcome: MirrorAppendOutcome,
        now: TimestampMs,
    ) {
        let Some((head, partition)) = mirrors.get(slot) else { return };
        let figures = &self.context.figures;
        let is_error =
            matches!(outcome, MirrorAppendOutcome::Refused(_) | MirrorAppendOutcome::Failed(_));
        figures.target_errors.fetch_add(is_error.into(), Ordering::Relaxed);
        let answer = match outcome {
            MirrorAppendOutcome::Promoted => {
                return mirrors.halt(slot.topic_partition.topic, Halt::Promoted);
            }
            MirrorAppendOutcome::Appended(ends) => {
                TargetAnswer::Appended(mirror_state(ends, head.limits.unsaved_bytes_max))
            }
            MirrorAppendOutcome::Answered(answer) => answer,
            MirrorAppendOutcome::Overtaken => TargetAnswer::Failed,
            MirrorAppendOutcome::Refused(text) => {
                partition.note_refusal(now, text);
                TargetAnswer::Failed
            }
            MirrorAppendOutcome::Failed(text) => {
                self.context.notes.still_trying("append to the target", &text);
                TargetAnswer::Failed
            }
        };
        let before = partition.planner.progress(now).copied;
        partition.planner.target_answered(now, answer);
        let after = partition.planner.progress(now).copied;
        figures.copied_bytes.fetch_add(after.bytes - before.bytes, Ordering::Relaxed);
        figures.copied_records.fetch_add(after.records - before.records, Ordering::Relaxed);
        if after.gaps > before.gaps && head.limits.tombstone_retention_ms.is_none() {
            self.context.notes.warn(&format!(
                "topic {}: the source's offsets have a gap; unless the topic was compacted \
                 earlier, the source's log is damaged, and the mirror may lack records",
                head.name
            ));
        }
        self.check_and_poll(slot, head, partition, now);
    }

    /// Ends the copier if the planner has violated an invariant, and else takes its next requests.
    fn check_and_poll(
        &mut self,
        slot: PlannerSlot,
        head: &Head,
        partition: &mut MirrorPartition,
        now: TimestampMs,
    ) {
        if let Err(violation) = partition.planner.check_invariants() {
            partition.planner.halt();
            self.context.end(format!("topic {}: {violation}", head.name));
        }
        self.requests.poll(slot, head, partition, now);
    }
}

/// Lets all partitions of a leader compare their last records again. The broker may have restarted
/// with shorter logs, which its other lane need not notice.
fn recheck_sources_of(mirrors: &mut Mirrors, leader: BrokerId) {
    for partition in mirrors.by_id.values_mut().flat_map(|mirror| &mut mirror.partitions) {
        if partition.source_leader.broker == Some(leader) && partition.planner.is_following() {
            partition.planner.recheck_source();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_task_behind_another_event_is_noticed() {
        let mut tasks = JoinSet::new();
        let task = tasks.spawn(std::future::pending::<CopierEvent>());
        task.abort();
        while !task.is_finished() {
            tokio::task::yield_now().await;
        }
        assert!(with_ready(CopierEvent::Tick, &mut tasks).is_err());
    }
}
