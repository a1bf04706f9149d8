//! The reasons why a rule cannot act, and their wording for operators.

use std::collections::BTreeMap;

use thalweg_protocol::{BrokerId, TopicPartition};

use super::capacity::is_repair;
use super::report::{Obstacle, saturated};
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hindrance {
    NoLeader,
    /// The tiered partition gets no leader until the store is attached.
    AwaitsStore,
    /// The leader has not reported the size of the partition.
    NoSize,
    NoBroker,
    NoRoom,
    Outage,
    SwitchedOff,
    /// No replica of an overfull disk of this broker can move.
    FullDisk(BrokerId),
    /// No allowed move reduces this difference in the number of replicas.
    ReplicaSkew(usize),
    /// No allowed reordering reduces this difference in the number of leaders.
    LeaderSkew(usize),
}

/// The hindrances of one round, each with the number of partitions that it affects and the first of
/// them.
#[derive(Debug, Default)]
pub(super) struct Obstacles(BTreeMap<(MoveReason, Hindrance), (usize, Option<TopicPartition>)>);

impl Obstacles {
    pub(super) fn add(
        &mut self,
        reason: MoveReason,
        hindrance: Hindrance,
        partition: Option<TopicPartition>,
    ) {
        let (count, _) = self.0.entry((reason, hindrance)).or_insert((0, partition));
        *count += usize::from(partition.is_some());
    }

    /// Whether more free space could remove one of them.
    pub(super) fn depend_on_space(&self) -> bool {
        self.0
            .keys()
            .any(|(_, hindrance)| matches!(hindrance, Hindrance::NoRoom | Hindrance::FullDisk(_)))
    }

    pub(super) fn describe(&self) -> Vec<Obstacle> {
        let described = self.0.iter().map(|(&(reason, hindrance), &(count, example))| Obstacle {
            reason,
            is_urgent: (is_repair(reason) || reason == MoveReason::Disk)
                && hindrance != Hindrance::SwitchedOff,
            partitions: saturated(count),
            message: format!(
                "cannot {}: {}",
                task(reason, hindrance, count),
                cause(reason, hindrance)
            ),
            example,
        });
        described.collect()
    }
}

fn task(reason: MoveReason, hindrance: Hindrance, count: usize) -> String {
    let partitions =
        if count == 1 { "1 partition".to_owned() } else { format!("{count} partitions") };
    match (reason, hindrance) {
        (_, Hindrance::FullDisk(broker)) => {
            format!("relieve a disk of broker {broker} that is above {} %", DiskUsage::FULL_PERCENT)
        }
        (_, Hindrance::LeaderSkew(skew)) => format!("even out leaders, which differ by {skew}"),
        (_, Hindrance::ReplicaSkew(skew)) => format!("even out replicas, which differ by {skew}"),
        (MoveReason::Grow, _) => format!("add the missing replicas of {partitions}"),
        (MoveReason::Heal, _) => format!("replace the lost replicas of {partitions}"),
        (MoveReason::Drain, _) => format!("move {partitions} off a draining broker"),
        (MoveReason::Rack, _) => format!("spread {partitions} over more racks"),
        _ => "even out replicas".to_owned(),
    }
}

fn cause(reason: MoveReason, hindrance: Hindrance) -> String {
    let percent =
        if is_repair(reason) { DiskUsage::FULL_PERCENT } else { DiskUsage::FILLED_PERCENT };
    match hindrance {
        Hindrance::NoLeader => "there is no leader to copy from; start a broker that has a replica".to_owned(),
        Hindrance::AwaitsStore => "there is no leader until the store is attached; see `thalweg remote attach`".to_owned(),
        Hindrance::NoSize => "the leader has not reported its sizes; check that it reaches the controller".to_owned(),
        Hindrance::NoBroker => "no other broker runs and has a usable disk; start or add a broker".to_owned(),
        Hindrance::NoRoom => format!("the disks of the other brokers would exceed {percent} %; free space or add a broker"),
        Hindrance::Outage => "a third or more of the brokers are down; start them, or remove those that are gone for good with \
                              `thalweg cluster remove`"
            .to_owned(),
        Hindrance::SwitchedOff => "the balancer is off; run `thalweg cluster set balance=heal`".to_owned(),
        Hindrance::FullDisk(_) => format!(
            "no other broker can take one of its unpinned replicas and stay below {percent} %; free space or add a broker"
        ),
        Hindrance::ReplicaSkew(_) => "racks, pinned partitions or replicas that are out of sync allow no further move".to_owned(),
        Hindrance::LeaderSkew(_) => "the remaining partitions are pinned, out of sync, or have no replica on a broker that leads fewer".to_owned(),
    }
}
