//! Moves groups and queues back to the first offset whose record an attachment of the store
//! replaces. They would otherwise skip the new records at the offsets that they have passed.
//!
//! Only idle groups move, and only to proven offsets. Any other group refuses the attachment until
//! its code is accepted.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{GroupDetails, RemoteAttachment};
use thalweg_client::{Admin, ErrorCode, Offset, PartitionIndex};
use thalweg_protocol::LeaderEpoch;
use thalweg_verdicts::table::attach as codes;
use thalweg_verdicts::{Code, Finding, Ruling, Subject, Verdict};

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::groups::{self, DESCRIBED_MAX, Offsets};
use crate::values;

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

/// The committed offset of a group or queue in a partition with replaced records.
struct Position {
    group: String,
    at: (String, PartitionIndex),
    committed: Offset,
    high_watermark: Offset,
    reader: Reader,
    is_active: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reader {
    Group,
    /// A queue that was just created or reset.
    UnsavedQueue,
    /// A queue whose save has the epochs of its records.
    SavedQueue,
}

#[derive(Default)]
struct Facts {
    positions: Vec<Position>,
    /// The reason why there may be further positions.
    failure: Option<String>,
    /// The partitions whose first replaced offset is no estimate.
    proven: BTreeSet<(String, PartitionIndex)>,
}

impl Facts {
    /// Adds the groups that can be described, also if there may be others.
    async fn add_groups(&mut self, admin: &Admin, starts: &Offsets) -> Result<(), Failure> {
        let listing = admin.list_groups(&[]).await?;
        self.failure = listing.missing.first().map(|shard| shard.error.message.clone());
        let names: Vec<_> = listing.groups.into_iter().map(|listed| listed.group).collect();
        for chunk in names.chunks(DESCRIBED_MAX) {
            for details in admin.describe_groups(chunk).await? {
                match &details.group.error {
                    Some(error) if error.code != ErrorCode::UnknownGroup => {
                        self.failure = Some(error.message.clone());
                    }
                    _ => self.add_group(&details, starts),
                }
            }
        }
        Ok(())
    }

