//! The part of an audit about topics. Finds the topics without a mirror, and the records that have
//! reached the source after their mirror was promoted to a writable topic.

use thalweg_operations::migration::{Finding, Skipped, Subject};
use thalweg_operations::{Failure, values};

use super::result::{Audit, Clusters};
use crate::inventory::{Action, Inventory, MIRRORS_TARGET, of_source};
use crate::mirrors::partition;
use crate::options::{Scope, Selection};
use crate::source::SourceErrorKind;

/// The most partitions that a finding names.
const NAMED_MAX: usize = 5;
const TOPICS_NAMED_MAX: usize = 20;

pub(super) fn uncopied(inventory: &Inventory, scope: &Scope) -> Vec<Finding> {
    let mut findings = Vec::new();
    let skipped = inventory.skipped();
    for (name, action) in inventory.audited(scope) {
        if let Some(offsets) = skipped.get(&name) {
            let message = format!("topic {name}: {}", Skipped::sentence(*offsets));
            findings.push(Finding::remark(Subject::Topic, &name, message));
        }
        let difference = |message| Finding::difference(Subject::Topic, &name, message);
        findings.push(match action {
            Action::Follow(_) => continue,
            _ if inventory.mirrors_target(&name) => {
                Finding::remark(Subject::Topic, &name, format!("topic {name}: {MIRRORS_TARGET}"))
            }
            Action::Promoted if inventory.has_promoted_topic(&name) => continue,
            Action::Promoted => {
                let message = format!(
                    "topic {name} was promoted, and then deleted here; after `thalweg migrate forget {name}` it is copied again"
                );
                Finding::remark(Subject::Topic, &name, message)
            }
            Action::Create => difference(format!(
                "topic {name} has no mirror; the copier creates it or says why not, and --exclude leaves it out"
            )),
            Action::Leave(reason) => difference(format!("topic {name} is not copied: {reason}")),
        });
    }
    for name in inventory.left_out(scope, Selection::Reserved) {
        let message = format!(
            "topic {name} is not copied because of its prefix; if it has the state of an application, as for ksqlDB, name it \
             with --topic, and otherwise with --exclude"
        );
        findings.push(Finding::remark(Subject::Topic, name, message));
    }
    let unnamed = inventory.left_out(scope, Selection::Unnamed);
    if scope.follows_copiers() && !unnamed.is_empty() {
        let count = values::count(unnamed.len(), "topic");
        let names = unnamed[..unnamed.len().min(TOPICS_NAMED_MAX)].join(", ");
        let more = if unnamed.len() > TOPICS_NAMED_MAX { ", …" } else { "" };
        let message = format!("no copier's --topic names {count} of the source: {names}{more}");
        findings.push(Finding::remark(Subject::List, "", message));
    }
    findings
}

pub(super) async fn find_records_left(
    clusters: &Clusters<'_>,
    audit: &mut Audit,
) -> Result<(), Failure> {
    let Clusters { source, inventory, scope, .. } = clusters;
    let mut topics = Vec::new();
    for (name, action) in inventory.audited(scope) {
        if action == Action::Promoted && inventory.mirrors_target(&name) {
            audit.records_left.insert(name, 0);
            continue;
        }
        if action == Action::Promoted && inventory.is_going_back(&name) {
            let message = format!(
                "topic {name} is going back to the source, so its new records there are not looked at"
            );
            audit.findings.push(Finding::remark(Subject::Topic, &name, message));
            audit.records_left.insert(name, 0);
            continue;
        }
        let both = inventory.sources.get(&name).zip(inventory.promoted.get(&name));
        topics.extend(both.filter(|_| action == Action::Promoted));
    }
    let partitions = topics.iter().flat_map(|(topic, _)| {
        (0..topic.partitions.len()).map(|index| (topic.name.clone(), partition(index)))
    });
    let partitions: Vec<_> = partitions.collect();
    let mut ends = source.leaders_ends(&partitions).await.into_iter();
    let mut result = Ok(());
    for (topic, promoted) in topics {
        let name = &topic.name;
        let ends: Vec<_> = ends.by_ref().take(topic.partitions.len()).collect();
        let ends: Vec<_> = match ends.into_iter().collect() {
            Ok(ends) => ends,
            Err(error) if error.kind == SourceErrorKind::UnknownTopic => continue,
            Err(error) => {
                result = Err(of_source(&error));
                continue;
            }
        };
        let mut ranges = Vec::new();
        let mut count = 0;
        for (index, end) in ends.into_iter().enumerate() {
            let from = promoted.left_from(topic, index);
            if from < end {
                count += end.since(from);
                ranges.push(format!("partition {index} from offset {from} to {}", end.plus(-1)));
            }
        }
        audit.records_left.insert(name.clone(), count);
        if ranges.is_empty() {
            continue;
        }
        let mut message = has_grown(name, ranges);
        if !inventory.has_promoted_topic(name) {
            message = format!(
                "the source has new records in topic {name}, which was promoted and then deleted here; copy it again after \
                 `thalweg migrate forget {name}`, or add --exclude"
            );
        } else if let Some(doubt) = inventory.replacement(name) {
            message = format!(
                "topic {name} is promoted, but {doubt}; check the direction of --from and \
                 --broker, and compare the records with `thalweg consume`"
            );
        }
        audit.findings.push(Finding::difference(Subject::Records, name, message));
    }
    result
}

/// The message about a promoted topic whose source has further records in these ranges.
pub(crate) fn has_grown(topic: &str, mut ranges: Vec<String>) -> String {
    if let more @ 1.. = ranges.len().saturating_sub(NAMED_MAX) {
        ranges.truncate(NAMED_MAX);
        ranges.push(format!("and {}", values::count(more, "other partition")));
    }
    format!(
        "topic {topic} is promoted, but the source has records that were not copied: {}; stop the producer that still \
         writes there, and run `thalweg migrate rescue {topic}`, unless MirrorMaker has brought them from here",
        ranges.join(", ")
    )
}
