//! Reads the log: the scan finds new records, a rescan finds the next records for
//! [cursors](crate::backlog), and a load gets the record of an entry again. A queue partition has
//! one read in flight. Dead letters are made here, because they copy their records.
//!
//! A *probe* reads one record for an operator's command. Probes go first, then loads; scans and
//! rescans take turns. Last come the *checks*, which find the jobs that an erasure has removed. No
//! load would find such a job before it is due.
//!
//! A read from the store that misses or fails is repeated after a pause, during which the records
//! on the disk are read.

use std::time::Duration;

use thalweg_progress::QUEUE_LOOK_AHEAD;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{ErrorCode, Offset};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use super::commands::{COUNTED_MAX, SKIPPED};
use super::{Damage, Purpose, QueuePartition};
use crate::chunk::Chunk;
use crate::context::{ENTRIES_MIN, QueueContext, QueueLimits};
use crate::effect::{QueueEffect, Read};
use crate::entries::{Death, EntryState};
use crate::letter::{DAMAGED, Letter, REMOVED, TOO_LARGE};
use crate::memory::PoolUsage;
use crate::read_ahead::ReadAhead;

const READ_PAUSE: Duration = Duration::from_millis(100);
const LETTERS_PAUSE: Duration = Duration::from_secs(1);

/// The most letters in one append, and their size from which no further letter is added.
const LETTERS_MAX: usize = 256;
const LETTERS_BYTES_MAX: usize = 512 * 1024;

/// The fetches that want records from a queue partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    /// Whether a fetch waits, or is expected.
    pub(crate) scans: bool,
    /// Whether a waiting fetch acquires, or a fetch is expected.
    pub(crate) loads: bool,
    /// Whether such a fetch can take a record that must run alone.
    pub(crate) loads_suspects: bool,
}

impl QueuePartition {
    /// Reports the memory in use, and returns the limits that apply now.
    pub(super) fn limits(&mut self, context: &QueueContext<'_>) -> QueueLimits {
        let reading = self.reading.map_or(0, |(_, read)| read.bytes_max);
        self.claim.update(PoolUsage {
            entries: self.backlog.entries.weight(),
            waiting: self.backlog.keys().listed(),
            batch_bytes: self.cache.bytes() + self.ahead.bytes() + reading,
        });
        let mut limits = self.claim.narrow(context.limits);
        if self.is_shard_full {
            limits.entries_max = limits.entries_max.min(ENTRIES_MIN);
        }
        limits
    }

