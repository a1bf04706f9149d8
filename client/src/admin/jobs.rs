//! The single jobs of a queue: lists, retries, skips and redrives.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::native::{
    ApiError, ChangeJobsRequest, ChangeJobsResponse, ChangedJob, JobAction, ListJobsRequest,
    ListedJob, RedrivenLetter, job_checksum,
};
use thalweg_protocol::{ErrorCode, Offset, PartitionIndex, TimestampMs, TopicId};

use super::job_states::{JobOutcome, JobState};
use super::{Admin, name};
use crate::error::AdminError;
use crate::metadata::CachedTopic;
use crate::pool::Lane;
use crate::router::Route;

/// The time for which a healthy leader may read its log for one of these requests.
const READING_MAX: Duration = Duration::from_secs(10);

/// Selects the jobs of [`Admin::list_jobs`].
#[derive(Clone, Debug)]
#[must_use = "`Admin::list_jobs` lists the jobs"]
pub struct JobQuery {
    state: Option<JobState>,
    only_blocking: bool,
    key: Option<Bytes>,
    jobs_max: u32,
}

impl JobQuery {
    /// Up to `jobs_max` jobs that are locked, delayed, dead or redriven, or that block other jobs.
    pub const fn new(jobs_max: u32) -> Self {
        Self { state: None, only_blocking: false, key: None, jobs_max }
    }

    /// Selects only the jobs in this state.
    pub const fn state(mut self, state: JobState) -> Self {
        self.state = Some(state);
        self
    }

    /// Selects only the jobs behind which other jobs wait.
    pub const fn only_blocking(mut self) -> Self {
        self.only_blocking = true;
        self
    }

    /// Leaves out the jobs that are known to have other keys. A queue knows keys only with key
    /// order.
    pub fn key(mut self, key: impl Into<Bytes>) -> Self {
        self.key = Some(key.into());
        self
    }
}

/// The jobs of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobList {
    /// Whether the partition's leader has paused the deliveries.
    pub is_paused: bool,
    /// The number of matching jobs, including those beyond the limit of the query.
    pub matches: u32,
    /// The number of offsets at the end of the log at which the queue has not looked yet.
    pub unscanned: u64,
    /// The jobs that block the most other jobs come first. The others follow by their time.
    pub jobs: Vec<UnfinishedJob>,
    /// The errors of those jobs whose last attempt has failed, by offset. A leader remembers a
    /// limited number of errors, and none from before its election.
    pub errors: BTreeMap<Offset, String>,
}

/// One job in a [`JobList`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnfinishedJob {
    /// The offset of its record.
    pub offset: Offset,
    /// Its state.
    pub state: JobState,
    /// The number of its deliveries so far.
    pub attempts: u16,
    /// The time at which a delayed job is due, or at which a lock expires.
    pub time: Option<TimestampMs>,
    /// The number of later jobs of its key that wait for it.
    pub blocked: u64,
    /// Whether further jobs may wait for it, which the leader has not counted.
    pub may_block_more: bool,
    /// Whether it runs again after its dead letter.
    pub is_redriven: bool,
}

/// The change of one job, for [`Admin::change_jobs`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "`Admin::change_jobs` changes the job"]
pub struct JobChange(ChangedJob);

impl JobChange {
    const fn new(offset: Offset, action: JobAction) -> Self {
        Self(ChangedJob { offset, action, is_forced: false, letter: None })
    }

    /// Makes a delayed job ready.
    pub const fn retry(offset: Offset) -> Self {
        Self::new(offset, JobAction::Retry)
    }

    /// Finishes a job without running it, with a dead letter if the queue has a dead-letter topic.
    pub const fn skip(offset: Offset) -> Self {
        Self::new(offset, JobAction::Skip)
    }

    /// Finishes a job without running it, and without a dead letter.
    pub const fn discard(offset: Offset) -> Self {
        Self::new(offset, JobAction::Discard)
    }

    /// Makes the job of a dead letter ready again, as the next job of its key, with further
    /// attempts. With `Offset::NONE`, changes nothing: the outcome is `Repeated` if the queue
    /// remembers a redrive of the letter, and otherwise `Forgotten`.
    pub const fn redrive(offset: Offset, letter: LetterRef) -> Self {
        let mut change = Self::new(offset, JobAction::Redrive);
        change.0.letter = Some(letter.0);
        change
    }

