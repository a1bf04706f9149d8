//! Uneven sizes: rules 6 and 7, drains, and new partitions.

use super::*;

/// Topics of one partition with three replicas: four of 8 GiB, and twelve of 1 MiB.
fn large_and_small(brokers: usize) -> World {
    let mut world = World::of(brokers);
    for number in 0..16 {
        let name = format!("t{number}");
        world.create(&name, 1, Some(3));
        world.fill(&name, if number % 4 == 0 { 8 * GIB } else { 1 << 20 });
    }
    world.settle();
    world.copies.clear();
    world
}

/// Two brokers of 100 GiB with four partitions each. One partition is ten times as large.
fn one_large_partition() -> World {
    let mut world = World::of(2);
    world.place("t", &[&[1], &[1], &[1], &[1], &[2], &[2], &[2], &[2]]);
    world.fill_each("t", &[50, 5, 5, 5, 5, 5, 5, 5]);
    world.set_capacities(&[100, 100]);
    world.settle();
    assert_eq!(world.gibibytes(), [65, 20], "the excess may pass by itself");
    world
}

#[test]
fn new_broker_gets_its_share_of_the_bytes() {
    for share_disks in ["true", "false"] {
        let mut world = large_and_small(3);
        world.set("share_disks", share_disks);
        world.join(None);
        world.settle();
        assert_eq!((world.gibibytes(), world.replicas(None)), (vec![24; 4], vec![12; 4]));
        assert_eq!(world.copied_bytes(), world.bytes()[3], "nothing is copied twice");
        world.check_silence();
    }
}

#[test]
fn new_broker_gets_its_share_of_an_uneven_topic() {
    let mut world = World::of(3);
    world.create("t", 16, Some(3));
    world.fill_each("t", &[8, 0, 0, 0].repeat(4));
    world.join(None);
    world.settle();
    assert_eq!((world.gibibytes(), world.copies.len()), (vec![24; 4], 12));
}

#[test]
fn drain_gives_large_replicas_to_the_emptiest_brokers() {
    let mut world = World::of(3);
    for (name, broker, size) in [("a", 1, 30), ("b", 2, 0), ("c", 2, 0)] {
        world.place(name, &[&[broker]]);
        world.fill(name, size * GIB);
    }
    for (name, size) in [("d", 0), ("e", 30), ("f", 0)] {
        world.place(name, &[&[3]]);
        world.fill(name, size * GIB);
    }
    world.set_draining(3, true);
    world.settle();
    assert_eq!((world.gibibytes(), world.replicas(None)), (vec![30, 30, 0], vec![3, 3, 0]));
    assert_eq!(world.copies.len(), 3);
}

#[test]
fn healing_avoids_a_crowded_broker() {
    let mut world = World::of(4);
    world.place("large", &[&[1]]);
    world.place("small", &[&[2], &[2]]);
    world.place("t", &[&[3, 4]]);
    world.fill("large", 60 * GIB);
    world.set_capacities(&[100; 4]);
    world.set("balance", "heal");
    world.lose(&[4]);
    world.settle();
    assert_eq!(world.brokers_of("t", 0), [3, 2]);
}

#[test]
fn heavy_broker_gives_replicas_away_for_good() {
    let mut world = one_large_partition();
    world.pass(600);
    world.settle();
    assert_eq!((world.gibibytes(), world.replicas(None)), (vec![55, 30], vec![2, 6]));
    world.check_silence();
    let report = world.balancer.report();
    assert!(report.blocked_moves.iter().all(|blocked_move| !blocked_move.is_urgent), "{report:?}");
    assert!(world.blocked_moves()[0].contains("more than 47 % full"), "{report:?}");
}

/// The control of the test above. Without `share_disks`, rule 6 ignores the low mark.
#[test]
fn rules_would_trade_replicas_without_the_low_mark() {
    let mut world = one_large_partition();
    for _ in 0..3 {
        for (share_disks, expected) in [("true", [55, 30]), ("false", [65, 20])] {
            world.set("share_disks", share_disks);
            world.pass(0);
            world.pass(600);
            world.settle();
            assert_eq!(world.gibibytes(), expected);
        }
    }
}

#[test]
fn bytes_stay_uneven_without_share_disks() {
    let mut world = one_large_partition();
    world.set("share_disks", "false");
    world.check_silence();
}

#[test]
fn idle_partitions_stay_beside_a_huge_one() {
    let mut world = World::of(2);
    world.place("t", &[&[1], &[1], &[2], &[2]]);
    world.fill_each("t", &[70, 1, 1, 1]);
    world.set_capacities(&[100, 100]);
    world.check_silence();
    assert!(world.blocked_moves()[0].starts_with("cannot even out the bytes of broker 1"));
}

#[test]
fn new_partitions_avoid_a_crowded_broker() {
    let mut world = World::of(4);
    world.place("large", &[&[1]]);
    world.fill("large", 70 * GIB);
    world.set_capacities(&[100; 4]);
    world.settle();
    world.create("t", 6, Some(3));
    assert_eq!(world.replicas(Some("t")), [0, 6, 6, 6]);
    world.create("everywhere", 8, Some(4));
    assert_eq!(world.leaders(Some("everywhere")), [2; 4]);
    world.settle();
    assert_eq!(world.copies, [], "the balancer agrees");
}

#[test]
fn racks_count_more_than_a_crowded_broker() {
    let mut world = World::in_racks(&["a", "b", "c", "b"].map(Some));
    world.place("large", &[&[1], &[2]]);
    world.fill("large", 70 * GIB);
    world.set_capacities(&[100; 4]);
    world.settle();
    world.create("t", 6, Some(3));
    assert_eq!(world.replicas(Some("t")), [6, 0, 6, 6]);
}

#[test]
fn evening_out_fills_a_small_disk_only_up_to_its_limit() {
    let mut world = World::of(1);
    world.set("space_limit.t", "25%");
    world.create("t", 8, Some(1));
    world.fill("t", 10 * GIB);
    world.join(None);
    world.set_capacities(&[400, 100]);
    world.settle();
    assert_eq!(world.gibibytes(), [60, 20]);
    world.check_silence();
}

#[test]
fn drain_prefers_a_broker_that_keeps_the_limit() {
    let mut world = World::of(3);
    world.set("space_limit.team.*", "30GiB");
    for (name, broker, size) in [("team.a", 1, 20), ("other", 2, 40), ("team.b", 3, 20)] {
        world.place(name, &[&[broker]]);
        world.fill(name, size * GIB);
    }
    world.set_capacities(&[1_000; 3]);
    world.set_draining(3, true);
    world.settle();
    assert_eq!(world.gibibytes(), [20, 60, 0]);
}
