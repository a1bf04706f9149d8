//! Finds the queue that keeps old records of a topic from the default retention.

use thalweg_client::admin::DescribedGroup;
use thalweg_client::{Admin, AdminError};
use thalweg_config::DEAD_LETTER_TOPIC;
use tokio::time::timeout;

use super::key_order::LOOKUP_MAX;
use crate::groups::DESCRIBED_MAX;

/// Whether a queue has unfinished jobs or dead letters in the topic, or the brokers do not tell.
pub(super) async fn may_be_held(admin: &Admin, topic: &str) -> bool {
    !matches!(timeout(LOOKUP_MAX, is_held(admin, topic)).await, Ok(Ok(false)))
}

async fn is_held(admin: &Admin, topic: &str) -> Result<bool, AdminError> {
    let queues = admin.list_groups(&[]).await?.queues();
    for names in queues.chunks(DESCRIBED_MAX) {
        for queue in admin.describe_groups(names).await?.into_iter().map(|it| it.group) {
            if has_backlog(&queue, topic) {
                return Ok(true);
            }
            let settings = admin.group_settings(&queue.group).await?;
            if settings.iter().any(|it| it.key == DEAD_LETTER_TOPIC && it.value == topic) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// An unknown lag is negative.
fn has_backlog(queue: &DescribedGroup, topic: &str) -> bool {
    let of_topic = queue.offsets.iter().filter(|offsets| offsets.name == topic);
    of_topic.flat_map(|offsets| &offsets.partitions).any(|partition| partition.lag_records != 0)
}
