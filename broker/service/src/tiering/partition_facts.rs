//! Derives from the facts about one partition which of its records an attach would cost.
//!
//! After an attach, each leader aligns its log with the store. Its records are *replaced* where the
//! store has other records at the same offsets, and *dropped* where the store should have them but
//! does not. Reads neither a disk nor the store; `replaced.rs` collects the facts.

use std::ops::Range;

use thalweg_protocol::{Offset, TopicName, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::AttachPoints;

use super::comparison::StoreComparison;
use super::hidden::{HiddenRange, Hiding};
use super::own_log::OwnLog;

/// A partition that this cluster has, and that has a head after the attach.
#[derive(Clone, Debug)]
pub(crate) struct PartitionFacts {
    pub(crate) topic: TopicName,
    pub(crate) topic_partition: TopicPartition,
    /// The head after the attach.
    pub(crate) stored: Head,
    pub(crate) own: OwnLog,
    /// The end of this cluster's objects, if the store's chain is known to continue all of them.
    pub(crate) shared_end: Option<Offset>,
    pub(crate) comparison: StoreComparison,
    /// The missing objects, and the damaged blocks that were found.
    pub(crate) lacking: Vec<Range<Offset>>,
    /// The part of [`OwnLog::offsets_to_read`] for which the time has not sufficed.
    pub(crate) unread: Range<Offset>,
    /// The offsets of [`OwnLog::below_log_start`], with the cause of their loss.
    pub(crate) below_log_start: Option<HiddenRange>,
    /// Whether the log is from a backup and has transactions, and the store goes beyond its cut.
    pub(crate) passes_cut: bool,
}

impl PartitionFacts {
    /// The offsets that the store lacks, and that the next leader may delete on its disk.
    pub(crate) fn dropped(&self) -> Vec<HiddenRange> {
        let deletable = self.own.deletable(&self.stored);
        let dropped = self.lacking.iter().filter_map(|hole| {
            let offsets = hole.start.max(deletable.start)..hole.end.min(deletable.end);
            HiddenRange::new(&self.topic, self.topic_partition, offsets, Hiding::Dropped)
        });
        dropped.collect()
    }

    /// The offsets between the catalog's end and the records on the disk. They become a lost range:
    /// they may have had real records, so the leader neither skips them nor uses them again.
    pub(crate) fn gap(&self) -> Range<Offset> {
        self.stored.remote_end..self.own.disk_start()
    }

    /// The offsets at which the next leader would keep other records than the store has. A leader
    /// compares only epochs, which two drills or two copies of a disk may share.
    pub(crate) fn conflict(&self) -> Option<Range<Offset>> {
        let start = self.comparison.differing.filter(|_| self.own.keeps_records())?;
        Some(start..self.stored.remote_end)
    }

    /// Whether a comparison proves that the next leader's records begin to differ at `offset`.
    pub(crate) fn parts_at(&self, offset: Offset) -> bool {
        self.own.in_sync_replica().is_some()
            && self.comparison.is_proven
            && self.comparison.differing == Some(offset)
    }

    /// The offsets at which an adopted catalog may replace records. `planned` is the controller's
    /// estimate from the heads.
    pub(crate) fn replaced(&self, planned: Option<Range<Offset>>) -> Option<Range<Offset>> {
        if self.stored.last.is_none() {
            return planned;
        }
        let ranges = [self.replaced_on_disks(planned), self.replaced_and_deleted()];
        let ranges = ranges.into_iter().flatten();
        ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
    }

    fn replaced_on_disks(&self, planned: Option<Range<Offset>>) -> Option<Range<Offset>> {
        if self.own.shares_last_object(&self.stored) {
            return planned;
        }
        let estimate = planned.as_ref().map(|offsets| offsets.start);
        let own_last = self.own.head.and_then(|head| head.last);
        let is_abandoned =
            own_last.is_some_and(|last| !self.stored.attach_points.admit(&last.name));
        // The offset from which records may differ although this broker cannot compare them.
        let mut unproven = match self.shared_end {
            Some(_) if self.own.is_sole() => None,
            Some(shared_end) => estimate.or(self.fork()).map(|start| start.max(shared_end)),
            None => estimate.or(self.fork().filter(|_| is_abandoned || !self.own.is_sole())),
        };
        // Groups are moved back to the start, so a wide estimate would repeat valid records.
        if unproven.is_some() {
            unproven = unproven.max(self.equal_end());
        }
        let start = self.comparison.differing.into_iter().chain(unproven).min()?;
        let end = planned.map_or(self.stored.remote_end, |offsets| offsets.end);
        (start < end).then_some(start..end)
    }

    /// Consumers may have read records that were deleted since. Their offsets count as
    /// replaced, unless both histories provably share them.
    fn replaced_and_deleted(&self) -> Option<Range<Offset>> {
        // A deletion raises the remote end, but not the saved end.
        let saved_end = self.own.head.map_or(Offset::ZERO, |head| head.saved_end);
        let unforked_end = self.fork().map_or(saved_end, |fork| fork.min(saved_end));
        let proven_end = self.shared_end.max(self.equal_end()).unwrap_or(Offset::ZERO);
        let start = unforked_end.max(proven_end).max(self.stored.log_start);
        let end = self.own.deleted_end();
        (start < end).then_some(start..end)
    }

    /// The offset below which a comparison proves that the next leader has the store's records.
    fn equal_end(&self) -> Option<Offset> {
        self.comparison.equal_end.filter(|_| self.own.in_sync_replica().is_some())
    }

    /// The first offset after an attach that only one of the two histories has.
    fn fork(&self) -> Option<Offset> {
        let both = [
            self.own.head.map_or(AttachPoints::NONE, |head| head.attach_points),
            self.stored.attach_points,
        ];
        let all = both.iter().flat_map(AttachPoints::all);
        let unshared = all.filter(|point| {
            !both.iter().all(|attach_points| attach_points.all().any(|it| it == *point))
        });
        unshared.map(|point| point.end).min()
    }
}
