//! Fixed schedules of rare failures. Each one passes, and fails with each of the defects that it is meant to reveal.

use std::panic::catch_unwind;

use thalweg_broker::coordinator::{Answer, Request};
use thalweg_foundation::defects::{Defect, plant};
use thalweg_protocol::Offset;
use thalweg_protocol::batch::control::Marker;

use super::calls::{Body, Reply};
use super::holds::Envelope;
use super::script::{COORDINATOR, LEADER, Protocol, Script, WHILE};
use super::session::{Step, fetched_offset};
use crate::defects::DriverDefect;

const COMMIT: Step = Step::End(Marker::Commit);
const ABORT: Step = Step::End(Marker::Abort);

fn check(protocol: Protocol, defects: &[Defect], schedule: fn(&mut Script)) {
    schedule(&mut Script::start(protocol, None));
    for defect in defects {
        let _planted = plant(*defect);
        let ran = catch_unwind(|| schedule(&mut Script::start(protocol, None)));
        assert!(ran.is_err(), "{} was not caught", defect.name());
    }
}

fn is_marker(envelope: &Envelope) -> bool {
    matches!(envelope.message.body(), Some(Body::Marker { .. }))
}

fn is_confirmation(envelope: &Envelope) -> bool {
    matches!(envelope.message.reply(), Some(Reply::Marked(..)))
}

fn is_permit(envelope: &Envelope) -> bool {
    matches!(envelope.message.reply(), Some(Reply::Shard(Answer::Permit(_))))
}

#[test]
fn coordinator_is_lost_before_an_enlistment_commits() {
    check(Protocol::New, &[], |script| {
        script.stall(COORDINATOR);
        script.expect_silence(LEADER, &script.write(1));
        assert_eq!(script.log_end(LEADER), 0, "a permit was released");
        script.lose(COORDINATOR);
        script.succeed(&script.write(1));
        script.succeed(&COMMIT);
        script.finish(&[1]);
    });
}

#[test]
fn coordinator_is_lost_before_a_decision_commits() {
    let schedule = |script: &mut Script| {
        script.succeed(&script.write(1));
        script.stall(COORDINATOR);
        script.expect_silence(COORDINATOR, &COMMIT);
        script.lose(COORDINATOR);
        // The decision is lost, so the client may still change its mind.
        script.succeed(&ABORT);
        script.finish(&[]);
    };
    check(Protocol::New, &[], schedule);
    let defect = Some(DriverDefect::SendMarkersEarly);
    assert!(catch_unwind(|| schedule(&mut Script::start(Protocol::New, defect))).is_err());
}

#[test]
fn coordinator_is_lost_before_its_markers_arrive() {
    check(Protocol::New, &[], |script| {
        script.succeed(&script.write(1));
        script.succeed(&Step::CommitOffset(Offset::new(7)));
        script.hold(is_marker);
        script.succeed(&COMMIT);
        script.lose(COORDINATOR);
        assert_eq!(fetched_offset(&script.succeed(&Step::FetchOffset)), Some(7));
        script.finish(&[1]);
    });
}

#[test]
fn coordinator_is_lost_with_unwritten_confirmations() {
    check(Protocol::New, &[Defect::IgnoreMarkerNumber], |script| {
        script.succeed(&script.write(1));
        script.hold(is_confirmation);
        script.succeed(&COMMIT);
        script.lose(COORDINATOR);
        script.finish(&[1]);
        assert_eq!(script.log_end(LEADER), 2, "the repeated marker was appended");
    });
}

#[test]
fn leader_is_lost_before_a_commit_marker_commits() {
    let defects = [Defect::ConfirmMarkerEarly, Defect::ConfirmRepeatedMarkerEarly];
    check(Protocol::New, &defects, |script| lose_marker(script, &COMMIT, &[1]));
}

#[test]
fn leader_is_lost_before_an_abort_marker_commits() {
    let defects = [Defect::ReleaseAtUncommittedMarker, Defect::FetchOmitsAborts];
    check(Protocol::Old, &defects, |script| lose_marker(script, &ABORT, &[]));
}

fn lose_marker(script: &mut Script, end: &Step, expected: &[u32]) {
    script.succeed(&script.write(1));
    script.stall(LEADER);
    script.succeed(end);
    script.run_for(WHILE);
    assert_eq!(script.log_end(LEADER), 2, "the marker was not appended");
    script.lose(LEADER);
    script.finish(expected);
}

#[test]
fn leader_is_lost_before_a_batch_commits() {
    check(Protocol::New, &[Defect::AckTransactionalEarly], |script| {
        script.stall(LEADER);
        script.expect_silence(LEADER, &script.write(1));
        script.lose(LEADER);
        script.succeed(&script.write(1));
        script.succeed(&COMMIT);
        script.finish(&[1]);
    });
}

#[test]
fn deposed_leader_aborts_a_supposed_orphan() {
    let defects = [Defect::ReleaseAtUncommittedMarker, Defect::ReadAboveLastStable];
    check(Protocol::New, &defects, |script| {
        let output = script.output;
        script.succeed(&script.write(1));
        assert!(script.read(LEADER).is_empty(), "a reader has got an open transaction");
        script.depose(LEADER, output);
        script.succeed(&COMMIT);
        script.run_until("the deposed leader appends a marker", |world| {
            world.invariants.observed(LEADER, output).unwrap().records.len() == 2
        });
        assert!(script.read(LEADER).is_empty(), "a reader has passed the marker");
        let held = script.take_held();
        script.deliver(held);
        script.heal();
        script.finish(&[1]);
    });
}

