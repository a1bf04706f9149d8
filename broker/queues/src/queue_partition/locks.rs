//! Acquires records, and ends or renews their locks.
//!
//! To *acquire* a record is to lock it for one worker. A new or renewed lock is pending until the
//! group's shard has stored it in a save, and is then *granted*. Meanwhile a
//! [ticket](crate::requests) stands for the waiting response.
//!
//! The last attempt of a record is delivered alone. If the lock of the previous attempt has
//! expired, or its session has ended, the record is a *suspect*: it may have crashed its worker. A
//! new leader assumes this for every last attempt. `thalweg work` and the client's `Worker` run
//! such a record only while they run nothing else, so that another crash fails no other job. For
//! that, a busy worker stops taking jobs for 2 s, and each further time for twice as long. This
//! protection needs a limit of at least 2 attempts.
//!
//! Kafka's clients cannot acknowledge a record after its partition has changed its leader. The new
//! leader delivers that record again at once. If the record has key order or is in its last
//! attempt, the new leader waits until 5 s after the first fetch of the same member, or until the
//! lock expires.
//!
//! The end of a Kafka client's session makes its records available at once. After its last attempt
//! a record is dead instead, because clients also close after an exception.

use std::ops::RangeInclusive;
use std::time::Duration;

use thalweg_config::GroupSettings;
use thalweg_protocol::Offset;
use thalweg_protocol::native::Verdict;
use thalweg_runtime::Monotonic;

use super::{LockTerm, QueuePartition, ResponsePart, Ticket};
use crate::context::QueueContext;
use crate::delivery::{DeliveryBuilder, Room};
use crate::entries::{
    ATTEMPTS_MAX, Death, DeathReason, EntryState, Holder, JobEntry, Lock, offsets_of,
};
use crate::request::{
    Acknowledgement, Delivery, Fetch, JobDecision, OffsetRange, QueueError, QueueMemberId, Receipt,
    RequestId,
};

/// The remaining time of a lock from a former leader once its member fetches here. Some clients
/// fetch while a job runs.
const HANDOVER_GRACE: Duration = Duration::from_secs(5);

/// The time for which a record counts for the worker that was woken for it.
const PROMISE: Duration = Duration::from_millis(20);

/// The bytes of a worker's reason that a dead letter keeps.
const REASON_BYTES_MAX: usize = 1_024;

/// The calls for an idle worker. A called worker takes no jobs until it has finished its own, so
/// each further call waits longer.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdleCall {
    pub(super) next: Monotonic,
    pause: Duration,
}

impl IdleCall {
    pub(super) const FIRST: Self = Self { next: Monotonic::ZERO, pause: Duration::from_secs(1) };
}

/// The end of an attempt that has not finished its record.
struct Failure<'a> {
    /// Replaces the back-off.
    delay: Option<Duration>,
    /// Whether the worker has gone without a verdict, so that the record may have crashed it.
    is_crash: bool,
    /// The text for the letter after the last attempt.
    reason: DeathReason,
    /// The text for the list of jobs after an earlier attempt.
    error: &'a str,
}

impl QueuePartition {
    /// The number of further records that may be locked.
    pub(super) fn lock_room(&self, settings: &GroupSettings) -> usize {
        let locks_max = if settings.is_paused || self.log.is_held { 0 } else { settings.locks_max };
        usize::from(locks_max).saturating_sub(self.backlog.entries.index().locked)
    }

    /// The lowest available record that does not wait for the store, unless it must wait for the
    /// high watermark or for a transaction.
    pub(super) fn first_available(&self) -> Option<Offset> {
        let available = &self.backlog.entries.index().available;
        let from = if self.awaits_store() { self.log.local_start } else { Offset::ZERO };
        available.iter_from(from).next().filter(|offset| *offset < self.log.readable_end)
    }

    /// The same among the records that must run alone.
    pub(super) fn first_suspect(&self) -> Option<Offset> {
        let is_at_hand = |offset: &Offset| {
            self.store_resumes.is_none()
                || *offset >= self.log.local_start
                || self.cache.epoch_at(*offset).is_some()
        };
        let suspect = self.backlog.entries.index().suspects.iter().copied().find(is_at_hand);
        suspect.filter(|offset| *offset < self.log.readable_end)
    }

