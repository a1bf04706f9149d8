//! The verdicts of the way back. Does no I/O.

use std::collections::BTreeSet;
use std::ops::Range;

use thalweg_client::{DescribedTopic, Offset, PartitionIndex};
use thalweg_operations::values;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::table::way_back;
use thalweg_verdicts::{Code, Finding, Subject, Verdict};

use super::facts::{DIFFERING_MAX, LogComparison, OffsetsInBothClusters};
use crate::audit::Jobs;
use crate::findings::{about_group, about_partition, about_records, about_topic, records_subject};
use crate::inventory::Inventory;
use crate::settings::setting;
use crate::source::{Setting, SourceError, SourceTopic};

/// The settings by which the source may remove records that are kept here.
const CLEANUP_SETTINGS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

/// `hidden` has the audit's finding for each cluster that may hide anything from its user.
pub(super) fn judge_lists(hidden: &[Finding]) -> Verdict {
    hidden.iter().map(|finding| finding.under(way_back::HIDDEN)).collect()
}

pub(super) fn judge_name(topic: &str) -> Option<Finding> {
    let is_internal = topic.starts_with("__")
        || topic.starts_with('.')
        || topic.strip_suffix("internal").is_some_and(|rest| rest.ends_with(['.', '-']));
    is_internal.then(|| about_topic(way_back::INTERNAL_NAME, topic))
}

/// The finding about a topic of the source whose promoted copy was deleted.
pub(super) fn judge_deletion(inventory: &Inventory, theirs: &SourceTopic) -> Option<Finding> {
    let promoted = inventory.promoted.get(&theirs.name)?;
    let is_deleted = promoted.copied.belong_to(theirs)
        && inventory.targets.get(&theirs.name).is_none_or(|(id, _)| !promoted.is_about(*id));
    is_deleted.then(|| about_topic(way_back::TOPIC_DELETED_HERE, &theirs.name))
}

/// Compares the partitions and the cleanup of a topic. `settings` are those of the source.
pub(super) fn judge_setup(
    theirs: &SourceTopic,
    settings: Result<Vec<Setting>, SourceError>,
    ours: &DescribedTopic,
) -> Verdict {
    let topic = &theirs.name;
    let mut verdict = Verdict::default();
    if theirs.partitions.len() > ours.partitions.len() {
        verdict.add(about_topic(way_back::MORE_PARTITIONS, topic));
    }
    let subject = Subject::Topic(topic.clone());
    let settings = verdict.checked(way_back::SETTINGS_UNREAD, subject, settings);
    for Setting { name, value: there, .. } in settings.iter().flatten() {
        let parts: BTreeSet<_> = there.split(',').collect();
        if CLEANUP_SETTINGS.contains(&name.as_str())
            && let Some(here) = setting(ours, name)
            && here.split(',').collect::<BTreeSet<_>>() != parts
        {
            let is_safe = source_keeps_more(name, here, there);
            let code =
                if is_safe { way_back::SOURCE_KEEPS_MORE } else { way_back::CLEANUP_DIFFERS };
            let finding = about_topic(code, topic).with("setting", name);
            verdict.add(finding.with("here", here).with("there", there));
        }
    }
    verdict
}

/// Whether the source's value of a setting deletes no record that the value here keeps.
fn source_keeps_more(setting: &str, here: &str, there: &str) -> bool {
    if setting == "cleanup.policy" {
        return there.split(',').all(|policy| here.split(',').any(|own| own == policy));
    }
    match (here.parse::<i64>(), there.parse::<i64>()) {
        (_, Ok(..0)) => true,
        (Ok(here @ 0..), Ok(there)) => there >= here,
        _ => false,
    }
}

