//! The `.keys` file of a segment: a sequence of runs, each of which lists the keys of consecutive
//! batches.
//!
//! ```text
//!     | header | slot slot slot | entries entries entries | header | ...
//!                ^ the directory: one slot for each bucket of entries
//! ```
//!
//! A lookup reads the header, one slot and one bucket. The checksum of a bucket also covers the
//! header, so that bytes of another run never pass. `docs/formats/disk-format.md` has the fields.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_safeguards::defects::{Defect, planted};

use crate::state::checkpoint::{self, CheckpointDamage, CheckpointFormat, HEAD_BYTES};

/// The suffix after the segment's base offset. It is no `FileKind`, so that the file counts as a
/// companion of its segment and is deleted with it.
pub const KEY_INDEX_SUFFIX: &str = ".keys";

const CONTENT_BYTES: usize = 44;
const FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"KEYS", version: 1, bytes_max: CONTENT_BYTES };

pub(crate) const RUN_HEADER_BYTES: usize = HEAD_BYTES + CONTENT_BYTES;
pub(crate) const SLOT_BYTES: usize = 12;
const ENTRY_BYTES: usize = 8;

/// The average number of entries in a bucket: half a page.
const BUCKET_ENTRIES: u32 = 256;

/// A key that occurs in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct KeyEntry {
    /// The CRC-32 of the key.
    pub hash: u32,
    /// The base offset of the batch minus that of the segment.
    pub relative: u32,
}

impl KeyEntry {
    pub(crate) fn hash_of(key: &[u8]) -> u32 {
        crc32fast::hash(key)
    }
}

/// The header of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyRun {
    /// The base offset of the segment.
    pub segment: Offset,
    /// The base offset of the first batch.
    pub from: Offset,
    /// The offset after the last batch.
    pub end: Offset,
    /// The byte of the segment at which the last batch begins.
    pub last_position: u64,
    pub last_epoch: LeaderEpoch,
    pub last_crc: u32,
    pub entries: u32,
}

/// The header of a run and its entries.
type WholeRun = (KeyRun, Vec<KeyEntry>);

/// The place and checksum of a bucket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BucketSlot {
    bucket: u32,
    /// The entries' bytes, counted from the start of the run.
    pub(crate) position: u64,
    pub(crate) bytes: usize,
    crc: u32,
}

impl KeyRun {
    /// Reads the next run of a file with all its entries; `None` at the end of the file.
    pub fn read(file: &mut dyn Read) -> io::Result<Option<Result<WholeRun, CheckpointDamage>>> {
        let mut bytes = Vec::new();
        if file.take(RUN_HEADER_BYTES as u64).read_to_end(&mut bytes)? == 0 {
            return Ok(None);
        }
        let run = match Self::decode(&bytes) {
            Ok(run) => run,
            Err(damage) => return Ok(Some(Err(damage))),
        };
        file.take(run.bytes() - RUN_HEADER_BYTES as u64).read_to_end(&mut bytes)?;
        Ok(Some(run.decode_entries(&bytes).map(|entries| (run, entries))))
    }

    /// The length of the whole run.
    pub fn bytes(&self) -> u64 {
        self.entry_position(self.entries)
    }

    /// Whether the segment still has the run's last batch. The batches before it are then the same,
    /// too: two logs that have a batch with the same offset and leader epoch agree up to it, and a
    /// rewrite of earlier batches moves it.
    pub(crate) fn ends_with(&self, position: u64, header: &BatchHeader) -> bool {
        let last_offset = header.base_offset.get().checked_add(header.last_offset_delta.into());
        (position, last_offset) == (self.last_position, Some(self.end.get() - 1))
            && (header.leader_epoch, header.crc) == (self.last_epoch, self.last_crc)
    }

    /// The base offset of an entry's batch.
    pub fn offset_of(&self, entry: KeyEntry) -> Offset {
        self.segment.plus(i64::from(entry.relative))
    }

    /// The base offsets of the batches that may have one of the `keys`, in rising order. `entries`
    /// are all entries of the run.
    pub(crate) fn batches_with(&self, keys: &[Bytes], entries: Vec<KeyEntry>) -> Vec<Offset> {
        let hashes: BTreeSet<u32> = keys.iter().map(|key| KeyEntry::hash_of(key)).collect();
        let wanted = entries.into_iter().filter(|entry| hashes.contains(&entry.hash));
        Vec::from_iter(wanted.map(|entry| self.offset_of(entry)).collect::<BTreeSet<_>>())
    }

    pub(crate) fn encode_header(&self) -> Vec<u8> {
        checkpoint::encode(&FORMAT, &self.content())
    }

    /// Encodes the whole run. `entries` are sorted.
    pub(crate) fn encode(&self, entries: &[KeyEntry]) -> Vec<u8> {
        assert!(entries.len() == self.entries as usize && entries.is_sorted(), "wrong entries");
        let mut bytes = self.encode_header();
        let mut body = Vec::with_capacity(entries.len() * ENTRY_BYTES);
        let mut first = 0_u32;
        let mut rest = entries.iter().peekable();
        for bucket in 0..self.buckets() {
            let start = body.len();
            let mut count = 0_u32;
            while let Some(entry) = rest.next_if(|entry| self.bucket_of(entry.hash) == bucket) {
                body.extend(entry.hash.to_be_bytes());
                body.extend(entry.relative.to_be_bytes());
                count += 1;
            }
            let crc = self.checksum(bucket, body.split_at(start).1);
            bytes.extend([first, count, crc].into_iter().flat_map(u32::to_be_bytes));
            first += count;
        }
        bytes.append(&mut body);
        bytes
    }

