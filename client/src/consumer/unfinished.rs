//! The records of one assignment that hold back its commits. Pure.
//!
//! ```text
//!     offset   40    41    42    43    44
//!              done  done  …     done  …        can be committed: 42
//! ```
//!
//! Finished records need no memory, however long an earlier record takes.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_protocol::Offset;

/// The most ranges of unmarked records, which need about 2 MiB.
const UNMARKED_RANGES_MAX: usize = 65_536;

/// Names one piece of work. The number tells it from other work on the same record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WorkId {
    pub(super) offset: Offset,
    number: u64,
}

/// The unfinished records of a partition, apart from the record that was returned last.
#[derive(Debug, Default)]
pub(super) struct Unfinished {
    open: BTreeSet<WorkId>,
    /// The records whose work the application has dropped.
    abandoned: BTreeSet<Offset>,
    /// Records that nobody is known to work on or to have finished, such as those of a stream. Maps
    /// the start of each range to its end.
    unmarked: BTreeMap<Offset, Offset>,
    /// The offset after the last record on which work has begun.
    begun_end: Option<Offset>,
    begun: u64,
    /// The unmarked record that held back commits at the last check.
    checked: Option<Offset>,
    /// The last record that a check has returned.
    reported: Option<Offset>,
}

impl Unfinished {
    pub(super) fn add_unmarked(&mut self, offset: Offset) {
        match self.unmarked.range_mut(..=offset).next_back() {
            Some((_, end)) if *end >= offset => *end = offset.next().max(*end),
            _ => drop(self.unmarked.insert(offset, offset.next())),
        }
        self.bound_unmarked();
    }

    pub(super) fn begin(&mut self, offset: Offset) -> WorkId {
        self.split_unmarked(offset);
        self.split_unmarked(offset.next());
        self.unmarked.remove(&offset);
        self.bound_unmarked();
        self.abandoned.remove(&offset);
        self.begun_end = self.begun_end.max(Some(offset.next()));
        self.begun += 1;
        let id = WorkId { offset, number: self.begun };
        self.open.insert(id);
        id
    }

    /// Ends the work. False if it no longer counts, because a seek has gone back to its record.
    pub(super) fn end(&mut self, id: WorkId) -> bool {
        self.open.remove(&id)
    }

    pub(super) fn add_abandoned(&mut self, offset: Offset) {
        self.abandoned.insert(offset);
    }

    /// Notes the application's word that the unmarked records below `end` are done.
    pub(super) fn mark_below(&mut self, end: Offset) {
        self.split_unmarked(end);
        self.unmarked = self.unmarked.split_off(&end);
    }

    /// Forgets the records from `start` on, because they are read again.
    pub(super) fn forget_from(&mut self, start: Offset) {
        self.split_unmarked(start);
        self.unmarked.split_off(&start);
        self.open.retain(|id| id.offset < start);
        self.abandoned.split_off(&start);
        self.begun_end = self.begun_end.map(|end| end.min(start));
    }

    /// Lets no range reach across `at`.
    fn split_unmarked(&mut self, at: Offset) {
        if let Some((_, end)) = self.unmarked.range_mut(..at).next_back()
            && *end > at
        {
            let end = std::mem::replace(end, at);
            self.unmarked.insert(at, end);
        }
    }

    /// Joins the last two ranges if there are too many. The offsets between them become unmarked,
    /// so this can only hold commits back.
    fn bound_unmarked(&mut self) {
        if self.unmarked.len() > UNMARKED_RANGES_MAX
            && let Some((_, end)) = self.unmarked.pop_last()
            && let Some(mut last) = self.unmarked.last_entry()
        {
            *last.get_mut() = end;
        }
    }

    /// The unmarked record that holds back commits, if it did so at the previous check, too, or if
    /// no check follows. Returns each record once.
    pub(super) fn check_standstill(&mut self, is_last: bool) -> Option<Offset> {
        let first = self.unmarked.keys().next().copied();
        let first = first.filter(|offset| self.limit_by_work(*offset) == *offset);
        let previous = std::mem::replace(&mut self.checked, first);
        let offset = first.filter(|_| (is_last || previous == first) && self.reported != first)?;
        self.reported = first;
        Some(offset)
    }

