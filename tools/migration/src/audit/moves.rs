//! Judges the offsets of groups in the source ("theirs") and the target ("ours"). Reports only what
//! further copying will not cure. Does no I/O.
//!
//! Copiers leave the offsets of a group that has moved alone; see `rounds/groups.rs`. So audits
//! store the source's offsets at the move, and report a group that is behind in the target, or has
//! gone on committing in the source.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use thalweg_client::admin::DescribedGroup;
use thalweg_client::{LeaderEpoch, Offset, PartitionIndex};
use thalweg_operations::migration::{MigrationState, StateEntry, StateEntryChange};
use thalweg_verdicts::Finding;
use thalweg_verdicts::table::verify;

use super::commits::commit_in;
use super::first_copies::FirstCopies;
use super::queues::{Jobs, Reaches, uncompared_letters};
use super::result::Audit;
use crate::findings::{about_group, is_difference};
use crate::inventory::{Inventory, InventoryAction};
use crate::plan::GroupCommit;
use crate::rounds::digest;
use crate::source::{GroupKind, GroupOffset, GroupOffsets, SourceError, SourceGroup};

/// The stored offsets of a group in the source, by `TOPIC/PARTITION`. Each is from the last time
/// that both clusters had the same offset, or else from the first audit after the move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct MovedGroup(BTreeMap<String, i64>);

impl StateEntry for MovedGroup {
    const KIND: &'static str = "group";
}

impl MovedGroup {
    fn change(&self, source: &str, group: &str) -> StateEntryChange {
        if self.0.is_empty() {
            StateEntryChange::remove::<Self>(source, group)
        } else {
            StateEntryChange::set(source, group, self)
        }
    }
}

/// The key of a partition in a [`MovedGroup`].
fn partition_key(topic: &str, partition: PartitionIndex) -> String {
    format!("{topic}/{partition}")
}

/// The key of a queue's reach in a [`MovedGroup`].
fn reach_key(topic: &str, partition: PartitionIndex) -> String {
    format!("{topic}/{partition}/reach")
}

/// The change that removes the stored offsets which these commits outdate. A copier stores it
/// before it commits. Each commit comes with the name of its topic.
pub(crate) fn before_commit<'a>(
    state: &MigrationState,
    source: &str,
    group: &str,
    commits: impl Iterator<Item = (&'a str, &'a GroupCommit)>,
) -> Option<StateEntryChange> {
    let mut moved: MovedGroup = state.get(source, group)?;
    let stored = moved.0.len();
    for (topic, commit) in commits {
        moved.0.remove(&reach_key(topic, commit.partition.partition));
        let key = partition_key(topic, commit.partition.partition);
        if moved.0.get(&key) != Some(&commit.offset.get()) {
            moved.0.remove(&key);
        }
    }
    (moved.0.len() < stored).then(|| moved.change(source, group))
}

/// One group of the source, and its state in the target.
pub(super) struct GroupFacts<'a> {
    pub(super) group: &'a SourceGroup,
    pub(super) theirs: Result<GroupOffsets, SourceError>,
    pub(super) ours: Option<&'a DescribedGroup>,
    pub(super) exported: Vec<Jobs>,
}

/// The facts that concern all groups.
pub(super) struct Moves<'a> {
    pub(super) inventory: &'a Inventory,
    pub(super) state: &'a MigrationState,
    /// The id of the source's cluster.
    pub(super) source: &'a str,
    pub(super) actions: &'a BTreeMap<String, InventoryAction>,
}

