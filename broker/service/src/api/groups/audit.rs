//! Audits the changes of a group's offsets that do not come from its members.

use std::collections::BTreeMap;

use thalweg_cluster::Image;
use thalweg_groups::{FetchOffsets, Request, ShardResponse};
use thalweg_protocol::{MemberEpoch, Offset, TopicPartition};

use super::ask::{ask, refused};
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, partition_name};
use crate::api::{Context, Failure, Operation, Resource, Services, Started};

/// The most partitions that one line names.
const NAMED_MAX: usize = 500;

/// The new offset of a partition; [`Offset::NONE`] deletes its offset.
pub(super) type NewOffset = (TopicPartition, Offset);

type Results = Vec<(TopicPartition, Result<(), Failure>)>;

type OldOffsets = BTreeMap<TopicPartition, Offset>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::api) enum OffsetChange {
    /// A commit without a member: an operator's reset, or the ordinary work of a copier or of a
    /// consumer that assigns partitions to itself.
    Commit,
    /// Discards the state of the jobs, also if the offset stays the same.
    QueueReset,
    Deletion,
}

/// Starts a request that changes the `offsets` of a group, and audits its effect with the old
/// offsets. Commits that only move forward may be ordinary work, so their lines are counted if they
/// are frequent.
pub(in crate::api) fn audit_offsets(
    services: &Services,
    context: &Context,
    change: OffsetChange,
    group: String,
    offsets: Vec<NewOffset>,
    start: impl FnOnce() -> Started<Results>,
) -> Started<Results> {
    let image = services.metadata.image();
    let operation = match change {
        OffsetChange::Commit | OffsetChange::QueueReset => Operation::Read,
        OffsetChange::Deletion => Operation::Delete,
    };
    let detail = describe(&image, &offsets, &OldOffsets::new());
    let mut audited =
        AuditedChanges::frequent(context, Intent::new(operation, Resource::Group(&group), detail));
    let partitions = Some(offsets.iter().map(|(topic_partition, _)| *topic_partition).collect());
    let old = old_offsets(services, context, group, partitions);
    let started = start();
    Started::pending(async move {
        let (old, results) = tokio::join!(old.response(), started.response());
        let old = old.unwrap_or_default();
        let results = audited.check(results)?;
        let stored = offsets.into_iter().zip(&results).filter(|(_, (_, result))| result.is_ok());
        // Idle consumers repeat their commits.
        let changed: Vec<_> = stored
            .map(|(new, _)| new)
            .filter(|(topic_partition, new)| {
                change == OffsetChange::QueueReset || old.get(topic_partition) != Some(new)
            })
            .collect();
        let moves_back = changed
            .iter()
            .any(|(topic_partition, new)| old.get(topic_partition).is_some_and(|old| new < old));
        if moves_back || change != OffsetChange::Commit {
            audited.count_none();
        }
        audited.conclude([if changed.is_empty() {
            AuditedEffect::Nothing
        } else {
            AuditedEffect::StoredAs(vec![describe(&image, &changed, &old)])
        }]);
        Ok(results)
    })
}

/// Deletes a group, and audits the offsets that it had.
pub(super) fn delete_audited(services: &Services, context: &Context, group: &str) -> Started<()> {
    const DETAIL: &str = "delete the group with its offsets";
    let image = services.metadata.image();
    let intent = Intent::new(Operation::Delete, Resource::Group(group), DETAIL.to_owned());
    let mut audited = AuditedChanges::begin(context, false, [intent]);
    let old = old_offsets(services, context, group.to_owned(), None);
    let answer = services.groups.ask(Request::Delete(group.to_owned()), context.timeout);
    Started::pending(async move {
        let (old, answer) = tokio::join!(old.response(), answer);
        let deleted = match answer {
            Ok(ShardResponse::Deleted) => Ok(()),
            other => Err(refused(other)),
        };
        audited.conclude([AuditedEffect::of(&deleted, |()| {
            let was = old.map_or_else(|_| "unknown".to_owned(), |old| describe_old(&image, &old));
            AuditedEffect::StoredAs(vec![format!("{DETAIL} (was {was})")])
        })]);
        deleted
    })
}

/// Asks for the offsets in these partitions, or in all. Must be called before the change is queued:
/// the shard handles both requests in their order.
fn old_offsets(
    services: &Services,
    context: &Context,
    group: String,
    partitions: Option<Vec<TopicPartition>>,
) -> Started<OldOffsets> {
    let member = String::new();
    let epoch = MemberEpoch::NONE;
    let fetch = FetchOffsets {
        group,
        member,
        epoch,
        partitions,
        requires_stable: false,
        follows_names: false,
        log_ranges: None,
    };
    ask(services, Request::FetchOffsets(fetch), context, |answer| {
        let ShardResponse::Offsets(items) = answer else { return None };
        Some(
            items
                .into_iter()
                .filter_map(|(topic_partition, old)| Some((topic_partition, old.ok()?.offset)))
                .collect(),
        )
    })
}

fn describe(image: &Image, offsets: &[NewOffset], old: &OldOffsets) -> String {
    let named = offsets.iter().map(|(topic_partition, new)| {
        let was = old.get(topic_partition).map_or_default(|old| format!(" (was {})", shown(*old)));
        format!("{} to {}{was}", partition_name(image, *topic_partition), shown(*new))
    });
    format!("set the offset of {}", bounded(named))
}

fn describe_old(image: &Image, old: &OldOffsets) -> String {
    if old.is_empty() {
        return "none".to_owned();
    }
    bounded(old.iter().map(|(topic_partition, old)| {
        format!("{} at {}", partition_name(image, *topic_partition), shown(*old))
    }))
}

fn shown(offset: Offset) -> String {
    if offset == Offset::NONE { "none".to_owned() } else { offset.to_string() }
}

/// Joins the texts of the first partitions, and says how many are left out.
fn bounded(partitions: impl ExactSizeIterator<Item = String>) -> String {
    let left_out = partitions.len().saturating_sub(NAMED_MAX);
    let more = (left_out > 0).then(|| format!("and {left_out} more that this line leaves out"));
    partitions.take(NAMED_MAX).chain(more).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_says_how_much_is_left_out() {
        let list = |count: usize| bounded((0..count).map(|index| index.to_string()));
        assert!(list(NAMED_MAX).ends_with("498, 499"));
        assert!(list(NAMED_MAX + 7).ends_with("499, and 7 more that this line leaves out"));
    }
}
