//! The order in which unused groups make room for new groups.

use thalweg_groups::{EvictableGroup, Request, ShardResponse};
use thalweg_protocol::{MemberEpoch, TopicPartition};

use super::rules::{Tester, commit_by, heartbeat, join};
use super::world::topic_partition;

const HOUR_MS: u64 = 3_600_000;

/// One run of a consumer, which commits and leaves.
fn run(tester: &mut Tester, group: &str, user: Option<&str>, partition: TopicPartition) {
    let mut ask = |request: Request| match user {
        Some(user) => tester.ask(request.sent_by(user)).unwrap(),
        None => tester.ask(request).unwrap(),
    };
    let in_group =
        |beat| Request::Heartbeat(thalweg_groups::Heartbeat { group: group.to_owned(), ..beat });
    let ShardResponse::Heartbeat(joined) = ask(in_group(join("m", &["t"]))) else { panic!() };
    ask(commit_by(group, "m", joined.epoch, partition, 5));
    ask(in_group(heartbeat("m", -1)));
    tester.wait(1_000);
}

fn find(tester: &mut Tester, user: Option<&str>) -> Option<EvictableGroup> {
    match tester.ask(Request::FindEvictable(user.map(Into::into))) {
        Ok(ShardResponse::Evictable(found)) => found,
        other => panic!("{other:?}"),
    }
}

fn evict_all(tester: &mut Tester, user: Option<&str>) -> Vec<String> {
    let next = || {
        let found = find(tester, user)?;
        tester.ask(Request::Evict(user.map(Into::into), found.clone())).unwrap();
        Some(found.group.to_string())
    };
    std::iter::from_fn(next).take(10).collect()
}

#[test]
fn groups_that_ran_once_go_first_and_the_oldest_first() {
    let mut tester = Tester::new();
    let partition = topic_partition(tester.topic("t", 1), 0);
    for group in ["monthly", "weekly", "monthly", "weekly", "once-b", "once-a"] {
        run(&mut tester, group, None, partition);
    }
    tester.wait(8 * 24 * HOUR_MS);
    for group in ["daily", "daily", "once-c"] {
        run(&mut tester, group, None, partition);
    }
    tester.clean();
    tester.reload();
    assert_eq!(evict_all(&mut tester, None), ["once-b", "once-a", "once-c", "monthly", "weekly"]);
    assert_eq!(tester.state.groups().count(), 1);
}

#[test]
fn long_first_run_keeps_a_group() {
    let mut tester = Tester::new();
    let partition = topic_partition(tester.topic("t", 1), 0);
    for (wait_ms, is_evictable) in [(0, true), (HOUR_MS / 2, true), (HOUR_MS, false)] {
        tester.wait(wait_ms);
        tester.ask(commit_by("flink", "", MemberEpoch::NONE, partition, 5)).unwrap();
        assert_eq!(find(&mut tester, None).is_some(), is_evictable);
    }
}

#[test]
fn group_of_another_user_stays_for_a_week() {
    let mut tester = Tester::new();
    let partition = topic_partition(tester.topic("t", 1), 0);
    run(&mut tester, "theirs", Some("billing"), partition);
    run(&mut tester, "own", Some("tests"), partition);
    assert_eq!(evict_all(&mut tester, Some("tests")), ["own"]);
    tester.wait(8 * 24 * HOUR_MS);
    assert_eq!(evict_all(&mut tester, Some("tests")), ["theirs"]);
}

#[test]
fn group_that_returns_in_time_stays() {
    let mut tester = Tester::new();
    let partition = topic_partition(tester.topic("t", 1), 0);
    run(&mut tester, "g", None, partition);
    let found = find(&mut tester, None).unwrap();
    run(&mut tester, "g", None, partition);
    tester.ask(Request::Evict(None, found)).unwrap();
    assert_eq!(tester.committed(partition).offset.get(), 5);
}
