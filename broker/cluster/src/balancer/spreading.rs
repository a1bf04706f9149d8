//! The balancer's rules 4 to 6: spreads replicas over racks, relieves full disks, and evens out the
//! numbers of replicas.
//!
//! *Sharers* are the brokers that should have equal shares, and *receivers* are the sharers that
//! can take a replica now. The *skew* is the largest count of replicas minus the smallest.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{BrokerId, DirectoryId};

use super::layout::{Entry, Layout, Setback};
use super::obstacles::Hindrance;
use super::tally::Tally;
use crate::metadata::moves::MoveReason;

/// Rule 4: moves a replica that shares its rack with another one to a rack that has none.
pub(super) fn spread_over_racks(layout: &mut Layout<'_>) {
    let roster = layout.roster;
    let racks = roster.count_racks(&roster.sharers);
    // With one rack, or a rack for each broker, no move can add a rack.
    if racks == 1 || racks == roster.sharers.len() {
        return;
    }
    for entry in layout.entries() {
        let brokers = || entry.partition.brokers();
        // Each replica but the first of its rack.
        let repeated = brokers()
            .enumerate()
            .filter(|(at, broker)| roster.shares_rack(*broker, brokers().take(*at)));
        let used = entry.partition.replicas.len() - repeated.count();
        if used >= racks.min(entry.partition.replicas.len()) || !layout.is_adjustable(entry) {
            continue;
        }
        let is_crowded =
            |broker: &BrokerId| roster.shares_rack(*broker, entry.staying(Some(*broker)));
        let load = |broker: &BrokerId| {
            (layout.topics[entry.position].replicas.of(*broker), layout.replicas.of(*broker))
        };
        let Some(source) = brokers().filter(is_crowded).max_by_key(load) else { continue };
        let adds_rack = |_: &Layout<'_>, target| !roster.shares_rack(target, brokers());
        if let Err(setback) = layout.start_move(entry, Some(source), MoveReason::Rack, adds_rack) {
            layout.note(entry, MoveReason::Rack, setback);
        }
    }
}

/// Rule 5: moves the largest replicas that fit elsewhere off each overfull disk. After a move has
/// ended, its source needs `settle` to delete the files.
pub(super) fn relieve_disks(layout: &mut Layout<'_>, settle: Duration) {
    let roster = layout.roster;
    let measurements = layout.measurements;
    for broker in roster.sharers.iter().copied() {
        let disks = measurements.of(broker).into_iter().flat_map(|report| &report.disks);
        for disk in disks.filter(|disk| disk.is_overfull()) {
            if measurements.shows_relief(broker, settle) {
                relieve_disk(layout, broker, disk.directory);
            } else {
                layout.decisions.queued += 1;
            }
        }
    }
}

fn relieve_disk(layout: &mut Layout<'_>, broker: BrokerId, directory: DirectoryId) {
    let listed = layout.measurements.of(broker).into_iter().flat_map(|report| &report.replicas);
    let mut replicas: Vec<_> =
        listed.filter_map(|(at, bytes)| Some((layout.entry(*at)?, *bytes))).collect();
    replicas.retain(|(entry, _)| {
        entry.partition.replica(broker).is_some_and(|it| it.directory == directory)
    });
    replicas.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let mut is_in_progress = replicas.iter().any(|(entry, _)| entry.partition.is_leaving(broker));
    for (entry, _) in replicas {
        if !layout.capacity.stays_overfull(broker, directory) {
            return;
        }
        let partition = entry.partition;
        // Only the other replicas must be in sync: a replica on a completely full disk has left the
        // ISR.
        let is_movable = !partition.pinned
            && partition.moving.is_none()
            && entry.staying(Some(broker)).all(|other| partition.isr.contains(&other))
            && !layout.is_touched(entry);
        if !is_movable {
            continue;
        }
        let keeps_racks = |layout: &Layout<'_>, target| layout.keeps_racks(entry, broker, target);
        match layout.start_move(entry, Some(broker), MoveReason::Disk, keeps_racks) {
            Ok(()) => is_in_progress = true,
            Err(Setback::Busy) => return layout.note(entry, MoveReason::Disk, Setback::Busy),
            Err(Setback::Blocked(_)) => {}
        }
    }
    if !is_in_progress {
        layout.decisions.obstacles.add(MoveReason::Disk, Hindrance::FullDisk(broker), None);
    }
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
    let hindrance = match evened {
        Evened::Busy => {
            layout.decisions.queued += layout.replicas.excess(sharers).max(1);
            return;
        }
        Evened::NoRoom => Hindrance::NoRoom,
        Evened::Done if skew > 1 && is_final => Hindrance::ReplicaSkew(skew),
        Evened::Done => return,
    };
    layout.decisions.obstacles.add(MoveReason::Balance, hindrance, None);
}

