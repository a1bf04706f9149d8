//! The results of a search in the form for JSON, and in words.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::SearchProgress;

use super::groups::GroupPosition;
use crate::read::{Gap, JsonRecord};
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
        /// The groups that read the partition; null if they were not asked for, or if the lookup
        /// failed and found none.
        groups: Option<&'a [GroupPosition]>,
    },
    Progress(FindProgress),
    /// With `--pattern`, the end of the search in one topic.
    Topic {
        topic: &'a str,
        #[serde(flatten)]
        summary: &'a FindSummary,
    },
    End(&'a FindSummary),
}

/// The work of a search so far.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Progress")]
pub struct FindProgress {
    pub hits: u64,
    pub partitions: usize,
    /// The partitions that were searched to the start of the range.
    pub partitions_done: usize,
    pub offsets_searched: u64,
    /// The reads of the brokers, from logs and indexes.
    pub read_bytes: u64,
}

impl From<SearchProgress> for FindProgress {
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

impl fmt::Display for FindProgress {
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
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Summary")]
pub struct FindSummary {
    /// Whether every offset of the range was searched.
    pub complete: bool,
    #[serde(flatten)]
    pub progress: FindProgress,
    /// The offsets that were not searched.
    pub gaps: Vec<Gap>,
    /// The value with which the search is resumed; null if nothing can be continued.
    pub cursor: Option<String>,
    /// Why the hits may lack groups.
    pub groups_error: Option<String>,
    /// Present if values were not searched because they could not be decoded with their schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undecoded: Option<UndecodedValues>,
    /// The likely reasons why a search without hits has found nothing; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hints: Vec<String>,
}

impl FindSummary {
    /// The end of the searches in several topics. Their gaps stay in their own summaries.
    pub fn total<'a>(summaries: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut total = Self {
            complete: true,
            progress: SearchProgress::default().into(),
            gaps: Vec::new(),
            cursor: None,
            groups_error: None,
            undecoded: None,
            hints: Vec::new(),
        };
        for Self { complete, progress, groups_error, hints, .. } in summaries {
            total.complete &= complete;
            total.progress.hits += progress.hits;
            total.progress.partitions += progress.partitions;
            total.progress.partitions_done += progress.partitions_done;
            total.progress.offsets_searched += progress.offsets_searched;
            total.progress.read_bytes += progress.read_bytes;
            total.groups_error = total.groups_error.or_else(|| groups_error.clone());
            total.hints.clone_from(hints);
        }
        if total.progress.hits > 0 {
            total.hints.clear();
        }
        total
    }

    /// A line for each part of the range that may hold further hits, apart from the limits of the
    /// search.
    pub fn omissions(&self, topic: &str) -> Vec<String> {
        let mut lines = Gap::describe_all(topic, &self.gaps);
        lines.extend(self.undecoded.as_ref().map(ToString::to_string));
        lines
    }
}

/// Records whose key or value was not decoded with its schema, and that may be further hits.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct UndecodedValues {
    pub count: u64,
    /// The reason for the first of these records.
    pub error: String,
    /// False if no registry with their schemas was named, so that nothing has failed.
    #[serde(skip)]
    pub is_failure: bool,
}

impl fmt::Display for UndecodedValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = count(self.count, "value");
        if self.is_failure {
            return write!(
                f,
                "{values} could not be decoded, so hits may be missing: {}",
                self.error
            );
        }
        write!(f, "hits may be missing: {}", self.error)
    }
}
