//! Chooses the next replica to move between the disks of one broker. Pure: it keeps only two facts
//! about each disk, and reads no clock.
//!
//! | rule | source | target stays at or below |
//! |---|---|---|
//! | 1 | a read-only disk | 75 %, or else 85 %, or else 95 % |
//! | 2 | the replica of an order | 85 %; 95 % from a read-only disk, or within a file system |
//! | 3 | a draining disk | 85 % |
//! | 4 | a disk that has passed 85 %, until it is back at 75 % | 75 % |
//! | 5 | a disk that has been above the high mark for ten minutes | ten points below that mark |
//!
//! The *high mark* lies 15 points above the mean of the disks, between 50 % and 85 %. Rules 1, 4
//! and 5 take the smallest replica that is enough, or else the largest that fits. They never move
//! within one file system, which would free nothing. Rules 4 and 5 bring no topic near a limit of
//! bytes, and the other rules prefer a target that keeps the limits.
//!
//! Invariant: each move of those rules leaves its target emptier than its source was, so they end.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_cluster::DiskUsage;
use thalweg_protocol::{DirectoryId, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;

/// A read-only disk stops all its writes, so even a nearly full target is better.
const LAST_RESORT_PERCENT: u8 = 95;

/// Writes resume when a read-only disk is back at about this share. So a small move comes first.
const WRITABLE_PERCENT: u8 = 97;

const HIGH_ABOVE_MEAN: u8 = 15;
const HIGH_PERCENT_MIN: u8 = 50;
const LOW_BELOW_HIGH: u8 = 10;

/// Rule 5 moves no replica that is this many times smaller than the mean replica of its disk.
/// Beside one huge partition, it would otherwise move all idle partitions for nothing.
const NEGLIGIBLE_FACTOR: u64 = 10;

/// Retention makes the size of a log rise and fall.
const EVEN_OUT_AFTER: Duration = Duration::from_mins(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskMoveReason {
    Order,
    Drain,
    /// The disk is too full.
    Relief,
    Evening,
}

impl DiskMoveReason {
    /// The name for users, which moves between brokers have, too.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Order => "order",
            Self::Drain => "drain",
            Self::Relief => "disk",
            Self::Evening => "balance",
        }
    }
}

/// The moves that happen without an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Automatic {
    Nothing,
    Relief,
    ReliefAndEvening,
}

impl Automatic {
    /// Whether a move for this reason may begin or go on.
    pub(super) fn allows(self, reason: DiskMoveReason) -> bool {
        match reason {
            DiskMoveReason::Order | DiskMoveReason::Drain => true,
            DiskMoveReason::Relief => self != Self::Nothing,
            DiskMoveReason::Evening => self == Self::ReliefAndEvening,
        }
    }
}

