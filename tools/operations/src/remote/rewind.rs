//! Moves groups and queues back to the first offset whose record an attachment of the store
//! replaces. They would otherwise skip the new records at the offsets that they have passed.
//!
//! Only idle groups move, and only to proven offsets. Other groups get a warning, and never stop
//! the attachment.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, ErrorCode, GroupDetails, Offset, PartitionIndex, RemoteAttachment};
use thalweg_protocol::LeaderEpoch;

use crate::failure::Failure;
use crate::groups::{self, Offsets};
use crate::values;

const GROUPS_AT_ONCE: usize = 100;

const ACTIVE: &str = "it has active members";
const ESTIMATED: &str = "the first replaced offset is only an estimate, and may be too low";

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
    pub(super) warnings: Vec<String>,
    /// The partitions whose first replaced offset is no estimate.
    proven: BTreeSet<(String, PartitionIndex)>,
}

impl Rewind {
    pub(super) async fn plan(admin: &Admin, starts: &Offsets, effect: &RemoteAttachment) -> Self {
        let proven = effect.replaced.iter().filter(|range| range.is_proven);
        let proven = proven.map(|range| (range.topic.clone(), range.partition)).collect();
        let mut rewind = Self { proven, ..Self::default() };
        if !starts.is_empty()
            && let Err(failure) = rewind.add_all(admin, starts).await
        {
            rewind.warnings.push(unchecked_warning(failure, starts));
        }
        rewind
    }

    /// Adds the groups that can be described, and then fails if there may be others.
    async fn add_all(&mut self, admin: &Admin, starts: &Offsets) -> Result<(), Failure> {
        let listing = admin.list_groups(&[]).await?;
        let mut reason = listing.missing.first().map(|shard| shard.error.message.clone());
        let names: Vec<_> = listing.groups.into_iter().map(|listed| listed.group).collect();
        for chunk in names.chunks(GROUPS_AT_ONCE) {
            for details in admin.describe_groups_and_queues(chunk).await? {
                match &details.group.error {
                    Some(error) if error.code != ErrorCode::UnknownGroup => {
                        reason = Some(error.message.clone());
                    }
                    _ => self.add(&details, starts),
                }
            }
        }
        reason.map_or(Ok(()), |reason| Err(Failure::failed(reason)))
    }

    fn add(&mut self, details: &GroupDetails, starts: &Offsets) {
        let group = &details.group;
        let is_queue = details.queue.is_some();
        let is_active = !group.members.is_empty();
        let mut unmoved: BTreeMap<&str, Offsets> = BTreeMap::new();
        for topic in &group.offsets {
            for entry in &topic.partitions {
                let at = (topic.name.clone(), entry.partition);
                let Some(&start) = starts.get(&at) else { continue };
                let is_proven = self.proven.contains(&at);
                // A queue compares the epochs in its save. It has no save after a reset, and an
                // estimate may cover deleted records, whose epochs the save lacks.
                let has_save = is_queue && entry.leader_epoch != LeaderEpoch::UNCHECKED;
                let goes_back_itself = has_save && is_proven;
                let needs_move = start < entry.committed && !goes_back_itself;
                // A member may have read more than it has committed.
                let end = entry.high_watermark;
                let may_be_ahead = is_active && !is_queue && (start < end || end == Offset::NONE);
                if needs_move && is_proven && !is_active {
                    self.moves.push(MovedOffset {
                        group: group.group.clone(),
                        topic: topic.name.clone(),
                        partition: entry.partition.get(),
                        before: entry.committed.get(),
                        after: start.get(),
                    });
                } else if needs_move || may_be_ahead {
                    let reason = if is_proven { ACTIVE } else { ESTIMATED };
                    unmoved.entry(reason).or_default().insert(at, start);
                }
            }
        }
        for (reason, offsets) in unmoved {
            self.warnings.push(unmoved_warning(&group.group, reason, &offsets));
        }
    }

    /// Returns the completed moves, and adds warnings for the other moves.
    pub(super) async fn execute(&mut self, admin: &Admin) -> Vec<MovedOffset> {
        let mut by_group: BTreeMap<String, Vec<MovedOffset>> = BTreeMap::new();
        for planned in &self.moves {
            by_group.entry(planned.group.clone()).or_default().push(planned.clone());
        }
        let mut moved = Vec::new();
        for (group, entries) in by_group {
            let mut offsets = Offsets::new();
            for entry in &entries {
                let at = (entry.topic.clone(), PartitionIndex::new(entry.partition));
                offsets.insert(at, Offset::new(entry.after));
            }
            if let Err(failure) = groups::commit(admin, &group, &offsets).await {
                self.warnings.push(unmoved_warning(&group, &failure.into_text(), &offsets));
            } else {
                moved.extend(entries);
            }
        }
        moved
    }
}

/// Tells the state after a failure that came before the end of the attachment.
pub(super) fn interrupted(failure: Failure, moved: &[MovedOffset]) -> Failure {
    if moved.is_empty() {
        return failure;
    }
    let named = moves_in_words(moved);
    failure.map_text(|text| format!("{text}\n  hint: repeat the attach; it has moved back {named}"))
}

fn unmoved_warning(group: &str, reason: &str, starts: &Offsets) -> String {
    let group = values::printable(&values::shell_word(group));
    format!("group {group} is not moved back: {reason}. {}", remedy(&group, starts))
}

fn unchecked_warning(failure: Failure, starts: &Offsets) -> String {
    let reason = failure.into_text();
    format!("not all groups could be checked: {reason}. {}", remedy("GROUP", starts))
}

fn remedy(group: &str, starts: &Offsets) -> String {
    let resets = values::names(starts.iter().map(|((topic, index), start)| {
        format!(
            "`thalweg group reset {group} --topic {topic}:{index} --to-offset {start} --execute`"
        )
    }));
    format!(
        "A group that has read replaced records skips the new records; in that case, stop its members, and run {resets}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_name_the_moved_and_the_unmoved_offsets() {
        let failure = || Failure::failed("loading");
        let moved = MovedOffset {
            group: "g".to_owned(),
            topic: "t".to_owned(),
            partition: 0,
            before: 5,
            after: 2,
        };
        let text = interrupted(failure(), &vec![moved; 12]).into_text();
        assert!(text.contains("loading"), "{text}");
        assert!(text.ends_with("g in t:0 from 5 to 2, 2 more"), "{text}");
        let starts = Offsets::from([(("t".to_owned(), PartitionIndex::new(0)), Offset::new(2))]);
        let text = unchecked_warning(failure(), &starts);
        assert!(text.ends_with("reset GROUP --topic t:0 --to-offset 2 --execute`"), "{text}");
    }
}
