//! The result of a verification.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_operations::migration::MigrationFinding;
use thalweg_verdicts::{Ruling, Verdict};

use crate::findings::is_difference;

/// The numbers of things that were found to be equal.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Verified {
    pub topics: usize,
    pub partitions: usize,
    /// With the markers of transactions.
    pub records: u64,
    pub keys: u64,
    /// The offsets of the source that are not copied yet, and so not compared.
    pub lag_records: i64,
    pub groups: usize,
    pub acls: usize,
    /// The things that were left out, with the reasons.
    pub notes: Vec<String>,
    /// The first difference, or else the refusals that are not accepted. The exit code is then 1.
    pub difference: Option<String>,
    /// Whether the user could accept all that `difference` names.
    #[serde(skip)]
    pub is_acceptable: bool,
    /// The things that are neither copied nor excluded.
    pub findings: Vec<MigrationFinding>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

/// The result for some partitions or groups.
#[derive(Debug, Default)]
pub(super) struct VerifiedPart {
    /// Without the notes and the difference, which the verdict has.
    pub(super) equal: Verified,
    pub(super) verdict: Verdict,
}

impl VerifiedPart {
    pub(super) fn add(&mut self, other: Self) {
        self.equal.partitions += other.equal.partitions;
        self.equal.records += other.equal.records;
        self.equal.keys += other.equal.keys;
        self.equal.groups += other.equal.groups;
        self.equal.lag_records += other.equal.lag_records;
        self.verdict.extend(other.verdict);
    }

    pub(super) fn conclude(self, accepted: &[&str]) -> Verified {
        let Ruling { refusals, warnings, codes } = self.verdict.rule(accepted);
        let all_notes = self.verdict.report().warnings;
        let differences: Verdict = self.verdict.into_iter().filter(is_difference).collect();
        let first = differences.rule(&[]).refusals.into_iter().next();
        let is_acceptable = first.is_none();
        let difference = first.or_else(|| (!refusals.is_empty()).then(|| refusals.join("\n  ")));
        // Beside a difference, the refusals that can be accepted are only notes.
        let notes = if is_acceptable { warnings } else { all_notes };
        Verified { notes, difference, is_acceptable, codes, ..self.equal }
    }
}
