//! The unfinished records of a share partition below its scanned end, and their order by key.
//!
//! Within a key, the finished records are always a prefix. So only the first unfinished record of a key has an entry, and a
//! stuck key costs one entry, whatever waits behind it. Keys with the same hash merely wait for each other.

use std::collections::BTreeMap;

use thalweg_base::QueueProgress;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_foundation::invariant;
use thalweg_foundation::invariants::Violation;
use thalweg_protocol::{Offset, TimestampMs};

use crate::chunk::{Chunk, RecordFacts};
use crate::entries::{Entries, Entry, State};
use crate::keys::{KeyLists, Next};

#[derive(Debug)]
pub(crate) struct Backlog {
    pub(crate) entries: Entries,
    keys: KeyLists,
    /// The log is scanned up to this offset, which may lie inside a batch.
    end: Offset,
    /// The log start up to which the lists are emptied.
    log_start: Offset,
}

impl Backlog {
    /// The state after an open: each list is empty, and ends just behind its entry.
    pub(crate) fn restore(stored: BTreeMap<Offset, Entry>, end: Offset, waiting: u64) -> Self {
        let (entries, keys) = (Entries::default(), KeyLists::with_unlisted(waiting));
        let mut backlog = Self { entries, keys, end, log_start: Offset::ZERO };
        for (offset, entry) in stored.into_iter().take_while(|(offset, _)| *offset < end) {
            if let Some(hash) = entry.hash {
                backlog.keys.begin(hash, offset, Some(offset.next()));
            }
            backlog.entries.insert(offset, entry);
        }
        let completed = backlog.keys.extend(end..=end, true, [].iter());
        backlog.advance_cursors(completed);
        backlog
    }

    pub(crate) const fn end(&self) -> Offset {
        self.end
    }

    /// The offset of the lowest entry, or `end` if there is none.
    pub(crate) fn start(&self) -> Offset {
        self.entries.first_in(..).map_or(self.end, |(offset, _)| offset)
    }

    pub(crate) const fn keys(&self) -> &KeyLists {
        &self.keys
    }

    /// Takes the next record after `end`. Returns false if it needs an entry, and there are `entries_max` already.
    pub(crate) fn scan(
        &mut self,
        record: &RecordFacts,
        is_ordered: bool,
        entries_max: usize,
    ) -> bool {
        // A record joins the entry of its key even without key order, because that entry stands for it.
        if !record.hash.is_some_and(|hash| self.keys.join(hash, record.offset)) {
            if self.entries.by_offset().len() >= entries_max {
                return false;
            }
            let hash = record.hash.filter(|_| is_ordered);
            if let Some(hash) = hash {
                self.keys.begin(hash, record.offset, None);
            }
            self.entries.insert(record.offset, Entry::new(hash, State::Available));
        }
        self.end = record.offset.next();
        true
    }

    /// Passes offsets without a record for workers.
    pub(crate) fn skip_to(&mut self, end: Offset) {
        self.end = self.end.max(end);
    }

    /// Finishes the record of an entry, which moves on to the next record of its key.
    pub(crate) fn finish(&mut self, offset: Offset) {
        let Some(hash) = self.entries.remove(offset).and_then(|entry| entry.hash) else { return };
        match self.keys.advance(hash) {
            Next::Record(next) => {
                self.entries.insert(next, Entry::new(Some(hash), State::Available));
            }
            Next::Unknown => {
                if planted(Defect::DropCursor) {
                    return self.keys.forget(hash);
                }
                self.entries.insert(offset, Entry::new(Some(hash), State::Cursor));
            }
            Next::Nothing => {}
        }
    }

    /// Applies a rescan. Cursors advance before any list is cut, so that a key advances even if the lists are full.
    pub(crate) fn rescanned(&mut self, chunk: &Chunk) {
        let last = chunk.range.end.min(self.end);
        let extended =
            self.keys.extend(chunk.range.start..=last, last == self.end, chunk.records());
        self.advance_cursors(extended);
    }

    pub(crate) fn cut_lists(&mut self, waiting_max: usize) {
        self.keys.cut(waiting_max);
    }

    /// Finishes the records that a read has covered without finding them, such as after compaction.
    pub(crate) fn forget_missing(&mut self, chunk: &Chunk) {
        self.forget(chunk.range.start, chunk.range.end, |offset| !chunk.has_record(offset));
    }

    /// Finishes the records that retention has deleted. Returns the number of unfinished offsets among them.
    pub(crate) fn forget_below(&mut self, log_start: Offset) -> u64 {
        let mut lost = 0;
        if log_start > self.log_start {
            self.log_start = log_start;
            lost += log_start.since(self.end).max(0).unsigned_abs();
            lost += self.keys.remove_below(log_start) as u64;
            self.end = self.end.max(log_start);
            let raised =
                self.keys.extend(Offset::ZERO..=log_start, log_start == self.end, [].iter());
            self.advance_cursors(raised);
            lost += self.forget(Offset::ZERO, log_start, |_| true);
        }
        // A record that was locked then may have failed since.
        while let Some(&offset) = self.entries.index().available.first()
            && offset < log_start
        {
            self.finish(offset);
            lost += 1;
        }
        lost
    }

    /// Finishes the removed records in a range, except those that a worker has or that need a letter. Returns their number.
    fn forget(&mut self, mut from: Offset, to: Offset, is_removed: impl Fn(Offset) -> bool) -> u64 {
        let mut count = 0;
        while let Some((offset, entry)) = self.entries.first_in(from..to.max(from)) {
            from = offset.next();
            match entry.state {
                State::Available | State::Delayed(_) if is_removed(offset) => {
                    self.finish(offset);
                    count += 1;
                }
                State::Dead(_) if is_removed(offset) => self.entries.note(offset, |entry| {
                    if let State::Dead(death) = &mut entry.state {
                        death.is_removed = true;
                    }
                }),
                _ => {}
            }
        }
        count
    }

    fn advance_cursors(&mut self, offsets: Vec<Offset>) {
        for offset in offsets {
            if self.entries.index().cursors.contains(&offset) {
                self.finish(offset);
            }
        }
    }

    pub(crate) fn progress(&self) -> QueueProgress {
        let index = self.entries.index();
        QueueProgress {
            end: self.end,
            available: index.available.len() as u64,
            locked: index.locked as u64,
            delayed: index.delayed.len() as u64,
            waiting: self.keys.waiting(),
            dead: index.dead.len() as u64,
            due_min: index.delayed.first().map_or(TimestampMs::NONE, |(due, _)| *due),
        }
    }

    pub(crate) fn check_invariants(&self) -> Result<(), Violation> {
        let (entries, end) = (self.entries.by_offset(), self.end);
        let last = entries.last_key_value().map(|(offset, _)| *offset);
        invariant!(last < Some(end), "entries lie below the scanned end", last, end);
        let (count, indexed) = (entries.len(), self.entries.index().count());
        invariant!(count == indexed, "each entry is in one index", count, indexed);
        if cfg!(debug_assertions) && count <= 1_000 {
            let (keys, hashed) =
                (self.keys.count(), entries.values().filter_map(|it| it.hash).count());
            invariant!(keys == hashed, "each key has one entry", keys, hashed);
        }
        Ok(())
    }
}
