//! The placement that results once all moves have ended, and the choice of a target for one more
//! move.
//!
//! A *balancer round* is one run of the balancer's rules, which all work on the same `Layout`.

use std::collections::BTreeSet;

use thalweg_protocol::{BrokerId, DirectoryId, TopicPartition};

use super::blockers::{MoveBlocker, MoveBlockers};
use super::capacity::{Capacity, is_repair};
use super::fullness::Fullness;
use super::measurements::Measurements;
use super::roster::Roster;
use super::tally::CountByBroker;
use crate::controller::{MoveAction, MoveOrder, MoveWait, check_finish, is_healthy};
use crate::metadata::image::{Image, Partition, Replica, Topic};
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

/// A replica is *large* if it has more than this many times the bytes of the mean replica.
const LARGE_FACTOR: u64 = 2;

/// The state of one round. Each move that a rule starts counts for the later decisions.
#[derive(Debug)]
pub(super) struct Layout<'a> {
    pub(super) image: &'a Image,
    pub(super) roster: &'a Roster,
    pub(super) measurements: &'a Measurements,
    /// Ordered by id.
    pub(super) topics: Vec<TopicLayout<'a>>,
    /// The replicas of all topics.
    pub(super) replicas: CountByBroker,
    /// The present leaders of all topics.
    pub(super) leaders: CountByBroker,
    pub(super) capacity: Capacity,
    /// The partitions that were moving before this round.
    pub(super) moving: Vec<LayoutPartition<'a>>,
    pub(super) decisions: Decisions,
    /// The partitions for which this round has made a request.
    touched: BTreeSet<TopicPartition>,
    mean_replica_bytes: u64,
}

#[derive(Debug)]
pub(super) struct TopicLayout<'a> {
    pub(super) topic: &'a Topic,
    pub(super) replicas: CountByBroker,
}

/// The results of a round.
#[derive(Debug, Default)]
pub(super) struct Decisions {
    pub(super) orders: Vec<MoveOrder>,
    /// The number of moves that have to wait for their turn.
    pub(super) queued: usize,
    pub(super) blockers: MoveBlockers,
}

/// A partition of the image.
#[derive(Clone, Copy, Debug)]
pub(super) struct LayoutPartition<'a> {
    /// The position of its topic in [`Layout::topics`].
    pub(super) position: usize,
    pub(super) topic: &'a Topic,
    pub(super) partition: &'a Partition,
}

/// The reason why a move does not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MoveStartError {
    /// Its leader or its best target is occupied by other copies.
    Busy,
    Blocked(MoveBlocker),
}

impl<'a> LayoutPartition<'a> {
    fn all_of(position: usize, topic: &'a Topic) -> impl Iterator<Item = Self> {
        topic.partitions.iter().map(move |partition| Self { position, topic, partition })
    }

    pub(super) const fn topic_partition(self) -> TopicPartition {
        TopicPartition::new(self.topic.id, self.partition.index)
    }

    /// The brokers that keep their replicas if that of `leaving` moves.
    pub(super) fn staying(self, leaving: Option<BrokerId>) -> impl Iterator<Item = BrokerId> {
        self.partition.target().filter(move |broker| Some(*broker) != leaving)
    }

    /// Whether the partition's move has copied everything, and only another replica can let it end.
    /// A repair or the relief of a disk then joins the move.
    pub(super) fn is_stuck(self, image: &Image) -> bool {
        let end = check_finish(image, self.topic, self.partition);
        matches!(end, Err(MoveWait::TooFewInSync { .. }))
    }
}

