//! Commits the offsets that a group has in another cluster.

use bytes::Bytes;

use super::wire::message;
use super::{Api, GroupTopicResult, Request};
use crate::{Offset, PartitionIndex, TimestampMs, TopicId};

message! {
    /// Commits the offsets that a group has in another cluster. Send it to the coordinator.
    ///
    /// A partition fails with `OffsetConflict` if it has another commit than the named one, a
    /// commit that was not copied, or, in a queue, a saved state. `GroupNotEmpty` fails the request
    /// as a whole.
    ///
    /// `DescribeGroups` shows a copied commit with the leader epoch -3 while it can be replaced;
    /// `FetchOffsets` and Kafka's protocol show -1.
    pub struct CopyOffsetsRequest {
        /// The group.
        pub group: String,
        /// Whether the group is a queue, and the offsets are its start offsets.
        pub is_queue: bool,
        /// The partitions.
        pub partitions: Vec<CopiedPartition>,
    }

    /// An offset that may only replace the named commit, and only if that was copied, too.
    pub struct CopiedPartition {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The offset of the next record to read.
        pub offset: Offset,
        /// The commit metadata.
        pub metadata: String,
        /// The offset that the group has here; -1 if it has none.
        pub replaced_offset: Offset,
        /// The time of that commit.
        pub replaced_time: TimestampMs,
        /// For a queue, the entries that `ExportQueue` has returned in the other cluster; or empty.
        pub entries: Bytes,
        /// The entries count up to this offset, below which both clusters have the same records.
        pub entries_end: Offset,
    }

    /// The results, in the order of the request.
    pub struct CopyOffsetsResponse {
        /// The topics.
        pub topics: Vec<GroupTopicResult>,
    }
}

impl Request for CopyOffsetsRequest {
    const API: Api = Api::CopyOffsets;
    type Response = CopyOffsetsResponse;
}
