//! The clients and the state that the tasks of one copier share.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use thalweg_client::Admin;
use thalweg_client::admin::MirrorEnds;
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{MigrationFinding, MigrationState};
use tokio::sync::{Notify, watch};

use crate::inventory::of_source;
use crate::mirrors::Mirrors;
use crate::notes::Notes;
use crate::options::CopyOptions;
use crate::plan::MirrorState;
use crate::source::{Source, SourceError, SourceErrorKind};

pub(crate) struct Context {
    pub(crate) admin: Admin,
    pub(crate) source: Source,
    pub(crate) options: CopyOptions,
    /// The topics to promote, if the copier runs only for that. It then creates no mirror.
    pub(crate) promoting: Option<Vec<String>>,
    pub(crate) notes: Notes,
    pub(crate) mirrors: Mutex<Mirrors>,
    /// The cache from which all queues read whether their pauses are copied.
    pub(crate) pauses: tokio::sync::Mutex<MigrationState>,
    /// Asks for the source's leaders to be read again.
    pub(crate) leaders_wanted: Notify,
    /// The reason for which the whole copier has to end.
    pub(crate) fatal: watch::Sender<Option<String>>,
    pub(crate) figures: CopierFigures,
}

/// The figures of the metrics that no mirror keeps.
#[derive(Debug, Default)]
pub(crate) struct CopierFigures {
    pub(crate) copied_bytes: AtomicU64,
    pub(crate) copied_records: AtomicU64,
    /// The bytes that comparisons of keys have read.
    pub(crate) compared_bytes: AtomicU64,
    pub(crate) source_errors: AtomicU64,
    pub(crate) target_errors: AtomicU64,
    /// The times of the last complete rounds, or of the start.
    pub(crate) topic_round_at: AtomicI64,
    pub(crate) group_round_at: AtomicI64,
    /// For each promoted topic, the offsets that only the source has.
    pub(crate) left_behind: Mutex<BTreeMap<String, i64>>,
    /// For each topic, the offsets that any copier has skipped.
    pub(crate) skipped: Mutex<BTreeMap<String, u64>>,
    /// The result of the last complete audit.
    pub(crate) findings: Mutex<Vec<MigrationFinding>>,
}

impl CopierFigures {
    pub(crate) fn stamp(round_at: &AtomicI64) {
        round_at.store(wall_clock().get(), Ordering::Relaxed);
    }
}

impl Context {
    pub(crate) fn promotes(&self, topic: &str) -> bool {
        self.promoting.iter().flatten().any(|name| name == topic)
    }

    /// Counts an error of the source, and ends the copier if the source is another cluster now.
    pub(crate) fn source_failed(&self, error: &SourceError) -> Failure {
        self.figures.source_errors.fetch_add(1, Ordering::Relaxed);
        if error.kind == SourceErrorKind::OtherCluster {
            self.end(error.to_string());
        }
        of_source(error)
    }

    pub(crate) fn end(&self, reason: String) {
        self.fatal.send_modify(|fatal| *fatal = fatal.take().or(Some(reason)));
    }
}

/// The response to an append, as far as that append has seen the log.
pub(crate) fn mirror_state(ends: MirrorEnds, unsaved_bytes_max: Option<u64>) -> MirrorState {
    MirrorState {
        log_start: ends.log_start,
        high_watermark: ends.log_end,
        last_stable: ends.last_stable.min(ends.log_end),
        is_full: unsaved_bytes_max.is_some_and(|bytes_max| ends.unsaved_bytes > bytes_max),
    }
}