    pub(crate) fn has_suspects(&self) -> bool {
        self.first_suspect().is_some()
    }

    /// Whether a worker that shares its process should now become idle, for a record that must run
    /// alone.
    pub(crate) fn calls_idle_worker(&mut self, context: &QueueContext<'_>) -> bool {
        let IdleCall { next, pause } = self.idle_call;
        let is_due = next <= context.now && self.has_suspects();
        if is_due {
            let longer = (2 * pause).min(context.settings.lock_duration);
            self.idle_call = IdleCall { next: context.now.plus(pause), pause: longer };
        }
        is_due
    }

    /// Whether the lowest available record must come from a store that is late.
    fn awaits_store(&self) -> bool {
        let is_remote =
            |offset: Offset| offset < self.log.local_start && self.cache.epoch_at(offset).is_none();
        self.store_resumes.is_some()
            && self.backlog.entries.index().available.first().is_some_and(is_remote)
    }

    /// The number of available records that wait for the store.
    pub(super) fn held_by_store(&self) -> usize {
        let available = &self.backlog.entries.index().available;
        let remote = available.iter().take_while(|offset| *offset < self.log.local_start);
        if self.awaits_store() { remote.count() } else { 0 }
    }

    /// Whether a fetch may find a record without a read.
    pub(crate) fn may_offer(&self, settings: &GroupSettings) -> bool {
        self.lock_room(settings) > 0
            && (self.first_available().is_some()
                || self.has_suspects()
                || !self.ahead.is_empty()
                || self.has_keys_to_free())
    }

    /// Locks the lowest available records that fit into `room`. Stops at a record that must be read
    /// first. Returns whether a ticket with records waits for the next save.
    pub(crate) fn acquire(
        &mut self,
        (request, fetch): (RequestId, &Fetch),
        member: Option<&QueueMemberId>,
        room: &mut Room,
        context: &QueueContext<'_>,
    ) -> bool {
        let mut builder = DeliveryBuilder::default();
        loop {
            let wanted = room.records().min(self.lock_room(context.settings));
            let available = &self.backlog.entries.index().available;
            if wanted > 0
                && (available.is_empty() || self.awaits_store() && self.first_available().is_none())
            {
                self.scan(wanted, context);
            }
            let suspect = self.first_suspect().filter(|_| !fetch.shares_process && room.is_empty());
            let Some(offset) = suspect.or(self.first_available()).filter(|_| wanted > 0) else {
                break;
            };
            let Some((batch, index)) = self.cache.find(offset) else { break };
            let Some(entry) = self.backlog.entries.get(offset) else { break };
            let due = batch.records[index].due;
            if entry.is_scheduled() && due > context.wall {
                self.backlog.entries.set_state(offset, EntryState::Delayed(due));
                continue;
            }
            // Our own workers get the number of jobs that they ask for. With key order or after a
            // failure, the other records of the batch may not be available.
            let begins_batch = index == 0 && entry.attempts == 0 && entry.hash.is_none();
            if begins_batch && member.is_some() && room.would_split(batch) {
                break;
            }
            // A record that crashes its worker must not use up the last attempt of its neighbours.
            let is_alone =
                entry.is_suspect || entry.has_last_attempt_left(context.settings.attempts_max);
            if !room.take(builder.cost(batch, index), is_alone) {
                break;
            }
            if entry.is_suspect {
                self.idle_call = IdleCall::FIRST;
            }
            let attempts = (entry.attempts + 1).min(ATTEMPTS_MAX);
            let epoch = || {
                context
                    .logs
                    .epoch_at(self.id.topic_partition, offset)
                    .unwrap_or_else(|| batch.leader_epoch())
            };
            builder.add(batch, index, attempts, epoch);
            self.touch(offset);
            let holder = member.cloned().map_or(Holder::Receipt, Holder::Member);
            let lock = Lock { holder, expires: context.now, is_pending: true, is_inherited: false };
            self.backlog.entries.change(offset, |entry| {
                entry.attempts = attempts;
                entry.state = EntryState::Locked(lock);
            });
            self.promised = self.promised.saturating_sub(1);
        }
        let Some(delivery) = builder.build(self.saver.generation()) else { return false };
        self.unsaved.push(Ticket { request, part: ResponsePart::Acquired(delivery) });
        true
    }

