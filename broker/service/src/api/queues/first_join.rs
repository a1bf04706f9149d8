//! Prepares the queue that the join of a share consumer creates, and the topics that it adds later.
//!
//! Such a queue begins at the first records, so that it skips no job. But if another group reads a
//! topic, the queue may be its successor, and would repeat its work. There it begins where the
//! furthest of those groups has stopped, or at the end if one of them may have gone further.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_config::{EARLIEST_UNLESS_READ, GroupSettings, QUEUE_OFFSET_RESET};
use thalweg_groups::{Commit, CommitItem, QueueStart};
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TopicId, TopicPartition};

use super::defaults::{
    NameUse, QueueCreator, has_safe_defaults, name_use, not_ready, prepare_queue,
};
use super::offsets::StartQueue;
use crate::api::{Context, Failure, Guard, Operation, Services};

/// Does nothing if a consumer group has the name. `names` are the topics of the member.
pub(in crate::api) async fn prepare_join(
    services: &Arc<Services>,
    context: &Context,
    group: &str,
    names: &[String],
) -> Result<(), Failure> {
    if !has_safe_defaults(services) {
        return Ok(());
    }
    let known = match name_use(services, context, group).await? {
        NameUse::Free => {
            prepare_queue(services, context, group, QueueCreator::ShareConsumer).await?;
            Vec::new()
        }
        NameUse::Queue => services.groups.topics_of(group, context.timeout).await?,
        NameUse::IdleGroup | NameUse::ActiveGroup => return Ok(()),
    };
    let items = starts_in_read_topics(services, context, group, names, &known).await?;
    if items.is_empty() {
        return Ok(());
    }
    let image = services.metadata.image();
    let topics: BTreeSet<_> = items
        .iter()
        .filter_map(|it| image.topic(it.partition.topic))
        .map(|it| it.name.as_str())
        .collect();
    tracing::info!(
        queue = group,
        ?topics,
        "another group reads topics of the queue, so the queue begins at their end, or where that \
         group has stopped; `thalweg group reset` gives it their earlier records"
    );
    let commit = Commit {
        group: group.to_owned(),
        member: String::new(),
        instance: None,
        epoch: MemberEpoch::NONE,
        is_strict: true,
        items,
    };
    let results = StartQueue(commit, QueueStart::Create).store(services, context).await?;
    results.into_iter().try_for_each(|(_, result)| result)
}

/// The starts in those of the topics that another group reads, and that the queue has not `known`
/// before. Empty if somebody has chosen where the queue begins.
async fn starts_in_read_topics(
    services: &Services,
    context: &Context,
    group: &str,
    names: &[String],
    known: &[TopicId],
) -> Result<Vec<CommitItem>, Failure> {
    let image = services.metadata.image();
    let stored = image.group_configs().of(group);
    if stored.get(QUEUE_OFFSET_RESET).is_none_or(|value| value != EARLIEST_UNLESS_READ) {
        return Ok(Vec::new());
    }
    let view = Guard::new(services, context).view();
    let mut topics: Vec<_> =
        names.iter().filter_map(|name| view.id_for(Operation::Read, name)).collect();
    topics.retain(|topic| image.topic(*topic).is_some_and(|topic| !topic.internal));
    topics.retain(|topic| !known.contains(topic));
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let existing = topics.into_iter().filter_map(|topic| image.topic(topic));
    let partitions: Vec<_> = existing.flat_map(|topic| topic.partition_ids()).collect();
    let read = services.groups.read_offsets(group, &partitions, context.timeout).await;
    let read = read.map_err(|error| not_ready(group, &error.to_string()))?;
    let isolation = GroupSettings::of(stored).isolation();
    let leaders = services.groups.leader_offsets();
    let asked = read.keys().copied().collect();
    let ends = leaders.in_epochs_of(&image, asked, isolation, context.timeout / 2).await;
    let mut unfinished: Vec<_> = read.keys().copied().collect();
    unfinished.retain(|partition| read.get(partition) < ends.get(partition));
    let ranges = leaders.log_ranges(services.metadata.clone(), unfinished).await;
    let item = |(partition, position): (TopicPartition, Offset)| {
        let no_end = || not_ready(group, "a leader of its topics does not answer");
        // Records that were deleted before the queue existed must not count as its lost jobs.
        let position = ranges.get(&partition).map_or(position, |it| it.log_start.max(position));
        let offset = position.min(*ends.get(&partition).ok_or_else(no_end)?);
        let leader_epoch = LeaderEpoch::UNCHECKED;
        Ok(CommitItem { partition, offset, leader_epoch, metadata: String::new() })
    };
    read.into_iter().map(item).collect()
}
