//! When the checksum lists of a log are written: soon after their batches are synced in place, but
//! so that a stream of syncs rarely waits for it.

use super::reader::LogReader;
use crate::index::BLOCK_ENTRIES;
use crate::segment::Segment;

/// Up to this size, each sync writes the list of the active segment: a few sectors are all of it.
const SMALL_BYTES_MAX: u64 = 256 * 1024;

impl LogReader {
    /// Writes the checksums of the synced batches in the active segment. Call it before each
    /// checkpoint of the recovery point.
    pub fn save_checksums(&self) {
        // Load the list before the recovery point, which a truncation lowers before it changes the
        // list.
        let segments = self.shared.segments.load_full();
        segments.active().into_iter().for_each(|active| self.save_checksums_of(active));
    }

    /// Writes the checksums that should not wait for a checkpoint. Call it after a sync.
    pub(super) fn save_due_checksums(&self) {
        let segments = self.shared.segments.load_full();
        let Some((active, closed)) = segments.as_slice().split_last() else { return };
        for segment in closed {
            self.save_checksums_of(segment);
        }
        if active.visible() <= SMALL_BYTES_MAX
            || active.checksums().unsaved_count() >= BLOCK_ENTRIES
        {
            self.save_checksums_of(active);
        }
    }

    fn save_checksums_of(&self, segment: &Segment) {
        if segment.checksums().unsaved_count() > 0 && !self.dir().is_offline() {
            segment.checksums().save(self.recovery_point());
        }
    }
}