/// Moves replicas from the fullest broker to the emptiest, the smallest first.
fn even_out(layout: &mut Layout<'_>, scope: Scope) -> Evened {
    let roster = layout.roster;
    if scope.tally(layout).skew(&roster.sharers) < 2 {
        return Evened::Done;
    }
    if is_emptiest_busy(layout, scope) {
        return Evened::Busy;
    }
    let mut candidates = candidates(layout, scope);
    let mut evened = Evened::Done;
    // The count of a broker that has to wait. An emptier broker must not give up replicas in its
    // place.
    let mut count_min = 0;
    loop {
        let load =
            |broker: &BrokerId| (scope.tally(layout).of(*broker), layout.replicas.of(*broker));
        let Some(source) = candidates.keys().copied().max_by_key(load) else { return evened };
        let tally = scope.tally(layout);
        let count = tally.of(source);
        if count < count_min || !roster.receivers.iter().any(|it| tally.is_uneven(source, *it)) {
            return evened;
        }
        let Some(entry) = candidates.get_mut(&source).and_then(Vec::pop) else {
            candidates.remove(&source);
            continue;
        };
        if layout.is_touched(entry) {
            continue;
        }
        let improves = |layout: &Layout<'_>, target| {
            scope.tally(layout).is_uneven(source, target)
                && worsens_nothing(layout, entry, source, target)
        };
        match layout.start_move(entry, Some(source), MoveReason::Balance, improves) {
            Err(Setback::Busy) if is_emptiest_busy(layout, scope) => return Evened::Busy,
            Err(Setback::Busy) => {
                evened = Evened::Busy;
                count_min = count;
            }
            Err(Setback::Blocked(Hindrance::NoRoom)) => evened = evened.max(Evened::NoRoom),
            Ok(()) | Err(Setback::Blocked(_)) => {}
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

/// The replicas of each broker that some other broker should take, the smallest last.
fn candidates<'a>(layout: &Layout<'a>, scope: Scope) -> BTreeMap<BrokerId, Vec<Entry<'a>>> {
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
    let mut candidates: BTreeMap<BrokerId, Vec<Entry<'a>>> = BTreeMap::new();
    for entry in entries.filter(|entry| layout.is_adjustable(*entry)) {
        for source in entry.partition.brokers() {
            let is_open = |target: &BrokerId| {
                entry.partition.replica(*target).is_none()
                    && worsens_nothing(layout, entry, source, *target)
            };
            if targets.get(&source).is_some_and(|targets| targets.iter().any(is_open)) {
                candidates.entry(source).or_default().push(entry);
            }
        }
    }
    for entries in candidates.values_mut() {
        entries.sort_by_cached_key(|entry| {
            Reverse(layout.measurements.size(entry.at(), entry.partition))
        });
    }
    candidates
}

/// Whether the move leaves the partition in as many racks, and its topic at least as even.
fn worsens_nothing(
    layout: &Layout<'_>,
    entry: Entry<'_>,
    source: BrokerId,
    target: BrokerId,
) -> bool {
    let in_topic = &layout.topics[entry.position].replicas;
    in_topic.of(source) > in_topic.of(target) && layout.keeps_racks(entry, source, target)
}

impl Scope {
    fn tally<'l>(self, layout: &'l Layout<'_>) -> &'l Tally {
        match self {
            Self::Topic(position) => &layout.topics[position].replicas,
            Self::Cluster => &layout.replicas,
        }
    }
}
