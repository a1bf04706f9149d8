//! Writes and reads the files with a partition's batches, which have the format of a broker's segments.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::batch::{Batch, BatchReader};

use super::folder::{Folder, cannot, create_file, create_folder, damaged, sync_folder};
use super::manifest::Segment;

/// The size from which the next batches go to a new file. Only whole files are removed when their records expire.
const SEGMENT_BYTES: u64 = 256 << 20;

/// The size of one read from a file.
const READ_BYTES: usize = 1 << 20;

/// Checks that a batch is intact and begins at `offset`. Returns the offset after the batch.
pub(super) fn check_batch(batch: &Batch, offset: i64) -> Result<i64, String> {
    let (base, next) = (batch.header.base_offset.get(), batch.header.next_offset().get());
    if base != offset || next <= base {
        return Err(format!("expected a batch at offset {offset}, found offsets {base} to {next}"));
    }
    batch.verify_checksum().map_err(|error| format!("the batch at offset {offset}: {error}"))?;
    Ok(next)
}

/// Writes one file.
pub(super) struct SegmentWriter {
    folder: PathBuf,
    path: PathBuf,
    file: File,
    digest: Digest,
    segment: Segment,
}

impl SegmentWriter {
    pub(super) fn create(
        backup: &Folder,
        run: u32,
        at: TopicPartition,
        base_offset: i64,
    ) -> Result<Self, Failure> {
        let (folder, path) = (backup.partition(run, at), backup.segment(run, at, base_offset));
        create_folder(&folder)?;
        let segment = Segment { run, base_offset, end_offset: base_offset, bytes: 0, crc32c: 0 };
        Ok(Self { file: create_file(&path)?, folder, path, digest: new_digest(), segment })
    }

    /// Appends batches, after which the file ends at `end_offset`.
    pub(super) fn append(&mut self, batches: &[u8], end_offset: i64) -> Result<(), Failure> {
        self.file.write_all(batches).map_err(cannot("write", &self.path))?;
        self.digest.update(batches);
        self.segment.bytes += batches.len() as u64;
        self.segment.end_offset = end_offset;
        Ok(())
    }

    pub(super) const fn is_full(&self) -> bool {
        self.segment.bytes >= SEGMENT_BYTES
    }

    /// Syncs the file and its name.
    pub(super) fn close(self) -> Result<Segment, Failure> {
        self.file.sync_data().map_err(cannot("sync", &self.path))?;
        sync_folder(&self.folder)?;
        Ok(Segment { crc32c: checksum(&self.digest), ..self.segment })
    }
}

/// Passes the batches of a file to `visit`, several at a time. They are valid only if the whole function succeeds, because the
/// file's checksum is compared last.
pub(super) fn read_segment(
    path: &Path,
    segment: &Segment,
    mut visit: impl FnMut(&Bytes) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let file = File::open(path).map_err(cannot("read", path))?;
    let bytes = file.metadata().map_err(cannot("read", path))?.len();
    if bytes != segment.bytes {
        return Err(damaged(path, &format!("it has {bytes} bytes instead of {}", segment.bytes)));
    }
    let (mut offset, mut digest) = (segment.base_offset, new_digest());
    // The start of a batch that the last read has cut off.
    let mut rest = Bytes::new();
    loop {
        // Doubling keeps a batch of any size from being copied again and again.
        let wanted = READ_BYTES.max(rest.len());
        let mut buffer = Vec::with_capacity(rest.len() + wanted);
        buffer.extend_from_slice(&rest);
        let read = (&file).take(wanted as u64).read_to_end(&mut buffer);
        if read.map_err(cannot("read", path))? == 0 {
            break;
        }
        let mut whole = Bytes::from(buffer);
        let mut batches = BatchReader::new(whole.clone());
        for batch in &mut batches {
            let batch = batch.map_err(|error| format!("the batch at offset {offset}: {error}"));
            let checked = batch.and_then(|batch| check_batch(&batch, offset));
            offset = checked.map_err(|reason| damaged(path, &reason))?;
        }
        rest = whole.split_off(whole.len() - batches.rest().len());
        digest.update(&whole);
        visit(&whole)?;
    }
    if !rest.is_empty() || offset != segment.end_offset {
        let end = segment.end_offset;
        return Err(damaged(path, &format!("its batches end at offset {offset} instead of {end}")));
    }
    if checksum(&digest) != segment.crc32c {
        return Err(damaged(path, "its checksum does not match"));
    }
    Ok(())
}

fn new_digest() -> Digest {
    Digest::new(CrcAlgorithm::Crc32Iscsi)
}

fn checksum(digest: &Digest) -> u32 {
    u32::try_from(digest.finalize()).expect("a 32-bit checksum has 32 bits")
}
