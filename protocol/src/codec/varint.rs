//! Variable-length integers as in Kafka's record format: 7 bits per byte, least significant first;
//! signed ones zigzag-encoded.
//!
//! Decoding takes the value from the start of a slice. If the value is incomplete or out of range,
//! it returns `None` and leaves the slice unchanged.

#![expect(
    clippy::inline_always,
    reason = "a call costs more than encoding or decoding a short integer"
)]

use bytes::BytesMut;

/// The maximum size of a 32-bit integer, in bytes.
pub const I32_BYTES_MAX: usize = 5;
/// The maximum size of a 64-bit integer, in bytes.
pub const I64_BYTES_MAX: usize = 10;

/// Decodes an unsigned 64-bit integer.
#[inline(always)]
pub fn take_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (value, rest) = split(bytes, I64_BYTES_MAX)?;
    *bytes = rest;
    Some(value)
}

/// Decodes a zigzag-encoded 64-bit integer.
#[inline(always)]
pub fn take_i64(bytes: &mut &[u8]) -> Option<i64> {
    take_u64(bytes).map(unzigzag)
}

/// Decodes a zigzag-encoded 32-bit integer. `None` if it is incomplete, or has more than five bytes
/// or 32 bits.
#[inline(always)]
pub fn take_i32(bytes: &mut &[u8]) -> Option<i32> {
    let value = take_u32(bytes)?;
    Some((value >> 1).cast_signed() ^ (value & 1).cast_signed().wrapping_neg())
}

/// Decodes an unsigned 32-bit integer. `None` if it is incomplete, or has more than five bytes or
/// 32 bits.
#[inline(always)]
pub fn take_u32(bytes: &mut &[u8]) -> Option<u32> {
    let (value, rest) = split(bytes, I32_BYTES_MAX)?;
    let value = u32::try_from(value).ok()?;
    *bytes = rest;
    Some(value)
}

/// The encoded size of a signed `value` in bytes.
#[inline]
pub const fn i64_bytes(value: i64) -> usize {
    u64_bytes(zigzag(value))
}

/// The encoded size of an unsigned `value` in bytes.
#[inline]
pub const fn u64_bytes(value: u64) -> usize {
    // By number of significant bits: 0 to 7 need one byte, 8 to 14 two, ... 64 ten.
    const BYTES: [usize; 65] = {
        let mut table = [1; 65];
        let mut bits: usize = 1;
        while bits <= 64 {
            table[bits] = bits.div_ceil(7);
            bits += 1;
        }
        table
    };
    BYTES[value.bit_width() as usize]
}

/// Writes the zigzag-encoded `value` at the start of `out`; returns its size in bytes.
///
/// # Panics
/// If `out` is too short; [`I64_BYTES_MAX`] is always enough.
#[inline]
pub fn put_i64(out: &mut [u8], value: i64) -> usize {
    put_u64(out, zigzag(value))
}

/// Writes the unsigned `value` at the start of `out`; returns its size in bytes.
///
/// # Panics
/// If `out` is too short; [`I64_BYTES_MAX`] is always enough.
#[inline]
#[expect(clippy::indexing_slicing, reason = "panics by contract if the buffer is too short")]
pub fn put_u64(out: &mut [u8], mut value: u64) -> usize {
    let mut at = 0;
    while value >= 0x80 {
        out[at] = low_seven(value) | 0x80;
        value >>= 7;
        at += 1;
    }
    out[at] = low_seven(value);
    at + 1
}

/// Appends the zigzag-encoded `value`. Nearly all integers have one or two bytes, and a copy of a
/// constant size is a single store instead of a call.
#[inline(always)]
pub(crate) fn append_i64(buffer: &mut BytesMut, value: i64) {
    let value = zigzag(value);
    if value < 0x80 {
        buffer.extend_from_slice(&[low_seven(value)]);
    } else if value < 0x4000 {
        buffer.extend_from_slice(&[low_seven(value) | 0x80, low_seven(value >> 7)]);
    } else {
        append_long(buffer, value);
    }
}

#[inline(never)]
fn append_long(buffer: &mut BytesMut, value: u64) {
    let mut encoded = [0; I64_BYTES_MAX];
    let length = put_u64(&mut encoded, value);
    buffer.extend_from_slice(encoded.split_at(length).0);
}

#[inline]
fn low_seven(value: u64) -> u8 {
    value.to_le_bytes()[0] & 0x7f
}