/// The findings that follow from the starts and ends of both logs.
fn judge_bounds(bounds: &OffsetsInBothClusters) -> Verdict {
    let OffsetsInBothClusters { ours, theirs, start, source_start, .. } = bounds;
    let mut verdict = Verdict::default();
    let mut add = |code, offsets: Range<Offset>| {
        if !offsets.is_empty() {
            verdict.add(about_records(code, &bounds.topic, bounds.partition, offsets));
        }
    };
    add(way_back::DELETED_BEFORE_COPY, *start..ours.start);
    add(way_back::SOURCE_SHORTER, theirs.end..*source_start);
    let our_start = ours.start.min(*start);
    let their_start = theirs.start.min(*start);
    add(way_back::DELETED_ONLY_HERE, their_start..our_start);
    add(way_back::DELETED_ONLY_THERE, our_start..their_start);
    if bounds.is_promoted {
        add(way_back::RESCUED_RECORDS, *start..*source_start);
    }
    verdict
}

/// The verdict before MirrorMaker starts.
pub(super) fn judge_start(bounds: &OffsetsInBothClusters) -> Verdict {
    let mut verdict = judge_bounds(bounds);
    let topic = &bounds.topic;
    let only_there = bounds.source_start..bounds.theirs.end;
    if !only_there.is_empty() {
        let alternative = if bounds.is_promoted && topic != SCHEMAS_TOPIC {
            format!("run `thalweg migrate rescue {topic}`")
        } else {
            format!("leave the topic out with --exclude {topic}")
        };
        let subject = records_subject(topic, bounds.partition, &only_there);
        let finding = Finding::new(way_back::RECORDS_ONLY_THERE, subject);
        verdict.add(finding.with("alternative", alternative));
    }
    verdict
}

/// The verdict about MirrorMaker's copies. It refuses while the source is not ready for the
/// applications.
pub(super) fn judge_copies(bounds: &OffsetsInBothClusters, comparison: &LogComparison) -> Verdict {
    let LogComparison { found, missing, differing_keys, .. } = comparison;
    let mut verdict = judge_bounds(bounds);
    verdict.extend(judge_name(&bounds.topic));
    if found.may_be_removed() {
        let is_compacted = comparison.is_compacted;
        let code = if is_compacted { way_back::COMPACTED_THERE } else { way_back::REMOVED_THERE };
        verdict.add(about(code, bounds));
    }
    if *missing > 0 {
        let records = values::count(*missing, "record");
        verdict.add(about(way_back::RECORDS_MISSING, bounds).with("records", records));
        return verdict;
    }
    if !differing_keys.is_empty() {
        let keys = values::names(differing_keys.iter().map(|key| format!("{key:?}")));
        let finding = about(way_back::KEYS_DIFFER, bounds).with("keys", keys);
        verdict.add(finding.with("keys_max", values::grouped(DIFFERING_MAX)));
    }
    verdict.extend(judge_surplus(bounds, comparison));
    verdict
}

/// Accounts for the source's offsets that hold no first copy.
fn judge_surplus(bounds: &OffsetsInBothClusters, comparison: &LogComparison) -> Verdict {
    let LogComparison { found, foreign, .. } = comparison;
    let mut verdict = Verdict::default();
    if let Some(finding) = about_offsets(way_back::FOREIGN_RECORDS, bounds, foreign) {
        let removed_max = if comparison.is_compacted {
            bounds.ours.end.since(bounds.start) - found.records
        } else {
            bounds.ours.start.since(bounds.start)
        };
        let may_be_copies = i64::try_from(foreign.len()).is_ok_and(|count| count <= removed_max);
        let caveat = "if they are copies of records that were removed here, groups may repeat \
                     records; otherwise ";
        verdict.add(finding.with("caveat", if may_be_copies { caveat } else { "" }));
    }
    // After a missing record, first copies count as surplus, too.
    if found.missing > 0 {
        return verdict;
    }
    let surplus = found.surplus.iter().map(|(offset, _)| *offset);
    let repeated: Vec<_> =
        surplus.filter(|offset| foreign.binary_search(offset).is_err()).collect();
    verdict.extend(about_offsets(way_back::REPEATED_RECORDS, bounds, &repeated));
    let compared = found.records + i64::try_from(found.surplus.len()).unwrap_or(0);
    if let rest @ 1.. = bounds.source_offsets() - compared {
        let offsets = values::count(rest, "offset");
        verdict.add(about(way_back::OFFSETS_UNCOMPARED, bounds).with("offsets", offsets));
    }
    verdict
}

