//! Single rules of offsets that are committed in transactions.

use std::time::Duration;

use thalweg_groups::{
    Commit, ConnectionNumber, DeleteOffsets, FetchOffsets, Heartbeat, HeartbeatAnswer, Request,
    ShardRecord, ShardResponse, TransactionOptions, TransactionOutcome, TransactionalCommit,
};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ErrorCode, MemberEpoch, ProducerId, TransactionNumber};

use super::fixture::{DAY, GROUP, commit, partition};
use super::tester::{Tester, pair};
use crate::groups::rules::{heartbeat, join, owns, target};

const UNSTABLE: Result<i64, ErrorCode> = Err(ErrorCode::UnstableOffsets);

fn shard() -> Tester {
    Tester::with(TransactionOptions::default())
}

impl Tester {
    /// Sends a commit in a transaction of a producer, and returns the result for its partition.
    fn commit_in(&mut self, producer: i64, number: i32, commit: Commit) -> Result<(), ErrorCode> {
        let permit = TransactionNumber::new(number);
        let connection = ConnectionNumber(1);
        let request = TransactionalCommit { commit, pair: pair(producer, 0), permit, connection };
        match self.ask(Request::CommitInTransaction(Box::new(request)))? {
            ShardResponse::Done(mut each) => each.remove(0).1.map_err(|error| error.code()),
            other => panic!("{other:?}"),
        }
    }

    /// Writes a marker, and returns the number of the producer's last marker.
    fn mark(&mut self, producer: i64, number: i32, marker: Marker) -> i32 {
        let outcome = TransactionOutcome {
            pair: pair(producer, 0),
            number: TransactionNumber::new(number),
            marker,
        };
        match self.ask(Request::WriteMarker(outcome)) {
            Ok(ShardResponse::Marked(last)) => last.get(),
            other => panic!("{other:?}"),
        }
    }

    fn beat(&mut self, beat: Heartbeat) -> HeartbeatAnswer {
        match self.ask(Request::Heartbeat(beat)) {
            Ok(ShardResponse::Heartbeat(answer)) => answer,
            other => panic!("{other:?}"),
        }
    }

    /// The offset of partition 0, from a fetch of all partitions.
    fn fetch(&mut self, requires_stable: bool) -> Result<i64, ErrorCode> {
        let group = GROUP.to_owned();
        let member = String::new();
        let epoch = MemberEpoch::NONE;
        let fetch = FetchOffsets {
            group,
            member,
            epoch,
            partitions: None,
            requires_stable,
            follows_names: false,
            log_ranges: Some(thalweg_groups::LogRanges::new()),
        };
        let ShardResponse::Offsets(mut each) = self.ask(Request::FetchOffsets(fetch))? else {
            panic!()
        };
        each.pop().map_or(Ok(-1), |(_, it)| it.map(|it| it.offset.get()).map_err(|it| it.code()))
    }
}

#[test]
fn offset_takes_effect_with_its_commit_marker() {
    let mut tester = shard();
    assert_eq!((tester.fetch(true), tester.log.len()), (Ok(-1), 0));
    tester.commit_in(1, 1, commit(10)).unwrap();
    tester.commit_in(1, 1, commit(11)).unwrap();
    tester.reload();
    assert_eq!((tester.fetch(false), tester.fetch(true)), (Ok(-1), UNSTABLE));
    assert_eq!(tester.mark(1, 1, Marker::Commit), 1);
    assert_eq!(tester.fetch(true), Ok(11));
    assert_eq!(tester.round.records, [ShardRecord::Barrier]);
    tester.commit_in(1, 2, commit(20)).unwrap();
    assert_eq!(tester.mark(1, 2, Marker::Abort), 2);
    assert_eq!((tester.fetch(true), tester.fetch(false)), (Ok(11), Ok(11)));
    assert_eq!(tester.round.records, []);
}

#[test]
fn late_markers_and_commits_change_nothing() {
    let mut tester = shard();
    assert_eq!(tester.mark(1, 2, Marker::Abort), 2);
    assert_eq!(tester.commit_in(1, 2, commit(20)), Err(ErrorCode::CoordinatorNotAvailable));
    tester.commit_in(1, 3, commit(30)).unwrap();
    for number in [1, 2] {
        assert_eq!(tester.mark(1, number, Marker::Commit), 2);
        assert_eq!(tester.round.records, []);
    }
    assert_eq!(tester.fetch(true), UNSTABLE);
}

#[test]
fn repeated_marker_completes_a_torn_round() {
    for lost in 1..=5 {
        let mut tester = shard();
        tester.commit_in(1, 1, commit(10)).unwrap();
        tester.mark(1, 1, Marker::Commit);
        assert_eq!(tester.round.records.len(), 5);
        tester.log.truncate(tester.log.len() - lost);
        tester.reload();
        assert_eq!(tester.mark(1, 1, Marker::Commit), 1);
        assert_eq!(tester.fetch(true), Ok(10));
    }
}

#[test]
fn newest_commit_wins_in_any_order_of_markers() {
    for (newer, expected) in [(Marker::Commit, 20), (Marker::Abort, 10)] {
        for order in [[1, 2], [2, 1]] {
            let mut tester = shard();
            tester.commit_in(1, 1, commit(10)).unwrap();
            tester.commit_in(2, 1, commit(20)).unwrap();
            for producer in order {
                tester.mark(producer, 1, if producer == 2 { newer } else { Marker::Commit });
            }
            assert_eq!(tester.fetch(true), Ok(expected));
        }
    }
}

