//! One queue on one broker: its requests, its share partitions, and the one call to its shard that is in flight.
//!
//! The driver passes any number of events, and then calls [`Queue::step`]. `calls` opens and saves the share partitions;
//! `fetches` serves the waiting fetches.
//!
//! ```text
//! Closed   -> Opening:   a request needs the partition, and a call goes to the shard
//! Opening  -> Locating:  the stored state has arrived
//! Locating -> Open:      the state has an offset, or share.auto.offset.reset has given one
//! any      -> Closed:    the shard refuses, or the leader epoch changes
//! any      -> gone:      this broker no longer leads, or the share partition has been idle for a minute
//! ```

mod calls;
mod fetches;

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_foundation::invariants::Violation;
use thalweg_groups::{Opened, QueueCall};
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{Offset, TopicPartition};

use crate::chunk::Chunk;
use crate::context::QueueContext;
use crate::effect::{Effect, ShareId};
use crate::request::{Acknowledgement, Member, QueueError, Request, RequestId};
use crate::requests::{Pending, Requests};
use crate::share_partition::SharePartition;
use crate::tally::Tally;

/// The longest time between two steps. Everything that needs no exact time waits for it.
const TICK: Duration = Duration::from_millis(100);

/// The time without a request after which an idle share partition is dropped.
const IDLE_MAX: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub struct Queue {
    group: String,
    slots: BTreeMap<TopicPartition, Slot>,
    requests: Requests,
    call: Option<Call>,
    /// The number of share partitions that were begun.
    shares: u64,
    random: fastrand::Rng,
    /// The events of share partitions that are gone.
    tally: Tally,
    effects: Vec<Effect>,
}

/// A partition that requests have named.
#[derive(Debug)]
struct Slot {
    id: ShareId,
    stage: Stage,
    /// The number of waiting fetches, and of those among them that acquire.
    fetches: (usize, usize),
    /// Whether a fetch has named it or got its records since its last work began. The next fetch is then likely, so the share
    /// partition opens and reads ahead. Otherwise it would starve while other partitions serve each fetch at once.
    expects_fetch: bool,
    /// The acknowledgements by receipt that wait for the open, each with its index in its request.
    deferred: Vec<(RequestId, usize)>,
    used: Monotonic,
    /// The time of its last step in a call.
    called: Monotonic,
}

#[derive(Debug)]
enum Stage {
    /// With the earliest time for the open.
    Closed(Monotonic),
    Opening,
    Locating(Opened, Location),
    Open(Box<SharePartition>),
}

/// The search for the first record of a queue that begins some time ago.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Location {
    Unknown,
    Asked,
    /// `None` if no record is recent enough.
    Found(Option<Offset>),
}

/// The call to the shard, which is repeated unchanged until it is answered.
#[derive(Debug)]
struct Call {
    message: QueueCall,
    /// The share partition of each step.
    shares: Vec<ShareId>,
    /// The time of the next attempt; `None` while an attempt is in flight.
    repeats: Option<Monotonic>,
}

impl Slot {
    fn share(&mut self) -> Option<&mut SharePartition> {
        if let Stage::Open(share) = &mut self.stage { Some(share) } else { None }
    }
}

impl Queue {
    /// `seed` must differ from that of every other queue, because the ids of saves come from it.
    pub fn new(group: String, seed: u64) -> Self {
        Self {
            group,
            slots: BTreeMap::new(),
            requests: Requests::default(),
            call: None,
            shares: 0,
            random: fastrand::Rng::with_seed(seed),
            tally: Tally::default(),
            effects: Vec::new(),
        }
    }

    /// Takes a request, which gets one [`Effect::Respond`] unless it is abandoned.
    pub fn request(&mut self, id: RequestId, request: Request, context: &QueueContext<'_>) {
        let closed = request.member.clone().filter(|_| request.closes);
        let count = request.acknowledgements.len();
        self.requests.insert(id, Pending::new(request, context.now));
        for index in 0..count {
            self.acknowledge(id, index, context);
        }
        if let Some(member) = closed {
            self.end_fetches_of(&member);
            self.open_shares().for_each(|share| share.close_session(&member));
        }
        self.begin_fetch(id, context);
    }

    /// Ends the wait of a request for records. Its response still waits for saves.
    pub fn end_wait(&mut self, id: RequestId) {
        self.end_fetch(id);
        if let Some(pending) = self.requests.get_mut(id) {
            pending.fetch = None;
        }
    }

