//! Lists, retries, skips and redrives jobs for an operator.
//!
//! A *retry* ends the delay of a job, and a *skip* gives the job up.
//!
//! A command that needs a read first is pending. It notes its need, and is tried again in each
//! step.
//!
//! A retry keeps the attempts. Of the records that a key has never delivered, only the first can be
//! skipped. The letter of a damaged record has no copy.
//!
//! A redrive compares the record with the copy in its letter, because its topic may have been
//! created again. If the letter has no copy, the record must be older than the letter. The count of
//! attempts goes on, so earlier receipts stay void.

use std::cmp::Reverse;
use std::task::{Poll, ready};
use std::time::Duration;

use thalweg_progress::QUEUE_LOOK_AHEAD;
use thalweg_protocol::native::{
    ApiError, ChangedJob, JobAction, JobOutcome, JobState, ListJobsResponse, ListedJob,
    RedrivenLetter, job_checksum,
};
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_runtime::Monotonic;

use super::{QueuePartition, ResponsePart, Ticket};
use crate::chunk::RecordFacts;
use crate::context::QueueContext;
use crate::entries::{ATTEMPTS_MAX, DeathReason, EntryState, JobEntry};
use crate::letter::only_record;
use crate::request::{JobFilter, RequestId};

/// The longest time for which a list waits for reads.
const LIST_WAIT_MAX: Duration = Duration::from_secs(2);

/// The number of blocked jobs of a key from which a list reads no further to count them.
pub(super) const COUNTED_MAX: usize = 1_000;

pub(super) const SKIPPED: &str = "skipped by an operator";

/// The reads for which commands wait.
#[derive(Debug, Default)]
pub(super) struct Needs {
    pub(super) record: Option<Offset>,
    pub(super) scans: bool,
    pub(super) counts_keys: bool,
    /// The last read of a needed record, and its error.
    pub(super) probed: Option<(Offset, Option<ApiError>)>,
}

impl Needs {
    /// The commands that still wait name their needs again.
    pub(super) fn renew(&mut self) {
        let probed = self.probed.take().filter(|(offset, _)| self.record == Some(*offset));
        *self = Self { probed, ..Self::default() };
    }
}

impl QueuePartition {
    /// Applies the change with this index in its request. After a success, a ticket waits for the
    /// next save.
    pub(crate) fn change(
        &mut self,
        (request, index): (RequestId, usize),
        change: &ChangedJob,
        context: &QueueContext<'_>,
    ) -> Poll<Result<JobOutcome, ApiError>> {
        let outcome = match (change.action, &change.letter) {
            (JobAction::Redrive, Some(letter)) => ready!(self.redrive(change, letter, context))?,
            (JobAction::Redrive, None) => JobOutcome::Differs,
            _ => ready!(self.change_unfinished(change, context))?,
        };
        self.settle(context);
        self.unsaved.push(Ticket { request, part: ResponsePart::Acknowledged(index, Vec::new()) });
        Poll::Ready(Ok(outcome))
    }

    fn change_unfinished(
        &mut self,
        change: &ChangedJob,
        context: &QueueContext<'_>,
    ) -> Poll<Result<JobOutcome, ApiError>> {
        let offset = change.offset;
        if let Some(outcome) = ready!(self.scan_past(offset, context))? {
            return Poll::Ready(Ok(outcome));
        }
        let is_retry = change.action == JobAction::Retry;
        Poll::Ready(Ok(match self.backlog.entries.get(offset).map(|entry| &entry.state) {
            None => match ready!(self.probe(offset))? {
                None => JobOutcome::Gone,
                Some(record) => match self.head_before(&record) {
                    None => JobOutcome::Finished,
                    // The rescan may find that this record is the next of its key.
                    Some(head) if self.backlog.entries.index().cursors.contains(&head) => {
                        return Poll::Pending;
                    }
                    Some(_) => JobOutcome::Waiting,
                },
            },
            Some(EntryState::Cursor) => JobOutcome::Finished,
            Some(EntryState::Dead(_)) if is_retry || !self.is_damaged(offset) => JobOutcome::Dead,
            Some(EntryState::Locked(_)) if is_retry || !change.is_forced => JobOutcome::Locked,
            Some(_) if is_retry => self.hasten(offset, context),
            Some(_) => {
                self.touch(offset);
                // The count of attempts tells this death from the death before a redrive.
                self.backlog.entries.note(offset, |entry| {
                    let is_unchanged = entry.redriven_after == Some(entry.attempts);
                    entry.attempts = (entry.attempts + u16::from(is_unchanged)).min(ATTEMPTS_MAX);
                });
                if change.action == JobAction::Skip {
                    self.give_up(offset, DeathReason::new(SKIPPED), context);
                } else {
                    self.finish_unaccepted(offset, context);
                }
                JobOutcome::Changed
            }
        }))
    }

