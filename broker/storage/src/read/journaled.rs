//! Syncing logs through the journal of their directory, and taking a log out of the journal.

use std::io;
use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{Offset, TopicPartition};

use super::reader::{LogReader, Shared};
use crate::error::LogError;
use crate::journal::{JournaledLog, Tail, Withdrawal};
use crate::log_dir::LogDir;

impl JournaledLog for Shared {
    fn partition(&self) -> TopicPartition {
        self.partition
    }

    /// Changed epochs need no sync: above the recovery point, a start reads them from the batches.
    fn tail(&self) -> Option<Tail> {
        // Load the end before the list, and the list before the state of its names.
        let pending = self.ends.begin_sync();
        let segments = self.segments.load();
        let (active, closed) = segments.as_slice().split_last()?;
        let mut is_plain = active.was_synced()
            && !self.folder_names.are_dirty()
            && !closed.iter().any(|segment| segment.is_dirty());
        if planted(Defect::JournalAfterRoll) {
            is_plain = true;
        }
        let position = active.durable_bytes();
        let bytes = usize::try_from(active.visible().saturating_sub(position)).ok()?;
        is_plain.then(|| Tail { segment: Arc::clone(active), position, bytes, pending })
    }

    fn read_tail(&self, Tail { segment, position, .. }: &Tail, target: &mut [u8]) -> bool {
        if self.recent.copy(segment, *position, target) {
            return true;
        }
        let read = segment.file().and_then(|file| file.read_nonblocking(*position, target));
        read.is_ok_and(|bytes| bytes == target.len())
    }

    fn sync_in_place(self: Arc<Self>) -> io::Result<Offset> {
        LogReader { shared: self }.sync()
    }
}

/// Syncs the first logs of `readers`, which are all in `dir`, with one frame of the journal.
/// Returns a result for each of these logs: the result of [`LogReader::sync`], or `None` if the log
/// needs that call. Pass the remaining logs in another call.
///
/// After an error nothing is published, and the directory is offline.
pub fn sync_by_journal<'a>(
    dir: &LogDir,
    readers: impl Iterator<Item = &'a LogReader> + Clone,
) -> io::Result<Vec<Option<Offset>>> {
    let check_online = || dir.check_online().map_err(io::Error::other);
    check_online()?;
    let logs: Vec<_> = readers.clone().map(|it| Arc::clone(&it.shared) as _).collect();
    let copied = dir.journal().copy(&logs);
    let tails =
        copied.inspect_err(|error| dir.fail(&format!("cannot sync the journal: {error}")))?;
    // If a sync in place has failed meanwhile, the bytes before these tails may be lost.
    check_online()?;
    let publish = |(reader, tail): (&LogReader, Option<Tail>)| {
        let Tail { segment, position, bytes, pending } = tail?;
        segment.mark_copied(position + bytes as u64);
        if planted(Defect::JournalRaisesRecoveryPoint) {
            return Some(reader.shared.ends.finish_sync(pending));
        }
        let synced_end = reader.shared.ends.finish_copy(pending);
        reader.note_change();
        Some(synced_end)
    };
    Ok(readers.zip(tails).map(publish).collect())
}

impl LogReader {
    /// Makes the log independent of the journal until the result is dropped. Before bytes of a
    /// segment are replaced, the log's entries must also be [voided](LogDir::void_journal_entries).
    pub(crate) fn withdraw_from_journal(&self) -> Result<Withdrawal<'_>, LogError> {
        let journal = self.dir().journal();
        let withdrawal = journal.withdraw(self.partition());
        if planted(Defect::WithdrawWithoutSync) {
            return Ok(withdrawal);
        }
        // This log may have been deleted during a compaction. Then the entries belong to a new log
        // of the same partition.
        if let Some(write_back) = journal.write_back_of(self.partition()) {
            write_back.run().map_err(|error| LogError::io("sync", self.folder(), error))?;
        }
        Ok(withdrawal)
    }

    /// Withdraws the log and voids its entries, so that no replay writes to its segments.
    pub(crate) fn leave_journal(&self) -> Result<Withdrawal<'_>, LogError> {
        let withdrawal = self.withdraw_from_journal()?;
        self.dir().void_journal_entries(&[self.partition()])?;
        Ok(withdrawal)
    }
}
