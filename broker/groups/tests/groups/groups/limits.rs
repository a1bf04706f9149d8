//! The limits of groups, shards, brokers and requests.

use thalweg_groups::{
    Commit, CommitItem, DeleteOffsets, FetchOffsets, GroupError, GroupOptions, Heartbeat, Request,
    ShardResponse,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, TopicPartition};

use super::rules::{Tester, heartbeat, join, owns, static_join, target};
use super::sim::with_context;
use super::world::topic_partition;

fn of_group(group: &str, beat: Heartbeat) -> Heartbeat {
    Heartbeat { group: group.to_owned(), ..beat }
}

fn with_pattern(pattern: &str, beat: Heartbeat) -> Heartbeat {
    let pattern = Some(pattern.to_owned());
    Heartbeat { names: Some(Vec::new()), pattern, ..beat }
}

fn fetch(partitions: Vec<TopicPartition>) -> Request {
    Request::FetchOffsets(FetchOffsets {
        group: "g".to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        partitions: Some(partitions),
        requires_stable: false,
        follows_names: false,
        log_ranges: Some(thalweg_groups::LogRanges::new()),
    })
}

fn delete(partitions: Vec<TopicPartition>) -> Request {
    Request::DeleteOffsets(DeleteOffsets { group: "g".to_owned(), partitions })
}

fn commit(offsets: &[(TopicPartition, i64)]) -> Request {
    let item = |(partition, offset): &(TopicPartition, i64)| CommitItem {
        partition: *partition,
        offset: Offset::new(*offset),
        leader_epoch: LeaderEpoch::new(0),
        metadata: String::new(),
    };
    let items = offsets.iter().map(item).collect();
    let group = "g".to_owned();
    let member = String::new();
    let epoch = MemberEpoch::NONE;
    Request::Commit(Commit { group, member, instance: None, epoch, is_strict: true, items })
}

#[test]
fn members_of_all_groups_are_limited() {
    let mut tester = Tester::with(GroupOptions { members_all_max: 3, ..GroupOptions::default() });
    tester.topic("t", 4);
    tester.beat(static_join("a", "one")).unwrap();
    tester.beat(join("b", &["t"])).unwrap();
    tester.beat(of_group("h", join("c", &["t"]))).unwrap();
    for group in ["g", "h", "another"] {
        let full = tester.beat(of_group(group, join("d", &["t"]))).unwrap_err();
        assert!(matches!(full, GroupError::TooManyMembers { members: 3, .. }), "{full:?}");
        assert_eq!(full.code(), ErrorCode::GroupFull);
    }
    assert_eq!(tester.state.groups().count(), 2, "a refused member leaves no group behind");
    // Replacing a member or joining again does not add one.
    tester.beat(heartbeat("a", -2)).unwrap();
    tester.beat(static_join("e", "one")).unwrap();
    tester.beat(join("b", &["t"])).unwrap();
    tester.reload();
    assert_eq!(tester.state.groups().members(), 3);
    assert!(tester.beat(join("d", &["t"])).is_err());
    tester.beat(of_group("h", heartbeat("c", -1))).unwrap();
    tester.beat(join("d", &["t"])).unwrap();
    tester.wait(20_000);
    assert_eq!((tester.state.groups().members(), tester.state.groups().count()), (0, 0));
}

#[test]
fn partitions_in_a_request_are_limited() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    tester.commit("", -1, topic_partition(t, 0), 5).unwrap();
    let many = vec![topic_partition(t, 0); 100_001];
    let offsets: Vec<_> = many.iter().map(|topic_partition| (*topic_partition, 1)).collect();
    for request in [fetch(many.clone()), delete(many.clone()), commit(&offsets)] {
        let refused = tester.ask(request).unwrap_err();
        assert_eq!(refused.code(), ErrorCode::InvalidRequest);
        assert!(refused.to_string().contains("100001 partitions"), "{refused}");
    }
    assert_eq!(
        tester.committed(topic_partition(t, 0)).offset,
        Offset::new(5),
        "nothing has changed"
    );
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let refused = tester.beat(owns("a", a, &many)).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::InvalidRequest);
}

#[test]
fn repeated_partition_gets_two_results() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let one = topic_partition(t, 0);
    let two = topic_partition(t, 1);
    let committed = tester.ask(commit(&[(one, 5), (two, 6), (one, 9), (one, 7)]));
    assert_eq!(
        committed,
        Ok(ShardResponse::Done(vec![(one, Ok(())), (two, Ok(())), (one, Ok(())), (one, Ok(()))]))
    );
    let Ok(ShardResponse::Offsets(found)) = tester.ask(fetch(vec![one, two, one])) else {
        panic!()
    };
    let found: Vec<_> = found
        .into_iter()
        .map(|(topic_partition, offset)| (topic_partition, offset.unwrap().offset.get()))
        .collect();
    assert_eq!(found, [(one, 7), (two, 6), (one, 7)], "the last one counts");
    let deleted = tester.ask(delete(vec![one, one]));
    assert_eq!(deleted, Ok(ShardResponse::Done(vec![(one, Ok(())), (one, Ok(()))])));
    assert_eq!(tester.committed(one).offset, Offset::NONE);
    assert_eq!(tester.committed(two).offset, Offset::new(6));
}

