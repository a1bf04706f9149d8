//! Starts, cancels and finishes the move of a partition's replicas.
//!
//! ```text
//!          replicas   from     to
//! before   1 2 3
//! start    1 2 3 4    1 2 3    4 2 3    4 copies the log, and joins the ISR like any other replica
//! cancel   1 2 3 4    1 2 3    1 2 3    a move like any other, back to the first list
//! finish   4 2 3                        one record, and a new leader epoch
//! ```
//!
//! Replication and elections know nothing of moves. Only the removal of a replica can lose records,
//! and [`check_finish`] decides about that.
//!
//! An operator's move pins its partition and changes the topic's factor only when it finishes, so a
//! cancellation has nothing to undo.

use std::fmt;

use thalweg_protocol::BrokerId;
use thalweg_safeguards::defects::{Defect, planted};

use super::election;
use super::partition_draft::PartitionDraft;
use super::topic_settings::DURABILITY;
use crate::metadata::image::{Image, Partition, Topic};
use crate::metadata::moves::{Move, MoveReason};

/// Why a move cannot finish yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveWait {
    NoLeader,
    /// A new replica is not in the ISR.
    Copying {
        broker: BrokerId,
    },
    /// The broker or the log directory of a new replica is offline, stopping or troubled.
    Unhealthy {
        broker: BrokerId,
    },
    /// Too few of the replicas that remain are in sync and healthy.
    TooFewInSync {
        has: usize,
        needed: usize,
    },
    /// The replicas that remain may have committed records only in memory.
    Unsynced,
}

impl fmt::Display for MoveWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader => f.write_str("the partition has no leader"),
            Self::Copying { broker } => write!(f, "broker {broker} is not in sync yet"),
            Self::Unhealthy { broker } => {
                write!(f, "broker {broker} is down, stopping, or has a problem with its disk")
            }
            Self::TooFewInSync { has, needed } => {
                write!(f, "only {has} of {needed} replicas that remain are in sync and healthy")
            }
            Self::Unsynced => {
                f.write_str("the replicas that remain have not synced their logs yet")
            }
        }
    }
}

/// Checks that the partition's move, if it has one, can finish:
///
/// 1. The partition has a leader, so the members of the ISR have all committed records.
/// 2. Each new replica is in the ISR and healthy.
/// 3. If a leaving replica may be elected, enough of the remaining replicas are in the ISR and
///    healthy: `min.insync.replicas`, and as many as are in sync without the move. In a `synced`
///    topic, the leader has also reported their syncs.
///
/// A troubled member of the ISR has all committed records, too. It counts unless a healthy member
/// would leave in its favour. Otherwise no replica could leave when all disks are full.
pub fn check_finish(image: &Image, topic: &Topic, partition: &Partition) -> Result<(), MoveWait> {
    let Some(Move { from, to, .. }) = &partition.moving else { return Ok(()) };
    if partition.leader == BrokerId::NONE {
        return Err(MoveWait::NoLeader);
    }
    let is_healthy = |broker| {
        partition.replica(broker).is_some_and(|replica| election::is_healthy(image, replica))
    };
    for broker in partition.adding() {
        if planted(Defect::FinishBeforeInSync) {
            break;
        }
        if !is_healthy(broker) {
            return Err(MoveWait::Unhealthy { broker });
        }
        if !partition.isr.contains(&broker) {
            return Err(MoveWait::Copying { broker });
        }
    }
    if planted(Defect::FinishBelowMinimum) {
        return Ok(());
    }
    let loses_healthy =
        partition.leaving().any(|one| partition.isr.contains(&one) && is_healthy(one));
    let is_running = |broker| {
        partition.replica(broker).is_some_and(|replica| election::is_running(image, replica))
    };
    let counts = |broker| if loses_healthy { is_healthy(broker) } else { is_running(broker) };
    let has = partition.isr.iter().filter(|one| to.contains(one) && counts(**one)).count();
    let without_move = partition.isr.iter().filter(|one| from.contains(one)).count();
    let needed = without_move.max(topic.insync_replicas_min()).min(to.len());
    if !partition.leaving().any(|broker| partition.is_listed(broker)) {
        return Ok(());
    }
    if has < needed {
        return Err(MoveWait::TooFewInSync { has, needed });
    }
    // A topic with several replicas stores its durability.
    if partition.awaits_sync && topic.configs.get(DURABILITY).is_some_and(|it| it == "synced") {
        return Err(MoveWait::Unsynced);
    }
    Ok(())
}

/// Starts a move, or gives the current move another target. Finishes it at once if no replica has
/// to be copied, and then returns it.
pub(super) fn start(
    image: &Image,
    topic: &Topic,
    to: Vec<BrokerId>,
    reason: MoveReason,
    draft: &mut PartitionDraft<'_>,
) -> Option<Move> {
    let partition = draft.entry();
    let from = match &partition.moving {
        Some(moving) => moving.from.clone(),
        None => partition.brokers().collect(),
    };
    if partition.moving.is_none() && to == from {
        return None;
    }
    // The target of an earlier request stops copying. Without a leader it stays: its log may be the
    // best that is left.
    let is_needed = |broker: &BrokerId| {
        from.contains(broker)
            || to.contains(broker)
            || partition.is_listed(*broker)
            || partition.leader == BrokerId::NONE
    };
    let new = to.iter().copied().filter(|broker| partition.replica(*broker).is_none());
    let brokers: Vec<BrokerId> = partition.brokers().filter(is_needed).chain(new).collect();
    draft.set_brokers(&brokers);
    draft.set_move(Some(Move { from, to, reason }));
    finish(image, topic, draft)
}

/// Finishes the move if that is safe now, and returns it.
pub(super) fn finish(image: &Image, topic: &Topic, draft: &mut PartitionDraft<'_>) -> Option<Move> {
    let partition = draft.entry();
    let moving = partition.moving.clone()?;
    check_finish(image, topic, partition).ok()?;
    // As in Kafka, an operator who only reorders the replicas elects the leader in a second step.
    let is_reordering =
        moving.reason.is_manual() && partition.adding().chain(partition.leaving()).count() == 0;
    draft.set_brokers(&moving.to);
    draft.set_move(None);
    if moving.pins() {
        draft.set_pinned(true);
    }
    election::elect(image, draft);
    if moving.to.first() != moving.from.first() && !is_reordering {
        election::improve(image, draft);
    }
    Some(moving)
}
