//! Tests the signs of sickness, the length and the limits of quarantines, and a controller that the
//! voters cannot reach.

use super::*;
use crate::metadata::record::VotersChanged;
use crate::metadata::voters::{VoterId, Voters};
use crate::usage::DiskUsage;

impl World {
    /// Brokers 1 to 3 are the voters.
    pub(super) fn with_voters(brokers: i32) -> Self {
        let mut world = Self::of(brokers);
        let group = (1..=3).map(|broker| VoterId { broker: id(broker), number: 1 }).collect();
        let voters = Voters { groups: vec![group], ..Voters::default() };
        let index = world.image.index().next();
        let records = [VotersChanged { voters }.into()];
        world.image = world.image.with_entry(index, Term::FIRST, &records).unwrap();
        world
    }

    pub(super) fn known(&self, broker: i32) -> &Broker {
        self.image.broker(id(broker)).unwrap()
    }

    /// Lets `seconds` pass in which the brokers in `heard` send heartbeats. Executes all requests.
    pub(super) fn pass(&mut self, seconds: u32, heard: &[i32]) {
        for _ in 0..4 * seconds {
            for broker in heard {
                self.beat(*broker, self.known(*broker).incarnation);
            }
            for request in self.tick(250) {
                self.execute(&request);
            }
        }
    }

    fn probe(&mut self, broker: i32, answers: bool) {
        let incarnation = self.known(broker).incarnation;
        let found = if answers { Probed::Incarnation(incarnation) } else { Probed::Silent };
        self.liveness.probed(id(broker), incarnation, &[found]);
    }

    /// Three seconds in which the brokers in `heard` send heartbeats, and those in `blocked` answer
    /// no probe.
    pub(super) fn block(&mut self, blocked: &[i32], heard: &[i32]) {
        self.pass(1, heard);
        for _ in 0..3 {
            for broker in blocked {
                self.probe(*broker, false);
            }
            self.pass(1, heard);
        }
    }

    /// Ten seconds in which brokers 1 to 3 report these sync times.
    fn sync(&mut self, medians_ms: [Option<u64>; 3]) {
        for _ in 0..5 {
            for (broker, median) in (1..).zip(medians_ms) {
                let incarnation = self.known(broker).incarnation;
                let sync_median = median.map(Duration::from_millis);
                let usage =
                    BrokerUsage { sync_median, ..BrokerUsage::new(id(broker), incarnation) };
                self.liveness.reported(&usage);
            }
            self.pass(2, &ALL);
        }
    }

    /// Four seconds in which the brokers in `by` cannot connect to `target`.
    pub(super) fn complain(&mut self, by: &[i32], target: i32, heard: &[i32]) {
        for _ in 0..2 {
            self.pass(1, heard);
            for broker in by {
                let incarnation = self.known(*broker).incarnation;
                let unreachable = vec![id(target)];
                let usage =
                    BrokerUsage { unreachable, ..BrokerUsage::new(id(*broker), incarnation) };
                self.liveness.reported(&usage);
            }
            self.pass(1, heard);
        }
    }

    /// Lets `seconds` pass in which the first broker of each link cannot connect to the second.
    fn cut(&mut self, links: &[(i32, i32)], seconds: u32, heard: &[i32]) {
        for _ in 0..seconds / 2 {
            self.pass(1, heard);
            for broker in heard {
                let own = links.iter().filter(|(from, _)| from == broker);
                let unreachable = own.map(|(_, to)| id(*to)).collect();
                let incarnation = self.known(*broker).incarnation;
                let usage =
                    BrokerUsage { unreachable, ..BrokerUsage::new(id(*broker), incarnation) };
                self.liveness.reported(&usage);
            }
            self.pass(1, heard);
        }
    }

    /// The disks of these brokers hang for a second, twice.
    fn stall_twice(&mut self, brokers: &[i32]) {
        let others: Vec<i32> = ALL.into_iter().filter(|it| !brokers.contains(it)).collect();
        for _ in 0..2 {
            for broker in brokers {
                let beat = heartbeat(*broker, self.known(*broker).incarnation);
                let hangs = Heartbeat { troubled: vec![directory(id(*broker))], ..beat };
                self.liveness.heartbeat(&self.image, &hangs);
            }
            self.pass(1, &others);
            self.pass(10, &ALL);
        }
    }

    /// Kills a broker and starts it again.
    fn crash(&mut self, broker: i32) {
        self.execute(&self.fence(broker));
        self.tick(0);
        self.start(broker, self.known(broker).incarnation + 10);
    }

    /// The brokers in quarantine according to the image. All their directories count as troubled.
    pub(super) fn sick(&self) -> Vec<(i32, Sickness)> {
        let sick = self.image.live_brokers().filter_map(|it| {
            assert_eq!(it.sickness.is_some(), it.troubled == it.directories, "{it:?}");
            Some((it.id.get(), it.sickness?))
        });
        sick.collect()
    }

