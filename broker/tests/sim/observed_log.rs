//! The records of one replica, as of the last check.

use std::collections::BTreeMap;

use thalweg_partition::{Partition, ReplicaDurability};
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_storage::{BadRange, ReadError};

use crate::invariants::{CheckResult, ensure};
use crate::records::{Record, RecordKind, records_of};

/// Maximum number of bytes read from a log at once.
const READ_BYTES: usize = 1 << 20;

/// The state of a replica that leads.
#[derive(Clone, Copy, Debug)]
pub struct LeaderState {
    pub epoch: LeaderEpoch,
    pub high_watermark: Offset,
    /// The ISR has at least `min.insync.replicas` members.
    pub has_min_isr: bool,
}

#[derive(Debug, Default)]
pub struct ObservedLog {
    pub start: u64,
    pub log_start: usize,
    /// By offset. `None` below the log start, in damaged ranges, and for compacted records.
    pub records: Vec<Option<Record>>,
    /// The number of leading records that equal the committed ones.
    pub matching: usize,
    /// The leader counts the records below this offset as replicated. A restart does not lower it,
    /// although the new process has to sync them again.
    pub counted_end: usize,
    /// Records above the log start are missing, and `check_gaps` has not yet verified that
    /// compaction may remove them.
    pub has_gaps: bool,
    /// The ranges that await a repair.
    pub damage: Vec<BadRange>,
    pub leader_state: Option<LeaderState>,
    /// The topic was `replicated` at the last check.
    pub was_replicated: bool,
}

impl ObservedLog {
    /// Forgets what was read: the broker has restarted, perhaps on another disk.
    pub fn restart(&mut self, start: u64) {
        *self = Self { start, counted_end: self.counted_end, ..Self::default() };
    }

    /// Forgets what was read, because compaction or a repair has rewritten the log.
    pub fn reread(&mut self) {
        let Self { start, counted_end, leader_state, .. } = *self;
        *self = Self { start, counted_end, leader_state, ..Self::default() };
    }

    /// Reads what has changed in the log since the last check. The `erased` records count as
    /// present where the log has their offsets and leader epochs.
    pub fn follow_log(
        &mut self,
        partition: &Partition,
        erased: &BTreeMap<(i64, LeaderEpoch), Record>,
    ) -> CheckResult {
        let reader = partition.reader();
        let erased_at = |offset: usize| {
            let offset = i64::try_from(offset).unwrap();
            erased.get(&(offset, reader.epoch_at(Offset::new(offset))?)).copied()
        };
        if !self.damage.is_empty() && self.damage != reader.bad_ranges() {
            self.reread();
        }
        let log_start = usize::try_from(reader.local_start().get()).unwrap();
        let log_end = usize::try_from(reader.log_end().get()).unwrap();
        if log_start < self.log_start {
            // The log was truncated below its earlier log start.
            self.records.truncate(log_start);
            self.log_start = 0;
        }
        self.records.truncate(log_end);
        self.forget_replaced(partition);
        self.matching = self.matching.min(self.records.len());
        if log_start > self.log_start {
            self.records.resize(self.records.len().max(log_start), None);
            self.records[..log_start].fill(None);
            self.log_start = log_start;
        }
        let synced_end = usize::try_from(reader.synced_end().get()).unwrap();
        // The topic may have become `synced` after the last commit.
        let is_synced = partition.durability() == ReplicaDurability::Synced && !self.was_replicated;
        let counted_end = if is_synced { synced_end } else { log_end };
        // Records that were deleted on purpose count as replicated.
        self.counted_end = self.counted_end.max(counted_end).max(log_start).min(log_end);
        while self.records.len() < log_end {
            let from = Offset::new(i64::try_from(self.records.len()).unwrap());
            let read = reader.read(from, READ_BYTES, reader.log_end(), true);
            if let Err(ReadError::Corrupt { next_good, is_lost: false, .. }) = read
                && next_good > from
            {
                self.fill_with(usize::try_from(next_good.get()).unwrap(), |_| None);
                continue;
            }
            let read = read.map_err(|error| format!("cannot read its log: {error}"))?;
            let next = usize::try_from(read.next().get()).unwrap();
            let bytes = read.into_bytes();
            for record in records_of(&bytes).filter(|it| it.offset >= from.get()) {
                self.fill_with(usize::try_from(record.offset).unwrap(), erased_at);
                self.records.push(Some(record));
            }
            self.fill_with(next, erased_at);
            if next == usize::try_from(from.get()).unwrap() {
                // A log on a failed disk can be read only up to its synced end.
                let is_offline = partition.dir().is_offline();
                return ensure(is_offline, || {
                    format!("a read at offset {from} returned no records")
                });
            }
        }
        self.damage = reader.bad_ranges();
        Ok(())
    }

