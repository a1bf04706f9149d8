//! The frames of which the metadata log and the log of a voter consist: numbered bytes with a
//! checksum.
//!
//! Pure. Distinguishes a torn tail from damage: a frame is written only after the previous one was
//! synced. Invalid bytes before a valid later frame were therefore synced once, and are damage.
//! Invalid bytes at the very end are a write that a crash interrupted and that was never
//! acknowledged.

use std::ops::RangeInclusive;

use bytes::Bytes;
use thalweg_protocol::codec::{Reader, Writer};

use super::stored_error::StoredError;

/// The bytes before the first frame of the metadata log: magic, format, two zero bytes, base index,
/// CRC-32 of all these.
pub(crate) const LOG_HEAD_BYTES: usize = 24;

/// Length and CRC-32, before the body of every frame.
pub(crate) const FRAME_HEAD_BYTES: usize = 8;

/// The minimum size of a body: its number, and some content. Zeros at the end of a file are thus no
/// frames.
const BODY_BYTES_MIN: usize = 16;

/// Adds length and CRC-32 before a body, which starts with the frame's number.
pub(crate) fn frame(body: &Bytes) -> Bytes {
    let mut writer = Writer::with_capacity(FRAME_HEAD_BYTES + body.len());
    writer.count(body.len());
    writer.u32(crc32fast::hash(body));
    writer.put(body);
    writer.into_bytes()
}

/// The CRC-32 in the head of a frame.
pub(crate) fn checksum(frame: &Bytes) -> u32 {
    let checksum = frame.get(4..).and_then(|rest| rest.first_chunk::<4>());
    checksum.map_or(0, |checksum| u32::from_be_bytes(*checksum))
}

/// The end and the body of the frame at `start`, if its length and CRC-32 are valid.
pub(crate) fn read_frame(bytes: &Bytes, start: usize) -> Option<(usize, Bytes)> {
    let (length, rest) = bytes.get(start..)?.split_first_chunk::<4>()?;
    let (checksum, rest) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    if length < BODY_BYTES_MIN {
        return None;
    }
    let body = rest.get(..length)?;
    let right = crc32fast::hash(body) == u32::from_be_bytes(*checksum);
    right.then(|| (start + FRAME_HEAD_BYTES + length, bytes.slice_ref(body)))
}

/// Returns an error if a valid frame follows the invalid one at `start`, which should have the
/// number `bad`. The length of the invalid one may be damaged, so the search tries every later byte
/// as the start of a frame. `what` names a frame.
pub(crate) fn refuse_damage(
    bytes: &Bytes,
    start: usize,
    bad: u64,
    what: &'static str,
) -> Result<(), StoredError> {
    for position in start + 1..bytes.len() {
        // The number of a later frame can only be slightly higher. Compute the checksum only for
        // such a number.
        let body = position + FRAME_HEAD_BYTES;
        let number = bytes.get(body..).and_then(|rest| rest.first_chunk::<8>());
        let Some(number) = number.map(|number| u64::from_be_bytes(*number)) else {
            break;
        };
        let frames_max = (bytes.len() - start) / (FRAME_HEAD_BYTES + BODY_BYTES_MIN);
        let near = number.checked_sub(bad).and_then(|ahead| usize::try_from(ahead).ok());
        if near.is_some_and(|ahead| (1..=frames_max).contains(&ahead))
            && read_frame(bytes, position).is_some()
        {
            let reason = format!(
                "{what} {bad} cannot be read, but the later {what} {number} at byte {position} can, so this is not an incomplete write"
            );
            return Err(damaged(start, reason));
        }
    }
    Ok(())
}

/// Appends the CRC-32 of the bytes.
pub(crate) fn with_checksum(writer: Writer) -> Bytes {
    let bytes = writer.into_bytes();
    let mut whole = Writer::with_capacity(bytes.len() + 4);
    whole.put(&bytes);
    whole.u32(crc32fast::hash(&bytes));
    whole.into_bytes()
}

/// Checks the magic bytes, the format and the CRC-32 at the end. Returns the format and the content
/// between the format and the CRC-32.
pub(crate) fn checked(
    bytes: &Bytes,
    magic: [u8; 8],
    formats: RangeInclusive<u16>,
) -> Result<(u16, Reader), StoredError> {
    let too_short = || damaged(0, format!("{} bytes are too few for a metadata file", bytes.len()));
    let (content, checksum) = bytes.split_last_chunk::<4>().ok_or_else(too_short)?;
    let mut reader = Reader::new(bytes.slice_ref(content));
    let short = |_| too_short();
    if reader.array::<8>("magic").map_err(short)? != magic {
        return Err(damaged(0, "it does not start like a metadata file".to_owned()));
    }
    let format = reader.u16("format").map_err(short)?;
    reader.u16("reserved").map_err(short)?;
    let expected = u32::from_be_bytes(*checksum);
    let found = crc32fast::hash(content);
    if expected != found {
        let reason = format!("checksum {found:#010x}, expected {expected:#010x}");
        return Err(damaged(0, reason));
    }
    if !formats.contains(&format) {
        return Err(StoredError::Format { found: format });
    }
    Ok((format, reader))
}

pub(crate) const fn damaged(position: usize, reason: String) -> StoredError {
    StoredError::Damaged { position, reason }
}