    /// Forgets a request whose client is gone. The records that it has acquired are returned.
    pub fn abandon(&mut self, id: RequestId) {
        self.end_fetch(id);
        self.requests.remove(id);
    }

    /// The connection of a member's session has ended.
    pub fn lose_session(&mut self, member: &Member, context: &QueueContext<'_>) {
        self.end_fetches_of(member);
        self.open_shares().for_each(|share| share.lose_session(member, context));
    }

    /// The result of an [`Effect::Read`].
    pub fn on_read(
        &mut self,
        id: ShareId,
        result: Result<Chunk, ApiError>,
        context: &QueueContext<'_>,
    ) {
        if let Some(share) = self.slot_of(id).and_then(Slot::share) {
            share.on_read(result, context);
        }
    }

    /// The result of an [`Effect::Find`]: the offset of the record, if there is one.
    pub fn on_found(&mut self, id: ShareId, result: Result<Option<Offset>, ApiError>) {
        let Some(Slot { stage: Stage::Locating(_, location), .. }) = self.slot_of(id) else {
            return;
        };
        match result {
            Ok(offset) => *location = Location::Found(offset),
            Err(error) => self.remove_slot(id.at, &error),
        }
    }

    /// The result of an [`Effect::AppendLetters`].
    pub fn on_letters(&mut self, id: ShareId, is_committed: bool, context: &QueueContext<'_>) {
        if let Some(share) = self.slot_of(id).and_then(Slot::share) {
            share.on_letters(is_committed, context);
        }
    }

    /// Acts on the events so far and on the time. Call it also when a log has changed, and at the time of
    /// [`next_step`](Self::next_step). After a violation, the queue must be dropped together with its effects.
    pub fn step(&mut self, context: &QueueContext<'_>) -> Result<Vec<Effect>, Violation> {
        for at in self.partitions().collect::<Vec<_>>() {
            self.update(at, context);
        }
        self.respond(context);
        self.serve(context);
        self.begin_work(context);
        self.end_fetches(context);
        self.open_shares().try_for_each(|share| share.check_invariants())?;
        self.call_shard(context);
        self.respond(context);
        Ok(std::mem::take(&mut self.effects))
    }

    /// The time of the next step; `None` if the queue has nothing left and may be dropped.
    pub fn next_step(&self, context: &QueueContext<'_>) -> Option<Monotonic> {
        if self.slots.is_empty() && self.requests.is_empty() {
            return None;
        }
        let changes = self.slots.values().filter_map(|slot| match &slot.stage {
            Stage::Open(share) => share.next_change(context),
            _ => None,
        });
        let timers = [self.requests.next_timer(), self.next_impatience(context)];
        changes.chain(timers.into_iter().flatten()).chain([context.now.plus(TICK)]).min()
    }

    /// The partitions whose logs matter, in ascending order.
    pub fn partitions(&self) -> impl ExactSizeIterator<Item = TopicPartition> {
        self.slots.keys().copied()
    }

    /// The events since the last call.
    pub fn take_tally(&mut self) -> Tally {
        let mut tally = std::mem::take(&mut self.tally);
        self.open_shares().for_each(|share| tally.add(&std::mem::take(&mut share.tally)));
        tally
    }

    fn open_shares(&mut self) -> impl Iterator<Item = &mut SharePartition> {
        self.slots.values_mut().filter_map(Slot::share)
    }

    fn slot_of(&mut self, id: ShareId) -> Option<&mut Slot> {
        self.slots.get_mut(&id.at).filter(|slot| slot.id == id)
    }

    /// Makes sure that the partition has a slot, unless this broker does not lead it.
    fn use_slot(
        &mut self,
        at: TopicPartition,
        context: &QueueContext<'_>,
    ) -> Result<(), QueueError> {
        let now = context.now;
        if let Some(slot) = self.slots.get_mut(&at) {
            slot.used = now;
            return Ok(());
        }
        let leader_epoch = context.logs.facts(at).map_err(QueueError::Log)?.leader_epoch;
        self.shares += 1;
        let slot = Slot {
            id: ShareId { at, leader_epoch, number: self.shares },
            stage: Stage::Closed(now),
            fetches: (0, 0),
            expects_fetch: false,
            deferred: Vec::new(),
            used: now,
            called: Monotonic::ZERO,
        };
        self.slots.insert(at, slot);
        Ok(())
    }

