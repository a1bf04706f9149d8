//! Pauses and resumes the deliveries of a queue, and waits until every leader has the setting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::admin::JobQuery;
use thalweg_config::QUEUE_PAUSED;
use tokio::time::{Instant, sleep, timeout};

use super::partitions::{JobPartition, JobPartitions, ask_leaders, failure_of};
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::migration::{CopiedPause, mirror_source};
use crate::results::Warned;

/// An open transaction in the state of migrations must not hold up a pause for long.
const STATE_WAIT_MAX: Duration = Duration::from_secs(20);

/// The time in which all leaders must confirm the setting.
const CONFIRMATION_MAX: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A queue whose leaders have all confirmed a pause or its end.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct QueuePause {
    pub group: String,
    pub paused: bool,
}

/// After an error that names partitions, the setting is stored, and their leaders apply it as soon
/// as it reaches them.
pub fn set_paused<'a>(
    admin: &'a Admin,
    group: &'a str,
    paused: bool,
) -> BoxFuture<'a, Result<Warned<QueuePause>, Failure>> {
    Box::pin(async move {
        let sources = JobPartitions::find(admin, group).await?;
        let change = [(QUEUE_PAUSED, paused.then_some("true"))];
        admin.alter_group_settings(group, change).await?;
        // Before the confirmation, which then notices a copier that has resumed the queue.
        let mirror = Box::pin(protect_from_copiers(admin, &sources, paused)).await;
        if let Some(failure) = failure_of(unconfirmed(admin, &sources, paused).await) {
            let done = if paused { "paused" } else { "resumed" };
            return Err(failure.map_text(|text| {
                format!("queue {group} is {done}, but no leader has confirmed that for {text}")
            }));
        }
        let warnings = sources.hidden_note().map(|note| {
            format!(
                "note: the setting applies to all topics, but only the leaders of the visible topics were asked; {note}"
            )
        });
        let result = QueuePause { group: group.to_owned(), paused };
        Ok(Warned { result, warnings: warnings.into_iter().chain(mirror).collect() })
    })
}

/// Makes a pause on a standby outlast the source's pause. Returns a sentence for the operator.
async fn protect_from_copiers(
    admin: &Admin,
    sources: &JobPartitions,
    paused: bool,
) -> Option<String> {
    let topic = first_mirror(admin, sources).await?;
    let forgotten = timeout(STATE_WAIT_MAX, CopiedPause::forget(admin, &sources.group)).await;
    Some(if paused && matches!(forgotten, Ok(Ok(()))) {
        format!("note: topic {topic} is a mirror; this pause lasts until the queue is resumed here")
    } else {
        format!(
            "warning: topic {topic} is a mirror, so a copier or a promotion may undo this; run \
             the command in the source, too"
        )
    })
}

async fn first_mirror(admin: &Admin, sources: &JobPartitions) -> Option<String> {
    let topics: BTreeSet<_> = sources.all.iter().map(|source| source.topic.clone()).collect();
    for topic in topics {
        let described = admin.describe_topic_metadata(&topic).await.ok()?;
        if mirror_source(&described).is_some() {
            return Some(topic);
        }
    }
    None
}

async fn unconfirmed(
    admin: &Admin,
    sources: &JobPartitions,
    paused: bool,
) -> BTreeMap<JobPartition, Failure> {
    let deadline = Instant::now() + CONFIRMATION_MAX;
    let mut failed = BTreeMap::new();
    let mut pending: Vec<JobPartition> = sources.all.iter().cloned().collect();
    while !pending.is_empty() {
        let asked = std::mem::take(&mut pending);
        let mut answers = ask_leaders(admin, &sources.group, asked, &JobQuery::new(0), deadline);
        while let Some((source, answer)) = answers.next().await {
            let failure = match answer {
                Ok(list) if list.is_paused == paused => continue,
                Ok(_) if Instant::now() + 2 * POLL_INTERVAL < deadline => {
                    pending.push(source);
                    continue;
                }
                Ok(_) => Failure::new(FailureKind::Unavailable, "the setting has not arrived yet"),
                Err(failure) => failure,
            };
            failed.insert(source, failure);
        }
        if !pending.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }
    failed
}
