//! The one request of workers, *acknowledge and acquire*, and its response, independent of the wire
//! protocol.
//!
//! The commands of operators are variants of `Acknowledgement`, and use the same request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::native::{
    AcquiredRange, ApiError, ChangedJob, JobOutcome, JobState, ListJobsResponse, Verdict,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

/// The member id of a Kafka client, to which its locks belong.
pub type QueueMemberId = Arc<str>;

/// The driver's number for a request. Later requests have higher numbers, and are served later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

#[derive(Clone, Debug)]
pub struct Request {
    /// `None` for our own workers, whose locks belong to the holder of their receipt.
    pub member: Option<QueueMemberId>,
    /// Applied first. Each succeeds or fails as a whole.
    pub acknowledgements: Vec<(TopicPartition, Acknowledgement)>,
    pub fetch: Option<Fetch>,
    /// Whether the member's session ends, which returns its remaining locks.
    pub closes: bool,
    /// The time after which the response no longer waits for saves.
    pub timeout: Duration,
}

#[derive(Clone, Debug)]
pub struct Fetch {
    pub partitions: Vec<TopicPartition>,
    /// At least 1. A member may get fewer, because of its window.
    pub records_max: usize,
    /// The first record may exceed it.
    pub bytes_max: usize,
    /// The time to wait for records. A fetch without it still waits briefly for opens and reads.
    pub wait: Duration,
    /// Whether the fetch locks and returns records. Otherwise it only reports that it could acquire
    /// a record.
    pub acquires: bool,
    /// Whether a topic that is new to the queue becomes one of its topics. Otherwise its partitions
    /// fail.
    pub may_add_topics: bool,
    /// Whether other jobs may run in the worker's process, so that it gets no record that is
    /// suspected of a crash.
    pub shares_process: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Acknowledgement {
    Receipt(Receipt, JobDecision),
    /// Records that the request's member has locked. The ranges must ascend.
    Ranges(Vec<OffsetRange>),
    /// The changes of one partition are applied in their order.
    Change(ChangedJob),
    List(JobFilter),
}

/// Selects the jobs of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobFilter {
    pub state: Option<JobState>,
    pub only_blocking: bool,
    pub key: Option<Bytes>,
    pub jobs_max: usize,
}

/// The result of an operator's command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueCommandReport {
    Change(JobOutcome),
    List(ListJobsResponse),
}

/// One delivery of a record. It stays valid at the next leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt {
    pub offset: Offset,
    pub attempt: u16,
    /// The leader epoch of the record, which tells it from a later record at the same offset.
    pub leader_epoch: LeaderEpoch,
    /// `None` if the client or the cluster of the delivery knows no generations.
    pub generation: Option<Generation>,
}

/// A random number for the state of a queue partition, from its creation, reset or import until the
/// next. Each of these steps lets the numbers of attempts repeat, so only the generation tells an
/// earlier receipt from a later receipt. A state from before metadata version 7 has the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Generation(pub u32);

impl Generation {
    /// The largest generation that the text of a receipt can hold.
    const MAX: u32 = 65_534;

    /// Never returns the default.
    pub(crate) const fn from_seed(seed: u64) -> Self {
        Self(1 + (seed >> 32) as u32 % Self::MAX)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobDecision {
    pub verdict: Verdict,
    /// Replaces the back-off after a release.
    pub delay: Option<Duration>,
    /// The worker's text for a dead letter; empty if it has none.
    pub reason: String,
}

impl From<Verdict> for JobDecision {
    fn from(verdict: Verdict) -> Self {
        Self { verdict, delay: None, reason: String::new() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetRange {
    pub first: Offset,
    pub last: Offset,
    /// One verdict for all offsets, or one for each offset.
    pub verdicts: Vec<Verdict>,
}

impl OffsetRange {
    /// Each offset with its verdict. An unchecked range may have 2^63 offsets.
    pub(crate) fn each(&self) -> impl Iterator<Item = (Offset, Verdict)> {
        let offsets = (self.first.get()..=self.last.get()).map(Offset::new);
        offsets.zip(self.verdicts.iter().copied().cycle())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// The results of the acknowledgements, in their order.
    pub acknowledged: Vec<Result<(), QueueError>>,
    /// The partitions of the fetch that have records or an error.
    pub partitions: Vec<(TopicPartition, Result<Delivery, QueueError>)>,
    /// The remaining time of the acquired and the renewed locks; without any, the duration of a new
    /// lock.
    pub lock: Duration,
    /// Whether a fetch that does not acquire has found a record.
    pub is_ready: bool,
    /// Whether a record waits for a worker that runs nothing else.
    pub needs_idle_worker: bool,
    /// The results of the commands, in their order. They count only if all of `acknowledged` has
    /// succeeded.
    pub reports: Vec<QueueCommandReport>,
}

/// The acquired records of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// Batches with exactly these records.
    pub records: Bytes,
    pub acquired: Vec<AcquiredRange>,
    pub generation: Generation,
}

/// Why an acknowledgement or a partition has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueueError {
    #[error(
        "the record at offset {offset} is not locked for this worker: its lock has expired, was given up, or belongs to another worker"
    )]
    LockLost { offset: Offset },
    #[error(
        "the receipt for offset {offset} is from before a reset of the queue, or from another queue; drop it, and receive the next job"
    )]
    OtherGeneration { offset: Offset },
    #[error(
        "the record at offset {offset} is finished, and the queue no longer knows whether it was accepted or has died; `thalweg queue letters` lists the dead jobs"
    )]
    ForgottenEnd { offset: Offset },
    #[error("the acknowledgement may or may not be stored; repeat it")]
    Unconfirmed,
    #[error("the ranges must ascend without overlaps, and have one type or a type for each offset")]
    InvalidRanges,
    #[error("the queue forbids renewals by share.renew.acknowledge.enable")]
    RenewalForbidden,
    /// The partition cannot be read here.
    #[error(transparent)]
    Log(ApiError),
}

impl QueueError {
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::LockLost { .. } | Self::OtherGeneration { .. } | Self::ForgottenEnd { .. } => {
                ErrorCode::LockLost
            }
            Self::Unconfirmed => ErrorCode::OutcomeUnknown,
            Self::InvalidRanges | Self::RenewalForbidden => ErrorCode::InvalidRequest,
            Self::Log(error) => error.code,
        }
    }
}