impl Moves<'_> {
    /// Adds the findings, and the changes of the stored state. `only_here` has the target's groups
    /// that the source does not list.
    pub(super) fn judge(
        &self,
        groups: &[GroupFacts<'_>],
        only_here: &[&DescribedGroup],
        audit: &mut Audit,
    ) {
        let mut first_copies = FirstCopies::new(self.state, self.source, self.actions);
        for facts in groups {
            match &facts.theirs {
                Ok(theirs) => self.judge_group(facts, theirs, &mut first_copies, audit),
                Err(error) => {
                    let finding = about_group(verify::GROUP_UNREAD, &facts.group.name);
                    audit.verdict.add(finding.with("cause", error));
                }
            }
        }
        audit.changes.extend(first_copies.finish());
        for ours in only_here {
            audit.verdict.extend(self.unlisted(ours, &GroupOffsets::default()));
        }
    }

    pub(super) fn is_mirror(&self, topic: &str) -> bool {
        matches!(self.actions.get(topic), Some(InventoryAction::Follow(_)))
    }

    fn judge_group(
        &self,
        facts: &GroupFacts<'_>,
        theirs: &GroupOffsets,
        first_copies: &mut FirstCopies<'_>,
        audit: &mut Audit,
    ) {
        let name = &facts.group.name;
        let ours = facts.ours;
        let exported = &facts.exported;
        audit.verdict.extend(self.withheld(facts.group, theirs));
        audit.verdict.extend(uncompared_letters(self.inventory, name, theirs, exported));
        audit.verdict.extend(ours.and_then(|ours| self.unlisted(ours, theirs)));
        audit.verdict.extend(ours.map_or_default(|ours| self.ahead(ours, theirs, exported)));
        let stored: MovedGroup = self.state.get(self.source, name).unwrap_or_default();
        let mut offsets =
            OffsetComparison { group: name, ours, moved: stored.clone(), equal: BTreeMap::new() };
        let mut findings = Vec::new();
        for there in &theirs.offsets {
            let Some(action) = self.actions.get(&there.topic) else { continue };
            findings.extend(offsets.judge(there, None, action));
            let reaches = ours.and_then(|ours| Reaches::of(there, ours, exported));
            if reaches.is_some() {
                findings.extend(offsets.judge(there, reaches, action));
            }
        }
        findings.extend(ours.and_then(|ours| first_copies.judge(ours, theirs, exported)));
        // Judge every offset, but report only one: a difference rather than a warning.
        audit.verdict.extend(findings.into_iter().min_by_key(|finding| !is_difference(finding)));
        let OffsetComparison { mut moved, mut equal, .. } = offsets;
        audit.changes.extend((moved != stored).then(|| moved.change(self.source, name)));
        if !equal.is_empty() {
            moved.0.append(&mut equal);
            audit.equal_offsets.push(moved.change(self.source, name));
        }
    }

    /// The finding about a queue whose state the source withholds, so that it cannot count as
    /// equal. Like a known state, it is a difference only in a mirror.
    fn withheld(&self, group: &SourceGroup, theirs: &GroupOffsets) -> Option<Finding> {
        let audited = theirs.unstable.iter().filter(|(topic, _)| self.actions.contains_key(topic));
        let (topic, partition) = audited.min_by_key(|(topic, _)| !self.is_mirror(topic))?;
        let code = if self.is_mirror(topic) {
            verify::QUEUE_WITHHELD
        } else {
            verify::QUEUE_WITHHELD_ELSEWHERE
        };
        (group.kind == GroupKind::Share).then(|| {
            about_group(code, &group.name).with("topic", topic).with("partition", partition)
        })
    }

    /// The finding about copied offsets in a mirror that the source no longer lists. They are kept,
    /// because they may only have expired or be hidden there.
    fn unlisted(&self, ours: &DescribedGroup, theirs: &GroupOffsets) -> Option<Finding> {
        let stable = theirs.offsets.iter().map(|offset| (offset.topic.as_str(), offset.partition));
        let unstable =
            theirs.unstable.iter().map(|(topic, partition)| (topic.as_str(), *partition));
        let listed: BTreeSet<_> = stable.chain(unstable).collect();
        let topic = ours.offsets.iter().find(|topic| {
            self.is_mirror(&topic.name)
                && topic.partitions.iter().any(|stored| {
                    stored.leader_epoch == LeaderEpoch::COPIED
                        && stored.committed != Offset::NONE
                        && !listed.contains(&(topic.name.as_str(), stored.partition))
                })
        })?;
        let finding = about_group(verify::OFFSETS_UNLISTED, &ours.group).with("topic", &topic.name);
        ours.members.is_empty().then_some(finding)
    }

    /// A finding for each mirror in which a group has read further than in the source. A promotion
    /// needs their detail `members`.
    fn ahead(
        &self,
        ours: &DescribedGroup,
        theirs: &GroupOffsets,
        exported: &[Jobs],
    ) -> Vec<Finding> {
        let is_ahead = |there: &&GroupOffset| {
            let Some(here) = commit_in(ours, there) else { return false };
            let reaches = Reaches::of(there, ours, exported);
            self.is_mirror(&there.topic)
                && here.leader_epoch != LeaderEpoch::COPIED
                && (here.committed > there.offset || reaches.is_some_and(|it| it.ours > it.theirs))
        };
        let mut topics = BTreeSet::new();
        let firsts = theirs.offsets.iter().filter(is_ahead).filter(|it| topics.insert(&it.topic));
        let findings = firsts.map(|GroupOffset { topic, partition, offset, .. }| {
            let finding = about_group(verify::GROUP_AHEAD, &ours.group).with("topic", topic);
            let finding = finding.with("partition", partition).with("offset", offset);
            finding.with("members", ours.members.len())
        });
        findings.collect()
    }
}

