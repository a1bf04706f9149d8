//! The partitions of a group in its description and metrics.

use thalweg_groups::{CommittedOffset, FetchOffsets, Request, ShardResponse};
use thalweg_protocol::{MemberEpoch, Offset, TopicPartition};

use super::rules::{Tester, heartbeat, join};
use super::world::topic_partition;

/// The partitions of the group with their committed offsets.
fn described(tester: &mut Tester) -> Vec<(TopicPartition, i64)> {
    let offsets = tester.describe().unwrap().offsets;
    offsets.iter().map(|one| (one.partition, one.committed.offset.get())).collect()
}

#[test]
fn partitions_added_while_group_is_down() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let epoch = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.commit("a", epoch, topic_partition(t, 0), 5).unwrap();
    tester.beat(heartbeat("a", MemberEpoch::LEAVE.get())).unwrap();
    tester.world.grow("t", 3);
    tester.look();
    let expected =
        [(topic_partition(t, 0), 5), (topic_partition(t, 1), -1), (topic_partition(t, 2), -1)];
    assert_eq!(described(&mut tester), expected);
    tester.reload();
    assert_eq!(described(&mut tester), expected);
}

/// Offsets of a group without members may belong to a program that reads only some partitions.
#[test]
fn partitions_of_group_without_members() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 3);
    tester.commit("", -1, topic_partition(t, 1), 5).unwrap();
    assert_eq!(described(&mut tester), [(topic_partition(t, 1), 5)]);
}

/// The lag of a group without members begins with the new topic.
#[test]
fn topic_that_replaced_a_deleted_one() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let epoch = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.commit("a", epoch, topic_partition(t, 1), 5).unwrap();
    tester.beat(heartbeat("a", MemberEpoch::LEAVE.get())).unwrap();
    tester.world.delete("t");
    tester.look();
    assert!(described(&mut tester).is_empty());
    let replacement = tester.topic("t", 3);
    tester.look();
    let expected: Vec<_> =
        (0..3).map(|number| (topic_partition(replacement, number), -1)).collect();
    assert_eq!(described(&mut tester), expected);
    tester.reload();
    // By now, the offsets of the deleted topic would be deleted, too, and the group with them.
    tester.clean();
    tester.now += 60_000;
    tester.clean();
    assert_eq!(described(&mut tester), expected);
    // Members start as in any new topic.
    let fetch = FetchOffsets {
        group: "g".to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        partitions: None,
        requires_stable: false,
        follows_names: false,
        log_ranges: Some(thalweg_groups::LogRanges::new()),
    };
    assert_eq!(tester.ask(Request::FetchOffsets(fetch)), Ok(ShardResponse::Offsets(Vec::new())));
    assert_eq!(tester.committed(topic_partition(replacement, 1)), CommittedOffset::NONE);
}

/// By default, Kafka's consumers would start at the end, minutes after the creation.
#[test]
fn member_that_waits_for_its_topic_begins_at_offset_zero() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let epoch = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.commit("a", epoch, topic_partition(t, 0), 5).unwrap();
    tester.world.delete("t");
    tester.look();
    for _ in 0..3 {
        tester.clean();
        tester.beat(join("a", &["t"])).unwrap();
        tester.now += 30_000;
    }
    let partition = topic_partition(tester.topic("t", 1), 0);
    tester.look();
    let fetch = FetchOffsets {
        group: "g".to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        partitions: Some(vec![partition]),
        requires_stable: false,
        follows_names: true,
        log_ranges: Some(thalweg_groups::LogRanges::new()),
    };
    let first = CommittedOffset { offset: Offset::ZERO, ..CommittedOffset::NONE };
    let expected = ShardResponse::Offsets(vec![(partition, Ok(first))]);
    assert_eq!(tester.ask(Request::FetchOffsets(fetch)), Ok(expected));
}

/// The offsets of a deleted topic remain for a while, in case the broker's metadata is outdated.
#[test]
fn deleted_topic() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let u = tester.topic("u", 1);
    for topic in [t, u] {
        tester.commit("", -1, topic_partition(topic, 0), 5).unwrap();
    }
    tester.world.delete("t");
    tester.clean();
    assert_eq!(described(&mut tester), [(topic_partition(u, 0), 5)]);
}
