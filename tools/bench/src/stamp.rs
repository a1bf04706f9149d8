//! The header of a record that its reader has to recognise: writer, sequence, time, and hash.

use std::time::Duration;

use crc_fast::{CrcAlgorithm, Digest};

use super::number::nanos;

/// The size of a stamp, and so the minimum size of a stamped record.
pub(super) const STAMP_BYTES: usize = 32;

/// Distinguishes stamped records from others in the same topic.
const MAGIC: [u8; 4] = *b"TwB1";

/// The position of the hash in the record.
const HASH_FROM: usize = 24;

/// ```text
///  0      4       8         16         24          32
///  |magic |writer |sequence |sent, ns  |hash       |payload ...
///  |TwB1  |u32    |u64      |u64       |u64        |
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    pub(super) writer: u32,
    /// The number of earlier records of this writer in this partition.
    pub(super) sequence: u64,
    /// The start of the record's latency; zero if the latency is not measured.
    pub(super) sent: Duration,
    /// The hash over this record and the hash in the previous one.
    pub(super) hash: u64,
}

impl Stamp {
    /// `None` if the record has no stamp.
    pub(super) fn read(value: &[u8]) -> Option<Self> {
        let (head, _) = value.split_first_chunk::<STAMP_BYTES>()?;
        let (magic, rest) = head.split_first_chunk()?;
        let (writer, rest) = rest.split_first_chunk()?;
        let (sequence, rest) = rest.split_first_chunk()?;
        let (sent, hash) = rest.split_first_chunk()?;
        let hash = hash.first_chunk()?;
        (*magic == MAGIC).then(|| Self {
            writer: u32::from_be_bytes(*writer),
            sequence: u64::from_be_bytes(*sequence),
            sent: Duration::from_nanos(u64::from_be_bytes(*sent)),
            hash: u64::from_be_bytes(*hash),
        })
    }

    /// Overwrites the first bytes of `value`; returns the hash, which continues the chain after
    /// `previous`.
    pub(super) fn write(self, value: &mut [u8], previous: u64) -> u64 {
        let fields: [&[u8]; 4] = [
            &MAGIC,
            &self.writer.to_be_bytes(),
            &self.sequence.to_be_bytes(),
            &nanos(self.sent).to_be_bytes(),
        ];
        for (target, byte) in value.iter_mut().zip(fields.concat()) {
            *target = byte;
        }
        let hash = hash(value, previous);
        let rest = value.get_mut(HASH_FROM..).unwrap_or_default();
        for (target, byte) in rest.iter_mut().zip(hash.to_be_bytes()) {
            *target = byte;
        }
        hash
    }
}

/// Hashes `previous` and all bytes of the record except its own hash.
pub(super) fn hash(value: &[u8], previous: u64) -> u64 {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    digest.update(&previous.to_be_bytes());
    digest.update(value.get(..HASH_FROM).unwrap_or(value));
    digest.update(value.get(STAMP_BYTES..).unwrap_or_default());
    digest.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamp_roundtrip() {
        let mut value = vec![7; 40];
        let stamp = Stamp { writer: 3, sequence: 1 << 40, sent: Duration::from_nanos(5), hash: 0 };
        let written = stamp.write(&mut value, 99);
        assert_eq!(Stamp::read(&value), Some(Stamp { hash: written, ..stamp }));
        assert_eq!(hash(&value, 99), written);
        assert_eq!(&value[STAMP_BYTES..], [7; 8]);
        assert_eq!(Stamp::read(&[7; 40]), None);
        assert_eq!(Stamp::read(&value[..31]), None);
    }
}
