//! The part of an audit that compares the offsets of groups in the source ("theirs") and the target
//! ("ours"). It reports only what further copying will not cure.
//!
//! A group has *moved* once it has members, or commits of its own, in the target. Copiers then
//! leave its offsets alone. So audits store the source's offsets at the move, and report a group
//! that is behind in the target, or has gone on committing in the source.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use thalweg_client::{Admin, DescribedGroup, LeaderEpoch, Offset, PartitionIndex, QueueEntries};
use thalweg_operations::migration::{
    Change, Entry, Finding, MigrationState, PROGRESS_GROUP, Subject,
};
use thalweg_operations::{Failure, FailureKind};

use super::commits::{REMEDY, commit_in};
use super::first_copies::FirstCopies;
use super::queues::{Reaches, compare_settings, doubt_letters, export_ours};
use super::result::{Audit, Clusters};
use crate::inventory::{Action, of_source, source_groups};
use crate::plan::GroupCommit;
use crate::rounds::digest;
use crate::source::{Group, GroupKind, GroupOffset, GroupOffsets};

/// The most groups in one description.
const DESCRIBED_MAX: usize = 100;

/// The stored offsets of a group in the source, by `TOPIC/PARTITION`. Each is from the last time
/// that both clusters had the same offset, or else from the first audit after the move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct MovedGroup(BTreeMap<String, i64>);

impl Entry for MovedGroup {
    const KIND: &'static str = "group";
}

