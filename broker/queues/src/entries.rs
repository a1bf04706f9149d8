//! The entries of the unfinished records of a share partition, with an index for each state.
//!
//! ```text
//! scan      -> Available
//! Available -> Locked:    acquired; the number of attempts rises
//! Available -> Delayed:   its time of delivery is in the future
//! Delayed   -> Available: it is due
//! Locked    -> Locked:    renewed
//! Locked    -> finished:  accepted
//! Locked    -> Delayed:   failed: released, or the lock expires
//! Locked    -> Available: returned, or failed without a back-off
//! Locked    -> Available: its response was never sent; the number of attempts falls again
//! Locked    -> Dead:      rejected, or the last attempt fails
//! Dead      -> finished:  the dead letter is committed, or none is configured
//! finished  -> Cursor:    further records of its key may follow, and a rescan must find them
//! ```

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeBounds;
use std::sync::Arc;

use thalweg_base::Monotonic;
use thalweg_protocol::{Offset, TimestampMs};

use crate::request::Member;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// With key order, the hash of the key. The entry then also stands for all later records of the key below `end`.
    pub(crate) hash: Option<u64>,
    pub(crate) attempts: u16,
    pub(crate) state: State,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Available,
    Delayed(TimestampMs),
    Locked(Lock),
    Dead(Death),
    /// The entry's own record is finished.
    Cursor,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    /// `None` if the lock belongs to the holder of its receipt.
    pub(crate) member: Option<Member>,
    pub(crate) expires: Monotonic,
    /// Whether the lock or its renewal waits for a save. It does not expire meanwhile.
    pub(crate) is_pending: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Death {
    /// The text for the letter. Saves do not store it.
    pub(crate) reason: Arc<str>,
    /// The number of the save that stores this state. The letter waits for that save.
    pub(crate) save: u64,
    /// Whether a read has shown that the record is no longer in the log.
    pub(crate) is_removed: bool,
}

impl Entry {
    pub(crate) const fn new(hash: Option<u64>, state: State) -> Self {
        Self { hash, attempts: 0, state }
    }

    pub(crate) const fn lock(&self) -> Option<&Lock> {
        if let State::Locked(lock) = &self.state { Some(lock) } else { None }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Entries {
    by_offset: BTreeMap<Offset, Entry>,
    index: Index,
    /// The offsets whose entries have changed or gone since the last save.
    changed: BTreeSet<Offset>,
}

/// The offsets of the entries by their state.
#[derive(Debug, Default)]
pub(crate) struct Index {
    pub(crate) available: BTreeSet<Offset>,
    pub(crate) delayed: BTreeSet<(TimestampMs, Offset)>,
    /// The locks that are not pending.
    pub(crate) expiring: BTreeSet<(Monotonic, Offset)>,
    pub(crate) locked: usize,
    /// The number of locks of each member.
    pub(crate) members: HashMap<Member, usize>,
    pub(crate) dead: BTreeSet<Offset>,
    pub(crate) cursors: BTreeSet<Offset>,
}

impl Entries {
    pub(crate) const fn by_offset(&self) -> &BTreeMap<Offset, Entry> {
        &self.by_offset
    }

    pub(crate) const fn index(&self) -> &Index {
        &self.index
    }

    pub(crate) fn get(&self, offset: Offset) -> Option<&Entry> {
        self.by_offset.get(&offset)
    }

    /// The first entry in a range.
    pub(crate) fn first_in(&self, range: impl RangeBounds<Offset>) -> Option<(Offset, &Entry)> {
        self.by_offset.range(range).next().map(|(offset, entry)| (*offset, entry))
    }

    pub(crate) fn insert(&mut self, offset: Offset, entry: Entry) {
        self.index.add(offset, &entry.state);
        self.changed.insert(offset);
        let old = self.by_offset.insert(offset, entry);
        assert!(old.is_none(), "offset {offset} gets a second entry");
    }

    pub(crate) fn remove(&mut self, offset: Offset) -> Option<Entry> {
        let entry = self.by_offset.remove(&offset)?;
        self.index.remove(offset, &entry.state);
        self.changed.insert(offset);
        Some(entry)
    }

    /// Changes an entry, which the next save then has.
    pub(crate) fn change(&mut self, offset: Offset, change: impl FnOnce(&mut Entry)) {
        self.changed.insert(offset);
        self.note(offset, change);
    }

    pub(crate) fn set_state(&mut self, offset: Offset, state: State) {
        self.change(offset, |entry| entry.state = state);
    }

    /// Changes only those parts of an entry that saves do not store.
    pub(crate) fn note(&mut self, offset: Offset, change: impl FnOnce(&mut Entry)) {
        let Some(entry) = self.by_offset.get_mut(&offset) else { return };
        self.index.remove(offset, &entry.state);
        change(entry);
        self.index.add(offset, &entry.state);
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(crate) fn take_changes(&mut self) -> BTreeSet<Offset> {
        std::mem::take(&mut self.changed)
    }
}

impl Index {
    /// The number of entries.
    pub(crate) fn count(&self) -> usize {
        self.available.len()
            + self.delayed.len()
            + self.locked
            + self.dead.len()
            + self.cursors.len()
    }

    fn add(&mut self, offset: Offset, state: &State) {
        match state {
            State::Available => _ = self.available.insert(offset),
            State::Delayed(due) => _ = self.delayed.insert((*due, offset)),
            State::Dead(_) => _ = self.dead.insert(offset),
            State::Cursor => _ = self.cursors.insert(offset),
            State::Locked(lock) => {
                self.locked += 1;
                if !lock.is_pending {
                    self.expiring.insert((lock.expires, offset));
                }
                if let Some(member) = &lock.member {
                    *self.members.entry(Arc::clone(member)).or_default() += 1;
                }
            }
        }
    }

    fn remove(&mut self, offset: Offset, state: &State) {
        match state {
            State::Available => _ = self.available.remove(&offset),
            State::Delayed(due) => _ = self.delayed.remove(&(*due, offset)),
            State::Dead(_) => _ = self.dead.remove(&offset),
            State::Cursor => _ = self.cursors.remove(&offset),
            State::Locked(lock) => {
                self.locked -= 1;
                if !lock.is_pending {
                    self.expiring.remove(&(lock.expires, offset));
                }
                if let Some(member) = &lock.member
                    && let Some(count) = self.members.get_mut(member)
                {
                    *count -= 1;
                    if *count == 0 {
                        self.members.remove(member);
                    }
                }
            }
        }
    }
}