    /// Applies one acknowledgement of a request, or defers it until its share partition is open.
    fn acknowledge(&mut self, id: RequestId, index: usize, context: &QueueContext<'_>) {
        let Some(at) = self.requests.get(id).map(|it| it.acknowledgements[index].0) else { return };
        let used = self.use_slot(at, context);
        let Some(pending) = self.requests.get_mut(id) else { return };
        let acknowledgement = &pending.acknowledgements[index].1;
        let begun = used.and_then(|()| {
            let slot = self.slots.get_mut(&at).ok_or(QueueError::Unconfirmed)?;
            match (&mut slot.stage, acknowledgement) {
                (Stage::Open(share), _) => share.acknowledge(
                    (id, index),
                    pending.member.as_ref(),
                    acknowledgement,
                    context,
                ),
                (_, Acknowledgement::Receipt(..)) => {
                    slot.deferred.push((id, index));
                    Ok(())
                }
                // No lock of a member outlasts its share partition.
                (_, Acknowledgement::Ranges(ranges)) => Err(QueueError::LockLost {
                    offset: ranges.first().map_or(Offset::NONE, |it| it.first),
                }),
            }
        });
        match begun {
            Ok(()) => pending.parts += 1,
            Err(error) => pending.response.acknowledged[index] = Err(error),
        }
    }

    /// Follows the leadership and the log of a partition, and the time.
    fn update(&mut self, at: TopicPartition, context: &QueueContext<'_>) {
        let log = match context.logs.facts(at) {
            Ok(log) => log,
            Err(error) => return self.remove_slot(at, &error),
        };
        if self.slots.get(&at).is_some_and(|slot| slot.id.leader_epoch != log.leader_epoch) {
            self.close(at, context.now);
        }
        let Some(slot) = self.slots.get_mut(&at) else { return };
        slot.id.leader_epoch = log.leader_epoch;
        if slot.fetches.0 > 0 {
            slot.used = context.now;
        }
        if context.now.since(slot.used) >= IDLE_MAX && slot.share().is_none_or(|it| it.is_idle()) {
            self.close(at, context.now);
            self.slots.remove(&at);
            return;
        }
        match slot.share() {
            Some(share) => share.update(log, context),
            None => self.locate(at, log, context),
        }
    }

    /// Drops the state of a share partition, which is opened again from `reopens` on. Its acknowledgements stay unconfirmed.
    fn close(&mut self, at: TopicPartition, reopens: Monotonic) {
        let Some(slot) = self.slots.get_mut(&at) else { return };
        self.shares += 1;
        slot.id.number = self.shares;
        if let Stage::Open(share) = std::mem::replace(&mut slot.stage, Stage::Closed(reopens)) {
            self.tally.add(&share.tally);
            for ticket in share.into_tickets() {
                self.requests.complete_part(ticket.request);
            }
        }
    }

    /// Forgets a partition that cannot be served here, and fails the requests that wait for it.
    fn remove_slot(&mut self, at: TopicPartition, error: &ApiError) {
        self.close(at, Monotonic::ZERO);
        self.fail_fetches(at, error);
        for (id, index) in self.slots.remove(&at).map(|slot| slot.deferred).unwrap_or_default() {
            if let Some(pending) = self.requests.complete_part(id) {
                pending.response.acknowledged[index] = Err(QueueError::Log(error.clone()));
            }
        }
    }

    /// Sends the responses that are complete or overdue.
    fn respond(&mut self, context: &QueueContext<'_>) {
        let now = context.now;
        while let Some(id) = self.requests.touched.pop_first() {
            let Some(pending) = self.requests.get(id) else { continue };
            if self.requests.fetching.contains(&id) || pending.parts > 0 && !pending.is_overdue(now)
            {
                continue;
            }
            // A fetch whose records were not saved in time waits on.
            if pending.fetch.is_some() && !pending.has_records() && pending.may_wait(now) {
                self.begin_fetch(id, context);
                continue;
            }
            let Some(Pending { mut response, expires, .. }) = self.requests.remove(id) else {
                continue;
            };
            response.lock = expires.map_or(context.settings.lock_duration, |it| it.since(now));
            self.effects.push(Effect::Respond(id, Ok(response)));
        }
    }
}
