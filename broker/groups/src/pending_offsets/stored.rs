//! The encoding of pending offsets and last markers in records, as described in
//! `docs/formats/disk-format.md`.

use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{ProducerId, TimestampMs, TransactionNumber};

use crate::request::CommittedOffset;
use crate::stored::{put_i32, put_i64, put_offset, take_i32, take_i64, take_offset};

/// The size of a pending offset without commit metadata.
const PENDING_BYTES_MIN: usize = 34;

/// An offset that becomes the group's committed offset if its transaction commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingOffset {
    pub producer: ProducerId,
    pub number: TransactionNumber,
    pub offset: CommittedOffset,
}

/// The last marker that a shard has got for a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastMarker {
    pub number: TransactionNumber,
    pub time: TimestampMs,
}

pub(crate) fn put_pending(writer: &mut Writer, list: &[PendingOffset]) {
    writer.count(list.len());
    for pending in list {
        put_i64(writer, pending.producer.get());
        put_i32(writer, pending.number.get());
        put_offset(writer, &pending.offset);
    }
}

pub(crate) fn take_pending(reader: &mut Reader) -> Result<Vec<PendingOffset>, DecodeError> {
    let count = reader.count(PENDING_BYTES_MIN, "pending")?;
    let take = |_| {
        Ok(PendingOffset {
            producer: ProducerId::new(take_i64(reader, "pending.producer")?),
            number: TransactionNumber::new(take_i32(reader, "pending.number")?),
            offset: take_offset(reader)?,
        })
    };
    (0..count).map(take).collect()
}

pub(crate) fn put_last_marker(writer: &mut Writer, marker: LastMarker) {
    put_i32(writer, marker.number.get());
    put_i64(writer, marker.time.get());
}

pub(crate) fn take_last_marker(reader: &mut Reader) -> Result<LastMarker, DecodeError> {
    Ok(LastMarker {
        number: TransactionNumber::new(take_i32(reader, "marker.number")?),
        time: TimestampMs::new(take_i64(reader, "marker.time")?),
    })
}
