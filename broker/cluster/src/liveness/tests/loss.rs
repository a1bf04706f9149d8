//! Tests who is blamed for lost packets, in networks that lose them at random.

use super::*;

/// The number of connections in one measurement.
const ATTEMPTS: u32 = 30;

const ALL: [i32; 3] = [1, 2, 3];

/// The percentage of round trips that a link loses; `None` if the link is cut.
type Network<'a> = &'a dyn Fn(i32, i32) -> Option<u32>;

/// A network in which each of these brokers loses `percent` of its round trips.
fn lossy(brokers: &[i32], percent: u32) -> impl Fn(i32, i32) -> Option<u32> {
    move |from, to| Some(if brokers.contains(&from) || brokers.contains(&to) { percent } else { 0 })
}

/// A network in which only the link between these brokers loses `percent` of its round trips.
fn lossy_link(ends: [i32; 2], percent: u32) -> impl Fn(i32, i32) -> Option<u32> {
    move |from, to| Some(if ends.contains(&from) && ends.contains(&to) { percent } else { 0 })
}

impl World {
    /// Lets `seconds` pass in which all brokers send heartbeats, and probes are unsteady.
    fn run_rounds(&mut self, seconds: u32, network: Network<'_>, random: &mut fastrand::Rng) {
        let all: Vec<i32> = self.image.brokers().map(|broker| broker.id.get()).collect();
        for _ in 0..seconds {
            for time in [Duration::ZERO, Duration::from_millis(200)] {
                self.liveness.probe_took(id(2), time);
            }
            for witness in self.liveness.begin_loss_round(&self.image) {
                let measure = |peer: &i32| {
                    let percent = network(witness.get(), *peer)?;
                    let lost: u32 =
                        (0..ATTEMPTS).map(|_| u32::from(random.u32(..100) < percent)).sum();
                    Some(MeasuredLoss { peer: id(*peer), percent: 100 * lost / ATTEMPTS })
                };
                let found: Vec<_> = all.iter().filter_map(measure).collect();
                self.liveness.measured(witness, &found);
            }
            self.pass(1, &all);
        }
    }

    fn begins_round(&mut self) -> bool {
        !self.liveness.begin_loss_round(&self.image).is_empty()
    }
}

/// Checks that exactly the `expected` brokers are in quarantine after 6 s and stay there, and that
/// no other broker ever is.
#[track_caller]
fn check(brokers: i32, network: Network<'_>, expected: &[i32]) {
    let expected: Vec<_> = expected.iter().map(|broker| (*broker, Sickness::PacketLoss)).collect();
    for seed in 0..4 {
        let mut world = World::with_voters(brokers);
        let mut random = fastrand::Rng::with_seed(seed);
        for second in 1..=30 {
            world.run_rounds(1, network, &mut random);
            let sick = world.sick();
            let is_early = second < 6 && sick.iter().all(|one| expected.contains(one));
            assert!(is_early || sick == expected, "seed {seed}, second {second}: {sick:?}");
        }
    }
}

#[test]
fn only_the_lossy_brokers_are_blamed() {
    for percent in [20, 36, 60] {
        for victim in ALL {
            check(3, &lossy(&[victim], percent), &[victim]);
        }
        check(5, &lossy(&[5], percent), &[5]);
        check(7, &lossy(&[1, 4], percent), &[1, 4]);
    }
}

#[test]
fn one_end_of_a_lossy_link_is_blamed() {
    for percent in [36, 60] {
        check(3, &lossy_link([2, 3], percent), &[3]);
        check(3, &lossy_link([1, 2], percent), &[2]);
        check(5, &lossy_link([4, 5], percent), &[5]);
    }
}