impl<'a> Layout<'a> {
    pub(super) fn new(
        image: &'a Image,
        roster: &'a Roster,
        measurements: &'a Measurements,
    ) -> Self {
        let mut layout = Self {
            image,
            roster,
            measurements,
            topics: Vec::with_capacity(image.topic_count()),
            replicas: CountByBroker::default(),
            leaders: CountByBroker::default(),
            capacity: Capacity::new(image, measurements),
            moving: Vec::new(),
            decisions: Decisions::default(),
            touched: BTreeSet::new(),
            mean_replica_bytes: 0,
        };
        for (position, topic) in image.topics.by_id().enumerate() {
            let mut replicas = CountByBroker::default();
            for entry in LayoutPartition::all_of(position, topic) {
                entry.partition.target().for_each(|broker| replicas.add(broker));
                layout.leaders.add(entry.partition.leader);
                layout.count_copies(entry);
            }
            layout.replicas.add_all(&replicas);
            layout.topics.push(TopicLayout { topic, replicas });
        }
        layout.capacity.set_marks(image, &roster.sharers);
        let sharers = || roster.sharers.iter().copied();
        let bytes = Fullness::sum(sharers().map(|it| layout.capacity.fullness(it))).bytes;
        let count: usize = sharers().map(|broker| layout.replicas.of(broker)).sum();
        layout.mean_replica_bytes = bytes / count.max(1) as u64;
        layout
    }

    /// Accounts for the partition's move, and for the space that its replicas need to catch up.
    fn count_copies(&mut self, entry: LayoutPartition<'a>) {
        let topic_partition = entry.topic_partition();
        let partition = entry.partition;
        let reason = partition.moving.as_ref().map(|moving| moving.reason);
        if reason.is_some() {
            self.moving.push(entry);
        } else if partition.isr.len() == partition.replicas.len() {
            return;
        }
        for replica in &partition.replicas {
            let broker = replica.broker;
            let disk = self.measurements.located(replica);
            if partition.is_leaving(broker) {
                if !entry.is_stuck(self.image) {
                    self.capacity.release(&disk, self.measurements.stored(topic_partition, broker));
                }
                continue;
            }
            // A replica that no report lists seems to lack everything, even if it is in sync.
            if partition.is_added(broker) || !partition.isr.contains(&broker) {
                let missing = self.measurements.missing(topic_partition, partition, broker);
                self.capacity.reserve(&disk, entry.topic, missing);
            }
            let is_copying = partition.is_added(broker)
                && !partition.isr.contains(&broker)
                && partition.leader != BrokerId::NONE
                && is_healthy(self.image, replica);
            if let Some(reason) = reason.filter(|_| is_copying) {
                let size = self.size(entry);
                self.capacity.take_slots(partition.leader, broker, size, reason);
            }
        }
    }

    /// All partitions, by topic id.
    pub(super) fn entries(&self) -> impl Iterator<Item = LayoutPartition<'a>> + use<'a> {
        let topics = self.image.topics.by_id().enumerate();
        topics.flat_map(|(position, topic)| LayoutPartition::all_of(position, topic))
    }

    pub(super) fn entries_of(
        &self,
        position: usize,
    ) -> impl Iterator<Item = LayoutPartition<'a>> + use<'a> {
        LayoutPartition::all_of(position, self.topics[position].topic)
    }

