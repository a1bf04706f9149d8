//! Rules 1 to 3: growing, healing and draining.

use super::*;
use crate::metadata::record::StoreClaimChanged;
use crate::metadata::tiering::StoreClaim;

const HEAL_AFTER: u64 = 15 * 60;

impl World {
    /// Fences the brokers, and lets the time pass after which they are lost.
    pub(super) fn lose(&mut self, brokers: &[i32]) {
        for broker in brokers {
            self.set_fenced(*broker, true);
        }
        self.pass(0);
        self.pass(HEAL_AFTER);
    }
}

#[test]
fn automatic_topic_grows_and_a_chosen_factor_stays() {
    let mut world = World::of(1);
    world.create("default", 6, None);
    world.create("single", 4, Some(1));
    (0..4).for_each(|_| world.join(None));
    world.settle();
    let topic = world.image.topic_named("default").unwrap();
    assert_eq!((topic.replication_factor(), topic.insync_replicas_min()), (3, 2));
    assert_eq!(world.replicas(Some("default")).iter().sum::<usize>(), 18);
    assert_eq!(world.replicas(Some("single")).iter().sum::<usize>(), 4);
    assert_eq!((skew(&world.replicas(None)), skew(&world.leaders(None))), (1, 0));
    world.check_silence();
}

#[test]
fn broker_that_is_starting_blocks_no_move_at_first() {
    let mut world = World::of(1);
    world.create("t", 1, None);
    world.settle();
    world.register(None);
    assert_eq!((world.pass(1), world.blocked_moves().len()), (0, 0));
    assert_eq!((world.pass(5), world.blocked_moves().len()), (0, 1));
}

#[test]
fn broker_is_replaced_only_after_the_delay() {
    let mut world = World::of(4);
    world.create("t", 8, Some(3));
    world.settle();
    world.set_fenced(4, true);
    assert_eq!(world.pass(0) + world.pass(HEAL_AFTER - 1), 0);
    assert_eq!(world.balancer.report().activity(), "paused: broker 4 is down");
    world.settle();
    assert_eq!(world.replicas(None), [8, 8, 8, 0]);
    assert!(world.copies.iter().all(|(_, reason)| *reason == MoveReason::Heal));
    assert_eq!(world.balancer.report().activity(), "idle");
}

#[test]
fn rolling_restart_moves_no_data() {
    let mut world = World::of(5);
    world.create("t", 10, Some(3));
    world.settle();
    world.copies.clear();
    for broker in 1..=5 {
        world.set_fenced(broker, true);
        world.pass(1);
        world.pass(120);
        world.set_fenced(broker, false);
        world.settle();
    }
    assert_eq!((world.copies.len(), world.leaders(None)), (0, vec![2; 5]));
}

#[test]
fn outage_of_a_third_starts_no_healing() {
    let mut world = World::of(6);
    world.create("t", 6, Some(3));
    world.lose(&[5, 6]);
    world.check_silence();
    assert!(world.blocked_moves()[0].contains("a third or more"), "{:?}", world.blocked_moves());
    world.set_fenced(5, false);
    world.pass(0);
    world.pass(HEAL_AFTER);
    world.settle();
    assert_eq!(world.replicas(None)[5], 0);
}

#[test]
fn returning_rack_starts_no_copies() {
    let mut world = World::in_racks(&["a", "b", "c", "a", "b", "c"].map(Some));
    world.create("t", 12, Some(3));
    world.settle();
    world.lose(&[3, 6]);
    world.pass(3_600);
    world.set_fenced(3, false);
    world.settle();
    world.pass(HEAL_AFTER - 60);
    world.set_fenced(6, false);
    world.settle();
    assert_eq!(world.copies, []);
}

#[test]
fn broker_that_keeps_restarting_delays_no_healing() {
    let mut world = World::of(6);
    world.create("t", 6, Some(3));
    world.set_fenced(6, true);
    for _ in 0..4 {
        world.set_fenced(5, true);
        world.pass(0);
        world.pass(HEAL_AFTER / 4);
        world.set_fenced(5, false);
        world.pass(1);
    }
    world.settle();
    assert_eq!(world.replicas(None)[5], 0);
}

#[test]
fn healed_failure_does_not_count_as_part_of_an_outage() {
    let mut world = World::of(5);
    world.create("t", 5, Some(3));
    for broker in [5, 4] {
        world.lose(&[broker]);
        world.settle();
    }
    assert_eq!(world.replicas(None), [5, 5, 5, 0, 0]);
    assert_eq!(world.balancer.report().activity(), "idle");
}

#[test]
fn failure_during_off_is_not_forgotten() {
    let mut world = World::of(4);
    world.create("t", 4, Some(3));
    world.set("balance", "off");
    world.lose(&[4]);
    assert_eq!(world.copies.len(), 0);
    let blocked_move = &world.balancer.report().blocked_moves[0];
    assert_eq!((blocked_move.partitions, blocked_move.is_urgent), (3, false));
    world.set("balance", "heal");
    world.pass(0);
    assert_eq!(world.copies.len(), 3);
}

