//! When the leaders appended the records of a log. Pure.
//!
//! ```text
//!     40 41 42 43 44 45 46 | 47 48 49 | 50 51 |
//!                   by Monday    by 9:00   by 9:41
//! ```
//!
//! Followers copy these times with the records, so a record has the same age on every replica. The
//! times do not depend on segments or settings: each record's time is exact to a tenth of its age,
//! which is enough for any retention that the topic may get. A week of appends takes 140 entries.
//!
//! Invariants: ends rise, and times never fall; dropping an entry only makes records younger.

use std::ops::Range;

use thalweg_protocol::{Offset, TimestampMs};

use super::periods::Periods;

/// Only a log whose expiry pauses for hours gets this many entries.
const ENTRIES_MAX: usize = 1_024;

/// All records below `end` were appended by `time`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendTime {
    pub end: Offset,
    pub time: TimestampMs,
}

impl AppendTime {
    /// The time by which the records below `end` were appended, if the ascending `entries` reach
    /// that far.
    pub(crate) fn find(entries: &[Self], end: Offset) -> Option<TimestampMs> {
        entries.get(entries.partition_point(|entry| entry.end < end)).map(|entry| entry.time)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct AppendTimes {
    periods: Periods,
    entries: Vec<AppendTime>,
}

impl AppendTimes {
    /// `periods` are the partition's shortest periods.
    pub(crate) const fn new(periods: Periods) -> Self {
        Self { periods, entries: Vec::new() }
    }

    /// The times of a recovered log. The last appends of its `segments` stand in for the records
    /// before and after the `stored` entries.
    pub(crate) fn restored(
        periods: Periods,
        stored: &[AppendTime],
        segments: &[AppendTime],
        log_end: Offset,
    ) -> Self {
        let mut times = Self::new(periods);
        if let Some(first) = stored.first() {
            for segment in segments.iter().take_while(|segment| segment.end < first.end) {
                times.record(segment.end, segment.time.min(first.time));
            }
        }
        for entry in stored.iter().chain(segments) {
            times.record(entry.end, entry.time);
        }
        times.truncate(log_end);
        times
    }

    pub(crate) fn entries(&self) -> &[AppendTime] {
        &self.entries
    }

    /// Gives `time` to the records below `end` that have no time yet.
    pub(crate) fn record(&mut self, end: Offset, time: TimestampMs) {
        match self.entries.last_mut() {
            Some(last) if last.end >= end => {}
            Some(last) if last.time >= self.periods.start_of(time) => {
                *last = AppendTime { end, time: time.max(last.time) };
            }
            _ => self.entries.push(AppendTime { end, time }),
        }
        if self.entries.len() > ENTRIES_MAX {
            self.thin(Offset::ZERO, time);
        }
    }

    /// Drops the entries of the records below `first`, and joins entries as their age allows. The
    /// newest entry stays, so that a log without records still knows when it was written.
    pub(crate) fn thin(&mut self, first: Offset, now: TimestampMs) {
        let newest = self.entries.last().copied();
        self.entries.retain(|entry| entry.end > first || Some(*entry) == newest);
        let shortest = self.periods;
        self.entries.dedup_by(|later, earlier| {
            let periods = shortest.for_age(now.since(later.time));
            let is_joined = earlier.time >= periods.start_of(later.time);
            if is_joined {
                *earlier = *later;
            }
            is_joined
        });
    }

    /// The entries for `offsets`, and for the record before them.
    pub(crate) fn covering(&self, offsets: &Range<Offset>) -> Vec<AppendTime> {
        let index = |end: Offset| self.entries.partition_point(|entry| entry.end < end);
        let count = index(offsets.end) + 1;
        self.entries.iter().take(count).skip(index(offsets.start)).copied().collect()
    }

    /// An offset below which all records were appended before `time`.
    pub(crate) fn end_before(&self, time: TimestampMs) -> Option<Offset> {
        self.entries.iter().take_while(|entry| entry.time < time).last().map(|entry| entry.end)
    }

    /// Notes that all records were appended by `time`. Returns whether that changes anything.
    pub(crate) fn lower(&mut self, time: TimestampMs) -> bool {
        let Some(last) = self.entries.pop_if(|last| last.time > time) else { return false };
        self.entries.retain(|entry| entry.time < time);
        self.record(last.end, time);
        true
    }

    /// Forgets the records from `end` on, because other records get their offsets.
    pub(crate) fn truncate(&mut self, end: Offset) {
        let Some(time) = AppendTime::find(&self.entries, end) else { return };
        self.entries.retain(|entry| entry.end < end);
        if end > Offset::ZERO {
            self.record(end, time);
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId, TopicPartition};

    use super::*;

    const MINUTE_MS: i64 = 60_000;

    fn periods() -> Periods {
        Periods::shortest(TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0)))
    }

    /// Takes pairs of an end and a minute.
    fn entries(pairs: &[(i64, i64)]) -> Vec<AppendTime> {
        let entry = |&(end, minute): &(i64, i64)| AppendTime {
            end: Offset::new(end),
            time: TimestampMs::new(minute * MINUTE_MS),
        };
        pairs.iter().map(entry).collect()
    }

    fn restored(stored: &[(i64, i64)], segments: &[(i64, i64)]) -> AppendTimes {
        let log_end = Offset::new(segments.last().unwrap().0);
        AppendTimes::restored(periods(), &entries(stored), &entries(segments), log_end)
    }

    #[test]
    fn few_entries_serve_every_retention() {
        const WEEK: i64 = 7 * 24 * 60;
        let mut times = AppendTimes::new(periods());
        for minute in 1..=WEEK {
            times.record(Offset::new(minute), TimestampMs::new(minute * MINUTE_MS));
            assert!(times.entries.len() <= ENTRIES_MAX);
        }
        let now = TimestampMs::new(WEEK * MINUTE_MS);
        times.thin(Offset::ZERO, now);
        assert!(times.entries.len() <= 140, "{}", times.entries.len());
        for kept in 1..WEEK {
            let kept_ms = kept * MINUTE_MS;
            let limit = periods().for_retention(kept_ms).start_of(now.plus(-kept_ms));
            let oldest = times.end_before(limit).unwrap_or(Offset::ZERO).get() + 1;
            assert!((kept..=kept + kept / 10).contains(&(WEEK - oldest)), "{oldest} for {kept}");
        }
    }

    #[test]
    fn clock_that_falls_back_makes_no_record_older() {
        assert_eq!(restored(&[], &[(10, 5), (20, 1)]).entries, entries(&[(20, 5)]));
        assert_eq!(restored(&[(10, 5)], &[(20, 1)]).entries, entries(&[(20, 5)]));
    }

    #[test]
    fn segments_stand_in_where_no_time_is_stored() {
        let times = restored(&[(20, 3), (30, 4)], &[(10, 1), (25, 9), (40, 9)]);
        assert_eq!(times.entries, entries(&[(10, 1), (20, 3), (30, 4), (40, 9)]));
    }

    #[test]
    fn times_of_a_lost_tail_are_dropped() {
        let times = restored(&[(10, 1), (20, 2), (30, 3)], &[(15, 9)]);
        assert_eq!(times.entries, entries(&[(10, 1), (15, 2)]));
    }

    #[test]
    fn follower_gets_the_time_of_its_last_record_too() {
        let times = restored(&[], &[(10, 1), (20, 2), (30, 3), (40, 4)]);
        let covering = |from, to| times.covering(&(Offset::new(from)..Offset::new(to)));
        assert_eq!(covering(20, 25), entries(&[(20, 2), (30, 3)]));
        assert_eq!(covering(40, 40), entries(&[(40, 4)]));
    }
}