#[test]
fn plain_commit_and_deletion_clear_pending_offsets() {
    let delete = DeleteOffsets { group: GROUP.to_owned(), partitions: vec![partition(0)] };
    for (request, expected) in
        [(Request::Commit(commit(5)), 5), (Request::DeleteOffsets(delete), -1)]
    {
        let mut tester = shard();
        tester.commit_in(1, 1, commit(10)).unwrap();
        tester.ask(request).unwrap();
        tester.mark(1, 1, Marker::Commit);
        assert_eq!(tester.fetch(true), Ok(expected));
    }
}

#[test]
fn member_is_checked_only_if_the_commit_names_it() {
    let mut tester = shard();
    let joined = tester.beat(join("m", &["t"]));
    let of = |member: &str, epoch| Commit { member: member.to_owned(), epoch, ..commit(10) };
    assert_eq!(tester.commit_in(1, 1, of("other", joined.epoch)), Err(ErrorCode::UnknownMember));
    let future = MemberEpoch::new(joined.epoch.get() + 1);
    assert_eq!(tester.commit_in(1, 1, of("m", future)), Err(ErrorCode::FencedMemberEpoch));
    assert_eq!(tester.fetch(true), Ok(-1));
    assert_eq!(tester.commit_in(1, 1, of("m", joined.epoch)), Ok(()));
    assert_eq!(tester.commit_in(1, 1, commit(10)), Ok(()));
    assert_eq!(tester.ask(Request::Commit(commit(10))), Err(ErrorCode::GroupNotEmpty));
}

#[test]
fn stale_member_commits_only_partitions_that_it_has_kept() {
    let mut tester = shard();
    let all = [0, 1, 2, 3].map(partition);
    let stale = tester.beat(join("a", &["t"])).epoch;
    tester.beat(owns("a", stale.get(), &all));
    tester.beat(join("b", &["t"]));
    let shrunk = tester.beat(heartbeat("a", stale.get()));
    let kept = target(&shrunk).unwrap();
    assert!(shrunk.epoch > stale && kept.len() == 2, "{shrunk:?}");
    tester.beat(owns("a", shrunk.epoch.get(), &kept));
    let of_stale = |topic_partition, is_strict| {
        let mut commit = Commit { member: "a".to_owned(), epoch: stale, is_strict, ..commit(10) };
        commit.items[0].partition = topic_partition;
        commit
    };
    for is_strict in [false, true] {
        for topic_partition in all {
            let expected =
                kept.contains(&topic_partition).then_some(()).ok_or(ErrorCode::StaleMemberEpoch);
            assert_eq!(
                tester.commit_in(1, 1, of_stale(topic_partition, is_strict)),
                expected,
                "{topic_partition}"
            );
        }
    }
    tester.beat(heartbeat("a", MemberEpoch::LEAVE.get()));
    assert_eq!(tester.commit_in(1, 1, of_stale(kept[0], true)), Err(ErrorCode::UnknownMember));
}

/// Also runs with a planted defect.
pub fn pending_offsets_keep_their_group() {
    let mut tester = shard();
    tester.ask(Request::Commit(commit(5))).unwrap();
    tester.commit_in(1, 1, commit(10)).unwrap();
    tester.clean_after(1_000 * DAY);
    assert_eq!(
        (tester.fetch(false), tester.fetch(true)),
        (Ok(5), UNSTABLE),
        "pending offsets keep their group"
    );
    assert_eq!(tester.ask(Request::Delete(GROUP.to_owned())), Err(ErrorCode::GroupNotEmpty));
    tester.mark(1, 1, Marker::Commit);
    tester.clean_after(DAY);
    assert_eq!(tester.fetch(true), Ok(10));
}

#[test]
fn aborted_transaction_leaves_nothing_after_a_day() {
    let mut tester = shard();
    tester.commit_in(1, 1, commit(10)).unwrap();
    tester.mark(1, 1, Marker::Abort);
    tester.clean_after(DAY - 1);
    assert!(matches!(tester.state.stored()[..], [ShardRecord::LastMarker(..)]));
    assert!(tester.state.has_deadlines());
    tester.clean_after(1);
    assert_eq!(tester.state.stored(), []);
}

#[test]
fn pending_offsets_of_a_partition_are_limited() {
    let mut tester = shard();
    (1..=64).for_each(|producer| tester.commit_in(producer, 1, commit(10)).unwrap());
    assert_eq!(tester.commit_in(65, 1, commit(10)), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(tester.commit_in(1, 1, commit(11)), Ok(()));
}

#[test]
fn orphan_is_aborted_only_with_its_number() {
    let mut tester = shard();
    tester.commit_in(1, 4, commit(10)).unwrap();
    let producer = ProducerId::new(1);
    let number = TransactionNumber::new(4);
    let suspect = Request::SuspectOrphans(Duration::from_mins(1));
    assert_eq!(tester.ask(suspect.clone()), Ok(ShardResponse::Suspects(Vec::new())));
    tester.wait(60_000);
    assert_eq!(tester.ask(suspect), Ok(ShardResponse::Suspects(vec![(producer, number)])));
    let earlier = Request::AbortOrphan(producer, TransactionNumber::new(3));
    assert_eq!(tester.ask(earlier), Ok(ShardResponse::OrphanAborted(false)));
    assert_eq!(
        tester.ask(Request::AbortOrphan(producer, number)),
        Ok(ShardResponse::OrphanAborted(true))
    );
    assert_eq!(tester.state.stored(), []);
}

#[test]
fn later_commit_marker_does_not_commit_an_orphan() {
    let mut tester = shard();
    tester.commit_in(1, 4, commit(10)).unwrap();
    tester.mark(1, 5, Marker::Commit);
    assert_eq!(tester.fetch(true), Ok(-1));
}
