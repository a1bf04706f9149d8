//! Carries out the balancer's moves on a model of the disks.

use fastrand::Rng;
use thalweg_harness::number;
use thalweg_protocol::PartitionIndex;

use super::*;

fn id(index: usize) -> DirectoryId {
    DirectoryId::from_bytes([u8::try_from(index).unwrap() + 1; 16])
}

/// Disks with these capacities and sizes of replicas.
fn disks(layout: &[(u64, &[u64])]) -> Vec<LocalDisk> {
    let mut numbers = 0..;
    let disk = |(index, (capacity, sizes)): (usize, &(u64, &[u64]))| {
        let replica = |(bytes, number): (&u64, i32)| LocalReplica {
            partition: TopicPartition::new(TopicId::NONE, PartitionIndex::new(number)),
            bytes: *bytes,
            is_pinned: false,
            is_internal: false,
            ordered: None,
        };
        let log_bytes = sizes.iter().sum();
        let free_bytes = capacity - log_bytes;
        LocalDisk {
            usage: DiskUsage { directory: id(index), log_bytes, free_bytes },
            file_system: id(index),
            is_read_only: free_bytes == 0,
            is_draining: false,
            limit_room: BTreeMap::new(),
            replicas: sizes.iter().zip(&mut numbers).map(replica).collect(),
        }
    };
    layout.iter().enumerate().map(disk).collect()
}

/// Returns the size of the replica.
fn carry_out(disks: &mut [LocalDisk], chosen: DiskMove) -> u64 {
    let source = disks.iter_mut().find(|disk| disk.usage.directory == chosen.from).unwrap();
    let index = source.replicas.iter().position(|it| it.partition == chosen.partition).unwrap();
    let replica = source.replicas.remove(index);
    source.usage.log_bytes -= replica.bytes;
    source.usage.free_bytes += replica.bytes;
    source.is_read_only = source.usage.free_bytes == 0;
    let target = disks.iter_mut().find(|disk| disk.usage.directory == chosen.to).unwrap();
    assert!(!target.is_draining && !target.is_read_only && chosen.to != chosen.from);
    target.usage.log_bytes += replica.bytes;
    target.usage.free_bytes -= replica.bytes;
    target.replicas.push(LocalReplica { ordered: None, ..replica });
    replica.bytes
}

/// Runs a new balancer until it has been idle for an hour. Returns the sizes that it has moved.
fn settle(disks: &mut [LocalDisk], automatic: Automatic) -> Vec<u64> {
    let replicas: usize = disks.iter().map(|disk| disk.replicas.len()).sum();
    let mut balancer = DiskBalancer::default();
    let mut moved = Vec::new();
    let mut now = Monotonic::ZERO;
    let mut idle_hours = 0;
    while idle_hours < 2 {
        if let Some(chosen) = balancer.next_move(disks, automatic, now) {
            moved.push(carry_out(disks, chosen));
            assert!(moved.len() <= 3 * replicas, "the moves do not end: {disks:?}");
            idle_hours = 0;
        } else {
            now = now.plus(Duration::from_hours(1));
            idle_hours += 1;
        }
    }
    moved
}

fn moved(layout: &[(u64, &[u64])], automatic: Automatic) -> Vec<u64> {
    settle(&mut disks(layout), automatic)
}

#[test]
fn added_disk_relieves_a_full_disk_down_to_75_percent() {
    let layout: [(u64, &[u64]); 2] = [(100, &[50, 25, 20, 5]), (100, &[])];
    assert_eq!(moved(&layout, Automatic::Relief), [5, 20], "a small move ends the outage first");
    assert_eq!(moved(&layout, Automatic::Nothing), [0; 0]);
}

#[test]
fn read_only_disk_may_nearly_fill_its_target() {
    assert_eq!(moved(&[(100, &[100]), (110, &[])], Automatic::Relief), [100]);
    assert_eq!(moved(&[(100, &[90]), (110, &[])], Automatic::Relief), [0; 0]);
    assert_eq!(moved(&[(100, &[100, 0]), (100, &[])], Automatic::Relief), [0]);
}

#[test]
fn empty_replica_leaves_a_full_disk_only_if_that_helps_it() {
    assert_eq!(moved(&[(100, &[100, 0]), (100, &[96])], Automatic::Relief), [0; 0]);
    let mut disks = disks(&[(100, &[100, 0]), (100, &[])]);
    disks[0].replicas[1].is_internal = true;
    assert_eq!(settle(&mut disks, Automatic::Relief), [0; 0]);
}

#[test]
fn only_shared_disks_are_evened_out() {
    let layout: [(u64, &[u64]); 2] = [(100, &[30, 25, 15, 10]), (100, &[])];
    assert_eq!(moved(&layout, Automatic::Relief), [0; 0]);
    assert_eq!(moved(&layout, Automatic::ReliefAndEvening), [25]);
    assert_eq!(moved(&[(100, &[30, 20]), (100, &[])], Automatic::ReliefAndEvening), [0; 0]);
}