    /// Scans until an offset is below the end. Returns the outcome if that is impossible.
    fn scan_past(
        &mut self,
        offset: Offset,
        context: &QueueContext<'_>,
    ) -> Poll<Result<Option<JobOutcome>, ApiError>> {
        if !(self.log.log_start..self.log.readable_end).contains(&offset)
            && self.backlog.entries.get(offset).is_none()
        {
            ready!(self.await_high_watermark());
            return Poll::Ready(Ok(Some(JobOutcome::Gone)));
        }
        while offset >= self.backlog.end() {
            let end = self.backlog.end();
            let ready = self.backlog.entries.index().available.len();
            let distance = usize::try_from(offset.since(end)).unwrap_or(usize::MAX);
            let room =
                self.limits(context).entries_max.saturating_sub(self.backlog.entries.weight());
            // Without key order, each record on the way needs an entry.
            if !self.scan.is_ordered && distance >= room {
                return Poll::Ready(Ok(Some(JobOutcome::Full)));
            }
            self.scan(ready.saturating_add(distance).saturating_add(1), context);
            if self.backlog.end() > end {
                continue;
            }
            if let Some(error) = self.damage() {
                return Poll::Ready(Err(error.clone()));
            }
            if self.backlog.entries.weight() >= self.limits(context).entries_max
                && !self.ahead.is_empty()
            {
                return Poll::Ready(Ok(Some(JobOutcome::Full)));
            }
            self.needs.scans = true;
            return Poll::Pending;
        }
        Poll::Ready(Ok(None))
    }

    const fn await_high_watermark(&self) -> Poll<()> {
        if self.log.knows_high_watermark { Poll::Ready(()) } else { Poll::Pending }
    }

    /// The record at an offset, which is then in the cache; `None` if the log has no record for
    /// workers there.
    fn probe(&mut self, offset: Offset) -> Poll<Result<Option<RecordFacts>, ApiError>> {
        if let Some((batch, index)) = self.cache.find(offset) {
            return Poll::Ready(Ok(Some(batch.records[index])));
        }
        if let Some((_, error)) = self.needs.probed.take_if(|(probed, _)| *probed == offset) {
            return Poll::Ready(error.map_or(Ok(None), Err));
        }
        self.needs.record = Some(offset);
        Poll::Pending
    }

    /// The earlier entry that stands for a record, if the record waits behind its key.
    fn head_before(&self, record: &RecordFacts) -> Option<Offset> {
        self.backlog.keys().head(record.hash?).filter(|head| *head < record.offset)
    }

    /// Retries a job: ends its back-off, or overrides its time of delivery.
    fn hasten(&mut self, offset: Offset, context: &QueueContext<'_>) -> JobOutcome {
        let due = self.cache.find(offset).map(|(batch, index)| batch.records[index].due);
        let mut outcome = JobOutcome::Ready;
        self.touch(offset);
        self.backlog.entries.change(offset, |entry| {
            if matches!(entry.state, EntryState::Delayed(_))
                || entry.is_scheduled() && due > Some(context.wall)
            {
                entry.state = EntryState::Available;
                entry.since = context.wall;
                outcome = JobOutcome::Changed;
            } else if entry.state == EntryState::Held {
                outcome = JobOutcome::Waiting;
            }
            entry.is_hastened |= entry.attempts == 0;
        });
        outcome
    }