/// A log directory that works.
#[derive(Clone, Debug)]
pub(super) struct LocalDisk {
    pub(super) usage: DiskUsage,
    /// Equal for the directories that share their `usage`.
    pub(super) file_system: DirectoryId,
    pub(super) is_read_only: bool,
    pub(super) is_draining: bool,
    /// For each topic with a limit of bytes, its [room](thalweg_cluster::LimitRoom) on this disk.
    pub(super) limit_room: BTreeMap<TopicId, u64>,
    /// The replicas that can move now.
    pub(super) replicas: Vec<LocalReplica>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct LocalReplica {
    pub(super) partition: TopicPartition,
    pub(super) bytes: u64,
    /// Whether it stays where it is while the disks are only uneven.
    pub(super) is_pinned: bool,
    /// Whether its writes go on on a read-only disk.
    pub(super) is_internal: bool,
    /// The disk to which an operator has ordered it.
    pub(super) ordered: Option<DirectoryId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DiskMove {
    pub(super) partition: TopicPartition,
    pub(super) from: DirectoryId,
    pub(super) to: DirectoryId,
    pub(super) reason: DiskMoveReason,
}

#[derive(Debug, Default)]
pub(super) struct DiskBalancer {
    /// The disks that have passed 85 %, and are not back at 75 %.
    overfull: BTreeSet<DirectoryId>,
    /// The disks above the high mark.
    high_since: BTreeMap<DirectoryId, Monotonic>,
}

impl DiskBalancer {
    /// The most urgent move; `None` if no move would help.
    pub(super) fn next_move(
        &mut self,
        disks: &[LocalDisk],
        automatic: Automatic,
        now: Monotonic,
    ) -> Option<DiskMove> {
        let high = high_mark(disks);
        self.observe(disks, high, now);
        let relieves = automatic.allows(DiskMoveReason::Relief);
        let evens_out = automatic.allows(DiskMoveReason::Evening);
        let is_overfull = |disk: &&LocalDisk| self.overfull.contains(&disk.usage.directory);
        let is_high = |disk: &&LocalDisk| {
            let since = self.high_since.get(&disk.usage.directory);
            since.is_some_and(|since| now.since(*since) >= EVEN_OUT_AFTER)
        };
        let filled = DiskUsage::FILLED_PERCENT;
        let relieve = |disk| shed(disks, disk, filled, filled, DiskMoveReason::Relief);
        let even_out =
            |disk| shed(disks, disk, high, high - LOW_BELOW_HIGH, DiskMoveReason::Evening);
        let mut read_only = disks.iter().filter(|disk| relieves && disk.is_read_only);
        read_only
            .find_map(|disk| free_read_only(disks, disk))
            .or_else(|| disks.iter().find_map(|disk| follow_order(disks, disk)))
            .or_else(|| disks.iter().filter(|it| it.is_draining).find_map(|it| drain(disks, it)))
            .or_else(|| disks.iter().filter(|it| relieves && is_overfull(it)).find_map(relieve))
            .or_else(|| disks.iter().filter(|it| evens_out && is_high(it)).find_map(even_out))
    }

    fn observe(&mut self, disks: &[LocalDisk], high: u8, now: Monotonic) {
        for LocalDisk { usage, .. } in disks {
            if usage.is_overfull() {
                self.overfull.insert(usage.directory);
            } else if !usage.is_exceeded_by(usage.log_bytes, DiskUsage::FILLED_PERCENT) {
                self.overfull.remove(&usage.directory);
            }
            if usage.is_exceeded_by(usage.log_bytes, high) {
                self.high_since.entry(usage.directory).or_insert(now);
            } else {
                self.high_since.remove(&usage.directory);
            }
        }
    }
}

impl LocalDisk {
    /// The bytes that it can take without passing `percent`; `None` if it takes no replica.
    pub(super) fn room_below(&self, percent: u8) -> Option<u64> {
        (!self.is_read_only && !self.is_draining).then(|| self.usage.room_below(percent))
    }

    fn keeps_limits(&self, replica: &LocalReplica) -> bool {
        self.limit_room.get(&replica.partition.topic).is_none_or(|room| replica.bytes < *room)
    }

    fn shares_file_system(&self, other: &Self) -> bool {
        self.file_system == other.file_system
    }
}

/// Sums up a figure of the directories, once for each file system.
pub(super) fn sum_once(disks: &[LocalDisk], figure: impl Fn(&LocalDisk) -> Option<u64>) -> u128 {
    let figures = disks.iter().filter_map(|disk| Some((disk.file_system, figure(disk)?)));
    figures.collect::<BTreeMap<_, _>>().into_values().map(u128::from).sum()
}

/// The share up to which an order fills its target. It is higher if the move ends the outage of a
/// read-only disk, or frees the same space again.
pub(super) const fn order_percent(is_source_read_only: bool, shares_file_system: bool) -> u8 {
    if is_source_read_only || shares_file_system {
        LAST_RESORT_PERCENT
    } else {
        DiskUsage::FULL_PERCENT
    }
}

fn high_mark(disks: &[LocalDisk]) -> u8 {
    let logs = sum_once(disks, |disk| Some(disk.usage.log_bytes));
    let capacity = sum_once(disks, |disk| (!disk.is_draining).then(|| disk.usage.capacity()));
    let mean = u8::try_from(logs * 100 / capacity.max(1)).unwrap_or(u8::MAX);
    mean.saturating_add(HIGH_ABOVE_MEAN).clamp(HIGH_PERCENT_MIN, DiskUsage::FULL_PERCENT)
}

/// Rule 1. If no replica with records fits anywhere, the empty replicas of users leave for a disk
/// with room, so that they take writes again.
fn free_read_only(disks: &[LocalDisk], source: &LocalDisk) -> Option<DiskMove> {
    let reason = DiskMoveReason::Relief;
    let limits = [DiskUsage::FILLED_PERCENT, DiskUsage::FULL_PERCENT, LAST_RESORT_PERCENT];
    let freeing =
        limits.into_iter().find_map(|limit| shed(disks, source, WRITABLE_PERCENT, limit, reason));
    freeing.or_else(|| {
        let empty = source.replicas.iter().find(|it| it.bytes == 0 && !it.is_internal)?;
        let has_room = |disk: &&LocalDisk| disk.room_below(LAST_RESORT_PERCENT) > Some(0);
        let targets = targets(disks, source, reason).filter(has_room);
        best_move(targets, source, empty, LAST_RESORT_PERCENT, reason)
    })
}

/// Rule 2.
fn follow_order(disks: &[LocalDisk], source: &LocalDisk) -> Option<DiskMove> {
    let reason = DiskMoveReason::Order;
    source.replicas.iter().find_map(|replica| {
        let ordered = replica.ordered?;
        let target = targets(disks, source, reason).find(|it| it.usage.directory == ordered)?;
        let limit = order_percent(source.is_read_only, target.shares_file_system(source));
        best_move(std::iter::once(target), source, replica, limit, reason)
    })
}

/// Rule 3. The largest replica goes first, while the other disks have the most room.
fn drain(disks: &[LocalDisk], source: &LocalDisk) -> Option<DiskMove> {
    let reason = DiskMoveReason::Drain;
    let limit = DiskUsage::FULL_PERCENT;
    let room = targets(disks, source, reason).filter_map(|disk| disk.room_below(limit)).max()?;
    let fitting = source.replicas.iter().filter(|replica| replica.bytes <= room);
    let largest = fitting.max_by_key(|replica| replica.bytes)?;
    best_move(targets(disks, source, reason), source, largest, limit, reason)
}

/// A move that brings `source` towards the share `goal`, and fills its target up to `limit`.
fn shed(
    disks: &[LocalDisk],
    source: &LocalDisk,
    goal: u8,
    limit: u8,
    reason: DiskMoveReason,
) -> Option<DiskMove> {
    let excess = source.usage.log_bytes.saturating_sub(source.usage.share(goal));
    let has_target = |replica: &LocalReplica| {
        targets(disks, source, reason).any(|disk| {
            disk.room_below(limit) >= Some(replica.bytes)
                && (source.is_read_only || disk.keeps_limits(replica))
        })
    };
    let on_file_system = disks.iter().filter(|disk| disk.shares_file_system(source));
    let count: usize = on_file_system.map(|disk| disk.replicas.len()).sum();
    let mean_bytes = source.usage.log_bytes / count.max(1) as u64;
    let may_even_out = |replica: &LocalReplica| {
        !replica.is_pinned
            && replica.ordered.is_none()
            && replica.bytes >= mean_bytes / NEGLIGIBLE_FACTOR
    };
    let may_move = |replica: &&LocalReplica| {
        replica.bytes > 0
            && has_target(replica)
            && (reason != DiskMoveReason::Evening || may_even_out(replica))
    };
    let fitting = || source.replicas.iter().filter(may_move);
    let enough = fitting().filter(|replica| replica.bytes >= excess).min_by_key(|it| it.bytes);
    let replica = enough.or_else(|| fitting().max_by_key(|replica| replica.bytes))?;
    best_move(targets(disks, source, reason), source, replica, limit, reason)
}

fn targets<'a>(
    disks: &'a [LocalDisk],
    source: &'a LocalDisk,
    reason: DiskMoveReason,
) -> impl Iterator<Item = &'a LocalDisk> {
    let must_free_space = matches!(reason, DiskMoveReason::Relief | DiskMoveReason::Evening);
    disks.iter().filter(move |disk| {
        disk.usage.directory != source.usage.directory
            && !(must_free_space && disk.shares_file_system(source))
    })
}

/// The move to the target that keeps the limits, has the fewest replicas of the same topic, and
/// then the most room.
fn best_move<'a>(
    targets: impl Iterator<Item = &'a LocalDisk>,
    source: &LocalDisk,
    replica: &LocalReplica,
    limit: u8,
    reason: DiskMoveReason,
) -> Option<DiskMove> {
    let partition = replica.partition;
    let of_topic = |disk: &LocalDisk| {
        disk.replicas.iter().filter(|other| other.partition.topic == partition.topic).count()
    };
    let target = targets.filter(|disk| disk.room_below(limit) >= Some(replica.bytes)).min_by_key(
        |disk| (!disk.keeps_limits(replica), of_topic(disk), Reverse(disk.room_below(limit))),
    )?;
    Some(DiskMove { partition, from: source.usage.directory, to: target.usage.directory, reason })
}

#[cfg(test)]
mod tests;