    /// Counts up to `fetch.records_max` available records for a worker that is woken. Returns false
    /// if all count for others already.
    pub(crate) fn promise(&mut self, fetch: &Fetch, context: &QueueContext<'_>) -> bool {
        let wanted =
            self.promised.saturating_add(fetch.records_max).min(self.lock_room(context.settings));
        self.scan(wanted, context);
        let available =
            self.first_available().map_or(0, |_| self.backlog.entries.index().available.len());
        let suspects = usize::from(!fetch.shares_process && self.has_suspects());
        let promised = wanted.min(available + suspects);
        if promised <= self.promised {
            return false;
        }
        if self.promised == 0 {
            self.promise_end = context.now.plus(PROMISE);
        }
        self.promised = promised;
        true
    }

    pub(crate) fn count_locks_of(&self, member: &QueueMemberId) -> usize {
        self.backlog.entries.index().members.get(member).copied().unwrap_or(0)
    }

    /// Whether records may wait for an acknowledgement of this member.
    pub(crate) fn waits_for(&self, member: &QueueMemberId, settings: &GroupSettings) -> bool {
        self.count_locks_of(member) > 0
            && (self.backlog.keys().may_have_waiting() || self.lock_room(settings) == 0)
    }

    /// Applies the acknowledgement with this index as a whole, or not at all. After a success, a
    /// ticket waits for the next save.
    pub(crate) fn acknowledge(
        &mut self,
        (request, index): (RequestId, usize),
        member: Option<&QueueMemberId>,
        acknowledgement: &Acknowledgement,
        context: &QueueContext<'_>,
    ) -> Result<(), QueueError> {
        let mut renewed = Vec::new();
        match acknowledgement {
            Acknowledgement::Receipt(receipt, decision) => {
                check_renewal(&[decision.verdict], context.settings)?;
                let checked = self.check_receipt(*receipt, decision.verdict, context);
                self.tally.late += u64::from(matches!(checked, Err(QueueError::LockLost { .. })));
                if checked? {
                    self.decide(receipt.offset, decision, &mut renewed, context);
                }
            }
            Acknowledgement::Ranges(ranges) => {
                check_ranges(ranges, context.settings)?;
                let jobs = || ranges.iter().flat_map(OffsetRange::each);
                if let Err(error) = ranges.iter().try_for_each(|it| self.check_locks(it, member)) {
                    self.tally.late +=
                        jobs().take(context.settings.locks_max.into()).count() as u64;
                    return Err(error);
                }
                for (offset, verdict) in jobs() {
                    self.decide(offset, &verdict.into(), &mut renewed, context);
                }
            }
            Acknowledgement::Change(_) | Acknowledgement::List(_) => {
                return Err(QueueError::Unconfirmed);
            }
        }
        self.unsaved.push(Ticket { request, part: ResponsePart::Acknowledged(index, renewed) });
        Ok(())
    }

