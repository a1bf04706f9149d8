//! Rule 5 when disks have filled up, and the causes that its blocked moves name.

use super::*;
use crate::metadata::space_stop::{SpaceStop, StopCause};

impl World {
    /// Fills the disks of brokers 1 to 3 with partitions of these sizes, which have 100 GiB in all.
    /// Later brokers get disks of the same size.
    fn fill_up(&mut self, minimum: &str, sizes: &[u64]) {
        let configs = vec![("min.insync.replicas".to_owned(), minimum.to_owned())];
        let partitions = i32::try_from(sizes.len()).ok();
        let topic = NewTopic { name: "t".to_owned(), partitions, configs, ..NewTopic::default() };
        self.submit(&ControllerRequest::CreateTopics { topics: vec![topic], validate_only: false });
        self.replicate();
        self.fill_each("t", sizes);
        self.set_capacities(&[100; 6]);
        self.reports_full_disks = true;
        self.settle();
        assert!(self.image.brokers().all(|broker| !broker.has_room()));
    }

    #[track_caller]
    fn check_relieved(&self) {
        assert!(self.gibibytes().iter().all(|it| *it <= 85), "{:?}", self.gibibytes());
        assert!(self.image.partitions().all(|(_, partition)| partition.isr.len() == 3));
    }

    #[track_caller]
    fn check_blocked_move(&self, broker: i32, cause: &str) {
        let start = format!("cannot relieve a disk of broker {broker} ");
        let blocked_moves = self.blocked_moves();
        let is_expected = |message: &&str| message.starts_with(&start) && message.contains(cause);
        assert!(blocked_moves.iter().any(is_expected), "{blocked_moves:#?}");
    }
}

#[test]
fn new_brokers_relieve_full_disks_in_their_racks() {
    for minimum in ["1", "2", "3"] {
        let mut world = World::in_racks(&["a", "b", "c"].map(Some));
        world.fill_up(minimum, &[20, 20, 15, 15, 15, 15]);
        world.check_blocked_move(
            1,
            "has them already; free space, add a disk, or add a broker in rack a",
        );
        world.join(Some("a"));
        world.settle();
        assert!(world.gibibytes()[0] <= 85, "{:?}", world.gibibytes());
        world.check_blocked_move(2, "only brokers in other racks have room");
        world.check_blocked_move(3, "add a broker in rack c");
        world.join(Some("b"));
        world.join(Some("c"));
        world.settle();
        world.check_relieved();
    }
}

#[test]
fn one_new_broker_relieves_three_full_disks() {
    let mut world = World::of(3);
    world.fill_up("2", &[52, 16, 16, 16]);
    world.join(None);
    world.settle();
    world.check_relieved();
}

#[test]
fn relief_joins_a_move_that_full_disks_hold_up() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2, 3]]);
    world.fill("t", 90 * GIB);
    world.set_capacities(&[100, 90, 90]);
    world.reports_full_disks = true;
    world.settle();
    // Broker 1 is relieved first, and its replica is the only healthy one.
    world.join(None);
    world.pass_seconds(20);
    assert_eq!(world.balancer.report().waiting, 1);
    world.join(None);
    world.join(None);
    world.settle();
    assert_eq!(world.gibibytes(), [0, 0, 0, 90, 90, 90]);
}

#[test]
fn outage_is_ended_with_the_last_room_of_another_disk() {
    let mut world = World::of(2);
    world.place("t", &[&[1], &[1], &[2]]);
    world.fill_each("t", &[80, 10, 70]);
    world.set_capacities(&[100, 100]);
    world.check_silence();
    world.check_blocked_move(1, "stay below 75 %");
    world.set_capacities(&[90, 100]);
    world.settle();
    assert_eq!(world.gibibytes(), [80, 80]);
}

#[test]
fn pin_that_keeps_a_disk_full_is_named() {
    let mut world = World::of(2);
    world.create("t", 2, Some(1));
    (0..2).for_each(|index| world.move_by_hand(world.topic_partition("t", index), &[2]));
    world.fill("t", 45 * GIB);
    world.set_capacities(&[100, 100]);
    world.settle();
    world.check_blocked_move(2, "are pinned; run `thalweg cluster move TOPIC --unpin`");
    world.order(world.topic_partition("t", 0), MoveAction::Unpin);
    world.settle();
    assert_eq!(world.gibibytes(), [45, 45]);
}

