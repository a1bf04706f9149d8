//! The balancer's rules 4, 6 and 7: spreads replicas over racks, and evens out their numbers and
//! their bytes.
//!
//! *Sharers* are the brokers that should have equal shares, and *receivers* are the sharers that
//! can take a replica now. The *skew* is the largest count of replicas minus the smallest.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::BrokerId;

use super::blockers::MoveBlocker;
use super::candidates::Candidates;
use super::fullness::Fullness;
use super::layout::{Layout, LayoutPartition, MoveStartError};
use super::tally::CountByBroker;
use crate::metadata::moves::MoveReason;

/// Rule 7 moves no replica that is this many times smaller than the mean replica of its broker.
/// Beside one huge partition, it would otherwise move all idle partitions for nothing.
const NEGLIGIBLE_FACTOR: u64 = 10;

/// Rule 4: moves a replica to a rack that has at least two fewer replicas of its partition.
pub(super) fn spread_over_racks(layout: &mut Layout<'_>) {
    let roster = layout.roster;
    let racks = roster.count_racks(&roster.sharers);
    // With one rack, or a rack for each broker, no move can add a rack.
    if racks == 1 || racks == roster.sharers.len() {
        return;
    }
    for entry in layout.entries() {
        let partition = entry.partition;
        let neighbours = |broker| roster.count_in_rack(broker, entry.staying(Some(broker)));
        if partition.moving.is_some() || partition.brokers().all(|it| neighbours(it) == 0) {
            continue;
        }
        let load = |broker: &BrokerId| {
            let in_topic = layout.topics[entry.position].replicas.of(*broker);
            (neighbours(*broker), in_topic, layout.replicas.of(*broker))
        };
        let Some(source) = partition.brokers().max_by_key(load) else { continue };
        let spreads = |target: BrokerId| {
            partition.replica(target).is_none()
                && roster.count_in_rack(target, entry.staying(Some(source))) < neighbours(source)
        };
        if !roster.sharers.iter().any(|target| spreads(*target)) {
            continue;
        }
        if partition.pinned {
            layout.note(entry, MoveReason::Rack, MoveStartError::Blocked(MoveBlocker::Pinned));
        } else if layout.is_adjustable(entry)
            && let Err(error) =
                layout.start_move(entry, Some(source), MoveReason::Rack, |_, it| spreads(it))
        {
            layout.note(entry, MoveReason::Rack, error);
        }
    }
}

/// Rule 7: moves replicas off each broker that has long been above the high mark, until it is
/// below. After a move has ended, its source needs `settle` to delete the files.
pub(super) fn even_out_bytes(layout: &mut Layout<'_>, settle: Duration) {
    let roster = layout.roster;
    for source in roster.heavy_brokers.iter().copied() {
        if layout.measurements.shows_relief(source, settle) {
            lighten(layout, source);
        } else {
            layout.decisions.queued += 1;
        }
    }
}

fn lighten(layout: &mut Layout<'_>, source: BrokerId) {
    let count = layout.replicas.of(source).max(1) as u64;
    let bytes_min = layout.capacity.fullness(source).bytes / count / NEGLIGIBLE_FACTOR;
    let mut candidates = Candidates::default();
    for (entry, bytes) in layout.listed_replicas(source) {
        if bytes >= bytes_min && layout.is_adjustable(entry) {
            candidates.add(entry, bytes);
        }
    }
    let mut has_moved = false;
    while layout.capacity.fullness(source).exceeds(layout.capacity.marks.high) {
        let fullness = |broker| layout.capacity.fullness(broker);
        let wanted = evening_bytes(layout, &candidates, source, fullness, Layout::keeps_racks);
        let Some((entry, _)) = candidates.take_nearest(wanted) else {
            if !has_moved {
                layout.decisions.blockers.add(
                    MoveReason::Balance,
                    MoveBlocker::Heavy(source),
                    None,
                );
            }
            return;
        };
        let keeps_racks = |layout: &Layout<'_>, target| layout.keeps_racks(entry, source, target);
        match layout.start_move(entry, Some(source), MoveReason::Balance, keeps_racks) {
            Ok(_) => has_moved = true,
            Err(MoveStartError::Busy) => {
                return layout.note(entry, MoveReason::Balance, MoveStartError::Busy);
            }
            Err(MoveStartError::Blocked(_)) => {}
        }
    }
}