/// Commits a transaction at the successor of a coordinator that still runs. The deposed coordinator's first write holds back
/// all its later answers, so each request to it needs a schedule of its own.
fn commit_at_successor(script: &mut Script) {
    script.succeed(&script.write(1));
    script.depose(COORDINATOR, script.shard());
    script.succeed(&COMMIT);
}

#[test]
fn deposed_coordinator_does_not_enlist() {
    check(Protocol::Old, &[Defect::SkipEnlistBarrier], |script| {
        commit_at_successor(script);
        script.expect_silence(COORDINATOR, &Step::Enlist(script.output));
    });
}

#[test]
fn deposed_coordinator_does_not_fence() {
    check(Protocol::New, &[Defect::SkipBarrier], |script| {
        commit_at_successor(script);
        script.expect_silence(COORDINATOR, &Step::Enlist(script.output));
    });
}

#[test]
fn deposed_coordinator_does_not_declare_orphans() {
    check(Protocol::New, &[Defect::SkipOrphanBarrier], |script| {
        script.depose(COORDINATOR, script.shard());
        script.succeed(&script.write(1));
        let suspects = vec![(script.session.pair.unwrap().id, script.output)];
        let question = Body::Shard(Request::CheckOrphans(suspects));
        let number = script.send_body(COORDINATOR, script.shard(), question);
        assert!(script.answer(number).is_none(), "the open transaction would be aborted");
    });
}

#[test]
fn late_batch_is_refused_after_its_abort() {
    check(Protocol::Old, &[Defect::IgnorePermitNumber, Defect::SkipEmptyMarker], |script| {
        overtake_permit(script, &script.write(1));
    });
}

#[test]
fn late_offsets_are_refused_after_their_abort() {
    let defects = [Defect::CommitAfterMarker, Defect::SkipMarkerWithoutOffsets];
    check(Protocol::Old, &defects, |script| {
        overtake_permit(script, &Step::CommitOffset(Offset::new(7)));
    });
}

/// Aborts the transaction while the permit for its write is under way.
fn overtake_permit(script: &mut Script, write: &Step) {
    let target = script.session.target(write);
    script.succeed(&Step::Enlist(target));
    script.hold(is_permit);
    let number = script.send_to(script.leader_of(target).unwrap(), write);
    let permit = script.take_held();
    script.succeed(&ABORT);
    script.finish(&[]);
    script.deliver(permit);
    let answer = script.answer(number).unwrap().and_then(|it| script.session.follow(write, it));
    assert!(answer.is_err(), "{write:?} took effect after its abort");
}

#[test]
fn late_end_does_not_end_the_next_transaction() {
    check(Protocol::Old, &[Defect::AcceptOldConnection], |script| {
        script.succeed(&script.write(1));
        script.hold(|it| matches!(it.message.body(), Some(Body::Shard(Request::Transaction(..)))));
        script.send_to(COORDINATOR, &COMMIT);
        let late = script.take_held();
        script.succeed(&COMMIT);
        script.succeed(&script.write(2));
        script.deliver(late);
        script.succeed(&ABORT);
        script.finish(&[1]);
    });
}

#[test]
fn late_marker_does_not_end_the_next_transaction() {
    check(Protocol::Old, &[Defect::IgnoreMarkerNumber], |script| {
        script.succeed(&script.write(1));
        script.hold(is_marker);
        script.succeed(&COMMIT);
        let late = script.take_held();
        script.succeed(&script.write(2));
        script.deliver(late);
        script.succeed(&ABORT);
        script.finish(&[1]);
    });
}

#[test]
fn late_confirmation_does_not_count_for_the_next_marker() {
    check(Protocol::New, &[Defect::ConfirmAnyNumber], |script| {
        script.succeed(&script.write(1));
        script.hold(is_confirmation);
        script.succeed(&COMMIT);
        let late = script.take_held();
        script.succeed(&script.write(2));
        script.hold(is_marker);
        script.succeed(&COMMIT);
        script.deliver(late);
        script.take_held();
        script.finish(&[1, 2]);
    });
}

#[test]
fn next_transaction_waits_for_the_previous_markers() {
    check(Protocol::Old, &[Defect::PermitWhileEnding, Defect::InitWhileEnding], |script| {
        script.succeed(&script.write(1));
        script.hold(is_marker);
        script.succeed(&COMMIT);
        script.expect_silence(COORDINATOR, &Step::Enlist(script.output));
        script.take_held();
        script.succeed(&script.write(2));
        script.hold(is_marker);
        script.expect_silence(COORDINATOR, &Step::Init);
        script.take_held();
        script.finish(&[1]);
    });
}

#[test]
fn timeout_fences_the_rest_of_a_transaction() {
    check(Protocol::New, &[Defect::TimeoutKeepsEpoch], |script| {
        script.session.timeout_ms = 500;
        script.succeed(&Step::Init);
        script.succeed(&script.write(1));
        script.finish(&[]);
        assert!(script.call(&script.write(2)).is_err(), "the transaction would be torn");
    });
}