#[test]
fn disk_is_first_left_to_a_broker_with_another_disk() {
    let mut world = World::of(2);
    world.place("t", &[&[1], &[1], &[2]]);
    world.fill_each("t", &[45, 45, 1]);
    world.set_capacities(&[100, 100]);
    world.second_disks.insert(id(1), 100 * GIB);
    world.settle();
    assert_eq!((world.copies.len(), world.blocked_moves().len()), (0, 0));
    world.pass(600);
    assert_eq!(world.copies.len(), 1, "the broker has not relieved its disk");
}

/// Broker 1 has 60 of 80 GiB, and broker 2 has 40 of 50. Two copies that even out take all slots of
/// broker 3.
fn evening_out() -> World {
    let mut world = World::of(2);
    world.place("even", &[[1].as_slice(); 6]);
    world.place("other", &[&[2], &[2]]);
    world.fill("even", 10 * GIB);
    world.fill("other", 20 * GIB);
    world.set_capacities(&[80, 50]);
    world.join(None);
    world.stalled.insert(id(3), 0);
    world.pass_seconds(10);
    assert_eq!(world.balancer.report().moving, [(MoveReason::Balance, 2)]);
    world
}

#[test]
fn relief_does_not_wait_for_evening_out() {
    let mut world = evening_out();
    world.set_capacities(&[80, 45]);
    world.pass_seconds(2);
    assert_eq!(world.balancer.report().moving, [(MoveReason::Disk, 1), (MoveReason::Balance, 2)]);
}

#[test]
fn evening_out_becomes_relief_when_its_source_fills() {
    let mut world = evening_out();
    world.set_capacities(&[65, 50]);
    world.pass_seconds(2);
    assert_eq!(world.balancer.report().moving, [(MoveReason::Disk, 2)]);
}

#[test]
fn copies_go_slowly_only_while_nothing_is_urgent() {
    let causes: [fn(&mut World); 4] = [
        |world| world.set_capacities(&[80, 45]),
        |world| world.set_draining(2, true),
        |world| world.set_disks(2, &[], &[0]),
        |world| world.move_by_hand(world.topic_partition("other", 0), &[3]),
    ];
    for cause in causes {
        let mut world = evening_out();
        assert!(only_evens_out(&world.image));
        cause(&mut world);
        world.pass_seconds(2);
        assert!(!only_evens_out(&world.image));
    }
    let mut world = World::of(2);
    world.create("t", 1, Some(2));
    world.set_fenced(2, true);
    assert!(!only_evens_out(&world.image), "a replica has to catch up");
}

/// Broker 1 has 90 of 100 GiB. Only its replica of `team.a` would fit on broker 2, which has the
/// other half of that team's bytes.
fn team_on_both_brokers() -> World {
    let mut world = World::of(2);
    world.set("space_limit.team.*", "30GiB");
    for (name, broker, size) in [("large", 1, 70), ("team.a", 1, 20), ("team.b", 2, 20)] {
        world.place(name, &[&[broker]]);
        world.fill(name, size * GIB);
    }
    world.set_capacities(&[100, 100]);
    world.check_silence();
    world
}

#[test]
fn relief_stops_no_topic_at_its_limit() {
    let mut world = team_on_both_brokers();
    world.check_blocked_move(1, "`space_limit`; raise it");
    world.set("space_limit.team.*", "50GiB");
    world.settle();
    assert_eq!(world.gibibytes(), [70, 40]);
}

#[test]
fn ending_an_outage_counts_more_than_a_limit() {
    let mut world = team_on_both_brokers();
    world.set_capacities(&[90, 100]);
    world.settle();
    assert_eq!(world.gibibytes(), [70, 40]);
}

/// A cluster that is older than the balancer has `balance=heal`.
#[test]
fn healing_relieves_only_a_disk_that_holds_up_writes() {
    let fill: fn(&mut World) = |world| world.set_capacities(&[90, 100]);
    let flood: fn(&mut World) = |world| {
        let topic = world.topic_partition("t", 0).topic;
        let cause = StopCause::Flood { topic, growth_bytes: 2, free_bytes: 1 };
        let directory = directory(id(1), 0);
        let stops = vec![SpaceStop { directory, path: String::new(), cause, topics: None }];
        let broker_epoch = world.broker(1).epoch;
        world.submit(&ControllerRequest::ReportSpaceStops { broker: id(1), broker_epoch, stops });
    };
    for hold_up_writes in [fill, flood] {
        let mut world = World::of(2);
        world.set("balance", "heal");
        world.place("t", &[&[1], &[1]]);
        world.fill("t", 45 * GIB);
        world.set_capacities(&[100, 100]);
        world.check_silence();
        hold_up_writes(&mut world);
        world.settle();
        assert_eq!(world.gibibytes(), [45, 45]);
    }
}
