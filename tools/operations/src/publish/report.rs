//! The results of publishing, in the form for JSON.

use schemars::JsonSchema;
use serde::Serialize;

use crate::FailureKind;

/// The totals of the records that were acknowledged.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Published {
    pub topic: String,
    pub records: u64,
    /// The size of the lines that were read.
    pub bytes: u64,
    pub seconds: f64,
    pub records_per_second: u64,
    pub batches: u64,
    /// The size of all batches as they were sent, after compression.
    pub sent_bytes: u64,
    /// The number of retries of batches.
    pub retries: u64,
}

/// The outcome of every record of a body.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Publication {
    #[serde(flatten)]
    pub totals: Published,
    /// The partitions that have stored records.
    pub offsets: Vec<StoredRecords>,
    /// The records without an acknowledgement, by cause; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<FailedLines>,
    /// Signs that the body was meant as other records than those that were stored; absent if there
    /// are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The records that one partition has stored. Records of other producers may lie between them.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub struct StoredRecords {
    pub partition: i32,
    /// The offset of the first record.
    pub offset: i64,
    pub last_offset: i64,
    pub records: u64,
}

/// Records that have failed with the same error.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FailedLines {
    #[serde(skip)]
    pub kind: FailureKind,
    /// The name of the error. With `outcome_unknown` or `not_enough_replicas_after_append` the
    /// records may be stored.
    pub error: String,
    /// The message for the first of the records.
    pub message: String,
    /// The numbers of their lines, from 1.
    pub lines: Vec<u32>,
}
