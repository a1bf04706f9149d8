//! The partitions of a queue, and a question to all their leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use thalweg_client::admin::{JobList, JobQuery, QueueLimit};
use thalweg_client::{Admin, ErrorCode, PartitionIndex};
use tokio::time::{Instant, timeout_at};

use super::group::require;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::{groups, values};

/// The most requests to leaders that are in flight together.
pub(super) const IN_FLIGHT_MAX: usize = 32;

/// A partition whose records are jobs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct JobPartition {
    pub(super) topic: String,
    pub(super) partition: i32,
}

impl JobPartition {
    pub(super) const fn index(&self) -> PartitionIndex {
        PartitionIndex::new(self.partition)
    }
}

impl fmt::Display for JobPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic, self.partition)
    }
}

/// The partitions of a queue in the topics that exist, and that the user may see.
#[derive(Debug, Default)]
pub(super) struct JobPartitions {
    pub(super) group: String,
    pub(super) all: BTreeSet<JobPartition>,
    pub(super) hidden_topics: u32,
    pub(super) is_paused: bool,
    pub(super) lost_jobs: u64,
}

impl JobPartitions {
    pub(super) fn find<'a>(
        admin: &'a Admin,
        group: &'a str,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let details = require(admin, group).await?;
            let mut all = BTreeSet::new();
            for topic in details.group.offsets.iter().filter(|topic| !topic.name.is_empty()) {
                let indexes = topic.partitions.iter().map(|offset| offset.partition.get());
                all.extend(
                    indexes.map(|partition| JobPartition { topic: topic.name.clone(), partition }),
                );
            }
            let is_paused = details
                .queue
                .iter()
                .flatten()
                .any(|partition| partition.limit == Some(QueueLimit::Paused));
            Ok(Self {
                group: group.to_owned(),
                all,
                hidden_topics: details.hidden_topics,
                is_paused,
                lost_jobs: details.queue.iter().flatten().map(|it| it.lost_jobs).sum(),
            })
        })
    }

    /// The topic of a queue that has exactly one.
    pub(super) fn only_topic(&self) -> Option<&str> {
        let topic = &self.all.first()?.topic;
        (self.hidden_topics == 0 && self.all.last()?.topic == *topic).then_some(topic.as_str())
    }

    /// Fails if the queue does not have the named topic or partition.
    pub(super) fn select(
        &self,
        topic: Option<&str>,
        partition: Option<i32>,
    ) -> Result<Vec<JobPartition>, Failure> {
        let mut selected: Vec<JobPartition> = self.all.iter().cloned().collect();
        if let Some(topic) = topic {
            selected.retain(|source| source.topic == topic);
            if selected.is_empty() {
                return Err(self.lacks(ErrorCode::UnknownTopic, &format!("topic {topic:?}")));
            }
        }
        if let Some(partition) = partition {
            selected.retain(|source| source.partition == partition);
            if selected.is_empty() {
                let place = topic.map_or_default(|topic| format!(" in topic {topic}"));
                let what = format!("partition {partition}{place}");
                return Err(self.lacks(ErrorCode::UnknownPartition, &what));
            }
        }
        Ok(selected)
    }

    fn lacks(&self, code: ErrorCode, what: &str) -> Failure {
        let seen = if self.hidden_topics > 0 { " that this user may see" } else { "" };
        let text = format!("queue {} has no {what}{seen}", self.group);
        let queue = values::shell_word(&self.group);
        Failure::new(FailureKind::Refused(code), text)
            .with_hint(format!("`thalweg queue describe {queue}` shows its partitions"))
    }

    pub(super) fn hidden_note(&self) -> Option<String> {
        groups::hidden_note(self.hidden_topics, true)
    }
}

/// The answers of the leaders, as they arrive.
pub(super) fn ask_leaders<'a>(
    admin: &'a Admin,
    group: &'a str,
    sources: Vec<JobPartition>,
    query: &JobQuery,
    deadline: Instant,
) -> BoxStream<'a, (JobPartition, Result<JobList, Failure>)> {
    let query = query.clone();
    let ask = move |source: JobPartition| {
        let query = query.clone();
        async move {
            let asked = admin.list_jobs(group, &source.topic, source.index(), query);
            let answer = match timeout_at(deadline, asked).await {
                Ok(answer) => answer.map_err(Failure::from),
                Err(_) => Err(Failure::new(FailureKind::Unavailable, "no answer in time")),
            };
            (source, answer)
        }
    };
    stream::iter(sources).map(ask).buffer_unordered(IN_FLIGHT_MAX).boxed()
}

/// Names the partitions that have failed, with the cause of the first.
pub(super) fn failure_of(failed: BTreeMap<JobPartition, Failure>) -> Option<Failure> {
    let names = values::names(failed.keys().map(ToString::to_string));
    let first = failed.into_values().next()?;
    Some(first.map_text(|text| format!("{names}: {text}")))
}
