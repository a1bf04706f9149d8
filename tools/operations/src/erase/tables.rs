//! Names the tables that `thalweg export` keeps of the chosen topics.
//!
//! The cluster knows an export only by its group, which does not say where the table is. The group
//! loses its offsets when they expire or their topic is deleted, so no list of tables is whole.

use thalweg_client::StartAt;
use thalweg_client::admin::DescribedGroup;
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::request::ChosenRecords;
use crate::find::FindRequest;
use crate::values::printable;

/// The beginning of the name of each group to which an export copies its positions.
pub const EXPORT_GROUP_PREFIX: &str = "export.";

pub(super) fn find(
    groups: &[DescribedGroup],
    topics: &[String],
    records: &ChosenRecords,
) -> Verdict {
    let mut verdict = Verdict::default();
    for group in groups.iter().filter(|it| it.group.starts_with(EXPORT_GROUP_PREFIX)) {
        for topic in group.offsets.iter().filter(|topic| topics.contains(&topic.name)) {
            let export = Subject::Group(format!("group {}", printable(&group.group)));
            let finding = Finding::new(erase::TABLES, export).with("topic", &topic.name);
            verdict.add(finding.with("arguments", arguments(records)));
        }
    }
    verdict.add(Finding::new(erase::OTHER_TABLES, Subject::Everything));
    verdict
}

/// The arguments with which `thalweg export erase` finds the rows of these records, in words.
fn arguments(records: &ChosenRecords) -> &'static str {
    match records {
        ChosenRecords::At(_) => "the same positions",
        ChosenRecords::Matching(conditions) if suit_tables(conditions) => "the same conditions",
        ChosenRecords::Matching(_) => {
            "positions, because it compares only keys and headers: those of this report, and \
             those of older rows, which a query of the table finds in the column `_record`"
        }
    }
}

/// Whether `thalweg export erase` takes all of these conditions.
fn suit_tables(conditions: &FindRequest) -> bool {
    conditions.fields.is_empty()
        && conditions.contains.is_empty()
        && conditions.partition.is_none()
        && conditions.from == StartAt::Earliest
        && conditions.until == StartAt::Latest
}
