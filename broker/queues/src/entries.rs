//! The entries of the unfinished records of a queue partition, with an index for each state.
//!
//! With key order, only a key's first unfinished record has an entry. A redrive brings a dead
//! record back, so its key may have several entries, of which one has the *turn* to be delivered. A
//! save stores the changed entries in the group's shard.
//!
//! ```text
//! scan      -> Available, or Delayed if its time of delivery is in the future
//! redrive   -> Available
//! Available -> Locked:    acquired; the number of attempts rises
//! Available -> Delayed:   it follows an earlier record of its key, and its time of delivery is in
//!                         the future
//! Available -> Held:      another entry of its key has the turn, because a record of the key is
//!                         redriven
//! Held      -> Available: it has the turn
//! Delayed   -> Available: it is due, or an operator retries it
//! Locked    -> Locked:    renewed
//! Locked    -> finished:  accepted
//! Locked    -> Delayed:   failed: released, or the lock expires
//! Locked    -> Available: returned, or failed without a back-off
//! Locked    -> Available: its response was never sent; the number of attempts falls again
//! Locked    -> Dead:      rejected, or the last attempt fails; an operator's skip also leads here
//!                         from other states
//! Dead      -> finished:  the dead letter is committed, or none is configured
//! Available -> finished:  its record is no longer in the log; also from Held and Delayed
//! finished  -> Cursor:    further records of its key may follow, and a rescan must find them
//! ```

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::{RangeBounds, RangeInclusive};
use std::sync::Arc;

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use crate::offset_set::OffsetSet;
use crate::request::QueueMemberId;

