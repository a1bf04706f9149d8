//! The reasons why a rule cannot act, and their wording for operators.

use std::collections::BTreeMap;

use thalweg_protocol::{BrokerId, TopicPartition};

use super::capacity::{is_repair, is_urgent};
use super::fullness::FullnessMarks;
use super::report::{BlockedMove, saturated};
use crate::metadata::image::Image;
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

const NEAR_LIMIT: &str = "on the brokers with room, the topics would come near their `space_limit`; \
                          raise it with `thalweg cluster set`";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MoveBlocker {
    NoLeader,
    /// The tiered partition gets no leader until the store is attached.
    AwaitsStore,
    /// The leader has not reported the size of the partition.
    NoSize,
    NoBroker,
    NoRoom,
    /// The brokers with room would come near a limit of bytes.
    Limit,
    Outage,
    SwitchedOff,
    /// No replica of an overfull disk of this broker can move.
    FullDisk(BrokerId, FullDiskCause),
    /// No replica of this broker, which is above the high mark, can move.
    Heavy(BrokerId),
    Pinned,
    /// No allowed move reduces this difference in the number of replicas.
    ReplicaSkew(usize),
    /// No allowed reordering reduces this difference in the number of leaders.
    LeaderSkew(usize),
}

/// Why a replica cannot leave an overfull disk. A later cause is nearer to a move, so the last one
/// among all replicas of the disk is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FullDiskCause {
    NoLeader,
    NoBroker,
    NoRoom,
    /// Only brokers in racks that have the partition already have room.
    Rack,
    Limit,
    /// A broker has room, but the partition is pinned.
    Pinned,
}

/// The blockers of one round, each with the number of partitions that it affects and the first of
/// them.
#[derive(Debug, Default)]
pub(super) struct MoveBlockers(
    BTreeMap<(MoveReason, MoveBlocker), (usize, Option<TopicPartition>)>,
);

impl MoveBlockers {
    pub(super) fn add(
        &mut self,
        reason: MoveReason,
        blocker: MoveBlocker,
        partition: Option<TopicPartition>,
    ) {
        let (count, _) = self.0.entry((reason, blocker)).or_insert((0, partition));
        *count += usize::from(partition.is_some());
    }

    /// Whether more free space could remove one of them.
    pub(super) fn depend_on_space(&self) -> bool {
        self.0.keys().any(|(_, blocker)| {
            matches!(blocker, MoveBlocker::NoRoom | MoveBlocker::Limit | MoveBlocker::FullDisk(..))
        })
    }

    pub(super) fn describe(&self, image: &Image, marks: FullnessMarks) -> Vec<BlockedMove> {
        let described = self.0.iter().map(|(&(reason, blocker), &(count, example))| BlockedMove {
            reason,
            is_urgent: is_urgent(reason) && blocker != MoveBlocker::SwitchedOff,
            partitions: saturated(count),
            message: format!(
                "cannot {}: {}",
                task(reason, blocker, count),
                cause(image, marks, reason, blocker)
            ),
            example,
        });
        described.collect()
    }
}

fn task(reason: MoveReason, blocker: MoveBlocker, count: usize) -> String {
    let partitions =
        if count == 1 { "1 partition".to_owned() } else { format!("{count} partitions") };
    match (reason, blocker) {
        (_, MoveBlocker::FullDisk(broker, _)) => {
            format!("relieve a disk of broker {broker} that is above {} %", DiskUsage::FULL_PERCENT)
        }
        (_, MoveBlocker::Heavy(broker)) => {
            format!("even out the bytes of broker {broker}, which is much fuller than the others")
        }
        (_, MoveBlocker::LeaderSkew(skew)) => format!("even out leaders, which differ by {skew}"),
        (_, MoveBlocker::ReplicaSkew(skew)) => format!("even out replicas, which differ by {skew}"),
        (MoveReason::Grow, _) => format!("add the missing replicas of {partitions}"),
        (MoveReason::Heal, _) => format!("replace the lost replicas of {partitions}"),
        (MoveReason::Drain, _) => format!("move {partitions} off a draining broker"),
        (MoveReason::Rack, _) => format!("spread {partitions} over more racks"),
        _ => "even out replicas".to_owned(),
    }
}

