//! The fetch buffer: prefetched data of all partitions, with the state and next fetch offset of
//! each.
//!
//! Shared by the consumer's handle and its fetcher under one mutex that is held briefly. Pure:
//! receives the time, does no I/O. A seek raises the partition's generation; data fetched under an
//! older generation is discarded.
//!
//! ```text
//!     40 41 42 43 44 | 45 46 47 48 | 49 50
//!     ^ position       prefetched    ^ fetch offset
//! ```
//!
//! Invariants: prefetched data of a partition is contiguous up to `fetch_offset`; `buffered_bytes`
//! counts queued data and the data that the handle is reading.

mod assignment;
mod prefetch;
mod source;

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::batch::{BatchError, BatchHeader, HEADER_BYTES};
use thalweg_protocol::{
    AbortedTransaction, LeaderEpoch, Offset, PartitionIndex, TimeRange, TopicId, TopicName,
};

pub(crate) use assignment::PartitionStart;
pub(crate) use prefetch::{Prefetch, should_prefetch};
pub(crate) use source::FetchSource;

use super::commit::{CommitError, GroupPartition};
use super::group_event::GroupEvent;
use super::progress::ConsumerProgress;
use super::start_at::StartAt;
use crate::clock::Instant;
use crate::error::ConsumeError;

/// Whether a partition is read, and why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    Reading,
    Paused,
    /// Failed; a seek restarts it.
    Stopped,
    /// Reached its requested end.
    Finished,
    /// Revoked by the group.
    Gone,
}

/// The fetch state of one partition.
#[derive(Debug)]
pub(crate) struct PartitionState {
    pub(crate) topic: TopicName,
    pub(crate) id: TopicId,
    pub(crate) partition: PartitionIndex,
    pub(crate) activity: Activity,
    pub(crate) generation: u64,
    /// The first offset to read, as of the last assignment.
    pub(crate) begin: Offset,
    pub(crate) fetch_offset: Offset,
    /// The leader epoch of the last fetched record. With it the leader detects that the log was
    /// truncated.
    pub(crate) last_epoch: LeaderEpoch,
    /// The start policy, until the first records are fetched. If the log has moved on by then, the
    /// start is looked up again.
    pub(crate) origin: Option<StartAt>,
    /// Reading ends before this offset.
    pub(crate) stop: Option<Offset>,
    /// Records of other times are not returned.
    pub(crate) times: TimeRange,
    /// The generation of the fetch, or of the lookup of the start offset, that is in flight.
    pub(crate) in_flight: Option<u64>,
    /// The prefetch of the data after the response that is arriving.
    pub(crate) prefetch: Option<Prefetch>,
    pub(crate) source: FetchSource,
    pub(crate) high_watermark: Option<Offset>,
    /// Whether a fetch has brought the high watermark since `log_ends` last looked.
    pub(crate) was_fetched: bool,
    pub(crate) retry_at: Option<Instant>,
    /// The time of the first failed fetch since the last successful one.
    pub(crate) failing_since: Option<Instant>,
    /// The time that fetches have spent without progress, before any of them has failed.
    pub(crate) stalled_for: Duration,
    pub(crate) missing_since: Option<Instant>,
    /// The handle's progress; a new one for each assignment by a group.
    pub(crate) progress: Arc<ConsumerProgress>,
    /// The progress of an earlier assignment, until the handle has reached the current one. Offsets
    /// that the application commits meanwhile come from that earlier assignment.
    pub(crate) former_progress: Option<Arc<ConsumerProgress>>,
    /// Whether the handle is reading data of this partition.
    pub(crate) is_being_read: bool,
    /// Whether the application has yet to handle the event that revokes the partition.
    pub(crate) is_event_pending: bool,
}

impl PartitionState {
    pub(crate) fn new(
        topic: &TopicName,
        id: TopicId,
        partition: PartitionIndex,
        at: Offset,
        origin: Option<StartAt>,
    ) -> Self {
        Self {
            topic: topic.clone(),
            id,
            partition,
            activity: Activity::Reading,
            generation: 0,
            begin: at,
            fetch_offset: at,
            last_epoch: LeaderEpoch::UNCHECKED,
            origin,
            stop: None,
            times: TimeRange::ALL,
            in_flight: None,
            prefetch: None,
            source: FetchSource::Leader,
            high_watermark: None,
            was_fetched: false,
            retry_at: None,
            failing_since: None,
            stalled_for: Duration::ZERO,
            missing_since: None,
            progress: Arc::new(ConsumerProgress::new(at)),
            former_progress: None,
            is_being_read: false,
            is_event_pending: false,
        }
    }

    pub(crate) fn group_partition(&self) -> GroupPartition {
        GroupPartition { topic: self.topic.clone(), partition: self.partition }
    }

    /// The assignment from which the application has its records.
    pub(crate) fn read_progress(&self) -> Arc<ConsumerProgress> {
        Arc::clone(self.former_progress.as_ref().unwrap_or(&self.progress))
    }

