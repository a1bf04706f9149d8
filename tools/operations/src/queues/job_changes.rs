//! Retries and skips single jobs, and explains each outcome.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::{JobChange, JobOutcome};
use thalweg_client::{Admin, Client, Offset};

use super::letters::find_letter_topic;
use super::listing::{JobFilter, JobStateName, LISTED_MAX, list_jobs};
use super::partitions::{IN_FLIGHT_MAX, JobPartition, JobPartitions};
use super::position::JobPosition;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::remedy::{SKIP_LOCKED, SKIP_WITHOUT_LETTER};
use crate::values;
use crate::wording::Wording;

/// The most jobs that one request to a leader changes.
const CHOSEN_MAX: usize = 1_000;

/// Jobs, named either by their positions or by a key.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JobChoice {
    /// Positions such as `mails:0/17`. The topic may be left out if `topic` names it, or if the
    /// queue has only one.
    #[serde(default)]
    pub jobs: Vec<String>,
    /// Instead of positions: the key whose locked, delayed or blocking job is meant.
    pub key: Option<String>,
    /// The topic of the key, or of positions without a topic.
    pub topic: Option<String>,
}

/// Jobs to finish without running them.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SkipRequest {
    /// Drop the jobs without dead letters. A queue without a dead-letter topic skips jobs only with
    /// this.
    #[serde(default)]
    pub no_dead_letter: bool,
    /// Also take a locked job from its worker, which may still be running it.
    #[serde(default)]
    pub force: bool,
    #[serde(flatten)]
    pub choice: JobChoice,
}

/// The results of a retry or a skip. Each job succeeds or fails on its own.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ChangedJobs {
    pub group: String,
    /// Whether every job is as requested.
    pub fulfilled: bool,
    pub jobs: Vec<ChangedJob>,
    /// Sentences for people.
    pub notes: Vec<String>,
}

/// The result for one job.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ChangedJob {
    /// The position, such as `mails:0/17`.
    pub job: String,
    #[serde(flatten)]
    pub position: JobPosition,
    /// `changed`; or, without a change, `ready`, `locked`, `waiting`, `dead`, `finished`, `gone` or
    /// `full`; or `failed`, after which the change may be stored or not.
    pub outcome: &'static str,
    /// Whether the job is as requested, also without a change.
    pub fulfilled: bool,
    /// A sentence for people that names the job, and says what to do.
    #[schemars(with = "String")]
    pub message: Wording,
}

impl ChangedJobs {
    /// Fails unless every job is as requested.
    pub fn check(&self) -> Result<(), Failure> {
        let failed = self.jobs.iter().filter(|job| !job.fulfilled);
        let messages: Vec<_> = failed.map(|job| job.message.to_string()).collect();
        if messages.is_empty() {
            return Ok(());
        }
        Err(Failure::new(FailureKind::Conflict, messages.join("\n  ")))
    }
}

#[derive(Debug)]
enum Action {
    Retry,
    /// Without a `letter_topic`, the jobs are dropped.
    Skip {
        letter_topic: Option<String>,
        force: bool,
    },
}

/// Makes delayed jobs ready.
pub fn retry<'a>(
    client: &'a Client,
    group: &'a str,
    choice: &'a JobChoice,
) -> BoxFuture<'a, Result<ChangedJobs, Failure>> {
    Box::pin(async move {
        choice.check()?;
        let sources = JobPartitions::find(&client.admin(), group).await?;
        let mut changed = change(client, &sources, choice, &Action::Retry).await?;
        if sources.is_paused {
            changed.notes.push(format!(
                "the queue is paused, so no job runs until `thalweg queue resume {queue}`",
                queue = values::shell_word(group)
            ));
        }
        Ok(changed)
    })
}

