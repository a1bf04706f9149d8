//! Zstandard from buffer to buffer in one call. Unlike streaming, this needs no window buffer,
//! whose size a malicious frame could choose.

use std::fmt;

use zstd::zstd_safe::{DCtx, compress_bound, get_error_name, get_frame_content_size};

use super::output::{DecompressFault, NoMemory, Output};

/// Kafka's default level.
const LEVEL: i32 = 3;
/// `ZSTD_error_dstSize_tooSmall`. Zstandard's error numbers are stable.
const OUTPUT_TOO_SMALL: usize = 70;
/// The maximum ratio for which memory is allocated in advance, so that a false content size costs
/// little memory.
const EXPECTED_RATIO_MAX: usize = 32;
const EXPECTED_BYTES_MIN: usize = 64 * 1024;

pub(super) type Compressor = zstd::bulk::Compressor<'static>;

/// Compresses `data` and appends the result to `out`; keeps `state` for the next call.
pub(super) fn compress(
    state: &mut Option<Compressor>,
    data: &[u8],
    level: Option<i32>,
    out: &mut Vec<u8>,
) -> Result<(), NoMemory> {
    let compressor = match state {
        Some(compressor) => compressor,
        None => state.insert(Compressor::new(level.unwrap_or(LEVEL)).map_err(|_| NoMemory)?),
    };
    let start = out.len();
    out.resize(start + compress_bound(data.len()), 0);
    let room = out.get_mut(start..).unwrap_or_default();
    let length = compressor.compress_to_buffer(data, room).map_err(|_| NoMemory)?;
    out.truncate(start + length);
    Ok(())
}

/// Zstandard's state for decompression, created at the first use and kept.
#[derive(Default)]
pub(in crate::batch) struct Decompressor {
    context: Option<DCtx<'static>>,
}

impl Decompressor {
    /// Decompresses the frames in `data`.
    pub(in crate::batch) fn decompress(
        &mut self,
        data: &[u8],
        output: &mut Output,
    ) -> Result<(), DecompressFault> {
        let expected = match get_frame_content_size(data) {
            Ok(Some(bytes)) => usize::try_from(bytes).unwrap_or(usize::MAX),
            Ok(None) => data.len().saturating_mul(4),
            Err(_) => return Err(DecompressFault::Corrupt("no frame at the start")),
        };
        let credible = data.len().saturating_mul(EXPECTED_RATIO_MAX).max(EXPECTED_BYTES_MIN);
        output.reserve(expected.min(credible));
        loop {
            let context = self.context.get_or_insert_with(DCtx::create);
            match context.decompress(output.spare(), data) {
                Ok(put) => {
                    output.advance(put);
                    return Ok(());
                }
                Err(code) => {
                    // The state after an error is undefined: create a new one.
                    self.context = None;
                    if code != OUTPUT_TOO_SMALL.wrapping_neg() {
                        return Err(DecompressFault::Corrupt(get_error_name(code)));
                    }
                    if !output.grow() {
                        return Err(DecompressFault::Full);
                    }
                }
            }
        }
    }
}

impl fmt::Debug for Decompressor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Decompressor").field("made", &self.context.is_some()).finish()
    }
}
