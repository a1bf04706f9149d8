//! An entry of a `.checksums` file: the offsets and the checksum of one batch.
//!
//! ```text
//!     0  4   base offset of the batch minus that of the segment
//!     4  4   last offset of the batch minus the base offset of the segment
//!     8  4   CRC-32C of the batch, as in its header
//!    12  4   check of the file's tag and these three numbers
//! ```
//!
//! Each entry is valid on its own. So zeros, torn writes and the entries of another segment are
//! skipped, and never count against a batch.

use thalweg_protocol::Offset;
use thalweg_protocol::batch::BatchHeader;

use crate::state::FileTag;

pub(super) const ENTRY_BYTES: usize = 16;

/// A batch as the log has written it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedBatch {
    pub base_offset: Offset,
    pub last_offset: Offset,
    pub crc: u32,
}

impl ListedBatch {
    pub fn of(header: &BatchHeader) -> Self {
        Self { base_offset: header.base_offset, last_offset: header.last_offset(), crc: header.crc }
    }

    pub(crate) fn next_offset(&self) -> Offset {
        self.last_offset.next()
    }
}

/// The encoding of the entries of one segment.
#[derive(Clone, Copy, Debug)]
pub struct ChecksumFormat {
    /// The base offset of the segment.
    pub segment: Offset,
    pub tag: FileTag,
}

impl ChecksumFormat {
    /// Appends nothing if the batch is too far from the base offset of the segment.
    pub(super) fn encode(&self, batch: &ListedBatch, target: &mut Vec<u8>) {
        let relative = |offset: Offset| u32::try_from(offset.since(self.segment)).ok();
        if let Some((base, last)) = relative(batch.base_offset).zip(relative(batch.last_offset)) {
            let numbers = [base, last, batch.crc, self.check(base, last, batch.crc)];
            target.extend(numbers.into_iter().flat_map(u32::to_be_bytes));
        }
    }

    /// The valid entries in `bytes`, each with its index.
    pub fn decode(&self, bytes: &[u8]) -> impl Iterator<Item = (usize, ListedBatch)> {
        let entries = bytes.as_chunks::<ENTRY_BYTES>().0.iter().enumerate();
        entries.filter_map(|(index, entry)| Some((index, self.decode_entry(entry)?)))
    }

    fn decode_entry(&self, entry: &[u8; ENTRY_BYTES]) -> Option<ListedBatch> {
        let numbers = <[[u8; 4]; 4]>::try_from(entry.as_chunks::<4>().0).ok()?;
        let [base, last, crc, check] = numbers.map(u32::from_be_bytes);
        (check == self.check(base, last, crc) && base <= last).then(|| ListedBatch {
            base_offset: self.segment.plus(base.into()),
            last_offset: self.segment.plus(last.into()),
            crc,
        })
    }

    /// Far cheaper than a CRC of so few bytes. Each step is reversible, so a change of any single
    /// number changes the result.
    fn check(&self, base: u32, last: u32, crc: u32) -> u32 {
        let mix = |sum: u32, number: u32| (sum ^ number).wrapping_mul(0x9e37_79b1).rotate_left(15);
        [self.tag.get(), base, last, crc].into_iter().fold(0, mix)
    }
}