    /// Scans the batches that are read already, until `wanted` records are available.
    pub(super) fn scan(&mut self, wanted: usize, context: &QueueContext<'_>) {
        let QueueLimits { entries_max, waiting_max, .. } = self.limits(context);
        let is_ordered = self.scan.is_ordered;
        let wanted = wanted.saturating_add(self.held_by_store());
        self.free_keys(wanted, entries_max);
        'batches: while let Some(batch) = self.ahead.first() {
            let mut is_cached = false;
            for record in batch.records_from(self.backlog.end()) {
                if self.backlog.entries.index().available.len() >= wanted {
                    break 'batches;
                }
                let is_paused = !self.backlog.scan(record, is_ordered, entries_max, context.wall);
                self.tally.paused_scans += u64::from(is_paused && !self.is_scan_paused);
                self.is_scan_paused = is_paused;
                if is_paused {
                    break 'batches;
                }
                if record.has_unreadable_delay() {
                    self.tally.unreadable_delays += 1;
                    self.tally.last_unreadable_delay =
                        Some((self.id.topic_partition, record.offset));
                }
                if !std::mem::replace(&mut is_cached, true) {
                    self.cache.insert(batch);
                }
            }
            self.ahead.remove_first();
        }
        if self.ahead.is_empty() {
            self.backlog.skip_to(self.ahead.end());
        }
        self.free_keys(wanted, entries_max);
        self.backlog.cut_lists(waiting_max);
        self.settle(context);
    }

    fn free_keys(&mut self, wanted: usize, entries_max: usize) {
        if !self.scan.is_ordered {
            self.backlog.free_keys(wanted, entries_max);
        }
    }

    /// Whether records still wait behind keys, although the queue has no key order any more.
    pub(super) fn has_keys_to_free(&self) -> bool {
        let has_waiting =
            self.backlog.keys().may_have_waiting() || self.backlog.entries.index().held > 0;
        !self.scan.is_ordered && has_waiting
    }

    pub(crate) fn is_rescanning(&self) -> bool {
        matches!(self.reading, Some((Purpose::Rescan, _)))
    }

    /// The error that fetches get while the log cannot be read. Retention may overtake a read, and
    /// a load from the store may take long; neither is an error. Damage ends no fetch, because
    /// other partitions may have records.
    pub(crate) fn read_error(&self) -> Option<&ApiError> {
        let error = self.read_failure.as_ref().map(|(error, _)| error);
        error.filter(|error| {
            !matches!(
                error.code,
                ErrorCode::OffsetOutOfRange | ErrorCode::TimedOut | ErrorCode::Corrupt
            )
        })
    }

    pub(crate) fn damage(&self) -> Option<&ApiError> {
        self.damage.as_ref().map(|damage| &damage.error)
    }

    /// Whether the record of this entry cannot be loaded.
    pub(super) fn is_damaged(&self, offset: Offset) -> bool {
        matches!(self.damage, Some(Damage { purpose: Purpose::Load, from, .. }) if from == offset)
    }

    /// Forgets damage that no record of the queue needs any more.
    fn forget_unneeded_damage(&mut self) {
        self.damage.take_if(|Damage { purpose, from, .. }| match purpose {
            _ if *from < self.log.log_start => true,
            Purpose::Load => self.backlog.entries.get(*from).is_none(),
            Purpose::Scan => self.backlog.end() != *from,
            Purpose::Rescan | Purpose::Probe | Purpose::Check => {
                self.backlog.keys().short_list_end(1).is_none()
            }
        });
    }

    /// Sends letters, frees memory, and begins the most urgent read.
    pub(crate) fn begin_work(
        &mut self,
        demand: Demand,
        may_rescan: bool,
        context: &QueueContext<'_>,
        effects: &mut Vec<QueueEffect>,
    ) {
        let for_letter = self.send_letters(context, effects);
        self.settle(context);
        let demand = self.with_own_demand(demand, context.now);
        let for_fetch = self.missing_for_fetch(demand, context);
        let limits = self.limits(context);
        self.ahead.trim(
            limits.cache_bytes_max.max(limits.read_bytes_max),
            demand.scans,
            context.now,
        );
        self.cache.trim(&self.backlog, self.ahead.first(), limits.cache_bytes_max);
        self.forget_unneeded_damage();
        self.update_limit(context);
        if self.reading.is_some() || self.read_failure.is_some() {
            return;
        }
        let is_readable = |offset: &Offset| {
            *offset < self.log.readable_end
                && (self.store_resumes.is_none_or(|resumes| resumes <= context.now)
                    || *offset >= self.log.local_start)
        };
        let probe = self.needs.record.filter(is_readable);
        let load = for_letter.into_iter().chain(for_fetch.into_iter().flatten()).find(is_readable);
        let scan = (demand.scans && self.ahead.is_empty()).then(|| self.backlog.end());
        let rescan = self.next_cursor().or_else(|| self.next_short_list(demand, limits));
        let rescan = rescan.filter(|(_, from)| may_rescan && is_readable(from));
        let check = self.unchecked().find(is_readable);
        let (purpose, from) = match (probe, load, scan.filter(is_readable), rescan) {
            (Some(from), ..) => (Purpose::Probe, from),
            (_, Some(from), ..) => (Purpose::Load, from),
            (.., Some(from), rescan) if rescan.is_none() || self.last_turn == Purpose::Rescan => {
                self.last_turn = Purpose::Scan;
                (Purpose::Scan, from)
            }
            (.., Some((cursor, from))) => {
                self.rescanned_cursor = cursor;
                self.last_turn = Purpose::Rescan;
                (Purpose::Rescan, from)
            }
            _ => {
                let Some(from) = check else { return };
                (Purpose::Check, from)
            }
        };
        let read = Read { from, bytes_max: limits.read_bytes_max, isolation: self.scan.isolation };
        self.reading = Some((purpose, read));
        // `limits` also reports the memory of this read, which other queue partitions must count.
        self.limits(context);
        effects.push(QueueEffect::Read(self.id, read));
    }

    /// The offsets in the log that wait for a check.
    pub(super) fn unchecked(&self) -> impl Iterator<Item = Offset> {
        self.backlog.entries.index().unchecked.range(self.log.log_start..).copied()
    }

    /// Adds the demand of commands and of the look ahead, the scan without a worker. The latter
    /// reads the store only to learn whether it responds again.
    fn with_own_demand(&self, demand: Demand, now: Monotonic) -> Demand {
        let retries = self.looks_ahead(now) && self.is_stalled();
        let looks = self.looks_ahead(now)
            && self.lacks_look_ahead()
            && self.backlog.end() >= self.log.local_start;
        Demand {
            scans: demand.scans || self.needs.scans || looks || retries,
            loads: demand.loads || retries,
            ..demand
        }
    }

    /// The next records for fetches that are not in the cache.
    fn missing_for_fetch(
        &mut self,
        demand: Demand,
        context: &QueueContext<'_>,
    ) -> [Option<Offset>; 3] {
        // Load a record only if a fetch can take it now. Otherwise it would be loaded and evicted
        // in a loop.
        let is_wanted = demand.loads && self.lock_room(context.settings) > 0;
        let index = self.backlog.entries.index();
        let suspect = self.first_suspect().or(index.suspects.first().copied());
        let next = [
            suspect.filter(|_| demand.loads_suspects),
            index.available.first(),
            self.first_available(),
        ];
        next.map(|next| next.filter(|offset| is_wanted && self.cache.find(*offset).is_none()))
    }

    /// The end of a list whose records must be counted or freed, in the form of
    /// [`Self::next_cursor`].
    fn next_short_list(&self, demand: Demand, limits: QueueLimits) -> Option<(Offset, Offset)> {
        let frees = self.has_keys_to_free()
            && demand.scans
            && self.backlog.entries.index().available.len() < QUEUE_LOOK_AHEAD
            && self.backlog.entries.weight() < limits.entries_max;
        let length = if self.needs.counts_keys { COUNTED_MAX } else { frees.then_some(1)? };
        Some((self.rescanned_cursor, self.backlog.keys().short_list_end(length)?))
    }

    /// The cursor whose turn it is, with its list end.
    fn next_cursor(&self) -> Option<(Offset, Offset)> {
        let cursors = &self.backlog.entries.index().cursors;
        let cursor = *cursors.range(self.rescanned_cursor.next()..).next().or(cursors.first())?;
        let hash = self.backlog.entries.get(cursor)?.hash?;
        Some((cursor, self.backlog.keys().list_end(hash)?))
    }

    pub(crate) fn on_read(&mut self, result: Result<Chunk, ApiError>, context: &QueueContext<'_>) {
        let Some((purpose, Read { from, isolation, .. })) = self.reading.take() else { return };
        if std::mem::take(&mut self.is_read_outdated) {
            return;
        }
        if (self.log.log_start..self.log.local_start).contains(&from) {
            let is_late = |error: &ApiError| {
                matches!(error.code, ErrorCode::TimedOut | ErrorCode::StorageOffline)
            };
            self.store_resumes =
                result.as_ref().is_err_and(is_late).then(|| context.now.plus(READ_PAUSE));
            self.store_late_since =
                self.store_resumes.map(|_| self.store_late_since.unwrap_or(context.now));
            if self.store_resumes.is_some() {
                return;
            }
        }
        let chunk = match result {
            Ok(chunk) if chunk.range.is_empty() => {
                let error =
                    ApiError::new(ErrorCode::OffsetOutOfRange, "the read has returned no batch");
                return self.on_failed_read(purpose, from, error, context.now);
            }
            Ok(chunk) if isolation == self.scan.isolation => chunk,
            Ok(_) => return,
            Err(error) => return self.on_failed_read(purpose, from, error, context.now),
        };
        self.damage.take_if(|damage| damage.purpose == purpose);
        if purpose == Purpose::Probe && !chunk.has_record(from) {
            self.needs.probed = Some((from, None));
        }
        if purpose == Purpose::Scan {
            self.ahead = ReadAhead::new(chunk, context.now);
            // Passes a chunk without records.
            return self.scan(0, context);
        }
        if purpose == Purpose::Rescan {
            self.tally.rescanned_bytes += chunk.stored_bytes as u64;
            self.backlog.rescanned(&chunk);
            let limits = self.limits(context);
            // A key advances before its list is cut.
            self.free_keys(1, limits.entries_max);
            self.backlog.cut_lists(limits.waiting_max);
        }
        self.backlog.forget_missing(&chunk);
        // The batches of a check would evict those that workers need.
        if purpose == Purpose::Check {
            return;
        }
        // The first batch is the most recently used, because the read was for its records.
        for batch in chunk.batches.iter().rev() {
            self.cache.insert(batch);
        }
    }

    fn on_failed_read(&mut self, purpose: Purpose, from: Offset, error: ApiError, now: Monotonic) {
        match (error.code, purpose) {
            (ErrorCode::Corrupt, Purpose::Probe) => {
                return self.needs.probed = Some((from, Some(error)));
            }
            // An erasure waits for a damaged batch, so the job stays.
            (ErrorCode::Corrupt, Purpose::Check) => {
                return self.backlog.entries.note(from, |entry| entry.may_be_erased = false);
            }
            // A rescan that only counts blocked jobs holds up no job.
            (ErrorCode::Corrupt, Purpose::Rescan)
                if self.next_cursor().is_none() && !self.has_keys_to_free() => {}
            (ErrorCode::Corrupt, _) => {
                self.damage = Some(Damage { purpose, from, error: error.clone() });
            }
            _ => {}
        }
        self.read_failure = Some((error, now.plus(READ_PAUSE)));
    }

    /// Sends the letters of dead records whose state is saved. Returns a record that must be read
    /// for its letter.
    fn send_letters(
        &mut self,
        context: &QueueContext<'_>,
        effects: &mut Vec<QueueEffect>,
    ) -> Option<Offset> {
        if !self.letters.is_empty() || context.now < self.letters_resume {
            return None;
        }
        let dead = self.backlog.entries.index().dead.iter().take(LETTERS_MAX).copied().collect();
        let Some(topic) = &context.settings.dead_letter_topic else {
            self.finish_dead(dead, context);
            return None;
        };
        let mut letters = Vec::new();
        let mut bytes = 0;
        let mut unread = None;
        for offset in dead {
            let Some(entry) = self.backlog.entries.get(offset) else { continue };
            let EntryState::Dead(death) = &entry.state else { continue };
            if death.save > self.confirmed_saves || bytes >= LETTERS_BYTES_MAX {
                continue;
            }
            let Some(letter) = self.letter(offset, entry.attempts, &death.clone(), context) else {
                unread = unread.or(Some(offset));
                continue;
            };
            bytes += letter.record.as_ref().map_or(0, bytes::Bytes::len);
            letters.push(letter);
        }
        if letters.is_empty() {
            return unread;
        }
        self.letters = letters.iter().map(|letter| letter.offset).collect();
        if planted(Defect::FinishBeforeLetter) {
            let sent = std::mem::take(&mut self.letters);
            self.finish_dead(sent, context);
        }
        effects.push(QueueEffect::AppendLetters(self.id, topic.clone(), letters));
        None
    }

    /// `None` if the record must be read first. The letter of a removed record lacks the worker's
    /// text, which may quote erased data where no search by key finds it.
    fn letter(
        &mut self,
        offset: Offset,
        attempts: u16,
        death: &Death,
        context: &QueueContext<'_>,
    ) -> Option<Letter> {
        let mut letter =
            Letter { offset, attempts, message: death.reason.with_worker_text(), record: None };
        let is_removed = death.is_removed || offset < self.log.log_start;
        if !context.settings.copies_dead_records {
            if is_removed {
                return Some(Letter { message: death.reason.cause.to_owned(), ..letter });
            }
            let is_unchecked = self.backlog.entries.index().unchecked.contains(&offset);
            return (!is_unchecked || self.is_damaged(offset)).then_some(letter);
        }
        // Other letters wait for the repair of their record.
        let omits_damage = self.is_damaged(offset) && death.reason.cause == SKIPPED;
        match self.cache.find(offset) {
            Some((batch, index))
                if batch.encoded(index).len() > context.limits.letter_bytes_max =>
            {
                letter.message.push_str(TOO_LARGE);
            }
            Some((batch, index)) => letter.record = Some(batch.only(index)),
            None if is_removed => letter.message = format!("{}{REMOVED}", death.reason.cause),
            None if omits_damage => letter.message.push_str(DAMAGED),
            None => return None,
        }
        Some(letter)
    }

    /// While letters cannot be written, their entries stay and hold back their keys.
    pub(crate) fn on_letters(&mut self, is_committed: bool, context: &QueueContext<'_>) {
        let sent = std::mem::take(&mut self.letters);
        if is_committed {
            return self.finish_dead(sent, context);
        }
        self.letters_resume = context.now.plus(LETTERS_PAUSE);
        for offset in sent {
            self.backlog.entries.note(offset, |entry| {
                if let EntryState::Dead(death) = &mut entry.state {
                    death.may_have_letter = true;
                }
            });
        }
    }

    fn finish_dead(&mut self, offsets: Vec<Offset>, context: &QueueContext<'_>) {
        for offset in offsets {
            self.finish_as_dead(offset, context);
            // The next leader would write the letter again.
            self.is_urgent = true;
        }
    }
}
