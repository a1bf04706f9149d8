//! Fixed histories in which an unfinished job is erased, and its neighbour is not.

use std::time::Duration;

use thalweg_protocol::TimestampMs;
use thalweg_protocol::native::Verdict;
use thalweg_queues::{Acknowledgement, JobDecision, REMOVED, Receipt};

use crate::driver::ModelQueueScript;
use crate::log::QueueRecord;

const BYTES: usize = 1 << 20;
const DAY: Duration = Duration::from_hours(24);
const TOMORROW: TimestampMs = TimestampMs::new(86_400_000);

/// An ordered queue with a batch for each job. The offsets 0 and 1 have this time of delivery; 2
/// waits behind 0, and 3 behind 1.
fn two_keys(due: Option<TimestampMs>) -> ModelQueueScript {
    let mut script = ModelQueueScript::new();
    script.settings.orders_by_key = true;
    script.settings.attempts_max = 5;
    script.settings.dead_letter_topic = Some("dead".parse().unwrap());
    for (key, due) in [(1, due), (2, due), (1, None), (2, None)] {
        script.log.append(vec![QueueRecord { name: 1, key: Some(key), due }]);
    }
    script
}

/// Ends the attempts with a text of the worker. A released job waits for a day.
fn fail(script: &mut ModelQueueScript, receipts: &[Receipt], verdict: Verdict) {
    let decision = JobDecision { verdict, delay: Some(DAY), reason: "to: ann".to_owned() };
    let all = receipts.iter().map(|it| Acknowledgement::Receipt(*it, decision.clone()));
    assert!(script.acknowledge(all), "{:?}", script.response);
}

#[test]
fn erased_job_frees_only_its_own_key() {
    // The jobs are scheduled, wait for a retry, or run during the erasure.
    for (due, runs) in [(Some(TOMORROW), false), (None, false), (None, true)] {
        for replaces_leader in [false, true] {
            let case = format!("due: {due:?}, runs: {runs}, new leader: {replaces_leader}");
            let mut script = two_keys(due);
            let receipts = script.take(2, BYTES);
            if due.is_none() && !runs {
                fail(&mut script, &receipts, Verdict::Release);
            }
            script.wake();
            script.log.erase_batch(0);
            if replaces_leader {
                script.replace_leader();
            }
            script.wake();
            if runs {
                assert_eq!(script.take(1, BYTES), [], "a running job keeps its key; {case}");
                fail(&mut script, &receipts, Verdict::Release);
            }
            assert_eq!(script.work(), [2], "{case}");
            script.wait(DAY);
            assert_eq!(script.work(), [1], "{case}");
            assert_eq!(script.work(), [3], "{case}");
            assert_eq!(script.letters, [], "{case}");
        }
    }
}

#[test]
fn letter_of_a_removed_job_lacks_the_text_of_its_worker() {
    let ends = [(Verdict::Reject, "rejected"), (Verdict::Release, "the last attempt has failed")];
    for (verdict, reason) in ends {
        for (copies, log_start) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
            let mut script = two_keys(None);
            script.settings.attempts_max = 1;
            script.settings.copies_dead_records = copies;
            let receipts = script.take(2, BYTES);
            script.log.erase_batch(0);
            script.log.start = log_start;
            script.run(true);
            fail(&mut script, &receipts, verdict);
            let note = if copies { REMOVED } else { "" };
            let messages: Vec<_> = script.letters.iter().map(|it| it.message.clone()).collect();
            let expected = [format!("{reason}{note}"), format!("{reason}: to: ann")];
            assert_eq!(messages, expected, "copies: {copies}, log start: {log_start}");
            assert_eq!(script.work(), [2, 3]);
        }
    }
}

#[test]
fn list_has_neither_an_erased_job_nor_its_error() {
    let mut script = two_keys(None);
    let receipts = script.take(2, BYTES);
    fail(&mut script, &receipts, Verdict::Release);
    script.log.erase_batch(0);
    let list = script.list();
    assert_eq!(list.jobs.iter().map(|it| it.offset.get()).collect::<Vec<_>>(), [1]);
    assert_eq!(list.errors.iter().map(|it| it.offset.get()).collect::<Vec<_>>(), [1]);
}

#[test]
fn damaged_job_does_not_count_as_erased() {
    let mut script = two_keys(Some(TOMORROW));
    assert_eq!(script.take(2, BYTES), []);
    script.log.damaged_end = 1;
    script.log.erase_batch(1);
    script.wake();
    assert_eq!(script.work(), [3]);
    script.log.damaged_end = 0;
    script.wait(DAY);
    assert_eq!(script.work(), [0]);
    assert_eq!(script.work(), [2]);
}
