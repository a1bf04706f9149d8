//! Audits the changes of a group's offsets that do not come from its members.

use std::collections::HashMap;

use thalweg_protocol::{MemberEpoch, Offset, TopicPartition};

use super::ask::ask;
use crate::api::audit::{AuditedChanges, Effect, Intent, partition_name};
use crate::api::{Context, Failure, Operation, Resource, Services, Started};
use crate::cluster::Image;
use crate::coordinator::{Answer, FetchOffsets, Request};

/// The most partitions that one line names.
const NAMED_MAX: usize = 500;

/// The new offset of a partition; [`Offset::NONE`] deletes its offset.
pub(super) type NewOffset = (TopicPartition, Offset);

type Results = Vec<(TopicPartition, Result<(), Failure>)>;

/// Starts a request that changes the `offsets` of a group, and audits its effect with the old
/// offsets. A consumer that assigns partitions to itself commits in the same way as an operator, so
/// such lines are counted if they are frequent.
pub(in crate::api) fn audit_offsets(
    services: &Services,
    context: &Context,
    operation: Operation,
    group: String,
    offsets: Vec<NewOffset>,
    start: impl FnOnce() -> Started<Results>,
) -> Started<Results> {
    let image = services.metadata.image();
    let detail = describe(&image, &offsets, &HashMap::new());
    let mut audited =
        AuditedChanges::frequent(context, Intent::new(operation, Resource::Group(&group), detail));
    let partitions = Some(offsets.iter().map(|(at, _)| *at).collect());
    let member = String::new();
    let epoch = MemberEpoch::NONE;
    let fetch = FetchOffsets { group, member, epoch, partitions, requires_stable: false };
    // The shard handles both requests in this order.
    let old = ask(services, Request::FetchOffsets(fetch), context, |answer| {
        let Answer::Offsets(items) = answer else { return None };
        Some(items.into_iter().filter_map(|(at, old)| Some((at, old.ok()?.offset))).collect())
    });
    let started = start();
    Started::pending(async move {
        let (old, results) = tokio::join!(old.response(), started.response());
        let old: HashMap<_, _> = old.unwrap_or_default();
        let results = audited.check(results)?;
        let stored = offsets.into_iter().zip(&results).filter(|(_, (_, result))| result.is_ok());
        let changed: Vec<_> =
            stored.map(|(new, _)| new).filter(|(at, new)| old.get(at) != Some(new)).collect();
        // Idle consumers repeat their commits.
        audited.conclude([if changed.is_empty() {
            Effect::Nothing
        } else {
            Effect::StoredAs(vec![describe(&image, &changed, &old)])
        }]);
        Ok(results)
    })
}

fn describe(image: &Image, offsets: &[NewOffset], old: &HashMap<TopicPartition, Offset>) -> String {
    let shown = |offset: Offset| {
        if offset == Offset::NONE { "none".to_owned() } else { offset.to_string() }
    };
    let named = offsets.iter().take(NAMED_MAX).map(|(at, new)| {
        let was = old.get(at).map(|old| format!(" (was {})", shown(*old))).unwrap_or_default();
        format!("{} to {}{was}", partition_name(image, *at), shown(*new))
    });
    let more =
        (offsets.len() > NAMED_MAX).then(|| format!("and of {} more", offsets.len() - NAMED_MAX));
    format!("set the offset of {}", named.chain(more).collect::<Vec<_>>().join(", "))
}
