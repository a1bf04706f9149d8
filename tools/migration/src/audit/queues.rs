//! The facts that an audit needs about queues.
//!
//! One unfinished job holds a queue's start offset. So audits also compare its *reach*: the offset
//! from which no job was delivered, or changed by an operator. The digest of the entries would not
//! do, because a leader also changes them without workers.

use bytes::Bytes;
use thalweg_client::admin::{DescribedGroup, QueueEntries};
use thalweg_client::{Admin, LeaderEpoch, Offset, PartitionIndex, TopicId};
use thalweg_config::{GroupSettings, QUEUE_PAUSED};
use thalweg_operations::Failure;
use thalweg_operations::migration::{CopiedPause, MigrationState};
use thalweg_queues::ExportSummary;
use thalweg_verdicts::Finding;
use thalweg_verdicts::table::verify;

use super::result::{Audit, Clusters};
use crate::findings::about_group;
use crate::inventory::{Inventory, of_source};
use crate::source::{
    GroupOffset, GroupOffsets, Setting, SourceError, SourceErrorKind, SourceGroup,
};

/// The state of a queue in one partition of the target.
#[derive(Clone, Debug)]
pub(crate) struct Jobs {
    pub(crate) topic: TopicId,
    pub(crate) partition: PartitionIndex,
    pub(crate) start: Offset,
    /// `None` if the user may not read the topic, or the entries are too large.
    pub(crate) entries: Option<Bytes>,
    /// `None` if the entries are missing, or have the format of another release.
    pub(crate) reach: Option<Offset>,
    pub(crate) has_dead_entries: bool,
}

impl From<QueueEntries> for Jobs {
    fn from(exported: QueueEntries) -> Self {
        let QueueEntries { topic, partition, start, entries, .. } = exported;
        Self {
            topic,
            partition,
            start,
            reach: entries.as_ref().and_then(|entries| reach(start, entries)),
            has_dead_entries: entries.as_ref().is_some_and(|entries| dead_jobs(entries) > 0),
            entries,
        }
    }
}

/// The reach of a queue in one partition, in both clusters.
#[derive(Clone, Copy)]
pub(super) struct Reaches {
    pub(super) theirs: Offset,
    pub(super) ours: Offset,
}

impl Reaches {
    /// `None` unless both clusters have exported their entries.
    pub(super) fn of(
        theirs: &GroupOffset,
        group: &DescribedGroup,
        exported: &[Jobs],
    ) -> Option<Self> {
        let their_reach = reach(theirs.offset, theirs.entries.as_ref()?)?;
        let topic = group.offsets.iter().find(|it| it.name == theirs.topic)?.topic;
        let ours = exported
            .iter()
            .find(|ours| ours.topic == topic && ours.partition == theirs.partition)?;
        Some(Self { theirs: their_reach, ours: ours.reach? })
    }
}

pub(crate) fn reach(start: Offset, entries: &Bytes) -> Option<Offset> {
    if entries.is_empty() {
        return Some(start);
    }
    Some(start.max(ExportSummary::of_export(entries)?.touched_end?))
}

/// Whether a leader has found new jobs between two exports, which show no sign of a worker or of a
/// redrive. The retry of an earlier job leaves no such sign.
pub(crate) fn has_only_scanned(start: Offset, earlier: &Bytes, later: &Bytes) -> bool {
    let end =
        |entries: &Bytes| ExportSummary::of_export(entries).map_or(start, |it| it.scanned_end);
    end(later) > end(earlier)
        && reach(start, later) == reach(start, earlier)
        && dead_jobs(later) == dead_jobs(earlier)
}

fn dead_jobs(entries: &Bytes) -> u64 {
    ExportSummary::of_export(entries).map_or(0, |it| it.dead_jobs)
}

/// The finding about dead jobs in a promoted topic, unless the source has the same entries. A
/// finished redrive moves neither the start offset nor the reach.
pub(super) fn uncompared_letters(
    inventory: &Inventory,
    queue: &str,
    theirs: &GroupOffsets,
    exported: &[Jobs],
) -> Option<Finding> {
    let may_differ = |there: &GroupOffset| {
        let id = inventory.targets.get(&there.topic).map(|(id, _)| *id);
        let ours = exported
            .iter()
            .find(|here| Some(here.topic) == id && here.partition == there.partition);
        ours.is_some_and(|ours| ours.has_dead_entries && ours.entries != there.entries)
            && inventory.has_promoted_topic(&there.topic)
            && !inventory.mirrors_target(&there.topic)
    };
    theirs
        .offsets
        .iter()
        .any(may_differ)
        .then(|| about_group(verify::LETTERS_REDRIVEN_THERE, queue))
}