    pub(super) fn entry(&self, topic_partition: TopicPartition) -> Option<LayoutPartition<'a>> {
        let position =
            self.topics.binary_search_by_key(&topic_partition.topic, |it| it.topic.id).ok()?;
        let topic = self.topics[position].topic;
        Some(LayoutPartition {
            position,
            topic,
            partition: topic.partition(topic_partition.partition)?,
        })
    }

    /// The replicas that the broker's report lists and the image still has, with their bytes.
    pub(super) fn listed_replicas(&self, broker: BrokerId) -> Vec<(LayoutPartition<'a>, u64)> {
        let listed = self.measurements.of(broker).into_iter().flat_map(|report| &report.replicas);
        let known = listed.filter_map(|(partition, bytes)| Some((self.entry(*partition)?, *bytes)));
        known.filter(|(entry, _)| entry.partition.replica(broker).is_some()).collect()
    }

    /// The bytes that a new replica has to copy, at most; 0 while that is not known.
    pub(super) fn size(&self, entry: LayoutPartition<'_>) -> u64 {
        self.measurements.size(entry.topic_partition(), entry.partition).unwrap_or(0)
    }

    pub(super) const fn is_large(&self, bytes: u64) -> bool {
        bytes > self.mean_replica_bytes.saturating_mul(LARGE_FACTOR)
    }

    pub(super) fn is_touched(&self, entry: LayoutPartition<'_>) -> bool {
        self.touched.contains(&entry.topic_partition())
    }

    /// Keeps the later rules of this round away from the partition.
    pub(super) fn touch(&mut self, entry: LayoutPartition<'_>) {
        self.touched.insert(entry.topic_partition());
    }

    /// Whether the partition may be changed only to make the cluster more even.
    pub(super) fn is_adjustable(&self, entry: LayoutPartition<'_>) -> bool {
        let partition = entry.partition;
        !partition.pinned
            && partition.moving.is_none()
            && partition.leader != BrokerId::NONE
            && partition.isr.len() == partition.replicas.len()
            && !self.is_touched(entry)
    }

    /// Whether the partition is as well spread over racks as before if its replica moves from
    /// `source` to `target`.
    pub(super) fn keeps_racks(
        &self,
        entry: LayoutPartition<'_>,
        source: BrokerId,
        target: BrokerId,
    ) -> bool {
        let neighbours = |broker| self.roster.count_in_rack(broker, entry.staying(Some(source)));
        neighbours(target) <= neighbours(source)
    }

    /// Moves the replica on `source` to the best broker that `is_acceptable` accepts, and returns
    /// that broker. Without a source, adds a replica.
    pub(super) fn start_move(
        &mut self,
        entry: LayoutPartition<'_>,
        source: Option<BrokerId>,
        reason: MoveReason,
        is_acceptable: impl Fn(&Self, BrokerId) -> bool,
    ) -> Result<BrokerId, MoveStartError> {
        let topic_partition = entry.topic_partition();
        let partition = entry.partition;
        let bytes = self.size(entry);
        let target = self.best_target(entry, source, reason, is_acceptable)?;
        if !self.capacity.can_receive(target, reason)
            || !self.capacity.can_send(partition.leader, reason)
        {
            return Err(MoveStartError::Busy);
        }
        self.capacity.take_slots(partition.leader, target, bytes, reason);
        let copy = Replica { broker: target, directory: DirectoryId::NONE };
        self.capacity.reserve(&copy, entry.topic, bytes);
        if let Some(replica) = source.and_then(|broker| partition.replica(broker)) {
            let bytes = self.measurements.stored(topic_partition, replica.broker);
            self.capacity.release(&self.measurements.located(replica), bytes);
        }
        for tally in [&mut self.replicas, &mut self.topics[entry.position].replicas] {
            tally.add(target);
            if let Some(source) = source {
                tally.remove(source);
            }
        }
        // The target takes the place of the source, so that the preferred leaders remain spread.
        let replaced =
            partition.target().map(|broker| if Some(broker) == source { target } else { broker });
        let to = replaced.chain(source.is_none().then_some(target)).collect();
        // A repair that the relief of a disk joins remains a repair.
        let joined = partition.moving.as_ref().map(|moving| moving.reason);
        let reason = joined.filter(|it| is_repair(*it) && !is_repair(reason)).unwrap_or(reason);
        self.order(entry, MoveAction::Start { to, reason, keeps_factor: false });
        Ok(target)
    }

    fn size_of_copy(&self, entry: LayoutPartition<'_>) -> Result<u64, MoveStartError> {
        if entry.partition.leader == BrokerId::NONE {
            let awaits_store = self.image.tiering().is_awaiting(entry.topic.id);
            let cause = if awaits_store { MoveBlocker::AwaitsStore } else { MoveBlocker::NoLeader };
            return Err(MoveStartError::Blocked(cause));
        }
        if self.roster.awaits_report() {
            return Err(MoveStartError::Busy);
        }
        let size = self.measurements.size(entry.topic_partition(), entry.partition);
        size.ok_or(MoveStartError::Blocked(MoveBlocker::NoSize))
    }

    /// Prefers the rack with the fewest replicas of the partition, then a broker that keeps the
    /// limits of bytes and does not get crowded, then the fewest replicas of the topic. After that,
    /// a large replica goes to the emptiest broker, and the others even out the counts.
    ///
    /// If the best broker is busy, the move waits for it, because a worse choice would need a
    /// second move later. Only the replacement of a lost replica prefers a broker that is free.
    pub(super) fn best_target(
        &self,
        entry: LayoutPartition<'_>,
        source: Option<BrokerId>,
        reason: MoveReason,
        is_acceptable: impl Fn(&Self, BrokerId) -> bool,
    ) -> Result<BrokerId, MoveStartError> {
        let partition = entry.partition;
        let bytes = self.size_of_copy(entry)?;
        let is_free = |broker: BrokerId| match partition.replica(broker) {
            Some(replica) => partition.is_leaving(broker) && is_healthy(self.image, replica),
            None => true,
        };
        let receivers = self.roster.receivers.iter().copied();
        let mut open = receivers
            .filter(|receiver| is_free(*receiver) && is_acceptable(self, *receiver))
            .peekable();
        open.peek().ok_or(MoveStartError::Blocked(MoveBlocker::NoBroker))?;
        let keeps_limits = |broker| self.capacity.keeps_limits(broker, entry.topic, bytes);
        let cost = |broker: &BrokerId| {
            let is_busy = !self.capacity.can_receive(*broker, reason);
            let fullness = self.capacity.fullness(*broker).billionths();
            (
                self.roster.count_in_rack(*broker, entry.staying(source)),
                !keeps_limits(*broker),
                is_busy && reason == MoveReason::Heal,
                self.capacity.gets_crowded(*broker, bytes),
                self.topics[entry.position].replicas.of(*broker),
                self.is_large(bytes).then_some(fullness),
                self.replicas.of(*broker),
                is_busy,
                fullness,
            )
        };
        let is_pressing = self.is_pressing(source.and_then(|it| partition.replica(it)), reason);
        let percent = if is_pressing { DiskUsage::FULL_PERCENT } else { DiskUsage::FILLED_PERCENT };
        let fits = |broker: &BrokerId| {
            self.capacity.fits(*broker, bytes, percent)
                && (reason != MoveReason::Balance || self.capacity.stays_light(*broker, bytes))
        };
        let mut fitting = open.filter(fits).peekable();
        fitting.peek().ok_or(MoveStartError::Blocked(MoveBlocker::NoRoom))?;
        let allowed = fitting.filter(|broker| is_pressing || keeps_limits(*broker));
        allowed.min_by_key(cost).ok_or(MoveStartError::Blocked(MoveBlocker::Limit))
    }

    /// Whether a move may fill its target up to 85 %, and reach a limit of bytes there. Ending the
    /// outage of a disk is worth as much as a repair.
    fn is_pressing(&self, source: Option<&Replica>, reason: MoveReason) -> bool {
        let is_exhausted =
            |replica| self.capacity.is_exhausted(&self.measurements.located(replica));
        let ends_outage = reason == MoveReason::Disk && source.is_some_and(is_exhausted);
        is_repair(reason) || ends_outage
    }

    /// Adds an order that the controller refuses if the partition has changed since this round.
    pub(super) fn order(&mut self, entry: LayoutPartition<'_>, action: MoveAction) {
        let partition_epoch = Some(entry.partition.partition_epoch);
        self.decisions.orders.push(MoveOrder {
            partition: entry.topic_partition(),
            partition_epoch,
            action,
        });
        self.touch(entry);
    }

    /// Records why a move of this partition did not start.
    pub(super) fn note(
        &mut self,
        entry: LayoutPartition<'_>,
        reason: MoveReason,
        error: MoveStartError,
    ) {
        match error {
            MoveStartError::Busy => self.decisions.queued += 1,
            MoveStartError::Blocked(it) => {
                self.decisions.blockers.add(reason, it, Some(entry.topic_partition()));
            }
        }
    }
}
