//! Lists the jobs of a queue on which an operator may have to act.
//!
//! Asks the leader of each partition (`JobPartition`), merges their lists by `rank`, and then reads
//! the keys of the remaining jobs from the log, because leaders report only offsets.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::{JobQuery, JobState, UnfinishedJob};
use thalweg_client::{Client, TimestampMs};
use tokio::time::Instant;

use super::keys::{JobKey, read_keys};
use super::partitions::{IN_FLIGHT_MAX, JobPartition, JobPartitions, ask_leaders, failure_of};
use super::position::JobPosition;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::values::{self, count};

pub(super) const LISTED_DEFAULT: usize = 100;
pub(super) const LISTED_MAX: usize = 10_000;

/// The time for the answers of all leaders, and again for all keys.
const STEP_MAX: Duration = Duration::from_secs(30);

const YEAR: Duration = Duration::from_hours(8_766);

/// The end of the year 9999. A later time of delivery was hardly meant in milliseconds.
const PLAUSIBLE_MS_MAX: i64 = 253_402_300_800_000;

/// The state of an unfinished job.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, clap::ValueEnum,
)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum JobStateName {
    /// A worker can get the job; it is listed only if it is redriven or blocks other jobs
    Ready,
    /// A worker has the job
    Locked,
    /// The job waits for its back-off or its time of delivery
    Delayed,
    /// The job waits for another job of its key, and one of both is redriven
    Waiting,
    /// The dead letter of the job is not written yet
    Dead,
}

impl JobStateName {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Locked => "locked",
            Self::Delayed => "delayed",
            Self::Waiting => "waiting",
            Self::Dead => "dead",
        }
    }

    const fn of(state: JobState) -> Self {
        match state {
            JobState::Ready => Self::Ready,
            JobState::Locked => Self::Locked,
            JobState::Delayed => Self::Delayed,
            JobState::Dead => Self::Dead,
            _ => Self::Waiting,
        }
    }

    const fn state(self) -> JobState {
        match self {
            Self::Ready => JobState::Ready,
            Self::Locked => JobState::Locked,
            Self::Delayed => JobState::Delayed,
            Self::Waiting => JobState::Waiting,
            Self::Dead => JobState::Dead,
        }
    }
}

/// The jobs to list.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct JobFilter {
    /// Only the jobs in this topic.
    pub topic: Option<String>,
    /// Only the jobs in this partition.
    pub partition: Option<i32>,
    /// Only the jobs in this state.
    pub state: Option<JobStateName>,
    /// Only the jobs behind which other jobs wait.
    #[serde(default)]
    pub blocking: bool,
    /// Only the jobs with this key, and those whose key cannot be read.
    pub key: Option<String>,
    /// The most jobs to list; by default 100.
    #[schemars(range(min = 1, max = 10_000))]
    pub limit: Option<usize>,
}

/// The locked, delayed, dead, redriven and blocking jobs of a queue.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct JobListing {
    pub group: String,
    pub paused: bool,
    /// The jobs that block the most other jobs come first. The others follow by their time.
    pub jobs: Vec<ListedJob>,
    /// The number of further jobs that match, or whose keys were not compared.
    pub more: u64,
    /// The number of offsets at the ends of the logs at which the queue has not looked yet.
    pub unscanned: u64,
    /// The number of topics that the user may not describe.
    pub hidden_topics: u32,
    /// The partitions whose jobs are missing, with the cause.
    pub gap: Option<String>,
    /// Sentences for people about what else is left out, and about implausible times.
    pub notes: Vec<String>,
}

/// An unfinished job.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedJob {
    /// The position as a retry or a skip takes it, such as `mails:0/17`.
    pub job: String,
    #[serde(flatten)]
    pub position: JobPosition,
    #[serde(flatten)]
    pub key: JobKey,
    pub state: JobStateName,
    /// The number of its deliveries so far.
    pub attempts: u16,
    /// The time at which a delayed job is due, in milliseconds since 1970.
    pub due_at: Option<i64>,
    /// The time at which the lock of a locked job expires, in milliseconds since 1970.
    pub locked_until: Option<i64>,
    /// The number of later jobs of its key that wait for it.
    pub blocked: u64,
    /// Whether further jobs may wait for it, which the leader has not counted.
    pub may_block_more: bool,
    /// Whether it runs again after its dead letter.
    pub redriven: bool,
    /// The error of its last attempt, until the next attempt. Null if the worker has given none, or
    /// if the leader does not remember it.
    pub last_error: Option<String>,
}

