//! The unfinished records of a queue partition below its scanned end, and their order by key.
//!
//! The records behind the [entry](crate) of their key wait in a *list* of offsets, which may be
//! incomplete. If such a list runs empty, the finished entry stays as a *cursor* until a rescan
//! finds the key's next record.
//!
//! Within a key, the finished records are always a prefix. So only the first unfinished record of a
//! key has an entry, and a stuck key costs one entry, whatever waits behind it. Keys with the same
//! hash merely wait for each other.
//!
//! A *redriven* record, which an operator has brought back after it was given up, is the exception:
//! its entry stands only for itself. The entries of its key take turns.
//!
//! A change of `share.ordering` applies from the first record after those that were delivered or
//! changed by an operator. Switching the order off also frees the records that wait behind their
//! keys.

use std::collections::{BTreeMap, HashMap, VecDeque};

use thalweg_progress::QueueProgress;
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use crate::chunk::{Chunk, DecodedBatch, RecordFacts};
use crate::entries::{Entries, EntryState, JobEntry, offsets_of};
use crate::keys::{KeyLists, NextOfKey};

/// The most entries whose index a debug build compares in each step.
const REINDEXED_MAX: usize = 32;

#[derive(Debug)]
pub(crate) struct Backlog {
    pub(crate) entries: Entries,
    keys: KeyLists,
    /// The log is scanned up to this offset, which may lie inside a batch.
    end: Offset,
    /// The log start up to which the lists are emptied.
    log_start: Offset,
    /// The new entries of keys, whose times of delivery are not known here.
    successors: Vec<Offset>,
    /// After key order is switched off, the keys whose records still wait, in the order of their
    /// turns.
    freeing: Option<VecDeque<u64>>,
}

impl Backlog {
    /// The state after an open: each list is empty, and ends just behind its entry.
    pub(crate) fn restore(stored: BTreeMap<Offset, JobEntry>, end: Offset, waiting: u64) -> Self {
        let mut backlog = Self {
            entries: Entries::default(),
            keys: KeyLists::default(),
            end,
            log_start: Offset::ZERO,
            successors: Vec::new(),
            freeing: None,
        };
        for (offset, entry) in stored.into_iter().take_while(|(offset, _)| *offset < end) {
            backlog.entries.insert(offset, entry);
        }
        backlog.begin_lists(waiting);
        // The saved number includes the held entries, which are only known now.
        let held = backlog.entries.index().held as u64;
        if held > 0 {
            backlog.begin_lists(waiting.saturating_sub(held));
        }
        backlog
    }

    /// Forgets the scan from `end` on. None of these records may have been delivered or changed.
    pub(crate) fn rewind(&mut self, end: Offset) {
        self.end = self.end.min(end);
        while let Some((offset, _)) = self.entries.first_in(self.end..) {
            self.entries.remove(offset);
        }
        self.freeing = None;
        self.begin_lists(self.keys.waiting());
    }

