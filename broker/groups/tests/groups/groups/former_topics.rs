//! Topics that a group has left are no part of its lag, and only a set retention ends their
//! offsets.

use thalweg_groups::{GroupContext, Heartbeat, Request, ShardRecord};
use thalweg_protocol::{Offset, TopicId};

use super::rules::{Tester, heartbeat, join};
use super::sim::with_context;
use super::world::topic_partition;

const DAY_MS: u64 = 24 * 3_600_000;

/// A group with old offsets in the topics `old` and `new`, and without members.
fn with_offsets(mut tester: Tester) -> (Tester, [TopicId; 2]) {
    let topics = ["old", "new"].map(|name| tester.topic(name, 1));
    for topic in topics {
        tester.commit("", -1, topic_partition(topic, 0), 5).unwrap();
    }
    tester.now += 30 * DAY_MS;
    (tester, topics)
}

/// The same group, which has just left `old`. Its member `b` reads `new`.
fn after_departure(tester: Tester) -> (Tester, [TopicId; 2]) {
    let (mut tester, topics) = with_offsets(tester);
    tester.beat(join("a", &["old"])).unwrap();
    tester.beat(join("b", &["new"])).unwrap();
    assert_eq!(in_metrics(&tester), topics);
    tester.beat(heartbeat("a", -1)).unwrap();
    (tester, topics)
}

fn in_metrics(tester: &Tester) -> Vec<TopicId> {
    let none = thalweg_groups::RestingGroups::new();
    let census = with_context(&tester.world, tester.now, |it| tester.state.group_census(&none, it));
    census.figures[0].offsets.iter().map(|(topic_partition, ..)| topic_partition.topic).collect()
}

/// Lets time pass without a tick, so that no session ends.
fn is_kept_after(tester: &mut Tester, days: u64, topic: TopicId) -> bool {
    tester.now += days * DAY_MS;
    tester.clean();
    tester.committed(topic_partition(topic, 0)).offset != Offset::NONE
}

fn has_departure(records: &[ShardRecord]) -> bool {
    records.iter().any(|record| matches!(record, ShardRecord::Departure(..)))
}

#[test]
fn offsets_stay_without_a_set_retention() {
    let (mut tester, [old, new]) = after_departure(Tester::new());
    assert!(is_kept_after(&mut tester, 400, old));
    assert_eq!(in_metrics(&tester), [new]);
}

#[test]
fn retention_counts_from_the_departure_across_loads() {
    let (mut tester, [old, new]) = after_departure(Tester::with_retention());
    assert_eq!(tester.describe().unwrap().former_topics, [old]);
    for _ in 0..7 {
        assert_eq!(in_metrics(&tester), [new]);
        assert!(is_kept_after(&mut tester, 1, old));
        tester.reload();
    }
    tester.now += 1_000;
    for uncertainty_ms in [None, Some(6_000)] {
        let round = with_context(&tester.world, tester.now, |context| {
            tester.state.clean(&GroupContext { uncertainty_ms, ..*context })
        });
        assert_eq!(round.records, []);
    }
    assert!(!is_kept_after(&mut tester, 0, old));
    assert!(!has_departure(&tester.state.stored()));
    assert!(is_kept_after(&mut tester, 100, new));
}

#[test]
fn short_return_restarts_the_retention() {
    let (mut tester, [old, _]) = after_departure(Tester::with_retention());
    tester.now += 6 * DAY_MS;
    tester.beat(Heartbeat { pattern: Some("ol[d]".to_owned()), ..join("c", &[]) }).unwrap();
    tester.beat(heartbeat("c", -1)).unwrap();
    assert!(is_kept_after(&mut tester, 7, old));
    assert!(!is_kept_after(&mut tester, 1, old));
}

#[test]
fn stopped_group_returns_to_a_topic_only_by_a_commit() {
    let (mut tester, [old, new]) = after_departure(Tester::new());
    tester.beat(heartbeat("b", -1)).unwrap();
    tester.reload();
    assert_eq!(in_metrics(&tester), [new]);
    tester.commit("", -1, topic_partition(old, 0), 6).unwrap();
    assert_eq!(in_metrics(&tester), [old, new]);
}

#[test]
fn member_with_a_wrong_topic_leaves_no_trace() {
    let (mut tester, topics) = with_offsets(Tester::new());
    tester.beat(join("a", &["missing"])).unwrap();
    assert_eq!(in_metrics(&tester), topics);
    tester.topic("missing", 1);
    tester.look();
    tester.beat(heartbeat("a", -1)).unwrap();
    assert_eq!(in_metrics(&tester), topics);
    assert!(!has_departure(&tester.state.stored()));
}

#[test]
fn replacement_of_a_former_topic_is_not_read() {
    let (mut tester, [_, new]) = after_departure(Tester::new());
    tester.beat(heartbeat("b", -1)).unwrap();
    tester.world.delete("old");
    tester.topic("old", 1);
    tester.look();
    assert_eq!(in_metrics(&tester), [new]);
}

#[test]
fn deleted_group_leaves_no_departure() {
    let (mut tester, _) = after_departure(Tester::new());
    tester.beat(heartbeat("b", -1)).unwrap();
    tester.ask(Request::Delete("g".to_owned())).unwrap();
    assert_eq!(tester.log.load(&tester.options, true).stored(), []);
}

#[test]
fn members_and_commits_count_as_use() {
    let (mut tester, [_, new]) = after_departure(Tester::new());
    let unused_after_a_day = |tester: &mut Tester| {
        tester.now += DAY_MS;
        tester.describe().unwrap().unused_ms
    };
    assert_eq!(unused_after_a_day(&mut tester), Some(0));
    tester.beat(heartbeat("b", -1)).unwrap();
    assert_eq!(unused_after_a_day(&mut tester), Some(DAY_MS));
    tester.commit("", -1, topic_partition(new, 0), 6).unwrap();
    assert_eq!(unused_after_a_day(&mut tester), Some(DAY_MS));
}
