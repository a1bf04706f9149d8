//! The new data file: collects batches, writes them in large pieces, and merges neighbouring empty
//! batches.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use thalweg_protocol::batch::{Attributes, BatchHeader, offsets_only};
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_safeguards::defects::{Defect, planted};

use crate::fs::File;
use crate::index::{ChecksumList, ListedBatch};
use crate::segment::{IndexBuilder, LocatedBatch, Segment, Tombstones};
use crate::state::checkpoint::aside;

/// The size of one write.
const PIECE_BYTES: usize = 1024 * 1024;

/// The file is synced after this many bytes. One sync of a whole segment would keep the disk from
/// the syncs of producers for seconds.
const UNSYNCED_BYTES_MAX: u64 = 4 << 20;

/// Offsets without records, to be written as one empty batch.
#[derive(Clone, Copy, Debug)]
struct EmptyBatch {
    from: Offset,
    next: Offset,
    epoch: LeaderEpoch,
    /// The number of old batches that it replaces.
    batches: u32,
    /// At least one of them had records, or was kept for its producer's state.
    is_new: bool,
}

/// A data file while it is written. It becomes part of the log when it replaces the old files.
pub(super) struct CompactedFile {
    file: Arc<dyn File>,
    path: PathBuf,
    written: u64,
    synced: u64,
    piece: Vec<u8>,
    empty: Option<EmptyBatch>,
    pub(super) index: IndexBuilder,
    pub(super) checksums: ChecksumList,
    pub(super) tombstones: Tombstones,
    /// The new file differs from the old one.
    pub(super) is_changed: bool,
    /// The size beyond which the file would take the disk's last space.
    pub(super) bytes_max: u64,
}

impl CompactedFile {
    /// Creates the file, replacing one that an earlier run has left. `first` is the old segment
    /// with the same base offset.
    pub(super) fn create(
        first: &Segment,
        path: &Path,
        index_interval_bytes: u32,
    ) -> io::Result<Self> {
        let fs = first.fs();
        if fs.exists(path) {
            fs.remove(path)?;
        }
        Ok(Self {
            checksums: first.checksums().draft(aside(path))?,
            file: fs.create(path)?,
            path: path.to_owned(),
            written: 0,
            synced: 0,
            piece: Vec::new(),
            empty: None,
            index: IndexBuilder::new(u64::from(index_interval_bytes)),
            tombstones: Tombstones::Unknown,
            is_changed: false,
            bytes_max: u64::MAX,
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The size so far, without an empty batch that is still pending.
    pub(super) fn bytes(&self) -> u64 {
        self.written + u64::try_from(self.piece.len()).unwrap_or(u64::MAX)
    }

    /// Adds a batch, which `fill` appends to its argument. `first` is the old segment with the same
    /// base offset as the new one.
    pub(super) fn push(
        &mut self,
        first: &Segment,
        fill: impl FnOnce(&mut Vec<u8>) -> BatchHeader,
    ) -> io::Result<()> {
        self.put_empty(first)?;
        self.put(first, fill)
    }

    /// Adds bytes that are no batch: reads find damage there.
    pub(super) fn push_damaged(&mut self, bytes: &[u8]) -> io::Result<()> {
        assert!(self.empty.is_none(), "only a repair keeps damage, and it merges no batches");
        self.piece.extend_from_slice(bytes);
        self.write_out()
    }

    /// Replaces a batch by an empty one that covers its offsets.
    pub(super) fn push_empty(&mut self, first: &Segment, header: &BatchHeader) -> io::Result<()> {
        let was_empty = header.record_count == 0 && !header.is_idempotent();
        let mut epoch = header.leader_epoch;
        if planted(Defect::EmptyBatchAcrossEpochs) {
            epoch = self.empty.as_ref().map_or(epoch, |empty| empty.epoch);
        }
        if let Some(empty) = &mut self.empty
            && empty.epoch == epoch
            && header.next_offset().since(empty.from) <= i64::from(i32::MAX)
        {
            empty.next = header.next_offset();
            empty.batches += 1;
            empty.is_new |= !was_empty;
            return Ok(());
        }
        self.put_empty(first)?;
        self.empty = Some(EmptyBatch {
            from: header.base_offset,
            next: header.next_offset(),
            epoch: header.leader_epoch,
            batches: 1,
            is_new: !was_empty,
        });
        Ok(())
    }

    /// Writes the rest and syncs the file.
    pub(super) fn finish(&mut self, first: &Segment) -> io::Result<()> {
        self.put_empty(first)?;
        self.write_out()?;
        self.index.add_time();
        if planted(Defect::SwapWithoutSync) {
            return Ok(());
        }
        self.file.sync()
    }

    fn put_empty(&mut self, first: &Segment) -> io::Result<()> {
        let Some(empty) = self.empty.take() else { return Ok(()) };
        self.is_changed |= empty.is_new || empty.batches > 1;
        let delta = empty.next.since(empty.from) - 1;
        let delta = i32::try_from(delta).expect("an empty batch is bounded as it grows");
        self.put(first, |target| {
            let (header, head) =
                offsets_only(empty.from, delta, empty.epoch, Attributes::default());
            target.extend_from_slice(&head);
            header
        })
    }

    fn put(
        &mut self,
        first: &Segment,
        fill: impl FnOnce(&mut Vec<u8>) -> BatchHeader,
    ) -> io::Result<()> {
        let position = self.bytes();
        let header = fill(&mut self.piece);
        self.checksums.add(ListedBatch::of(&header));
        self.index.add(first, &LocatedBatch { position, header });
        if self.piece.len() >= PIECE_BYTES { self.write_out() } else { Ok(()) }
    }

    fn write_out(&mut self) -> io::Result<()> {
        let piece = std::mem::take(&mut self.piece);
        self.file.write_at(self.written, &[&piece])?;
        self.written += u64::try_from(piece.len()).map_err(io::Error::other)?;
        self.piece = piece;
        self.piece.clear();
        if self.written - self.synced >= UNSYNCED_BYTES_MAX {
            self.file.sync()?;
            self.synced = self.written;
        }
        Ok(())
    }
}
