//! Reusable memory for decompression, with a limit.

use bytes::Bytes;

use super::codecs::{
    DecompressFault, Output, ZstdDecompressor, decompress_gzip, decompress_lz4, decompress_snappy,
};
use super::compression::Compression;
use super::error::BatchError;

/// The default limit of a batch's uncompressed size: 64 MiB.
pub const UNCOMPRESSED_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The default limit of the compression ratio: the maximum that gzip can reach.
pub const RATIO_MAX: usize = 1032;
/// The limit of the memory that is kept for the next batch.
const KEPT_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Reusable memory for decompressing batches. Holds no memory before the first compressed batch,
/// and at most 4 MiB between two batches, unless their records are borrowed from it.
#[derive(Debug, Default)]
pub struct Scratch {
    output: Output,
    zstd: ZstdDecompressor,
    /// The initial size, which is always kept.
    kept_bytes: usize,
}

impl Scratch {
    /// An empty scratch, which allocates when needed.
    pub fn new() -> Self {
        Self::default()
    }

    /// Allocates `bytes` at once and keeps them, because growing would need half as much again in
    /// between. The system provides the memory only when it is written.
    pub fn with_room(bytes: usize) -> Self {
        Self {
            output: Output::with_room(bytes),
            zstd: ZstdDecompressor::default(),
            kept_bytes: bytes,
        }
    }

    /// The size of the held memory in bytes, without the codecs' own state.
    pub fn held_bytes(&self) -> usize {
        self.output.capacity()
    }

    /// Decompresses `data` to at most `uncompressed_bytes_max` bytes.
    pub(super) fn decompress(
        &mut self,
        codec: Compression,
        data: &[u8],
        uncompressed_bytes_max: usize,
    ) -> Result<&[u8], BatchError> {
        self.output.start(uncompressed_bytes_max);
        let output = &mut self.output;
        // Compaction may leave a compressed batch without records, and so without data.
        let result = match codec {
            _ if data.is_empty() => Ok(()),
            Compression::None => output.put(data),
            Compression::Gzip => decompress_gzip(data, output),
            Compression::Snappy => decompress_snappy(data, output),
            Compression::Lz4 => decompress_lz4(data, output),
            Compression::Zstd => self.zstd.decompress(data, output),
        };
        let compressed = data.len();
        match result {
            Ok(()) => Ok(self.output.written()),
            Err(DecompressFault::Full) => Err(BatchError::Inflated {
                codec,
                compressed,
                inflated_bytes_max: uncompressed_bytes_max,
            }),
            Err(DecompressFault::Corrupt(problem)) => {
                Err(BatchError::Compressed { codec, compressed, problem })
            }
        }
    }

    /// Like [`Self::decompress`], into new memory that records can share.
    pub(super) fn decompress_shared(
        &mut self,
        codec: Compression,
        data: &[u8],
        uncompressed_bytes_max: usize,
    ) -> Result<Bytes, BatchError> {
        let shared =
            self.decompress(codec, data, uncompressed_bytes_max).map(Bytes::copy_from_slice);
        self.release();
        shared
    }

    /// Frees the memory of an unusually large batch.
    pub(super) fn release(&mut self) {
        if self.output.capacity() > KEPT_BYTES_MAX.max(self.kept_bytes) {
            self.output = Output::default();
        }
    }
}