/// Finishes jobs without running them. Drops a job only if the request says so.
pub fn skip<'a>(
    client: &'a Client,
    group: &'a str,
    request: &'a SkipRequest,
) -> BoxFuture<'a, Result<ChangedJobs, Failure>> {
    Box::pin(async move {
        request.choice.check()?;
        let admin = client.admin();
        let sources = JobPartitions::find(&admin, group).await?;
        let letter_topic =
            if request.no_dead_letter { None } else { find_letter_topic(&admin, group).await? };
        if letter_topic.is_none() && !request.no_dead_letter {
            let text = SKIP_WITHOUT_LETTER.after(&format!(
                "nothing was skipped: queue {group} has no dead-letter topic, so a \
                 skipped job would be dropped for good;"
            ));
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        let action = Action::Skip { letter_topic, force: request.force };
        change(client, &sources, &request.choice, &action).await
    })
}

async fn change(
    client: &Client,
    sources: &JobPartitions,
    choice: &JobChoice,
    action: &Action,
) -> Result<ChangedJobs, Failure> {
    let mut offsets = BTreeMap::<JobPartition, Vec<i64>>::new();
    for JobPosition { topic, partition, offset } in choice.resolve(client, sources).await? {
        offsets.entry(JobPartition { topic, partition }).or_default().push(offset);
    }
    for source in offsets.keys() {
        sources.select(Some(&source.topic), Some(source.partition))?;
    }
    let admin = &client.admin();
    let send = |(source, offsets): (JobPartition, Vec<i64>)| async move {
        let outcomes = action.send(admin, &sources.group, &source, &offsets).await;
        (source, offsets, outcomes)
    };
    let mut answers: Vec<_> =
        stream::iter(offsets).map(send).buffered(IN_FLIGHT_MAX).boxed().collect().await;
    if answers.iter().all(|(_, _, outcomes)| outcomes.is_err())
        && let Some((_, _, Err(failure))) = answers.pop()
    {
        return Err(failure);
    }
    let mut jobs = Vec::new();
    for (JobPartition { topic, partition }, offsets, outcomes) in answers {
        let position = |offset| JobPosition { topic: topic.clone(), partition, offset };
        let positions = offsets.into_iter().map(position);
        match outcomes.map_err(Failure::into_wording) {
            Ok(outcomes) => jobs.extend(
                positions
                    .zip(outcomes)
                    .map(|(job, outcome)| action.explain(&sources.group, job, outcome)),
            ),
            Err(cause) => jobs.extend(positions.map(|job| {
                ChangedJob::new(
                    job,
                    "failed",
                    false,
                    cause.clone().after("may be changed or not: "),
                )
            })),
        }
    }
    let fulfilled = jobs.iter().all(|job| job.fulfilled);
    let means_all_topics = choice.key.is_some() && choice.topic.is_none();
    let notes = sources.hidden_note().filter(|_| means_all_topics).into_iter().collect();
    Ok(ChangedJobs { group: sources.group.clone(), fulfilled, jobs, notes })
}

impl JobChoice {
    fn check(&self) -> Result<(), Failure> {
        if self.jobs.is_empty() == self.key.is_none() {
            return Err(Failure::usage("name either jobs, such as mails:0/17, or a key"));
        }
        if self.jobs.len() > CHOSEN_MAX {
            let most = values::grouped(CHOSEN_MAX);
            return Err(Failure::usage(format!("name at most {most} jobs at a time")));
        }
        Ok(())
    }

    async fn resolve(
        &self,
        client: &Client,
        sources: &JobPartitions,
    ) -> Result<BTreeSet<JobPosition>, Failure> {
        if let Some(key) = &self.key {
            return Ok([self.first_of_key(client, &sources.group, key).await?].into());
        }
        let topic = self.topic.as_deref().or_else(|| sources.only_topic());
        self.jobs.iter().map(|job| JobPosition::parse(job, topic).map_err(Failure::usage)).collect()
    }

