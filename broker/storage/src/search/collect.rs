//! Builds the next [run](super) of a key index from the batches.
//!
//! Batches that had no keys when this process appended them get an empty run, and are not read.
//!
//! A run ends before damage, and the next run begins after it, so that searches scan the range and
//! report it. The damage is not recorded: that is left to reads and the scrub. Like the scrub, this
//! never maps the segment, and removes from the page cache what it has loaded.

use std::io;
use std::sync::Arc;

use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchError, HEADER_BYTES, Scratch, UNCOMPRESSED_BYTES_MAX};

use super::large_batches::{LARGE_SCRATCH_BYTES, OWN_SCRATCH_BYTES_MAX, with_large_scratch};
use super::target::SearchedSegment;
use crate::fs::{File, Resident};
use crate::index::{KEY_INDEX_SUFFIX, KeyEntry, KeyRun};
use crate::read::BatchChecks;
use crate::segment::{DamageStart, KeyProgress, LocatedBatch, Walk, WalkStep, next_good};

/// A run of highly compressed batches ends once their records have this many times the size of a
/// run.
const UNCOMPRESSED_FACTOR_MAX: u64 = 8;

/// A run ends after the batch with which it reaches this number of entries.
const ENTRIES_MAX: usize = 1 << 20;

/// The keys of consecutive batches.
#[derive(Default)]
pub(crate) struct CollectedKeys {
    pub(crate) entries: Vec<KeyEntry>,
    uncompressed_bytes: u64,
    scratch: Scratch,
}

impl CollectedKeys {
    /// Adds one entry for each distinct key of the batch, or none if a record cannot be decoded.
    pub(crate) fn add(&mut self, batch: &Batch, relative: u32) -> Result<(), BatchError> {
        if batch.header.attributes.is_control() {
            return Ok(());
        }
        let read = match hash_keys(batch, OWN_SCRATCH_BYTES_MAX, &mut self.scratch) {
            Err(BatchError::Inflated { .. }) => with_large_scratch(LARGE_SCRATCH_BYTES, |large| {
                hash_keys(batch, UNCOMPRESSED_BYTES_MAX, large)
            }),
            read => read,
        };
        let (mut hashes, uncompressed_bytes) = read?;
        hashes.sort_unstable();
        hashes.dedup();
        self.entries.extend(hashes.into_iter().map(|hash| KeyEntry { hash, relative }));
        self.uncompressed_bytes += uncompressed_bytes as u64;
        Ok(())
    }
}

/// The hashes of a batch's keys, and the uncompressed size of its records.
fn hash_keys(
    batch: &Batch,
    uncompressed_bytes_max: usize,
    scratch: &mut Scratch,
) -> Result<(Vec<u32>, usize), BatchError> {
    let mut records = batch.borrow_records(uncompressed_bytes_max, scratch)?;
    let mut hashes = Vec::with_capacity(records.size_hint().1.unwrap_or_default());
    for record in &mut records {
        hashes.extend(record?.key.map(KeyEntry::hash_of));
    }
    Ok((hashes, records.position()))
}

/// Appends a run for about `run_bytes` of the segment or for any number of batches without keys, or
/// skips damage. Returns the number of bytes read.
pub(super) fn append_run(
    target: &SearchedSegment<'_>,
    progress: &mut KeyProgress,
    run_bytes: u64,
) -> io::Result<u64> {
    let segment = target.segment;
    // Opened outside the table of open files, whose slots are for readers and writers.
    let file = segment.slot().file_uncounted()?;
    let KeyProgress { position: start, next: from, .. } = *progress;
    if let Some(last) = last_keyless(target, &file, start)? {
        progress.position = last.end();
        progress.next = last.header.next_offset();
        write_run(target, progress, from, &last, Vec::new())?;
        return Ok(HEADER_BYTES as u64);
    }
    let file = segment.salvaging(file);
    let was_resident = file.read_nonblocking(start, &mut [0]).is_ok();
    if !was_resident {
        segment.end_freshness();
    }
    let epochs = target.reader.epochs();
    let checks = BatchChecks::new(segment, &file, &epochs);
    let mut collector = Collector { target, file: &file, checks, keys: CollectedKeys::default() };
    let last = collector.collect(progress, run_bytes)?;
    let bytes_read = progress.position - start;
    if !was_resident {
        file.forget(start, bytes_read);
    }
    if let Some(last) = last {
        write_run(target, progress, from, &last, collector.keys.entries)?;
    }
    Ok(bytes_read)
}

/// The last stable batch that the offset index knows, among the batches from the byte `start` on
/// that are known to have no keys. Reads only its header.
fn last_keyless(
    target: &SearchedSegment<'_>,
    file: &Arc<dyn File>,
    start: u64,
) -> io::Result<Option<LocatedBatch>> {
    let segment = target.segment;
    let Some(end) = segment.key_progress().keyless_end(start) else { return Ok(None) };
    let entry = segment.last_entry_where(|entry| {
        u64::from(entry.position) < end && segment.absolute(entry.relative) < target.stable_end
    });
    let Some(entry) = entry.filter(|entry| u64::from(entry.position) >= start) else {
        return Ok(None);
    };
    let batch_in = |file: &dyn File| -> io::Result<Option<LocatedBatch>> {
        Ok(segment.batch_of_entry(file, entry, end)?.map(|(found, _)| found))
    };
    batch_in(&Resident::of(Arc::clone(file))).or_else(|_| {
        segment.end_freshness();
        batch_in(&segment.salvaging(Arc::clone(file)))
    })
}

