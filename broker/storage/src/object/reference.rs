//! A reference to an object of a tiered partition, as the metadata and the trailers of later
//! objects store it.
//!
//! Some references have no batches, and count as *lost*. A *gap* is the special case in which the
//! records were deleted before their upload. A *hole* is the special case without any object: a
//! placeholder in memory for objects that the store has lost.

use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};

use super::name::ObjectName;
use crate::segment::SegmentAge;

/// Enough to read an object's trailer with one request, and to apply retention without a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ObjectRef {
    pub name: ObjectName,
    /// The size of the whole object.
    pub bytes: u64,
    /// The size that counts for retention.
    pub batch_bytes: u64,
    pub trailer_bytes: u32,
    /// [`TimestampMs::NONE`] without records.
    pub largest_timestamp: TimestampMs,
    /// The last append to the segment of the last record, by the broker's clock.
    pub last_append: TimestampMs,
    /// The leader epoch of the last record; -1 if it is unknown.
    pub last_epoch: LeaderEpoch,
}

impl ObjectRef {
    pub const ENCODED_BYTES: usize = 68;

    /// An object for tests, with these offsets and this leader epoch.
    #[cfg(feature = "testing")]
    pub const fn sample(first: i64, end: i64, epoch: i32) -> Self {
        let first = Offset::new(first);
        let end = Offset::new(end);
        let epoch = LeaderEpoch::new(epoch);
        Self {
            name: ObjectName { first, end, epoch, random: 7 },
            bytes: 1_000,
            batch_bytes: 800,
            trailer_bytes: 200,
            largest_timestamp: TimestampMs::new(5),
            last_append: TimestampMs::new(5),
            last_epoch: epoch,
        }
    }

    /// Stands for missing objects whose names are unknown, and which end where `successor` begins.
    /// No list in the store has it.
    pub fn hole(first: Offset, successor: &Self) -> Self {
        // The missing records are at most as young as those after them.
        let time = if successor.is_gap() { TimestampMs::new(i64::MAX) } else { successor.newest() };
        Self {
            name: ObjectName { first, end: successor.name.first, random: 0, ..successor.name },
            bytes: 0,
            batch_bytes: 0,
            trailer_bytes: 0,
            largest_timestamp: time,
            last_append: time,
            last_epoch: LeaderEpoch::UNCHECKED,
        }
    }

    pub const fn is_hole(&self) -> bool {
        self.bytes == 0
    }

    /// Whether the object stands for records that no replica had any more.
    pub const fn is_lost(&self) -> bool {
        self.batch_bytes == 0
    }

    /// Whether the records were deleted before they could be uploaded. Such an object has no age.
    pub fn is_gap(&self) -> bool {
        self.is_lost() && self.last_append == TimestampMs::NONE
    }

    /// The time from which the age counts.
    pub fn newest(&self) -> TimestampMs {
        self.largest_timestamp.max(self.last_append)
    }

    /// The object as an input of [`expired`](crate::expired).
    pub const fn age(&self) -> SegmentAge {
        SegmentAge {
            end: self.name.end,
            bytes: self.batch_bytes,
            largest_timestamp: self.largest_timestamp,
            last_append: self.last_append,
        }
    }

    pub fn encode(&self, writer: &mut Writer) {
        writer.put(&self.name.first.get().to_be_bytes());
        writer.put(&self.name.end.get().to_be_bytes());
        writer.put(&self.name.epoch.get().to_be_bytes());
        writer.u64(self.name.random);
        writer.u64(self.bytes);
        writer.u64(self.batch_bytes);
        writer.u32(self.trailer_bytes);
        writer.put(&self.largest_timestamp.get().to_be_bytes());
        writer.put(&self.last_append.get().to_be_bytes());
        writer.put(&self.last_epoch.get().to_be_bytes());
    }

    pub fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        let object = Self {
            name: ObjectName {
                first: signed(reader, "first offset")?,
                end: signed(reader, "end offset")?,
                epoch: LeaderEpoch::new(reader.u32("leader epoch")?.cast_signed()),
                random: reader.u64("random number")?,
            },
            bytes: reader.u64("size")?,
            batch_bytes: reader.u64("size of the batches")?,
            trailer_bytes: reader.u32("size of the trailer")?,
            largest_timestamp: signed(reader, "largest timestamp")?,
            last_append: signed(reader, "last append")?,
            last_epoch: LeaderEpoch::new(reader.u32("last epoch")?.cast_signed()),
        };
        let ObjectName { first, end, .. } = object.name;
        if !(Offset::ZERO..end).contains(&first) {
            return Err(DecodeError::Value { what: "first offset", found: first.get() });
        }
        if object.batch_bytes.saturating_add(object.trailer_bytes.into()) > object.bytes {
            return Err(DecodeError::Value { what: "size", found: object.bytes.cast_signed() });
        }
        Ok(object)
    }
}

/// Decodes an offset or a time.
pub(super) fn signed<T: From<i64>>(
    reader: &mut Reader,
    what: &'static str,
) -> Result<T, DecodeError> {
    Ok(reader.u64(what)?.cast_signed().into())
}
