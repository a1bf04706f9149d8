//! The limits of groups, shards, brokers and requests.

use thalweg_groups::{
    Answer, Commit, CommitItem, DeleteOffsets, FetchOffsets, GroupError, GroupOptions, Heartbeat,
    Request,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, TopicPartition};

use super::rules::{Tester, heartbeat, join, owns, static_join, target};
use super::world::at;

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
    let (group, member) = ("g".to_owned(), String::new());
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
    assert_eq!(tester.groups.count(), 2, "a refused member leaves no group behind");
    // Replacing a member or joining again does not add one.
    tester.beat(heartbeat("a", -2)).unwrap();
    tester.beat(static_join("e", "one")).unwrap();
    tester.beat(join("b", &["t"])).unwrap();
    tester.reload();
    assert_eq!(tester.groups.members(), 3);
    assert!(tester.beat(join("d", &["t"])).is_err());
    tester.beat(of_group("h", heartbeat("c", -1))).unwrap();
    tester.beat(join("d", &["t"])).unwrap();
    tester.wait(20_000);
    assert_eq!((tester.groups.members(), tester.groups.count()), (0, 0));
}

#[test]
fn partitions_in_a_request_are_limited() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    tester.commit("", -1, at(t, 0), 5).unwrap();
    let many = vec![at(t, 0); 100_001];
    let offsets: Vec<_> = many.iter().map(|at| (*at, 1)).collect();
    for request in [fetch(many.clone()), delete(many.clone()), commit(&offsets)] {
        let refused = tester.ask(request).unwrap_err();
        assert_eq!(refused.code(), ErrorCode::InvalidRequest);
        assert!(refused.to_string().contains("100001 partitions"), "{refused}");
    }
    assert_eq!(tester.committed(at(t, 0)).offset, Offset::new(5), "nothing has changed");
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let refused = tester.beat(owns("a", a, &many)).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::InvalidRequest);
}

#[test]
fn repeated_partition_gets_two_results() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let (one, two) = (at(t, 0), at(t, 1));
    let committed = tester.ask(commit(&[(one, 5), (two, 6), (one, 9), (one, 7)]));
    assert_eq!(
        committed,
        Ok(Answer::Done(vec![(one, Ok(())), (two, Ok(())), (one, Ok(())), (one, Ok(()))]))
    );
    let Ok(Answer::Offsets(found)) = tester.ask(fetch(vec![one, two, one])) else { panic!() };
    let found: Vec<_> =
        found.into_iter().map(|(at, offset)| (at, offset.unwrap().offset.get())).collect();
    assert_eq!(found, [(one, 7), (two, 6), (one, 7)], "the last one counts");
    let deleted = tester.ask(delete(vec![one, one]));
    assert_eq!(deleted, Ok(Answer::Done(vec![(one, Ok(())), (one, Ok(()))])));
    assert_eq!(tester.committed(one).offset, Offset::NONE);
    assert_eq!(tester.committed(two).offset, Offset::new(6));
}

/// With many patterns in use, a change must not compile all of them again, which would use a whole core.
#[test]
#[ignore = "slow: takes seconds"]
fn pattern_is_compiled_only_once() {
    let mut tester = Tester::new();
    tester.topic("t-0", 1);
    for number in 0..300 {
        let (group, pattern) = (format!("g-{number}"), format!("t-.*|{number}"));
        tester.beat(of_group(&group, with_pattern(&pattern, join("a", &[])))).unwrap();
        tester.beat(of_group(&group, with_pattern(&pattern, join("b", &[])))).unwrap();
    }
    assert_eq!(tester.groups.compilations(), 300);
    for number in 1..5 {
        tester.topic(&format!("t-{number}"), 1);
        tester.look();
    }
    tester.beat(of_group("g-7", heartbeat("b", -1))).unwrap();
    assert_eq!(tester.groups.compilations(), 300);
    // The pattern in a request that is refused for another reason is not compiled.
    let stranger = with_pattern("another-.*", heartbeat("nobody", 3));
    assert!(tester.beat(of_group("g-7", stranger)).is_err());
    assert_eq!(tester.groups.compilations(), 300);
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
    assert_eq!(target(&other), Some(vec![at(t, 0)]), "other groups are unchanged");
}