    /// Returns whether the receipt has its lock. Accepting or rejecting succeeds without the lock
    /// if the record is finished, so that a worker can repeat it. Accepting fails if the record may
    /// have died instead.
    fn check_receipt(
        &self,
        Receipt { offset, attempt, leader_epoch, generation }: Receipt,
        verdict: Verdict,
        context: &QueueContext<'_>,
    ) -> Result<bool, QueueError> {
        if generation.is_some_and(|generation| generation != self.saver.generation()) {
            return Err(QueueError::OtherGeneration { offset });
        }
        let is_scanned = (Offset::ZERO..self.backlog.end()).contains(&offset);
        let epoch = context
            .logs
            .epoch_at(self.id.topic_partition, offset)
            .or_else(|| self.cache.epoch_at(offset));
        let is_same = epoch.is_none_or(|it| it == leader_epoch);
        let entry = self.backlog.entries.get(offset);
        let is_latest = entry.is_some_and(|entry| entry.attempts == attempt);
        match (entry.map(|entry| &entry.state), verdict) {
            _ if !is_scanned || !is_same => Err(QueueError::LockLost { offset }),
            (Some(EntryState::Locked(Lock { holder: Holder::Receipt, .. })), _) if is_latest => {
                Ok(true)
            }
            (Some(EntryState::Dead(_)), Verdict::Reject) if is_latest => Ok(false),
            (_, Verdict::Accept) if self.history.attempts_at_death(offset) >= Some(attempt) => {
                Err(QueueError::LockLost { offset })
            }
            (None | Some(EntryState::Cursor), Verdict::Accept)
                if self.history.may_have_forgotten_death(offset) =>
            {
                Err(QueueError::ForgottenEnd { offset })
            }
            (None | Some(EntryState::Cursor), Verdict::Accept | Verdict::Reject) => Ok(false),
            _ => Err(QueueError::LockLost { offset }),
        }
    }

    /// Checks that the member has locked each offset of the range. Walks over the entries, never
    /// over the range, which may have 2^63 offsets.
    fn check_locks(
        &self,
        range: &OffsetRange,
        member: Option<&QueueMemberId>,
    ) -> Result<(), QueueError> {
        let mut expected = range.first;
        for (offset, entry) in self.backlog.entries.by_offset().range(range.first..=range.last) {
            let is_held =
                entry.lock().zip(member).is_some_and(|(it, member)| it.holder.is_member(member));
            if *offset != expected || !is_held {
                break;
            }
            if expected == range.last {
                return Ok(());
            }
            expected = expected.next();
        }
        Err(QueueError::LockLost { offset: expected })
    }

    fn decide(
        &mut self,
        offset: Offset,
        JobDecision { verdict, delay, reason }: &JobDecision,
        renewed: &mut Vec<(Offset, u16)>,
        context: &QueueContext<'_>,
    ) {
        let because = |cause| {
            let (text, _) = reason.split_at(reason.floor_char_boundary(REASON_BYTES_MAX));
            DeathReason { cause, worker_text: text.to_owned() }
        };
        match verdict {
            Verdict::Accept => {
                self.tally.accepted += 1;
                self.backlog.finish(offset);
            }
            Verdict::Reject => {
                self.tally.rejected += 1;
                self.give_up(offset, because("rejected"), context);
            }
            Verdict::Renew => self.backlog.entries.change(offset, |entry| {
                if let EntryState::Locked(lock) = &mut entry.state {
                    lock.is_pending = true;
                    lock.is_inherited = false;
                    renewed.push((offset, entry.attempts));
                }
            }),
            Verdict::Return => {
                self.backlog.entries.note(offset, |entry| entry.since = context.wall);
                self.give_back(offset);
            }
            _ => {
                self.tally.released += 1;
                let error = reason.as_str();
                let reason = because("the last attempt has failed");
                self.fail(
                    offset,
                    Failure { delay: *delay, is_crash: false, reason, error },
                    context,
                );
            }
        }
    }

    fn give_back(&mut self, offset: Offset) {
        self.tally.returned += 1;
        self.backlog.entries.set_state(offset, EntryState::Available);
    }

