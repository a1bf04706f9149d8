//! Takes the place of `zstandard.rs` without the feature `zstd`.

use super::output::{DecompressFault, NoMemory, Output};

pub(super) enum Compressor {}

/// Always fails. A producer refuses the codec when it is built.
pub(super) const fn compress(
    _: &mut Option<Compressor>,
    _: &[u8],
    _: Option<i32>,
    _: &mut Vec<u8>,
) -> Result<(), NoMemory> {
    Err(NoMemory)
}

#[derive(Debug, Default)]
pub(in crate::batch) struct Decompressor {}

impl Decompressor {
    pub(in crate::batch) const fn decompress(
        &mut self,
        _: &[u8],
        _: &mut Output,
    ) -> Result<(), DecompressFault> {
        Err(DecompressFault::Corrupt("this program lacks the feature `zstd` of thalweg-client"))
    }
}
