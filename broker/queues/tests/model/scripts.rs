//! Fixed histories, in which records are acquired for responses that are never sent.

use thalweg_harness::assert_caught;
use thalweg_protocol::native::Verdict;
use thalweg_queues::QueueMemberId;
use thalweg_safeguards::defects::Defect;

use crate::driver::{LOCK, ModelQueueScript, TIMEOUT};
use crate::shard::AT;

const BYTES: usize = 1_000;

/// An open queue with one record, which has one attempt.
fn with_one_record() -> ModelQueueScript {
    let mut script = ModelQueueScript::new();
    assert_eq!(script.take(1, BYTES), []);
    script.append(1);
    script
}

fn assert_one_first_attempt(mut script: ModelQueueScript) {
    assert!(script.deliveries.is_empty());
    assert_eq!(script.take(1, BYTES).iter().map(|it| it.attempt).collect::<Vec<_>>(), [1]);
    assert!(script.queue.take_tally().returned > 0);
}

#[test]
fn lost_sessions_spend_no_attempt_before_the_save() {
    let mut script = with_one_record();
    let member = QueueMemberId::from("m");
    for _ in 0..5 {
        script.fetch(Some(QueueMemberId::clone(&member)), 1, BYTES);
        script.run(false);
        script.with(|queue, context| queue.lose_session(&member, context));
    }
    assert_one_first_attempt(script);
}

#[test]
fn ended_requests_keep_no_records_while_the_shard_is_down() {
    let mut script = with_one_record();
    for _ in 0..5 {
        script.fetch(None, 1, BYTES);
        script.run(false);
        script.now = script.now.plus(TIMEOUT);
        script.run(false);
    }
    assert_eq!(script.queue.take_tally().returned, 5);
    let id = script.fetch(None, 1, BYTES);
    script.run(false);
    script.queue.abandon(id);
    assert_one_first_attempt(script);
}

#[test]
fn slow_save_spends_no_attempt() {
    let mut script = with_one_record();
    script.fetch(None, 1, BYTES);
    script.run(false);
    script.now = script.now.plus(LOCK / 2);
    assert_one_first_attempt(script);
}

#[test]
fn expired_lock_is_not_sent() {
    let mut script = with_one_record();
    script.fetch(None, 1, BYTES);
    script.run(false);
    script.answer();
    script.now = script.now.plus(LOCK);
    assert_one_first_attempt(script);
}

#[test]
fn dropped_response_spends_no_attempt() {
    let mut script = with_one_record();
    for _ in 0..5 {
        script.fetch(None, 1, BYTES);
        script.run(true);
        script.queue.on_unsent(AT, &script.deliveries.pop().unwrap());
    }
    assert_one_first_attempt(script);
}

#[test]
fn erased_job_is_not_delivered_unless_defective() {
    assert_caught(&[(Defect::KeepErasedJobs, "an erased job")], |_| {
        let mut script = with_one_record();
        script.settings.attempts_max = 5;
        script.append(1);
        script.append(1);
        let receipts = script.take(1, BYTES);
        assert!(script.decide(&receipts, Verdict::Release));
        script.wait(LOCK);
        // One job is released, and one is only read ahead.
        script.log.erase_batch(0);
        script.log.erase_batch(1);
        assert_eq!(script.work(), [2], "an erased job is delivered");
    });
}
