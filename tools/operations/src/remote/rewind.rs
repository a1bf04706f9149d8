//! Moves groups and queues back to the first offset whose record an attachment of the store
//! replaces. They would otherwise skip the new records at the offsets that they have passed.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, ErrorCode, GroupDetails, Offset, PartitionIndex, RemoteAttachment};
use thalweg_protocol::LeaderEpoch;

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::groups::{self, Offsets};
use crate::values;

const GROUPS_AT_ONCE: usize = 100;

/// A committed offset that is moved back.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MovedOffset {
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub before: i64,
    pub after: i64,
}

pub(super) fn moves_in_words(moves: &[MovedOffset]) -> String {
    values::names(moves.iter().map(|MovedOffset { group, topic, partition, before, after }| {
        format!("{} in {topic}:{partition} from {before} to {after}", values::printable(group))
    }))
}

/// The first replaced offset of each partition. Deleted offsets are left out, because a consumer
/// below the log start may jump to the log end.
pub(super) fn replaced_starts(effect: &RemoteAttachment) -> Offsets {
    let mut starts = Offsets::new();
    for range in &effect.replaced {
        starts.insert((range.topic.clone(), range.partition), range.offsets.start);
    }
    for range in &effect.hidden {
        if matches!(range.cause.as_str(), "deleted" | "expired")
            && let Some(start) = starts.get_mut(&(range.topic.clone(), range.partition))
        {
            *start = range.offsets.end.max(*start);
        }
    }
    starts
}

#[derive(Default)]
pub(super) struct Rewind {
    pub(super) moves: Vec<MovedOffset>,
    /// The groups whose members may have read replaced records.
    active: Vec<String>,
}

impl Rewind {
    /// Fails unless all groups are known.
    pub(super) async fn plan(admin: &Admin, starts: &Offsets) -> Result<Self, Failure> {
        let mut rewind = Self::default();
        if starts.is_empty() {
            return Ok(rewind);
        }
        let listing = admin.list_groups(&[]).await?;
        if let Some(shard) = listing.missing.first() {
            return Err(unchecked(shard.error.code, &shard.error.message));
        }
        let names: Vec<_> = listing.groups.into_iter().map(|listed| listed.group).collect();
        for chunk in names.chunks(GROUPS_AT_ONCE) {
            for details in admin.describe_groups_and_queues(chunk).await? {
                match &details.group.error {
                    Some(error) if error.code != ErrorCode::UnknownGroup => {
                        return Err(unchecked(error.code, &error.message));
                    }
                    _ => rewind.add(&details, starts),
                }
            }
        }
        Ok(rewind)
    }

    fn add(&mut self, details: &GroupDetails, starts: &Offsets) {
        let group = &details.group;
        let is_queue = details.queue.is_some();
        let mut is_affected = false;
        for topic in &group.offsets {
            for entry in &topic.partitions {
                let Some(&start) = starts.get(&(topic.name.clone(), entry.partition)) else {
                    continue;
                };
                // A queue goes back by itself, unless its offset lacks an epoch, as after a reset.
                let needs_move = !is_queue || entry.leader_epoch == LeaderEpoch::UNCHECKED;
                if needs_move && start < entry.committed {
                    is_affected = true;
                    self.moves.push(MovedOffset {
                        group: group.group.clone(),
                        topic: topic.name.clone(),
                        partition: entry.partition.get(),
                        before: entry.committed.get(),
                        after: start.get(),
                    });
                }
                // A member may have read more than it has committed.
                let end = entry.high_watermark;
                is_affected |= !is_queue && (start < end || end == Offset::NONE);
            }
        }
        if is_affected && !group.members.is_empty() {
            self.active.push(values::printable(&group.group));
        }
    }

    pub(super) fn check_idle(&self) -> Result<(), Failure> {
        if self.active.is_empty() {
            return Ok(());
        }
        let text = format!(
            "groups with active members would skip the new records at replaced offsets: {}. Stop their members",
            values::names(self.active.iter().cloned())
        );
        Err(Failure::new(FailureKind::Refused(ErrorCode::GroupNotEmpty), text))
    }

    /// Adds each completed move to `moved`. Moves nothing if an affected group is active.
    pub(super) async fn execute(
        &self,
        admin: &Admin,
        moved: &mut Vec<MovedOffset>,
    ) -> Result<(), Failure> {
        self.check_idle()?;
        let mut by_group: BTreeMap<String, Vec<MovedOffset>> = BTreeMap::new();
        for planned in &self.moves {
            by_group.entry(planned.group.clone()).or_default().push(planned.clone());
        }
        for (group, entries) in by_group {
            let mut offsets = Offsets::new();
            for entry in &entries {
                let at = (entry.topic.clone(), PartitionIndex::new(entry.partition));
                offsets.insert(at, Offset::new(entry.after));
            }
            groups::commit(admin, &group, &offsets).await?;
            moved.extend(entries);
        }
        Ok(())
    }
}

fn unchecked(code: ErrorCode, reason: &str) -> Failure {
    let text = format!(
        "not all groups could be checked for offsets after replaced records: {reason}. Run `thalweg cluster check`"
    );
    Failure::new(FailureKind::Refused(code), text)
}

/// Tells the state after a failure that came before the end of the attachment.
pub(super) fn interrupted(failure: Failure, moved: &[MovedOffset]) -> Failure {
    if moved.is_empty() {
        return failure;
    }
    let named = moves_in_words(moved);
    failure.map_text(|text| format!("{text}\n  hint: repeat the attach; it has moved back {named}"))
}

/// The warning for moves that have failed after the attachment.
pub(super) fn unmoved_warning(failure: Failure, starts: &Offsets) -> String {
    let named = starts.iter().map(|((topic, index), start)| format!("{topic}:{index} to {start}"));
    format!(
        "more records were replaced than planned: {}. Then move the groups back with `thalweg group reset`: {}",
        failure.into_text(),
        values::names(named)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_name_the_moved_and_the_unmoved_offsets() {
        let failure = || unchecked(ErrorCode::CoordinatorLoading, "loading");
        let moved = MovedOffset {
            group: "g".to_owned(),
            topic: "t".to_owned(),
            partition: 0,
            before: 5,
            after: 2,
        };
        let text = interrupted(failure(), &vec![moved; 12]).into_text();
        assert!(text.contains("cluster check"), "{text}");
        assert!(text.ends_with("g in t:0 from 5 to 2, 2 more"), "{text}");
        let starts = Offsets::from([(("t".to_owned(), PartitionIndex::new(0)), Offset::new(2))]);
        assert!(unmoved_warning(failure(), &starts).ends_with("group reset`: t:0 to 2"));
    }
}