    /// Lowers `end` to the first record whose work is open or abandoned.
    pub(super) fn limit_by_work(&self, end: Offset) -> Offset {
        let open = self.open.first().map(|id| id.offset);
        open.into_iter().chain(self.first_abandoned()).fold(end, Offset::min)
    }

    /// Lowers `end` to the first unfinished record.
    pub(super) fn limit(&self, end: Offset) -> Offset {
        let end = self.limit_by_work(end);
        self.unmarked.first_key_value().map_or(end, |(start, _)| end.min(*start))
    }

    /// The offset below which all work is finished; `None` if no work has begun.
    pub(super) fn finished_work(&self) -> Option<Offset> {
        self.begun_end.map(|end| self.limit(end))
    }

    pub(super) fn first_abandoned(&self) -> Option<Offset> {
        self.abandoned.first().copied()
    }

    pub(super) fn open_count(&self) -> usize {
        self.open.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finished(unfinished: &Unfinished) -> Option<i64> {
        unfinished.finished_work().map(Offset::get)
    }

    #[test]
    fn commits_stop_before_the_first_unfinished_record() {
        let mut unfinished = Unfinished::default();
        // Compaction removed offsets 42 and 43.
        let ids = [40, 41, 44, 45].map(|offset| unfinished.begin(Offset::new(offset)));
        for (id, expected) in [(ids[1], 40), (ids[2], 40), (ids[0], 45), (ids[3], 46)] {
            assert!(unfinished.end(id));
            assert_eq!(finished(&unfinished), Some(expected));
        }
    }

    #[test]
    fn work_from_before_a_seek_is_ignored() {
        let mut unfinished = Unfinished::default();
        let [kept, former] = [40, 41].map(|offset| unfinished.begin(Offset::new(offset)));
        unfinished.forget_from(Offset::new(41));
        let again = unfinished.begin(Offset::new(41));
        assert!(unfinished.end(kept) && !unfinished.end(former));
        assert_eq!(finished(&unfinished), Some(41));
        unfinished.end(again);
        assert_eq!(finished(&unfinished), Some(42));
    }

    #[test]
    fn gaps_need_bounded_memory_and_mark_no_record() {
        let mut unfinished = Unfinished::default();
        let offsets = (0..70_000).map(|number| Offset::new(2 * number));
        for offset in offsets.clone() {
            unfinished.add_unmarked(offset);
        }
        assert_eq!(unfinished.unmarked.len(), UNMARKED_RANGES_MAX);
        let end = Offset::new(140_000);
        for offset in offsets {
            assert!(unfinished.limit(end) <= offset);
            let id = unfinished.begin(offset);
            unfinished.end(id);
        }
        unfinished.mark_below(end);
        assert_eq!(unfinished.limit(end), end);
    }

    #[test]
    fn record_that_stays_unmarked_is_reported_once() {
        let mut unfinished = Unfinished::default();
        let [first, second] = [40, 41].map(Offset::new);
        unfinished.add_unmarked(first);
        unfinished.add_unmarked(second);
        for expected in [None, Some(first), None] {
            assert_eq!(unfinished.check_standstill(false), expected);
        }
        let id = unfinished.begin(first);
        assert_eq!(unfinished.check_standstill(true), None);
        unfinished.end(id);
        assert_eq!(unfinished.check_standstill(true), Some(second));
    }

    #[test]
    fn records_of_a_stream_may_begin_in_any_order() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut left: Vec<_> = (0..30).filter(|_| rng.bool()).map(Offset::new).collect();
            let mut unfinished = Unfinished::default();
            for offset in &left {
                unfinished.add_unmarked(*offset);
            }
            rng.shuffle(&mut left);
            let end = Offset::new(30);
            while let Some(offset) = left.pop() {
                let id = unfinished.begin(offset);
                unfinished.end(id);
                let first = left.iter().copied().fold(end, Offset::min);
                assert_eq!(unfinished.limit(end), first, "seed {seed}");
            }
        }
    }
}
