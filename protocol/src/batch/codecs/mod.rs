//! The four codecs: compression into a growing vector, decompression into a buffer with a limit.
//!
//! Decompression never allocates more than the limit, whatever sizes the data announces, and stops
//! at the first byte above it.

mod compress;
mod gzip;
mod lz4;
mod output;
mod snappy;
mod xxhash;
#[cfg_attr(not(feature = "zstd"), path = "zstandard_missing.rs")]
mod zstandard;

pub(super) use compress::BatchCompressor;
pub(super) use gzip::decompress as decompress_gzip;
pub(super) use lz4::{decompress as decompress_lz4, is_linked as is_linked_lz4};
pub(super) use output::{DecompressFault, Output};
pub(super) use snappy::decompress as decompress_snappy;
pub(super) use zstandard::Decompressor as ZstdDecompressor;
