//! Tells whether a batch has no keys, by the first bytes of each record.

use super::compression::Compression;
use super::header::BatchHeader;
use crate::codec::varint;

/// Whether no record has a key. `records` are the bytes after the header. False for compressed and
/// malformed records, too.
pub fn is_keyless(header: &BatchHeader, mut records: &[u8]) -> bool {
    if !matches!(header.attributes.compression(), Ok(Compression::None)) {
        return false;
    }
    while !records.is_empty() {
        if take_key_length(&mut records) != Some(-1) {
            return false;
        }
    }
    true
}

/// Takes one record from the start of `records`, and returns the length of its key.
#[inline]
fn take_key_length(records: &mut &[u8]) -> Option<i32> {
    let length = usize::try_from(varint::take_i32(records)?).ok()?;
    let (record, rest) = records.split_at_checked(length)?;
    *records = rest;
    // The key follows the attributes, the timestamp delta and the offset delta.
    let mut fields = record.get(1..)?;
    varint::take_i64(&mut fields)?;
    varint::take_i32(&mut fields)?;
    varint::take_i32(&mut fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TimestampMs;
    use crate::batch::{BatchBuilder, HEADER_BYTES, NO_HEADERS};

    /// Judges a batch with these keys, without its last `missing_bytes`.
    fn check(compression: Compression, keys: &[Option<&str>], missing_bytes: usize) -> bool {
        let mut builder = BatchBuilder::new(compression, 1 << 20);
        for (key, ms) in keys.iter().zip([0, 1, 100_000]) {
            let key = key.map(str::as_bytes);
            builder.try_append(TimestampMs::new(ms), key, Some(&[7; 300]), NO_HEADERS).unwrap();
        }
        let bytes = builder.build_unsequenced();
        let header = BatchHeader::decode(&bytes).unwrap();
        is_keyless(&header, &bytes[HEADER_BYTES..bytes.len() - missing_bytes])
    }

    #[test]
    fn any_key_counts() {
        assert!(check(Compression::None, &[None, None, None], 0));
        assert!(!check(Compression::None, &[Some("a"), None, None], 0));
        assert!(!check(Compression::None, &[None, None, Some("")], 0));
    }

    #[test]
    fn unreadable_records_may_have_keys() {
        assert!(!check(Compression::Lz4, &[None, None, None], 0));
        assert!(!check(Compression::None, &[None, None, None], 1));
    }
}
