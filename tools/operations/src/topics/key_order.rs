//! Says what further partitions do to the order of a key's records, so that people can be asked
//! first.
//!
//! A queue keeps a key in order only within a partition. So a new job of a key that has moved can
//! overtake the key's backlog.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::admin::DescribedGroup;
use thalweg_client::{Admin, AdminError, ErrorCode};
use tokio::time::timeout;

use super::effect::Losses;
use crate::groups::DESCRIBED_MAX;
use crate::{Failure, values};

/// The time for finding the queues of a topic.
pub(super) const LOOKUP_MAX: Duration = Duration::from_secs(5);

/// The order and the compaction of a key's records hold only within a partition.
pub fn moved_keys_note(topic: &str) -> String {
    format!(
        "note: with more partitions, new records of a key in topic {topic} may go to another partition than its older ones"
    )
}

/// Adds a loss for each ordered queue that has a backlog in one of these topics, among the queues
/// whose settings the user may see. If the brokers do not tell, a loss says so.
pub(super) fn add_overtaking<'a>(
    admin: &'a Admin,
    topics: &'a [String],
    losses: &'a mut Losses,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let reason = match timeout(LOOKUP_MAX, find(admin, topics, losses)).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) if is_forbidden(&error) => return,
            Ok(Err(error)) => Failure::from(error).without_hints().into_text(),
            Err(_) => format!("no answer within {}", values::span(LOOKUP_MAX)),
        };
        let unknown =
            "It is not known whether an ordered queue has a backlog, which new jobs could overtake";
        losses.add(&unknown, format!("{unknown}: {reason}"));
    })
}

async fn find(admin: &Admin, topics: &[String], losses: &mut Losses) -> Result<(), AdminError> {
    let queues = admin.list_groups(&[]).await?.queues();
    for names in queues.chunks(DESCRIBED_MAX) {
        for queue in admin.describe_groups(names).await?.into_iter().map(|it| it.group) {
            let backlogs: Vec<_> =
                topics.iter().filter_map(|topic| Some((topic, warning(&queue, topic)?))).collect();
            if !backlogs.is_empty() && is_ordered(admin, &queue.group).await? {
                for (topic, backlog) in backlogs {
                    losses.add(&(&queue.group, topic), backlog);
                }
            }
        }
    }
    Ok(())
}

/// `None` if the queue has no backlog in the topic.
fn warning(queue: &DescribedGroup, topic: &str) -> Option<String> {
    let partitions = &queue.offsets.iter().find(|offsets| offsets.name == topic)?.partitions;
    let jobs: i64 = partitions.iter().map(|partition| partition.lag_records.max(0)).sum();
    let is_known = partitions.iter().all(|partition| partition.lag_records >= 0);
    let backlog = match (jobs, is_known) {
        (0, true) => return None,
        (0, false) => "an unknown number of jobs".to_owned(),
        (_, true) => values::count(jobs, "job"),
        (_, false) => format!("at least {}", values::count(jobs, "job")),
    };
    Some(format!(
        "The queue {} keeps keys in order, and has a backlog of {backlog} in topic {topic}. With more partitions, new jobs \
         of a key can overtake its older jobs, or run beside them. To keep the order, stop the producers until the backlog is \
         finished.",
        values::printable(&queue.group)
    ))
}

async fn is_ordered(admin: &Admin, queue: &str) -> Result<bool, AdminError> {
    match admin.group_settings(queue).await {
        Ok(settings) => Ok(settings
            .iter()
            .any(|setting| setting.key == "share.ordering" && setting.value == "key")),
        Err(error) if is_forbidden(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

fn is_forbidden(error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::NotAuthorized)
}