#[test]
fn idle_partitions_stay_beside_a_huge_partition() {
    let layout: [(u64, &[u64]); 2] = [(10_000, &[7_000, 9, 9, 1, 1]), (10_000, &[])];
    assert_eq!(moved(&layout, Automatic::ReliefAndEvening), [0; 0]);
}

#[test]
fn evening_waits_for_ten_minutes_and_spares_pins() {
    let mut disks = disks(&[(100, &[40, 40]), (100, &[])]);
    let mut balancer = DiskBalancer::default();
    let mut moves_at = |disks: &[LocalDisk], ms| {
        balancer.next_move(disks, Automatic::ReliefAndEvening, Monotonic::from_ms(ms)).is_some()
    };
    assert!(!moves_at(&disks, 0) && !moves_at(&disks, 599_999) && moves_at(&disks, 600_000));
    for replica in &mut disks[0].replicas {
        replica.is_pinned = true;
    }
    assert!(!moves_at(&disks, 600_000));
}

#[test]
fn only_an_outage_brings_a_topic_near_its_limit() {
    let moved_with_room = |layout: &[(u64, &[u64])], room| {
        let mut disks = disks(layout);
        disks[1].limit_room.insert(TopicId::NONE, room);
        settle(&mut disks, Automatic::ReliefAndEvening)
    };
    for sizes in [[70, 20], [45, 20]] {
        assert_eq!(moved_with_room(&[(100, &sizes), (100, &[])], 20), [0; 0]);
        assert_eq!(moved_with_room(&[(100, &sizes), (100, &[])], 21), [20]);
    }
    assert_eq!(moved_with_room(&[(90, &[70, 20]), (100, &[])], 0), [20]);
}

#[test]
fn one_file_system_gets_only_orders_and_drains() {
    let mut disks = disks(&[(100, &[50, 40]), (100, &[])]);
    for disk in &mut disks {
        disk.file_system = id(0);
    }
    assert_eq!(settle(&mut disks, Automatic::ReliefAndEvening), [0; 0]);
    disks[0].replicas[1].ordered = Some(id(1));
    assert_eq!(settle(&mut disks, Automatic::Nothing), [40]);
    disks[0].is_draining = true;
    assert_eq!(settle(&mut disks, Automatic::Nothing), [0; 0], "the target would pass 85 %");
    disks[1].usage.free_bytes += 10;
    assert_eq!(settle(&mut disks, Automatic::Nothing), [50]);
}

fn random_disks(rng: &mut Rng) -> Vec<LocalDisk> {
    let sizes = |rng: &mut Rng| -> Vec<u64> {
        let size = |rng: &mut Rng| {
            let bits = rng.u32(0..34);
            rng.u64(0..1 << bits)
        };
        (0..rng.usize(0..20)).map(|_| size(rng)).collect()
    };
    let all: Vec<_> = (0..rng.usize(2..7)).map(|_| sizes(rng)).collect();
    let mut capacity = |sizes: &[u64]| {
        let logs: u64 = sizes.iter().sum();
        let free = [0, logs / 20, logs / 3, logs, rng.u64(1..1 << 35)];
        logs + rng.choice(free).unwrap()
    };
    let layout: Vec<_> = all.iter().map(|sizes| (capacity(sizes), sizes.as_slice())).collect();
    let mut disks = disks(&layout);
    for replica in disks.iter_mut().flat_map(|disk| &mut disk.replicas) {
        replica.is_pinned = rng.u8(0..10) == 0;
    }
    disks[1].is_draining = rng.u8(0..5) == 0;
    disks
}

/// Whether a replica with records could leave `source`, and fill another disk only up to `percent`.
fn has_way_out(disks: &[LocalDisk], source: &LocalDisk, percent: u8) -> bool {
    let others = disks.iter().filter(|disk| disk.usage.directory != source.usage.directory);
    others.filter(|disk| !disk.is_draining && !disk.is_read_only).any(
        |LocalDisk { usage, .. }| {
            let mut sizes = source.replicas.iter().map(|replica| replica.bytes);
            sizes.any(|bytes| bytes > 0 && !usage.is_exceeded_by(usage.log_bytes + bytes, percent))
        },
    )
}

#[test]
fn random_layouts_settle_and_then_stay() {
    let mut with_moves = 0;
    let layouts = number("N").unwrap_or(2_000);
    for seed in 0..layouts {
        let mut disks = random_disks(&mut Rng::with_seed(seed));
        let automatic =
            [Automatic::Relief, Automatic::ReliefAndEvening][usize::from(seed % 2 == 0)];
        with_moves += u64::from(!settle(&mut disks, automatic).is_empty());
        assert_eq!(settle(&mut disks, automatic), [0; 0], "seed {seed}: a second run moves");
        for disk in &disks {
            let is_stuck = |applies, percent| applies && has_way_out(&disks, disk, percent);
            assert!(!is_stuck(disk.is_read_only, 95), "seed {seed}: a disk stays read-only");
            assert!(!is_stuck(disk.is_draining, 85), "seed {seed}: a drain stops");
            assert!(!is_stuck(disk.usage.is_overfull(), 75), "seed {seed}: a disk stays too full");
        }
    }
    assert!(with_moves > layouts / 4, "vacuous: only {with_moves} layouts had moves");
}
