//! The id of a server-sent event, with which a stream continues.
//!
//! A browser returns the id in a header, and proxies refuse a header line above 8 KiB. So the
//! positions of a wide topic are packed: `~`, and in Base64 the offsets of the partitions 0, 1, 2
//! and so on as varints. Offsets below 2^42 take at most eight characters.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thalweg_client::{Offset, PartitionIndex};
use thalweg_operations::read::Positions;
use thalweg_protocol::codec::varint;

/// The most partitions in a stream of events.
pub(super) const EVENT_PARTITIONS_MAX: usize = 1_000;

/// The longest id in the readable form. It leaves room for cookies where all headers share the
/// limit.
const READABLE_BYTES_MAX: usize = 4_000;

pub(super) fn print(positions: &Positions) -> String {
    let readable = positions.to_string();
    if readable.len() <= READABLE_BYTES_MAX {
        readable
    } else {
        pack(positions).unwrap_or(readable)
    }
}

/// `None` unless the partitions are those from 0 on.
fn pack(positions: &Positions) -> Option<String> {
    let mut bytes = Vec::new();
    for (index, (partition, offset)) in (0..).zip(&positions.0) {
        let offset = u64::try_from(offset.get()).ok().filter(|_| partition.get() == index)?;
        let mut encoded = [0; varint::I64_BYTES_MAX];
        let length = varint::put_u64(&mut encoded, offset);
        bytes.extend_from_slice(&encoded[..length]);
    }
    Some(format!("~{}", URL_SAFE_NO_PAD.encode(bytes)))
}

/// Reads both forms.
pub(super) fn parse(id: &str) -> Result<Positions, String> {
    let Some(packed) = id.strip_prefix('~') else { return id.parse() };
    unpack(packed).ok_or_else(|| "expected the id of an event, whole and unchanged".to_owned())
}

fn unpack(packed: &str) -> Option<Positions> {
    let bytes = URL_SAFE_NO_PAD.decode(packed).ok().filter(|bytes| !bytes.is_empty())?;
    let mut rest = bytes.as_slice();
    let mut positions = Positions::default();
    while !rest.is_empty() {
        let partition = PartitionIndex::new(i32::try_from(positions.0.len()).ok()?);
        let offset = i64::try_from(varint::take_u64(&mut rest)?).ok()?;
        positions.0.insert(partition, Offset::new(offset));
    }
    Some(positions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_the_widest_topic_fits_into_a_header_line() {
        for (partitions, offset) in [(2, 7), (700, 0), (EVENT_PARTITIONS_MAX, (1 << 42) - 1_000)] {
            let position =
                |index| (PartitionIndex::new(index), Offset::new(offset + i64::from(index)));
            let positions = Positions((0..).map(position).take(partitions).collect());
            let id = print(&positions);
            assert!(format!("Last-Event-ID: {id}\r\n").len() <= 8192, "{partitions}");
            assert_eq!(id.starts_with('~'), partitions > 2);
            assert_eq!(parse(&id), Ok(positions));
        }
        for bad in ["~", "~?", "~gA"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