/// With many patterns in use, a change must not compile all of them again, which would use a whole
/// core.
#[test]
#[ignore = "slow: takes seconds"]
fn pattern_is_compiled_only_once() {
    let mut tester = Tester::new();
    tester.topic("t-0", 1);
    for number in 0..300 {
        let group = format!("g-{number}");
        let pattern = format!("t-.*|{number}");
        tester.beat(of_group(&group, with_pattern(&pattern, join("a", &[])))).unwrap();
        tester.beat(of_group(&group, with_pattern(&pattern, join("b", &[])))).unwrap();
    }
    assert_eq!(tester.state.groups().compilations(), 300);
    for number in 1..5 {
        tester.topic(&format!("t-{number}"), 1);
        tester.look();
    }
    tester.beat(of_group("g-7", heartbeat("b", -1))).unwrap();
    assert_eq!(tester.state.groups().compilations(), 300);
    // The pattern in a request that is refused for another reason is not compiled.
    let stranger = with_pattern("another-.*", heartbeat("nobody", 3));
    assert!(tester.beat(of_group("g-7", stranger)).is_err());
    assert_eq!(tester.state.groups().compilations(), 300);
}

#[test]
fn patterns_of_a_group_are_limited() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    for number in 0..100 {
        let pattern = format!("t|{number}");
        tester.beat(with_pattern(&pattern, join(&format!("m-{number}"), &[]))).unwrap();
    }
    let one_more = tester.beat(with_pattern("t|more", join("more", &[])));
    assert!(matches!(one_more, Err(GroupError::InvalidPattern { .. })), "{one_more:?}");
    tester.beat(with_pattern("t|7", join("more", &[]))).unwrap();
    let other = of_group("h", with_pattern("t|more", join("more", &[])));
    let other = tester.beat(other).unwrap();
    assert_eq!(target(&other), Some(vec![topic_partition(t, 0)]), "other groups are unchanged");
}

/// A commit in Kafka's protocol.
fn lenient_commit(group: &str, offsets: &[(TopicPartition, i64)]) -> Request {
    let Request::Commit(commit) = commit(offsets) else { panic!("no commit") };
    Request::Commit(Commit { group: group.to_owned(), is_strict: false, ..commit })
}

#[test]
fn lenient_commit_takes_any_offset_and_name() {
    let mut tester = Tester::new();
    let partition = topic_partition(tester.topic("t", 1), 0);
    let long = "g".repeat(256);
    for (group, offset) in [("g", -1), ("g", -2), ("", 0), (long.as_str(), 0)] {
        let answer = tester.ask(lenient_commit(group, &[(partition, offset)]));
        let Ok(ShardResponse::Done(each)) = answer else { panic!("{answer:?}") };
        assert_eq!(each, [(partition, Ok(()))], "{group:?} at {offset}");
    }
}

/// Each record repeats the name, so a short request could otherwise write gigabytes.
#[test]
fn long_name_lowers_the_limits_on_partitions() {
    let mut tester = Tester::new();
    let topic = tester.topic("t", 10_000);
    let name = "g".repeat(32_767);
    let mut commit = |numbers: std::ops::Range<usize>| {
        let offsets: Vec<_> = numbers.map(|number| (topic_partition(topic, number), 0)).collect();
        let request = lenient_commit(&name, &offsets);
        let mut round = with_context(&tester.world, 0, |it| tester.state.round(vec![request], it));
        round.answers.remove(0).map(drop).map_err(|error| error.to_string().replace(&name, ""))
    };
    assert!(commit(0..1_025).unwrap_err().contains("the maximum is 1024"));
    for first in (0..8_192).step_by(1_024) {
        assert_eq!(commit(first..first + 1_024), Ok(()));
    }
    assert!(commit(8_192..8_193).unwrap_err().contains("at most 8192 partitions"));
    assert_eq!(commit(0..1_024), Ok(()), "these partitions have offsets already");
}

#[test]
fn ended_group_can_be_deleted_for_ten_minutes() {
    let mut tester = Tester::new();
    for (wait_ms, expected) in [(600_000, true), (600_001, false)] {
        tester.beat(join("a", &["t"])).unwrap();
        tester.beat(heartbeat("a", -1)).unwrap();
        tester.wait(wait_ms);
        assert_eq!(tester.ask(Request::Delete("g".to_owned())).is_ok(), expected);
    }
}
