//! A topic in the trash keeps its offsets and saves until its purge, whatever happens to its name.

use thalweg_groups::{Basis, QueueStep, Request, ShardRecord, ShardResponse};
use thalweg_protocol::{Offset, TopicId};

use super::queues::{EVENTS, QueueEvent, call, create_queue, next_save, open};
use super::rules::{Tester, heartbeat, join, owns, target};
use super::world::topic_partition;

const DAY_MS: u64 = 24 * 3_600_000;

/// The state of the queue in its first topic.
const SAVED: Option<Basis> = Some(Basis::Save { id: 7 });

/// Runs the case for each pair of events in a shard.
fn for_all_events(case: impl Fn(&QueueEvent, &QueueEvent)) {
    for first in &EVENTS {
        for second in &EVENTS {
            case(first, second);
        }
    }
}

/// A group at offset 5 of the topic `t`.
fn with_group() -> (Tester, TopicId) {
    let mut tester = Tester::with_retention();
    let topic = tester.topic("t", 1);
    tester.commit("", -1, topic_partition(topic, 0), 5).unwrap();
    (tester, topic)
}

/// A queue with a save in the topic `t`.
fn with_queue() -> (Tester, TopicId) {
    let mut tester = Tester::with_retention();
    let topic = create_queue(&mut tester);
    let save = next_save(&mut tester, topic_partition(topic, 0), 7);
    tester.ask(call(topic_partition(topic, 0), QueueStep::Save { save })).unwrap();
    (tester, topic)
}

fn described_topics(tester: &mut Tester) -> Vec<TopicId> {
    tester.describe().unwrap().offsets.iter().map(|offset| offset.partition.topic).collect()
}

/// The names that the queue has stored, in ascending order.
fn stored_names(tester: &Tester) -> Vec<(String, TopicId)> {
    let name = |record: ShardRecord| match record {
        ShardRecord::QueueTopic(_, name, id) => Some((name.to_string(), id?)),
        _ => None,
    };
    let mut names: Vec<_> = tester.state.stored().into_iter().filter_map(name).collect();
    names.sort();
    names
}

fn begins_at_zero(tester: &mut Tester, topic: TopicId, partition: usize) -> bool {
    matches!(
        open(tester, topic_partition(topic, partition)),
        Some(Basis::Commit { offset: Offset::ZERO, .. })
    )
}

#[test]
fn offsets_return_with_their_topic() {
    for_all_events(|(first, before), (second, after)| {
        for has_namesake in [false, true] {
            let (mut tester, topic) = with_group();
            tester.world.put_into_trash("t");
            before(&mut tester);
            if has_namesake {
                tester.topic("t", 1);
            }
            after(&mut tester);
            assert!(!described_topics(&mut tester).contains(&topic));
            tester.world.restore(topic, "old");
            after(&mut tester);
            assert_eq!(
                tester.committed(topic_partition(topic, 0)).offset,
                Offset::new(5),
                "{first}, {second}"
            );
        }
    });
}

#[test]
fn offsets_in_the_trash_outlast_their_retention() {
    let (mut tester, topic) = with_group();
    tester.world.put_into_trash("t");
    tester.now += 30 * DAY_MS;
    tester.clean();
    assert_eq!(tester.committed(topic_partition(topic, 0)).offset, Offset::new(5));
}

#[test]
fn purge_ends_offsets_and_saves() {
    for (mut tester, topic) in [with_group(), with_queue()] {
        tester.world.put_into_trash("t");
        tester.look();
        tester.world.purge(topic);
        tester.clean();
        tester.wait(120_000);
        tester.clean();
        let is_of_topic = |record: &ShardRecord| {
            matches!(record, ShardRecord::Offset(..) | ShardRecord::Save(..))
        };
        assert!(!tester.state.stored().iter().any(is_of_topic));
    }
}

#[test]
fn group_shows_its_lag_in_a_newer_namesake() {
    for (event, happen) in EVENTS {
        let (mut tester, _) = with_group();
        tester.world.put_into_trash("t");
        happen(&mut tester);
        let newer = tester.topic("t", 1);
        tester.look();
        assert_eq!(described_topics(&mut tester), [newer], "{event}");
        assert_eq!(tester.committed(topic_partition(newer, 0)).offset, Offset::NONE, "{event}");
    }
}

