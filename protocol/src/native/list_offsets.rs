//! Looks up offsets by time, or the ends of the log.

use super::wire::message;
use super::{Api, ApiError, Request, Wire};
use crate::codec::{DecodeError, Reader, Writer};
use crate::{Isolation, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

/// The offset to look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetQuery {
    /// The log start.
    Earliest,
    /// The high watermark: the offset of the next readable record.
    Latest,
    /// The record with the largest timestamp.
    MaxTimestamp,
    /// The first record with this timestamp or a later one. Markers do not count, nor do aborted
    /// records for a reader of committed records.
    AtOrAfter(TimestampMs),
}

/// Encoded as a timestamp; -1, -2 and -3 are latest, earliest and largest timestamp, as in Kafka's
/// protocol.
impl Wire for OffsetQuery {
    const BYTES_MIN: usize = 8;

    fn encode(&self, writer: &mut Writer) {
        let number = match self {
            Self::Latest => -1,
            Self::Earliest => -2,
            Self::MaxTimestamp => -3,
            Self::AtOrAfter(time) => time.get(),
        };
        number.encode(writer);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        match i64::decode(reader, what)? {
            -1 => Ok(Self::Latest),
            -2 => Ok(Self::Earliest),
            -3 => Ok(Self::MaxTimestamp),
            time @ 0.. => Ok(Self::AtOrAfter(TimestampMs::new(time))),
            found => Err(DecodeError::Value { what, found }),
        }
    }
}

message! {
    /// Requests offsets; each partition succeeds or fails on its own.
    pub struct ListOffsetsRequest {
        /// The topics.
        pub topics: Vec<ListOffsetsTopic>,
        /// With `ReadCommitted`, the logs end at their last stable offsets.
        pub isolation: Isolation,
        /// Whether the latest offset leaves out trailing markers and aborted records, as lag does.
        pub for_lag: bool,
    }

    /// The lookups in one topic.
    pub struct ListOffsetsTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<ListOffsetsPartition>,
    }

    /// The lookup in one partition.
    pub struct ListOffsetsPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The leader's epoch that the client knows; -1: do not check.
        pub leader_epoch: LeaderEpoch,
        /// 0 or more: the first record with this timestamp or a later one; -1: latest (the high
        /// watermark); -2: earliest (the log start); -3: the first record with the largest
        /// timestamp.
        pub query: OffsetQuery,
    }

    /// The results, in the order of the request.
    ///
    /// If no record is new enough, `offset` is -1 without an error: start at the latest offset
    /// then. Unlike in Kafka's protocol, a search by time passes over markers, and with
    /// `ReadCommitted` also over aborted records.
    pub struct ListOffsetsResponse {
        /// The topics.
        pub topics: Vec<ListedTopic>,
    }

    /// The results of one topic.
    pub struct ListedTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<ListedPartition>,
    }

    /// The result of one partition.
    pub struct ListedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why there is no result.
        pub error: Option<ApiError>,
        /// The offset; -1 if no record is that recent.
        pub offset: Offset,
        /// The record's timestamp; -1 for the ends of the log.
        pub timestamp: TimestampMs,
        /// The leader epoch at the offset; -1 if unknown.
        pub leader_epoch: LeaderEpoch,
    }
}

impl Request for ListOffsetsRequest {
    const API: Api = Api::ListOffsets;
    type Response = ListOffsetsResponse;
}
