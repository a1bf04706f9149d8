//! The results of a search in the form for JSON.

use serde::Serialize;
use thalweg_client::{GapReason, Offset, SearchGap, SearchProgress};

use super::groups::GroupPosition;
use crate::consume::JsonRecord;

/// One line of output.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Line<'a> {
    Hit {
        #[serde(flatten)]
        record: &'a JsonRecord<'a>,
        groups: Option<&'a [GroupPosition]>,
    },
    Progress(Progress),
    End(&'a Summary),
}

/// The work of a search so far.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Progress {
    pub(super) hits: u64,
    pub(super) partitions: usize,
    pub(super) partitions_done: usize,
    pub(super) offsets_searched: u64,
    pub(super) read_bytes: u64,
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

/// The end of a search.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    pub(super) complete: bool,
    #[serde(flatten)]
    pub(super) progress: Progress,
    pub(super) gaps: Vec<Gap>,
    pub(super) cursor: Option<String>,
    /// Why the hits may lack groups.
    pub(super) groups_error: Option<String>,
}

/// Offsets that were not searched.
#[derive(Debug, Serialize)]
pub(super) struct Gap {
    pub(super) partition: i32,
    pub(super) start: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) reason: Reason,
    pub(super) error: Option<String>,
}

/// The reason for a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Reason {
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
