//! Finds the groups that may have begun in a mirror without the source's offsets.
//!
//! A consumer's commit replaces the copied commit without a trace. So a copier stores the
//! partitions of a group before its first commit in them. Copiers of release 0.3.0 do not, so the
//! first audit of a mirror accepts the offsets that it finds. Each audit also stores the copies
//! that it sees, because a copier may lack the right to do so.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use thalweg_client::LeaderEpoch;
use thalweg_client::admin::DescribedGroup;
use thalweg_operations::migration::{MigrationState, STATE_TOPIC, StateEntry, StateEntryChange};
use thalweg_protocol::TopicPartition;
use thalweg_verdicts::Finding;
use thalweg_verdicts::table::verify;

use super::commits::commit_in;
use super::queues::{Jobs, Reaches};
use crate::findings::about_group;
use crate::inventory::InventoryAction;
use crate::plan::GroupCommit;
use crate::source::{GroupOffset, GroupOffsets};

/// The partitions in which a group has had an offset of the source, by the id of the mirror.
#[derive(Default, Serialize, Deserialize)]
struct CopiedPartitions(BTreeMap<String, BTreeSet<i32>>);

impl StateEntry for CopiedPartitions {
    const KIND: &'static str = "copied";
}

impl CopiedPartitions {
    /// Returns whether the partition is new.
    fn insert(&mut self, topic_partition: TopicPartition) -> bool {
        self.0
            .entry(topic_partition.topic.to_string())
            .or_default()
            .insert(topic_partition.partition.get())
    }

    fn contains(&self, topic_partition: TopicPartition) -> bool {
        self.0
            .get(&topic_partition.topic.to_string())
            .is_some_and(|all| all.contains(&topic_partition.partition.get()))
    }
}

/// Marks a mirror, by its id, whose groups have had their first audit.
#[derive(Serialize, Deserialize)]
struct AuditedMirror(bool);

impl StateEntry for AuditedMirror {
    const KIND: &'static str = "audited";
}

/// The change that a copier stores before these commits of one group.
pub(crate) fn note_copies(
    state: &MigrationState,
    source: &str,
    commits: &[GroupCommit],
) -> Option<StateEntryChange> {
    let group = &commits.first()?.group;
    let mut copied: CopiedPartitions = state.get(source, group).unwrap_or_default();
    let mut has_grown = false;
    for commit in commits {
        has_grown |= copied.insert(commit.partition);
    }
    (has_grown && !state.is_hidden()).then(|| StateEntryChange::set(source, group, &copied))
}

pub(super) struct FirstCopies<'a> {
    state: &'a MigrationState,
    source: &'a str,
    actions: &'a BTreeMap<String, InventoryAction>,
    changes: Vec<StateEntryChange>,
}

impl<'a> FirstCopies<'a> {
    pub(super) const fn new(
        state: &'a MigrationState,
        source: &'a str,
        actions: &'a BTreeMap<String, InventoryAction>,
    ) -> Self {
        Self { state, source, actions, changes: Vec::new() }
    }

    /// The difference, if the group has a commit of its own without a recorded copy before it.
    pub(super) fn judge(
        &mut self,
        ours: &DescribedGroup,
        theirs: &GroupOffsets,
        exported: &[Jobs],
    ) -> Option<Finding> {
        let name = &ours.group;
        let mut copied: CopiedPartitions = self.state.get(self.source, name).unwrap_or_default();
        let mut has_grown = false;
        let mut uncopied = None;
        for there in &theirs.offsets {
            let Some(InventoryAction::Follow(id)) = self.actions.get(&there.topic) else {
                continue;
            };
            let Some(here) = commit_in(ours, there) else { continue };
            let topic_partition = TopicPartition::new(*id, there.partition);
            let is_equal = here.committed == there.offset
                && Reaches::of(there, ours, exported).is_none_or(|it| it.ours == it.theirs);
            let is_audited =
                self.state.get::<AuditedMirror>(self.source, &id.to_string()).is_some();
            if is_equal || here.leader_epoch == LeaderEpoch::COPIED || !is_audited {
                has_grown |= copied.insert(topic_partition);
            } else if !copied.contains(topic_partition) {
                uncopied = Some(there);
            }
        }
        if has_grown {
            self.changes.push(StateEntryChange::set(self.source, name, &copied));
        }
        let GroupOffset { topic, partition, offset, .. } = uncopied?;
        let finding = about_group(verify::GROUP_WITHOUT_COPY, name)
            .with("topic", topic)
            .with("partition", partition)
            .with("offset", offset);
        Some(finding.with("state_topic", STATE_TOPIC))
    }

    /// The changes to store once all groups are judged.
    pub(super) fn finish(mut self) -> Vec<StateEntryChange> {
        if self.state.is_hidden() {
            return Vec::new();
        }
        for action in self.actions.values() {
            if let InventoryAction::Follow(id) = action {
                self.changes.push(StateEntryChange::set(
                    self.source,
                    &id.to_string(),
                    &AuditedMirror(true),
                ));
            }
        }
        self.changes
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{Offset, PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn copied_and_audited_match_their_golden_file() {
        let golden: Vec<_> =
            include_str!("../../tests/golden/first-copies.jsonl").lines().collect();
        let id = TopicId::from_bytes([1; 16]);
        let commits = [0, 2].map(|index| GroupCommit {
            group: "billing".to_owned(),
            partition: TopicPartition::new(id, PartitionIndex::new(index)),
            offset: Offset::ZERO,
            metadata: String::new(),
            replaces: None,
        });
        let state = MigrationState::default();
        let actions = BTreeMap::from([("orders".to_owned(), InventoryAction::Follow(id))]);
        let mut changes = vec![note_copies(&state, "kafka", &commits).unwrap()];
        changes.extend(FirstCopies::new(&state, "kafka", &actions).finish());
        let records = changes.iter().map(StateEntryChange::encode);
        let lines: Vec<_> = records.flat_map(|(key, value)| [key, value.unwrap()]).collect();
        assert_eq!(lines, golden);

        let copied: CopiedPartitions = serde_json::from_str(golden[1]).unwrap();
        assert!(commits.iter().all(|commit| copied.contains(commit.partition)));
        assert!(serde_json::from_str::<AuditedMirror>(golden[3]).unwrap().0);
    }
}
