//! Compresses a producer's batch with another codec, for topics that have one of their own.

use bytes::Bytes;

use super::check::{BatchLimits, ValidBatch, check_records_with, outside_transaction};
use super::codecs::BatchCompressor;
use super::compression::Compression;
use super::error::BatchError;
use super::header::{BatchHeader, HEADER_BYTES, LENGTH_END};
use super::rewriter::sealed;
use super::scratch::Scratch;
use super::visitor::RecordVisitor;

/// The limit of the memory for compression that is kept between batches.
const KEPT_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Recompresses one batch after another and reuses buffers and codec state.
#[derive(Debug)]
pub struct Recompressor {
    scratch: Scratch,
    compressor: BatchCompressor,
    compressed: Vec<u8>,
}

impl Recompressor {
    /// Compresses with this codec. `level` is one of gzip (1 to 9) or zstd (negative to 22); other
    /// codecs have none.
    pub fn new(codec: Compression, level: Option<i32>) -> Self {
        let compressor = BatchCompressor::new(codec, level);
        Self { scratch: Scratch::new(), compressor, compressed: Vec::new() }
    }

    /// Whether it has this codec and level.
    pub fn compresses_with(&self, codec: Compression, level: Option<i32>) -> bool {
        (self.compressor.codec(), self.compressor.level()) == (codec, level)
    }

    /// Checks `batch` like [`check_produced`](super::check_produced), and returns it with the same
    /// records in this codec. It must be within the limit for batches before and after that. If the
    /// codec cannot allocate memory, returns it as it is.
    pub fn recompress(
        &mut self,
        batch: &[u8],
        limits: &BatchLimits,
    ) -> Result<(BatchHeader, Bytes), BatchError> {
        let (header, bytes) = self.recompress_transactional(batch, limits)?;
        Ok((outside_transaction(header)?, bytes))
    }

    /// Like [`Self::recompress`], but also accepts a batch that belongs to a transaction.
    pub fn recompress_transactional(
        &mut self,
        batch: &[u8],
        limits: &BatchLimits,
    ) -> Result<(BatchHeader, Bytes), BatchError> {
        self.recompress_visiting(batch, limits, None::<&mut ()>)
    }

    /// Like [`Self::recompress_transactional`], and shows each record to the `visitor`.
    pub fn recompress_visiting(
        &mut self,
        batch: &[u8],
        limits: &BatchLimits,
        visitor: Option<&mut impl RecordVisitor>,
    ) -> Result<(BatchHeader, Bytes), BatchError> {
        let Self { scratch, compressor, compressed } = self;
        let codec = compressor.codec();
        let build = |ValidBatch { header, .. }, records: &[u8]| {
            let data = if codec == Compression::None {
                records
            } else if compressor.compress(records, compressed).is_ok() {
                &**compressed
            } else {
                return Ok((header, Bytes::copy_from_slice(batch)));
            };
            if records.len() > KEPT_BYTES_MAX {
                // The tables of zstd grow with the batch.
                *compressor = BatchCompressor::new(codec, compressor.level());
            }
            let found = HEADER_BYTES + data.len();
            let batch_bytes_max = limits.batch_bytes_max;
            let length =
                u32::try_from(found - LENGTH_END).ok().filter(|_| found <= batch_bytes_max);
            let Some(length) = length else {
                return Err(BatchError::TooLarge { found, batch_bytes_max });
            };
            let attributes = header.attributes.with_compression(codec);
            let mut header = BatchHeader { length, attributes, ..header };
            let head = sealed(&mut header, data);
            let mut bytes = Vec::with_capacity(found);
            bytes.extend_from_slice(&head);
            bytes.extend_from_slice(data);
            Ok((header, bytes.into()))
        };
        let built = check_records_with(batch, limits, scratch, visitor, build);
        if compressed.capacity() > KEPT_BYTES_MAX {
            *compressed = Vec::new();
        }
        built?
    }
}
