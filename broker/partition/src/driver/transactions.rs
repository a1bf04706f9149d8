//! The part of a partition in transactions: markers, orphans, and the offsets at which their
//! readers stop.
//!
//! The log decides which markers are new and which transactions are open. This file decides when a
//! marker counts: once it is committed.

use std::ops::Range;
use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{
    AbortedTransaction, LeaderEpoch, Offset, ProducerEpoch, ProducerPair, TimestampMs,
    TransactionNumber,
};
use thalweg_storage::{AppendedMarker, LogReader, OpenTransaction};

use super::leader::Growth;
use super::log_lock::LockedLog;
use super::partition::Partition;
use super::waiters::Commit;
use crate::error::PartitionError;

/// The most batches that [`end_of_records`] examines.
const TRAILING_BATCHES_MAX: usize = 1_000;

/// The last marker of a producer after an append. Its number and epoch are higher than those of the
/// request if the coordinator is behind this partition.
#[derive(Debug)]
pub struct AcceptedMarker {
    pub number: TransactionNumber,
    pub epoch: ProducerEpoch,
    /// Completes when the marker is committed; it must not be confirmed earlier. `None` if it is
    /// committed already.
    pub commit: Option<Commit>,
}

impl Partition {
    /// Consumers with `read_committed` read below it. It is between the log start and the high
    /// watermark.
    pub fn last_stable_offset(&self) -> Offset {
        self.reader.last_stable_offset(self.high_watermark())
    }

    /// Ends the transaction `number` of a producer, unless it has ended here already.
    pub fn append_marker(
        self: &Arc<Self>,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        now: TimestampMs,
    ) -> Result<AcceptedMarker, PartitionError> {
        let (mut log, epoch) = match self.lock_for_append(LeaderEpoch::UNCHECKED, true) {
            Err(PartitionError::ReadOnlyMirror { .. }) => {
                if planted(Defect::ConfirmMarkerOnMirror) {
                    return Ok(AcceptedMarker { number, epoch: pair.epoch, commit: None });
                }
                return Err(PartitionError::MarkerOnMirror { name: self.to_string() });
            }
            locked => locked?,
        };
        let appended = self.open(&mut log)?.append_marker(pair, number, marker, epoch, now);
        self.accept_marker(log, epoch, appended.map_err(|error| self.append_failed(error))?)
    }

    /// The open transactions, oldest first. Empty unless this replica leads, and in a mirror, whose
    /// source ends them.
    pub fn open_transactions(&self) -> Result<Vec<OpenTransaction>, PartitionError> {
        self.check_online()?;
        let are_ours = self.leads_in(LeaderEpoch::FIRST) && !self.is_mirror();
        Ok(if are_ours { self.reader.open_transactions() } else { Vec::new() })
    }

    /// Aborts a transaction that no coordinator knows. Returns `None` if that transaction has ended
    /// meanwhile.
    pub fn abort_orphan(
        self: &Arc<Self>,
        orphan: OpenTransaction,
        now: TimestampMs,
    ) -> Result<Option<AcceptedMarker>, PartitionError> {
        let (mut log, epoch) = self.lock_for_append(LeaderEpoch::UNCHECKED, true)?;
        let appended = self.open(&mut log)?.abort_orphan(orphan, epoch, now);
        let Some(appended) = appended.map_err(|error| self.append_failed(error))? else {
            return Ok(None);
        };
        let accepted = self.accept_marker(log, epoch, appended)?;
        self.traffic.aborted_orphans.increment(1);
        let OpenTransaction { pair, first_offset } = orphan;
        tracing::warn!(
            partition = %self, producer = %pair.id, epoch = %pair.epoch, %first_offset,
            "aborted an open transaction that no coordinator knows"
        );
        Ok(Some(accepted))
    }

    fn accept_marker(
        self: &Arc<Self>,
        log: LockedLog<'_>,
        leader_epoch: LeaderEpoch,
        appended: AppendedMarker,
    ) -> Result<AcceptedMarker, PartitionError> {
        let AppendedMarker { offset, number, epoch, duplicate } = appended;
        let mut waits = true;
        if planted(Defect::ConfirmMarkerEarly) {
            waits = false;
        }
        if planted(Defect::ConfirmRepeatedMarkerEarly) {
            waits &= !duplicate;
        }
        let awaited = waits.then(|| offset.next());
        let commit =
            self.finish_append(log, leader_epoch, awaited, Growth::of(!duplicate, None))?;
        if !duplicate {
            self.traffic.produced_batches.increment(1);
        }
        Ok(AcceptedMarker { number, epoch, commit })
    }

    /// `readable_end`, which is the high watermark or the last stable offset, without the markers
    /// and aborted records just below it. A group that has committed this offset has read all
    /// records below `readable_end`. May block on the disk, but only in a log with transactions.
    pub fn records_end(&self, readable_end: Offset) -> Offset {
        let local_start = self.reader.local_start();
        let high_watermark = self.high_watermark();
        if !self.reader.may_have_markers() {
            return readable_end;
        }
        end_of_records(&self.reader, local_start..readable_end, high_watermark)
    }
}

/// The end of `offsets`, without the markers and aborted records just below it.
pub(crate) fn end_of_records(
    reader: &LogReader,
    offsets: Range<Offset>,
    high_watermark: Offset,
) -> Offset {
    let mut end = offsets.end;
    let mut aborted = Vec::new();
    for _ in 0..TRAILING_BATCHES_MAX {
        if end <= offsets.start {
            return offsets.start;
        }
        // A batch that cannot be read counts as records. Its consumers get the error.
        let Ok(Some(last)) = reader.batch_at(end.plus(-1)) else { break };
        let has_records = last.record_count > 0 && !last.attributes.is_control();
        if has_records && !is_aborted(reader, &last, high_watermark, &mut aborted) {
            break;
        }
        end = last.base_offset;
    }
    end
}

/// `known` collects aborted transactions that end behind this batch, so that each transaction
/// costs only one read.
fn is_aborted(
    reader: &LogReader,
    batch: &BatchHeader,
    high_watermark: Offset,
    known: &mut Vec<AbortedTransaction>,
) -> bool {
    let contains = |transaction: &AbortedTransaction| {
        transaction.producer == batch.producer && transaction.first_offset <= batch.base_offset
    };
    if !batch.attributes.is_transactional() {
        return false;
    }
    if !known.iter().any(contains)
        && let Ok(read) = reader.slice_committed(batch.last_offset(), 0, high_watermark, true)
    {
        known.extend_from_slice(read.aborted());
    }
    known.iter().any(contains)
}
