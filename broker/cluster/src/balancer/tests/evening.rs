//! Rules 4 to 9: racks, disks, and the numbers of replicas and leaders. `bytes.rs` has the cases
//! with uneven sizes.

use super::*;

#[test]
fn new_broker_takes_its_share_with_the_fewest_copies() {
    let mut world = World::of(3);
    world.create("a", 12, None);
    world.create("b", 4, None);
    world.fill("a", GIB);
    world.join(None);
    assert_eq!(world.pass(0) + world.pass(4), 0, "more brokers may follow");
    world.settle();
    assert_eq!((world.replicas(Some("a")), world.replicas(Some("b"))), (vec![9; 4], vec![3; 4]));
    assert_eq!((world.leaders(Some("a")), world.leaders(Some("b"))), (vec![3; 4], vec![1; 4]));
    assert_eq!(world.copies.len(), 12);
    world.check_silence();
}

#[test]
fn topics_of_one_partition_are_evened_out_in_total() {
    let mut world = World::of(3);
    for name in ["a", "b", "c", "d", "e", "f"] {
        world.place(name, &[&[1, 2]]);
    }
    world.settle();
    assert_eq!((world.replicas(None), world.leaders(None)), (vec![4; 3], vec![2; 3]));
}

#[test]
fn smaller_of_two_equally_good_replicas_moves() {
    let mut world = World::of(3);
    world.place("t", &[&[1], &[1], &[2]]);
    world.sizes =
        [(world.topic_partition("t", 0), GIB), (world.topic_partition("t", 1), 2 * GIB)].into();
    world.settle();
    assert_eq!(world.copies, [(world.topic_partition("t", 0), MoveReason::Balance)]);
}

#[test]
fn pinned_partitions_stay_and_the_skew_is_explained() {
    let mut world = World::of(3);
    world.create("t", 3, Some(1));
    (0..3).for_each(|index| world.move_by_hand(world.topic_partition("t", index), &[2]));
    world.settle();
    assert_eq!(world.replicas(None), [0, 3, 0]);
    let report = world.balancer.report();
    assert_eq!((report.replica_skew, report.leader_skew), (3, 3));
    assert!(report.blocked_moves.iter().all(|it| !it.is_urgent && it.message.contains("pinned")));
    assert_eq!(report.blocked_moves.len(), 2);
    world.order(world.topic_partition("t", 0), MoveAction::Unpin);
    world.settle();
    assert_eq!(world.replicas(None), [1, 2, 0]);
}

#[test]
fn heal_leaves_an_uneven_cluster_alone() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2], &[1, 2], &[1, 2]]);
    world.set("balance", "heal");
    world.check_silence();
}

#[test]
fn replicas_spread_to_a_new_rack_and_stay_spread() {
    let mut world = World::in_racks(&["a", "a", "a"].map(Some));
    world.create("t", 6, Some(2));
    world.join(Some("b"));
    world.settle();
    assert_eq!(world.replicas(None), [2, 2, 2, 6]);
    assert!(world.blocked_moves()[0].contains("replicas, which differ by 4: racks"));
    world.check_silence();
}

#[test]
fn four_replicas_end_two_in_each_of_two_racks() {
    let mut world = World::in_racks(&["a", "a", "a", "b", "b"].map(Some));
    world.place("t", &[&[1, 2, 3, 4]]);
    world.create("new", 5, Some(4));
    world.settle();
    assert_eq!(world.replicas(None)[3..], [6, 6]);
    assert_eq!(world.image.vital_racks().into_iter().collect::<Vec<_>>(), ["a"], "the voters");
}

#[test]
fn pin_that_keeps_replicas_in_one_rack_is_named() {
    let mut world = World::in_racks(&["a", "b", "c", "a"].map(Some));
    world.create("t", 1, Some(3));
    world.move_by_hand(world.topic_partition("t", 0), &[4, 1, 2]);
    world.settle();
    assert!(world.blocked_moves()[0].contains("over more racks: they are pinned"));
    assert!(world.image.vital_racks().contains("a"));
    world.order(world.topic_partition("t", 0), MoveAction::Unpin);
    world.settle();
    assert_eq!((world.image.vital_racks().len(), world.blocked_moves().len()), (0, 0));
}

