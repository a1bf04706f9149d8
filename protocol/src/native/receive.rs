//! Acknowledges records of a queue by their receipts, and then acquires records or waits for them.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, GroupPartitions, Request};
use crate::declare::enumeration;
use crate::{LeaderEpoch, Offset, PartitionIndex, TopicId};

enumeration! {
    /// The decision of a worker about a record that it has locked.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum Verdict as u8 {
        /// The record is finished.
        1 => Accept,
        /// The attempt has failed. The record is delivered again after the back-off, unless this
        /// was its last attempt.
        2 => Release,
        /// The record cannot succeed, and becomes a dead letter.
        3 => Reject,
        /// The worker needs more time: the lock begins again.
        4 => Renew,
        /// The worker has not begun. The record is available at once, even after its last attempt.
        5 => Return,
    }
}

message! {
    /// Acknowledges records of a queue, and then acquires records or waits for them. Send it to the
    /// leader of the partitions. Needs the right `read` on the group and on the topics.
    ///
    /// A request with `wait_ms_max` acquires nothing: a worker waits at all leaders, and acquires
    /// from the leader that reports `is_ready`. Thus it never locks more records than it asked for.
    ///
    /// `UnknownGroup` and `GroupKind` fail the request as a whole. An acknowledgement may be
    /// repeated after `OutcomeUnknown`, also at the next leader.
    pub struct ReceiveRequest {
        /// The queue.
        pub group: String,
        /// Each acknowledgement succeeds or fails on its own.
        pub acknowledgements: Vec<Acknowledgement>,
        /// The partitions from which to acquire records.
        pub topics: Vec<GroupPartitions>,
        /// The most records to acquire, or 0 to only acknowledge.
        pub records_max: u32,
        /// The most bytes to acquire. The first record may exceed them.
        pub bytes_max: u32,
        /// 0: acquire at once. Otherwise acquire nothing, and wait this long for a record.
        pub wait_ms_max: u32,
        /// Whether other jobs may run in the worker's process. The worker then gets no record whose
        /// last attempt follows a crash.
        pub shares_process: bool,
    }

    /// The verdict on one delivery, whose receipt is the first five fields and `generation`.
    pub struct Acknowledgement {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The offset of the record.
        pub offset: Offset,
        /// The number of the delivery, from 1.
        pub attempt: u16,
        /// The leader epoch of the record.
        pub leader_epoch: LeaderEpoch,
        /// The effect on the record.
        pub verdict: Verdict,
        /// For a release, the delay that replaces the back-off.
        pub delay_ms: Option<u64>,
        /// For a release or a rejection, the text for a dead letter.
        pub reason: String,
        /// The generation with which the record was delivered. If the queue has another generation
        /// by now, the error is `LockLost`. Without this field, nothing is compared.
        pub generation: Option<u32>,
    }

    /// The results, which are as durable as a committed offset.
    pub struct ReceiveResponse {
        /// The results of the acknowledgements, in their order.
        pub acknowledged: Vec<Acknowledged>,
        /// The partitions with records or an error.
        pub partitions: Vec<ReceivedPartition>,
        /// The remaining time of the acquired and the renewed locks.
        pub lock_ms: u32,
        /// Whether the wait has ended because a record can be acquired.
        pub is_ready: bool,
        /// Whether a record is held back because of `shares_process`. The worker should finish its
        /// jobs, and then ask for one record without `shares_process`.
        pub needs_idle_worker: bool,
    }

    /// The result of one acknowledgement.
    pub struct Acknowledged {
        /// Why it failed.
        pub error: Option<ApiError>,
    }

    /// The records of one partition.
    pub struct ReceivedPartition {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// Why the partition has no records.
        pub error: Option<ApiError>,
        /// Record batches with exactly the acquired records.
        pub records: Bytes,
        /// The offsets of these records, in ascending order.
        pub acquired: Vec<AcquiredRange>,
        /// A number that changes when the queue is reset or created again, and so counts attempts
        /// anew.
        pub generation: Option<u32>,
    }

    /// Consecutive offsets whose receipts differ only in the offset.
    pub struct AcquiredRange {
        /// The first offset.
        pub first: Offset,
        /// The last offset.
        pub last: Offset,
        /// The number of the delivery, from 1.
        pub attempt: u16,
        /// The leader epoch of the records.
        pub leader_epoch: LeaderEpoch,
    }
}

impl Request for ReceiveRequest {
    const API: Api = Api::Receive;
    type Response = ReceiveResponse;
}