/// Kafka's protocol has a signed number of 16 bits for the attempts.
pub(crate) const ATTEMPTS_MAX: u16 = 32_767;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobEntry {
    /// With key order, the hash of the key.
    pub(crate) hash: Option<u64>,
    pub(crate) attempts: u16,
    pub(crate) state: EntryState,
    /// For a redriven record, its attempts before the redrive. They do not count towards the limit.
    pub(crate) redriven_after: Option<u16>,
    /// Whether an operator has overridden its time of delivery.
    pub(crate) is_hastened: bool,
    /// Whether its next attempt is the last, and the previous attempt may have crashed a worker.
    /// Not saved.
    pub(crate) is_suspect: bool,
    /// Whether no read has found its record since the last erasure in the partition. Not saved.
    pub(crate) may_be_erased: bool,
    /// The time at which the record became due. Not saved.
    pub(crate) since: TimestampMs,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EntryState {
    Available,
    /// Saved as available.
    Held,
    Delayed(TimestampMs),
    Locked(Lock),
    Dead(Death),
    /// The entry's own record is finished.
    Cursor,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    pub(crate) holder: Holder,
    pub(crate) expires: Monotonic,
    /// Whether the lock or its renewal waits for a save. It does not expire meanwhile.
    pub(crate) is_pending: bool,
    /// Whether the lock comes from a save, and was not renewed since. The former leader may have
    /// stopped before it sent the record, so the expiry of this lock says nothing about a worker.
    pub(crate) is_inherited: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Holder {
    /// The lock belongs to any worker with its receipt.
    Receipt,
    Member(QueueMemberId),
    /// A member has got the lock before the open. Saves store only this hash of its id.
    Former(u32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Death {
    /// Saves do not store it.
    pub(crate) reason: Arc<DeathReason>,
    /// The number of the save that stores this state. The letter waits for that save.
    pub(crate) save: u64,
    /// Whether a read has shown that the record is no longer in the log.
    pub(crate) is_removed: bool,
    /// Whether a former leader or a failed append may have written the letter already.
    pub(crate) may_have_letter: bool,
}

/// The text for a dead letter.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DeathReason {
    /// The queue's own words.
    pub(crate) cause: &'static str,
    /// The worker's error, which may be empty, and may quote the record.
    pub(crate) worker_text: String,
}

impl DeathReason {
    pub(crate) const fn new(cause: &'static str) -> Self {
        Self { cause, worker_text: String::new() }
    }

    pub(crate) fn with_worker_text(&self) -> String {
        match self.worker_text.as_str() {
            "" => self.cause.to_owned(),
            text => format!("{}: {text}", self.cause),
        }
    }
}

impl Holder {
    pub(crate) fn hash_of(member: &QueueMemberId) -> u32 {
        crc_fast::crc32_iscsi(member.as_bytes())
    }

    pub(crate) fn is_member(&self, member: &QueueMemberId) -> bool {
        match self {
            Self::Receipt => false,
            Self::Member(holder) => holder == member,
            Self::Former(hash) => *hash == Self::hash_of(member),
        }
    }
}

impl JobEntry {
    pub(crate) const fn new(hash: Option<u64>, state: EntryState) -> Self {
        Self {
            hash,
            attempts: 0,
            state,
            redriven_after: None,
            is_hastened: false,
            is_suspect: false,
            may_be_erased: false,
            since: TimestampMs::NONE,
        }
    }

    /// The hash of its key, if the entry also stands for all later records of the key below `end`.
    /// A redriven record does not.
    pub(crate) fn head_of(&self) -> Option<u64> {
        self.hash.filter(|_| self.redriven_after.is_none())
    }

    /// The number of further attempts that a limit of `attempts_max` allows; `None` if there is no
    /// limit.
    pub(crate) fn attempts_left(&self, attempts_max: u16) -> Option<u16> {
        let limit = self.redriven_after.unwrap_or(0).saturating_add(attempts_max).min(ATTEMPTS_MAX);
        (attempts_max > 0).then(|| limit.saturating_sub(self.attempts))
    }

    /// Whether an attempt has failed, and the next attempt is the last.
    pub(crate) fn has_last_attempt_left(&self, attempts_max: u16) -> bool {
        self.attempts > self.redriven_after.unwrap_or(0)
            && self.attempts_left(attempts_max).is_some_and(|left| left <= 1)
    }

    /// Whether the time of delivery of its record still applies.
    pub(crate) const fn is_scheduled(&self) -> bool {
        self.attempts == 0 && !self.is_hastened
    }

    /// Whether a read must show if its record was erased. A locked record waits until its attempt
    /// has failed.
    const fn needs_check(&self) -> bool {
        self.may_be_erased
            && match &self.state {
                EntryState::Available | EntryState::Held | EntryState::Delayed(_) => true,
                EntryState::Dead(death) => !death.is_removed,
                EntryState::Locked(_) | EntryState::Cursor => false,
            }
    }

    pub(crate) const fn lock(&self) -> Option<&Lock> {
        if let EntryState::Locked(lock) = &self.state { Some(lock) } else { None }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Entries {
    by_offset: BTreeMap<Offset, JobEntry>,
    index: Index,
    /// The offsets whose entries have changed or gone since the last save.
    changed: OffsetSet,
    /// The keys with redriven records in which an entry has changed, so that another entry may have
    /// the turn.
    unsettled: BTreeSet<u64>,
}

/// The offsets of the entries by their state.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Index {
    /// The available entries that are not suspect.
    pub(crate) available: OffsetSet,
    pub(crate) suspects: BTreeSet<Offset>,
    pub(crate) held: usize,
    pub(crate) delayed: BTreeSet<(TimestampMs, Offset)>,
    /// The locks that are not pending.
    pub(crate) expiring: OffsetSet<(Monotonic, Offset)>,
    pub(crate) locked: usize,
    /// The number of locks of each member.
    pub(crate) members: HashMap<QueueMemberId, usize>,
    /// The locks of [former](Holder::Former) members, by their hashes.
    pub(crate) former: BTreeSet<(u32, Offset)>,
    pub(crate) dead: BTreeSet<Offset>,
    pub(crate) cursors: BTreeSet<Offset>,
    /// The entries that [need a check](JobEntry::needs_check). Each is also indexed by its state.
    pub(crate) unchecked: BTreeSet<Offset>,
    /// The number of redriven entries, in any state.
    pub(crate) redriven: usize,
    /// Those with key order, by their hashes.
    pub(crate) redriven_keys: BTreeSet<(u64, Offset)>,
    /// Those among them that are not held.
    pub(crate) unheld: BTreeSet<(u64, Offset)>,
}

impl Entries {
    pub(crate) const fn by_offset(&self) -> &BTreeMap<Offset, JobEntry> {
        &self.by_offset
    }

    pub(crate) const fn index(&self) -> &Index {
        &self.index
    }

    pub(crate) fn get(&self, offset: Offset) -> Option<&JobEntry> {
        self.by_offset.get(&offset)
    }

    /// The first entry in a range.
    pub(crate) fn first_in(&self, range: impl RangeBounds<Offset>) -> Option<(Offset, &JobEntry)> {
        self.by_offset.range(range).next().map(|(offset, entry)| (*offset, entry))
    }

    pub(crate) fn insert(&mut self, offset: Offset, entry: JobEntry) {
        self.index.add(offset, &entry);
        self.unsettled.extend(self.index.redriven_key(&entry));
        self.changed.insert(offset);
        let old = self.by_offset.insert(offset, entry);
        assert!(old.is_none(), "offset {offset} gets a second entry");
    }

    pub(crate) fn remove(&mut self, offset: Offset) -> Option<JobEntry> {
        let entry = self.by_offset.remove(&offset)?;
        self.unsettled.extend(self.index.redriven_key(&entry));
        self.index.remove(offset, &entry);
        self.changed.insert(offset);
        Some(entry)
    }

    /// Changes an entry, which the next save then has.
    pub(crate) fn change(&mut self, offset: Offset, change: impl FnOnce(&mut JobEntry)) {
        self.changed.insert(offset);
        self.note(offset, change);
    }

    pub(crate) fn set_state(&mut self, offset: Offset, state: EntryState) {
        self.change(offset, |entry| entry.state = state);
    }

    /// Changes only those parts of an entry that saves do not store.
    pub(crate) fn note(&mut self, offset: Offset, change: impl FnOnce(&mut JobEntry)) {
        let Some(entry) = self.by_offset.get_mut(&offset) else { return };
        self.unsettled.extend(self.index.redriven_key(entry));
        self.index.remove(offset, entry);
        change(entry);
        self.index.add(offset, entry);
    }

    /// Notes that the record of any entry may be gone.
    pub(crate) fn note_erasure(&mut self) {
        for (offset, entry) in &mut self.by_offset {
            entry.may_be_erased = true;
            if entry.needs_check() {
                self.index.unchecked.insert(*offset);
            }
        }
    }

    /// Lets the locks of one attempt run until at least `expires`. Returns whether each of the
    /// offsets has such a lock.
    pub(crate) fn start_locks(
        &mut self,
        offsets: RangeInclusive<Offset>,
        attempt: u16,
        expires: Monotonic,
    ) -> bool {
        let mut missing = offsets.end().since(*offsets.start()) + 1;
        for (offset, entry) in self.by_offset.range_mut(offsets) {
            if let EntryState::Locked(lock) = &mut entry.state
                && entry.attempts == attempt
            {
                if !lock.is_pending {
                    self.index.expiring.remove((lock.expires, *offset));
                }
                lock.expires = lock.expires.max(expires);
                lock.is_pending = false;
                self.index.expiring.insert((lock.expires, *offset));
                missing -= 1;
            }
        }
        missing == 0
    }

    pub(crate) fn take_unsettled(&mut self) -> BTreeSet<u64> {
        std::mem::take(&mut self.unsettled)
    }

    /// The number of entries that counts towards their limit. A redriven entry counts twice,
    /// because it is larger in a save.
    pub(crate) fn weight(&self) -> usize {
        self.by_offset.len() + self.index.redriven
    }

    /// Makes a record available, and notes the time since which it is due.
    pub(crate) fn make_available(&mut self, offset: Offset, since: TimestampMs) {
        self.change(offset, |entry| {
            entry.state = EntryState::Available;
            entry.since = since;
        });
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(crate) fn take_changes(&mut self) -> OffsetSet {
        std::mem::take(&mut self.changed)
    }

    /// Builds the index anew, so it visits every entry.
    pub(crate) fn check_index(&self) -> Result<(), Violation> {
        let mut expected = Index::default();
        for (offset, entry) in &self.by_offset {
            expected.add(*offset, entry);
        }
        let index = &self.index;
        invariant!(*index == expected, "each entry is indexed by its state", index, expected);
        Ok(())
    }
}

impl Index {
    /// The number of entries.
    pub(crate) fn count(&self) -> usize {
        self.ready()
            + self.held
            + self.delayed.len()
            + self.locked
            + self.dead.len()
            + self.cursors.len()
    }

    /// The number of available entries, suspect or not.
    pub(crate) fn ready(&self) -> usize {
        self.available.len() + self.suspects.len()
    }

    /// The hash of an entry whose key has redriven records.
    fn redriven_key(&self, entry: &JobEntry) -> Option<u64> {
        entry.hash.filter(|hash| offsets_of(&self.redriven_keys, *hash).next().is_some())
    }

    fn add(&mut self, offset: Offset, entry: &JobEntry) {
        if entry.needs_check() {
            self.unchecked.insert(offset);
        }
        if entry.redriven_after.is_some() {
            let key = entry.hash.map(|hash| (hash, offset));
            self.redriven += 1;
            self.redriven_keys.extend(key);
            self.unheld.extend(key.filter(|_| entry.state != EntryState::Held));
        }
        match &entry.state {
            EntryState::Available if entry.is_suspect => _ = self.suspects.insert(offset),
            EntryState::Available => self.available.insert(offset),
            EntryState::Held => self.held += 1,
            EntryState::Delayed(due) => _ = self.delayed.insert((*due, offset)),
            EntryState::Dead(_) => _ = self.dead.insert(offset),
            EntryState::Cursor => _ = self.cursors.insert(offset),
            EntryState::Locked(lock) => {
                self.locked += 1;
                if !lock.is_pending {
                    self.expiring.insert((lock.expires, offset));
                }
                match &lock.holder {
                    Holder::Receipt => {}
                    Holder::Member(member) => self.add_lock_of(member),
                    Holder::Former(hash) => _ = self.former.insert((*hash, offset)),
                }
            }
        }
    }

    fn remove(&mut self, offset: Offset, entry: &JobEntry) {
        if entry.needs_check() {
            self.unchecked.remove(&offset);
        }
        self.redriven -= usize::from(entry.redriven_after.is_some());
        if let Some(hash) = entry.hash.filter(|_| entry.redriven_after.is_some()) {
            self.redriven_keys.remove(&(hash, offset));
            self.unheld.remove(&(hash, offset));
        }
        match &entry.state {
            EntryState::Available if entry.is_suspect => _ = self.suspects.remove(&offset),
            EntryState::Available => self.available.remove(offset),
            EntryState::Held => self.held -= 1,
            EntryState::Delayed(due) => _ = self.delayed.remove(&(*due, offset)),
            EntryState::Dead(_) => _ = self.dead.remove(&offset),
            EntryState::Cursor => _ = self.cursors.remove(&offset),
            EntryState::Locked(lock) => {
                self.locked -= 1;
                if !lock.is_pending {
                    self.expiring.remove((lock.expires, offset));
                }
                match &lock.holder {
                    Holder::Receipt => {}
                    Holder::Member(member) => self.remove_lock_of(member),
                    Holder::Former(hash) => _ = self.former.remove(&(*hash, offset)),
                }
            }
        }
    }

    fn add_lock_of(&mut self, member: &QueueMemberId) {
        if let Some(count) = self.members.get_mut(member) {
            *count += 1;
        } else {
            self.members.insert(Arc::clone(member), 1);
        }
    }

    fn remove_lock_of(&mut self, member: &QueueMemberId) {
        let Some(count) = self.members.get_mut(member) else { return };
        *count -= 1;
        if *count == 0 {
            self.members.remove(member);
        }
    }
}

/// The offsets that an index has for one hash, in ascending order.
pub(crate) fn offsets_of<H: Ord + Copy>(
    index: &BTreeSet<(H, Offset)>,
    hash: H,
) -> impl Iterator<Item = Offset> {
    index.range((hash, Offset::NONE)..=(hash, Offset::new(i64::MAX))).map(|(_, offset)| *offset)
}