#[test]
fn awaited_store_is_reported_instead_of_the_missing_leader() {
    let mut world = World::of(3);
    world.place("tiered", &[&[3]]);
    let claim = StoreClaim {
        awaiting: vec![world.topic_partition("tiered", 0).topic],
        ..StoreClaim::default()
    };
    world.image.replay(&StoreClaimChanged { claim }.into()).unwrap();
    world.lose(&[3]);
    assert!(world.blocked_moves()[0].contains("remote attach"), "{:?}", world.blocked_moves());
}

#[test]
fn missing_broker_and_missing_leader_are_reported() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2, 3], &[2, 3, 1]]);
    world.place("single", &[&[3]]);
    world.lose(&[3]);
    assert_eq!(
        world.blocked_moves(),
        [
            "cannot replace the lost replicas of 1 partition: there is no leader to copy from; start a broker that has a replica",
            "cannot replace the lost replicas of 2 partitions: no other broker runs and has a usable disk; start or add a broker",
        ]
    );
    let blocked_move = &world.balancer.report().blocked_moves[0];
    assert_eq!(
        (blocked_move.is_urgent, blocked_move.example),
        (true, Some(world.topic_partition("single", 0)))
    );
    world.join(None);
    world.settle();
    assert_eq!(world.replicas(Some("t")), [2, 2, 0, 2]);
}

#[test]
fn partition_with_fewest_copies_is_healed_first() {
    let mut world = World::of(4);
    world.place("safe", &[&[1, 2, 4], &[1, 2, 4]]);
    world.place("risky", &[&[1, 4], &[1, 4]]);
    world.fill("safe", GIB);
    world.fill("risky", GIB);
    world.set("balance", "heal");
    world.lose(&[4]);
    let started: Vec<_> =
        world.copies.iter().map(|(topic_partition, _)| *topic_partition).collect();
    assert_eq!(started, [world.topic_partition("risky", 0), world.topic_partition("risky", 1)]);
    assert_eq!(world.balancer.report().queued, 2);
}

#[test]
fn rebuild_in_place_needs_the_minimum_of_other_copies() {
    let mut world = World::of(3);
    world.place("t", &[&[1, 2, 3]]);
    world.set_disks(3, &[0], &[]);
    world.pass(0);
    world.pass(HEAL_AFTER - 1);
    world.set_fenced(2, true);
    assert_eq!(world.pass(1), 0);
    assert_eq!(world.blocked_moves().len(), 1);
    world.set_fenced(2, false);
    world.settle();
    let partition = world.partition("t", 0);
    assert_eq!((partition.replicas[2].directory, partition.isr.len()), (directory(id(3), 1), 3));
}

#[test]
fn drain_works_while_off_and_moves_pinned_replicas() {
    let mut world = World::of(4);
    world.create("t", 8, Some(2));
    world.move_by_hand(world.topic_partition("t", 0), &[4, 1]);
    world.set("balance", "off");
    world.settle();
    world.set_draining(4, true);
    world.settle();
    assert_eq!((world.replicas(None)[3], world.replicas(None).iter().sum::<usize>()), (0, 16));
}

#[test]
fn repair_fills_a_disk_further_than_evening_out() {
    let mut world = World::of(3);
    world.place("t", &[&[3], &[3]]);
    world.fill("t", 80 * GIB);
    world.capacities = [(id(1), 100 * GIB), (id(2), 90 * GIB)].into();
    world.settle();
    assert_eq!(world.replicas(None), [0, 0, 2]);
    world.set_draining(3, true);
    world.settle();
    assert_eq!(world.replicas(None), [1, 0, 1]);
    assert!(world.blocked_moves()[0].contains("would exceed 85 %"), "{:?}", world.blocked_moves());
    world.capacities.insert(id(2), 100 * GIB);
    world.settle();
    assert_eq!(world.replicas(None), [1, 1, 0]);
}

#[test]
fn unlisted_replicas_in_sync_leave_room_for_healing() {
    let mut world = World::of(4);
    world.place("t", &[&[1, 2, 4], &[3, 2, 4]]);
    world.fill("t", 40 * GIB);
    world.capacities = [(id(1), 100 * GIB), (id(3), 100 * GIB)].into();
    world.set("balance", "heal");
    world.set_fenced(4, true);
    world.pass(0);
    world.now = world.now.plus(Duration::from_secs(HEAL_AFTER));
    for broker in 1..=3 {
        let listed = world.usage(world.broker(broker));
        let usage =
            BrokerUsage { replicas: Vec::new(), other_replica_bytes_max: 40 * GIB, ..listed };
        world.balancer.reported(usage, world.now);
    }
    world.round();
    assert_eq!(world.copies.len(), 2, "{:?}", world.blocked_moves());
}

#[test]
fn lost_replica_is_replaced_in_its_rack() {
    let mut world = World::in_racks(&["a", "b", "c", "a", "c"].map(Some));
    world.place("t", &[&[1, 2, 3]]);
    world.lose(&[3]);
    world.settle();
    assert_eq!((world.brokers_of("t", 0), world.copies.len()), (vec![1, 2, 5], 1));
}