/// The entries in the target. Empty unless both clusters can export the group as a queue.
pub(crate) async fn export_ours(
    admin: &Admin,
    ours: Option<&DescribedGroup>,
    theirs: &GroupOffsets,
) -> Result<Vec<Jobs>, Failure> {
    let has_entries = theirs.offsets.iter().any(|it| it.entries.is_some());
    let Some(ours) = ours.filter(|_| has_entries) else { return Ok(Vec::new()) };
    match admin.export_queue(&ours.group).await.map_err(Failure::from) {
        Err(failure) if !failure.kind().is_retriable() => Ok(Vec::new()),
        exported => Ok(exported?.into_iter().map(Jobs::from).collect()),
    }
}

/// Compares the settings of the source's `queues`. `described` has the target's groups.
pub(super) async fn compare_settings(
    clusters: &Clusters<'_>,
    queues: &[SourceGroup],
    described: &[DescribedGroup],
    state: &MigrationState,
    audit: &mut Audit,
) -> Result<(), Failure> {
    let Clusters { admin, source, scope, .. } = clusters;
    let results = source.group_settings(queues).await.map_err(|error| of_source(&error))?;
    for (SourceGroup { name, .. }, result) in queues.iter().zip(results) {
        let theirs = match result {
            Ok(theirs) => theirs,
            Err(error) if error.is_retriable() => return Err(of_source(&error)),
            Err(error) => {
                audit.verdict.add(unreadable(name, &error));
                continue;
            }
        };
        let Some(group) = described.iter().find(|group| group.group == *name) else { continue };
        let ours = match admin.group_settings(name).await.map_err(Failure::from) {
            // A plan or a copier goes on without this right.
            Err(failure) if !failure.kind().is_retriable() && scope.promoting.is_empty() => {
                audit.pending_setting = Some(hidden_here(name, failure));
                continue;
            }
            ours => ours?,
        };
        let comparison = SettingsComparison {
            queue: name,
            ours: ours.into_iter().map(|setting| (setting.key, setting.value)).collect(),
            is_final: !scope.promoting.is_empty() || has_moved(group),
            is_pause_copied: state.get::<CopiedPause>(source.cluster_id(), name).is_some(),
        };
        for setting in &theirs {
            comparison.judge(setting, audit);
        }
    }
    Ok(())
}

pub(super) fn unreadable(queue: &str, error: &SourceError) -> Finding {
    let is_denied = error.kind == SourceErrorKind::Denied;
    let code =
        if is_denied { verify::QUEUE_SETTINGS_DENIED } else { verify::QUEUE_SETTINGS_UNREAD };
    about_group(code, queue).with("cause", error)
}

pub(super) fn hidden_here(queue: &str, failure: Failure) -> Finding {
    about_group(verify::QUEUE_SETTINGS_HIDDEN, queue).with("cause", failure.into_text())
}

fn has_moved(group: &DescribedGroup) -> bool {
    let mut offsets = group.offsets.iter().flat_map(|topic| &topic.partitions);
    !group.members.is_empty()
        || offsets
            .any(|ours| ours.committed != Offset::NONE && ours.leader_epoch != LeaderEpoch::COPIED)
}

/// The target's side of a queue's settings.
pub(super) struct SettingsComparison<'a> {
    pub(super) queue: &'a str,
    /// The keys with their values.
    pub(super) ours: Vec<(String, String)>,
    /// Whether no further copy of the settings is expected.
    pub(super) is_final: bool,
    pub(super) is_pause_copied: bool,
}

impl SettingsComparison<'_> {
    pub(super) fn judge(&self, theirs: &Setting, audit: &mut Audit) {
        let Setting { name: key, value, .. } = theirs;
        let finding = |code| about_group(code, self.queue).with("setting", key);
        let Some((_, here)) = self.ours.iter().find(|(our_key, _)| our_key == key) else {
            audit.verdict.extend(theirs.is_own.then(|| finding(verify::QUEUE_SETTING_UNKNOWN)));
            return;
        };
        let stored = GroupSettings::check(key, Some(value.as_str())).ok().flatten();
        if here == value || stored.as_ref() == Some(here) {
            return;
        }
        let with_values = |code| {
            finding(code).with("there", format!("{value:?}")).with("here", format!("{here:?}"))
        };
        let is_own_pause = key == QUEUE_PAUSED && here == "true" && !self.is_pause_copied;
        if self.is_final || is_own_pause || stored.is_none() {
            audit.verdict.add(with_values(verify::QUEUE_SETTING_KEPT));
        } else if audit.pending_setting.is_none() {
            audit.pending_setting = Some(with_values(verify::QUEUE_SETTING_PENDING));
        }
    }
}