/// Appends the run for the batches from the offset `from` up to `last`.
fn write_run(
    target: &SearchedSegment<'_>,
    progress: &mut KeyProgress,
    from: Offset,
    last: &LocatedBatch,
    mut entries: Vec<KeyEntry>,
) -> io::Result<()> {
    entries.sort_unstable();
    let run = KeyRun {
        segment: target.segment.base_offset(),
        from,
        end: last.header.next_offset(),
        last_position: last.position,
        last_epoch: last.header.leader_epoch,
        last_crc: last.header.crc,
        entries: u32::try_from(entries.len()).map_err(io::Error::other)?,
    };
    target.append(KEY_INDEX_SUFFIX, progress.file_bytes, &run.encode(&entries))?;
    progress.file_bytes += run.bytes();
    progress.runs += 1;
    Ok(())
}

struct Collector<'a> {
    target: &'a SearchedSegment<'a>,
    file: &'a dyn File,
    checks: BatchChecks<'a>,
    keys: CollectedKeys,
}

impl Collector<'_> {
    /// Collects keys until the run is full or reaches damage, and moves `progress` past their
    /// batches or past the damage. Returns the last batch of the run.
    fn collect(
        &mut self,
        progress: &mut KeyProgress,
        run_bytes: u64,
    ) -> io::Result<Option<LocatedBatch>> {
        let start = progress.position;
        let visible = self.target.segment.visible();
        let mut walk = Walk::new(self.file, start, visible, progress.next);
        let mut last = None;
        loop {
            match walk.step()? {
                WalkStep::Batch(found) if self.add(&found)? => last = Some(found),
                WalkStep::End => return Ok(last),
                WalkStep::Batch(_) | WalkStep::Bad => break,
            }
            progress.position = walk.position();
            progress.next = walk.expected();
            if progress.next >= self.target.stable_end
                || progress.position - start >= run_bytes
                || self.keys.uncompressed_bytes / UNCOMPRESSED_FACTOR_MAX >= run_bytes
                || self.keys.entries.len() >= ENTRIES_MAX
            {
                return Ok(last);
            }
        }
        // Reads must verify the bytes that this step may have loaded.
        self.target.segment.end_freshness();
        (progress.position, progress.next) = self.after_damage(progress, visible)?;
        Ok(last)
    }

    /// Returns false if the batch is damaged or lost.
    fn add(&mut self, found: &LocatedBatch) -> io::Result<bool> {
        let header = &found.header;
        let mut bytes = Vec::new();
        let is_readable = self.checks.is_good(found, &mut bytes)?
            && !header.attributes.is_lost()
            && header.last_offset() < self.target.end_offset;
        let relative = self.target.segment.relative(header.base_offset).filter(|_| is_readable);
        let Some(relative) = relative else { return Ok(false) };
        Ok(Batch::decode(&bytes.into()).and_then(|batch| self.keys.add(&batch, relative)).is_ok())
    }

    /// The position and base offset of the next good batch, or the end of the segment.
    fn after_damage(&self, damage: &KeyProgress, visible: u64) -> io::Result<(u64, Offset)> {
        let end_offset = self.target.end_offset;
        let damage = DamageStart { from: damage.next, position: damage.position };
        let list = self.target.segment.checksums();
        let good = next_good(self.file, list, damage, visible, end_offset)?;
        Ok(good.map_or((visible, end_offset), |good| (good.position, good.header.base_offset)))
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::{BatchBuilder, Compression};

    use super::*;

    #[test]
    fn large_batch_gets_its_keys_from_the_shared_buffer() {
        let mut keys = CollectedKeys::default();
        let codecs = [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
        let mut expected = Vec::new();
        for (relative, codec) in (0..).zip(codecs) {
            // The key follows bytes for which the own buffer is too small.
            let large = vec![7; OWN_SCRATCH_BYTES_MAX + 1];
            let mut builder = BatchBuilder::new(codec, 4 * OWN_SCRATCH_BYTES_MAX);
            builder.try_append(TimestampMs::new(0), None, Some(&large), &[]).unwrap();
            builder.try_append(TimestampMs::new(0), Some(b"key"), None, &[]).unwrap();
            keys.add(&Batch::decode(&builder.build_unsequenced()).unwrap(), relative).unwrap();
            expected.push(KeyEntry { hash: KeyEntry::hash_of(b"key"), relative });
            assert!(keys.scratch.held_bytes() <= OWN_SCRATCH_BYTES_MAX, "{codec:?}");
        }
        assert_eq!(keys.entries, expected);
        let shared_bytes = with_large_scratch(0, |shared| shared.held_bytes());
        assert_eq!(shared_bytes, LARGE_SCRATCH_BYTES, "the producers' buffer would be replaced");
    }
}