    /// Every end of a lock comes here, except a verdict that finishes or returns its record.
    fn fail(&mut self, offset: Offset, failure: Failure<'_>, context: &QueueContext<'_>) {
        let Failure { delay, is_crash, reason, error } = failure;
        let GroupSettings { attempts_max, backoff, backoff_max, .. } = *context.settings;
        let Some(entry) = self.backlog.entries.get(offset) else { return };
        if entry.attempts_left(attempts_max) == Some(0) {
            return self.give_up(offset, reason, context);
        }
        self.last_errors.note(offset, error, &self.backlog.entries);
        let is_suspect = is_crash && entry.has_last_attempt_left(attempts_max);
        let attempts = entry.attempts.saturating_sub(entry.redriven_after.unwrap_or(0));
        let delay = delay.unwrap_or_else(|| {
            let doubled = backoff.saturating_mul(1 << attempts.saturating_sub(1).min(31));
            let capped = doubled.min(backoff_max);
            capped + capped * self.random.u32(..=100) / 1_000
        });
        let due = context.wall.plus(i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
        // A record that retention has deleted must not hold up its key.
        let waits = due > context.wall && offset >= self.log.log_start;
        let state = if waits { EntryState::Delayed(due) } else { EntryState::Available };
        self.backlog.entries.change(offset, |entry| {
            entry.state = state;
            entry.is_suspect = is_suspect;
            entry.since = context.wall;
        });
    }

    pub(super) fn give_up(
        &mut self,
        offset: Offset,
        reason: DeathReason,
        context: &QueueContext<'_>,
    ) {
        if context.settings.dead_letter_topic.is_none() {
            return self.finish_as_dead(offset, context);
        }
        let death = Death {
            reason: reason.into(),
            save: self.saver.made() + 1,
            is_removed: false,
            may_have_letter: false,
        };
        self.backlog.entries.set_state(offset, EntryState::Dead(death));
        self.is_urgent = true;
    }

    pub(super) fn finish_as_dead(&mut self, offset: Offset, context: &QueueContext<'_>) {
        self.tally.dead += 1;
        self.summary.dead_jobs += 1;
        self.finish_unaccepted(offset, context);
    }

    pub(super) fn finish_unaccepted(&mut self, offset: Offset, context: &QueueContext<'_>) {
        let entry = self.backlog.entries.get(offset);
        let attempts = entry.map_or(0, |entry| entry.attempts);
        let state = entry.map(|entry| &entry.state);
        let is_doubled = matches!(state, Some(EntryState::Dead(death)) if death.may_have_letter);
        self.history.note_death(offset, attempts, is_doubled.then_some(context.wall));
        self.backlog.finish(offset);
    }

    pub(super) fn expire_locks(&mut self, context: &QueueContext<'_>) {
        while let Some((expires, offset)) = self.backlog.entries.index().expiring.first()
            && expires <= context.now
        {
            self.tally.expired += 1;
            let lock = self.backlog.entries.get(offset).and_then(JobEntry::lock);
            self.tally.timed_out += u64::from(lock.is_some_and(|lock| !lock.is_inherited));
            let reason = DeathReason::new("the lock of the last attempt has expired");
            let error = "the lock has expired";
            self.fail(offset, Failure { delay: None, is_crash: true, reason, error }, context);
        }
    }

    /// Ends the locks of a member that has closed its session. Clients also close after an
    /// exception, so these attempts count.
    pub(crate) fn close_session(&mut self, member: &QueueMemberId, context: &QueueContext<'_>) {
        let locks = self.locks_of(member).into_iter().map(|(offset, _)| offset);
        for offset in locks.chain(self.former_locks_of(member)).collect::<Vec<_>>() {
            self.tally.returned += 1;
            let reason =
                DeathReason::new("the worker has closed its session during the last attempt");
            let error = "the worker has closed its session";
            self.fail(
                offset,
                Failure { delay: Some(Duration::ZERO), is_crash: true, reason, error },
                context,
            );
        }
    }

    /// Fails the locks of a member whose connection has ended. Locks with key order stay, because
    /// the worker may still run.
    pub(crate) fn lose_session(&mut self, member: &QueueMemberId, context: &QueueContext<'_>) {
        for (offset, _) in self.locks_of(member).into_iter().filter(|(_, is_ordered)| !is_ordered) {
            self.tally.expired += 1;
            let reason = DeathReason::new("the worker has disconnected during the last attempt");
            let error = "the worker has disconnected";
            self.fail(offset, Failure { delay: None, is_crash: true, reason, error }, context);
        }
    }

    /// A member that fetches here has given up the records that it had from the former leader.
    pub(crate) fn shorten_former_locks(&mut self, member: &QueueMemberId, now: Monotonic) {
        for offset in self.former_locks_of(member) {
            self.backlog.entries.note(offset, |entry| {
                if let EntryState::Locked(lock) = &mut entry.state {
                    lock.expires = lock.expires.min(now.plus(HANDOVER_GRACE));
                }
            });
        }
    }

    fn former_locks_of(&self, member: &QueueMemberId) -> Vec<Offset> {
        offsets_of(&self.backlog.entries.index().former, Holder::hash_of(member)).collect()
    }

    /// The offsets of a member's locks, and whether each has key order.
    fn locks_of(&self, member: &QueueMemberId) -> Vec<(Offset, bool)> {
        let count = self.count_locks_of(member);
        let is_held = |entry: &JobEntry| {
            entry.lock().is_some_and(
                |lock| matches!(&lock.holder, Holder::Member(holder) if holder == member),
            )
        };
        let locks = self.backlog.entries.by_offset().iter().filter(|(_, entry)| is_held(entry));
        locks.take(count).map(|(offset, entry)| (*offset, entry.hash.is_some())).collect()
    }

    /// Starts the time of renewed locks whose save is stored. Returns their end, unless a lock has
    /// ended meanwhile.
    pub(crate) fn grant_renewal(
        &mut self,
        locks: &[(Offset, u16)],
        term: LockTerm,
        now: Monotonic,
    ) -> Result<Monotonic, QueueError> {
        let expires = term.sent.plus(term.duration);
        let mut granted = Ok(expires);
        for &(offset, attempt) in locks {
            if !self.start_locks(offset..=offset, attempt, expires) || expires <= now {
                granted = Err(QueueError::LockLost { offset });
            }
        }
        granted
    }

    /// Starts the time of new locks whose save is stored, and returns their end. Makes the records
    /// available again instead if nobody waits for them, if their save has taken half of their
    /// time, or if one of the locks has ended meanwhile.
    pub(crate) fn grant_delivery(
        &mut self,
        delivery: &Delivery,
        is_awaited: bool,
        term: LockTerm,
        now: Monotonic,
    ) -> Option<Monotonic> {
        let expires = term.sent.plus(term.duration);
        let mut is_granted = is_awaited && now.since(term.sent) < term.duration / 2;
        for range in &delivery.acquired {
            is_granted &= self.start_locks(range.first..=range.last, range.attempt, expires);
        }
        if !is_granted {
            self.take_back(delivery);
        }
        is_granted.then_some(expires)
    }

    /// Returns the records of a delivery that was never sent. Their attempts do not count.
    pub(crate) fn take_back(&mut self, delivery: &Delivery) {
        for (offset, attempt) in delivery.attempts() {
            if self.is_locked(offset, attempt) {
                self.give_back(offset);
                self.backlog.entries.change(offset, |entry| entry.attempts -= 1);
            }
        }
    }

    /// Lets locks expire at their old time, because no worker learns of their renewal.
    pub(super) fn cancel_renewal(&mut self, locks: &[(Offset, u16)]) {
        for &(offset, attempt) in locks {
            self.start_locks(offset..=offset, attempt, Monotonic::ZERO);
        }
    }

    fn is_locked(&self, offset: Offset, attempt: u16) -> bool {
        let entry = self.backlog.entries.get(offset);
        entry.is_some_and(|entry| entry.attempts == attempt && entry.lock().is_some())
    }

    fn start_locks(
        &mut self,
        offsets: RangeInclusive<Offset>,
        attempt: u16,
        expires: Monotonic,
    ) -> bool {
        self.locks_end = self.locks_end.max(expires);
        self.backlog.entries.start_locks(offsets, attempt, expires)
    }
}

fn check_ranges(ranges: &[OffsetRange], settings: &GroupSettings) -> Result<(), QueueError> {
    let mut before = Offset::NONE;
    for OffsetRange { first, last, verdicts } in ranges {
        let has_each = usize::try_from(last.since(*first)).ok() == verdicts.len().checked_sub(1);
        if *first <= before || last < first || !(verdicts.len() == 1 || has_each) {
            return Err(QueueError::InvalidRanges);
        }
        check_renewal(verdicts, settings)?;
        before = *last;
    }
    Ok(())
}

fn check_renewal(verdicts: &[Verdict], settings: &GroupSettings) -> Result<(), QueueError> {
    if !settings.allows_renewal && verdicts.contains(&Verdict::Renew) {
        return Err(QueueError::RenewalForbidden);
    }
    Ok(())
}
