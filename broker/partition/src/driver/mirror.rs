//! The part of a partition in a mirror: the appends of copiers, the refusal of all other writers,
//! and the seal.
//!
//! ```text
//!     mirror:     |batches of the source, some in open transactions|
//!     promoted:   |batches of the source                           |ABORT ABORT|seal|our batches
//!                  ^ the origin, below the end epoch                ^ the end epoch, or later
//! ```
//!
//! The state of the mirror changes with the leader epoch, under the `log` lock. So no copied batch
//! follows a seal of the promotion, and no batch of ours precedes it.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::{AppendError, Log, MirroredBatches};

use super::leader::Growth;
use super::log_lock::LockedLog;
use super::partition::Partition;
use super::waiters::Commit;
use crate::error::PartitionError;

/// A copier's append.
#[derive(Clone, Debug)]
pub struct MirroredAppend {
    /// The leader epoch that the copier knows, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The offset at which the log must end. Only an empty append may leave it open.
    pub expected_end: Option<Offset>,
    /// Whole batches of the source.
    pub batches: Bytes,
    /// The offset up to which empty batches follow.
    pub fill_to: Option<Offset>,
}

impl MirroredAppend {
    /// Whether it writes nothing. No commit then shows that this broker still leads, so the caller
    /// has to make sure of that.
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.fill_to <= self.expected_end
    }
}

/// The result of a copier's append.
#[derive(Debug)]
pub struct AcceptedMirrored {
    pub epoch: LeaderEpoch,
    pub log_end: Offset,
    /// Completes when `log_end` is committed; the copier must not learn of it earlier. `None` if it
    /// is committed already.
    pub commit: Option<Commit>,
}

/// The offsets of a mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MirrorEnds {
    pub log_start: Offset,
    pub high_watermark: Offset,
    pub last_stable: Offset,
    /// The bytes from the saved end to the last stable offset; 0 without tiering.
    pub unsaved_bytes: u64,
}

impl Partition {
    /// Whether the topic was a mirror when this replica last began to lead.
    pub fn is_mirror(&self) -> bool {
        self.mirror.is_mirror()
    }

    /// Appends the batches of the source, if this is a mirror that ends at the expected end. That
    /// one rule refuses repeated requests and rival copiers. May block on the disk.
    pub fn append_mirrored(
        self: &Arc<Self>,
        append: &MirroredAppend,
        now: TimestampMs,
    ) -> Result<AcceptedMirrored, PartitionError> {
        let failed = |error| self.append_failed(error);
        let mut batches =
            MirroredBatches::check(&append.batches, append.fill_to).map_err(failed)?;
        let (mut guard, epoch) = self.lock_as_leader(append.leader_epoch)?;
        self.check_is_mirror(epoch)?;
        let old_end = self.reader.log_end();
        let mut is_expected = append.expected_end.map_or(append.is_empty(), |end| end == old_end);
        if planted(Defect::MirrorAtAnyEnd) {
            batches.shift(old_end.since(append.expected_end.unwrap_or(old_end)));
            is_expected = true;
        }
        if !is_expected {
            return Err(PartitionError::UnexpectedEnd { name: self.to_string(), log_end: old_end });
        }
        self.check_can_commit()?;
        let seals_gap = self.has_only_deleted_transactions();
        let appended = self.open(&mut guard)?.append_mirrored(&batches, seals_gap, epoch, now);
        let log_end = self.reader.log_end();
        let mut awaited = appended.is_ok().then_some(log_end);
        if planted(Defect::AckMirroredEarly) {
            awaited = None;
        }
        // Even after an error: the batches before the failed one are in the log.
        let commit =
            self.finish_append(guard, epoch, awaited, Growth::of(log_end > old_end, None))?;
        appended.map_err(failed)?;
        for (bytes, records) in batches.sizes() {
            self.traffic.produced(bytes as u64, u64::try_from(records).unwrap_or_default());
        }
        Ok(AcceptedMirrored { epoch, log_end, commit })
    }