/// The size of a replica whose move would make `source` and its likely target equally full. That is
/// the target of the smallest candidate, which fits most easily.
fn evening_bytes<'a>(
    layout: &Layout<'a>,
    candidates: &Candidates<'a>,
    source: BrokerId,
    fullness: impl Fn(BrokerId) -> Fullness,
    accepts: impl Fn(&Layout<'a>, LayoutPartition<'a>, BrokerId, BrokerId) -> bool,
) -> u64 {
    let target = candidates.smallest().and_then(|entry| {
        let accepts = |layout: &Layout<'a>, target| accepts(layout, entry, source, target);
        layout.best_target(entry, Some(source), MoveReason::Balance, accepts).ok()
    });
    target.map_or(0, |target| fullness(source).surplus_over(fullness(target)))
}

/// The replicas that are counted.
#[derive(Clone, Copy, Debug)]
enum Scope {
    /// Those of the topic at this position of the layout.
    Topic(usize),
    Cluster,
}

/// The end of an attempt to even out a scope, in ascending precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Evened {
    /// No further move would help.
    Done,
    /// A move would help, but its target has too little space.
    NoRoom,
    /// A move has to wait for other copies.
    Busy,
}

/// Rule 6: evens out each topic, and then the sums. Counting by topic first keeps many idle
/// partitions of one topic from outweighing a busy topic.
pub(super) fn even_out_replicas(layout: &mut Layout<'_>) {
    let sharers = &layout.roster.sharers;
    let topics = (0..layout.topics.len()).map(|position| even_out(layout, Scope::Topic(position)));
    let mut evened = topics.max().unwrap_or(Evened::Done);
    if evened != Evened::Busy {
        evened = evened.max(even_out(layout, Scope::Cluster));
    }
    let skew = layout.replicas.skew(sharers);
    let is_final = layout.moving.is_empty() && layout.decisions.orders.is_empty();
    let blocker = match evened {
        Evened::Busy => {
            layout.decisions.queued += layout.replicas.excess(sharers).max(1);
            return;
        }
        Evened::NoRoom => MoveBlocker::NoRoom,
        Evened::Done if skew > 1 && is_final => MoveBlocker::ReplicaSkew(skew),
        Evened::Done => return,
    };
    layout.decisions.blockers.add(MoveReason::Balance, blocker, None);
}

/// Moves replicas from the broker with the most to the broker with the fewest. Any replica evens
/// out the counts equally, so each move takes the one that best evens out the bytes of the scope.
fn even_out(layout: &mut Layout<'_>, scope: Scope) -> Evened {
    let roster = layout.roster;
    if scope.tally(layout).skew(&roster.sharers) < 2 {
        return Evened::Done;
    }
    if is_emptiest_busy(layout, scope) {
        return Evened::Busy;
    }
    let mut candidates = candidates(layout, scope);
    let mut fullness = scope.fullness(layout);
    let mut evened = Evened::Done;
    // The count of a broker that has to wait. An emptier broker must not give up replicas in its
    // place.
    let mut count_min = 0;
    loop {
        let fullness_of = |broker| fullness.get(&broker).copied().unwrap_or_default();
        let load = |broker: &BrokerId| {
            let bytes = fullness_of(*broker).billionths();
            (scope.tally(layout).of(*broker), layout.replicas.of(*broker), bytes)
        };
        let Some(source) = candidates.keys().copied().max_by_key(load) else { return evened };
        let tally = scope.tally(layout);
        let count = tally.of(source);
        if count < count_min || !roster.receivers.iter().any(|it| tally.is_uneven(source, *it)) {
            return evened;
        }
        let improves = |layout: &Layout<'_>, entry: LayoutPartition<'_>, source, target| {
            scope.tally(layout).is_uneven(source, target)
                && worsens_nothing(layout, entry, source, target)
        };
        let next = candidates.get_mut(&source).and_then(|own| {
            own.take_nearest(evening_bytes(layout, own, source, fullness_of, improves))
        });
        let Some((entry, bytes)) = next else {
            candidates.remove(&source);
            continue;
        };
        if layout.is_touched(entry) {
            continue;
        }
        let improves = |layout: &Layout<'_>, target| improves(layout, entry, source, target);
        match layout.start_move(entry, Some(source), MoveReason::Balance, improves) {
            Ok(target) => {
                fullness.entry(source).and_modify(|it| *it = it.minus(bytes));
                fullness.entry(target).and_modify(|it| *it = it.plus(bytes));
            }
            Err(MoveStartError::Busy) if is_emptiest_busy(layout, scope) => return Evened::Busy,
            Err(MoveStartError::Busy) => {
                evened = Evened::Busy;
                count_min = count;
            }
            Err(MoveStartError::Blocked(MoveBlocker::NoRoom)) => {
                evened = evened.max(Evened::NoRoom);
            }
            Err(MoveStartError::Blocked(_)) => {}
        }
    }
}

