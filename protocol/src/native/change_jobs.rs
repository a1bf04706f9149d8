//! Hastens, skips or redrives single jobs of a queue.

use super::wire::message;
use super::{Api, Request};
use crate::declare::enumeration;
use crate::{Offset, PartitionIndex, TimestampMs, TopicId};

enumeration! {
    /// The change of one job.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum JobAction as u8 {
        /// Makes a delayed job ready.
        1 => Retry,
        /// Finishes the job as if a worker had rejected it.
        2 => Skip,
        /// Finishes the job without a dead letter.
        3 => Discard,
        /// Makes the finished job of a dead letter ready again.
        4 => Redrive,
    }
}

enumeration! {
    /// The result of the change of one job. Only `Changed` has changed the job.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum JobOutcome as u8 {
        /// The change is stored.
        1 => Changed,
        /// The job is finished already.
        2 => Finished,
        /// The job of a retry is not delayed.
        3 => Ready,
        /// A worker has the job.
        4 => Locked,
        /// The job waits for an earlier job of its key.
        5 => Waiting,
        /// The job is dead, and its letter is not written yet.
        6 => Dead,
        /// The job of a redrive is not finished, so it runs anyway.
        7 => Unfinished,
        /// An earlier redrive has dealt with the letter.
        8 => Repeated,
        /// The log has no record for workers at the offset.
        9 => Gone,
        /// The record at the offset is not the job of the letter.
        10 => Differs,
        /// The queue has no room for further unfinished jobs of the partition.
        11 => Full,
        /// The queue no longer knows whether the letter was redriven, for example after a reset.
        12 => Forgotten,
    }
}

message! {
    /// Hastens, skips or redrives jobs of a queue in one partition. Send it to the leader.
    /// Repeating it does no harm. Needs the right `read` on the group and on the topic.
    ///
    /// The queue remembers the letters whose redrives ended as `Changed`, `Gone` or `Differs`, in
    /// up to 560 ranges of offsets for each partition. It joins ranges that touch, so set
    /// `covers_from` as low as is true.
    ///
    /// The `checksum` is the CRC-64/NVME of the key and the value, each after its length as an
    /// `i64`, or after -1 if it is null.
    pub struct ChangeJobsRequest {
        /// The queue.
        pub group: String,
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// At most 1,000 changes, which are applied in this order.
        pub changes: Vec<ChangedJob>,
    }

    /// One job, and its change.
    #[derive(Copy)]
    pub struct ChangedJob {
        /// The offset of its record. With -1, a redrive only returns `Repeated` or `Forgotten`.
        pub offset: Offset,
        /// The change.
        pub action: JobAction,
        /// Whether a skip or a discard also takes a locked job from its worker, and whether a
        /// redrive also runs the job of a forgotten letter.
        pub is_forced: bool,
        /// The dead letter, which a redrive needs, and no other change may have.
        pub letter: Option<RedrivenLetter>,
    }

    /// The dead letter of a redriven job.
    #[derive(Copy)]
    pub struct RedrivenLetter {
        /// The dead-letter topic.
        pub topic: TopicId,
        /// Its partition in the dead-letter topic.
        pub partition: PartitionIndex,
        /// Its offset there.
        pub offset: Offset,
        /// No other letter from this offset up to `offset` needs a redrive in the job's partition.
        pub covers_from: Offset,
        /// Its timestamp.
        pub time: TimestampMs,
        /// The attempts that it names in `__dlq.errors.delivery.count`.
        pub attempts: u16,
        /// The checksum of the key and the value that it has copied; absent without a copy.
        pub checksum: Option<u64>,
    }

    /// The results, which are as durable as a committed offset.
    pub struct ChangeJobsResponse {
        /// The results, in the order of the changes. Only `Changed` means that the job has changed.
        pub outcomes: Vec<JobOutcome>,
    }
}

/// The checksum by which a redrive compares a record with its dead letter: the CRC-64/NVME of key
/// and value, each after its length as an `i64`, or after -1 if it is null.
pub fn job_checksum(key: Option<&[u8]>, value: Option<&[u8]>) -> u64 {
    let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc64Nvme);
    for part in [key, value] {
        let length = part.map_or(-1, |bytes| i64::try_from(bytes.len()).unwrap_or(i64::MAX));
        digest.update(&length.to_be_bytes());
        digest.update(part.unwrap_or_default());
    }
    digest.finalize()
}

impl Request for ChangeJobsRequest {
    const API: Api = Api::ChangeJobs;
    type Response = ChangeJobsResponse;
}
