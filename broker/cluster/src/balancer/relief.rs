//! The balancer's rule 5: moves replicas off each disk above 85 % to other brokers.
//!
//! A broker moves replicas between its own disks by itself, which needs no network. So a disk is
//! first left to its broker, if a replica fits on another disk there.
//!
//! With `balance=heal`, only a disk that holds up writes is relieved.

use std::time::Duration;

use thalweg_protocol::BrokerId;

use super::blockers::{FullDiskCause, MoveBlocker};
use super::candidates::Candidates;
use super::layout::{Layout, LayoutPartition, MoveStartError};
use crate::controller::MoveAction;
use crate::metadata::cluster_settings::Balance;
use crate::metadata::image::Image;
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

/// An overfull disk, and its listed replicas with their bytes.
struct OverfullDisk<'a> {
    broker: BrokerId,
    usage: DiskUsage,
    replicas: Vec<(LayoutPartition<'a>, u64)>,
}

/// After a move has ended, its source needs `settle` to delete the files.
pub(super) fn relieve_disks(layout: &mut Layout<'_>, settle: Duration) {
    let disks = overfull_disks(layout);
    let has_rivals = disks.len() > 1;
    for disk in disks {
        disk.hasten_moves(layout);
        if !layout.measurements.shows_relief(disk.broker, settle) {
            layout.decisions.queued += 1;
        } else if !disk.is_left_to_broker(layout) {
            disk.relieve(layout, has_rivals);
        }
    }
}

fn overfull_disks<'a>(layout: &Layout<'a>) -> Vec<OverfullDisk<'a>> {
    let mut disks = Vec::new();
    for broker in layout.roster.sharers.iter().copied() {
        let Some(report) = layout.measurements.of(broker) else { continue };
        for usage in report.disks.iter().copied().filter(|it| is_due(layout.image, broker, it)) {
            let mut replicas = layout.listed_replicas(broker);
            replicas.retain(|(entry, _)| {
                let replica = entry.partition.replica(broker);
                replica
                    .is_some_and(|it| layout.measurements.located(it).directory == usage.directory)
            });
            disks.push(OverfullDisk { broker, usage, replicas });
        }
    }
    disks
}

fn is_due(image: &Image, broker: BrokerId, disk: &DiskUsage) -> bool {
    let mut floods = image.space_stops(broker).iter().filter(|it| it.flooding_topic().is_some());
    let holds_up_writes = disk.is_nearly_full() || floods.any(|it| it.directory == disk.directory);
    disk.is_overfull() && (holds_up_writes || image.settings().balance() == Balance::On)
}

impl OverfullDisk<'_> {
    /// Gives the reason `Disk` to the moves that were only evening out when they began to leave
    /// this disk. Their targets then copy at full speed.
    fn hasten_moves(&self, layout: &mut Layout<'_>) {
        for (entry, _) in &self.replicas {
            let Some(moving) = &entry.partition.moving else { continue };
            if moving.reason == MoveReason::Balance
                && !moving.is_cancelled()
                && entry.partition.is_leaving(self.broker)
                && !layout.is_touched(*entry)
            {
                let to = moving.to.clone();
                let reason = MoveReason::Disk;
                layout.order(*entry, MoveAction::Start { to, reason, keeps_factor: false });
            }
        }
    }

    fn is_left_to_broker(&self, layout: &Layout<'_>) -> bool {
        let smallest = self.replicas.iter().map(|(_, bytes)| *bytes).min();
        let fits = |bytes| layout.capacity.fits(self.broker, bytes, DiskUsage::FILLED_PERCENT);
        smallest.is_some_and(fits) && !layout.roster.is_overdue(self.broker, self.usage.directory)
    }

    /// Moves the largest replicas that fit elsewhere. If the disk `has_rivals`, it moves only about
    /// as much as it must: one new broker may have to relieve all of them.
    fn relieve(&self, layout: &mut Layout<'_>, has_rivals: bool) {
        let broker = self.broker;
        let mut candidates = Candidates::default();
        let mut is_in_progress = false;
        let mut awaits_move = false;
        for &(entry, bytes) in &self.replicas {
            if entry.partition.is_leaving(broker) {
                is_in_progress |= !entry.is_stuck(layout.image);
            } else if layout.is_touched(entry) || !self.may_leave(layout, entry) {
                awaits_move = true;
            } else {
                candidates.add(entry, bytes);
            }
        }
        let mut cause = None;
        loop {
            let Some(excess) = layout.capacity.excess(broker, self.usage.directory) else { return };
            let wanted = if has_rivals { excess } else { u64::MAX };
            let Some((entry, _)) = candidates.take_nearest(wanted) else { break };
            match self.start_move(layout, entry) {
                Ok(()) => is_in_progress = true,
                Err(None) => return layout.note(entry, MoveReason::Disk, MoveStartError::Busy),
                Err(found) => cause = cause.max(found),
            }
        }
        let cause = cause.or((!awaits_move).then_some(FullDiskCause::NoRoom));
        if let Some(cause) = cause.filter(|_| !is_in_progress) {
            let blocker = MoveBlocker::FullDisk(broker, cause);
            layout.decisions.blockers.add(MoveReason::Disk, blocker, None);
        }
    }

    /// Whether no other move of the partition is in the way. The other replicas need not be in
    /// sync, because their disks may be full, too. If that keeps one of the balancer's moves from
    /// ending, this replica joins the move.
    fn may_leave(&self, layout: &Layout<'_>, entry: LayoutPartition<'_>) -> bool {
        entry.partition.moving.as_ref().is_none_or(|moving| {
            !moving.reason.is_manual()
                && !entry.partition.is_added(self.broker)
                && entry.is_stuck(layout.image)
        })
    }

    /// Fails with the cause, or with `None` if the move only has to wait for other copies.
    fn start_move(
        &self,
        layout: &mut Layout<'_>,
        entry: LayoutPartition<'_>,
    ) -> Result<(), Option<FullDiskCause>> {
        let source = Some(self.broker);
        let reason = MoveReason::Disk;
        let keeps_racks =
            |layout: &Layout<'_>, target| layout.keeps_racks(entry, self.broker, target);
        let started = if entry.partition.pinned {
            layout.best_target(entry, source, reason, keeps_racks)
        } else {
            layout.start_move(entry, source, reason, keeps_racks)
        };
        let cause = match started {
            Ok(_) if entry.partition.pinned => FullDiskCause::Pinned,
            Ok(_) => return Ok(()),
            Err(MoveStartError::Busy) => return Err(None),
            Err(MoveStartError::Blocked(MoveBlocker::Limit)) => FullDiskCause::Limit,
            Err(_) if layout.best_target(entry, source, reason, |_, _| true).is_ok() => {
                FullDiskCause::Rack
            }
            Err(MoveStartError::Blocked(MoveBlocker::NoRoom)) => FullDiskCause::NoRoom,
            Err(MoveStartError::Blocked(MoveBlocker::NoBroker)) => FullDiskCause::NoBroker,
            Err(MoveStartError::Blocked(_)) => FullDiskCause::NoLeader,
        };
        Err(Some(cause))
    }
}