/// The ways in which a group may skip or repeat the records since the promotion.
pub(super) fn judge_group(bounds: &OffsetsInBothClusters, comparison: &LogComparison) -> Verdict {
    let LogComparison { committed, found, foreign, .. } = comparison;
    let position = comparison.position(bounds);
    let mut verdict = Verdict::default();
    let skipped = &foreign[..foreign.partition_point(|offset| *offset < position)];
    verdict.extend(about_offsets(way_back::GROUP_SKIPS, bounds, skipped));
    if let Some(overflow) = found.overflow.filter(|offset| *offset < position) {
        let code = way_back::GROUP_MAY_SKIP;
        verdict.add(about_records(code, &bounds.topic, bounds.partition, overflow..position));
    }
    if *committed < bounds.start && bounds.source_start > bounds.start {
        verdict.add(about(way_back::GROUP_REPEATS_RESCUED, bounds));
    }
    verdict
}

/// A group's new position in one partition, and the source's offsets there.
pub(super) struct Reset<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: PartitionIndex,
    pub(super) position: Offset,
    pub(super) log_start: Offset,
    pub(super) committed: Option<Offset>,
}

pub(super) fn judge_reset(reset: &Reset<'_>) -> Verdict {
    let Reset { topic, partition, position, log_start, committed } = *reset;
    let mut verdict = Verdict::default();
    if log_start > position {
        let offsets = position..log_start;
        verdict.add(about_records(way_back::POSITION_DELETED, topic, partition, offsets));
    }
    if let Some(committed) = committed.filter(|committed| *committed > position) {
        let offsets = position..committed;
        verdict.add(about_records(way_back::GROUP_FURTHER_THERE, topic, partition, offsets));
    }
    verdict
}

/// The finding about a partition in which a group has an offset only in the source.
pub(super) fn old_offset(topic: &str, partition: PartitionIndex, offset: Offset) -> Finding {
    about_partition(way_back::OLD_OFFSET_KEPT, topic, partition).with("offset", offset)
}

/// Returns the source's offsets of a group. If they are unknown, adds that to the verdict.
pub(super) fn checked_offsets<T: Default>(
    group: &str,
    offsets: Result<T, SourceError>,
    verdict: &mut Verdict,
) -> T {
    let subject = Subject::Group(group.to_owned());
    verdict.checked(way_back::GROUP_UNREAD, subject, offsets).unwrap_or_default()
}

/// Has no finding if the queue has delivered no job beyond its start offsets.
pub(super) fn judge_queue(queue: &str, exported: Result<Vec<Jobs>, String>) -> Verdict {
    let is_beyond = |jobs: &Jobs| match (&jobs.entries, jobs.reach) {
        (None, _) => Err("you may not read its topics, or its state exceeds 32 MiB".to_owned()),
        (_, None) => Err("its state has the format of another release".to_owned()),
        (_, Some(reach)) => Ok(reach > jobs.start),
    };
    let beyond: Result<Vec<_>, _> = exported.and_then(|all| all.iter().map(is_beyond).collect());
    let mut verdict = Verdict::default();
    let beyond = verdict.checked(way_back::JOBS_UNREAD, Subject::Group(queue.to_owned()), beyond);
    if beyond.is_some_and(|beyond| beyond.contains(&true)) {
        verdict.add(about_group(way_back::JOBS_UNFINISHED, queue));
    }
    verdict
}

fn about(code: &'static Code, bounds: &OffsetsInBothClusters) -> Finding {
    about_partition(code, &bounds.topic, bounds.partition)
}

/// A finding about these sorted offsets of the source, whose `{records}` read like "2 records
/// (offsets 3 to 7)". `None` without offsets.
fn about_offsets(
    code: &'static Code,
    bounds: &OffsetsInBothClusters,
    offsets: &[Offset],
) -> Option<Finding> {
    let first = *offsets.first()?;
    let last = *offsets.last()?;
    let count = values::count(offsets.len(), "record");
    let records = if first == last {
        format!("{count} (offset {first})")
    } else {
        format!("{count} (offsets {first} to {last})")
    };
    let finding = about_records(code, &bounds.topic, bounds.partition, first..last.next());
    Some(finding.with("records", records))
}
