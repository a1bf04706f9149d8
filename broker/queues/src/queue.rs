//! One queue on one broker: its requests, the [queue partitions](crate) that this broker leads, and
//! the one call to its shard that is in flight.
//!
//! The driver passes any number of events, and then calls [`Queue::step`]. `calls` opens and saves
//! the queue partitions; `fetches` serves the waiting fetches; `unsent` returns the records that no
//! worker will see; `commands` runs the commands of operators.
//!
//! ```text
//! Closed   -> Opening:   a request or a wake-up needs the partition, and a call goes to the shard
//! Opening  -> Locating:  the stored state has arrived
//! Locating -> Open:      the state has an offset, or share.auto.offset.reset has given one;
//!                        without a save, the settings are known to be at least as new as the state
//! any      -> Closed:    the shard refuses, or the leader epoch changes
//! any      -> gone:      this broker no longer leads, or the partition has been idle for a minute
//! ```

mod calls;
mod commands;
mod fetches;
mod invariants;
mod unsent;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_groups::{Opened, QueueCall};
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::invariants::Violation;

use self::invariants::check_invariants;
use crate::chunk::Chunk;
use crate::context::QueueContext;
use crate::effect::{QueueEffect, QueuePartitionId};
use crate::idle_members::IdleMembers;
use crate::memory::Memory;
use crate::queue_partition::QueuePartition;
use crate::request::{Acknowledgement, Delivery, QueueError, QueueMemberId, Request, RequestId};
use crate::requests::{Granted, Pending, WaitingRequests};
use crate::tally::QueueCounters;
use crate::windows::Windows;

/// The longest time between two steps while a request waits for something that no event announces.
const TICK: Duration = Duration::from_millis(100);

/// The time without a request after which an idle queue partition is dropped.
const IDLE_MAX: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub struct Queue {
    group: String,
    tracked: BTreeMap<TopicPartition, Tracked>,
    requests: WaitingRequests,
    windows: Windows,
    idle_members: IdleMembers,
    call: Option<Call>,
    /// The number in the newest [`QueuePartitionId`].
    last_number: u64,
    random: fastrand::Rng,
    memory: Arc<Memory>,
    /// The time until which the fetches of members end at once, because another leader has a
    /// backlog.
    hurries_until: Monotonic,
    /// The events of queue partitions that are gone.
    tally: QueueCounters,
    effects: Vec<QueueEffect>,
}

/// A partition that requests have named.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about its requests")]
struct Tracked {
    id: QueuePartitionId,
    stage: Stage,
    fetches: Fetches,
    /// Whether a fetch has named the partition, or got records from it, since the last step. The
    /// queue partition then opens and reads ahead although no fetch waits. Otherwise it would
    /// starve while other partitions serve each fetch at once.
    expects_fetch: bool,
    /// Whether the latest request may add the topic to the queue.
    may_add_topic: bool,
    /// Whether a worker has asked for the partition. Commands and wake-ups must neither choose
    /// where the queue begins nor take over the copy on a standby.
    may_begin: bool,
    /// Whether the coordinator has found work that needs no worker.
    is_woken: bool,
    /// Whether a share consumer has fetched from the partition.
    has_members: bool,
    /// The acknowledgements that wait for the open, and the commands that wait for reads, each with
    /// its index in its request.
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
    /// Those among them whose worker runs no other job in its process.
    alone: usize,
}

#[derive(Debug)]
enum Stage {
    /// With the earliest time for the open.
    Closed(Monotonic),
    Opening,
    /// With the time at which the stored state has arrived.
    Locating(Opened, Monotonic, Location),
    Open(Box<QueuePartition>),
}

/// The search for the offset at which the scan continues: by time for a new queue, or backwards in
/// the store for records that an unclean election has replaced.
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
    /// The log still has the scanned records up to this offset.
    Compared(Offset),
}

/// The call to the shard, which is repeated unchanged until it is answered.
#[derive(Debug)]
struct Call {
    message: QueueCall,
    /// The queue partition of each step, except a last step that names idle members.
    partitions: Vec<QueuePartitionId>,
    /// The time of the next attempt; `None` while an attempt is in flight.
    repeats: Option<Monotonic>,
}