    /// Sets the start offset that the start policy resolved to.
    pub(crate) fn begin_at(&mut self, at: Offset) {
        self.begin = at;
        self.fetch_offset = at;
        self.progress = Arc::new(ConsumerProgress::new(at));
    }

    /// Continues at the group's committed offset.
    pub(crate) fn resume_from(&mut self, at: Offset, epoch: LeaderEpoch) {
        self.begin_at(at);
        self.last_epoch = epoch;
        self.origin = None;
        self.progress.set_epoch(epoch);
        self.progress.commit(at);
    }

    /// Whether the partition has a position to continue from: false if it stopped before its start
    /// was found.
    pub(crate) fn has_position(&self) -> bool {
        self.activity != Activity::Stopped || self.progress.done() != self.begin
    }

    /// Whether the partition is not read any more.
    pub(crate) const fn is_over(&self) -> bool {
        matches!(self.activity, Activity::Stopped | Activity::Finished | Activity::Gone)
    }

    /// Makes fetches in flight stale: their data will be discarded.
    pub(crate) const fn invalidate(&mut self) {
        self.generation += 1;
        self.prefetch = None;
    }

    /// Notes that the partition cannot be read. If the client `limits_stalls`, a stall just before
    /// counts as part of the failure.
    pub(crate) fn note_failure(&mut self, now: Instant, limits_stalls: bool) {
        let stalled_for = std::mem::take(&mut self.stalled_for);
        let stalled_since = now.checked_sub(stalled_for).filter(|_| limits_stalls);
        self.failing_since.get_or_insert(stalled_since.unwrap_or(now));
    }

    pub(crate) const fn end_failure(&mut self) {
        self.failing_since = None;
        self.stalled_for = Duration::ZERO;
    }

    /// Whether a fetch is due; memory is checked elsewhere.
    pub(crate) fn needs_fetch(&self) -> bool {
        self.activity == Activity::Reading
            && self.in_flight != Some(self.generation)
            && self.stop.is_none_or(|stop| self.fetch_offset < stop)
    }
}

/// An item of the queue from the fetcher to the handle.
#[derive(Debug)]
pub(crate) enum BufferedItem {
    /// Whole batches, not verified yet, and the aborted transactions among them.
    Data { slot: usize, records: Bytes, aborted: Vec<AbortedTransaction> },
    /// The partition continues at another offset, lower or higher.
    Moved { slot: usize, to: Offset },
    /// An error; the partition may have stopped. Without a slot it concerns the whole group.
    Error { slot: Option<usize>, error: ConsumeError },
    /// A group event; the partitions in `slots` are released once the application has handled it.
    Event { event: Box<GroupEvent>, slots: Vec<usize> },
}

impl BufferedItem {
    const fn slot(&self) -> Option<usize> {
        match self {
            Self::Data { slot, .. } | Self::Moved { slot, .. } => Some(*slot),
            Self::Error { slot, .. } => *slot,
            Self::Event { .. } => None,
        }
    }
}

/// Prefetched data and state of all partitions of a consumer.
#[derive(Debug, Default)]
pub(crate) struct FetchBuffer {
    /// The index of a partition in this list is its *buffer slot*.
    pub(crate) partitions: Vec<PartitionState>,
    queue: VecDeque<BufferedItem>,
    buffered_bytes: usize,
    /// Wakes the handle's task while it waits for an item.
    waker: Option<Waker>,
    /// Whether a group may still assign partitions: an empty buffer is not the end then.
    is_open: bool,
    /// Whether the application takes events, not only records.
    wants_events: bool,
}

impl FetchBuffer {
    pub(crate) const fn buffered_bytes(&self) -> usize {
        self.buffered_bytes
    }

    /// The start of the longest ongoing failure; `None` while all partitions can be read.
    pub(crate) fn failing_since(&self) -> Option<Instant> {
        let reading = self.partitions.iter().filter(|state| state.activity == Activity::Reading);
        reading.filter_map(|state| state.failing_since).min()
    }

    /// The start of the longest stall, unless the application has other records to read.
    pub(crate) fn stalled_since(&self, now: Instant) -> Option<Instant> {
        if self.buffered_bytes > 0 {
            return None;
        }
        let reading = self.partitions.iter().filter(|state| state.activity == Activity::Reading);
        let longest = reading.map(|state| state.stalled_for).max()?;
        now.checked_sub(longest).filter(|_| !longest.is_zero())
    }

    /// The next item. If there is none, `waker` is woken when an item arrives or reading ends.
    pub(crate) fn pop(&mut self, waker: &Waker) -> Option<BufferedItem> {
        let item = self.queue.pop_front();
        if let Some(BufferedItem::Data { slot, .. }) = &item
            && let Some(state) = self.partitions.get_mut(*slot)
        {
            state.is_being_read = true;
        }
        if item.is_none() && !self.waker.as_ref().is_some_and(|old| old.will_wake(waker)) {
            self.waker = Some(waker.clone());
        }
        item
    }

    /// Frees the memory of data that the handle has finished reading.
    pub(crate) fn release(&mut self, slot: usize, bytes: usize) {
        self.buffered_bytes -= bytes;
        if let Some(state) = self.partitions.get_mut(slot) {
            state.is_being_read = false;
        }
    }