#[test]
fn next_coordinator_continues_with_a_namesake() {
    for is_purged in [false, true] {
        for is_created_before_load in [false, true] {
            let (mut tester, topic) = with_group();
            tester.world.put_into_trash("t");
            if is_purged {
                tester.world.purge(topic);
                tester.world.last_names.insert(topic, "t");
            }
            let newer = if is_created_before_load {
                let newer = tester.world.create("t", 1);
                // The next coordinator gets no notice of earlier changes.
                tester.world.take_changes();
                tester.reload();
                newer
            } else {
                tester.reload();
                tester.topic("t", 1)
            };
            tester.look();
            assert_eq!(
                described_topics(&mut tester),
                [newer],
                "{is_purged} {is_created_before_load}"
            );
        }
    }
}

#[test]
fn group_follows_the_new_name_of_a_restored_topic() {
    let (mut tester, topic) = with_group();
    tester.world.rename("t", "old");
    tester.look();
    tester.world.delete("old");
    let newer = tester.topic("old", 1);
    tester.topic("t", 1);
    tester.look();
    assert_eq!(described_topics(&mut tester), [newer]);
    assert_eq!(tester.committed(topic_partition(topic, 0)).offset, Offset::NONE);
}

#[test]
fn member_gets_a_restored_topic_again() {
    let (mut tester, topic) = with_group();
    let joined = tester.beat(join("a", &["t"])).unwrap();
    tester.world.put_into_trash("t");
    tester.look();
    let revoked = tester.beat(owns("a", joined.epoch.get(), &[topic_partition(topic, 0)])).unwrap();
    assert_eq!(target(&revoked), Some(Vec::new()));
    let released = tester.beat(owns("a", revoked.epoch.get(), &[])).unwrap();
    tester.world.restore(topic, "t");
    tester.look();
    let assigned = tester.beat(heartbeat("a", released.epoch.get())).unwrap();
    assert_eq!(target(&assigned), Some(vec![topic_partition(topic, 0)]));
    assert_eq!(tester.committed(topic_partition(topic, 0)).offset, Offset::new(5));
}

#[test]
fn queue_continues_from_its_save_after_a_restore() {
    for_all_events(|(first, before), (second, after)| {
        for name in ["t", "old"] {
            let (mut tester, topic) = with_queue();
            tester.world.put_into_trash("t");
            before(&mut tester);
            tester.world.restore(topic, name);
            after(&mut tester);
            assert_eq!(open(&mut tester, topic_partition(topic, 0)), SAVED, "{first}, {second}");
            tester.look();
            assert_eq!(stored_names(&tester), [(name.to_owned(), topic)], "{first}, {second}");
        }
    });
}

#[test]
fn queue_keeps_a_restored_topic_and_its_namesake() {
    for_all_events(|(first, before), (second, after)| {
        for (old_name, newer_name) in [("other", "t"), ("t", "other")] {
            let (mut tester, old) = with_queue();
            tester.world.put_into_trash("t");
            let newer = tester.topic("t", 1);
            before(&mut tester);
            assert!(begins_at_zero(&mut tester, newer, 0), "{first}");
            tester.world.rename("t", newer_name);
            tester.world.restore(old, old_name);
            after(&mut tester);
            assert_eq!(open(&mut tester, topic_partition(old, 0)), SAVED, "{first}, {second}");
            let topics = tester.ask(Request::Topics("g".to_owned()));
            assert_eq!(topics, Ok(ShardResponse::Topics(vec![old, newer])));
            tester.look();
            let mut names = [(old_name.to_owned(), old), (newer_name.to_owned(), newer)];
            names.sort();
            assert_eq!(stored_names(&tester), names, "{first}, {second}");
        }
    });
}

#[test]
fn queue_returns_from_a_deleted_namesake() {
    for_all_events(|(first, before), (second, after)| {
        let (mut tester, old) = with_queue();
        tester.world.put_into_trash("t");
        tester.topic("t", 1);
        before(&mut tester);
        tester.world.put_into_trash("t");
        tester.world.restore(old, "t");
        after(&mut tester);
        assert_eq!(open(&mut tester, topic_partition(old, 0)), SAVED, "{first}, {second}");
    });
}

#[test]
fn added_partition_of_a_namesake_starts_at_zero() {
    let (mut tester, _) = with_queue();
    tester.world.grow("t", 2);
    let old = tester.world.topics["t"].id;
    assert!(begins_at_zero(&mut tester, old, 1));
    tester.world.put_into_trash("t");
    let newer = tester.topic("t", 1);
    tester.look();
    tester.world.grow("t", 2);
    tester.look();
    assert!(begins_at_zero(&mut tester, newer, 1));
}