/// Fails if no partition answers. If only some partitions do not answer, [`JobListing::check`]
/// fails.
pub fn list_jobs<'a>(
    client: &'a Client,
    group: &'a str,
    filter: &'a JobFilter,
) -> BoxFuture<'a, Result<JobListing, Failure>> {
    Box::pin(async move {
        let limit = checked_limit(filter.limit)?;
        let sources = JobPartitions::find(&client.admin(), group).await?;
        // Without key order the leaders know no keys, so many jobs may have to be read for one
        // match.
        let candidates_max = if filter.key.is_some() { LISTED_MAX } else { limit };
        let (mut listing, candidates) = ask(client, &sources, filter, candidates_max).await?;
        listing.jobs = with_keys(client, candidates).await;
        if let Some(key) = &filter.key {
            listing.jobs.retain(|job| job.key.equals(key) != Some(false));
        }
        listing.more += listing.jobs.len().saturating_sub(limit) as u64;
        listing.jobs.truncate(limit);
        listing.notes = listing.find_notes(filter);
        listing.notes.extend(sources.hidden_note());
        Ok(listing)
    })
}

pub(super) fn checked_limit(limit: Option<usize>) -> Result<usize, Failure> {
    match limit.unwrap_or(LISTED_DEFAULT) {
        limit @ 1..=LISTED_MAX => Ok(limit),
        limit => Err(Failure::usage(format!(
            "the limit is {limit}; expected 1 to {}",
            values::grouped(LISTED_MAX)
        ))),
    }
}

#[derive(Debug)]
struct Candidate {
    source: JobPartition,
    job: UnfinishedJob,
    error: Option<String>,
}

/// Returns a listing that lacks its jobs and its notes, and the first jobs of all partitions.
async fn ask(
    client: &Client,
    sources: &JobPartitions,
    filter: &JobFilter,
    jobs_max: usize,
) -> Result<(JobListing, Vec<Candidate>), Failure> {
    let admin = client.admin();
    let selected = sources.select(filter.topic.as_deref(), filter.partition)?;
    let asked = selected.len();
    let mut listing = JobListing::empty(sources);
    let mut candidates: Vec<Candidate> = Vec::new();
    let mut failed = BTreeMap::new();
    let query = filter.query(jobs_max);
    let deadline = Instant::now() + STEP_MAX;
    let mut answers = ask_leaders(&admin, &sources.group, selected, &query, deadline);
    while let Some((source, answer)) = answers.next().await {
        match answer {
            Ok(mut list) => {
                listing.paused |= list.is_paused;
                listing.more += u64::from(list.matches);
                listing.unscanned += list.unscanned;
                for job in list.jobs {
                    let error = list.errors.remove(&job.offset);
                    candidates.push(Candidate { source: source.clone(), job, error });
                }
                candidates.sort_by(|a, b| rank(a).cmp(&rank(b)));
                candidates.truncate(jobs_max);
            }
            Err(failure) => drop(failed.insert(source, failure)),
        }
    }
    listing.more = listing.more.saturating_sub(candidates.len() as u64);
    let has_answers = failed.len() < asked;
    if let Some(failure) = failure_of(failed) {
        let failure = failure.map_text(|text| format!("cannot list the jobs in {text}"));
        if !has_answers {
            return Err(failure);
        }
        listing.gap = Some(failure.into_text());
    }
    Ok((listing, candidates))
}

fn rank(Candidate { source, job, .. }: &Candidate) -> impl Ord {
    (Reverse(job.blocked), job.time.is_none(), job.time, source, job.offset)
}

async fn with_keys(client: &Client, candidates: Vec<Candidate>) -> Vec<ListedJob> {
    let mut offsets = BTreeMap::<JobPartition, Vec<_>>::new();
    for Candidate { source, job, .. } in &candidates {
        offsets.entry(source.clone()).or_default().push(job.offset);
    }
    let deadline = Instant::now() + STEP_MAX;
    let read = |(source, offsets): (JobPartition, Vec<_>)| async move {
        let keys = read_keys(client, &source, offsets.into_iter().collect(), deadline).await;
        (source, keys)
    };
    let reads = stream::iter(offsets).map(read).buffer_unordered(IN_FLIGHT_MAX).boxed();
    let mut keys: BTreeMap<_, _> = reads.collect().await;
    let listed = |candidate: Candidate| {
        let key =
            keys.get_mut(&candidate.source).and_then(|keys| keys.remove(&candidate.job.offset));
        ListedJob::new(candidate, key.unwrap_or_default())
    };
    candidates.into_iter().map(listed).collect()
}

