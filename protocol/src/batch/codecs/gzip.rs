//! Gzip: writes one member, and reads any number of consecutive ones.

use flate2::{Compress, Decompress, FlushCompress, FlushDecompress, Status};

use super::output::{DecompressFault, NoMemory, Output};

/// The window size of all gzip writers: 32 KiB.
const WINDOW_BITS: u8 = 15;
/// Kafka's default level.
const LEVEL: u32 = 6;

/// Compresses `data` and appends the result to `out`.
pub(super) fn compress(data: &[u8], level: Option<i32>, out: &mut Vec<u8>) -> Result<(), NoMemory> {
    let level = level.and_then(|level| u32::try_from(level).ok()).unwrap_or(LEVEL).min(9);
    let mut state = Compress::new_gzip(flate2::Compression::new(level), WINDOW_BITS);
    out.reserve(data.len() / 2 + 64);
    loop {
        let done = usize::try_from(state.total_in()).map_err(|_| NoMemory)?;
        let rest = data.get(done..).unwrap_or_default();
        match state.compress_vec(rest, out, FlushCompress::Finish).map_err(|_| NoMemory)? {
            Status::StreamEnd => return Ok(()),
            Status::Ok | Status::BufError => out.reserve(out.capacity().max(64)),
        }
    }
}

/// The limit of members in one batch, far above any real writer's: each costs the memory and time
/// of a new window.
const MEMBERS_MAX: usize = 1_000;

/// Decompresses all gzip members in `data`.
pub(in crate::batch) fn decompress(
    data: &[u8],
    output: &mut Output,
) -> Result<(), DecompressFault> {
    output.reserve(data.len().saturating_mul(4));
    let mut rest = data;
    for _ in 0..MEMBERS_MAX {
        rest = decompress_member(rest, output)?;
        if rest.is_empty() {
            return Ok(());
        }
    }
    Err(DecompressFault::Corrupt("too many gzip members"))
}

/// Decompresses the first member; returns the data after it.
fn decompress_member<'a>(data: &'a [u8], output: &mut Output) -> Result<&'a [u8], DecompressFault> {
    let mut state = Decompress::new_gzip(WINDOW_BITS);
    let mut rest = data;
    loop {
        // At the limit, one spare byte tells a member that ends exactly there from a longer member.
        let mut beyond = [0; 1];
        let full = output.spare().is_empty() && !output.grow();
        let room = if full { beyond.as_mut_slice() } else { output.spare() };
        let taken = state.total_in();
        let put = state.total_out();
        let status = state
            .decompress(rest, room, FlushDecompress::None)
            .map_err(|_| DecompressFault::Corrupt("damaged deflate stream or wrong checksum"))?;
        let taken = count(state.total_in() - taken);
        let put = count(state.total_out() - put);
        rest = rest.get(taken..).unwrap_or_default();
        if full && put > 0 {
            return Err(DecompressFault::Full);
        }
        output.advance(put);
        match status {
            Status::StreamEnd => return Ok(rest),
            Status::Ok | Status::BufError if taken == 0 && put == 0 => {
                return Err(DecompressFault::Corrupt("the gzip member is incomplete"));
            }
            Status::Ok | Status::BufError => {}
        }
    }
}

/// Converts a number of bytes in memory.
fn count(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a buffer's size fits in usize")
}
