//! Verifies batches that will be sent from a map, without touching the map.

use std::cell::RefCell;
use std::io;

use thalweg_protocol::batch::BatchHeader;

use super::verify::BatchChecks;
use crate::segment::{Damage, LocatedBatch};

/// The size of one read, unless a batch is larger. The piece stays in the processor's cache.
const PIECE_BYTES: usize = 128 * 1024;

/// A thread keeps no larger buffer.
const KEPT_BYTES_MAX: usize = 2 * 1024 * 1024;

thread_local! {
    /// Saves each read the allocation and the zeroing.
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Reads the batches from `first` up to the byte `end` in pieces. Returns the first damaged batch.
pub(super) fn first_damage_in_pieces(
    checks: &mut BatchChecks<'_>,
    first: &LocatedBatch,
    end: u64,
) -> io::Result<Option<Damage>> {
    let mut buffer = BUFFER.take();
    let found = verify(checks, first, end, &mut buffer);
    if buffer.len() <= KEPT_BYTES_MAX {
        BUFFER.set(buffer);
    }
    found
}

fn verify(
    checks: &mut BatchChecks<'_>,
    first: &LocatedBatch,
    end: u64,
    buffer: &mut Vec<u8>,
) -> io::Result<Option<Damage>> {
    let mut next = Damage { from: first.header.base_offset, position: first.position };
    // The buffer begins with this many bytes from `next` on, which the last piece has left over.
    let mut held = 0;
    while next.position < end {
        let left = usize::try_from(end - next.position).map_err(io::Error::other)?;
        let batch_bytes = BatchHeader::decode(&buffer[..held]).map_or(0, |it| it.total_bytes());
        let wanted = batch_bytes.max(PIECE_BYTES).max(held).min(left);
        buffer.resize(buffer.len().max(wanted), 0);
        let read = checks.file.read_at(next.position + held as u64, &mut buffer[held..wanted])?;
        if read == 0 {
            // The next batch is not intact, although no more of it can be read.
            return Ok(Some(next));
        }
        let filled = held + read;
        let after = checks.after_good(&buffer[..filled], next)?;
        let intact = usize::try_from(after.position - next.position).map_err(io::Error::other)?;
        buffer.copy_within(intact..filled, 0);
        held = filled - intact;
        next = after;
    }
    Ok(None)
}