impl JobFilter {
    fn query(&self, jobs_max: usize) -> JobQuery {
        let mut query = JobQuery::new(u32::try_from(jobs_max).unwrap_or(u32::MAX));
        if let Some(state) = self.state {
            query = query.state(state.state());
        }
        if self.blocking {
            query = query.only_blocking();
        }
        if let Some(key) = &self.key {
            query = query.key(key.clone());
        }
        query
    }
}

impl JobListing {
    fn empty(sources: &JobPartitions) -> Self {
        Self {
            group: sources.group.clone(),
            paused: sources.is_paused,
            jobs: Vec::new(),
            more: 0,
            unscanned: 0,
            hidden_topics: sources.hidden_topics,
            gap: None,
            notes: Vec::new(),
        }
    }

    /// Fails if partitions are missing, so that programs do not take the list for complete.
    pub fn check(&self) -> Result<(), Failure> {
        self.gap.as_ref().map_or(Ok(()), |gap| Err(Failure::new(FailureKind::Unavailable, gap)))
    }

    fn find_notes(&self, filter: &JobFilter) -> Vec<String> {
        let mut notes = Vec::new();
        if self.more > 0 {
            let jobs = count(self.more, "further job");
            let caveat = if filter.key.is_some() { " that may have this key" } else { "" };
            notes.push(format!("this leaves out {jobs}{caveat}; raise the limit, or add a filter"));
        }
        if self.unscanned > 0 {
            let offsets = count(self.unscanned, "offset");
            notes.push(format!(
                "the queue has not looked at the last {offsets} yet, where further jobs may be delayed or blocked"
            ));
        }
        if let Some(job) = self.jobs.iter().find(|job| job.due_at > Some(PLAUSIBLE_MS_MAX)) {
            notes.push(format!(
                "job {} is due after the year 9999; the header thalweg.deliver.at takes milliseconds since 1970",
                job.job
            ));
        }
        notes
    }
}

impl ListedJob {
    fn new(Candidate { source, job, error }: Candidate, key: JobKey) -> Self {
        let JobPartition { topic, partition } = source;
        let position = JobPosition { topic, partition, offset: job.offset.get() };
        let time_in = |state| job.time.filter(|_| job.state == state).map(TimestampMs::get);
        Self {
            job: position.to_string(),
            position,
            key,
            state: JobStateName::of(job.state),
            attempts: job.attempts,
            due_at: time_in(JobState::Delayed),
            locked_until: time_in(JobState::Locked),
            blocked: job.blocked,
            may_block_more: job.may_block_more,
            redriven: job.is_redriven,
            last_error: error,
        }
    }

    /// The due time or the end of the lock, such as `due in 15 min`; empty for a job without a
    /// time.
    pub fn timing(&self, now: TimestampMs) -> String {
        match (self.due_at, self.locked_until) {
            (Some(time), _) => format!("due {}", time_until(time, now)),
            (None, Some(time)) => format!("lock ends {}", time_until(time, now)),
            (None, None) => String::new(),
        }
    }

    /// The number of blocked jobs, such as `1,200+` if there may be more.
    pub fn blocked_text(&self) -> String {
        format!("{}{}", values::grouped(self.blocked), if self.may_block_more { "+" } else { "" })
    }
}

fn time_until(time: i64, now: TimestampMs) -> String {
    let left = Duration::from_millis(u64::try_from(time.saturating_sub(now.get())).unwrap_or(0));
    match left.as_secs() / YEAR.as_secs() {
        _ if left.is_zero() => "now".to_owned(),
        0 | 1 => format!("in {}", values::age(left)),
        years => format!("in {}", count(years, "year")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_in_wrong_units_are_printed_in_years() {
        let now = 1_800_000_000_000;
        for (time, text) in [
            (now / 1_000, "now"),
            (now + 900_000, "in 15 min"),
            (now * 1_000, "in 56,981 years"),
            (i64::MAX, "in 292,270,966 years"),
        ] {
            assert_eq!(time_until(time, TimestampMs::new(now)), text);
        }
    }
}
