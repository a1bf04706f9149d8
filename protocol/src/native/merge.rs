//! Merges a topic in the trash with the newer topic that has its name.
//!
//! The client copies the batches of the newer topic to the end of the deleted topic, which stays in
//! the trash meanwhile. A *hold* stops the newer topic for the last batches and for the offsets of
//! groups. All three requests need the right `alter` on the cluster.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, ConfigEntry, Request};
use crate::declare::enumeration;
use crate::{BrokerId, Offset, PartitionIndex, TopicId};

enumeration! {
    /// A step of a merge that changes the metadata.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum MergeStep as u8 {
        /// Only tells whether the merge can begin.
        1 => Check,
        /// Lets the deleted topic accept copies, and removes its expiry. From metadata version 9
        /// on, it also rejects the joins of the newer topic's consumers for 90 seconds; repeat it.
        2 => Begin,
        /// Begins a hold: the newer topic takes no new writes, delivers no jobs, and gives no
        /// committed offsets to consumers, whose joins are rejected. A hold ends after 90 seconds.
        3 => Hold,
        /// Ends the hold, unless a later hold has replaced it. The number 0 ends only the
        /// rejection of joins that `Begin` has started.
        4 => Release,
        /// Deletes the newer topic for good, and restores the deleted topic, if the hold still
        /// lasts.
        5 => Finish,
    }
}

enumeration! {
    /// The work of a merge in one partition.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum MergeAction as u8 {
        /// Only returns the offsets of the log.
        1 => Describe,
        /// Returns batches below the last stable offset. Aborted batches have no records. Also
        /// needs the right `read` on the topic's name.
        2 => Read,
        /// Fails with `InvalidRecord` if the topic's validation or compaction refuses a record.
        3 => Check,
        /// Checks the batches, and appends them like `AppendMirrored`. The retry of a batch that
        /// the deleted topic has already is stored without its records.
        4 => Append,
    }
}

message! {
    /// Takes one step of a merge. Needs the right `alter` on the cluster.
    ///
    /// Fails with `InvalidRequest` if the topics cannot be merged, or if the hold has ended.
    #[derive(Copy)]
    pub struct MergeTopicRequest {
        /// The id of the topic in the trash.
        pub topic: TopicId,
        /// The id of the newer topic that has its name.
        pub newer: TopicId,
        /// The step.
        pub step: MergeStep,
        /// The number of the hold to release or to finish; otherwise 0.
        pub hold: u64,
    }

    /// The state of the merge after the step.
    pub struct MergeTopicResponse {
        /// The number of the current hold, or 0.
        pub hold: u64,
        /// The replication factor of the deleted topic, which the merged topic keeps.
        pub replicas: u16 where version >= 1,
        /// All settings of the deleted topic, which the merged topic keeps.
        pub settings: Vec<ConfigEntry> where version >= 1,
    }
}

impl Request for MergeTopicRequest {
    const API: Api = Api::MergeTopic;
    type Response = MergeTopicResponse;
}

message! {
    /// Works on one partition of either topic of a merge. Send it to the leader. Needs the right
    /// `alter` on the cluster.
    pub struct MergePartitionRequest {
        /// The id of the topic in the trash, or of the newer topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The id of the newer topic.
        pub newer: TopicId,
        /// The work.
        pub action: MergeAction,
        /// The offset from which to read, or at which the log must end before an append.
        pub offset: Offset,
        /// The offset at which the log ends after an append; otherwise -1.
        pub end: Offset,
        /// The whole batches to check or to append.
        pub batches: Bytes,
    }

    /// The result.
    pub struct MergePartitionResponse {
        /// Why the work failed.
        pub error: Option<ApiError>,
        /// The partition's leader as this broker knows it, or -1.
        pub leader: BrokerId,
        /// The offsets of the log after the work; absent after an error.
        pub log: Option<MergeLog>,
        /// The batches that were read. The first may begin below the offset.
        pub batches: Bytes,
        /// The client id of each Kafka connection to this broker that has fetched from the newer
        /// topic. Only the action `Describe` returns them.
        pub readers: Vec<String>,
    }

    /// The offsets of a log in a merge.
    #[derive(Copy)]
    pub struct MergeLog {
        /// The first offset that can be read.
        pub log_start: Offset,
        /// Like `own_end`, without the markers and aborted records just below it.
        pub records_end: Offset,
        /// The offset at which the copies begin in the deleted topic; otherwise the log end.
        pub own_end: Offset,
        /// The last stable offset.
        pub last_stable: Offset,
        /// The end of the log, which may not be committed.
        pub log_end: Offset,
        /// The number of the hold that the leader obeys, or 0. A held log that is stable up to its
        /// end gets no further record.
        pub hold: u64,
    }
}

impl Request for MergePartitionRequest {
    const API: Api = Api::MergePartition;
    type Response = MergePartitionResponse;
}

message! {
    /// Returns the positions of a group or a queue in both topics of a merge, and may change them.
    /// Send it to the coordinator. Needs the right `alter` on the cluster.
    pub struct MergeGroupRequest {
        /// The group.
        pub group: String,
        /// The id of the topic in the trash.
        pub topic: TopicId,
        /// The id of the newer topic.
        pub newer: TopicId,
        /// The number of the current hold, which each change needs; otherwise 0.
        pub hold: u64,
        /// Whether to fail with `GroupNotEmpty` if members of a consumer group read the newer
        /// topic. They commit by name, so they would overwrite the offsets in the restored topic.
        pub needs_no_members: bool,
        /// The new positions in the deleted topic.
        pub positions: Vec<GroupPosition>,
    }

    /// The group after the changes. An unknown group has no positions.
    pub struct MergeGroupResponse {
        /// Whether the group is a queue.
        pub is_queue: bool,
        /// Whether the queue keeps the order of each key.
        pub orders_by_key: bool,
        /// The number of its members, if they read the newer topic. At least 1 if a consumer that
        /// is no member has committed there in the last 15 seconds.
        pub readers: u32,
        /// Whether an open transaction has offsets in either topic.
        pub has_pending_offsets: bool,
        /// Its positions in the deleted topic.
        pub older: Vec<GroupPosition>,
        /// Its positions in the newer topic.
        pub newer: Vec<GroupPosition>,
    }

    /// The progress of a group or a queue in one partition.
    pub struct GroupPosition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The committed offset, or the start offset of a queue; negative without a commit.
        pub offset: Offset,
        /// The commit metadata.
        pub metadata: String,
        /// The entries of a queue, as in `ExportQueue`; may be empty.
        pub entries: Bytes,
        /// The number of jobs that workers have locked; 0 in a request.
        pub locked: u64,
    }
}

impl Request for MergeGroupRequest {
    const API: Api = Api::MergeGroup;
    type Response = MergeGroupResponse;
}
