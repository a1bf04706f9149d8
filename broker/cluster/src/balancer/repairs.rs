//! The balancer's rules 1 to 3: adds missing replicas, and replaces those that are lost or on a
//! draining broker.
//!
//! A repair is a move to another broker. If no broker can take a lost replica, it is *rebuilt*:
//! copied again onto another disk of its own broker.

use std::collections::BTreeMap;

use thalweg_protocol::{BrokerId, DirectoryId, TopicPartition};

use super::blockers::MoveBlocker;
use super::layout::{Layout, LayoutPartition, MoveStartError};
use super::oversight::is_allowed;
use crate::controller::{Rules, is_healthy};
use crate::metadata::image::{PartitionEpoch, Replica};
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

/// The replicas that each broker has to copy again.
pub(super) type Rebuilds = BTreeMap<BrokerId, Vec<(TopicPartition, PartitionEpoch)>>;

/// A replica that a partition needs.
struct Need<'a> {
    entry: LayoutPartition<'a>,
    reason: MoveReason,
    /// The broker whose replica it replaces.
    source: Option<BrokerId>,
}

/// Starts one repair for each partition that needs one, first for those with the fewest in-sync
/// replicas. A drain begins with its large replicas, so that the small ones can even out the
/// counts.
pub(super) fn repair(layout: &mut Layout<'_>, rules: &Rules) -> Rebuilds {
    let mut needs = needs(layout, rules);
    needs.sort_by_cached_key(|need| {
        let goes_first =
            need.reason == MoveReason::Drain && layout.is_large(layout.size(need.entry));
        (need.entry.partition.isr.len(), !goes_first)
    });
    let mut rebuilds = Rebuilds::new();
    let has_outage = layout.roster.has_outage(&layout.replicas);
    for Need { entry, reason, source } in needs {
        let started = if !is_allowed(layout.image, reason) {
            Err(MoveStartError::Blocked(MoveBlocker::SwitchedOff))
        } else if reason == MoveReason::Heal && has_outage {
            Err(MoveStartError::Blocked(MoveBlocker::Outage))
        } else if layout.is_touched(entry) || is_occupied(layout, entry, reason) {
            Err(MoveStartError::Busy)
        } else {
            layout.start_move(entry, source, reason, |_, _| true)
        };
        let Err(error) = started else { continue };
        let lacks_target =
            matches!(error, MoveStartError::Blocked(MoveBlocker::NoBroker | MoveBlocker::NoRoom));
        let in_place = source.filter(|_| reason == MoveReason::Heal && lacks_target);
        if let Some(broker) = in_place.filter(|broker| reserve_rebuild(layout, entry, *broker)) {
            rebuilds
                .entry(broker)
                .or_default()
                .push((entry.topic_partition(), entry.partition.partition_epoch));
        } else {
            layout.note(entry, reason, error);
        }
    }
    rebuilds
}

fn needs<'a>(layout: &Layout<'a>, rules: &Rules) -> Vec<Need<'a>> {
    let image = layout.image;
    let roster = layout.roster;
    let may_grow = is_allowed(image, MoveReason::Grow);
    let mut needs = Vec::new();
    for (position, planned) in layout.topics.iter().enumerate() {
        let factor = if may_grow { rules.wanted_factor(image, planned.topic) } else { 0 };
        for entry in layout.entries_of(position) {
            let partition = entry.partition;
            if partition.moving.as_ref().is_some_and(|moving| moving.reason.is_manual()) {
                continue;
            }
            let mut need = |reason, source| needs.push(Need { entry, reason, source });
            if partition.target().count() < factor {
                need(MoveReason::Grow, None);
            }
            let staying = || {
                partition.replicas.iter().filter(|replica| !partition.is_leaving(replica.broker))
            };
            // A lost replica on a draining broker moves as part of the drain, which goes on even
            // with `balance=off` and in an outage.
            let is_draining = |replica: &&Replica| image.is_draining(replica.broker);
            if let Some(lost) =
                staying().find(|replica| roster.is_lost(replica) && !is_draining(replica))
            {
                need(MoveReason::Heal, Some(lost.broker));
            }
            if let Some(draining) = staying().find(is_draining) {
                need(MoveReason::Drain, Some(draining.broker));
            }
        }
    }
    needs
}

/// Whether the repair has to wait for the partition's move, or for other copies from its leader.
fn is_occupied(layout: &Layout<'_>, entry: LayoutPartition<'_>, reason: MoveReason) -> bool {
    let partition = entry.partition;
    !layout.capacity.can_send(partition.leader, reason)
        || partition.moving.is_some()
            && partition.leader != BrokerId::NONE
            && !entry.is_stuck(layout.image)
}

/// Reserves space for copying a replica again onto another disk of its broker. Returns `false` if
/// that is impossible, or if too few other replicas are in sync to give up the old one.
fn reserve_rebuild(layout: &mut Layout<'_>, entry: LayoutPartition<'_>, broker: BrokerId) -> bool {
    let image = layout.image;
    let partition = entry.partition;
    let is_copy =
        |replica: &&Replica| partition.isr.contains(&replica.broker) && is_healthy(image, replica);
    let copies = partition.replicas.iter().filter(is_copy).count();
    let bytes = layout.size(entry);
    let is_possible = copies >= entry.topic.insync_replicas_min().max(1)
        && partition.moving.is_none()
        && layout.roster.receivers.contains(&broker)
        && layout.capacity.fits(broker, bytes, DiskUsage::FULL_PERCENT);
    if is_possible {
        let replica = Replica { broker, directory: DirectoryId::NONE };
        layout.capacity.reserve(&replica, entry.topic, bytes);
        layout.touch(entry);
    }
    is_possible
}
