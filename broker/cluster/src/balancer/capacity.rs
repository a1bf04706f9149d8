//! The space and the bandwidth that each broker has left for moves, counting the moves under way as
//! complete.
//!
//! A copy takes *bandwidth slots* by its size, at its leader and at its target, and a further copy
//! may start while both have a slot left.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_protocol::{BrokerId, DirectoryId};

use super::measurements::Measurements;
use crate::metadata::image::{Image, Replica};
use crate::metadata::moves::MoveReason;
use crate::usage::DiskUsage;

/// The slots for copies into a broker, and again for copies out of it: enough for two large copies
/// or 32 small ones, which spend most of their time waiting for changes of the metadata.
const SLOTS: u64 = 32;

/// The slots that a large copy takes.
const SLOTS_PER_COPY_MAX: u64 = SLOTS / 2;

const BYTES_PER_SLOT: u64 = 4 << 20;

#[derive(Debug)]
pub(super) struct Capacity {
    disks: BTreeMap<BrokerId, Vec<Disk>>,
    incoming: BTreeMap<BrokerId, Slots>,
    outgoing: BTreeMap<BrokerId, Slots>,
}

#[derive(Debug)]
struct Disk {
    usage: DiskUsage,
    is_usable: bool,
    incoming_bytes: u64,
    leaving_bytes: u64,
}

/// The taken slots. A repair counts only other repairs, so it never waits for a move that is less
/// urgent.
#[derive(Clone, Copy, Debug, Default)]
struct Slots {
    all: u64,
    repairs: u64,
}

/// Whether a move with this reason gives a partition a replica that it lacks, or is about to lose.
pub(super) const fn is_repair(reason: MoveReason) -> bool {
    matches!(reason, MoveReason::Grow | MoveReason::Heal | MoveReason::Drain)
}

impl Capacity {
    /// The capacity without any move.
    pub(super) fn new(image: &Image, measurements: &Measurements) -> Self {
        let mut disks = BTreeMap::new();
        for broker in image.brokers() {
            let reported = measurements.of(broker.id).into_iter().flat_map(|it| &it.disks);
            let disk = |usage: &DiskUsage| Disk {
                usage: *usage,
                is_usable: broker.is_usable(usage.directory),
                incoming_bytes: 0,
                leaving_bytes: 0,
            };
            let mut own: Vec<Disk> = reported.map(disk).collect();
            // The broker puts a copy into the usable directory with the most free space.
            own.sort_by_key(|disk| (!disk.is_usable, Reverse(disk.usage.free_bytes)));
            disks.insert(broker.id, own);
        }
        Self { disks, incoming: BTreeMap::new(), outgoing: BTreeMap::new() }
    }

    /// Whether the disk that would get a new replica of this size stays within the limit for this
    /// reason.
    pub(super) fn has_room(&self, broker: BrokerId, bytes: u64, reason: MoveReason) -> bool {
        let percent =
            if is_repair(reason) { DiskUsage::FULL_PERCENT } else { DiskUsage::FILLED_PERCENT };
        self.disks.get(&broker).and_then(|disks| disks.first()).is_some_and(|disk| {
            let planned = disk.usage.log_bytes.saturating_add(disk.incoming_bytes);
            disk.is_usable && !disk.usage.is_exceeded_by(planned.saturating_add(bytes), percent)
        })
    }

    /// Whether the disk is too full even without the replicas that are leaving it.
    pub(super) fn stays_overfull(&self, broker: BrokerId, directory: DirectoryId) -> bool {
        let mut disks = self.disks.get(&broker).into_iter().flatten();
        disks.find(|disk| disk.usage.directory == directory).is_some_and(|disk| {
            let staying = disk.usage.log_bytes.saturating_sub(disk.leaving_bytes);
            disk.usage.is_exceeded_by(staying, DiskUsage::FULL_PERCENT)
        })
    }

    pub(super) fn can_receive(&self, broker: BrokerId, reason: MoveReason) -> bool {
        self.incoming.get(&broker).is_none_or(|slots| slots.are_left(reason))
    }

    pub(super) fn can_send(&self, broker: BrokerId, reason: MoveReason) -> bool {
        self.outgoing.get(&broker).is_none_or(|slots| slots.are_left(reason))
    }

    /// Takes the slots for a copy of this size.
    pub(super) fn take_slots(
        &mut self,
        leader: BrokerId,
        target: BrokerId,
        bytes: u64,
        reason: MoveReason,
    ) {
        let count = bytes.div_ceil(BYTES_PER_SLOT).clamp(1, SLOTS_PER_COPY_MAX);
        for slots in [self.outgoing.entry(leader), self.incoming.entry(target)] {
            let slots = slots.or_default();
            slots.all += count;
            slots.repairs += if is_repair(reason) { count } else { 0 };
        }
    }

    /// Reserves space for the bytes that a replica has yet to copy.
    pub(super) fn reserve(&mut self, replica: &Replica, bytes: u64) {
        if let Some(disk) = self.disk_of(replica) {
            disk.incoming_bytes = disk.incoming_bytes.saturating_add(bytes);
        }
    }

    /// Notes the bytes of a replica that a move will delete.
    pub(super) fn release(&mut self, replica: &Replica, bytes: u64) {
        if let Some(disk) = self.disk_of(replica) {
            disk.leaving_bytes = disk.leaving_bytes.saturating_add(bytes);
        }
    }

    fn disk_of(&mut self, replica: &Replica) -> Option<&mut Disk> {
        let is_new = replica.directory == DirectoryId::NONE;
        let mut disks = self.disks.get_mut(&replica.broker)?.iter_mut();
        disks.find(|disk| is_new || disk.usage.directory == replica.directory)
    }
}

impl Slots {
    const fn are_left(&self, reason: MoveReason) -> bool {
        (if is_repair(reason) { self.repairs } else { self.all }) < SLOTS
    }
}