    fn redrive(
        &mut self,
        change: &ChangedJob,
        letter: &RedrivenLetter,
        context: &QueueContext<'_>,
    ) -> Poll<Result<JobOutcome, ApiError>> {
        let offset = change.offset;
        // A range may also cover letters that have replaced others after an unclean election.
        if self.history.is_redriven(letter) && !self.history.is_still_dead(offset, letter.attempts)
        {
            return Poll::Ready(Ok(JobOutcome::Repeated));
        }
        // Without a job, the request only asks whether the letter was redriven.
        if offset == Offset::NONE {
            return Poll::Ready(Ok(JobOutcome::Forgotten));
        }
        if self.history.is_revived(offset, letter.attempts) {
            self.history.note_redrive(letter);
            return Poll::Ready(Ok(JobOutcome::Repeated));
        }
        match self.backlog.entries.get(offset).map(|entry| &entry.state) {
            // A cursor, or a dead entry whose letter is being written, is removed soon.
            Some(EntryState::Cursor) => return Poll::Pending,
            Some(EntryState::Dead(_))
                if self.letters.contains(&offset) || self.letters_resume <= context.now =>
            {
                return Poll::Pending;
            }
            Some(_) => return Poll::Ready(Ok(JobOutcome::Unfinished)),
            None => ready!(self.await_high_watermark()),
        }
        let is_in_log = (self.log.log_start..self.log.readable_end).contains(&offset);
        let record = if is_in_log { ready!(self.probe(offset))? } else { None };
        let outcome = match record {
            None => {
                // A repetition must not advise a second copy of the letter.
                if self.history.is_still_dead(offset, letter.attempts) {
                    self.history.note_revival(offset, letter.attempts);
                }
                JobOutcome::Gone
            }
            Some(record) if !self.is_job_of(&record, letter) => JobOutcome::Differs,
            Some(record) if offset >= self.backlog.end() || self.head_before(&record).is_some() => {
                return Poll::Ready(Ok(JobOutcome::Unfinished));
            }
            Some(_)
                if !change.is_forced && self.history.may_have_forgotten_redrive(offset, letter) =>
            {
                return Poll::Ready(Ok(JobOutcome::Forgotten));
            }
            // A redriven entry counts twice towards the limit.
            Some(_) if self.backlog.entries.weight() + 2 > self.limits(context).entries_max => {
                return Poll::Ready(Ok(JobOutcome::Full));
            }
            Some(record) => {
                self.revive(&record, letter.attempts, context);
                JobOutcome::Changed
            }
        };
        self.history.note_redrive(letter);
        Poll::Ready(Ok(outcome))
    }

    /// Whether the letter is about this record, and not about an earlier record at the same offset.
    fn is_job_of(&mut self, record: &RecordFacts, letter: &RedrivenLetter) -> bool {
        let Some(checksum) = letter.checksum else {
            // A topic that was created again has only records that are newer than the letter.
            return record.timestamp <= letter.time
                || self.history.attempts_at_death(record.offset) == Some(letter.attempts);
        };
        let copy = self
            .cache
            .find(record.offset)
            .and_then(|(batch, index)| only_record(&batch.only(index)));
        copy.is_some_and(|copy| {
            job_checksum(copy.key.as_deref(), copy.value.as_deref()) == checksum
        })
    }

    /// Gives a dead record an entry again. The count of attempts goes on, so that no receipt from
    /// before the death becomes valid again.
    fn revive(&mut self, record: &RecordFacts, attempts: u16, context: &QueueContext<'_>) {
        let remembered = self.history.attempts_at_death(record.offset).unwrap_or(0);
        let attempts = attempts.max(remembered).min(ATTEMPTS_MAX);
        let entry = JobEntry {
            attempts,
            redriven_after: Some(attempts),
            is_hastened: true,
            since: context.wall,
            ..JobEntry::new(record.hash.filter(|_| self.scan.is_ordered), EntryState::Available)
        };
        self.backlog.entries.insert(record.offset, entry);
        let was_counted = self.history.may_have_noted(record.offset);
        self.summary.dead_jobs = self.summary.dead_jobs.saturating_sub(was_counted.into());
        self.history.note_revival(record.offset, attempts);
        self.touch(record.offset);
    }