    /// The seconds until no broker is in quarantine.
    fn time_to_release(&mut self) -> u32 {
        let is_released = |_: &u32| {
            self.pass(1, &ALL);
            self.sick().is_empty()
        };
        (1..2_000).find(is_released).unwrap()
    }
}

const ALL: [i32; 3] = [1, 2, 3];

#[test]
fn unreachable_broker_is_in_quarantine_until_well() {
    let mut world = World::with_voters(3);
    world.block(&[3], &ALL);
    world.pass(100, &ALL);
    assert_eq!(world.sick(), [(3, Sickness::Unreachable)]);
    world.probe(3, true);
    assert_eq!(world.time_to_release(), 30);
}

#[test]
fn failed_probes_of_most_brokers_are_no_sign() {
    let mut world = World::with_voters(3);
    world.block(&[2, 3], &ALL);
    assert_eq!(world.sick(), []);
}

#[test]
fn silent_broker_is_fenced_and_not_sick() {
    let mut world = World::with_voters(3);
    world.block(&[3], &[1, 2]);
    assert!(world.known(3).fenced && world.known(3).sickness.is_none());
}

#[test]
fn disk_is_slow_only_beside_the_others() {
    let rows = [
        ([Some(5), Some(8), Some(900)], vec![(3, Sickness::SlowDisk)]),
        ([Some(5), None, Some(900)], vec![(3, Sickness::SlowDisk)]),
        ([Some(1), Some(1), Some(150)], vec![]),
        ([Some(500), Some(500), Some(900)], vec![]),
        ([Some(5), Some(900), Some(900)], vec![]),
        ([None, None, Some(900)], vec![]),
    ];
    for (medians, expected) in rows {
        let mut world = World::with_voters(3);
        world.sync(medians);
        assert_eq!(world.sick(), expected, "{medians:?}");
    }
}

#[test]
fn quarantine_doubles_with_each_relapse() {
    let mut world = World::with_voters(3);
    let mut crash = || {
        world.crash(3);
        world.time_to_release()
    };
    let times: Vec<u32> = (0..8).map(|_| crash()).collect();
    assert_eq!(
        times,
        [1, 30, 60, 120, 240, 480, 900, 1],
        "the last crash is the first in ten minutes"
    );
}

#[test]
fn clean_stops_are_no_sign() {
    let mut world = World::with_voters(3);
    for _ in 0..3 {
        let broker_epoch = world.known(3).epoch;
        world.execute(&ControllerRequest::StopBroker { broker: id(3), broker_epoch });
        world.crash(3);
        world.pass(1, &ALL);
        assert_eq!(world.sick(), []);
    }
}

#[test]
fn disk_that_hangs_again_and_again_is_a_sign() {
    let mut world = World::with_voters(3);
    world.stall_twice(&[3]);
    assert_eq!(world.sick(), [(3, Sickness::Flapping)]);
}

#[test]
fn disk_that_fills_again_and_again_is_no_sign() {
    let mut world = World::with_voters(3);
    let incarnation = world.known(3).incarnation;
    let full = DiskUsage { directory: directory(id(3)), log_bytes: 1 << 30, free_bytes: 0 };
    for _ in 0..2 {
        let beat = Heartbeat { troubled: vec![full.directory], ..heartbeat(3, incarnation) };
        world.liveness.heartbeat(&world.image, &beat);
        world.pass(1, &[1, 2]);
        world
            .liveness
            .reported(&BrokerUsage { disks: vec![full], ..BrokerUsage::new(id(3), incarnation) });
        world.pass(15, &ALL);
    }
    assert_eq!(world.sick(), []);
    world.stall_twice(&[3]);
    assert_eq!(world.sick(), [(3, Sickness::Flapping)], "later stalls are not excused");
}

#[test]
fn stalls_of_shared_storage_are_no_sign() {
    let mut world = World::with_voters(3);
    world.stall_twice(&ALL);
    assert_eq!(world.sick(), []);
}

/// A firewall may spare the controller's connections, or those that are open already.
#[test]
fn broker_that_two_peers_cannot_reach_is_sick() {
    let all = [1, 2, 3, 4];
    for target in [1, 4] {
        let mut world = World::with_voters(4);
        world.complain(&[2], target, &all);
        assert_eq!(world.sick(), []);
        world.complain(&[2, 3], target, &all);
        assert_eq!(world.sick(), [(target, Sickness::Unreachable)]);
        assert_eq!(world.liveness.reason_to_resign(&world.image).is_some(), target == 1);
    }
}