    /// The offsets for the response to an append in `epoch`, after its commit. May block on the
    /// disk if the topic is tiered.
    pub fn mirror_ends(&self, epoch: LeaderEpoch) -> Result<MirrorEnds, PartitionError> {
        let log_start = self.log_start();
        let high_watermark = self.high_watermark();
        let last_stable = self.reader.last_stable_offset(high_watermark);
        // Check afterwards. The aborts of a promotion raise the last stable offset, although the
        // source's output is lost.
        self.check_leads(epoch)?;
        self.check_is_mirror(epoch)?;
        let mut unsaved_bytes = 0;
        if self.settings.load().tiering.is_some() {
            let saved_end = self.head().map_or(log_start, |head| head.saved_end.max(log_start));
            let undecided_bytes = self.reader.bytes_from(last_stable);
            unsaved_bytes = self.reader.bytes_from(saved_end).saturating_sub(undecided_bytes);
        }
        Ok(MirrorEnds { log_start, high_watermark, last_stable, unsaved_bytes })
    }

    fn check_is_mirror(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let mut is_mirror = self.is_mirror();
        if planted(Defect::MirrorAfterPromotion) {
            is_mirror |= epoch == self.mirror.end_epoch();
        }
        if is_mirror { Ok(()) } else { Err(PartitionError::NotMirror { name: self.to_string() }) }
    }

    /// Whether transactions are open although all records are deleted. If the source has deleted
    /// more, it may have deleted their markers, and they would hold readers back for ever.
    fn has_only_deleted_transactions(&self) -> bool {
        let mut is_emptied = self.log_start() >= self.reader.log_end();
        if planted(Defect::SealAnyGap) {
            is_emptied = true;
        }
        if planted(Defect::GapWithoutSeal) {
            is_emptied = false;
        }
        is_emptied && !self.reader.open_transactions().is_empty()
    }

    /// Refuses all writers but copiers.
    pub(crate) fn check_is_no_mirror(&self) -> Result<(), PartitionError> {
        let mut is_mirror = self.is_mirror();
        if planted(Defect::WriteToMirror) {
            is_mirror = false;
        }
        if is_mirror {
            return Err(PartitionError::ReadOnlyMirror { topic: self.topic().clone() });
        }
        Ok(())
    }

    /// Whether the topic is promoted, and the log still knows the producers of the source.
    pub(crate) fn needs_seal(&self, log: &LockedLog<'_>, epoch: LeaderEpoch) -> bool {
        let Some(origin) = log.as_ref().and_then(|log| log.producers().origin()) else {
            return false;
        };
        let mut is_foreign = origin < self.mirror.end_epoch();
        if planted(Defect::SealAgain) {
            is_foreign = origin < epoch && !self.is_mirror();
        }
        if planted(Defect::SealByLog) {
            is_foreign &= self.log_start() < self.reader.log_end();
        }
        if planted(Defect::SkipSeal) {
            is_foreign = false;
        }
        is_foreign
    }

    /// Seals a promoted log without waiting for an append, so that its open transactions hold no
    /// reader back.
    pub(crate) fn seal_if_needed(self: &Arc<Self>) {
        if self.mirror.end_epoch() == LeaderEpoch::UNCHECKED {
            return;
        }
        if let Err(error) = self.lock_for_append(LeaderEpoch::UNCHECKED, false) {
            tracing::warn!(partition = %self, %error, "cannot seal the promoted log; the next append tries again");
        }
    }

    /// Aborts the open transactions, and appends the seal. If this broker stops in between, the
    /// next leader does the rest.
    pub(crate) fn seal(
        self: &Arc<Self>,
        mut guard: LockedLog<'_>,
        epoch: LeaderEpoch,
    ) -> Result<(), PartitionError> {
        let now = self.directory.flusher().stamp();
        let sealed = abort_and_seal(self.open(&mut guard)?, epoch, now);
        self.finish_append(guard, epoch, None, Growth::Records(None))?;
        let aborted = sealed.map_err(|error| self.append_failed(error))?;
        if aborted > 0 {
            tracing::warn!(partition = %self, transactions = aborted, "the promotion has aborted open transactions of the source");
        }
        Ok(())
    }
}

/// Returns the number of aborted transactions.
fn abort_and_seal(
    log: &mut Log,
    epoch: LeaderEpoch,
    now: TimestampMs,
) -> Result<usize, AppendError> {
    let mut open = log.reader().open_transactions();
    if planted(Defect::SealBeforeAborts) {
        open.clear();
    }
    for transaction in &open {
        log.abort_orphan(*transaction, epoch, now)?;
    }
    log.append_seal(epoch, now)?;
    Ok(open.len())
}