    pub(crate) fn decode(header: &[u8]) -> Result<Self, CheckpointDamage> {
        let content = checkpoint::decode(&FORMAT, header)?.content;
        let (wide, narrow) = content.split_at_checked(32).unwrap_or_default();
        let (&[segment, from, end, last_position], &[last_epoch, last_crc, entries]) =
            (wide.as_chunks::<8>().0, narrow.as_chunks::<4>().0)
        else {
            return Err(CheckpointDamage::Short { found: header.len() });
        };
        let [segment, from, end] = [segment, from, end].map(i64::from_be_bytes);
        if !(0..=from).contains(&segment) || from >= end {
            let problem = format!("offsets {from} to {end} do not fit into segment {segment}");
            return Err(CheckpointDamage::Content(problem));
        }
        Ok(Self {
            segment: Offset::new(segment),
            from: Offset::new(from),
            end: Offset::new(end),
            last_position: u64::from_be_bytes(last_position),
            last_epoch: LeaderEpoch::new(i32::from_be_bytes(last_epoch)),
            last_crc: u32::from_be_bytes(last_crc),
            entries: u32::from_be_bytes(entries),
        })
    }

    /// Decodes all buckets. `run` begins with the header.
    pub(crate) fn decode_entries(&self, run: &[u8]) -> Result<Vec<KeyEntry>, CheckpointDamage> {
        let part = |position: u64, bytes: usize| {
            let part = usize::try_from(position).ok().and_then(|at| run.get(at..)?.get(..bytes));
            part.ok_or_else(|| {
                CheckpointDamage::Content(format!("the run ends after {} bytes", run.len()))
            })
        };
        let mut entries = Vec::new();
        for bucket in 0..self.buckets() {
            let slot = self.decode_slot(bucket, part(Self::slot_position(bucket), SLOT_BYTES)?)?;
            entries.extend(self.decode_bucket(&slot, part(slot.position, slot.bytes)?)?);
        }
        if entries.len() != self.entries as usize {
            let found = entries.len();
            let expected = self.entries;
            return Err(CheckpointDamage::Content(format!("{found} entries, expected {expected}")));
        }
        Ok(entries)
    }

    pub(crate) fn bucket_of(&self, hash: u32) -> u32 {
        let bucket = (u64::from(hash) * u64::from(self.buckets())) >> 32;
        u32::try_from(bucket).expect("the upper half of 64 bits has 32 bits")
    }

    /// The byte of the run at which the slot of a bucket begins.
    pub(crate) fn slot_position(bucket: u32) -> u64 {
        RUN_HEADER_BYTES as u64 + u64::from(bucket) * SLOT_BYTES as u64
    }

    pub(crate) fn decode_slot(
        &self,
        bucket: u32,
        bytes: &[u8],
    ) -> Result<BucketSlot, CheckpointDamage> {
        let outside =
            || CheckpointDamage::Content(format!("bucket {bucket} lies outside of its run"));
        let &[first, count, crc] = bytes.as_chunks::<4>().0 else { return Err(outside()) };
        let [first, count, crc] = [first, count, crc].map(u32::from_be_bytes);
        if first.checked_add(count).is_none_or(|end| end > self.entries) {
            return Err(outside());
        }
        let position = self.entry_position(first);
        let bytes = count as usize * ENTRY_BYTES;
        Ok(BucketSlot { bucket, position, bytes, crc })
    }

    pub(crate) fn decode_bucket(
        &self,
        slot: &BucketSlot,
        bytes: &[u8],
    ) -> Result<Vec<KeyEntry>, CheckpointDamage> {
        let entry = |&[h0, h1, h2, h3, r0, r1, r2, r3]: &[u8; ENTRY_BYTES]| KeyEntry {
            hash: u32::from_be_bytes([h0, h1, h2, h3]),
            relative: u32::from_be_bytes([r0, r1, r2, r3]),
        };
        let entries: Vec<_> = bytes.as_chunks().0.iter().map(entry).collect();
        if planted(Defect::TrustKeyBucket) {
            return Ok(entries);
        }
        let expected = self.checksum(slot.bucket, bytes);
        if expected != slot.crc {
            return Err(CheckpointDamage::Checksum { expected, found: slot.crc });
        }
        let covered = self.relative_offsets();
        let belongs = |entry: &KeyEntry| {
            self.bucket_of(entry.hash) == slot.bucket
                && covered.contains(&i64::from(entry.relative))
        };
        if !entries.is_sorted() || !entries.iter().all(belongs) {
            return Err(CheckpointDamage::Content(format!(
                "bucket {} has misplaced entries",
                slot.bucket
            )));
        }
        Ok(entries)
    }

    fn relative_offsets(&self) -> Range<i64> {
        self.from.since(self.segment)..self.end.since(self.segment)
    }

    const fn buckets(&self) -> u32 {
        self.entries / BUCKET_ENTRIES + 1
    }

    fn entry_position(&self, entry: u32) -> u64 {
        Self::slot_position(self.buckets()) + u64::from(entry) * ENTRY_BYTES as u64
    }

    fn content(&self) -> Vec<u8> {
        let mut content = Vec::with_capacity(CONTENT_BYTES);
        content.extend(
            [self.segment, self.from, self.end].iter().flat_map(|it| it.get().to_be_bytes()),
        );
        content.extend(self.last_position.to_be_bytes());
        content.extend(self.last_epoch.get().to_be_bytes());
        content.extend(self.last_crc.to_be_bytes());
        content.extend(self.entries.to_be_bytes());
        content
    }

    fn checksum(&self, bucket: u32, entries: &[u8]) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&self.content());
        hasher.update(&bucket.to_be_bytes());
        hasher.update(entries);
        hasher.finalize()
    }
}