#[test]
fn one_end_of_a_cut_is_in_quarantine_until_it_is_mended() {
    let rows = [
        (vec![(2, 3), (3, 2)], 2),
        (vec![(2, 3)], 3),
        // The controller is spared.
        (vec![(2, 1)], 2),
        (vec![(3, 1), (3, 2)], 3),
    ];
    for (links, end) in rows {
        let mut world = World::with_voters(3);
        world.cut(&links, 4, &ALL);
        assert_eq!(world.sick(), [], "{links:?}");
        for _ in 0..30 {
            world.cut(&links, 2, &ALL);
            assert_eq!(world.sick(), [(end, Sickness::Unreachable)], "{links:?}");
        }
        assert_eq!(world.liveness.cut_links().len(), links.len());
        world.cut(&[], 2, &ALL);
        assert_eq!(world.time_to_release(), 29, "{links:?}");
    }
}

#[test]
fn ends_of_a_cut_do_not_take_turns() {
    let mut world = World::with_voters(3);
    world.cut(&[(2, 3)], 6, &ALL);
    world.cut(&[(3, 2)], 60, &ALL);
    assert_eq!(world.sick(), [(3, Sickness::Unreachable)]);
    world.liveness = Liveness::new(id(1), OPTIONS, world.now);
    world.cut(&[(3, 2)], 60, &ALL);
    assert_eq!(world.sick(), [(3, Sickness::Unreachable)], "the next controller agrees");
}

#[test]
fn cut_is_no_sign_if_no_quarantine_would_help() {
    let mut world = World::with_voters(4);
    world.cut(&[(2, 1), (3, 4)], 20, &[1, 2, 3, 4]);
    assert_eq!(world.sick(), [], "the cuts have no common end");
    let mut world = World::with_voters(3);
    world.cut(&[(2, 1)], 20, &[1, 2]);
    assert_eq!(world.sick(), [], "no third broker could take over");
}

#[test]
fn quarantine_goes_on_while_most_brokers_serve() {
    let mut world = World::with_voters(5);
    for _ in 0..2 {
        world.pass(3, &[1, 2, 3, 4]);
        world.crash(4);
    }
    world.pass(1, &[1, 2, 3, 4]);
    assert!(world.known(5).fenced);
    assert_eq!(world.sick(), [(4, Sickness::Flapping)]);
}

#[test]
fn past_sign_yields_to_other_failures() {
    let mut world = World::with_voters(3);
    for _ in 0..2 {
        world.crash(3);
        world.pass(1, &ALL);
    }
    assert_eq!(world.sick(), [(3, Sickness::Flapping)]);
    world.block(&[2], &ALL);
    assert_eq!(world.sick(), [(2, Sickness::Unreachable)]);
    world.pass(3, &[1, 3]);
    assert!(world.known(2).fenced);
    assert_eq!(world.sick(), []);
}

#[test]
fn next_controller_continues_a_quarantine() {
    let mut world = World::with_voters(3);
    world.sync([Some(900), Some(5), Some(5)]);
    assert!(world.liveness.reason_to_resign(&world.image).unwrap().contains("slowly"));
    world.liveness = Liveness::new(id(2), OPTIONS, world.now);
    assert_eq!(world.liveness.reason_to_resign(&world.image), None);
    assert_eq!(world.time_to_release(), 30);
}

#[test]
fn unreachable_controller_fences_nobody_and_resigns() {
    let mut world = World::with_voters(4);
    world.pass(10, &[1, 2, 3, 4]);
    world.pass(3, &[1]);
    assert_eq!(world.liveness.reason_to_resign(&world.image), None, "the voters may be down");
    world.probe(2, true);
    assert!(world.liveness.reason_to_resign(&world.image).unwrap().contains("cannot connect"));
    world.pass(60, &[1]);
    assert_eq!(world.image.live_brokers().count(), 4);
    assert_eq!(
        world.judge(3, 3, &[Probed::Silent]),
        ProbeOutcome::Dead,
        "its next start may register"
    );
}

#[test]
fn controller_that_gave_up_its_vote_gets_a_whole_session() {
    let mut world = World::with_voters(4);
    world.liveness.succeed(&world.image, id(4), Duration::from_secs(7));
    world.pass(1, &[1, 2, 3]);
    assert_eq!(world.image.live_brokers().count(), 4);
    world.pass(2, &[1, 2, 3]);
    assert_eq!(world.image.live_brokers().count(), 3);
}

#[test]
fn silence_before_the_election_counts() {
    let mut world = World::with_voters(3);
    world.liveness.succeed(&world.image, id(3), Duration::from_secs(7));
    world.beat(2, 2);
    assert_eq!(world.tick(250), []);
    assert_eq!(world.tick(250), [world.fence(3)]);
}
