//! The state of a queue in one partition, from an [open](crate) until a save is refused or the
//! leadership ends.
//!
//! Changes apply in memory at once. Their responses wait as [`Ticket`]s for the save that stores
//! them, so a deposed leader grants nothing, and every attempt is counted. `locks` acquires and
//! acknowledges; `reads` scans, rescans and makes letters; `commands` serves operators; `figures`
//! tells the coordinator what holds up the records.

mod commands;
mod figures;
mod locks;
mod reads;

pub(crate) use reads::Demand;

use std::sync::Arc;
use std::time::Duration;

use thalweg_groups::{Opened, QueueStep, Save};
use thalweg_progress::QueueSummary;
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use self::commands::Needs;
use self::figures::EMPTY_SUMMARY;
use self::locks::IdleCall;
use crate::backlog::Backlog;
use crate::cache::BatchCache;
use crate::context::{LogFacts, QueueContext};
use crate::effect::{QueuePartitionId, Read};
use crate::entries::EntryState;
use crate::history::DeadLetterHistory;
use crate::last_errors::LastErrors;
use crate::memory::{Memory, MemoryReservation};
use crate::read_ahead::ReadAhead;
use crate::request::{Delivery, RequestId};
use crate::saver::{SaveContent, Saver};
use crate::stored::{Preamble, ScanState, StoredQueue};
use crate::tally::QueueCounters;

/// The smallest backward step of the wall clock for which back-offs are corrected.
const CLOCK_STEP_MS_MIN: i64 = 1_000;

/// The time within which changes without a waiting response are saved. A later request compares the
/// state with the shard, and so notices a reset.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about its scan and its saves")]
pub(crate) struct QueuePartition {
    id: QueuePartitionId,
    log: LogFacts,
    backlog: Backlog,
    history: DeadLetterHistory,
    summary: QueueSummary,
    /// The last time at which all available records were searched for the oldest.
    summarized_at: Monotonic,
    /// Its part of the memory that all queues share.
    claim: MemoryReservation,
    /// Both clocks at the last update.
    clocks: (Monotonic, TimestampMs),
    pub(crate) tally: QueueCounters,
    last_errors: LastErrors,
    /// Spreads the back-offs, and makes the ids of saves.
    random: fastrand::Rng,

    /// Its isolation is also that of `cache` and `ahead`.
    scan: ScanState,
    cache: BatchCache,
    ahead: ReadAhead,
    reading: Option<(Purpose, Read)>,
    /// Whether records were erased since the read in flight has begun.
    is_read_outdated: bool,
    /// The [`LogFacts::erasures`] from before all reads in `cache` and `ahead`. Zero at the open,
    /// because the saved entries may be older than any erasure.
    erasures: u64,
    /// The last failed read, and the time of the next read.
    read_failure: Option<(ApiError, Monotonic)>,
    /// The time of the next read from the store, if the last such read has missed or failed.
    /// Records on the disk are then served first.
    store_resumes: Option<Monotonic>,
    /// The time since which all reads from the store have missed or failed.
    store_late_since: Option<Monotonic>,
    /// The last read that has met damage, until such a read succeeds.
    damage: Option<Damage>,
    /// The time until which the scan goes on without a worker.
    look_ahead_end: Monotonic,
    needs: Needs,
    /// The cursor of the last rescan.
    rescanned_cursor: Offset,
    /// Whether a scan or a rescan came last. They take turns.
    last_turn: Purpose,
    is_scan_paused: bool,
    /// Whether the saves in the shard's broker exceed their memory.
    is_shard_full: bool,

    /// The latest time at which a lock that was granted here expires.
    locks_end: Monotonic,
    /// The number of available records for which waiting workers were woken.
    promised: usize,
    /// The time until which `promised` counts.
    promise_end: Monotonic,
    idle_call: IdleCall,
    /// The offsets whose letters are under way.
    letters: Vec<Offset>,
    letters_resume: Monotonic,

    saver: Saver,
    /// The responses that wait for the next save.
    unsaved: Vec<Ticket>,
    /// Whether the next save must not wait for [`SAVE_INTERVAL`], although no response waits.
    is_urgent: bool,
    /// Whether the preamble of the next save has news, even if no entry changes.
    has_news: bool,
    in_flight: Option<InFlight>,
    /// The number of stored saves.
    confirmed_saves: u64,
    /// The time at which the shard last confirmed this state.
    confirmed_at: Monotonic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Scan,
    Rescan,
    /// Reads the record of an entry again.
    Load,
    /// Reads a record for an operator's command.
    Probe,
    /// Finds out whether the record of an entry was erased.
    Check,
}