    /// Lists jobs, once the records that no worker has seen are scanned and the blocked jobs are
    /// counted.
    pub(crate) fn list(
        &mut self,
        filter: &JobFilter,
        arrived: Monotonic,
        context: &QueueContext<'_>,
    ) -> Poll<ListJobsResponse> {
        if filter.jobs_max > 0 && context.now.since(arrived) < LIST_WAIT_MAX {
            self.scan(QUEUE_LOOK_AHEAD, context);
            let keys = self.backlog.keys();
            let can_read = self.damage.is_none();
            self.needs.counts_keys |= can_read && keys.short_list_end(COUNTED_MAX).is_some();
            self.needs.scans |=
                can_read && self.backlog.end() < self.log.readable_end && self.lacks_look_ahead();
            let awaits_checks = can_read && self.unchecked().next().is_some();
            let awaits_reads = self.needs.counts_keys || self.needs.scans || awaits_checks;
            if awaits_reads || self.is_stale(context.now) {
                return Poll::Pending;
            }
        }
        let hash = filter.key.as_deref().map(crc_fast::crc64_nvme);
        let entries = self.backlog.entries.by_offset().iter();
        let of_key = entries.filter(|(_, entry)| hash.zip(entry.hash).is_none_or(|(a, b)| a == b));
        let mut jobs: Vec<_> =
            of_key.filter_map(|(offset, entry)| self.describe(*offset, entry, context)).collect();
        jobs.retain(|job| {
            let is_notable =
                job.state != JobState::Ready || job.is_redriven || self.is_damaged(job.offset);
            filter.state.is_none_or(|state| state == job.state)
                && (job.blocked > 0 || is_notable && !filter.only_blocking)
        });
        jobs.sort_by_key(|job| (Reverse(job.blocked), job.time));
        let matches = u32::try_from(jobs.len()).unwrap_or(u32::MAX);
        jobs.truncate(filter.jobs_max);
        let mut errors: Vec<_> = self.last_errors.list(&self.backlog.entries).collect();
        errors.retain(|error| jobs.iter().any(|job| job.offset == error.offset));
        Poll::Ready(ListJobsResponse {
            is_paused: context.settings.is_paused,
            matches,
            unscanned: self.log.readable_end.since(self.backlog.end()).max(0).unsigned_abs(),
            jobs,
            errors,
        })
    }

    fn describe(
        &self,
        offset: Offset,
        entry: &JobEntry,
        context: &QueueContext<'_>,
    ) -> Option<ListedJob> {
        let (state, time) = match &entry.state {
            EntryState::Available => (JobState::Ready, TimestampMs::NONE),
            EntryState::Held => (JobState::Waiting, TimestampMs::NONE),
            EntryState::Delayed(due) => (JobState::Delayed, *due),
            EntryState::Locked(lock) => {
                let left = if lock.is_pending {
                    context.settings.lock_duration
                } else {
                    lock.expires.since(context.now)
                };
                (
                    JobState::Locked,
                    context.wall.plus(i64::try_from(left.as_millis()).unwrap_or(i64::MAX)),
                )
            }
            EntryState::Dead(_) => (JobState::Dead, TimestampMs::NONE),
            EntryState::Cursor => return None,
        };
        let (blocked, may_block_more) = self.backlog.blocked_by(offset, entry);
        Some(ListedJob {
            offset,
            state,
            attempts: entry.attempts,
            time,
            blocked: blocked as u64,
            may_block_more,
            is_redriven: entry.redriven_after.is_some(),
        })
    }
}