fn is_emptiest_busy(layout: &Layout<'_>, scope: Scope) -> bool {
    let is_busy = |broker| !layout.capacity.can_receive(broker, MoveReason::Balance);
    let loads = layout
        .roster
        .receivers
        .iter()
        .map(|broker| (scope.tally(layout).of(*broker), is_busy(*broker)));
    loads.min().is_some_and(|(_, is_busy)| is_busy)
}

/// The replicas of each broker that some other broker should take.
fn candidates<'a>(layout: &Layout<'a>, scope: Scope) -> BTreeMap<BrokerId, Candidates<'a>> {
    let roster = layout.roster;
    let tally = scope.tally(layout);
    let mut targets: BTreeMap<BrokerId, Vec<BrokerId>> = BTreeMap::new();
    for source in roster.sharers.iter().copied() {
        let emptier = roster.receivers.iter().copied().filter(|it| tally.is_uneven(source, *it));
        targets.insert(source, emptier.collect());
    }
    let positions = match scope {
        Scope::Topic(position) => position..position + 1,
        Scope::Cluster => 0..layout.topics.len(),
    };
    let entries = positions.flat_map(|position| layout.entries_of(position));
    let mut candidates: BTreeMap<BrokerId, Candidates<'a>> = BTreeMap::new();
    for entry in entries.filter(|entry| layout.is_adjustable(*entry)) {
        for source in entry.partition.brokers() {
            let is_open = |target: &BrokerId| {
                entry.partition.replica(*target).is_none()
                    && worsens_nothing(layout, entry, source, *target)
            };
            if targets.get(&source).is_some_and(|targets| targets.iter().any(is_open)) {
                candidates.entry(source).or_default().add(entry, layout.size(entry));
            }
        }
    }
    candidates
}

/// Whether the move leaves the partition as well spread over racks, and its topic at least as even.
fn worsens_nothing(
    layout: &Layout<'_>,
    entry: LayoutPartition<'_>,
    source: BrokerId,
    target: BrokerId,
) -> bool {
    let in_topic = &layout.topics[entry.position].replicas;
    in_topic.of(source) > in_topic.of(target) && layout.keeps_racks(entry, source, target)
}

impl Scope {
    fn tally<'l>(self, layout: &'l Layout<'_>) -> &'l CountByBroker {
        match self {
            Self::Topic(position) => &layout.topics[position].replicas,
            Self::Cluster => &layout.replicas,
        }
    }

    /// How full each sharer is with the replicas of this scope alone.
    fn fullness(self, layout: &Layout<'_>) -> BTreeMap<BrokerId, Fullness> {
        let sharers = layout.roster.sharers.iter();
        let mut brokers: BTreeMap<_, _> =
            sharers.map(|broker| (*broker, layout.capacity.fullness(*broker))).collect();
        let Self::Topic(position) = self else { return brokers };
        for fullness in brokers.values_mut() {
            fullness.bytes = 0;
        }
        for entry in layout.entries_of(position) {
            let bytes = layout.size(entry);
            for broker in entry.partition.target() {
                brokers.entry(broker).and_modify(|it| *it = it.plus(bytes));
            }
        }
        brokers
    }
}