/// A read that has met a damaged batch.
#[derive(Debug)]
struct Damage {
    purpose: Purpose,
    from: Offset,
    error: ApiError,
}

/// A part of a response that waits for a save.
#[derive(Debug)]
pub(crate) struct Ticket {
    pub(crate) request: RequestId,
    pub(crate) part: ResponsePart,
}

#[derive(Debug)]
pub(crate) enum ResponsePart {
    /// The acknowledgement with this index, and the offsets and attempts of the locks that it
    /// renews.
    Acknowledged(usize, Vec<(Offset, u16)>),
    Acquired(Delivery),
}

/// A save or a comparison that is not answered yet.
#[derive(Debug)]
struct InFlight {
    tickets: Vec<Ticket>,
    term: LockTerm,
}

/// The time of the locks in a save. It runs from the moment at which the save is first sent,
/// because the next leader may count from the moment at which it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockTerm {
    sent: Monotonic,
    duration: Duration,
}

impl QueuePartition {
    /// Continues from the stored state. The log still has the scanned records up to `end`.
    pub(crate) fn open(
        id: QueuePartitionId,
        opened: &Opened,
        end: Offset,
        log: LogFacts,
        seed: u64,
        memory: &Arc<Memory>,
        context: &QueueContext<'_>,
    ) -> Result<Self, DecodeError> {
        let newest = opened.saves.last();
        let lock = Duration::from_millis(newest.map_or(0, |save| save.lock_ms).into());
        let locks_end = context.now.plus(lock);
        let waiting = newest.map_or(0, |save| save.progress.waiting);
        let mut stored = StoredQueue::default();
        for save in &opened.saves {
            stored.replay(save.start, &save.entries, locks_end)?;
        }
        let StoredQueue { mut entries, preamble, mut history, generation } = stored;
        if newest.is_none() {
            history = DeadLetterHistory::beginning_at(end, context.wall);
        }
        history.truncate(end);
        let summary = preamble.map_or(EMPTY_SUMMARY, |it| it.summary);
        let since = Some(summary.due_since).filter(|it| *it != TimestampMs::NONE);
        for entry in entries.values_mut() {
            // Saves do not tell how the previous attempt has ended.
            entry.is_suspect = entry.has_last_attempt_left(context.settings.attempts_max);
            entry.since = since.unwrap_or(context.wall);
        }
        let scan = preamble.map_or(ScanState::of(end, context.settings), |it| it.scan);
        // Lists and exports wait for the first save after an unclean election.
        let is_outdated = log.unclean_epoch >= LeaderEpoch::FIRST
            && newest.is_some_and(|save| save.leader_epoch < log.unclean_epoch);
        Ok(Self {
            id,
            log,
            backlog: Backlog::restore(entries, end, waiting),
            history,
            summary,
            summarized_at: Monotonic::ZERO,
            claim: MemoryReservation::new(memory),
            clocks: (context.now, context.wall),
            tally: QueueCounters::default(),
            last_errors: LastErrors::default(),
            random: fastrand::Rng::with_seed(seed),
            scan: ScanState { touched_end: scan.touched_end.min(end), ..scan },
            cache: BatchCache::default(),
            is_read_outdated: false,
            erasures: 0,
            ahead: ReadAhead::NONE,
            reading: None,
            read_failure: None,
            store_resumes: None,
            store_late_since: None,
            damage: None,
            look_ahead_end: Monotonic::ZERO,
            needs: Needs::default(),
            rescanned_cursor: Offset::NONE,
            last_turn: Purpose::Scan,
            is_scan_paused: false,
            is_shard_full: false,
            locks_end,
            promised: 0,
            promise_end: context.now,
            idle_call: IdleCall::FIRST,
            letters: Vec::new(),
            letters_resume: context.now,
            saver: Saver::new(opened, generation, seed),
            unsaved: Vec::new(),
            // Until a save has the first offset, the next leader would choose a later one.
            is_urgent: newest.is_none() || is_outdated,
            has_news: false,
            in_flight: None,
            confirmed_saves: 0,
            confirmed_at: context.now,
        })
    }

    /// Follows the log, the settings and the time.
    pub(crate) fn update(&mut self, log: LogFacts, context: &QueueContext<'_>) {
        self.log = log;
        self.needs.renew();
        self.follow_erasures();
        self.follow_settings(context);
        self.follow_clock(context);
        self.expire_locks(context);
        while let Some(&(due, offset)) = self.backlog.entries.index().delayed.first()
            && due <= context.wall
        {
            self.backlog.entries.make_available(offset, due);
        }
        let is_estimate = self.backlog.keys().may_have_unlisted_below(log.log_start);
        self.tally.estimated_losses += u64::from(is_estimate);
        let lost = self.backlog.forget_below(log.log_start);
        self.tally.lost += lost;
        self.summary.lost_jobs += lost;
        self.has_news |= lost > 0;
        self.read_failure.take_if(|(_, resumes)| *resumes <= context.now);
        if self.promise_end <= context.now {
            self.promised = 0;
        }
        self.settle(context);
        self.look_ahead(context);
    }

