//! Constructed histories: each anomaly is found, and its nearest correct history has none.

use std::time::Duration;

use thalweg_client::Verdict::{self, Accept, Reject, Release, Return};

use super::{Attempt, DeadLetter, QueueHistory, QueuedRecord, RecordAt, RecordState, check_queue};
use crate::history::operation::{Outcome, RecordId, TopicPartition};

const LOCK: Duration = time(10);

const fn time(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn at(offset: u32) -> RecordAt {
    RecordAt::new(TopicPartition { topic: "jobs", partition: 0 }, offset.into())
}

const fn id(number: u32) -> RecordId {
    RecordId { producer: 1, number }
}

/// An ordered queue with three attempts, and a record for each key; `-` stands for no key.
fn queue(keys: &str, attempts: impl IntoIterator<Item = Attempt>) -> QueueHistory {
    let mut history = QueueHistory::new(true, 3);
    for (key, offset) in keys.bytes().zip(0..) {
        let key = [key];
        let key = (key != *b"-").then_some(key.as_slice());
        history.records.push(QueuedRecord::new(at(offset), id(offset), key));
    }
    history.attempts.extend(attempts);
    history
}

/// A record that is requested at `second`, and arrives a second later.
fn held(offset: u32, number: u16, second: u64) -> Attempt {
    let mut attempt = Attempt::new(at(offset), id(offset), number, time(second), time(second + 1));
    attempt.lock(time(second), LOCK);
    attempt
}

/// The same, with a verdict that is sent a second later, and confirmed after another second.
fn ended(offset: u32, number: u16, second: u64, verdict: Verdict) -> Attempt {
    let mut attempt = held(offset, number, second);
    attempt.send(verdict, Duration::ZERO, time(second + 2));
    with(Outcome::Ok(time(second + 3)), attempt)
}

fn with(outcome: Outcome<Duration>, mut attempt: Attempt) -> Attempt {
    attempt.end(outcome);
    attempt
}

fn with_letter(offset: u32, second: u64, mut history: QueueHistory) -> QueueHistory {
    history.dead_letters.push(DeadLetter::new(at(offset), time(second)));
    history
}

fn with_state(state: RecordState, mut history: QueueHistory) -> QueueHistory {
    history.records[0].state = state;
    history
}

#[track_caller]
fn check(mut history: QueueHistory, expected: &[&str]) {
    for _ in 0..2 {
        let found = check_queue(&history);
        assert_eq!(
            found.iter().map(super::QueueAnomaly::name).collect::<Vec<_>>(),
            expected,
            "{found:?}"
        );
        history.records.reverse();
        history.attempts.reverse();
    }
}

#[test]
fn retries_and_dead_letters_are_no_anomalies() {
    let attempts = [
        ended(0, 1, 0, Release),
        ended(1, 1, 0, Reject),
        held(3, 1, 0),
        ended(0, 2, 5, Accept),
        ended(2, 1, 7, Accept),
        ended(3, 2, 9, Accept),
    ];
    check(with_letter(1, 3, queue("aba-", attempts)), &[]);
}

#[test]
fn record_must_be_accepted_or_dead() {
    check(queue("-", []), &["unfinished"]);
    check(queue("a", [held(0, 1, 0)]), &["unfinished"]);
    check(queue("a", [ended(0, 1, 0, Reject)]), &["unfinished"]);
    check(queue("a", [with(Outcome::Failed, ended(0, 1, 0, Accept))]), &["unfinished"]);
    check(with_letter(0, 30, queue("a", [])), &[]);
    check(with_state(RecordState::Removed, queue("a", [])), &[]);
}

#[test]
fn unknown_acceptance_counts_only_for_the_last_attempt() {
    let unknown = || with(Outcome::Unknown, ended(0, 1, 0, Accept));
    check(queue("a", [unknown()]), &[]);
    check(queue("a", [unknown(), ended(0, 2, 20, Accept)]), &[]);
    check(queue("a", [unknown(), held(0, 2, 20)]), &["unfinished"]);
}

#[test]
fn finished_record_must_not_return() {
    for (number, verdict) in [(1, Accept), (1, Reject), (3, Release)] {
        let history =
            |second| queue("a", [ended(0, number, 0, verdict), ended(0, 4, second, Accept)]);
        check(history(4), &["resurrected"]);
        // The request is older than the confirmation.
        check(history(2), &[]);
    }
    check(queue("a", [ended(0, 3, 0, Return), ended(0, 4, 4, Accept)]), &[]);
}

#[test]
fn record_must_wait_for_its_due_time() {
    for (due, expected) in [(6, &[][..]), (7, &["early"][..])] {
        let mut history = queue("a", [ended(0, 1, 5, Accept)]);
        history.records[0].due = time(due);
        check(history, expected);
    }
}

#[test]
fn record_must_wait_for_the_delay_of_its_release() {
    let history = |outcome, second| {
        let mut released = held(0, 1, 0);
        released.send(Release, time(60), time(2));
        queue("a", [with(outcome, released), ended(0, 2, second, Accept)])
    };
    check(history(Outcome::Ok(time(3)), 60), &["early"]);
    check(history(Outcome::Ok(time(3)), 61), &[]);
    check(history(Outcome::Unknown, 20), &[]);
}

#[test]
fn aborted_record_must_not_be_delivered() {
    let aborted = |attempts| with_state(RecordState::Aborted, queue("aa", attempts));
    check(aborted(vec![ended(1, 1, 5, Accept)]), &[]);
    check(aborted(vec![ended(0, 1, 0, Accept), ended(1, 1, 5, Accept)]), &["aborted"]);
}

#[test]
fn delivered_record_must_be_stored() {
    check(queue("", [ended(0, 1, 0, Accept)]), &["never stored"]);
    let changed = Attempt { id: RecordId::UNKNOWN, ..ended(0, 1, 0, Accept) };
    check(queue("-", [changed]), &["never stored", "unfinished"]);
}

#[test]
fn every_attempt_must_be_counted() {
    check(queue("a", [held(0, 1, 0), ended(0, 1, 20, Accept)]), &["uncounted"]);
}

#[test]
fn key_must_keep_its_order() {
    let swapped = |keys| queue(keys, [ended(1, 1, 0, Accept), ended(0, 1, 5, Accept)]);
    check(swapped("aa"), &["out of order"]);
    check(swapped("ab"), &[]);
    check(swapped("--"), &[]);
    check(QueueHistory { is_ordered: false, ..swapped("aa") }, &[]);
    check(with_state(RecordState::Removed, swapped("aa")), &["out of order"]);
    check(queue("aa", [ended(1, 1, 0, Accept)]), &["out of order", "unfinished"]);
}

#[test]
fn key_must_wait_for_a_retry_and_for_a_dead_letter() {
    let retried = [ended(0, 1, 0, Release), ended(1, 1, 5, Accept), ended(0, 2, 10, Accept)];
    check(queue("aa", retried), &["out of order"]);
    let rejected = || queue("aa", [ended(0, 1, 0, Reject), ended(1, 1, 5, Accept)]);
    check(with_letter(0, 6, rejected()), &[]);
    check(with_letter(0, 7, rejected()), &["out of order"]);
}

#[test]
fn record_must_have_one_lock() {
    let history = |first, second| queue("-", [first, ended(0, 2, second, Accept)]);
    check(history(held(0, 1, 0), 8), &["locked twice"]);
    check(history(held(0, 1, 0), 9), &[]);
    let mut renewed = held(0, 1, 0);
    renewed.lock(time(5), LOCK);
    check(history(renewed, 9), &["locked twice"]);
    let mut abandoned = held(0, 1, 0);
    abandoned.abandon(time(5));
    check(history(abandoned, 8), &[]);
    // The response arrives after the end of its lock.
    check(history(Attempt { received: time(12), ..held(0, 1, 0) }, 10), &[]);
}

#[test]
fn key_must_have_one_lock() {
    let history = |keys| with_letter(0, 0, queue(keys, [held(0, 1, 0), ended(1, 1, 5, Accept)]));
    check(history("aa"), &["locked twice"]);
    check(history("ab"), &[]);
}

#[test]
fn key_must_not_starve() {
    let history = queue("aabaa", [ended(0, 1, 0, Accept), ended(2, 1, 0, Accept)]);
    assert_eq!(
        check_queue(&history)[0].to_string(),
        "the key of offset 1 of jobs:0 is starved; further records that wait: 2"
    );
    check(history, &["starved"]);
    // The later records are right to wait.
    check(queue("aaa", [held(0, 1, 0)]), &["unfinished"]);
}