    /// Lets a skip or a discard take a locked job from its worker, which may still be running it.
    /// Lets a redrive run the job of a [forgotten](JobOutcome::Forgotten) letter.
    pub const fn force(mut self) -> Self {
        self.0.is_forced = true;
        self
    }
}

/// Names the dead letter of a redrive. The queue remembers the letter, so that a repeated redrive
/// does not run its job again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "`JobChange::redrive` takes the letter"]
pub struct LetterRef(RedrivenLetter);

impl LetterRef {
    /// The letter with this position in the dead-letter topic, this timestamp, and this
    /// `__dlq.errors.delivery.count`.
    pub const fn new(
        topic: TopicId,
        partition: PartitionIndex,
        offset: Offset,
        time: TimestampMs,
        attempts: u16,
    ) -> Self {
        Self(RedrivenLetter {
            topic,
            partition,
            offset,
            covers_from: offset,
            time,
            attempts,
            checksum: None,
        })
    }

    /// Gives the key and the value that the letter has copied. The redrive then fails if the record
    /// has others.
    pub fn copy(mut self, key: Option<&[u8]>, value: Option<&[u8]>) -> Self {
        self.0.checksum = Some(job_checksum(key, value));
        self
    }

    /// Promises that no other letter from `offset` up to this letter needs a redrive in the job's
    /// partition. The queue remembers only a limited number of ranges of letters, and joins the
    /// ranges that touch.
    pub fn covers_from(mut self, offset: Offset) -> Self {
        self.0.covers_from = offset.min(self.0.offset);
        self
    }
}

/// The single jobs of queues.
impl Admin {
    /// Lists unfinished jobs of a queue in one partition.
    pub async fn list_jobs(
        &self,
        group: &str,
        topic: &str,
        partition: PartitionIndex,
        query: JobQuery,
    ) -> Result<JobList, AdminError> {
        let operation = format!("list the jobs of queue {group} in {topic}:{partition}");
        let JobQuery { state, only_blocking, key, jobs_max } = query;
        let request = |topic: &CachedTopic, _| ListJobsRequest {
            group: group.to_owned(),
            topic: topic.id,
            partition,
            state: state.map(JobState::to_wire),
            only_blocking,
            key: key.clone(),
            jobs_max,
        };
        let route = Route { lane: Lane::Fetch, wait_max: READING_MAX };
        let topic = name(topic)?;
        let list =
            self.router.ask_leader_over(route, &operation, &topic, partition, request, Ok).await?;
        Ok(JobList {
            is_paused: list.is_paused,
            matches: list.matches,
            unscanned: list.unscanned,
            jobs: list.jobs.iter().filter_map(UnfinishedJob::of).collect(),
            errors: list.errors.into_iter().map(|error| (error.offset, error.message)).collect(),
        })
    }

    /// Changes up to 1,000 jobs of a queue in one partition, in their order. After an error some
    /// changes may be stored; repeating them does no harm.
    pub async fn change_jobs(
        &self,
        group: &str,
        topic: &str,
        partition: PartitionIndex,
        changes: impl IntoIterator<Item = JobChange>,
    ) -> Result<Vec<JobOutcome>, AdminError> {
        let operation = format!("change jobs of queue {group} in {topic}:{partition}");
        let changes: Vec<_> = changes.into_iter().map(|change| change.0).collect();
        let request = |topic: &CachedTopic, _| ChangeJobsRequest {
            group: group.to_owned(),
            topic: topic.id,
            partition,
            changes: changes.clone(),
        };
        let judge = |ChangeJobsResponse { outcomes }| {
            let outcomes: Vec<_> = outcomes.into_iter().filter_map(JobOutcome::of).collect();
            if outcomes.len() != changes.len() {
                return Err(ApiError::new(ErrorCode::Internal, "the response lacks results"));
            }
            Ok(outcomes)
        };
        let route = Route { lane: Lane::Fetch, wait_max: READING_MAX };
        let topic = name(topic)?;
        self.router.ask_leader_over(route, &operation, &topic, partition, request, judge).await
    }
}

impl UnfinishedJob {
    fn of(job: &ListedJob) -> Option<Self> {
        let ListedJob { offset, state, attempts, time, blocked, may_block_more, is_redriven } =
            *job;
        let time = (time != TimestampMs::NONE).then_some(time);
        let state = JobState::of(state)?;
        Some(Self { offset, state, attempts, time, blocked, may_block_more, is_redriven })
    }
}
