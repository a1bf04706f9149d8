//! Snappy: written in Xerial's framing, as by Kafka's Java client; read in this framing and raw.
//!
//! ```text
//! 82 'S' 'N' 'A' 'P' 'P' 'Y' 00 | version i32 = 1 | compatible i32 = 1
//! { length i32 | raw snappy } ...
//! ```

use snap::raw::{Decoder, Encoder, decompress_len, max_compress_len};

use super::output::{DecompressFault, NoMemory, Output};

const MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const VERSION: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 1];
/// The block size of Kafka's Java client.
const BLOCK_BYTES: usize = 32 * 1024;
/// The maximum ratio of raw snappy is 64 bytes for 3.
const RATIO_MAX: usize = 22;

/// Compresses `data` and appends the result to `out`.
pub(super) fn compress(
    encoder: &mut Encoder,
    data: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), NoMemory> {
    out.extend_from_slice(&MAGIC);
    out.extend_from_slice(&VERSION);
    for block in data.chunks(BLOCK_BYTES) {
        let length_at = out.len();
        let data_at = length_at + 4;
        out.resize(data_at + max_compress_len(block.len()), 0);
        let room = out.get_mut(data_at..).unwrap_or_default();
        let length = encoder.compress(block, room).map_err(|_| NoMemory)?;
        out.truncate(data_at + length);
        let length = i32::try_from(length).map_err(|_| NoMemory)?;
        let field = out.get_mut(length_at..data_at).unwrap_or_default();
        field.copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

/// Decompresses `data`, framed or raw.
pub(in crate::batch) fn decompress(
    data: &[u8],
    output: &mut Output,
) -> Result<(), DecompressFault> {
    let Some(mut rest) = data.strip_prefix(&MAGIC) else {
        return decompress_raw(data, output);
    };
    rest = rest
        .get(VERSION.len()..)
        .ok_or(DecompressFault::Corrupt("the frame header is incomplete"))?;
    while !rest.is_empty() {
        let (length, behind) = rest
            .split_first_chunk()
            .ok_or(DecompressFault::Corrupt("a block length is incomplete"))?;
        let length = usize::try_from(i32::from_be_bytes(*length))
            .map_err(|_| DecompressFault::Corrupt("a block length is negative"))?;
        let (block, behind) = behind
            .split_at_checked(length)
            .ok_or(DecompressFault::Corrupt("a block is incomplete"))?;
        decompress_raw(block, output)?;
        rest = behind;
    }
    Ok(())
}

fn decompress_raw(data: &[u8], output: &mut Output) -> Result<(), DecompressFault> {
    let length = decompress_len(data)
        .map_err(|_| DecompressFault::Corrupt("the uncompressed length is invalid"))?;
    if length > data.len().saturating_mul(RATIO_MAX) {
        return Err(DecompressFault::Corrupt(
            "the uncompressed length exceeds snappy's maximum ratio",
        ));
    }
    let room = output.room(length)?;
    let put = Decoder::new()
        .decompress(data, room)
        .map_err(|_| DecompressFault::Corrupt("damaged snappy block"))?;
    output.advance(put);
    Ok(())
}