impl MovedGroup {
    fn change(&self, source: &str, group: &str) -> Change {
        if self.0.is_empty() {
            Change::remove::<Self>(source, group)
        } else {
            Change::set(source, group, self)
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
) -> Option<Change> {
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

/// Describes those of the source's `groups` that the target has, too. They must be sorted by name.
pub(crate) async fn target_groups(
    admin: &Admin,
    groups: &[Group],
) -> Result<Vec<DescribedGroup>, Failure> {
    if groups.is_empty() {
        return Ok(Vec::new());
    }
    let mut names = target_names(admin).await?;
    names.retain(|name| groups.binary_search_by(|it| it.name.cmp(name)).is_ok());
    describe(admin, &names).await
}

/// The target's groups and queues that have offsets in this topic.
pub(crate) async fn target_readers(admin: &Admin, topic: &str) -> Result<Vec<String>, Failure> {
    let mut names = target_names(admin).await?;
    names.retain(|name| name != PROGRESS_GROUP);
    let mut groups = describe(admin, &names).await?;
    groups.retain(|group| group.offsets.iter().any(|read| read.name == topic));
    Ok(groups.into_iter().map(|it| it.group).collect())
}

async fn target_names(admin: &Admin) -> Result<Vec<String>, Failure> {
    let listing = admin.list_groups(&[]).await?;
    if let Some(shard) = listing.missing.first() {
        let text = format!("the target's list of groups is incomplete: {}", shard.error.message);
        return Err(Failure::new(FailureKind::Unavailable, text));
    }
    Ok(listing.groups.into_iter().map(|it| it.group).collect())
}

async fn describe(admin: &Admin, names: &[String]) -> Result<Vec<DescribedGroup>, Failure> {
    let mut described = Vec::new();
    for names in names.chunks(DESCRIBED_MAX) {
        described.extend(admin.describe_groups(names).await?);
    }
    Ok(described)
}

pub(super) async fn compare(clusters: &Clusters<'_>, audit: &mut Audit) -> Result<(), Failure> {
    let Clusters { admin, source, inventory, scope } = clusters;
    if scope.skips_groups() {
        return Ok(());
    }
    // Ours are read first: a group that has moved by then has made its last commit in the source.
    let mut names = target_names(admin).await?;
    names.retain(|name| name != PROGRESS_GROUP && !scope.excludes_group(name));
    let ours = describe(admin, &names).await?;
    let mut unlisted: BTreeMap<_, _> = ours.iter().map(|group| (&group.group, group)).collect();
    let mut groups = source_groups(source).await.map_err(|error| of_source(&error))?;
    groups.retain(|group| !scope.excludes_group(&group.name));
    // After our offsets, because a copier removes an entry before it commits another offset.
    let mut state = inventory.state.clone();
    state.refresh(admin).await?;
    let actions: BTreeMap<_, _> = inventory.audited(scope).into_iter().collect();
    let cluster = source.cluster_id();
    let mut first_copies = FirstCopies::new(&state, cluster, &actions);
    let mut queues = Vec::new();
    for (group, read) in groups.iter().zip(source.group_offsets(&groups).await) {
        let name = &group.name;
        let ours = unlisted.remove(name);
        let theirs = match read {
            Ok(read) => read,
            Err(error) if error.is_retriable() => return Err(of_source(&error)),
            Err(error) => {
                let message = format!("group {name} is not copied: {error}");
                audit.findings.push(Finding::difference(Subject::Group, name, message));
                continue;
            }
        };
        audit.findings.extend(unknown_state(group, &theirs, &actions));
        let exported = export_ours(admin, ours, &theirs).await?;
        audit.findings.extend(doubt_letters(inventory, name, &theirs, &exported));
        let is_mirrored = theirs
            .offsets
            .iter()
            .any(|offset| matches!(actions.get(&offset.topic), Some(Action::Follow(_))));
        if group.kind == GroupKind::Share && is_mirrored {
            queues.push(group.clone());
        }
        let stored: MovedGroup = state.get(cluster, name).unwrap_or_default();
        let mut moved = stored.clone();
        let mut equal = BTreeMap::new();
        audit.findings.extend(ours.and_then(|ours| outdated(ours, &theirs, &actions)));
        audit.findings.extend(ours.and_then(|ours| ahead(ours, &theirs, &exported, &actions)));
        let mut findings = Vec::new();
        for theirs in &theirs.offsets {
            let Some(action) = actions.get(&theirs.topic) else { continue };
            findings.extend(judge(name, theirs, None, action, ours, &mut moved, &mut equal));
            let reaches = ours.and_then(|ours| Reaches::of(theirs, ours, &exported));
            if reaches.is_some() {
                findings.extend(judge(name, theirs, reaches, action, ours, &mut moved, &mut equal));
            }
        }
        findings.extend(ours.and_then(|ours| first_copies.judge(ours, &theirs, &exported)));
        // Judge every offset, but report only one: a difference rather than a remark.
        audit.findings.extend(findings.into_iter().min_by_key(|finding| !finding.is_difference));
        audit.changes.extend((moved != stored).then(|| moved.change(cluster, name)));
        if !equal.is_empty() {
            moved.0.append(&mut equal);
            audit.equal_offsets.push(moved.change(cluster, name));
        }
    }
    audit.changes.extend(first_copies.finish());
    for ours in unlisted.into_values() {
        audit.findings.extend(outdated(ours, &GroupOffsets::default(), &actions));
    }
    compare_settings(clusters, &queues, &ours, &state, audit).await
}

/// The finding about a queue whose state the source withholds, so that it cannot count as equal.
/// Like a known state, it is a difference only in a mirror.
fn unknown_state(
    group: &Group,
    theirs: &GroupOffsets,
    actions: &BTreeMap<String, Action>,
) -> Option<Finding> {
    let is_mirror = |topic: &str| matches!(actions.get(topic), Some(Action::Follow(_)));
    let audited = theirs.unstable.iter().filter(|(topic, _)| actions.contains_key(topic));
    let (topic, partition) = audited.min_by_key(|(topic, _)| !is_mirror(topic))?;
    let name = &group.name;
    let message = format!(
        "queue {name} is not compared: the source has not yet checked it against the log of \
         {topic}:{partition}; try again"
    );
    let is_difference = is_mirror(topic);
    let finding = Finding { is_difference, ..Finding::remark(Subject::Group, name, message) };
    (group.kind == GroupKind::Share).then_some(finding)
}

/// The finding about copied offsets in a mirror that the source no longer lists. They are kept,
/// because they may only have expired or be hidden there.
fn outdated(
    ours: &DescribedGroup,
    theirs: &GroupOffsets,
    actions: &BTreeMap<String, Action>,
) -> Option<Finding> {
    let stable = theirs.offsets.iter().map(|offset| (offset.topic.as_str(), offset.partition));
    let unstable = theirs.unstable.iter().map(|(topic, partition)| (topic.as_str(), *partition));
    let listed: BTreeSet<_> = stable.chain(unstable).collect();
    let topic = ours.offsets.iter().find(|topic| {
        matches!(actions.get(&topic.name), Some(Action::Follow(_)))
            && topic.partitions.iter().any(|stored| {
                stored.leader_epoch == LeaderEpoch::COPIED
                    && stored.committed != Offset::NONE
                    && !listed.contains(&(topic.name.as_str(), stored.partition))
            })
    })?;
    let name = &ours.group;
    let message = format!(
        "group {name} has copied offsets in topic {} that the source no longer lists; it continues \
         at them here, unless you run `thalweg group delete-offsets`",
        topic.name
    );
    ours.members.is_empty().then(|| Finding::remark(Subject::Group, name, message))
}

/// The remark about a group that has read further in a mirror than in the source. A rehearsal after
/// the group's last commit in the source leaves the same offsets as a move.
fn ahead(
    ours: &DescribedGroup,
    theirs: &GroupOffsets,
    exported: &[QueueEntries],
    actions: &BTreeMap<String, Action>,
) -> Option<Finding> {
    let is_ahead = |there: &&GroupOffset| {
        let Some(here) = commit_in(ours, there) else { return false };
        let reaches = Reaches::of(there, ours, exported);
        matches!(actions.get(&there.topic), Some(Action::Follow(_)))
            && here.leader_epoch != LeaderEpoch::COPIED
            && (here.committed > there.offset || reaches.is_some_and(|it| it.ours > it.theirs))
    };
    let GroupOffset { topic, partition, offset, .. } = theirs.offsets.iter().find(is_ahead)?;
    let name = &ours.group;
    let message = format!(
        "group {name} is further here than in the source, which is right if it has moved; after a \
         rehearsal it skips the rehearsed records, as in partition {partition} of topic {topic} \
         from offset {offset} on: stop it, and run `thalweg group delete-offsets` for a new copy, \
         or in a promoted topic `thalweg group reset` to the source's offsets"
    );
    Some(Finding::remark(Subject::Group, name, message))
}

/// The finding about one offset of the source's group. Updates `moved`, and adds the offset to
/// `equal` if the target has it, too, and that is not stored yet. With `reaches`, judges them
/// instead of the committed offsets.
fn judge(
    name: &str,
    theirs: &GroupOffset,
    reaches: Option<Reaches>,
    action: &Action,
    ours: Option<&DescribedGroup>,
    moved: &mut MovedGroup,
    equal: &mut BTreeMap<String, i64>,
) -> Option<Finding> {
    let GroupOffset { topic, partition, entries, .. } = theirs;
    let found = ours.and_then(|ours| commit_in(ours, theirs));
    let offset = reaches.map_or(theirs.offset, |it| it.theirs);
    let our_offset = found.map(|found| reaches.map_or(found.committed, |it| it.ours));
    let (key, subject) = if reaches.is_some() {
        (reach_key(topic, *partition), "the end of its delivered jobs")
    } else {
        (partition_key(topic, *partition), "its offset")
    };
    let is_behind = our_offset.unwrap_or(Offset::ZERO) < offset;
    let here = our_offset.map_or_else(|| "none".to_owned(), |it| it.to_string());
    let offsets = format!(
        "in partition {partition} of topic {topic}, {subject} is {offset} in the source, and {here} in the target"
    );
    // The retry of an earlier job moves neither the start offset nor the reach.
    let may_have_retried = reaches.is_some()
        && found.zip(entries.as_ref()).is_some_and(|(ours, entries)| {
            ours.committed < offset && ours.metadata != digest(entries)
        });
    let doubt = may_have_retried.then(|| {
        format!(
            "queue {name} has unfinished jobs of topic {topic} in both clusters; jobs that a \
             worker has finished in the source since their copy run again here"
        )
    });
    let has_moved = ours.is_some_and(|group| !group.members.is_empty())
        || found.is_some_and(|ours| ours.leader_epoch != LeaderEpoch::COPIED);
    let remark = match action {
        Action::Follow(_) if has_moved => {
            let has_gone_on = *moved.0.entry(key).or_insert(offset.get()) != offset.get();
            let message = format!(
                "group {name} has run in both clusters, so it would repeat or skip records: \
                 {offsets}; {REMEDY}"
            );
            return (is_behind || has_gone_on)
                .then(|| Finding::difference(Subject::Group, name, message))
                .or_else(|| doubt.map(|doubt| Finding::remark(Subject::Group, name, doubt)));
        }
        Action::Follow(_) if our_offset == Some(offset) => {
            if moved.0.get(&key) == Some(&offset.get()) {
                return None;
            }
            equal.insert(key.clone(), offset.get());
            None
        }
        Action::Follow(_) => None,
        // A redrive lowers the start offset of a queue.
        Action::Promoted if is_behind && has_moved && entries.is_some() && reaches.is_none() => {
            Some(format!(
                "queue {name} has unfinished jobs that are finished in the source; unless they \
                 were redriven here, they run twice: {offsets}"
            ))
        }
        Action::Promoted => is_behind.then(|| {
            format!("group {name} is not copied in a promoted topic, and is further in the source: {offsets}")
        }).or(doubt),
        Action::Create | Action::Leave(_) => {
            Some(format!("group {name} has offsets in topic {topic}, which has no mirror"))
        }
    };
    moved.0.remove(&key);
    remark.map(|message| Finding::remark(Subject::Group, name, message))
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{BrokerId, TopicId};

    use super::*;

    #[test]
    fn withheld_queue_is_a_difference_only_in_a_mirror() {
        let name = "mail".to_owned();
        let queue = Group { name, kind: GroupKind::Share, coordinator: BrokerId::NONE };
        let actions = BTreeMap::from([
            ("promoted".to_owned(), Action::Promoted),
            ("mirror".to_owned(), Action::Follow(TopicId::from_bytes([1; 16]))),
        ]);
        let mut theirs = GroupOffsets::default();
        for (topic, expected) in [("promoted", false), ("mirror", true)] {
            theirs.unstable.push((topic.to_owned(), PartitionIndex::new(0)));
            let finding = unknown_state(&queue, &theirs, &actions).unwrap();
            assert_eq!(finding.is_difference, expected);
        }
    }
}