/// The comparison of one group's offsets.
struct OffsetComparison<'a> {
    group: &'a str,
    ours: Option<&'a DescribedGroup>,
    moved: MovedGroup,
    /// The offsets that both clusters have, and that are not stored yet.
    equal: BTreeMap<String, i64>,
}

impl OffsetComparison<'_> {
    /// The finding about one offset of the source's group. With `reaches`, judges them instead of
    /// the committed offsets.
    fn judge(
        &mut self,
        theirs: &GroupOffset,
        reaches: Option<Reaches>,
        action: &InventoryAction,
    ) -> Option<Finding> {
        let GroupOffset { topic, partition, entries, .. } = theirs;
        let group = self.group;
        let found = self.ours.and_then(|ours| commit_in(ours, theirs));
        let offset = reaches.map_or(theirs.offset, |it| it.theirs);
        let our_offset = found.map(|found| reaches.map_or(found.committed, |it| it.ours));
        let (key, noun) = if reaches.is_some() {
            (reach_key(topic, *partition), "the end of its delivered jobs")
        } else {
            (partition_key(topic, *partition), "its offset")
        };
        let is_behind = our_offset.unwrap_or(Offset::ZERO) < offset;
        let with_offsets = |code| {
            let here = our_offset.map_or_else(|| "none".to_owned(), |it| it.to_string());
            let offsets = format!(
                "in partition {partition} of topic {topic}, {noun} is {offset} in the source, and \
                 {here} in the target"
            );
            about_group(code, group).with("offsets", offsets)
        };
        // The retry of an earlier job moves neither the start offset nor the reach.
        let may_have_retried = reaches.is_some()
            && found.zip(entries.as_ref()).is_some_and(|(ours, entries)| {
                ours.committed < offset && ours.metadata != digest(entries)
            });
        let jobs_in_both =
            may_have_retried.then(|| about_group(verify::JOBS_IN_BOTH, group).with("topic", topic));
        let has_moved = self.ours.is_some_and(|ours| !ours.members.is_empty())
            || found.is_some_and(|ours| ours.leader_epoch != LeaderEpoch::COPIED);
        let finding = match action {
            InventoryAction::Follow(_) if has_moved => {
                let has_gone_on = *self.moved.0.entry(key).or_insert(offset.get()) != offset.get();
                let is_in_both = is_behind || has_gone_on;
                return is_in_both.then(|| with_offsets(verify::GROUP_IN_BOTH)).or(jobs_in_both);
            }
            InventoryAction::Follow(_) if our_offset == Some(offset) => {
                if self.moved.0.get(&key) == Some(&offset.get()) {
                    return None;
                }
                self.equal.insert(key.clone(), offset.get());
                None
            }
            InventoryAction::Follow(_) => None,
            // A redrive lowers the start offset of a queue.
            InventoryAction::Promoted
                if is_behind && has_moved && entries.is_some() && reaches.is_none() =>
            {
                Some(with_offsets(verify::JOBS_FINISHED_THERE))
            }
            InventoryAction::Promoted => {
                is_behind.then(|| with_offsets(verify::GROUP_BEHIND)).or(jobs_in_both)
            }
            InventoryAction::Create | InventoryAction::Leave(_) => {
                Some(about_group(verify::GROUP_WITHOUT_MIRROR, group).with("topic", topic))
            }
        };
        self.moved.0.remove(&key);
        finding
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::tests::{assert_codes, described_group, source_offsets, topic_id};

    #[test]
    fn unfinished_jobs_in_both_clusters_may_be_retried() {
        let entries = Bytes::from_static(b"entries");
        let mut theirs = source_offsets(3).offsets.remove(0);
        theirs.entries = Some(entries.clone());
        let reaches = Some(Reaches { theirs: Offset::new(5), ours: Offset::new(5) });
        let judge = |ours: &DescribedGroup| {
            let mut offsets = OffsetComparison {
                group: "billing",
                ours: Some(ours),
                moved: MovedGroup::default(),
                equal: BTreeMap::new(),
            };
            offsets.judge(&theirs, reaches, &InventoryAction::Follow(topic_id()))
        };
        let mut ours = described_group(3, LeaderEpoch::FIRST);
        assert_codes(judge(&ours), &[verify::JOBS_IN_BOTH]);
        ours.offsets[0].partitions[0].metadata = digest(&entries);
        assert_codes(judge(&ours), &[]);
    }
}
