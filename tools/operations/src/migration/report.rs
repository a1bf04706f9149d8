//! The progress of a copier in each partition of a mirror. The copier commits the mirror's end as
//! an offset of `PROGRESS_GROUP`, with a `Report` as the commit metadata.
//!
//! `CopyState` is ordered from good to bad. In its last five states, the source has an unreadable
//! batch (`Damaged`) or a batch from before Kafka 0.11 (`Ancient`), contradicts the mirror
//! (`Diverged`), lacks the topic (`Gone`), or has another topic of that name (`Recreated`).

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::{Admin, ErrorCode, Offset, PartitionIndex, TimestampMs, TopicId};

use crate::Failure;
use crate::clock::wall_clock;

/// The group whose offsets are the copied ends of all mirrors.
pub const PROGRESS_GROUP: &str = "thalweg-migrate";

/// The state of a mirror or of one of its partitions. A topic has the last of its partitions'
/// states.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// The mirror has all that the source had a few seconds ago.
    Following,
    /// The mirror of a compacted topic may have missed a tombstone or a marker.
    Unverified,
    #[default]
    Copying,
    /// A tiered mirror waits for its uploads.
    Paused,
    /// No copier has reported lately.
    Unattended,
    /// One of the clusters refuses the copier's requests.
    Refused,
    Damaged,
    Ancient,
    Diverged,
    Gone,
    Recreated,
}

impl CopyState {
    pub const ALL: [Self; 11] = [
        Self::Following,
        Self::Unverified,
        Self::Copying,
        Self::Paused,
        Self::Unattended,
        Self::Refused,
        Self::Damaged,
        Self::Ancient,
        Self::Diverged,
        Self::Gone,
        Self::Recreated,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Following => "following",
            Self::Unverified => "unverified",
            Self::Copying => "copying",
            Self::Paused => "paused",
            Self::Unattended => "unattended",
            Self::Refused => "refused",
            Self::Damaged => "damaged",
            Self::Ancient => "ancient",
            Self::Diverged => "diverged",
            Self::Gone => "gone",
            Self::Recreated => "recreated",
        }
    }

    /// Whether copying cannot go on until somebody acts.
    pub fn is_stopped(self) -> bool {
        self >= Self::Refused
    }
}

/// Stored as JSON. Readers ignore unknown fields, and take missing fields as empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub state: CopyState,
    pub source_end: Option<i64>,
    /// The time since the mirror last had all records of the source.
    pub lag_ms: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remaining_ms: Option<i64>,
    /// An end of the source below which no tombstone or marker was missed, and the time of its
    /// read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked: Option<(i64, i64)>,
    /// Offsets that the source has deleted before they were copied.
    pub skipped: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Some of the groups that commit in both clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups_in_both: Vec<String>,
}

impl Report {
    pub fn encode(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// A report with its offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reported {
    /// The mirror's end.
    pub end: Offset,
    pub age_ms: i64,
    pub report: Report,
}

type Reports = BTreeMap<(TopicId, PartitionIndex), Reported>;

/// The last report about each partition.
pub async fn reports(admin: &Admin) -> Result<Reports, Failure> {
    reports_at(admin, wall_clock()).await
}

/// Like [`reports`], with their ages at `now`.
pub(super) fn reports_at(
    admin: &Admin,
    now: TimestampMs,
) -> BoxFuture<'_, Result<Reports, Failure>> {
    Box::pin(async move {
        let group = match admin.describe_group(PROGRESS_GROUP).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => {
                return Ok(BTreeMap::new());
            }
            details => details?.group,
        };
        let mut reports = BTreeMap::new();
        for topic in &group.offsets {
            for committed in &topic.partitions {
                if let Ok(report) = serde_json::from_str(&committed.metadata) {
                    let age_ms = now.since(committed.commit_time).max(0);
                    reports.insert(
                        (topic.topic, committed.partition),
                        Reported { end: committed.committed, age_ms, report },
                    );
                }
            }
        }
        Ok(reports)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_form_is_pinned() {
        let text = r#"{"state":"diverged","source_end":9,"lag_ms":20,"remaining_ms":30,"checked":[7,1700000000000],"skipped":1,"problem":"why","groups_in_both":["g"]}"#;
        let report = Report {
            state: CopyState::Diverged,
            source_end: Some(9),
            lag_ms: 20,
            remaining_ms: Some(30),
            checked: Some((7, 1_700_000_000_000)),
            skipped: 1,
            problem: Some("why".to_owned()),
            groups_in_both: vec!["g".to_owned()],
        };
        assert_eq!(report.encode(), text);
        assert_eq!(serde_json::from_str::<Report>(text).unwrap(), report);
        assert_eq!(serde_json::from_str::<Report>(r#"{"later":1}"#).unwrap(), Report::default());
    }

    #[test]
    fn names_are_those_of_json() {
        for state in CopyState::ALL {
            assert_eq!(serde_json::to_value(state).unwrap(), state.name());
        }
    }
}