impl Tracked {
    fn new(id: QueuePartitionId, now: Monotonic) -> Self {
        Self {
            id,
            stage: Stage::Closed(now),
            fetches: Fetches::default(),
            may_add_topic: false,
            may_begin: false,
            is_woken: false,
            has_members: false,
            expects_fetch: false,
            deferred: Vec::new(),
            used: now,
            called: Monotonic::ZERO,
        }
    }

    /// Whether a request waits for the queue partition.
    const fn is_wanted(&self) -> bool {
        self.fetches.waiting > 0 || !self.deferred.is_empty()
    }

    /// Whether the queue partition must be opened, if it is closed.
    const fn needs_open(&self) -> bool {
        self.is_wanted() || self.expects_fetch || self.is_woken
    }

    /// The time of its next step; always later than now.
    fn next_step(&self, context: &QueueContext<'_>) -> Monotonic {
        let idle_end = Some(self.used.plus(IDLE_MAX)).filter(|end| *end > context.now);
        let idle_end = idle_end.unwrap_or(context.now.plus(IDLE_MAX));
        match &self.stage {
            Stage::Open(partition) => {
                let latest =
                    if self.deferred.is_empty() { idle_end } else { context.now.plus(TICK) };
                partition.next_change(context).map_or(latest, |change| change.min(latest))
            }
            Stage::Closed(_) if !self.needs_open() => idle_end,
            _ => context.now.plus(TICK),
        }
    }

    fn open_partition(&mut self) -> Option<&mut QueuePartition> {
        if let Stage::Open(partition) = &mut self.stage { Some(partition) } else { None }
    }
}

impl Queue {
    /// `seed` must differ from that of every other queue, because the ids of saves come from it.
    pub fn new(group: String, seed: u64) -> Self {
        Self::with_memory(group, seed, Memory::new(Memory::BYTES_DEFAULT))
    }

    /// A queue that shares its memory with other queues.
    pub fn with_memory(group: String, seed: u64, memory: Arc<Memory>) -> Self {
        Self {
            group,
            tracked: BTreeMap::new(),
            requests: WaitingRequests::default(),
            windows: Windows::default(),
            idle_members: IdleMembers::default(),
            call: None,
            last_number: 0,
            random: fastrand::Rng::with_seed(seed),
            memory,
            hurries_until: Monotonic::ZERO,
            tally: QueueCounters::default(),
            effects: Vec::new(),
        }
    }

    /// Takes a request, which gets one [`QueueEffect::Respond`] unless it is abandoned.
    pub fn request(&mut self, id: RequestId, request: Request, context: &QueueContext<'_>) {
        let member = request.member.clone();
        let closes = request.closes;
        let count = request.acknowledgements.len();
        self.requests.insert(id, Pending::new(request, context.now));
        for index in 0..count {
            self.acknowledge(id, index, context);
        }
        match member {
            Some(member) if closes => {
                self.end_fetches_of(&member);
                self.open_partitions().for_each(|it| it.close_session(&member, context));
                self.windows.remove(&member);
            }
            Some(member) => self.update_window(&member, context),
            None => {}
        }
        self.begin_fetch(id, context);
    }

