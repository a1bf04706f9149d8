//! The batches of one read, before they are decoded.
//!
//! Each batch that a queue keeps has a buffer of its own. So the length of a batch is the memory
//! that it occupies, both in the cache and in a response that shares it.

use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchError, BatchHeader, BatchReader, HEADER_BYTES};

/// The size from which a batch is *large*: a copy costs more than reading the batch separately.
pub(crate) const LARGE_BYTES_MIN: usize = 64 * 1024;

/// Cheap to clone.
#[derive(Clone, Debug)]
pub struct ReadBatches {
    /// The large batches at the start, each in a buffer of its own.
    separate: Vec<Bytes>,
    /// The further batches, which may share their buffer with anything.
    joined: Bytes,
}

impl ReadBatches {
    /// Takes the batches of a log that has `bytes` bytes for this read. `read` copies a range of
    /// these bytes.
    pub fn read<E>(
        bytes: usize,
        read: impl Fn(Range<usize>) -> Result<Vec<u8>, E>,
    ) -> Result<Self, E> {
        let mut separate = Vec::new();
        let mut start = 0;
        while bytes - start >= LARGE_BYTES_MIN {
            // A damaged header stays among the further batches, where decoding reports it.
            let header = BatchHeader::decode(&read(start..start + HEADER_BYTES)?);
            let length = header.map_or(0, |header| header.total_bytes());
            if length < LARGE_BYTES_MIN || length > bytes - start {
                break;
            }
            separate.push(Bytes::from(read(start..start + length)?));
            start += length;
        }
        Ok(Self { separate, joined: Bytes::from(read(start..bytes)?) })
    }

    /// The batches in their order, each in a buffer of its own.
    pub(crate) fn into_separate(self) -> impl Iterator<Item = Result<Batch, BatchError>> {
        let copy = |batch: Batch| Batch::decode(&Bytes::copy_from_slice(batch.bytes()));
        let copies = BatchReader::new(self.joined).map(move |batch| batch.and_then(copy));
        self.separate.into_iter().map(|bytes| Batch::decode(&bytes)).chain(copies)
    }
}

impl From<Bytes> for ReadBatches {
    fn from(joined: Bytes) -> Self {
        Self { separate: Vec::new(), joined }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::{BatchBuilder, Compression};

    use super::*;

    fn batch(value_bytes: usize) -> Vec<u8> {
        let value = vec![7_u8; value_bytes];
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        builder.try_append(TimestampMs::new(1), None, Some(value.as_slice()), &[]).unwrap();
        builder.build_unsequenced().to_vec()
    }

    fn read(log: &[u8]) -> ReadBatches {
        ReadBatches::read(log.len(), |range| log.get(range).map(<[u8]>::to_vec).ok_or(())).unwrap()
    }

    #[test]
    fn each_batch_gets_its_own_buffer() {
        let stored = [LARGE_BYTES_MIN, 2 * LARGE_BYTES_MIN, 10, LARGE_BYTES_MIN].map(batch);
        let found = read(&stored.concat());
        let buffers: Vec<_> = found.separate.iter().map(|bytes| bytes.as_ptr()).collect();
        let joined = found.joined.clone();
        let batches: Vec<_> = found.into_separate().map(Result::unwrap).collect();
        let contents: Vec<_> = batches.iter().map(|batch| batch.bytes().to_vec()).collect();
        assert_eq!(contents, stored);
        let addresses: Vec<_> = batches.iter().map(|batch| batch.bytes().as_ptr()).collect();
        assert_eq!(buffers, addresses[..2], "the large batches at the start are not copied");
        assert!(!addresses.iter().any(|address| joined.as_ptr_range().contains(address)));
    }

    #[test]
    fn damaged_header_follows_the_sound_batches() {
        let mut log = batch(LARGE_BYTES_MIN);
        log.resize(3 * LARGE_BYTES_MIN, 0);
        let results: Vec<_> = read(&log).into_separate().map(|batch| batch.is_ok()).collect();
        assert_eq!(results, [true, false]);
    }
}
