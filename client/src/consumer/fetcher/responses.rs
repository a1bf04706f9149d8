//! Applies the response of a fetch to each of its partitions.
//!
//! Records go into the fetch buffer, in which `slot` is the partition's index. An error leads to a
//! retry, moves the position as the consumer's policies allow, or stops the partition.

use std::time::Duration;

use thalweg_protocol::native::{ApiError, FetchResponse, FetchedPartition};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, Retry, TopicId};

use super::super::commit::GroupPartition;
use super::super::fetch_buffer::{FetchBuffer, FetchSource, PartitionState};
use super::super::group_event::GroupEvent;
use super::super::options::{OnCorrupt, OnOutOfRange};
use super::super::start_at::StartAt;
use super::response_observer::RequestedPartition;
use super::stalls::{owes_records, records_withheld};
use super::{Fetcher, InflightFetch};
use crate::clock::{millis, now};
use crate::error::{CallError, ConsumeError, RefusalDetail};

/// How long to retry `OffsetOutOfRange` above the high watermark if the offset was reached by
/// reading.
const LAGGING_GRACE: Duration = Duration::from_secs(5);

/// The most time beyond its long poll for which one response counts as a stall. This process may
/// have been suspended for the rest.
const STALL_EXCESS_MAX: Duration = Duration::from_secs(1);

/// Work that remains after the response for a partition was applied.
enum Next {
    Nothing,
    Refresh,
    SeekAnew(StartAt),
}

impl Fetcher {
    pub(super) fn handle_response(
        &mut self,
        fetch: &InflightFetch,
        response: Result<FetchResponse, CallError>,
    ) {
        self.budget.release(&fetch.reservation);
        let failed = response.as_ref().err();
        if let Some(broker) = self.brokers.get_mut(&fetch.address) {
            broker.in_flight = broker.in_flight.saturating_sub(1);
            broker.last_response_at = now();
            if let Some(error) = failed {
                let now = now();
                broker.is_unreachable =
                    !matches!(error, CallError::Refused { .. } | CallError::Busy { .. });
                if broker.retry_at.is_none_or(|at| at <= now) {
                    broker.retry_at = Some(now + broker.backoff.next(fastrand::f64()));
                }
            } else {
                broker.backoff.reset();
            }
        }
        self.has_response |= response.is_ok();
        match response {
            Ok(response) => self.apply_response(fetch, response),
            Err(error) => {
                tracing::debug!(address = %fetch.address, %error, "fetch failed");
                self.fetch_failed(fetch, error);
            }
        }
    }

    /// Gives up a fetch whose broker has been silent for the `api_timeout`.
    pub(super) fn handle_silence(&mut self, fetch: &InflightFetch) {
        let waited = self.router.options().api_timeout;
        for requested in &fetch.partitions {
            // After a silent follower, the leader gets the full time.
            if let Some(state) = self.shared.buffer().partitions.get_mut(requested.slot)
                && state.generation == requested.generation
                && !matches!(state.source, FetchSource::Follower { .. })
            {
                state.stalled_for = waited;
            }
        }
        let address = fetch.address.to_string();
        let error = CallError::TimedOut { address, api: "Fetch", waited_ms: millis(waited).into() };
        self.handle_response(fetch, Err(error));
    }

    /// The time that a fetch has waited in vain. `None` if its response has records, which may have
    /// left no space for other partitions, or if a quota explains the wait.
    fn futile_wait(&self, fetch: &InflightFetch, response: &FetchResponse) -> Option<Duration> {
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let is_empty = partitions.all(|partition| partition.records.is_empty());
        let is_throttled = self.router.options().events.stats().throttled_ms > fetch.throttled_ms;
        let waited_max = self.options.fetch_wait_max + STALL_EXCESS_MAX;
        (is_empty && !is_throttled).then(|| waited_max.min(now() - fetch.sent_at))
    }

    /// Adds to the stall of a partition. If the client limits stalls, the stall becomes a failure
    /// after the `api_timeout`. Otherwise even an empty response ends a failure.
    fn stall(&mut self, state: &mut PartitionState, waited: Duration) {
        let limits_stalls = self.router.options().limits_stalls;
        if !limits_stalls {
            state.failing_since = None;
        }
        // An earlier error names the cause better.
        if state.failing_since.is_some() {
            return;
        }
        self.last_error = records_withheld();
        state.stalled_for += waited;
        if limits_stalls && state.stalled_for >= self.router.options().api_timeout {
            state.note_failure(now(), limits_stalls);
        }
    }

    fn fetch_failed(&mut self, fetch: &InflightFetch, error: CallError) {
        let is_final = error.retry() == Retry::Never;
        {
            let mut buffer = self.shared.buffer();
            for one in &fetch.partitions {
                let slot = one.slot;
                let Some(state) = end_fetch_if_current(&mut buffer, one) else {
                    continue;
                };
                state.promote_prefetch(one.generation);
                state.note_failure(now(), self.router.options().limits_stalls);
                let was_follower = state.source.fall_back(now());
                if is_final && !was_follower {
                    let failure = final_failure(state, &error);
                    buffer.fail(slot, failure, true);
                }
            }
        }
        self.refresh.want();
        self.last_error = error;
    }

