//! The state of a queue in one partition, from an open until a save is refused or the leadership ends.
//!
//! Changes apply in memory at once. Their responses wait as [`Ticket`]s for the save that stores them, so a deposed leader
//! grants nothing, and every attempt is counted. `locks` acquires and acknowledges; `reads` scans, rescans and makes letters.

mod locks;
mod reads;

pub(crate) use reads::Demand;

use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_foundation::invariants::Violation;
use thalweg_groups::{Opened, Save, ShareStep};
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{Isolation, Offset};

use crate::backlog::Backlog;
use crate::cache::BatchCache;
use crate::context::{LogFacts, QueueContext};
use crate::effect::{Read, ShareId};
use crate::entries::State;
use crate::read_ahead::ReadAhead;
use crate::request::{Delivery, RequestId};
use crate::saver::Saver;
use crate::stored::entries_of;
use crate::tally::Tally;

/// The time within which changes without a waiting response are saved, and a waiting fetch notices a reset.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct SharePartition {
    id: ShareId,
    log: LogFacts,
    backlog: Backlog,
    pub(crate) tally: Tally,
    /// Spreads the back-offs, and makes the ids of saves.
    random: fastrand::Rng,

    /// The isolation with which `cache` and `ahead` were read.
    isolation: Isolation,
    cache: BatchCache,
    ahead: ReadAhead,
    reading: Option<(Purpose, Read)>,
    /// The last failed read, and the time of the next read.
    read_failure: Option<(ApiError, Monotonic)>,
    /// The time of the next read from the store, if the last such read has missed or failed. Records on the disk are then
    /// served first.
    store_resumes: Option<Monotonic>,
    /// The cursor of the last rescan.
    rescanned_cursor: Offset,
    /// The last scan or rescan. They take turns.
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
    /// The offsets whose letters are under way.
    letters: Vec<Offset>,
    letters_resume: Monotonic,

    saver: Saver,
    /// The responses that wait for the next save.
    unsaved: Vec<Ticket>,
    /// Whether the next save must not wait for [`SAVE_INTERVAL`], although no response waits.
    is_urgent: bool,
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
}

/// A part of a response that waits for a save.
#[derive(Debug)]
pub(crate) struct Ticket {
    pub(crate) request: RequestId,
    pub(crate) part: Part,
}

#[derive(Debug)]
pub(crate) enum Part {
    /// The acknowledgement with this index, and the offsets and attempts of the locks that it renews.
    Acknowledged(usize, Vec<(Offset, u16)>),
    Acquired(Delivery),
}

/// A save or a comparison that is not answered yet.
#[derive(Debug)]
struct InFlight {
    tickets: Vec<Ticket>,
    term: LockTerm,
}

/// The time of the locks in a save. It runs from the moment at which the save is first sent, because the next leader may count
/// from the moment at which it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockTerm {
    sent: Monotonic,
    duration: Duration,
}

impl SharePartition {
    /// Continues from the stored state. Its scan holds up to `end`.
    pub(crate) fn open(
        id: ShareId,
        opened: &Opened,
        end: Offset,
        log: LogFacts,
        seed: u64,
        context: &QueueContext<'_>,
    ) -> Result<Self, DecodeError> {
        let newest = opened.saves.last();
        let lock = Duration::from_millis(newest.map_or(0, |save| save.lock_ms).into());
        let locks_end = context.now.plus(lock);
        let waiting = newest.map_or(0, |save| save.progress.waiting);
        Ok(Self {
            id,
            log,
            backlog: Backlog::restore(entries_of(&opened.saves, locks_end)?, end, waiting),
            tally: Tally::default(),
            random: fastrand::Rng::with_seed(seed),
            isolation: context.settings.isolation(),
            cache: BatchCache::default(),
            ahead: ReadAhead::NONE,
            reading: None,
            read_failure: None,
            store_resumes: None,
            rescanned_cursor: Offset::NONE,
            last_turn: Purpose::Scan,
            is_scan_paused: false,
            is_shard_full: false,
            locks_end,
            promised: 0,
            promise_end: context.now,
            letters: Vec::new(),
            letters_resume: context.now,
            saver: Saver::new(opened.basis),
            unsaved: Vec::new(),
            // Until a save has the first offset, the next leader would choose a later one.
            is_urgent: newest.is_none(),
            in_flight: None,
            confirmed_saves: 0,
            confirmed_at: context.now,
        })
    }

    /// Follows the log, the settings and the time.
    pub(crate) fn update(&mut self, log: LogFacts, context: &QueueContext<'_>) {
        self.log = log;
        if self.isolation != context.settings.isolation() {
            self.isolation = context.settings.isolation();
            (self.cache, self.ahead) = (BatchCache::default(), ReadAhead::NONE);
        }
        self.expire_locks(context);
        while let Some(&(due, offset)) = self.backlog.entries.index().delayed.first()
            && due <= context.wall
        {
            self.backlog.entries.set_state(offset, State::Available);
        }
        self.tally.lost += self.backlog.forget_below(log.log_start);
        self.read_failure.take_if(|(_, resumes)| *resumes <= context.now);
        if self.promise_end <= context.now {
            self.promised = 0;
        }
    }

