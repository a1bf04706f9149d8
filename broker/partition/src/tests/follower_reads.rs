//! Consumers that read from a follower.

use futures_util::FutureExt;
use thalweg_harness::CapturedLog;
use thalweg_protocol::{BrokerId, ErrorCode, Isolation, LeaderEpoch, Offset};
use thalweg_storage::ReadError;

use super::node::ReplicaNode;
use super::{diverged, pair};
use crate::{CommitWatcher, ReadFrom, ReadRequest, ReplicaDurability};

const NOT_LEADER: Result<bool, ErrorCode> = Err(ErrorCode::NotLeader);

fn request(offset: i64) -> ReadRequest {
    ReadRequest {
        from: ReadFrom::InSyncReplica,
        isolation: Isolation::ReadUncommitted,
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::new(offset),
        bytes_max: 1 << 20,
        at_least_one: true,
    }
}

/// Whether the read returns records.
fn read(node: &ReplicaNode, request: &ReadRequest) -> Result<bool, ErrorCode> {
    node.partition.fetch(request).map(|it| it.bytes() > 0).map_err(|error| error.code())
}

/// Both replicas know that `records` records are committed.
fn committed(records: i32) -> (ReplicaNode, ReplicaNode) {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    (0..records).for_each(|sequence| drop(leader.append(sequence).unwrap()));
    follower.fetch(&leader);
    follower.fetch(&leader);
    assert_eq!(follower.high_watermark(), i64::from(records), "vacuous");
    (leader, follower)
}

fn choose(leader: &ReplicaNode, offset: i64) -> Option<i32> {
    let candidates = [3, 2].map(BrokerId::new).into_iter();
    leader.partition.choose_read_replica(candidates, Offset::new(offset)).map(BrokerId::get)
}

#[test]
fn consumer_of_a_follower_waits_for_the_commit() {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    drop(leader.append(0).unwrap());
    follower.fetch(&leader);
    assert_eq!(follower.log_end(), 1, "vacuous");
    assert_eq!([0, 1].map(|offset| read(&follower, &request(offset))), [Ok(false); 2]);
    let reader = CommitWatcher::new(vec![follower.partition.clone()]);
    assert!(reader.changed().now_or_never().is_none());
    follower.fetch(&leader);
    assert!(reader.changed().now_or_never().is_some());
    assert_eq!(read(&follower, &request(0)), Ok(true));
}

#[test]
fn consumer_of_a_follower_learns_that_its_role_ends() {
    for is_deleted in [false, true] {
        let (_leader, follower) = committed(1);
        assert_eq!(read(&follower, &request(1)), Ok(false));
        let reader = CommitWatcher::new(vec![follower.partition.clone()]);
        assert!(reader.changed().now_or_never().is_none());
        if is_deleted {
            follower.partition.delete().unwrap();
        } else {
            follower.partition.resign();
        }
        assert!(reader.changed().now_or_never().is_some());
        // A replica without a role knows no leader.
        assert_eq!(read(&follower, &request(1)), Err(ErrorCode::LeaderNotAvailable));
    }
}

#[test]
fn only_the_leader_rejects_a_position() {
    let (leader, follower) = committed(2);
    leader.partition.delete_below(Some(Offset::new(1))).unwrap();
    follower.fetch(&leader);
    let later = LeaderEpoch::new(2);
    for (request, code) in [
        (request(0), ErrorCode::OffsetOutOfRange),
        (request(3), ErrorCode::OffsetOutOfRange),
        (ReadRequest { last_epoch: later, ..request(1) }, ErrorCode::LogTruncated),
        (ReadRequest { leader_epoch: later, ..request(1) }, ErrorCode::UnknownLeaderEpoch),
    ] {
        assert_eq!((read(&leader, &request), read(&follower, &request)), (Err(code), NOT_LEADER));
    }
    assert_eq!(read(&follower, &request(1)), Ok(true));
}

#[test]
fn leader_logs_the_first_consumer_that_is_ahead() {
    for ahead in [request(3), ReadRequest { last_epoch: LeaderEpoch::new(2), ..request(1) }] {
        let (leader, follower) = committed(2);
        leader.partition.delete_below(Some(Offset::new(1))).unwrap();
        let log = CapturedLog::of_thread();
        let lines = || log.text().matches("a consumer is ahead of this log").count();
        assert_eq!(read(&leader, &request(0)), Err(ErrorCode::OffsetOutOfRange));
        assert_eq!(read(&leader, &request(2)), Ok(false));
        assert_eq!(read(&follower, &ahead), NOT_LEADER);
        assert_eq!(lines(), 0);
        for _ in 0..2 {
            read(&leader, &ahead).unwrap_err();
            assert_eq!(lines(), 1);
        }
    }
}

#[test]
fn read_at_the_highest_offset_reports_no_loss() {
    let (leader, _follower) = committed(2);
    let log = CapturedLog::of_thread();
    let lines = || log.text().matches("a consumer is ahead of this log").count();
    assert_eq!(read(&leader, &request(i64::MAX)), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(lines(), 0);
    read(&leader, &request(3)).unwrap_err();
    assert_eq!(lines(), 1, "the one warning is left for a real consumer");
}

#[test]
fn read_that_outlasts_the_leadership_reports_no_loss() {
    let (former, successor) = committed(2);
    let damage = ReadError::Corrupt {
        path: "segment".into(),
        from: Offset::ZERO,
        next_good: Offset::new(1),
        is_lost: false,
    };
    assert!(former.partition.may_repair(&damage));
    former.follow(&successor, 9);
    assert!(former.partition.may_repair(&damage));
}

#[test]
fn follower_outside_the_isr_serves_nobody() {
    let (_leader, follower) = committed(1);
    assert_eq!(read(&follower, &request(0)), Ok(true));
    follower.partition.set_joining(true);
    assert_eq!(read(&follower, &request(0)), NOT_LEADER);
}

/// Its last two records were committed in a history that the new leader lacks.
#[test]
fn follower_serves_only_after_the_comparison() {
    let (leader, follower) = diverged(ReplicaDurability::Replicated);
    assert_eq!(read(&follower, &request(1)), NOT_LEADER);
    (0..3).for_each(|_| _ = follower.fetch(&leader));
    assert_eq!(read(&follower, &request(1)), Ok(true));
}

#[test]
fn leader_chooses_an_in_sync_follower_with_the_offset() {
    let (leader, follower) = committed(1);
    drop(leader.append(1).unwrap());
    assert_eq!((choose(&leader, 2), leader.partition.has_redirected()), (None, false));
    assert_eq!((choose(&leader, 1), leader.partition.has_redirected()), (Some(2), true));
    leader.lead(2, &[1, 2]);
    assert_eq!((choose(&leader, 0), leader.partition.has_redirected()), (None, false));
    leader.lead(3, &[1]);
    follower.follow(&leader, 3);
    follower.fetch(&leader);
    assert_eq!(choose(&leader, 0), None);
}