    /// Begins an empty list for each key. `waiting` estimates the records that rescans will find.
    fn begin_lists(&mut self, waiting: u64) {
        let offsets = self.end.since(self.start()).unsigned_abs();
        let others = offsets.saturating_sub(self.entries.by_offset().len() as u64);
        self.keys = KeyLists::with_unlisted(waiting.min(others));
        for (offset, entry) in self.entries.by_offset() {
            if let Some(hash) = entry.head_of() {
                // A lock or a cursor may outlive its record, and no rescan can read below the log
                // start.
                let list_end = offset.next().max(self.log_start).min(self.end);
                self.keys.begin(hash, *offset, Some(list_end));
            }
        }
        let completed = self.keys.extend(self.end..=self.end, true, [].iter());
        self.advance_cursors(completed);
        self.settle_turns();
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

    /// Takes the next record after `end`. Returns false if it needs an entry, and there are
    /// `entries_max` already.
    pub(crate) fn scan(
        &mut self,
        record: &RecordFacts,
        is_ordered: bool,
        entries_max: usize,
        wall: TimestampMs,
    ) -> bool {
        // A record joins the entry of its key even without key order, because that entry stands for
        // it.
        if !record.hash.is_some_and(|hash| self.keys.join(hash, record.offset)) {
            if self.entries.weight() >= entries_max {
                return false;
            }
            let hash = record.hash.filter(|_| is_ordered);
            if let Some(hash) = hash {
                self.keys.begin(hash, record.offset, None);
            }
            let state = if record.due > wall {
                EntryState::Delayed(record.due)
            } else {
                EntryState::Available
            };
            let entry =
                JobEntry { since: record.due_since().min(wall), ..JobEntry::new(hash, state) };
            self.entries.insert(record.offset, entry);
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
        let Some(hash) = self.entries.remove(offset).and_then(|it| it.head_of()) else { return };
        match self.advance(hash) {
            NextOfKey::Unknown => {
                if planted(Defect::DropCursor) {
                    return self.keys.forget(hash);
                }
                self.entries.insert(offset, JobEntry::new(Some(hash), EntryState::Cursor));
            }
            NextOfKey::Record(_) | NextOfKey::Nothing => {}
        }
    }

    /// Gives the next record of a key its entry.
    fn advance(&mut self, hash: u64) -> NextOfKey {
        loop {
            let next = self.keys.advance(hash);
            let NextOfKey::Record(offset) = next else { return next };
            // Only imported entries can disagree with the log in this way.
            if self.entries.get(offset).is_none() {
                self.entries.insert(offset, JobEntry::new(Some(hash), EntryState::Available));
                self.successors.push(offset);
                return next;
            }
        }
    }

    pub(crate) fn take_successors(&mut self) -> Vec<Offset> {
        std::mem::take(&mut self.successors)
    }

    /// In each key with redriven records, leaves one entry available or locked: the locked entry,
    /// or else the lowest.
    pub(crate) fn settle_turns(&mut self) {
        for hash in self.entries.take_unsettled() {
            let index = self.entries.index();
            let head = self.keys.head(hash);
            let unheld: Vec<_> = offsets_of(&index.unheld, hash).chain(head).collect();
            let is_locked =
                |offset: &Offset| self.entries.get(*offset).and_then(JobEntry::lock).is_some();
            let lowest = offsets_of(&index.redriven_keys, hash).next().or(head);
            let turn = unheld.iter().copied().find(is_locked).or(lowest);
            for offset in unheld.into_iter().chain(turn) {
                self.entries.note(offset, |entry| match entry.state {
                    EntryState::Available if Some(offset) != turn => entry.state = EntryState::Held,
                    EntryState::Held if Some(offset) == turn => entry.state = EntryState::Available,
                    _ => {}
                });
            }
        }
        // These changes have settled their keys.
        self.entries.take_unsettled();
    }

    /// The number of records that are known to wait for an entry, and whether further records may
    /// wait.
    pub(crate) fn blocked_by(&self, offset: Offset, entry: &JobEntry) -> (usize, bool) {
        let Some(hash) = entry.hash else { return (0, false) };
        let (listed, has_more) = self.keys.behind(hash);
        if entry.redriven_after.is_none() {
            return (listed, has_more);
        }
        // The lowest redriven record stands before all other records of its key.
        let mut redriven = offsets_of(&self.entries.index().redriven_keys, hash);
        if redriven.next() != Some(offset) {
            return (0, false);
        }
        (redriven.count() + usize::from(self.keys.head(hash).is_some()) + listed, has_more)
    }

    /// Without key order, gives waiting records entries of their own, until `wanted` records are
    /// available.
    pub(crate) fn free_keys(&mut self, wanted: usize, entries_max: usize) {
        let mut freeing = self.freeing.take().unwrap_or_else(|| self.begin_freeing());
        let mut failures_in_a_row = 0;
        while failures_in_a_row < freeing.len()
            && self.entries.index().available.len() < wanted
            && self.entries.weight() < entries_max
            && let Some(hash) = freeing.pop_front()
        {
            failures_in_a_row = if self.free_next(hash) { 0 } else { failures_in_a_row + 1 };
            freeing.extend(self.keys.head(hash).map(|_| hash));
        }
        self.freeing = Some(freeing);
    }

    fn begin_freeing(&mut self) -> VecDeque<u64> {
        for (_, offset) in self.entries.index().redriven_keys.clone() {
            self.drop_hash(offset);
        }
        self.entries.by_offset().values().filter_map(JobEntry::head_of).collect()
    }

    /// Moves the hash of a key's entry to the key's next record. Returns false if a rescan must
    /// find that record first.
    fn free_next(&mut self, hash: u64) -> bool {
        let Some(head) = self.keys.head(hash) else { return true };
        if self.entries.index().cursors.contains(&head) || self.advance(hash) == NextOfKey::Unknown
        {
            return false;
        }
        self.drop_hash(head);
        true
    }

    fn drop_hash(&mut self, offset: Offset) {
        self.entries.change(offset, |entry| {
            entry.hash = None;
            if entry.state == EntryState::Held {
                entry.state = EntryState::Available;
            }
        });
    }

    /// The indexes of the records in a batch that workers get soonest, up to about `bytes_max`:
    /// first those with entries, then the next record of each key, and so on.
    pub(crate) fn next_records(&self, batch: &DecodedBatch, bytes_max: usize) -> Vec<usize> {
        let mut waiting = HashMap::<u64, usize>::new();
        let mut ranked = Vec::new();
        for (index, record) in batch.records.iter().enumerate() {
            let is_behind = |hash: &u64| self.keys.head(*hash).is_some_and(|it| it < record.offset);
            if let Some(entry) = self.entries.get(record.offset) {
                if !matches!(entry.state, EntryState::Delayed(_) | EntryState::Cursor) {
                    ranked.push((0, index));
                }
            } else if let Some(hash) = record.hash.filter(is_behind) {
                let rank = waiting.entry(hash).or_default();
                *rank += 1;
                ranked.push((*rank, index));
            }
        }
        ranked.sort_unstable();
        let mut bytes = 0;
        let mut fits = |index: &usize| {
            let is_first = bytes == 0;
            bytes += batch.encoded(*index).len() + size_of::<RecordFacts>();
            is_first || bytes <= bytes_max
        };
        let mut indexes: Vec<_> = ranked.into_iter().map(|it| it.1).take_while(&mut fits).collect();
        indexes.sort_unstable();
        indexes
    }

    /// Applies a rescan. Cursors advance before any list is cut, so that a key advances even if the
    /// lists are full.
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

    /// Finishes the records that retention has deleted. Returns the number of unfinished offsets
    /// among them.
    pub(crate) fn forget_below(&mut self, log_start: Offset) -> u64 {
        let mut lost = 0;
        if log_start > self.log_start {
            self.log_start = log_start;
            lost += log_start.since(self.end).max(0).unsigned_abs();
            lost += self.keys.remove_below(log_start, self.end);
            self.end = self.end.max(log_start);
            let raised =
                self.keys.extend(Offset::ZERO..=log_start, log_start == self.end, [].iter());
            self.advance_cursors(raised);
            lost += self.forget(Offset::ZERO, log_start, |_| true);
        }
        // A record that was locked then may have failed since.
        while let Some(offset) = self.first_ready().filter(|offset| *offset < log_start) {
            self.finish(offset);
            lost += 1;
        }
        lost
    }

    fn first_ready(&self) -> Option<Offset> {
        let index = self.entries.index();
        index.available.first().into_iter().chain(index.suspects.first().copied()).min()
    }

    /// Finishes the removed records in a range, except those that a worker has or that need a
    /// letter. Returns their number. The other records in the range are known to exist.
    fn forget(&mut self, mut from: Offset, to: Offset, is_removed: impl Fn(Offset) -> bool) -> u64 {
        let mut count = 0;
        while let Some((offset, entry)) = self.entries.first_in(from..to.max(from)) {
            from = offset.next();
            match entry.state {
                EntryState::Available | EntryState::Held | EntryState::Delayed(_)
                    if is_removed(offset) =>
                {
                    self.finish(offset);
                    count += 1;
                }
                EntryState::Dead(_) if is_removed(offset) => self.entries.note(offset, |entry| {
                    if let EntryState::Dead(death) = &mut entry.state {
                        death.is_removed = true;
                    }
                }),
                _ if entry.may_be_erased && !is_removed(offset) => {
                    self.entries.note(offset, |entry| entry.may_be_erased = false);
                }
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
            available: index.ready() as u64,
            locked: index.locked as u64,
            delayed: index.delayed.len() as u64,
            waiting: self.keys.waiting() + index.held as u64,
            dead: index.dead.len() as u64,
            due_min: index.delayed.first().map_or(TimestampMs::NONE, |(due, _)| *due),
        }
    }

    pub(crate) fn check_invariants(&self) -> Result<(), Violation> {
        let entries = self.entries.by_offset();
        let end = self.end;
        let last = entries.last_key_value().map(|(offset, _)| *offset);
        invariant!(last < Some(end), "entries lie below the scanned end", last, end);
        let count = entries.len();
        let indexed = self.entries.index().count();
        invariant!(count == indexed, "each entry is in one index", count, indexed);
        if cfg!(debug_assertions) && count <= 1_000 {
            let keys = self.keys.count();
            let hashed = entries.values().filter_map(JobEntry::head_of).count();
            invariant!(keys == hashed, "each key has one entry", keys, hashed);
        }
        if cfg!(debug_assertions) && count <= REINDEXED_MAX {
            self.entries.check_index()?;
            self.keys.check_lists()?;
        }
        Ok(())
    }
}
