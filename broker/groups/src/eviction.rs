//! Chooses the unused group that is deleted when a new group needs its place.
//!
//! Tools and tests leave groups that run once, and never return. These go first, the oldest first.
//! Any other group goes only after it has been unused for [`LONG_UNUSED`]. So does the group of
//! another user, because one user's flood must not cost others their offsets.
//!
//! ```text
//! no offsets -> first run:   the first commit
//! first run  -> established: a member joins the empty group, or a commit comes an hour later
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_progress::LONG_UNUSED;
use thalweg_protocol::TimestampMs;

use crate::error::GroupError;
use crate::group::Group;
use crate::offsets;
use crate::options::GroupContext;
use crate::record::Name;
use crate::request::EvictableGroup;
use crate::state::Groups;

/// The first group of this shard to go for a new group of `user`.
pub(crate) fn find(
    groups: &Groups,
    context: &GroupContext<'_>,
    user: Option<&Name>,
) -> Option<EvictableGroup> {
    let all = groups.table.iter();
    all.filter_map(|(name, group)| judge(groups, context, name, group, user)).min()
}

/// Deletes the group, unless it was used since it was found.
pub(crate) fn evict(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    user: Option<&Name>,
    found: EvictableGroup,
) -> Result<(), GroupError> {
    let group = groups.table.get(&found.group);
    let now = group.and_then(|group| judge(groups, context, &found.group, group, user));
    if now.as_ref() == Some(&found) {
        let offsets = group.map_or_default(|group| offsets_as_text(group, context));
        offsets::delete_group(groups, context, &found.group)?;
        groups.notices.evicted.push((found, offsets));
    }
    Ok(())
}

/// Such as `orders:0=41 orders:1=7`, from which an operator can set the offsets again.
fn offsets_as_text(group: &Group, context: &GroupContext<'_>) -> String {
    let sorted: BTreeMap<_, _> = group.offsets.iter().collect();
    let named = sorted.into_iter().map(|(topic_partition, committed)| {
        format!("{}={}", context.name_of_partition(*topic_partition), committed.offset)
    });
    named.collect::<Vec<_>>().join(" ")
}

fn judge(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &Name,
    group: &Group,
    user: Option<&Name>,
) -> Option<EvictableGroup> {
    // Outdated metadata may not show that a topic is in the trash.
    if group.is_queue() || groups.pending_offsets.count(name) > 0 || !context.has_current_lease {
        return None;
    }
    let is_established = group.first_commit_time.is_none();
    let goes_at_any_age = !is_established && groups.creators.of(name) == user;
    let kept_since = context.expiry_time_before(LONG_UNUSED);
    let may_go = |time: &TimestampMs| goes_at_any_age || kept_since.is_some_and(|it| *time < it);
    // Spares a look at the offsets of most groups.
    group.empty_since(context.wall).filter(may_go)?;
    let unused_since = group.unused_since(context.wall).filter(may_go)?;
    // Nobody can use the offsets of a topic in the trash.
    let waits_for_restore = group.offsets.keys().any(|it| context.topics.is_trashed(it.topic));
    let group = Arc::clone(name);
    (!waits_for_restore).then_some(EvictableGroup { is_established, unused_since, group })
}
