//! Lists the jobs of a queue that an operator may have to act on.

use bytes::Bytes;

use super::wire::message;
use super::{Api, Request};
use crate::declare::enumeration;
use crate::{Offset, PartitionIndex, TimestampMs, TopicId};

enumeration! {
    /// The state of an unfinished job.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    #[non_exhaustive]
    pub enum JobState as u8 {
        /// A worker can get the job, unless a limit holds up the queue.
        1 => Ready,
        /// A worker has the job.
        2 => Locked,
        /// The job waits for its back-off or its time of delivery.
        3 => Delayed,
        /// The job waits for a redriven job of its key, or is redriven and waits for its turn.
        4 => Waiting,
        /// The dead letter of the job is not written yet.
        5 => Dead,
    }
}

message! {
    /// Lists the jobs of a queue in one partition that are locked, delayed, dead or redriven, or
    /// that block other jobs. Send it to the leader.
    ///
    /// Unless `jobs_max` is 0, the leader first looks ahead in the log for up to 2 s. Needs the
    /// right `describe` on the group, and `read` on the topic.
    pub struct ListJobsRequest {
        /// The queue.
        pub group: String,
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// Only the jobs in this state.
        pub state: Option<JobState>,
        /// Only the jobs behind which other jobs wait.
        pub only_blocking: bool,
        /// Leaves out the jobs with other keys. The leader knows keys only with key order.
        pub key: Option<Bytes>,
        /// The most jobs to return.
        pub jobs_max: u32,
    }

    /// The jobs. The list is empty in a mirror, and in a partition without a start offset.
    pub struct ListJobsResponse {
        /// Whether this leader has paused the deliveries.
        pub is_paused: bool,
        /// The number of matching jobs, including those beyond `jobs_max`.
        pub matches: u32,
        /// The number of offsets at the end of the log at which the queue has not looked yet.
        pub unscanned: u64,
        /// The jobs that block the most other jobs come first. The others follow by their time.
        pub jobs: Vec<ListedJob>,
        /// The errors of those jobs whose last attempt has failed. A leader remembers up to 256
        /// errors in a partition, and none from before its election.
        pub errors: Vec<JobError> where version >= 1,
    }

    /// The error with which the last attempt of a job has ended.
    pub struct JobError {
        /// The offset of the job's record.
        pub offset: Offset,
        /// Up to 200 bytes of the worker's reason, or the broker's reason.
        pub message: String,
    }

    /// One unfinished job.
    pub struct ListedJob {
        /// The offset of its record.
        pub offset: Offset,
        /// Its state.
        pub state: JobState,
        /// The number of its deliveries so far.
        pub attempts: u16,
        /// The time at which a delayed job is due, or at which a lock expires; otherwise -1.
        pub time: TimestampMs,
        /// The number of later jobs of its key that wait for it.
        pub blocked: u64,
        /// Whether further jobs may wait for it, which the leader has not counted.
        pub may_block_more: bool,
        /// Whether it runs again after its dead letter.
        pub is_redriven: bool,
    }
}

impl Request for ListJobsRequest {
    const API: Api = Api::ListJobs;
    type Response = ListJobsResponse;
}
