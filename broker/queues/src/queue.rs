//! One queue on one broker: its requests, its share partitions, and the one call to its shard that is in flight.
//!
//! The driver passes any number of events, and then calls [`Queue::step`]. `calls` opens and saves the share partitions;
//! `fetches` serves the waiting fetches; `unsent` returns the records that no worker will see.
//!
//! ```text
//! Closed   -> Opening:   a request needs the partition, and a call goes to the shard
//! Opening  -> Locating:  the stored state has arrived
//! Locating -> Open:      the state has an offset, or share.auto.offset.reset has given one; without a save, the settings
//!                        are known to be at least as new as the state
//! any      -> Closed:    the shard refuses, or the leader epoch changes
//! any      -> gone:      this broker no longer leads, or the share partition has been idle for a minute
//! ```

mod calls;
mod fetches;
mod unsent;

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
use crate::request::{Acknowledgement, Delivery, Member, QueueError, Request, RequestId};
use crate::requests::{Granted, Pending, Requests};
use crate::share_partition::SharePartition;
use crate::tally::Tally;

/// The longest time between two steps. Everything that needs no exact time waits for it.
const TICK: Duration = Duration::from_millis(100);

/// The time without a request after which an idle share partition is dropped.
const IDLE_MAX: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub struct Queue {
    group: String,
    tracked: BTreeMap<TopicPartition, Tracked>,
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
struct Tracked {
    id: ShareId,
    stage: Stage,
    fetches: Fetches,
    /// Whether a fetch has named the partition, or got records from it, since the last step. The share partition then opens
    /// and reads ahead although no fetch waits. Otherwise it would starve while other partitions serve each fetch at once.
    expects_fetch: bool,
    /// Whether the latest request may add the topic to the queue.
    may_add_topic: bool,
    /// The acknowledgements by receipt that wait for the open, each with its index in its request.
    deferred: Vec<(RequestId, usize)>,
    used: Monotonic,
    /// The time of its last step in a call.
    called: Monotonic,
}

/// The numbers of the fetches that wait for a partition.
#[derive(Debug, Default)]
struct Fetches {
    waiting: usize,
    /// Those among them that acquire.
    acquiring: usize,
}

#[derive(Debug)]
enum Stage {
    /// With the earliest time for the open.
    Closed(Monotonic),
    Opening,
    /// With the time at which the stored state has arrived.
    Locating(Opened, Monotonic, Location),
    Open(Box<SharePartition>),
}

/// The search for the offset at which the scan continues: by time for a new queue, or backwards in the store for records that
/// an unclean election has replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Location {
    Unknown,
    Asked,
    /// `None` if no record is recent enough.
    Found(Option<Offset>),
    /// The records from `end` on were replaced. The next read goes `step` offsets further back.
    Lowered {
        end: Offset,
        step: i64,
    },
    /// That read is under way.
    Comparing {
        end: Offset,
        step: i64,
    },
    /// The scan holds up to this offset.
    Compared(Offset),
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

impl Tracked {
    fn share(&mut self) -> Option<&mut SharePartition> {
        if let Stage::Open(share) = &mut self.stage { Some(share) } else { None }
    }
}

impl Queue {
    /// `seed` must differ from that of every other queue, because the ids of saves come from it.
    pub fn new(group: String, seed: u64) -> Self {
        Self {
            group,
            tracked: BTreeMap::new(),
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
        let granted = self.requests.remove(id).map(|pending| pending.granted);
        self.take_back(granted.unwrap_or_default());
    }

    /// Returns the records of a response that could not be sent. Their attempts do not count.
    pub fn on_unsent(&mut self, at: TopicPartition, delivery: &Delivery) {
        if let Some(share) = self.tracked.get_mut(&at).and_then(Tracked::share) {
            share.take_back(delivery);
        }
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
        match self.tracked_as(id).map(|tracked| &mut tracked.stage) {
            Some(Stage::Open(share)) => share.on_read(result, context),
            Some(Stage::Locating(opened, _, location)) => {
                if let Err(error) = location.compare(opened, result) {
                    self.untrack(id.at, &error);
                }
            }
            _ => {}
        }
    }

    /// The result of an [`Effect::Find`]: the offset of the record, if there is one.
    pub fn on_found(&mut self, id: ShareId, result: Result<Option<Offset>, ApiError>) {
        let Some(Tracked { stage: Stage::Locating(.., location), .. }) = self.tracked_as(id) else {
            return;
        };
        match result {
            Ok(offset) => *location = Location::Found(offset),
            Err(error) => self.untrack(id.at, &error),
        }
    }

    /// The result of an [`Effect::AppendLetters`].
    pub fn on_letters(&mut self, id: ShareId, is_committed: bool, context: &QueueContext<'_>) {
        if let Some(share) = self.tracked_as(id).and_then(Tracked::share) {
            share.on_letters(is_committed, context);
        }
    }

    /// Acts on the events so far and on the time. Call it also when a log has changed, and at the time of
    /// [`next_step`](Self::next_step). After a violation, the queue must be dropped together with its effects.
    pub fn step(&mut self, context: &QueueContext<'_>) -> Result<Vec<Effect>, Violation> {
        self.take_back_stale_deliveries(context);
        self.remove_orphans();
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
        if self.tracked.is_empty() && self.requests.is_empty() {
            return None;
        }
        let changes = self.tracked.values().filter_map(|tracked| match &tracked.stage {
            Stage::Open(share) => share.next_change(context),
            _ => None,
        });
        let timers = [self.requests.next_timer(), self.next_impatience(context)];
        changes.chain(timers.into_iter().flatten()).chain([context.now.plus(TICK)]).min()
    }

    /// The partitions whose logs matter, in ascending order.
    pub fn partitions(&self) -> impl ExactSizeIterator<Item = TopicPartition> {
        self.tracked.keys().copied()
    }

    /// The events since the last call.
    pub fn take_tally(&mut self) -> Tally {
        let mut tally = std::mem::take(&mut self.tally);
        self.open_shares().for_each(|share| tally.add(&std::mem::take(&mut share.tally)));
        tally
    }

    fn open_shares(&mut self) -> impl Iterator<Item = &mut SharePartition> {
        self.tracked.values_mut().filter_map(Tracked::share)
    }

    fn tracked_as(&mut self, id: ShareId) -> Option<&mut Tracked> {
        self.tracked.get_mut(&id.at).filter(|tracked| tracked.id == id)
    }

    /// Makes sure that the partition is tracked, unless this broker does not lead it.
    fn track(&mut self, at: TopicPartition, context: &QueueContext<'_>) -> Result<(), QueueError> {
        let now = context.now;
        if let Some(tracked) = self.tracked.get_mut(&at) {
            tracked.used = now;
            return Ok(());
        }
        let leader_epoch = context.logs.facts(at).map_err(QueueError::Log)?.leader_epoch;
        self.shares += 1;
        let tracked = Tracked {
            id: ShareId { at, leader_epoch, number: self.shares },
            stage: Stage::Closed(now),
            fetches: Fetches::default(),
            may_add_topic: false,
            expects_fetch: false,
            deferred: Vec::new(),
            used: now,
            called: Monotonic::ZERO,
        };
        self.tracked.insert(at, tracked);
        Ok(())
    }

    /// Applies one acknowledgement of a request, or defers it until its share partition is open.
    fn acknowledge(&mut self, id: RequestId, index: usize, context: &QueueContext<'_>) {
        let Some(at) = self.requests.get(id).map(|it| it.acknowledgements[index].0) else { return };
        let used = self.track(at, context);
        let Some(pending) = self.requests.get_mut(id) else { return };
        let acknowledgement = &pending.acknowledgements[index].1;
        let begun = used.and_then(|()| {
            let tracked = self.tracked.get_mut(&at).ok_or(QueueError::Unconfirmed)?;
            match (&mut tracked.stage, acknowledgement) {
                (Stage::Open(share), _) => share.acknowledge(
                    (id, index),
                    pending.member.as_ref(),
                    acknowledgement,
                    context,
                ),
                (_, Acknowledgement::Receipt(..)) => {
                    tracked.deferred.push((id, index));
                    tracked.may_add_topic = false;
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
            Err(error) => return self.untrack(at, &error),
        };
        if self.tracked.get(&at).is_some_and(|tracked| tracked.id.leader_epoch != log.leader_epoch)
        {
            self.close(at, context.now);
        }
        let Some(tracked) = self.tracked.get_mut(&at) else { return };
        tracked.id.leader_epoch = log.leader_epoch;
        if tracked.fetches.waiting > 0 {
            tracked.used = context.now;
        }
        if context.now.since(tracked.used) >= IDLE_MAX
            && tracked.share().is_none_or(|it| it.is_idle())
        {
            self.close(at, context.now);
            self.tracked.remove(&at);
            return;
        }
        match tracked.share() {
            Some(share) => share.update(log, context),
            None => self.locate(at, log, context),
        }
    }

    /// Drops the state of a share partition, which is opened again from `reopens` on. Its acknowledgements stay unconfirmed.
    fn close(&mut self, at: TopicPartition, reopens: Monotonic) {
        let Some(tracked) = self.tracked.get_mut(&at) else { return };
        self.shares += 1;
        tracked.id.number = self.shares;
        if let Stage::Open(share) = std::mem::replace(&mut tracked.stage, Stage::Closed(reopens)) {
            self.tally.add(&share.tally);
            for ticket in share.into_tickets() {
                self.requests.complete_part(ticket.request);
            }
        }
    }

    /// Forgets a partition that cannot be served here, and fails the requests that wait for it.
    fn untrack(&mut self, at: TopicPartition, error: &ApiError) {
        self.close(at, Monotonic::ZERO);
        self.fail_fetches(at, error);
        for (id, index) in
            self.tracked.remove(&at).map(|tracked| tracked.deferred).unwrap_or_default()
        {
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
            if pending.fetch.is_some() && pending.granted.is_empty() && pending.may_wait(now) {
                self.begin_fetch(id, context);
                continue;
            }
            let Some(mut pending) = self.requests.remove(id) else { continue };
            for Granted { share, delivery, expires } in std::mem::take(&mut pending.granted) {
                pending.note_locks(expires);
                pending.response.partitions.push((share.at, Ok(delivery)));
            }
            let Pending { mut response, expires, .. } = pending;
            response.lock = expires.map_or(context.settings.lock_duration, |it| it.since(now));
            self.effects.push(Effect::Respond(id, Ok(response)));
        }
    }
}
