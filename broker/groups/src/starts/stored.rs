//! The stored starts and subscriptions, as described in `docs/formats/disk-format.md`.

use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{Offset, TimestampMs, TopicId};

use super::log_range::LogRange;
use crate::stored::{put_i64, put_option, take_flag, take_i64, take_option};

/// The start of a group in a partition without a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Start {
    pub offset: Offset,
    /// Whether the log had records below the offset when the group began.
    pub has_older_records: bool,
    /// Whether a member has asked for it before the group's first commit.
    pub is_used: bool,
}

impl Start {
    /// The start in a partition that is newer than the subscription.
    pub(super) const FIRST_RECORD: Self =
        Self { offset: Offset::ZERO, has_older_records: false, is_used: false };

    /// The start of a group that begins now.
    pub(super) fn at_end_of(range: LogRange) -> Self {
        let offset = range.high_watermark.max(range.log_start);
        Self { offset, has_older_records: range.log_start < offset, is_used: false }
    }

    /// Whether no older record is left. `range` is `None` if the leader has not answered.
    pub(super) fn applies(self, range: Option<LogRange>) -> bool {
        !self.has_older_records || range.is_some_and(|range| self.offset <= range.log_start)
    }

    pub(crate) fn encode(self, writer: &mut Writer) {
        put_i64(writer, self.offset.get());
        writer.u8(self.has_older_records.into());
        writer.u8(self.is_used.into());
    }

    pub(crate) fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            offset: Offset::new(take_i64(reader, "start.offset")?),
            has_older_records: take_flag(reader, "start.has_older_records")?,
            is_used: take_flag(reader, "start.is_used")?,
        })
    }
}

/// The subscription of a group to the name of a topic. It outlasts the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicSubscription {
    /// The last topic that had the name; [`TopicId::NONE`] while the group waits for the first.
    pub topic: TopicId,
    /// The number of its partitions that the group knows. Further partitions are newer.
    pub partitions: u32,
    /// Another topic of this name is newer if it was created from this time on.
    pub since: TimestampMs,
    /// The time since which the members read only other topics.
    pub left: Option<TimestampMs>,
}

impl TopicSubscription {
    pub(crate) fn encode(self, writer: &mut Writer) {
        writer.put(self.topic.as_bytes());
        writer.u32(self.partitions);
        put_i64(writer, self.since.get());
        put_option(writer, self.left, |writer, left| put_i64(writer, left.get()));
    }

    pub(crate) fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        let take_time = |reader: &mut Reader, what| take_i64(reader, what).map(TimestampMs::new);
        Ok(Self {
            topic: TopicId::from_bytes(reader.array("subscription.topic")?),
            partitions: reader.u32("subscription.partitions")?,
            since: take_time(reader, "subscription.since")?,
            left: take_option(reader, "subscription.left", |reader| {
                take_time(reader, "subscription.left")
            })?,
        })
    }
}