#[test]
fn broker_with_late_probes_measures_its_links() {
    let mut world = World::with_voters(7);
    let mut witnesses_after = |ms| {
        let probe_time = Some(Duration::from_millis(ms));
        world.liveness.reported(&BrokerUsage { probe_time, ..BrokerUsage::new(id(6), 6) });
        world.liveness.begin_loss_round(&world.image)
    };
    assert!(witnesses_after(900).is_empty());
    assert!(witnesses_after(950).is_empty(), "the network is slow, but steady");
    assert_eq!(witnesses_after(1_200), [6, 1, 2, 3].map(id));
    world.liveness.measured(id(6), &[MeasuredLoss { peer: id(7), percent: 50 }]);
    world.run_rounds(10, &lossy_link([6, 7], 50), &mut fastrand::Rng::with_seed(1));
    assert_eq!(world.sick(), [(7, Sickness::PacketLoss)]);
}

#[test]
fn loss_without_a_single_culprit_blames_nobody() {
    check(3, &lossy(&[], 0), &[]);
    check(3, &lossy(&[3], 2), &[]);
    check(3, &lossy(&ALL, 20), &[]);
    check(3, &lossy(&[2, 3], 20), &[]);
    check(3, &lossy_link([2, 3], 2), &[]);
    check(3, &|from, to| (from != 3 && to != 3).then_some(30), &[]);
    // The link between two racks.
    for brokers in [4, 5] {
        check(brokers, &|from, to| Some(if (from <= 2) == (to <= 2) { 0 } else { 30 }), &[]);
    }
}

#[test]
fn one_spoilt_round_is_no_sign() {
    let mut world = World::with_voters(3);
    let mut random = fastrand::Rng::with_seed(1);
    world.run_rounds(2, &lossy(&[], 0), &mut random);
    world.run_rounds(1, &lossy(&[3], 90), &mut random);
    assert!(world.liveness.loss.is_unreliable(id(3)), "the round has found the loss");
    world.run_rounds(3, &lossy(&[], 0), &mut random);
    assert_eq!(world.sick(), []);
}

#[test]
fn lossy_broker_returns_when_it_is_well() {
    let mut world = World::with_voters(3);
    let mut random = fastrand::Rng::with_seed(1);
    world.run_rounds(300, &lossy(&[3], 20), &mut random);
    world.run_rounds(25, &lossy(&[], 0), &mut random);
    assert_eq!(world.sick(), [(3, Sickness::PacketLoss)]);
    world.run_rounds(8, &lossy(&[], 0), &mut random);
    assert_eq!(world.sick(), []);
}

#[test]
fn lossy_controller_resigns_and_blames_no_peer() {
    let mut world = World::with_voters(3);
    let mut random = fastrand::Rng::with_seed(1);
    world.run_rounds(1, &lossy(&[1], 36), &mut random);
    world.block(&[2], &ALL);
    assert_eq!(world.sick(), [], "its probes prove nothing");
    world.run_rounds(3, &lossy(&[1], 36), &mut random);
    assert!(world.liveness.reason_to_resign(&world.image).unwrap().contains("packets"));
    world.pass(5, &[1, 3]);
    assert!(!world.known(2).fenced, "the heartbeats may be lost at the controller");
    world.pass(2, &[1, 3]);
    assert!(world.known(2).fenced);
}

#[test]
fn complaints_of_lossy_brokers_do_not_count() {
    let mut world = World::with_voters(9);
    let mut random = fastrand::Rng::with_seed(1);
    world.run_rounds(4, &lossy(&[8, 9], 36), &mut random);
    world.complain(&[8, 9], 2, &[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    assert_eq!(world.sick(), [(8, Sickness::PacketLoss), (9, Sickness::PacketLoss)]);
}

#[test]
fn rounds_need_a_late_probe_or_heartbeat() {
    let mut world = World::with_voters(3);
    for _ in 0..3 {
        world.liveness.probe_took(id(2), Duration::from_millis(900));
        world.pass(2, &ALL);
        assert!(!world.begins_round(), "the network is slow, but steady");
    }
    world.liveness.probe_took(id(2), Duration::from_millis(1_100));
    assert!(world.begins_round());
    world.pass(1, &[1, 2]);
    assert!(!world.begins_round(), "the last round has only just begun");
    world.pass(1, &ALL);
    assert!(world.begins_round());
    world.pass(5, &ALL);
    assert!(!world.begins_round());
}
