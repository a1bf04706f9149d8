//! The part of an audit about topics. Finds the topics without a mirror, and the records that have
//! reached the source after their mirror was promoted to a writable topic.

use std::ops::Range;

use thalweg_operations::{Failure, values};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_verdicts::table::verify;
use thalweg_verdicts::{Code, Finding, Subject, Verdict, shortened_list};

use super::result::{Audit, Clusters};
use crate::findings::{about_records, about_topic, records_subject};
use crate::inventory::{Inventory, InventoryAction, of_source};
use crate::mirrors::partition;
use crate::options::{Scope, TopicChoice, is_vendor_topic};
use crate::source::SourceErrorKind;

/// The offsets of one partition that only the source has.
type LeftRange = (PartitionIndex, Range<Offset>);

pub(crate) fn uncopied(inventory: &Inventory, scope: &Scope) -> Verdict {
    let mut verdict = Verdict::default();
    let skipped = inventory.skipped();
    for (name, action) in inventory.audited(scope) {
        verdict.extend(skipped.get(&name).map(|count| skipped_offsets(&name, *count)));
        let finding = |code| about_topic(code, &name);
        verdict.add(match action {
            InventoryAction::Follow(_) => continue,
            _ if inventory.mirrors_target(&name) => finding(verify::WRONG_DIRECTION),
            InventoryAction::Promoted if inventory.has_promoted_topic(&name) => continue,
            InventoryAction::Promoted => finding(verify::DELETED_AFTER_PROMOTION),
            InventoryAction::Create => finding(verify::NO_MIRROR),
            InventoryAction::Leave(cause) => finding(verify::NAME_TAKEN).with("cause", cause),
        });
    }
    for name in inventory.left_out(scope, TopicChoice::Reserved) {
        let code = if is_vendor_topic(name) { verify::VENDOR_TOPIC } else { verify::RESERVED_NAME };
        verdict.add(about_topic(code, name));
    }
    let unnamed = inventory.left_out(scope, TopicChoice::Unnamed);
    if scope.follows_copiers() && !unnamed.is_empty() {
        let finding = Finding::new(verify::UNNAMED_TOPICS, Subject::Everything);
        let count = values::count(unnamed.len(), "topic");
        verdict.add(finding.with("count", count).with("names", shortened_list(unnamed)));
    }
    verdict
}

pub(crate) fn skipped_offsets(topic: &str, count: u64) -> Finding {
    about_topic(verify::SKIPPED_OFFSETS, topic).with("offsets", values::count(count, "offset"))
}

/// The finding about the records that only the mirror has deleted. No copier goes back for them.
/// Read the mirror's log start first, because it follows the source's.
pub(crate) fn deleted_here(
    topic: &str,
    partition: PartitionIndex,
    source_start: Offset,
    mirror_start: Offset,
) -> Option<Finding> {
    (source_start < mirror_start)
        .then(|| about_records(verify::DELETED_HERE, topic, partition, source_start..mirror_start))
}

pub(super) async fn find_records_left(
    clusters: &Clusters<'_>,
    audit: &mut Audit,
) -> Result<(), Failure> {
    let Clusters { source, inventory, scope, .. } = clusters;
    let mut topics = Vec::new();
    for (name, action) in inventory.audited(scope) {
        if action != InventoryAction::Promoted {
            continue;
        }
        if inventory.mirrors_target(&name) || inventory.is_going_back(&name) {
            judge_promoted(inventory, &name, &[], audit);
        } else if inventory.promoted.contains_key(&name) {
            topics.extend(inventory.sources.get(&name));
        }
    }
    let partitions = topics.iter().flat_map(|topic| {
        (0..topic.partitions.len()).map(|index| (topic.name.clone(), partition(index)))
    });
    let partitions: Vec<_> = partitions.collect();
    let mut ends = source.leaders_ends(&partitions).await.into_iter();
    let mut result = Ok(());
    for topic in topics {
        let ends: Vec<_> = ends.by_ref().take(topic.partitions.len()).collect();
        match ends.into_iter().collect::<Result<Vec<_>, _>>() {
            Ok(ends) => judge_promoted(inventory, &topic.name, &ends, audit),
            Err(error) if error.kind == SourceErrorKind::UnknownTopic => {}
            Err(error) => result = Err(of_source(&error)),
        }
    }
    result
}

/// Finds the records of a promoted topic that only the source has. `source_ends` is empty if the
/// source's topic gets its records from here.
pub(crate) fn judge_promoted(
    inventory: &Inventory,
    name: &str,
    source_ends: &[Offset],
    audit: &mut Audit,
) {
    if inventory.is_going_back(name) && !inventory.mirrors_target(name) {
        audit.verdict.add(about_topic(verify::GOING_BACK, name));
    }
    let mut ranges = Vec::new();
    if let Some((theirs, promoted)) = inventory.sources.get(name).zip(inventory.promoted.get(name))
    {
        for (index, end) in source_ends.iter().enumerate() {
            let left = promoted.left_from(theirs, index)..*end;
            ranges.extend((left.start < left.end).then_some((partition(index), left)));
        }
    }
    let count: i64 = ranges.iter().map(|(_, left)| left.end.since(left.start)).sum();
    audit.records_left.insert(name.to_owned(), count);
    if !inventory.has_promoted_topic(name) {
        audit.verdict.extend(about_ranges(verify::RECORDS_OF_DELETED_TOPIC, name, &ranges));
    } else if let Some(reason) = inventory.replacement(name) {
        let findings = about_ranges(verify::SOURCE_REPLACED, name, &ranges).into_iter();
        audit.verdict.extend(findings.map(|finding| finding.with("reason", reason.sentence)));
    } else {
        audit.verdict.extend(has_grown(name, &ranges));
    }
}

/// The findings about a promoted topic whose source has further records in these ranges.
pub(crate) fn has_grown(topic: &str, ranges: &[LeftRange]) -> Vec<Finding> {
    let described = shortened_list(ranges.iter().map(|(partition, left)| {
        format!("partition {partition} from offset {} to {}", left.start, left.end.plus(-1))
    }));
    let findings = about_ranges(verify::RECORDS_LEFT, topic, ranges).into_iter();
    findings.map(|finding| finding.with("ranges", &described)).collect()
}

/// A finding for each range. They share one message.
fn about_ranges(code: &'static Code, topic: &str, ranges: &[LeftRange]) -> Vec<Finding> {
    let subjects = ranges.iter().map(|(partition, left)| records_subject(topic, *partition, left));
    subjects.map(|subject| Finding::new(code, subject).with("topic", topic)).collect()
}
