//! Random layouts of racks, disks and sizes, with full disks and new brokers among them.
//!
//! The balancer ends, and a new balancer then moves nothing. No disk stays above 85 % while a
//! permitted move would free it. The brokers here move nothing between their own disks.

use std::ops::Range;

use fastrand::Rng;

use super::*;
use crate::metadata::image::Replica;

const RACKS: [&str; 4] = ["a", "b", "c", "d"];

/// The sums over several layouts.
#[derive(Debug, Default)]
struct Totals {
    full_disks: usize,
    relieved_disks: usize,
    copied_bytes: u64,
    /// The bytes that brokers have gained. No fewer copies could reach the same result.
    gained_bytes: u64,
}

fn random_layout(random: &mut Rng) -> World {
    let racks = &RACKS[..random.usize(0..=RACKS.len())];
    let mut world = World::of(0);
    let brokers = random.i32(3..=6);
    for broker in 1..=brokers {
        world.join(random.choice(racks).copied());
        if random.bool() {
            world.second_disks.insert(id(broker), 1_000 * GIB);
        }
    }
    for number in 0..random.usize(2..=6) {
        let name = format!("t{number}");
        let partitions = random.i32(1..=6);
        world.create(&name, partitions, Some(random.i16(1..=3)));
        let largest = random.choice([0, 2, 10, 40]).unwrap();
        let sizes: Vec<u64> = (0..partitions).map(|_| random.u64(largest / 4..=largest)).collect();
        world.fill_each(&name, &sizes);
        if random.u8(..10) == 0 {
            world.move_by_hand(world.topic_partition(&name, 0), &world.brokers_of(&name, 0));
        }
    }
    for broker in 1..=brokers {
        shrink_disks(&mut world, broker, random);
    }
    world.reports_full_disks = true;
    world.set("share_disks", if random.u8(..4) == 0 { "false" } else { "true" });
    world.replicate();
    for broker in brokers + 1..=brokers + random.i32(0..=3) {
        world.join(random.choice(racks).copied());
        world.capacities.insert(id(broker), random.u64(20..=200) * GIB);
    }
    world
}

/// Chooses the capacities so that a quarter of the used disks are full.
fn shrink_disks(world: &mut World, broker: i32, random: &mut Rng) {
    let mut capacity = |disk: &DiskUsage| {
        let percent = if random.u8(..4) == 0 { 100 } else { random.u64(15..100) };
        if disk.log_bytes == 0 { 50 * GIB } else { disk.log_bytes * 100 / percent }
    };
    let disks = world.usage(world.broker(broker)).disks;
    world.capacities.insert(id(broker), capacity(&disks[0]));
    world.second_disks.entry(id(broker)).and_modify(|second| *second = capacity(&disks[1]));
}

impl World {
    fn disks(&self) -> Vec<(BrokerId, DiskUsage)> {
        let of = |broker: &Broker| self.usage(broker).disks;
        let brokers = self.image.brokers();
        brokers.flat_map(|it| of(it).into_iter().map(move |disk| (it.id, disk))).collect()
    }

    fn overfull_disks(&self) -> BTreeSet<DirectoryId> {
        let overfull = self.disks().into_iter().filter(|(_, disk)| disk.is_overfull());
        overfull.map(|(_, disk)| disk.directory).collect()
    }

    /// Runs until the balancer has requested nothing for longer than any of its timers.
    fn run_to_end(&mut self, seed: u64) {
        let mut silent_rounds = 0;
        for _ in 0..500 {
            let requests = self.pass(if silent_rounds == 0 { 1 } else { 601 });
            silent_rounds = if requests == 0 { silent_rounds + 1 } else { 0 };
            if silent_rounds == 3 {
                return;
            }
        }
        panic!("seed {seed}: the balancer does not end: {:#?}", self.balancer.report());
    }

    /// A broker that the replica could move to, by the documented rules.
    fn permitted_target(
        &self,
        partition: &Partition,
        replica: &Replica,
        bytes: u64,
    ) -> Option<BrokerId> {
        let racks = self.image.racks();
        let staying: Vec<_> = partition.target().filter(|it| *it != replica.broker).collect();
        let neighbours = |broker| racks.count_beside(broker, &staying);
        let disks = self.disks();
        let (_, source) = disks.iter().find(|(_, disk)| disk.directory == replica.directory)?;
        let percent = if source.free_bytes == 0 { 85 } else { 75 };
        let target = disks.iter().find(|(broker, disk)| {
            partition.replica(*broker).is_none()
                && neighbours(*broker) <= neighbours(replica.broker)
                && !disk.is_exceeded_by(disk.log_bytes + bytes, percent)
        });
        target.map(|(broker, _)| *broker)
    }

    fn check_no_relief_is_left(&self, seed: u64) {
        let overfull = self.overfull_disks();
        for (topic_partition, bytes) in self.sizes.iter().filter(|(_, bytes)| **bytes > 0) {
            let partition = self.image.partition(*topic_partition).unwrap();
            let on_overfull = partition.replicas.iter().filter(|replica| {
                overfull.contains(&replica.directory)
                    && !partition.pinned
                    && !partition.is_leaving(replica.broker)
            });
            for replica in on_overfull {
                let target = self.permitted_target(partition, replica, *bytes);
                assert_eq!(target, None, "seed {seed}: {replica:?} of {partition:?} could move");
            }
        }
        let report = self.balancer.report();
        let is_explained = report.waiting > 0 || report.blocked_moves.iter().any(|it| it.is_urgent);
        assert_eq!(is_explained, !overfull.is_empty(), "seed {seed}: {report:#?}");
    }
}

fn check_layout(seed: u64, totals: &mut Totals) {
    let mut world = random_layout(&mut Rng::with_seed(seed));
    let overfull = world.overfull_disks();
    let bytes = world.bytes();
    world.run_to_end(seed);
    world.check_no_relief_is_left(seed);
    let left = world.overfull_disks();
    assert!(left.is_subset(&overfull), "seed {seed}: a move has overfilled a disk");
    totals.full_disks += overfull.len();
    totals.relieved_disks += overfull.len() - left.len();
    totals.copied_bytes += world.copied_bytes();
    let gains = world.bytes().into_iter().zip(bytes).map(|(new, old)| new.saturating_sub(old));
    totals.gained_bytes += gains.sum::<u64>();

    world.copies.clear();
    world.balancer = Balancer::new(Rules::default(), BalancerOptions::default());
    world.run_to_end(seed);
    assert_eq!(world.copies, [], "seed {seed}: a second run moves replicas");
}

fn check_layouts(seeds: Range<u64>) -> Totals {
    let mut totals = Totals::default();
    for seed in seeds {
        check_layout(seed, &mut totals);
    }
    assert!(0 < totals.relieved_disks && totals.relieved_disks < totals.full_disks, "{totals:?}");
    totals
}

#[test]
fn random_layouts_end_relieved() {
    check_layouts(0..20);
}

#[test]
#[ignore = "slow: 2,000 random layouts"]
fn many_random_layouts_end_relieved() {
    let totals = check_layouts(0..2_000);
    let percent = totals.copied_bytes * 100 / totals.gained_bytes;
    println!("{totals:?}: the copies are {percent} % of the least");
    assert!(percent <= 150, "the copies are {percent} % of the least");
}
