//! The result of a verification.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_operations::migration::Finding;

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
    /// The first difference. The exit code is then 1.
    pub difference: Option<String>,
    /// The things that are neither copied nor excluded.
    pub findings: Vec<Finding>,
}

impl Verified {
    /// Adds the result of some partitions or groups.
    pub(super) fn add(&mut self, part: Self) {
        self.partitions += part.partitions;
        self.records += part.records;
        self.keys += part.keys;
        self.groups += part.groups;
        self.lag_records += part.lag_records;
        self.notes.extend(part.notes);
    }
}