    /// Forgets the records that a new leader has replaced. A replica can truncate, lead and append
    /// between two checks.
    fn forget_replaced(&mut self, partition: &Partition) {
        let reader = partition.reader();
        let Some(epoch) = reader.latest_epoch().filter(|it| partition.leads_in(*it)) else {
            return;
        };
        let is_replaced = |record: &Record| {
            record.epoch != epoch && reader.epoch_at(Offset::new(record.offset)) == Some(epoch)
        };
        while self.records.last().is_some_and(|last| last.as_ref().is_some_and(is_replaced)) {
            self.records.pop();
        }
    }

    /// Checks that a leader's high watermark never falls within its epoch, and advances only while
    /// enough replicas are in sync.
    pub fn check_leader(&self, leader_state: &LeaderState) -> CheckResult {
        let Some(before) = self.leader_state.filter(|before| before.epoch == leader_state.epoch)
        else {
            return Ok(());
        };
        let was = before.high_watermark;
        let is = leader_state.high_watermark;
        ensure(was <= is, || format!("the high watermark fell from {was} to {is}"))?;
        // The ISR may have shrunk after the commit, so the ISR before counts, too.
        ensure(was == is || leader_state.has_min_isr || before.has_min_isr, || {
            format!("the high watermark advanced from {was} to {is} with too few replicas in sync")
        })
    }

    fn fill_with(&mut self, to: usize, missing: impl Fn(usize) -> Option<Record>) {
        for record in (self.records.len()..to).map(missing) {
            self.has_gaps |= record.is_none();
            self.records.push(record);
        }
    }

    pub fn compare(&mut self, committed: &[Record]) {
        self.matching = self.matching.min(committed.len());
        let unmatched = self.records.get(self.matching..).unwrap_or_default();
        let ours = unmatched.iter().zip(&committed[self.matching..]);
        let is_same = |(ours, committed): &(&Option<Record>, &Record)| {
            ours.is_none_or(|ours| ours == **committed) || committed.is_unknown()
        };
        self.matching += ours.take_while(is_same).count();
    }

    /// Checks that compaction has removed only records with a later record of the same key, and
    /// tombstones whose older records are all gone. Histories with transactions or a mirror check
    /// the records that are not plain themselves.
    ///
    /// The gaps from `end` on are left to a later call.
    pub fn check_gaps(&mut self, committed: &[Record], end: usize) -> CheckResult {
        if !self.damage.is_empty() || !self.has_gaps {
            return Ok(());
        }
        self.has_gaps = self.records.iter().skip(end).any(Option::is_none);
        let mut last = [None; 256];
        for record in committed {
            last[usize::from(record.key.unwrap_or_default())] = Some(record.offset);
        }
        let mut present = [None; 256];
        for (ours, committed) in self.records.iter().zip(committed).take(end).skip(self.log_start) {
            let Some(key) = committed.key else {
                let may_lack = committed.kind != RecordKind::Plain;
                ensure(ours.is_some() || may_lack, || format!("lacks {committed:?}"))?;
                continue;
            };
            let key = usize::from(key);
            if ours.is_some() {
                present[key] = Some(committed);
                continue;
            }
            let is_superseded = last[key] > Some(committed.offset);
            ensure(is_superseded || committed.is_tombstone, || {
                format!("lacks {committed:?}, the last one of its key")
            })?;
            let older = present[key].filter(|_| !is_superseded);
            ensure(older.is_none(), || format!("lacks {committed:?}, and still has {older:?}"))?;
        }
        Ok(())
    }
}