    /// Opens these partitions without a worker, so that locks expire, letters are written, and the
    /// figures are true.
    pub fn wake(&mut self, partitions: &[TopicPartition], context: &QueueContext<'_>) {
        for topic_partition in partitions {
            if self.track(*topic_partition, context).is_ok()
                && let Some(tracked) = self.tracked.get_mut(topic_partition)
            {
                tracked.is_woken = true;
                tracked.may_add_topic &= tracked.fetches.waiting > 0;
            }
        }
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
    pub fn on_unsent(&mut self, topic_partition: TopicPartition, delivery: &Delivery) {
        if let Some(partition) =
            self.tracked.get_mut(&topic_partition).and_then(Tracked::open_partition)
        {
            partition.take_back(delivery);
        }
    }

    /// The connection of a member's session has ended.
    pub fn lose_session(&mut self, member: &QueueMemberId, context: &QueueContext<'_>) {
        self.end_fetches_of(member);
        self.open_partitions().for_each(|partition| partition.lose_session(member, context));
    }

    /// The result of a [`QueueEffect::Read`].
    pub fn on_read(
        &mut self,
        id: QueuePartitionId,
        result: Result<Chunk, ApiError>,
        context: &QueueContext<'_>,
    ) {
        match self.tracked_as(id).map(|tracked| &mut tracked.stage) {
            Some(Stage::Open(partition)) => partition.on_read(result, context),
            Some(Stage::Locating(opened, _, location)) => {
                if let Err(error) = location.compare(opened, result) {
                    self.untrack(id.topic_partition, &error);
                }
            }
            _ => {}
        }
    }

    /// The result of a [`QueueEffect::Find`]: the offset of the record, if there is one.
    pub fn on_found(&mut self, id: QueuePartitionId, result: Result<Option<Offset>, ApiError>) {
        let Some(Tracked { stage: Stage::Locating(.., location), .. }) = self.tracked_as(id) else {
            return;
        };
        match result {
            Ok(offset) => *location = Location::Found(offset),
            Err(error) => self.untrack(id.topic_partition, &error),
        }
    }

    /// The result of a [`QueueEffect::AppendLetters`].
    pub fn on_letters(
        &mut self,
        id: QueuePartitionId,
        is_committed: bool,
        context: &QueueContext<'_>,
    ) {
        if let Some(partition) = self.tracked_as(id).and_then(Tracked::open_partition) {
            partition.on_letters(is_committed, context);
        }
    }

    /// Acts on the events so far and on the time. Call it also when a log or the metadata has
    /// changed, and at the time of [`next_step`](Self::next_step). After a violation, the queue
    /// must be dropped together with its effects.
    pub fn step(&mut self, context: &QueueContext<'_>) -> Result<Vec<QueueEffect>, Violation> {
        self.take_back_stale_deliveries(context);
        self.remove_orphans();
        self.windows.sweep(context.settings.lock_duration, context.now);
        for topic_partition in self.partitions().collect::<Vec<_>>() {
            self.update(topic_partition, context);
        }
        self.respond(context);
        self.serve(context);
        self.begin_work(context);
        self.end_fetches(context);
        check_invariants(self)?;
        self.call_shard(context);
        self.respond(context);
        Ok(std::mem::take(&mut self.effects))
    }

    /// The time of the next step; `None` if the queue has nothing left and may be dropped.
    pub fn next_step(&self, context: &QueueContext<'_>) -> Option<Monotonic> {
        if self.tracked.is_empty() && self.requests.is_empty() {
            return None;
        }
        let timers = [
            self.requests.next_timer(),
            self.next_early_end(context),
            self.call.as_ref().and_then(|call| call.repeats),
            (!self.requests.holding.is_empty()).then(|| context.now.plus(TICK)),
        ];
        let changes = self.tracked.values().map(|tracked| tracked.next_step(context));
        changes.chain(timers.into_iter().flatten()).min()
    }

    /// The partitions whose logs matter, in ascending order.
    pub fn partitions(&self) -> impl ExactSizeIterator<Item = TopicPartition> {
        self.tracked.keys().copied()
    }

    /// The events since the last call.
    pub fn take_tally(&mut self) -> QueueCounters {
        let mut tally = std::mem::take(&mut self.tally);
        self.open_partitions()
            .for_each(|partition| tally.add(&std::mem::take(&mut partition.tally)));
        tally
    }

    fn open_partitions(&mut self) -> impl Iterator<Item = &mut QueuePartition> {
        self.tracked.values_mut().filter_map(Tracked::open_partition)
    }

    fn tracked_as(&mut self, id: QueuePartitionId) -> Option<&mut Tracked> {
        self.tracked.get_mut(&id.topic_partition).filter(|tracked| tracked.id == id)
    }

    /// Makes sure that the partition is tracked, unless this broker does not lead it.
    fn track(
        &mut self,
        topic_partition: TopicPartition,
        context: &QueueContext<'_>,
    ) -> Result<(), QueueError> {
        let now = context.now;
        if let Some(tracked) = self.tracked.get_mut(&topic_partition) {
            tracked.used = now;
            return Ok(());
        }
        let leader_epoch =
            context.logs.facts(topic_partition).map_err(QueueError::Log)?.leader_epoch;
        self.last_number += 1;
        let id = QueuePartitionId { topic_partition, leader_epoch, number: self.last_number };
        self.tracked.insert(topic_partition, Tracked::new(id, now));
        Ok(())
    }

    /// Applies one acknowledgement of a request, or defers it until its queue partition is open. A
    /// command is always deferred.
    fn acknowledge(&mut self, id: RequestId, index: usize, context: &QueueContext<'_>) {
        let Some(topic_partition) = self.requests.get(id).map(|it| it.acknowledgements[index].0)
        else {
            return;
        };
        let used = self.track(topic_partition, context);
        let Some(pending) = self.requests.get_mut(id) else { return };
        let acknowledgement = &pending.acknowledgements[index].1;
        let begun = used.and_then(|()| {
            let tracked = self.tracked.get_mut(&topic_partition).ok_or(QueueError::Unconfirmed)?;
            tracked.may_begin |=
                !matches!(acknowledgement, Acknowledgement::List(_) | Acknowledgement::Change(_));
            if let (
                Stage::Open(partition),
                Acknowledgement::Receipt(..) | Acknowledgement::Ranges(_),
            ) = (&mut tracked.stage, acknowledgement)
            {
                let member = pending.member.as_ref();
                partition.acknowledge((id, index), member, acknowledgement, context)?;
                if let (Some(member), Acknowledgement::Ranges(ranges)) = (member, acknowledgement) {
                    self.windows.on_acknowledged(member, ranges);
                }
                return Ok(());
            }
            tracked.deferred.push((id, index));
            tracked.may_add_topic = false;
            Ok(())
        });
        match begun {
            Ok(()) => pending.parts += 1,
            Err(error) => pending.response.acknowledged[index] = Err(error),
        }
    }

    /// Follows the leadership and the log of a partition, and the time.
    fn update(&mut self, topic_partition: TopicPartition, context: &QueueContext<'_>) {
        let log = match context.logs.facts(topic_partition) {
            Ok(log) => log,
            Err(error) => return self.untrack(topic_partition, &error),
        };
        if self
            .tracked
            .get(&topic_partition)
            .is_some_and(|tracked| tracked.id.leader_epoch != log.leader_epoch)
        {
            self.close(topic_partition, context.now);
        }
        let Some(tracked) = self.tracked.get_mut(&topic_partition) else { return };
        tracked.id.leader_epoch = log.leader_epoch;
        if tracked.fetches.waiting > 0 {
            tracked.used = context.now;
        }
        if context.now.since(tracked.used) >= IDLE_MAX
            && tracked.open_partition().is_none_or(|it| it.is_idle())
        {
            self.close(topic_partition, context.now);
            self.tracked.remove(&topic_partition);
            return;
        }
        if tracked.open_partition().is_none() {
            self.locate(topic_partition, log, context);
        }
        let Some(tracked) = self.tracked.get_mut(&topic_partition) else { return };
        let Stage::Open(partition) = &mut tracked.stage else { return };
        if std::mem::take(&mut tracked.is_woken) {
            partition.begin_look_ahead(context.now);
        }
        // The shard lends members only for jobs that it knows of, and no fetch would find these.
        if context.lends_members && tracked.has_members && tracked.fetches.waiting == 0 {
            partition.look_at_new_records(log, context.now);
        }
        partition.update(log, context);
        self.run_commands(topic_partition, context);
    }

    /// Drops the state of a queue partition, which is opened again from `reopens` on. Its
    /// acknowledgements stay unconfirmed.
    fn close(&mut self, topic_partition: TopicPartition, reopens: Monotonic) {
        let Some(tracked) = self.tracked.get_mut(&topic_partition) else { return };
        self.last_number += 1;
        tracked.id.number = self.last_number;
        if let Stage::Open(partition) =
            std::mem::replace(&mut tracked.stage, Stage::Closed(reopens))
        {
            // The next open may find a new copy, for which no earlier worker has asked.
            tracked.may_begin = tracked.fetches.waiting > 0;
            self.tally.add(&partition.tally);
            for ticket in partition.into_tickets() {
                self.requests.complete_part(ticket.request);
            }
        }
    }

    /// Forgets a partition that cannot be served here, and fails the requests that wait for it.
    fn untrack(&mut self, topic_partition: TopicPartition, error: &ApiError) {
        self.close(topic_partition, Monotonic::ZERO);
        self.fail_fetches(topic_partition, error);
        for (id, index) in
            self.tracked.remove(&topic_partition).map_or_default(|tracked| tracked.deferred)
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
            for Granted { partition, delivery, expires } in std::mem::take(&mut pending.granted) {
                pending.note_locks(expires);
                pending.response.partitions.push((partition.topic_partition, Ok(delivery)));
            }
            let Pending { mut response, expires, .. } = pending;
            response.lock = expires.map_or(context.settings.lock_duration, |it| it.since(now));
            self.effects.push(QueueEffect::Respond(id, Ok(response)));
        }
    }
}
