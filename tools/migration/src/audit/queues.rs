//! The facts that an audit needs about queues.
//!
//! One unfinished job holds a queue's start offset. So audits also compare its *reach*: the offset
//! from which no job was delivered, or changed by an operator. The digest of the entries would not
//! do, because a leader also changes them without workers.

use bytes::Bytes;
use thalweg_base::QueueSummary;
use thalweg_base::config::GroupSettings;
use thalweg_client::{Admin, DescribedGroup, Offset, QueueEntries};
use thalweg_operations::Failure;
use thalweg_operations::migration::{Finding, Subject};
use thalweg_protocol::codec::Reader;
use thalweg_protocol::native::Wire;

use super::result::Clusters;
use crate::inventory::of_source;
use crate::source::{Group, GroupOffset, GroupOffsets, Setting, SourceErrorKind};

/// The beginning of exported entries, as in `broker/queues/src/export.rs`.
const EXPORT_VERSION: u16 = 1;
const SUMMARY_MARK: [u8; 8] = [0xff; 8];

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

fn reach(start: Offset, entries: &Bytes) -> Option<Offset> {
    if entries.is_empty() {
        return Some(start);
    }
    let mut reader = Reader::new(entries.clone());
    let version = reader.u16("export.version").ok()?;
    reader.array::<16>("export.counts").ok()?;
    if version != EXPORT_VERSION || reader.array::<8>("summary.mark").ok()? != SUMMARY_MARK {
        return None;
    }
    QueueSummary::decode(&mut reader, "summary").ok()?;
    Some(start.max(Offset::decode(&mut reader, "touched_end").ok()?))
}

/// The entries in the target. Empty unless both clusters can export the group as a queue.
pub(super) async fn export_ours(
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

/// The findings about the queues whose settings cannot be read in the source, or still differ
/// after the last copy of a promotion.
pub(super) async fn uncopied_settings(
    clusters: &Clusters<'_>,
    queues: &[Group],
) -> Result<Vec<Finding>, Failure> {
    let Clusters { admin, source, scope, .. } = clusters;
    let results = source.group_settings(queues).await.map_err(|error| of_source(&error))?;
    let mut findings = Vec::new();
    for (Group { name, .. }, result) in queues.iter().zip(results) {
        let error = match result {
            Ok(_) if scope.promoting.is_empty() => continue,
            Ok(theirs) => {
                findings.extend(differing_settings(admin, name, theirs).await?);
                continue;
            }
            Err(error) => error,
        };
        if error.is_retriable() {
            return Err(of_source(&error));
        }
        let message = format!(
            "the settings of queue {name} are not copied, so it may run here without its key \
             order, pause and dead letters: {error}"
        );
        let is_difference = error.kind == SourceErrorKind::Denied;
        findings.push(Finding { is_difference, ..Finding::remark(Subject::Group, name, message) });
    }
    Ok(findings)
}

async fn differing_settings(
    admin: &Admin,
    queue: &str,
    theirs: Vec<Setting>,
) -> Result<Vec<Finding>, Failure> {
    let ours = admin.group_settings(queue).await?;
    let mut findings = Vec::new();
    for Setting { name: key, value, .. } in theirs {
        let Some(here) = ours.iter().find(|it| it.key == key) else { continue };
        // The copier warns of a value that is invalid here.
        let Ok(Some(stored)) = GroupSettings::check(&key, Some(&value)) else { continue };
        if here.value != value && here.value != stored {
            let message = format!(
                "queue {queue}: {key} is {value:?} in the source, but stays {:?} here",
                here.value
            );
            findings.push(Finding::remark(Subject::Group, queue, message));
        }
    }
    Ok(findings)
}
