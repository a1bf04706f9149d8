//! The results of a search in the form for JSON, and in words.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{GapReason, Offset, SearchGap, SearchProgress};

use super::groups::GroupPosition;
use crate::read::JsonRecord;
use crate::values::{count, grouped, size};

/// The shortest time between two lines of progress.
pub const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// One line of the result of a search.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[schemars(rename = "FindLine")]
pub enum Line<'a> {
    Hit {
        #[serde(flatten)]
        record: &'a JsonRecord<'a>,
        groups: Option<&'a [GroupPosition]>,
    },
    Progress(Progress),
    End(&'a Summary),
}

/// The work of a search so far.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub struct Progress {
    pub hits: u64,
    pub partitions: usize,
    pub partitions_done: usize,
    pub offsets_searched: u64,
    pub read_bytes: u64,
}

impl From<SearchProgress> for Progress {
    fn from(progress: SearchProgress) -> Self {
        let SearchProgress { hits, partitions, partitions_done, offsets_searched, .. } = progress;
        Self {
            hits,
            partitions,
            partitions_done,
            offsets_searched,
            read_bytes: progress.bytes_read,
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} in {}, {} of {} done, {} read",
            count(self.hits, "hit"),
            count(self.offsets_searched, "offset"),
            grouped(self.partitions_done),
            count(self.partitions, "partition"),
            size(self.read_bytes),
        )
    }
}

/// The end of a search.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Summary {
    pub complete: bool,
    #[serde(flatten)]
    pub progress: Progress,
    pub gaps: Vec<Gap>,
    pub cursor: Option<String>,
    /// Why the hits may lack groups.
    pub groups_error: Option<String>,
    /// Present if values were not searched because they could not be decoded with their schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undecoded: Option<UndecodedValues>,
}

/// Values that could not be decoded with their schema, and may be further hits.
#[derive(Debug, Serialize, JsonSchema)]
pub struct UndecodedValues {
    pub count: u64,
    /// The reason for the first of these values.
    pub error: String,
}

impl fmt::Display for UndecodedValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = count(self.count, "value");
        write!(f, "{values} could not be decoded, so hits may be missing: {}", self.error)
    }
}

/// Offsets that were not searched.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Gap {
    pub partition: i32,
    pub start: Option<i64>,
    pub end: Option<i64>,
    pub reason: Reason,
    pub error: Option<String>,
}

impl Gap {
    /// Names the offsets and the cause; `None` if the search has only stopped before them.
    pub fn describe(&self, topic: &str) -> Option<String> {
        let cause = match self.reason {
            Reason::Limit => return None,
            Reason::Damaged => {
                "damaged; `thalweg log verify PATH` on the leader's machine says more"
            }
            Reason::OlderBroker => {
                "its leader runs a release that cannot search; upgrade that broker"
            }
            Reason::Unavailable => self.error.as_deref().unwrap_or("unavailable"),
        };
        let range = match (self.start, self.end) {
            (Some(start), Some(end)) => format!(", offsets {start} to {}", end - 1),
            (None, Some(end)) => format!(", below offset {end}"),
            (_, None) => String::new(),
        };
        Some(format!("{topic}:{}{range}: {cause}", self.partition))
    }
}

/// The reason for a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    Limit,
    Damaged,
    OlderBroker,
    Unavailable,
}

impl From<SearchGap> for Gap {
    fn from(gap: SearchGap) -> Self {
        let (reason, error) = match gap.reason {
            GapReason::NotReached => (Reason::Limit, None),
            GapReason::Damaged => (Reason::Damaged, None),
            GapReason::OlderBroker => (Reason::OlderBroker, None),
            GapReason::Unavailable(error) => (Reason::Unavailable, Some(error.to_string())),
            _ => (Reason::Unavailable, None),
        };
        let (start, end) = (gap.start.map(Offset::get), gap.end.map(Offset::get));
        Self { partition: gap.partition.get(), start, end, reason, error }
    }
}
