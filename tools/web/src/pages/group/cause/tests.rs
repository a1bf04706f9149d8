use std::time::Duration;

use thalweg_operations::monitor::Member;

use super::*;

const GROWS: Option<i64> = Some(100);
const SHRINKS: Option<i64> = Some(-1_200);

/// A stable group with one member. Each partition is given by its lag and its writes per second, and has old timestamps.
fn group(partitions: &[(i64, i64)]) -> Group {
    let followed = |(partition, &(lag, writes))| Followed {
        topic: "events".to_owned(),
        partition,
        committed: Some(0),
        high_watermark: Some(lag),
        lag_records: Some(lag),
        lag_ms: Some(3_600_000),
        lag_trend: None,
        written_per_second: Some(Rate::of(writes, Duration::from_secs(1))),
        read_per_second: None,
        stalled_ms: Some(4_000),
        owner: Some("a".to_owned()),
    };
    let member = Member {
        member: "a".to_owned(),
        client: String::new(),
        host: String::new(),
        epoch: 1,
        heartbeat_age_ms: 0,
        partitions_owned: partitions.len(),
        partitions_target: partitions.len(),
    };
    Group {
        group: "alerts".to_owned(),
        state: GroupState::Stable.name(),
        lag_records: None,
        lag_ms: None,
        lag_trend: None,
        written_per_second: None,
        read_per_second: None,
        commits_per_minute: 0,
        rebalances: 0,
        members: vec![member],
        partitions: (0..).zip(partitions).map(followed).collect(),
    }
}

fn cause(group: &Group, trend: Option<i64>) -> &'static str {
    Cause::of(group, trend).name()
}

#[test]
fn each_cause_hides_the_later_ones() {
    let mut group = group(&[(600, 10), (600, 10), (600, 10)]);
    assert_eq!(cause(&group, GROWS), "slow-consumers");
    assert_eq!(cause(&group, None), "measuring");
    group.partitions[1].lag_records = Some(5_000);
    assert_eq!(cause(&group, GROWS), "slow-consumers", "much lag alone is not hot");
    group.partitions[1].written_per_second = Some(Rate::of(50, Duration::from_secs(1)));
    assert!(matches!(Cause::of(&group, GROWS), Cause::HotPartition(it) if it.partition == 1));
    assert!(matches!(Cause::of(&group, SHRINKS), Cause::CatchingUp { remaining_ms: 62_000 }));
    for partition in &mut group.partitions {
        partition.lag_ms = Some(3_000);
    }
    assert_eq!(cause(&group, SHRINKS), "keeping-up");
    group.partitions[2].stalled_ms = Some(STALLED_MS_MIN);
    assert!(matches!(Cause::of(&group, SHRINKS), Cause::StuckPartition(it) if it.partition == 2));
    group.state = GroupState::Reconciling.name();
    assert_eq!(cause(&group, SHRINKS), "rebalancing");
    group.members.clear();
    assert_eq!(cause(&group, SHRINKS), "no-members");
    for partition in &mut group.partitions {
        partition.lag_records = Some(0);
    }
    assert_eq!(cause(&group, SHRINKS), "caught-up");
    group.partitions[0].lag_records = None;
    assert_eq!(cause(&group, SHRINKS), "no-leader");
    for partition in &mut group.partitions {
        partition.topic.clear();
    }
    assert_eq!(cause(&group, SHRINKS), "no-offsets");
}

#[test]
fn old_timestamps_alone_do_not_make_a_group_slow() {
    assert_eq!(cause(&group(&[(50, 10), (0, 0)]), GROWS), "keeping-up");
}

#[test]
fn only_partition_is_not_hot() {
    assert_eq!(cause(&group(&[(5_000, 10)]), GROWS), "slow-consumers");
}

/// Samples of a lag that falls with a commit every 5 s, at every phase of these commits.
fn trends(written: i64, read: i64) -> impl Iterator<Item = Option<i64>> {
    (0..5).map(move |phase| {
        let lag = |second: i64| 100_000 + written * second - read * ((second + phase) / 5 * 5);
        let lags: Vec<_> = (0..30).map(|index| (index * 2_000, Some(lag(index * 2)))).collect();
        trend(&lags)
    })
}

#[test]
fn trend_does_not_follow_the_commits() {
    assert!(trends(100, 100).all(|trend| trend == Some(0)));
    assert!(trends(100, 90).all(|trend| trend > Some(0)));
    assert!(trends(100, 110).all(|trend| trend.is_some_and(i64::is_negative)));
}

#[test]
fn trend_needs_samples_of_both_periods() {
    assert_eq!(trend(&[]), None);
    assert_eq!(trend(&[(0, Some(9)), (13_000, Some(1))]), None);
    assert_eq!(trend(&[(0, Some(9)), (20_000, None)]), None);
    assert_eq!(trend(&[(0, Some(9)), (20_000, Some(1))]), Some(-8));
}