    /// The next time at which a lock expires, a record is due, more workers may be woken, or the store may be read.
    pub(crate) fn next_change(&self, context: &QueueContext<'_>) -> Option<Monotonic> {
        let index = self.backlog.entries.index();
        let delay = |ms: i64| context.now.plus(Duration::from_millis(ms.max(0).unsigned_abs()));
        let due = index.delayed.first().map(|(due, _)| delay(due.since(context.wall)));
        let expiry = index.expiring.first().map(|(expires, _)| *expires);
        let promise = (self.promised > 0).then_some(self.promise_end);
        let store = self.store_resumes.filter(|resumes| *resumes > context.now);
        [due, expiry, promise, store].into_iter().flatten().min()
    }

    /// Whether the state may be dropped: it is saved, and no time changes it before the next fetch.
    pub(crate) fn is_idle(&self) -> bool {
        let index = self.backlog.entries.index();
        index.locked + index.dead.len() + index.cursors.len() == 0
            && self.in_flight.is_none()
            && !self.has_changes()
    }

    /// Whether a fetch without a wait could still get a record from a read, or from a reset that is not noticed yet.
    pub(crate) fn is_busy(&self, now: Monotonic) -> bool {
        self.reading.is_some() || self.is_stale(now)
    }

    fn is_stale(&self, now: Monotonic) -> bool {
        now.since(self.confirmed_at) >= SAVE_INTERVAL
    }

    fn has_changes(&self) -> bool {
        !self.unsaved.is_empty() || self.saver.has_changes(&self.backlog)
    }

    /// Whether the shard must be called now. `is_wanted`: whether a fetch waits.
    pub(crate) fn needs_call(&self, is_wanted: bool, now: Monotonic) -> bool {
        self.is_urgent
            || !self.unsaved.is_empty()
            || self.is_stale(now) && (is_wanted || self.has_changes())
    }

    /// The step for a call that goes to the shard anyway, if there is one.
    pub(crate) fn begin_step(
        &mut self,
        is_wanted: bool,
        context: &QueueContext<'_>,
    ) -> Option<ShareStep> {
        let step = if self.has_changes() {
            ShareStep::Save { save: self.save(context) }
        } else if is_wanted && self.is_stale(context.now) {
            ShareStep::Compare { basis: self.saver.basis() }
        } else {
            return None;
        };
        let term = LockTerm { sent: context.now, duration: context.settings.lock_duration };
        self.in_flight = Some(InFlight { tickets: std::mem::take(&mut self.unsaved), term });
        Some(step)
    }

    fn save(&mut self, context: &QueueContext<'_>) -> Save {
        self.is_urgent = false;
        if self.backlog.entries.index().locked == 0 {
            self.locks_end = context.now;
        }
        let lock = context.settings.lock_duration.max(self.locks_end.since(context.now));
        self.saver.save(self.id, self.random.u64(..), &mut self.backlog, lock, context)
    }

    /// The shard has confirmed the step in flight. Returns the tickets that have waited for it.
    pub(crate) fn confirm(
        &mut self,
        is_shard_full: bool,
        now: Monotonic,
    ) -> Option<(Vec<Ticket>, LockTerm)> {
        (self.confirmed_saves, self.confirmed_at) = (self.saver.made(), now);
        self.is_shard_full = is_shard_full;
        self.in_flight.take().map(|InFlight { tickets, term }| (tickets, term))
    }

    /// The tickets that wait for the next save, as if it were stored.
    pub(crate) fn skip_save(&mut self, context: &QueueContext<'_>) -> (Vec<Ticket>, LockTerm) {
        let term = LockTerm { sent: context.now, duration: context.settings.lock_duration };
        (std::mem::take(&mut self.unsaved), term)
    }

    /// Removes the tickets for which nobody waits any more, and undoes their locks and renewals. Returns their requests.
    pub(crate) fn withdraw_tickets(&mut self, is_void: impl Fn(&Ticket) -> bool) -> Vec<RequestId> {
        let in_flight = self.in_flight.iter_mut().map(|it| &mut it.tickets);
        let mut void = Vec::new();
        for tickets in in_flight.chain([&mut self.unsaved]) {
            void.extend(tickets.extract_if(.., |ticket| is_void(ticket)));
        }
        for ticket in &void {
            match &ticket.part {
                Part::Acknowledged(_, renewed) => self.cancel_renewal(renewed),
                Part::Acquired(delivery) => self.take_back(delivery),
            }
        }
        void.into_iter().map(|ticket| ticket.request).collect()
    }

    /// The tickets that no save will confirm any more.
    pub(crate) fn into_tickets(self) -> impl Iterator<Item = Ticket> {
        self.in_flight.into_iter().flat_map(|it| it.tickets).chain(self.unsaved)
    }

    pub(crate) fn check_invariants(&self) -> Result<(), Violation> {
        self.backlog.check_invariants()
    }
}
