//! Follows a group in one partition: its commits, and how long its records wait for them.

use std::time::Duration;

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_runtime::Monotonic;

use super::observation::{GroupObservation, ObservedPartition};
use super::trend::per_hour;
use super::usual::UsualLength;

/// The commit interval of a group that has not shown a shorter interval. It is Kafka Connect's,
/// which has the longest default among the common readers.
pub(super) const ASSUMED_INTERVAL: Duration = Duration::from_mins(1);

/// The end of the log at some time. The time until the group commits that offset is its delay,
/// which needs no timestamps of records.
#[derive(Clone, Copy, Debug)]
struct EndMark {
    end: Offset,
    time: Monotonic,
}

#[derive(Debug)]
pub(super) struct PartitionWatch {
    committed: Offset,
    commit_time: TimestampMs,
    /// Without an offset, the reader may have begun anywhere up to here. It must read the later
    /// records.
    counted_from: Option<Offset>,
    /// The start of the time with readable records, and without progress.
    pub(super) waiting_since: Option<Monotonic>,
    /// The owner's last progress in any partition with a backlog. A reader works through its
    /// partitions in turn, so this partition has not been stalled until then.
    pub(super) busy_until: Monotonic,
    mark: Option<EndMark>,
    /// The time that the group needed for the last mark; `None` until it has reached a mark.
    last_delay: Option<Duration>,
    /// Two earlier ends of the log, the older first.
    earlier_ends: [Option<EndMark>; 2],
    pub(super) intervals: UsualLength,
    /// The end of the log when the trend's current period began.
    period_start: Option<Offset>,
    pub(super) written_per_hour: u64,
}

impl PartitionWatch {
    pub(super) fn new(seen: &ObservedPartition) -> Self {
        Self {
            committed: seen.committed,
            commit_time: seen.commit_time,
            counted_from: seen.end(),
            waiting_since: None,
            busy_until: Monotonic::ZERO,
            mark: None,
            last_delay: None,
            earlier_ends: [None; 2],
            intervals: UsualLength::default(),
            period_start: seen.end(),
            written_per_hour: 0,
        }
    }

    /// Whether the offset has moved, or the queue has finished a job, since the last observation.
    pub(super) fn has_progressed(&self, seen: &ObservedPartition) -> bool {
        if seen.ready.is_some() {
            seen.commit_time != self.commit_time
        } else {
            seen.committed != self.committed
        }
    }

    /// Whether a commit has just left records behind that are not from the last moments, so that
    /// the reader works on a backlog. Records count once they are between one and two `steps` old.
    pub(super) fn works_on_backlog(
        &mut self,
        seen: &ObservedPartition,
        step: Duration,
        now: Monotonic,
    ) -> bool {
        let [older, newer] = self.earlier_ends;
        if newer.is_none_or(|newer| now.since(newer.time) >= step) {
            self.earlier_ends = [newer, seen.end().map(|end| EndMark { end, time: now })];
        }
        self.has_progressed(seen) && older.is_some_and(|older| seen.committed < older.end)
    }

    /// Learns from a commit since the last observation, before which records had waited for `wait`.
    ///
    /// The wait is a lower bound of the commit interval. The gap between two commits is an upper
    /// bound, which says nothing if it is long because no record has arrived.
    pub(super) fn learn(&mut self, seen: &ObservedPartition, wait: Duration, is_direct: bool) {
        let has_progressed = self.has_progressed(seen);
        let is_repeated = seen.commit_time != self.commit_time && self.waiting_since.is_none();
        if !has_progressed && !is_repeated {
            return;
        }
        let gap = if self.commit_time == TimestampMs::NONE {
            ASSUMED_INTERVAL
        } else {
            Duration::from_millis(seen.commit_time.since(self.commit_time).max(0).unsigned_abs())
        };
        // Without rebalances, only a timer repeats an offset.
        let is_timer = is_direct && !has_progressed;
        self.intervals.add(if is_timer { gap } else { wait.max(gap.min(ASSUMED_INTERVAL)) });
    }

    /// Leaves the present records out of the lag, because a new member may begin after them.
    pub(super) fn count_from_end(&mut self) {
        self.counted_from = None;
    }

    pub(super) fn observe(&mut self, seen: &ObservedPartition, group: &GroupObservation<'_>) {
        self.counted_from = self.counted_from.or_else(|| seen.end());
        let is_waiting = self.is_waiting(seen, group);
        if self.has_progressed(seen) || !is_waiting {
            self.waiting_since = None;
        }
        if is_waiting {
            self.waiting_since.get_or_insert(group.now);
        }
        self.move_mark(seen, group);
        self.committed = seen.committed;
        self.commit_time = seen.commit_time;
    }

    fn move_mark(&mut self, seen: &ObservedPartition, group: &GroupObservation<'_>) {
        if seen.committed < self.committed {
            self.mark = None;
            self.last_delay = None;
        }
        let Some(end) = seen.end() else { return };
        if self.unread(seen, group) == Some(0) {
            self.mark = None;
            self.last_delay = Some(Duration::ZERO);
            return;
        }
        if let Some(mark) = self.mark.take_if(|mark| seen.committed >= mark.end) {
            self.last_delay = Some(group.now.since(mark.time));
        }
        self.mark.get_or_insert(EndMark { end, time: group.now });
    }

    /// Whether a reader could make progress.
    pub(super) fn is_waiting(
        &self,
        seen: &ObservedPartition,
        group: &GroupObservation<'_>,
    ) -> bool {
        let readable = seen.ready.or_else(|| self.unread(seen, group).filter(|_| !is_held(seen)));
        readable > Some(0)
    }

    /// The records that the group has certainly still to commit; `None` if the log is not known.
    pub(super) fn unread(
        &self,
        seen: &ObservedPartition,
        group: &GroupObservation<'_>,
    ) -> Option<u64> {
        let all = seen.position?.lag_records.max(0);
        if is_all_unread(seen, group) {
            return Some(all.unsigned_abs());
        }
        let end = seen.end()?;
        Some(end.since(self.counted_from.unwrap_or(end)).clamp(0, all).unsigned_abs())
    }

    /// The least time for which the oldest uncommitted record has been in the log.
    pub(super) fn least_delay(&self, now: Monotonic) -> Duration {
        self.mark.map_or(Duration::ZERO, |mark| now.since(mark.time))
    }

    /// The time that records need from their arrival to their commit; `None` until a record has
    /// been followed all the way.
    pub(super) fn delay(&self, seen: &ObservedPartition, now: Monotonic) -> Option<Duration> {
        let last_delay = self.last_delay.filter(|_| seen.committed >= self.committed)?;
        Some(last_delay.max(self.least_delay(now)))
    }

    pub(super) fn end_period(&mut self, seen: &ObservedPartition, length: Duration) {
        let ends = self.period_start.zip(seen.end());
        let written = ends.map_or(0, |(start, end)| end.since(start).max(0).unsigned_abs());
        self.written_per_hour = per_hour(written, length);
        self.period_start = seen.end();
    }
}

pub(super) fn is_held(seen: &ObservedPartition) -> bool {
    seen.position.is_some_and(|position| position.is_held())
}

/// Whether the lag of the position is true. Without an offset, that position is the start of the
/// log, which counts only if a member would begin there, or if all records are newer than the
/// group's last reader.
pub(super) fn is_all_unread(seen: &ObservedPartition, group: &GroupObservation<'_>) -> bool {
    let times = seen.next_time.zip(group.readers.unused_since);
    seen.has_offset()
        || group.readers.unread.contains(&seen.partition)
        || times.is_some_and(|(first, unused_since)| first > unused_since)
}