/// The first integer, of at most `bytes_max` bytes, and the bytes after it. Nearly all integers
/// have one or two bytes, so only those cases are inlined.
#[inline(always)]
fn split(bytes: &[u8], bytes_max: usize) -> Option<(u64, &[u8])> {
    match *bytes {
        [first, ref rest @ ..] if first < 0x80 => Some((u64::from(first), rest)),
        [first, second, ref rest @ ..] if second < 0x80 => {
            Some((u64::from(first & 0x7f) | u64::from(second) << 7, rest))
        }
        _ => split_long(bytes, bytes_max),
    }
}

/// Takes the slice by value, so that the slice of the caller can stay in registers.
#[inline(never)]
fn split_long(mut bytes: &[u8], bytes_max: usize) -> Option<(u64, &[u8])> {
    let mut value: u64 = 0;
    for index in 0..bytes_max {
        let (&byte, rest) = bytes.split_first()?;
        bytes = rest;
        // The tenth byte holds one bit only.
        if index == I64_BYTES_MAX - 1 && byte > 1 {
            return None;
        }
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte < 0x80 {
            return Some((value, rest));
        }
    }
    None
}

#[inline]
const fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)).cast_unsigned()
}

#[inline]
const fn unzigzag(value: u64) -> i64 {
    (value >> 1).cast_signed() ^ (value & 1).cast_signed().wrapping_neg()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(value: i64) -> Vec<u8> {
        let mut out = [0; I64_BYTES_MAX];
        let length = put_i64(&mut out, value);
        assert_eq!(length, i64_bytes(value), "{value}");
        let mut appended = BytesMut::new();
        append_i64(&mut appended, value);
        assert_eq!(appended[..], out[..length], "{value}");
        out[..length].to_vec()
    }

    #[test]
    fn values_match_format() {
        let table: [(i64, &[u8]); 8] = [
            (0, &[0x00]),
            (-1, &[0x01]),
            (1, &[0x02]),
            (63, &[0x7e]),
            (-64, &[0x7f]),
            (64, &[0x80, 0x01]),
            (i64::from(i32::MAX), &[0xfe, 0xff, 0xff, 0xff, 0x0f]),
            (i64::MIN, &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]),
        ];
        for (value, bytes) in table {
            assert_eq!(put(value), bytes, "{value}");
        }
    }

    #[test]
    fn powers_of_two_round_trip() {
        for bit in 0..64 {
            let power = 1_i64 << bit;
            for value in [power, power.wrapping_sub(1), power.wrapping_neg(), power ^ 0x2a] {
                let bytes = put(value);
                let mut rest = bytes.as_slice();
                assert_eq!(take_i64(&mut rest), Some(value));
                assert!(rest.is_empty());
                let mut rest = bytes.as_slice();
                assert_eq!(take_i32(&mut rest), i32::try_from(value).ok());
            }
        }
    }

    #[test]
    fn incomplete_value_is_refused_and_not_consumed() {
        let bytes = put(i64::MIN);
        for cut in 0..bytes.len() {
            let mut rest = &bytes[..cut];
            assert_eq!(take_i64(&mut rest), None);
            assert_eq!(rest.len(), cut);
        }
    }

    #[test]
    fn out_of_range_values_are_refused() {
        let endless = [0xff; 32];
        assert_eq!(take_u64(&mut endless.as_slice()), None);
        assert_eq!(take_i32(&mut endless.as_slice()), None);
        // 2^64: one bit too many in the tenth byte.
        let wide = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x02];
        assert_eq!(take_u64(&mut wide.as_slice()), None);
        // i32::MAX + 1 in five bytes.
        let over = [0x80, 0x80, 0x80, 0x80, 0x10];
        assert_eq!(take_i32(&mut over.as_slice()), None);
        // Zero, padded to six bytes.
        let padded = [0x80, 0x80, 0x80, 0x80, 0x80, 0x00];
        assert_eq!(take_i32(&mut padded.as_slice()), None);
        assert_eq!(take_i64(&mut padded.as_slice()), Some(0));
    }

    #[test]
    fn unsigned_values_have_32_bits_in_five_bytes() {
        let table: [(&[u8], Option<u32>); 6] = [
            (&[0x7f], Some(127)),
            (&[0x80, 0x01], Some(128)),
            (&[0xff, 0xff, 0xff, 0xff, 0x0f], Some(u32::MAX)),
            (&[0xff, 0xff, 0xff, 0xff, 0x10], None),
            (&[0x80, 0x80, 0x80, 0x80, 0x80, 0x00], None),
            (&[0x80], None),
        ];
        for (bytes, value) in table {
            let mut rest = bytes;
            assert_eq!(take_u32(&mut rest), value, "{bytes:?}");
            assert_eq!(rest.is_empty(), value.is_some(), "{bytes:?}");
        }
    }
}
