//! The facts from which the coordinator makes a queue's figures, and the scan without a worker that
//! keeps them true.
//!
//! That scan is the *look ahead*. The facts travel in the *summary* of each save. A *limit* there
//! is the reason why workers get no further records.
//!
//! Locks expire and letters are written without a worker, also after a restart: the coordinator
//! wakes the leader within `groups.lag_interval_ms`. While retention has passed only a part of a
//! blocked key, the number of lost jobs is an estimate.

use std::time::Duration;

use thalweg_progress::{QUEUE_LOOK_AHEAD, QueueSummary};
use thalweg_protocol::TimestampMs;
use thalweg_protocol::native::QueueLimit;
use thalweg_runtime::Monotonic;

use super::{Damage, Purpose, QueuePartition};
use crate::chunk::RecordFacts;
use crate::context::{LogFacts, QueueContext};

pub(super) const EMPTY_SUMMARY: QueueSummary = QueueSummary {
    limit: None,
    has_cursors: false,
    has_backlog: false,
    dead_jobs: 0,
    lost_jobs: 0,
    due_since: TimestampMs::NONE,
};

/// The time for which a woken queue partition reads without a worker.
const LOOK_AHEAD: Duration = Duration::from_secs(1);

/// The time from which a slow store counts as a limit.
const STORE_WAIT_MAX: Duration = Duration::from_secs(5);

/// With more available records than this, the oldest is searched only once in [`SEARCH_INTERVAL`].
const SEARCHED_MAX: usize = 32;
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);

impl QueuePartition {
    pub(crate) fn begin_look_ahead(&mut self, now: Monotonic) {
        self.look_ahead_end = now.plus(LOOK_AHEAD);
    }

    /// Looks ahead if the log has records that are not scanned yet.
    pub(crate) fn look_at_new_records(&mut self, log: LogFacts, now: Monotonic) {
        if self.backlog.end() < log.readable_end && self.lacks_look_ahead() {
            self.begin_look_ahead(now);
        }
    }

    pub(super) fn looks_ahead(&self, now: Monotonic) -> bool {
        now < self.look_ahead_end
    }

    pub(super) fn look_ahead(&mut self, context: &QueueContext<'_>) {
        if self.looks_ahead(context.now) && self.claim.has_spare_entries() {
            self.scan(QUEUE_LOOK_AHEAD, context);
        }
    }

    /// Whether the look ahead needs further records.
    pub(super) fn lacks_look_ahead(&self) -> bool {
        self.backlog.entries.index().available.len() < QUEUE_LOOK_AHEAD
            && (!self.is_scan_paused || self.ahead.is_empty())
            && self.claim.has_spare_entries()
    }

    /// Whether only a read can show that a limit has ended.
    pub(super) const fn is_stalled(&self) -> bool {
        matches!(self.summary.limit, Some(QueueLimit::Store | QueueLimit::Damage))
    }

    pub(super) fn update_limit(&mut self, context: &QueueContext<'_>) {
        let limit = self.limit(context);
        self.has_news |= limit != self.summary.limit;
        self.summary.limit = limit;
    }

    /// The reason why workers get no further records, if there is one. The first matching arm wins.
    fn limit(&mut self, context: &QueueContext<'_>) -> Option<QueueLimit> {
        let entries_max = self.limits(context).entries_max;
        let index = self.backlog.entries.index();
        let is_late = |since: Monotonic| context.now.since(since) >= STORE_WAIT_MAX;
        Some(match self.damage {
            _ if index.locked >= context.settings.locks_max.into() => QueueLimit::Locks,
            // No other read begins before this load has succeeded.
            Some(Damage { purpose: Purpose::Load, .. }) => QueueLimit::Damage,
            _ if self.first_available().or(self.first_suspect()).is_some() => return None,
            Some(_) => QueueLimit::Damage,
            None if self.store_late_since.is_some_and(is_late)
                && self.backlog.start() < self.log.local_start =>
            {
                QueueLimit::Store
            }
            None if self.backlog.entries.weight() < entries_max => return None,
            None if entries_max == context.limits.entries_max => QueueLimit::Entries,
            None if self.is_shard_full => QueueLimit::SavedState,
            None => QueueLimit::Memory,
        })
    }

    /// Completes the summary for a save.
    pub(super) fn summarize(&mut self, context: &QueueContext<'_>) {
        let entries = &self.backlog.entries;
        let index = entries.index();
        self.summary.has_cursors = !index.cursors.is_empty();
        self.summary.has_backlog = index.ready() + index.held > 0
            || self.backlog.keys().may_have_waiting()
            || self.backlog.end() < self.log.readable_end;
        let is_recent = context.now.since(self.summarized_at) < SEARCH_INTERVAL;
        if index.ready() > SEARCHED_MAX && is_recent && self.summary.due_since != TimestampMs::NONE
        {
            return;
        }
        self.summarized_at = context.now;
        let ready = index.available.iter().chain(index.suspects.iter().copied());
        let ready = ready.filter_map(|offset| entries.get(offset)).map(|entry| entry.since);
        let unscanned =
            self.ahead.first().and_then(|batch| batch.records_from(self.backlog.end()).first());
        let unscanned =
            unscanned.map(RecordFacts::due_since).filter(|since| *since <= context.wall);
        let known = ready.chain(unscanned).filter(|since| *since != TimestampMs::NONE);
        self.summary.due_since = known.min().unwrap_or(TimestampMs::NONE);
    }
}
