//! The facts that an audit needs about queues.
//!
//! One unfinished job holds a queue's start offset. So audits also compare its *reach*: the offset
//! from which no job was delivered, or changed by an operator. The digest of the entries would not
//! do, because a leader also changes them without workers.

use bytes::Bytes;
use thalweg_base::config::{GroupSettings, QUEUE_PAUSED};
use thalweg_client::{Admin, DescribedGroup, GroupSetting, LeaderEpoch, Offset, QueueEntries};
use thalweg_operations::Failure;
use thalweg_operations::migration::{CopiedPause, Finding, MigrationState, Subject};
use thalweg_queues::ExportSummary;

use super::result::{Audit, Clusters};
use crate::inventory::{Inventory, of_source};
use crate::source::{Group, GroupOffset, GroupOffsets, Setting, SourceError, SourceErrorKind};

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
        exported: &[QueueEntries],
    ) -> Option<Self> {
        let their_reach = reach(theirs.offset, theirs.entries.as_ref()?)?;
        let topic = group.offsets.iter().find(|it| it.name == theirs.topic)?.topic;
        let ours = exported
            .iter()
            .find(|ours| ours.topic == topic && ours.partition == theirs.partition)?;
        Some(Self { theirs: their_reach, ours: reach(ours.start, ours.entries.as_ref()?)? })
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

/// The remark about dead jobs in a promoted topic, unless the source has the same entries. A
/// finished redrive moves neither the start offset nor the reach.
pub(super) fn doubt_letters(
    inventory: &Inventory,
    queue: &str,
    theirs: &GroupOffsets,
    exported: &[QueueEntries],
) -> Option<Finding> {
    let is_doubtful = |there: &GroupOffset| {
        let id = inventory.targets.get(&there.topic).map(|(id, _)| *id);
        let ours = exported
            .iter()
            .find(|here| Some(here.topic) == id && here.partition == there.partition);
        let differing = ours.filter(|it| it.entries != there.entries);
        differing.and_then(|it| it.entries.as_ref()).is_some_and(|entries| dead_jobs(entries) > 0)
            && inventory.has_promoted_topic(&there.topic)
            && !inventory.mirrors_target(&there.topic)
    };
    let message = format!(
        "queue {queue} has dead letters that may have been redriven in the source since their \
         copy; a redrive here would run those jobs again"
    );
    theirs.offsets.iter().any(is_doubtful).then(|| Finding::remark(Subject::Group, queue, message))
}

/// The entries in the target. Empty unless both clusters can export the group as a queue.
pub(crate) async fn export_ours(
    admin: &Admin,
    ours: Option<&DescribedGroup>,
    theirs: &GroupOffsets,
) -> Result<Vec<QueueEntries>, Failure> {
    let has_entries = theirs.offsets.iter().any(|it| it.entries.is_some());
    let Some(ours) = ours.filter(|_| has_entries) else { return Ok(Vec::new()) };
    match admin.export_queue(&ours.group).await.map_err(Failure::from) {
        Err(failure) if !failure.kind().is_retriable() => Ok(Vec::new()),
        exported => exported,
    }
}

/// Compares the settings of the source's `queues`. `described` has the target's groups.
pub(super) async fn compare_settings(
    clusters: &Clusters<'_>,
    queues: &[Group],
    described: &[DescribedGroup],
    state: &MigrationState,
    audit: &mut Audit,
) -> Result<(), Failure> {
    let Clusters { admin, source, scope, .. } = clusters;
    let results = source.group_settings(queues).await.map_err(|error| of_source(&error))?;
    for (Group { name, .. }, result) in queues.iter().zip(results) {
        let theirs = match result {
            Ok(theirs) => theirs,
            Err(error) if error.is_retriable() => return Err(of_source(&error)),
            Err(error) => {
                audit.findings.push(unreadable(name, &error));
                continue;
            }
        };
        let Some(group) = described.iter().find(|group| group.group == *name) else { continue };
        let ours = match admin.group_settings(name).await.map_err(Failure::from) {
            // A plan or a copier goes on without this right.
            Err(failure) if !failure.kind().is_retriable() && scope.promoting.is_empty() => {
                audit.pending_setting = Some(failure.into_text());
                continue;
            }
            ours => ours?,
        };
        let comparison = SettingsComparison {
            queue: name,
            ours,
            is_final: !scope.promoting.is_empty() || has_moved(group),
            is_pause_copied: state.get::<CopiedPause>(source.cluster_id(), name).is_some(),
        };
        for setting in &theirs {
            comparison.judge(setting, audit);
        }
    }
    Ok(())
}

fn unreadable(queue: &str, error: &SourceError) -> Finding {
    let message = format!(
        "the settings of queue {queue} are not copied, so it may run here without its key order, \
         pause and dead letters: {error}"
    );
    let is_difference = error.kind == SourceErrorKind::Denied;
    Finding { is_difference, ..Finding::remark(Subject::Group, queue, message) }
}

fn has_moved(group: &DescribedGroup) -> bool {
    let mut offsets = group.offsets.iter().flat_map(|topic| &topic.partitions);
    !group.members.is_empty()
        || offsets
            .any(|ours| ours.committed != Offset::NONE && ours.leader_epoch != LeaderEpoch::COPIED)
}

/// The target's side of a queue's settings.
struct SettingsComparison<'a> {
    queue: &'a str,
    ours: Vec<GroupSetting>,
    /// Whether no further copy of the settings is expected.
    is_final: bool,
    is_pause_copied: bool,
}

impl SettingsComparison<'_> {
    fn judge(&self, theirs: &Setting, audit: &mut Audit) {
        let Setting { name: key, value, .. } = theirs;
        let queue = self.queue;
        let Some(ours) = self.ours.iter().find(|ours| ours.key == *key) else {
            if theirs.is_own {
                let message = format!("queue {queue}: its setting {key} is unknown here");
                audit.findings.push(Finding::remark(Subject::Group, queue, message));
            }
            return;
        };
        let here = &ours.value;
        let stored = GroupSettings::check(key, Some(value.as_str())).ok().flatten();
        if here == value || stored.as_ref() == Some(here) {
            return;
        }
        let there = format!("queue {queue}: {key} is {value:?} in the source");
        let is_own_pause = key == QUEUE_PAUSED && here == "true" && !self.is_pause_copied;
        if self.is_final || is_own_pause || stored.is_none() {
            let message = format!("{there}, but stays {here:?} here");
            audit.findings.push(Finding::remark(Subject::Group, queue, message));
        } else if audit.pending_setting.is_none() {
            audit.pending_setting = Some(format!(
                "{there}, and {here:?} in the target; the copier copies it or says why not"
            ));
        }
    }
}