    /// Drops all batches that were read before an erasure, and has the record of each entry read
    /// again. A job whose record is gone counts as finished once a read has missed it.
    fn follow_erasures(&mut self) {
        if planted(Defect::KeepErasedJobs) {
            return;
        }
        if std::mem::replace(&mut self.erasures, self.log.erasures) != self.log.erasures {
            self.cache = BatchCache::default();
            self.ahead = ReadAhead::NONE;
            self.is_read_outdated = self.reading.is_some();
            self.backlog.entries.note_erasure();
        }
    }

    /// After a change of the order or the isolation, scans the records again that no worker has
    /// got.
    fn follow_settings(&mut self, context: &QueueContext<'_>) {
        let scan = ScanState::of(self.scan.touched_end, context.settings);
        if std::mem::replace(&mut self.scan, scan) == scan {
            return;
        }
        self.backlog.rewind(scan.touched_end.max(self.log.log_start));
        self.cache = BatchCache::default();
        self.ahead = ReadAhead::NONE;
        self.has_news = true;
        // The read in flight may begin beyond the new end, so it must extend neither the scan nor a
        // list.
        if let Some((purpose, _)) = &mut self.reading {
            *purpose = Purpose::Probe;
        }
    }

    /// Moves the back-offs along when the wall clock steps back. The times of delivery stay.
    fn follow_clock(&mut self, context: &QueueContext<'_>) {
        let (then, wall_then) = std::mem::replace(&mut self.clocks, (context.now, context.wall));
        let passed_ms = i64::try_from(context.now.since(then).as_millis()).unwrap_or(i64::MAX);
        let step_ms = context.wall.since(wall_then).saturating_sub(passed_ms);
        if step_ms > -CLOCK_STEP_MS_MIN {
            return;
        }
        for (due, offset) in self.backlog.entries.index().delayed.clone() {
            if self.backlog.entries.get(offset).is_some_and(|entry| !entry.is_scheduled()) {
                self.backlog.entries.set_state(offset, EntryState::Delayed(due.plus(step_ms)));
            }
        }
    }

    /// Delays the new entries of keys whose time has not come, and gives each key's turn to one
    /// entry.
    fn settle(&mut self, context: &QueueContext<'_>) {
        for offset in self.backlog.take_successors() {
            let due = self.cache.find(offset).map(|(batch, index)| batch.records[index].due);
            self.backlog.entries.note(offset, |entry| {
                entry.since = context.wall;
                let is_unused = entry.state == EntryState::Available && entry.is_scheduled();
                if let Some(due) = due.filter(|due| is_unused && *due > context.wall) {
                    entry.state = EntryState::Delayed(due);
                }
            });
        }
        self.backlog.settle_turns();
    }

    /// Notes that a worker or an operator has dealt with a record, so that no change of the
    /// settings scans it again.
    fn touch(&mut self, offset: Offset) {
        self.scan.touched_end = self.scan.touched_end.max(offset.next());
    }

    /// The next time at which the state changes without an event.
    pub(crate) fn next_change(&self, context: &QueueContext<'_>) -> Option<Monotonic> {
        let index = self.backlog.entries.index();
        let delay = |ms: i64| context.now.plus(Duration::from_millis(ms.max(0).unsigned_abs()));
        let timers = [
            index.delayed.first().map(|(due, _)| delay(due.since(context.wall))),
            index.expiring.first().map(|(expires, _)| expires),
            (self.promised > 0).then_some(self.promise_end),
            (!index.suspects.is_empty()).then_some(self.idle_call.next),
            self.has_changes().then(|| self.confirmed_at.plus(SAVE_INTERVAL)),
            self.read_failure.as_ref().map(|(_, resumes)| *resumes),
            self.store_resumes,
            Some(self.letters_resume),
            self.ahead.expiry(),
        ];
        timers.into_iter().flatten().filter(|time| *time > context.now).min()
    }

    /// Whether the state may be dropped: it is saved, and no time changes it before the next fetch.
    pub(crate) fn is_idle(&self) -> bool {
        let index = self.backlog.entries.index();
        index.locked + index.dead.len() + index.cursors.len() == 0
            && self.in_flight.is_none()
            && !self.has_changes()
    }