    fn apply_response(&mut self, fetch: &InflightFetch, response: FetchResponse) {
        let futile_wait = self.futile_wait(fetch, &response);
        let mut responses = response.topics.into_iter().flat_map(|topic| {
            let id = topic.topic;
            topic.partitions.into_iter().map(move |one| (id, one))
        });
        for one in &fetch.partitions {
            let response = responses.next();
            let has_records = response.as_ref().is_some_and(|(_, one)| !one.records.is_empty());
            if let Some(broker) = self.brokers.get_mut(&fetch.address).filter(|_| has_records) {
                broker.next_slot = one.slot + 1;
            }
            self.apply_partition(one, response, futile_wait);
        }
    }

    fn apply_partition(
        &mut self,
        requested: &RequestedPartition,
        response: Option<(TopicId, FetchedPartition)>,
        futile_wait: Option<Duration>,
    ) {
        let shared = self.shared.clone();
        let mut buffer = shared.buffer();
        if end_fetch_if_current(&mut buffer, requested).is_none() {
            return;
        }
        let next = self.apply_current(&mut buffer, requested, response, futile_wait);
        let Some(state) = buffer.partitions.get_mut(requested.slot) else {
            return;
        };
        state.promote_prefetch(requested.generation);
        match next {
            Next::Nothing => {}
            Next::Refresh => self.refresh.want(),
            Next::SeekAnew(start) => self.seek_anew(requested.slot, state, start),
        }
    }

    fn apply_current(
        &mut self,
        buffer: &mut FetchBuffer,
        requested: &RequestedPartition,
        response: Option<(TopicId, FetchedPartition)>,
        futile_wait: Option<Duration>,
    ) -> Next {
        let slot = requested.slot;
        let Some(state) = buffer.partitions.get_mut(slot) else {
            return Next::Nothing;
        };
        let one = match response {
            Some((id, one)) if id == requested.topic && one.partition == state.partition => one,
            _ => {
                self.pause(state);
                return Next::Refresh;
            }
        };
        if one.error.is_some() {
            return self.refused(buffer, slot, &one);
        }
        match futile_wait {
            Some(waited) if owes_records(&one, state.fetch_offset, self.options.isolation) => {
                self.stall(state, waited);
            }
            _ => state.end_failure(),
        }
        state.retry_at = None;
        state.high_watermark = Some(one.high_watermark).filter(|end| *end != Offset::NONE);
        state.was_fetched = true;
        if let Some(broker) = one.preferred_replica
            && let Some(leader) = self.router.leader(&state.topic, state.partition)
        {
            state.source = FetchSource::Follower { broker, epoch: leader.epoch };
        }
        let from = state.fetch_offset;
        if let Err(error) = buffer.fetched(slot, &one.records, one.aborted) {
            let message = error.to_string();
            return self.corrupt(buffer, slot, from, Offset::NONE, message);
        }
        Next::Nothing
    }

    fn pause(&self, state: &mut PartitionState) {
        let now = now();
        state.note_failure(now, self.router.options().limits_stalls);
        let mut backoff = self.router.backoff();
        // Partitions count no failures of their own, so always use the second delay of a new
        // back-off.
        let _ = backoff.next(1.0);
        state.retry_at = Some(now + backoff.next(fastrand::f64()));
    }

    fn refused(&mut self, buffer: &mut FetchBuffer, slot: usize, one: &FetchedPartition) -> Next {
        let (Some(state), Some(error)) = (buffer.partitions.get_mut(slot), &one.error) else {
            return Next::Nothing;
        };
        // Only the leader decides whether the position is valid.
        if state.source.fall_back(now()) {
            return Next::Nothing;
        }
        match error.code {
            ErrorCode::OffsetOutOfRange => self.out_of_range(buffer, slot, one),
            ErrorCode::Corrupt => {
                let from = state.fetch_offset;
                self.corrupt(buffer, slot, from, one.next_good, error.message.clone())
            }
            ErrorCode::LogTruncated => {
                let agreed = one.diverging.map(|end| end.end.min(state.fetch_offset));
                if self.options.on_out_of_range() == OnOutOfRange::Nearest
                    && let Some(agreed) = agreed
                {
                    self.go_on_at(buffer, slot, agreed);
                } else {
                    let failure = truncated(state, one);
                    buffer.fail(slot, failure, true);
                }
                Next::Nothing
            }
            code if code.retry() == Retry::Never => {
                let failure = refusal(state, error, None);
                buffer.fail(slot, failure, true);
                Next::Nothing
            }
            code => {
                let hint = one.leader;
                let metadata = self.router.metadata();
                let hinted =
                    hint.is_some_and(|hint| metadata.hint(&state.topic, state.partition, hint));
                if hinted {
                    return Next::Nothing;
                }
                self.pause(state);
                self.last_error = CallError::Refused {
                    address: "the leader".to_owned(),
                    api: "Fetch",
                    error: error.clone(),
                };
                if code.retry() == Retry::AfterRefresh { Next::Refresh } else { Next::Nothing }
            }
        }
    }

