//! The result of an erasure, in the form for JSON.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{PartitionIndex, TopicId};
use thalweg_verdicts::{Handling, Verdict};

use super::plan::{ErasurePlan, PlannedTopic};
use crate::clock::wall_clock;

type PartitionStates = BTreeMap<(TopicId, PartitionIndex), PartitionState>;

/// A report of what is gone and what remains. It has no condition, and no part of a record.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ErasureReport {
    pub result: ErasureResult,
    pub cluster: String,
    /// The start of the search, in ms since 1970. Later records are not covered.
    pub searched_at: i64,
    /// The time of the report, in ms since 1970.
    pub reported_at: i64,
    /// The number of records that this run has found.
    pub records: u64,
    /// All topics that were searched.
    pub topics: Vec<ErasedTopic>,
    pub findings: Vec<ErasureFinding>,
    /// The codes of the findings.
    pub codes: BTreeSet<&'static str>,
}

/// The result of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ErasureResult {
    Complete,
    Incomplete,
    DryRun,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ErasedTopic {
    pub topic: String,
    pub topic_id: String,
    /// Whether tombstones and compaction remove the records.
    pub compacted: bool,
    /// The partitions that have had records to erase, or that are not finished.
    pub partitions: Vec<ErasedPartition>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ErasedPartition {
    pub partition: i32,
    pub records: u64,
    /// The offsets as the command takes them, such as `2/4711-4720`; none in a compacted topic.
    pub positions: Vec<String>,
    pub state: PartitionState,
}

/// The brokers finish an erasure that is `ordered` by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ErasureState")]
pub enum PartitionState {
    NotOrdered,
    Ordered,
    Erased,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ErasureFinding {
    pub code: &'static str,
    pub prevents_complete: bool,
    pub message: String,
}

impl ErasureReport {
    pub fn of_dry_run(plan: &ErasurePlan) -> Self {
        Self::of(plan, &plan.verdict, None)
    }

    /// A dry run has no `states`.
    pub(super) fn of(
        plan: &ErasurePlan,
        verdict: &Verdict,
        states: Option<&PartitionStates>,
    ) -> Self {
        let findings = findings(verdict);
        let result = match states {
            None => ErasureResult::DryRun,
            Some(_) if findings.iter().any(|it| it.prevents_complete) => ErasureResult::Incomplete,
            Some(_) => ErasureResult::Complete,
        };
        Self {
            result,
            cluster: plan.cluster.to_string(),
            searched_at: plan.searched_at.get(),
            reported_at: wall_clock().get(),
            records: plan.records(),
            topics: plan.topics.iter().map(|topic| ErasedTopic::of(topic, states)).collect(),
            codes: findings.iter().map(|finding| finding.code).collect(),
            findings,
        }
    }

    /// The number of topics in which this run has found records.
    pub fn topics_with_records(&self) -> usize {
        let has_records = |topic: &&ErasedTopic| topic.partitions.iter().any(|it| it.records > 0);
        self.topics.iter().filter(has_records).count()
    }

    /// The findings that prevent the result `complete`.
    pub fn open_findings(&self) -> impl Iterator<Item = &ErasureFinding> {
        self.findings.iter().filter(|finding| finding.prevents_complete)
    }
}

impl ErasedTopic {
    fn of(topic: &PlannedTopic, states: Option<&PartitionStates>) -> Self {
        let mut partitions = BTreeMap::new();
        let row = |partition: PartitionIndex, state| ErasedPartition {
            partition: partition.get(),
            records: 0,
            positions: Vec::new(),
            state,
        };
        for ((_, partition), state) in states.into_iter().flatten().filter(|it| it.0.0 == topic.id)
        {
            partitions.insert(*partition, row(*partition, *state));
        }
        for planned in topic.partitions.iter().filter(|planned| planned.has_records()) {
            let unordered = || row(planned.partition, PartitionState::NotOrdered);
            let row = partitions.entry(planned.partition).or_insert_with(unordered);
            row.records = planned.records;
            row.positions = planned.positions.iter().map(ToString::to_string).collect();
        }
        let is_shown = |row: &ErasedPartition| {
            row.records > 0 || !row.positions.is_empty() || row.state != PartitionState::Erased
        };
        Self {
            topic: topic.name.clone(),
            topic_id: topic.id.to_string(),
            compacted: topic.is_compacted,
            partitions: partitions.into_values().filter(is_shown).collect(),
        }
    }
}

/// The findings that prevent the result `complete` come first.
fn findings(verdict: &Verdict) -> Vec<ErasureFinding> {
    let mut seen = BTreeSet::new();
    let mut findings = Vec::new();
    for code in verdict.codes().into_iter().filter(|code| seen.insert(code.name)) {
        let own: Verdict =
            verdict.findings().iter().filter(|it| it.code == code).cloned().collect();
        let ruling = own.report();
        findings.extend(ruling.warnings.into_iter().map(|message| ErasureFinding {
            code: code.name,
            prevents_complete: code.handling == Handling::Report,
            message,
        }));
    }
    findings.sort_by_key(|finding| !finding.prevents_complete);
    findings
}