    /// Whether a fetch without a wait could still get a record from a read, or from a reset that is
    /// not noticed yet.
    pub(crate) fn is_busy(&self, now: Monotonic) -> bool {
        self.reading.is_some() || self.is_stale(now)
    }

    fn is_stale(&self, now: Monotonic) -> bool {
        now.since(self.confirmed_at) >= SAVE_INTERVAL
    }

    fn has_changes(&self) -> bool {
        !self.unsaved.is_empty() || self.has_news || self.saver.has_changes(&self.backlog)
    }

    /// Whether the shard must be called now. `is_wanted`: whether a request waits.
    pub(crate) fn needs_call(&self, is_wanted: bool, now: Monotonic) -> bool {
        self.is_urgent
            || !self.unsaved.is_empty()
            || self.is_stale(now) && (is_wanted || self.looks_ahead(now) || self.has_changes())
    }

    /// The step for a call that goes to the shard anyway, if there is one.
    pub(crate) fn begin_step(
        &mut self,
        is_wanted: bool,
        context: &QueueContext<'_>,
    ) -> Option<QueueStep> {
        let step = if self.has_changes() {
            QueueStep::Save { save: self.save(context) }
        } else if self.needs_call(is_wanted, context.now) {
            QueueStep::Compare { basis: self.saver.basis() }
        } else {
            return None;
        };
        let term = LockTerm { sent: context.now, duration: context.settings.lock_duration };
        self.in_flight = Some(InFlight { tickets: std::mem::take(&mut self.unsaved), term });
        Some(step)
    }

    fn save(&mut self, context: &QueueContext<'_>) -> Save {
        self.is_urgent = false;
        self.has_news = false;
        self.settle(context);
        if self.backlog.entries.index().locked == 0 {
            self.locks_end = context.now;
        }
        let lock = context.settings.lock_duration.max(self.locks_end.since(context.now));
        self.summarize(context);
        let preamble = Preamble { summary: self.summary, scan: self.scan };
        let content =
            SaveContent { backlog: &mut self.backlog, history: &mut self.history, preamble, lock };
        self.saver.save(self.id, self.random.u64(..), content, context)
    }

    /// The shard has confirmed the step in flight. Returns the tickets that have waited for it.
    pub(crate) fn confirm(
        &mut self,
        is_shard_full: bool,
        now: Monotonic,
    ) -> Option<(Vec<Ticket>, LockTerm)> {
        self.confirmed_saves = self.saver.made();
        self.confirmed_at = now;
        self.is_shard_full = is_shard_full;
        self.in_flight.take().map(|InFlight { tickets, term }| (tickets, term))
    }

    /// The tickets that wait for the next save, as if it were stored. Only for a planted defect.
    pub(crate) fn skip_save(&mut self, context: &QueueContext<'_>) -> (Vec<Ticket>, LockTerm) {
        let term = LockTerm { sent: context.now, duration: context.settings.lock_duration };
        (std::mem::take(&mut self.unsaved), term)
    }

    /// Removes the tickets for which nobody waits any more, and undoes their locks and renewals.
    /// Returns their requests.
    pub(crate) fn withdraw_tickets(&mut self, is_void: impl Fn(&Ticket) -> bool) -> Vec<RequestId> {
        let in_flight = self.in_flight.iter_mut().map(|it| &mut it.tickets);
        let mut void = Vec::new();
        for tickets in in_flight.chain([&mut self.unsaved]) {
            void.extend(tickets.extract_if(.., |ticket| is_void(ticket)));
        }
        for ticket in &void {
            match &ticket.part {
                ResponsePart::Acknowledged(_, renewed) => self.cancel_renewal(renewed),
                ResponsePart::Acquired(delivery) => self.take_back(delivery),
            }
        }
        void.into_iter().map(|ticket| ticket.request).collect()
    }

    /// The tickets that no save will confirm any more.
    pub(crate) fn into_tickets(self) -> impl Iterator<Item = Ticket> {
        self.in_flight.into_iter().flat_map(|it| it.tickets).chain(self.unsaved)
    }

    /// The tickets that wait for the step in flight, or for the next save.
    pub(crate) fn tickets(&self) -> impl Iterator<Item = &Ticket> {
        self.in_flight.iter().flat_map(|step| &step.tickets).chain(&self.unsaved)
    }

    pub(crate) const fn awaits_reply(&self) -> bool {
        self.in_flight.is_some()
    }

    pub(crate) fn check_invariants(&self) -> Result<(), Violation> {
        let made = self.saver.made();
        let confirmed = self.confirmed_saves;
        let expected = confirmed..=confirmed + u64::from(self.awaits_reply());
        invariant!(expected.contains(&made), "a save is confirmed or in flight", made, confirmed);
        self.backlog.check_invariants()
    }
}