    /// Whether no item can follow.
    pub(crate) fn is_over(&self) -> bool {
        self.queue.is_empty()
            && !self.is_open
            && self.partitions.iter().all(PartitionState::is_over)
    }

    pub(crate) fn find(&self, topic: &str, partition: PartitionIndex) -> Option<usize> {
        let compare = |state: &PartitionState| {
            (state.topic.as_str(), state.partition).cmp(&(topic, partition))
        };
        // The slots are usually in order. If they are not, the binary search may miss.
        let slot = self.partitions.binary_search_by(compare).ok();
        slot.or_else(|| self.partitions.iter().position(|state| compare(state).is_eq()))
    }

    /// The partitions that are not revoked.
    pub(crate) fn assigned(&self) -> impl Iterator<Item = &PartitionState> {
        self.partitions.iter().filter(|state| state.activity != Activity::Gone)
    }

    /// The first record whose dropped work holds back commits.
    pub(crate) fn abandoned(&self) -> Option<CommitError> {
        self.assigned().find_map(|state| {
            let offset = state.progress.unfinished().first_abandoned()?;
            Some(CommitError::Abandoned { partition: state.group_partition(), offset })
        })
    }

    /// Like [`Self::find`], without revoked partitions.
    pub(crate) fn find_assigned(&self, topic: &str, partition: PartitionIndex) -> Option<usize> {
        let slot = self.find(topic, partition)?;
        let state = self.partitions.get(slot)?;
        (state.activity != Activity::Gone).then_some(slot)
    }

    /// Continues at `at`. Discards prefetched data and fetches in flight.
    pub(crate) fn restart(&mut self, slot: usize, at: Offset, activity: Activity) {
        self.forget(slot);
        if let Some(state) = self.partitions.get_mut(slot) {
            state.invalidate();
            state.fetch_offset = at;
            state.last_epoch = LeaderEpoch::UNCHECKED;
            state.activity = activity;
            state.origin = None;
            state.retry_at = None;
            state.end_failure();
        }
    }

    /// Continues at another offset after the prefetched data.
    pub(crate) fn move_to(&mut self, slot: usize, to: Offset) {
        if let Some(state) = self.partitions.get_mut(slot) {
            state.fetch_offset = to;
            state.last_epoch = LeaderEpoch::UNCHECKED;
            self.queue.push_back(BufferedItem::Moved { slot, to });
            self.wake();
        }
    }

    /// Stops reading a partition and discards its prefetched data.
    pub(crate) fn end(&mut self, slot: usize, activity: Activity) {
        self.forget(slot);
        if let Some(state) = self.partitions.get_mut(slot) {
            state.invalidate();
            state.activity = activity;
        }
    }

    fn forget(&mut self, slot: usize) {
        let bytes = &mut self.buffered_bytes;
        self.queue.retain(|item| {
            if item.slot() != Some(slot) {
                return true;
            }
            if let BufferedItem::Data { records, .. } = item {
                *bytes -= records.len();
            }
            false
        });
    }

    /// Queues fetched records for the handle, which verifies them.
    pub(crate) fn fetched(
        &mut self,
        slot: usize,
        records: &Bytes,
        aborted: Vec<AbortedTransaction>,
    ) -> Result<(), BatchError> {
        let Some(state) = self.partitions.get_mut(slot) else {
            return Ok(());
        };
        let walked = walk(records)?;
        let Some(end) = walked else {
            return Ok(());
        };
        if end.next <= state.fetch_offset {
            return Ok(());
        }
        state.fetch_offset = end.next;
        state.last_epoch = end.epoch;
        state.origin = None;
        let records = records.slice(..end.bytes);
        self.buffered_bytes += records.len();
        self.queue.push_back(BufferedItem::Data { slot, records, aborted });
        self.wake();
        Ok(())
    }

    /// Queues an error after the prefetched data; a final one stops the partition.
    pub(crate) fn fail(&mut self, slot: usize, error: ConsumeError, is_final: bool) {
        if let Some(state) = self.partitions.get_mut(slot).filter(|_| is_final) {
            state.invalidate();
            state.activity = Activity::Stopped;
        }
        self.queue.push_back(BufferedItem::Error { slot: Some(slot), error });
        self.wake();
    }

    pub(crate) fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

/// The end of the whole batches in fetched bytes.
struct End {
    bytes: usize,
    next: Offset,
    epoch: LeaderEpoch,
}

/// Decodes the headers only; the handle checks the records.
fn walk(records: &Bytes) -> Result<Option<End>, BatchError> {
    let mut end = None;
    let mut position = 0;
    while let Some(rest) = records.get(position..).filter(|rest| rest.len() >= HEADER_BYTES) {
        let header = BatchHeader::decode(rest)?;
        if rest.len() < header.total_bytes() {
            break;
        }
        position += header.total_bytes();
        end = Some(End { bytes: position, next: header.next_offset(), epoch: header.leader_epoch });
    }
    Ok(end)
}