    fn add_group(&mut self, details: &GroupDetails, starts: &Offsets) {
        let group = &details.group;
        for topic in &group.offsets {
            for entry in &topic.partitions {
                let at = (topic.name.clone(), entry.partition);
                if !starts.contains_key(&at) {
                    continue;
                }
                let reader = if details.queue.is_none() {
                    Reader::Group
                } else if entry.leader_epoch == LeaderEpoch::UNCHECKED {
                    Reader::UnsavedQueue
                } else {
                    Reader::SavedQueue
                };
                self.positions.push(Position {
                    group: group.group.clone(),
                    at,
                    committed: entry.committed,
                    high_watermark: entry.high_watermark,
                    reader,
                    is_active: !group.members.is_empty(),
                });
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Rewind {
    pub(super) moves: Vec<MovedOffset>,
    /// The groups that are not moved.
    pub(super) verdict: Verdict,
}

impl Rewind {
    pub(super) async fn plan(admin: &Admin, starts: &Offsets, effect: &RemoteAttachment) -> Self {
        let proven = effect.replaced.iter().filter(|range| range.is_proven);
        let proven = proven.map(|range| (range.topic.clone(), range.partition)).collect();
        let mut facts = Facts { proven, ..Facts::default() };
        if !starts.is_empty()
            && let Err(failure) = facts.add_groups(admin, starts).await
        {
            facts.failure = Some(failure.into_text());
        }
        Self::decide(&facts, starts)
    }

    fn decide(facts: &Facts, starts: &Offsets) -> Self {
        let mut rewind = Self::default();
        let mut unmoved: BTreeMap<(&str, bool), Offsets> = BTreeMap::new();
        for position in &facts.positions {
            let Position { group, at, committed, high_watermark, reader, is_active } = position;
            let Some(&start) = starts.get(at) else { continue };
            let is_proven = facts.proven.contains(at);
            // An estimate may cover deleted records, whose epochs a save lacks.
            let goes_back_itself = *reader == Reader::SavedQueue && is_proven;
            let needs_move = start < *committed && !goes_back_itself;
            // A member may have read more than it has committed.
            let has_later_records = start < *high_watermark || *high_watermark == Offset::NONE;
            let may_be_ahead = *is_active && *reader == Reader::Group && has_later_records;
            if needs_move && is_proven && !*is_active {
                rewind.moves.push(MovedOffset {
                    group: group.clone(),
                    topic: at.0.clone(),
                    partition: at.1.get(),
                    before: committed.get(),
                    after: start.get(),
                });
            } else if needs_move || may_be_ahead {
                unmoved.entry((group.as_str(), is_proven)).or_default().insert(at.clone(), start);
            }
        }
        for ((group, is_proven), offsets) in unmoved {
            let code = if is_proven { codes::ACTIVE_GROUP } else { codes::ESTIMATED_START };
            rewind.verdict.add(about_group(code, group, &offsets));
        }
        if let Some(cause) = &facts.failure {
            let unchecked = about_group(codes::UNCHECKED_GROUPS, "GROUP", starts);
            rewind.verdict.add(unchecked.with("cause", cause));
        }
        rewind
    }

    /// Fails if a group would skip records, unless its code is `accepted`.
    pub(super) fn require_accepted(&self, accepted: &[&str]) -> Result<(), Failure> {
        let Ruling { refusals, codes, .. } = self.verdict.rule(accepted);
        if refusals.is_empty() {
            return Ok(());
        }
        let text = format!("the store is not attached:\n  {}", refusals.join("\n  "));
        Err(Failure::new(FailureKind::Conflict, text).with_codes(codes))
    }

    /// Returns the completed moves, and adds findings for the other moves.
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
                self.verdict.add(failed_move(&group, &offsets, failure));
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
    failure.with_hint(format!("repeat the attach; it has moved back {named}"))
}

fn failed_move(group: &str, starts: &Offsets, failure: Failure) -> Finding {
    about_group(codes::FAILED_MOVE, group, starts).with("cause", failure.into_text())
}

/// A finding whose remedy resets the group to `starts`.
fn about_group(code: &'static Code, group: &str, starts: &Offsets) -> Finding {
    let group = values::shell_word(group);
    let resets = values::names(starts.iter().map(|((topic, index), start)| {
        format!(
            "`thalweg group reset {group} --topic {topic}:{index} --to-offset {start} --execute`"
        )
    }));
    Finding::new(code, Subject::Group(group)).with("resets", resets)
}

#[cfg(test)]
mod tests {
    use thalweg_verdicts::table::attach;

    use super::*;

    fn at() -> (String, PartitionIndex) {
        ("t".to_owned(), PartitionIndex::new(0))
    }

    fn starts() -> Offsets {
        Offsets::from([(at(), Offset::new(2))])
    }

    /// Decides for one reader of a partition whose records are replaced from offset 2 to 4.
    fn decide(reader: Reader, committed: i64, is_active: bool, is_proven: bool) -> Rewind {
        let position = Position {
            group: "g".to_owned(),
            at: at(),
            committed: Offset::new(committed),
            high_watermark: Offset::new(5),
            reader,
            is_active,
        };
        let proven = is_proven.then(at).into_iter().collect();
        Rewind::decide(&Facts { positions: vec![position], failure: None, proven }, &starts())
    }

    #[test]
    fn only_idle_readers_move_and_only_to_proven_offsets() {
        for (reader, committed, is_active, is_proven, moves, code) in [
            (Reader::Group, 2, false, true, 0, None),
            (Reader::Group, 3, false, true, 1, None),
            (Reader::Group, 2, true, true, 0, Some(attach::ACTIVE_GROUP)),
            (Reader::Group, 3, false, false, 0, Some(attach::ESTIMATED_START)),
            (Reader::UnsavedQueue, 3, false, true, 1, None),
            (Reader::SavedQueue, 3, true, true, 0, None),
            (Reader::SavedQueue, 3, false, false, 0, Some(attach::ESTIMATED_START)),
        ] {
            let rewind = decide(reader, committed, is_active, is_proven);
            assert_eq!(rewind.moves.len(), moves);
            assert_eq!(rewind.verdict.codes(), Vec::from_iter(code));
            assert_eq!(rewind.require_accepted(&[]).is_err(), code.is_some());
            rewind.require_accepted(&["active-group", "estimated-start"]).unwrap();
        }
    }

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
        let unmoved = failed_move("g", &starts(), failure());
        assert_eq!(unmoved.code, attach::FAILED_MOVE);
        assert!(unmoved.message().ends_with("reset g --topic t:0 --to-offset 2 --execute`"));
        let facts = Facts { failure: Some("loading".to_owned()), ..Facts::default() };
        let verdict = Rewind::decide(&facts, &starts()).verdict;
        assert_eq!(verdict.codes(), [attach::UNCHECKED_GROUPS]);
        let text = verdict.findings()[0].message();
        assert!(text.ends_with("reset GROUP --topic t:0 --to-offset 2 --execute`"), "{text}");
    }
}