#[test]
fn full_disk_loses_its_largest_replica_that_fits() {
    let mut world = World::of(3);
    world.place("t", &[&[1], &[1], &[1], &[2], &[2], &[3], &[3]]);
    let sizes = (0..).zip([50, 30, 10, 20, 20, 30, 30]);
    world.sizes =
        sizes.map(|(index, size)| (world.topic_partition("t", index), size * GIB)).collect();
    world.capacities = (1..=3).map(|broker| (id(broker), 100 * GIB)).collect();
    world.settle();
    assert_eq!(world.copies, [(world.topic_partition("t", 1), MoveReason::Disk)]);
    world.check_silence();
}

#[test]
fn disk_that_has_filled_up_is_relieved_during_the_pause() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2], &[1, 2]]);
    world.fill("t", 50 * GIB);
    world.capacities.insert(id(2), 100 * GIB);
    world.set_disks(2, &[], &[0]);
    assert_eq!(world.partition("t", 0).isr, [id(1)]);
    world.settle();
    assert_eq!(world.replicas(None), [2, 1, 1]);
}

#[test]
fn disks_near_the_limit_trade_no_replica() {
    let mut world = World::of(2);
    world.place("t", &[&[1], &[1], &[2]]);
    let sizes = (0..).zip([80, 6, 78]);
    world.sizes =
        sizes.map(|(index, size)| (world.topic_partition("t", index), size * GIB)).collect();
    world.capacities = (1..=2).map(|broker| (id(broker), 100 * GIB)).collect();
    world.check_silence();
    assert!(
        world.blocked_moves()[0]
            .starts_with("cannot relieve a disk of broker 1 that is above 85 %")
    );
}

#[test]
fn copies_under_way_count_towards_the_limit_of_a_disk() {
    let mut world = World::of(1);
    world.create("t", 8, Some(1));
    world.fill("t", 40 * GIB);
    world.join(None);
    world.capacities.insert(id(2), 100 * GIB);
    world.stalled.insert(id(2), 0);
    for _ in 0..10 {
        world.pass(1);
    }
    // The move ends before its target reports again.
    world.stalled.clear();
    world.replicate();
    assert_eq!((world.round(), world.round()), (1, 0));
    assert_eq!(world.replicas(None), [7, 1]);
}

#[test]
fn leadership_passes_along_a_chain() {
    let lists: [&[i32]; 3] = [&[1, 2], &[1, 2], &[2, 3]];
    let mut world = World::of(3);
    world.place("t", &lists);
    // Without room on broker 3, no replica can move.
    world.capacities.insert(id(3), 0);
    world.settle();
    assert_eq!((world.leaders(None), world.copies.len()), (vec![1, 1, 1], 0));

    let mut world = World::of(3);
    for (name, list) in ["a", "b", "c"].into_iter().zip(lists) {
        world.place(name, &[list]);
    }
    world.capacities.insert(id(3), 0);
    world.settle();
    assert_eq!((world.leaders(None), world.copies.len()), (vec![1, 1, 1], 0));
}

#[test]
fn sole_controller_is_given_no_leaderships() {
    let mut world = World::of(2);
    world.create("t", 4, None);
    world.settle();
    assert_eq!((world.leaders(None), world.blocked_moves().len()), (vec![0, 4], 0));
    world.join(None);
    world.settle();
    assert_eq!(skew(&world.leaders(None)), 1);
}

#[test]
fn controller_that_becomes_the_only_voter_stops_leading() {
    let mut world = World::of(3);
    world.create("t", 6, None);
    world.settle();
    assert_eq!(world.leaders(None), [2, 2, 2]);
    let group = vec![VoterId { broker: id(1), number: 1 }];
    world.image.voters = Arc::new(Voters { groups: vec![group], ..Voters::default() });
    world.settle();
    assert_eq!(world.leaders(None)[0], 0);
}

#[test]
fn at_most_a_hundred_leaders_change_in_a_second() {
    let mut world = World::of(1);
    world.create("t", 180, None);
    world.set("balance", "heal");
    world.join(None);
    world.join(None);
    world.settle();
    assert_eq!(world.leaders(None), [180, 0, 0]);
    world.set("balance", "on");
    world.pass(1);
    world.pass(0);
    assert_eq!(world.leaders(None), [80, 50, 50]);
    world.pass(1);
    assert_eq!(world.leaders(None), [60, 60, 60]);
}

#[test]
fn leader_that_was_elected_on_purpose_stays_for_a_while() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2, 3]]);
    world.settle();
    let partitions = vec![world.topic_partition("t", 0)];
    world.submit(&ControllerRequest::Elect { partitions, leader: id(2), unclean: false });
    assert_eq!(world.pass(60), 0);
    world.pass(240);
    assert_eq!(world.partition("t", 0).leader, id(1));
}