fn cause(image: &Image, marks: FullnessMarks, reason: MoveReason, blocker: MoveBlocker) -> String {
    let percent =
        if is_repair(reason) { DiskUsage::FULL_PERCENT } else { DiskUsage::FILLED_PERCENT };
    let low = marks.low.unwrap_or(percent);
    match blocker {
        MoveBlocker::NoLeader => "there is no leader to copy from; start a broker that has a replica".to_owned(),
        MoveBlocker::AwaitsStore => "there is no leader until the store is attached; see `thalweg remote attach`".to_owned(),
        MoveBlocker::NoSize => "the leader has not reported its sizes; check that it reaches the controller".to_owned(),
        MoveBlocker::NoBroker => "no other broker runs and has a usable disk; start or add a broker".to_owned(),
        MoveBlocker::NoRoom if reason == MoveReason::Rack => format!(
            "the disks of the brokers in the racks that lack a replica would exceed {percent} %; free space or add a broker there"
        ),
        MoveBlocker::NoRoom if reason == MoveReason::Balance && low < percent => format!(
            "the brokers with fewer replicas would be more than {low} % full, and so fuller than the others; this needs no action"
        ),
        MoveBlocker::NoRoom => format!("the disks of the other brokers would exceed {percent} %; free space or add a broker"),
        MoveBlocker::Limit => format!("{NEAR_LIMIT}, or add a broker"),
        MoveBlocker::Outage => "a third or more of the brokers are down; start them, or remove those that are gone for good with \
                              `thalweg cluster remove`"
            .to_owned(),
        MoveBlocker::SwitchedOff => "the balancer is off; run `thalweg cluster set balance=heal`".to_owned(),
        MoveBlocker::FullDisk(broker, cause) => cause_of_full_disk(image, broker, cause),
        MoveBlocker::Heavy(_) => format!(
            "no broker that the racks allow can take one of its unpinned replicas and stay below {low} %; add partitions to large topics, or add a broker"
        ),
        MoveBlocker::Pinned => "they are pinned; run `thalweg cluster move TOPIC:PARTITION --unpin`".to_owned(),
        MoveBlocker::ReplicaSkew(_) => "racks, limits of bytes, pinned partitions or replicas that are out of sync allow no further move".to_owned(),
        MoveBlocker::LeaderSkew(_) => "the remaining partitions are pinned, out of sync, or have no replica on a broker that leads fewer".to_owned(),
    }
}

fn cause_of_full_disk(image: &Image, broker: BrokerId, cause: FullDiskCause) -> String {
    let racks = image.racks();
    let rack = racks.of(broker).filter(|_| racks.losable().next().is_some());
    let in_rack = rack.map_or_default(|rack| format!(" in rack {}", rack.escape_debug()));
    let remedy = format!("free space, add a disk, or add a broker{in_rack}");
    let percent = DiskUsage::FILLED_PERCENT;
    match cause {
        FullDiskCause::NoLeader => "its partitions have no leader to copy from, or one that has not reported their sizes; start the brokers that are down".to_owned(),
        FullDiskCause::NoBroker => format!("every other broker that could take its replicas has them already; {remedy}"),
        FullDiskCause::NoRoom => format!("no other broker can take one of its unpinned replicas and stay below {percent} %; {remedy}"),
        FullDiskCause::Rack => format!("only brokers in other racks have room, and those racks have replicas of its partitions already; {remedy}"),
        FullDiskCause::Limit => format!("{NEAR_LIMIT}, {remedy}"),
        FullDiskCause::Pinned => "the replicas that would fit on another broker are pinned; run `thalweg cluster move TOPIC --unpin`".to_owned(),
    }
}
