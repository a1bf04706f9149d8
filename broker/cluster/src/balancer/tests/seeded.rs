//! Random clusters that grow, shrink and lose a broker: the balancer ends at an even placement, and
//! then writes nothing.

use fastrand::Rng;

use super::*;

const RACKS: [&str; 3] = ["a", "b", "c"];

/// A cluster in which brokers have joined between the creations of topics, and one broker may have
/// left.
struct History {
    world: World,
    topics: Vec<String>,
    /// The index of the broker that was drained or lost.
    gone: Option<usize>,
}

impl History {
    /// Without `has_mixed_factors`, all topics are automatic.
    fn new(seed: u64, has_racks: bool, has_mixed_factors: bool) -> Self {
        let mut random = Rng::with_seed(seed);
        let mut world = World::of(0);
        let mut topics = Vec::new();
        let brokers = random.i32(4..=7);
        for broker in 1..=brokers {
            world.join(random.choice(RACKS).filter(|_| has_racks));
            for _ in 0..random.usize(0..=2) {
                let name = format!("t{}", topics.len());
                let factor = random.i16(1..=3).min(i16::try_from(broker).unwrap());
                let partitions = if random.bool() { 1 } else { random.i32(2..=9) };
                world.create(&name, partitions, has_mixed_factors.then_some(factor));
                world.fill(&name, random.u64(0..=1) * GIB);
                topics.push(name);
            }
            for _ in 0..random.usize(0..3) {
                world.pass(random.u64(1..8));
            }
        }
        let gone = random.bool().then(|| random.i32(1..=brokers));
        match gone {
            Some(broker) if has_mixed_factors || random.bool() => world.set_draining(broker, true),
            Some(broker) => {
                world.settle();
                world.lose(&[broker]);
            }
            None => {}
        }
        world.settle();
        world.check_silence();
        Self { world, topics, gone: gone.map(|broker| usize::try_from(broker - 1).unwrap()) }
    }

    /// Checks that the remaining brokers differ by at most one, in each topic and in total.
    fn check_even(&self, seed: u64, count: fn(&World, Option<&str>) -> Vec<usize>) {
        for topic in self.topics.iter().map(|name| Some(name.as_str())).chain([None]) {
            let mut counts = count(&self.world, topic);
            assert_eq!(self.gone.map_or(0, |gone| counts.remove(gone)), 0, "seed {seed}");
            assert!(skew(&counts) <= 1, "seed {seed}, topic {topic:?}: {counts:?}");
        }
    }
}

fn check_equal_factors(seed: u64) {
    let history = History::new(seed, false, false);
    history.check_even(seed, World::replicas);
    history.check_even(seed, World::leaders);
    assert!(history.world.image.partitions().all(|(_, it)| it.isr.len() == 3), "seed {seed}");
    assert_eq!(history.world.blocked_moves(), [""; 0], "seed {seed}");
}

/// The leaders of topics with one replica cannot be evened out by reordering.
fn check_mixed_factors(seed: u64) {
    History::new(seed, false, true).check_even(seed, World::replicas);
}

fn check_racks(seed: u64) {
    let History { world, gone, .. } = History::new(seed, true, seed.is_multiple_of(2));
    let rack = |broker: BrokerId| world.broker(broker.get()).rack.clone();
    let remaining = world.image.brokers().enumerate().filter(|(index, _)| Some(*index) != gone);
    let racks: BTreeSet<_> = remaining.map(|(_, broker)| rack(broker.id)).collect();
    for (_, partition) in world.image.partitions() {
        let used: BTreeSet<_> = partition.brokers().map(rack).collect();
        assert_eq!(used.len(), racks.len().min(partition.replicas.len()), "seed {seed}");
    }
    let report = world.balancer.report();
    let uneven = [report.replica_skew, report.leader_skew].iter().filter(|it| **it > 1).count();
    assert_eq!(report.blocked_moves.len(), uneven, "seed {seed}: {report:#?}");
}

#[test]
fn replicas_and_leaders_end_within_one() {
    (0..20).for_each(check_equal_factors);
}

#[test]
fn replicas_end_within_one_with_mixed_factors() {
    (0..20).for_each(check_mixed_factors);
}

#[test]
fn partitions_end_in_as_many_racks_as_possible() {
    (0..20).for_each(check_racks);
}

#[test]
#[ignore = "slow: hundreds of random clusters"]
fn many_random_clusters_end_even() {
    for seed in 20..200 {
        check_equal_factors(seed);
        check_mixed_factors(seed);
        check_racks(seed);
    }
}