    /// The job of this key that waits for no other job. Fails unless exactly one job can be meant:
    /// a key may have jobs in several topics or partitions, and without key order many jobs.
    async fn first_of_key(
        &self,
        client: &Client,
        group: &str,
        key: &str,
    ) -> Result<JobPosition, Failure> {
        let filter = JobFilter {
            topic: self.topic.clone(),
            key: Some(key.to_owned()),
            limit: Some(LISTED_MAX),
            ..JobFilter::default()
        };
        let listing = list_jobs(client, group, &filter).await?;
        listing.check()?;
        let firsts: Vec<_> =
            listing.jobs.iter().filter(|job| job.state != JobStateName::Waiting).collect();
        let (kind, text) = match firsts.as_slice() {
            [job] if job.key.equals(key) == Some(true) && listing.more == 0 => {
                return Ok(job.position.clone());
            }
            [] => (
                FailureKind::NotFound,
                format!("queue {group} has no locked, delayed or blocking job with key {key:?}"),
            ),
            jobs => {
                let names = values::names(jobs.iter().map(|job| job.job.clone()));
                let text =
                    format!("key {key:?} may mean {names}; name the job by its position instead");
                (FailureKind::Conflict, text)
            }
        };
        Err(Failure::new(kind, [vec![text], listing.notes].concat().join("\n  note: ")))
    }
}

impl Action {
    async fn send(
        &self,
        admin: &Admin,
        group: &str,
        source: &JobPartition,
        offsets: &[i64],
    ) -> Result<Vec<JobOutcome>, Failure> {
        let changes: Vec<_> = offsets.iter().map(|it| self.change(Offset::new(*it))).collect();
        Ok(admin.change_jobs(group, &source.topic, source.index(), changes).await?)
    }

    const fn change(&self, offset: Offset) -> JobChange {
        let Self::Skip { letter_topic, force } = self else { return JobChange::retry(offset) };
        let change = if letter_topic.is_some() {
            JobChange::skip(offset)
        } else {
            JobChange::discard(offset)
        };
        if *force { change.force() } else { change }
    }

    fn explain(&self, group: &str, job: JobPosition, outcome: JobOutcome) -> ChangedJob {
        let queue = values::shell_word(group);
        let command = |verb| format!("`thalweg queue {verb} {queue}`");
        let (name, fulfilled, text): (_, _, String) = match (outcome, self) {
            (JobOutcome::Changed, Self::Retry) => ("changed", true, "is ready now".into()),
            (JobOutcome::Changed, Self::Skip { letter_topic: Some(topic), .. }) => {
                ("changed", true, format!("is skipped, and its dead letter goes to topic {topic}"))
            }
            (JobOutcome::Changed, _) => {
                ("changed", true, "is skipped, and dropped without a dead letter".into())
            }
            (JobOutcome::Ready, Self::Retry) => {
                ("ready", true, "is not delayed, so the next free worker gets it".into())
            }
            (JobOutcome::Locked, Self::Retry) => ("locked", true, "is running already".into()),
            (JobOutcome::Locked, _) => {
                let text = SKIP_LOCKED.after("is running; wait for its worker, or ");
                return ChangedJob::new(job, "locked", false, text);
            }
            (JobOutcome::Finished, Self::Retry) => {
                let redrive = command("redrive");
                ("finished", false, format!("is finished; if it has died, {redrive} runs it again"))
            }
            (JobOutcome::Finished, _) => ("finished", true, "was finished already".into()),
            (JobOutcome::Waiting, _) => {
                let jobs = command("jobs");
                let text = format!("waits for an earlier job of its key, which {jobs} shows");
                ("waiting", false, text)
            }
            (JobOutcome::Dead, _) => {
                let describe = command("describe");
                let text = format!(
                    "is dead, and holds up its key until its letter is written; {describe} shows the dead-letter topic"
                );
                ("dead", false, text)
            }
            (JobOutcome::Gone, _) => {
                let jobs = command("jobs");
                ("gone", false, format!("is not in the log; {jobs} shows the positions of jobs"))
            }
            (JobOutcome::Full, _) => {
                let text = "is beyond the unfinished jobs for which its partition has room; try again when workers have finished some";
                ("full", false, text.into())
            }
            (other, _) => {
                ("failed", false, format!("is not changed: its leader reports {other:?}"))
            }
        };
        ChangedJob::new(job, name, fulfilled, text.into())
    }
}

impl ChangedJob {
    fn new(position: JobPosition, outcome: &'static str, fulfilled: bool, text: Wording) -> Self {
        let message = text.after(&format!("job {position} "));
        Self { job: position.to_string(), position, outcome, fulfilled, message }
    }
}