    fn out_of_range(&self, buffer: &mut FetchBuffer, slot: usize, one: &FetchedPartition) -> Next {
        let Some(state) = buffer.partitions.get_mut(slot) else {
            return Next::Nothing;
        };
        // The log moved on between the lookup of the start offset and the first fetch.
        if let Some(origin) = state.origin.filter(|origin| !matches!(origin, StartAt::Offset(_))) {
            self.pause(state);
            return Next::SeekAnew(origin);
        }
        // A new leader learns the high watermark with a delay, although records up to there were
        // already read.
        let was_read =
            state.last_epoch != LeaderEpoch::UNCHECKED && one.log_start <= state.fetch_offset;
        let since = state.failing_since.unwrap_or_else(now);
        if was_read && state.fetch_offset > one.high_watermark && now() < since + LAGGING_GRACE {
            self.pause(state);
            return Next::Refresh;
        }
        let next = match self.options.on_out_of_range() {
            OnOutOfRange::Earliest => one.log_start,
            OnOutOfRange::Latest => one.high_watermark,
            OnOutOfRange::Nearest => state.fetch_offset.min(one.high_watermark).max(one.log_start),
            OnOutOfRange::Fail => Offset::NONE,
        };
        if next == Offset::NONE {
            let failure = ConsumeError::OffsetOutOfRange {
                topic: state.topic.to_string(),
                partition: state.partition,
                offset: state.fetch_offset,
                log_start: one.log_start,
                log_end: one.high_watermark,
            };
            buffer.fail(slot, failure, true);
        } else {
            self.go_on_at(buffer, slot, next);
        }
        Next::Nothing
    }

    /// Continues at an offset that the log holds, and reports that.
    fn go_on_at(&self, buffer: &mut FetchBuffer, slot: usize, next: Offset) {
        let Some(state) = buffer.partitions.get(slot) else {
            return;
        };
        let topic = state.topic.clone();
        let partition = state.partition;
        let wanted = state.fetch_offset;
        if !buffer.reports_events() {
            tracing::warn!(
                %topic, %partition, %wanted, %next,
                "the log does not hold the next offset: continuing at another one"
            );
        }
        let partition = GroupPartition { topic, partition };
        let event = GroupEvent::OffsetOutOfRange { partition, wanted, next };
        self.options.group.notify(&event);
        buffer.push_event(event, Vec::new());
        buffer.move_to(slot, next);
    }

    /// Handles damage from `offset` on: skips it if allowed and possible, otherwise stops the
    /// partition.
    fn corrupt(
        &self,
        buffer: &mut FetchBuffer,
        slot: usize,
        offset: Offset,
        next_good: Offset,
        message: String,
    ) -> Next {
        let Some(state) = buffer.partitions.get_mut(slot) else {
            return Next::Nothing;
        };
        if self.options.on_corrupt == OnCorrupt::Skip && next_good > offset {
            tracing::warn!(
                topic = %state.topic, partition = %state.partition, from = %offset, to = %next_good,
                %message, "skipping a damaged range"
            );
            buffer.move_to(slot, next_good);
            return Next::Nothing;
        }
        let failure = ConsumeError::Corrupt {
            topic: state.topic.to_string(),
            partition: state.partition,
            offset,
            next_good,
            message,
        };
        buffer.fail(slot, failure, true);
        Next::Nothing
    }
}

/// Ends the partition's fetch and returns its state, if the fetch is still current: no seek has
/// happened since, and a prefetch begins where the previous response ended.
fn end_fetch_if_current<'a>(
    buffer: &'a mut FetchBuffer,
    requested: &RequestedPartition,
) -> Option<&'a mut PartitionState> {
    let state = buffer.partitions.get_mut(requested.slot)?;
    (state.generation == requested.generation && state.fetch_ended(requested.from)).then_some(state)
}

fn final_failure(state: &PartitionState, error: &CallError) -> ConsumeError {
    let code = error.code().unwrap_or(ErrorCode::UnsupportedVersion);
    refusal(state, &ApiError::new(code, error.to_string()), error.detail())
}

fn refusal(
    state: &PartitionState,
    error: &ApiError,
    detail: Option<RefusalDetail>,
) -> ConsumeError {
    let partition = state.partition;
    let topic = &state.topic;
    let offset = state.fetch_offset;
    ConsumeError::Refused {
        operation: format!("read partition {partition} of topic {topic} from offset {offset}"),
        code: error.code,
        message: error.message.clone(),
        detail,
    }
}

fn truncated(state: &PartitionState, one: &FetchedPartition) -> ConsumeError {
    let (safe, epoch) = match one.diverging {
        Some(end) => (end.end.min(state.fetch_offset), end.epoch),
        None => (Offset::NONE, state.last_epoch),
    };
    ConsumeError::LogTruncated {
        topic: state.topic.to_string(),
        partition: state.partition,
        offset: state.fetch_offset,
        safe,
        epoch,
    }
}
