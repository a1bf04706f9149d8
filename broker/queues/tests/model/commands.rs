//! Fixed histories with the commands of an operator, and with copies of a queue's state.

use std::time::Duration;

use thalweg_protocol::native::{
    ChangedJob, JobAction, JobOutcome, JobState, RedrivenLetter, Verdict, job_checksum,
};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};
use thalweg_queues::{Acknowledgement, QueueError, Receipt, export_saves, import_save};

use crate::driver::ModelQueueScript;
use crate::log::QueueRecord;
use crate::shard::Shard;

const BYTES: usize = 1 << 20;
const TOMORROW: Option<TimestampMs> = Some(TimestampMs::new(86_400_000));

fn redrive(script: &mut ModelQueueScript, index: usize, key: u8) -> JobOutcome {
    script.command(letter_at(script, index, key))
}

/// The redrive of the letter with this index, which claims that its record has this key.
fn letter_at(script: &ModelQueueScript, index: usize, key: u8) -> ChangedJob {
    let letter = &script.letters[index];
    let position = Offset::new(index.try_into().unwrap());
    let redriven = RedrivenLetter {
        topic: TopicId::from_bytes([9; 16]),
        partition: PartitionIndex::new(0),
        offset: position,
        covers_from: position,
        time: TimestampMs::new(1),
        attempts: letter.attempts,
        checksum: Some(job_checksum(Some(&[key]), Some(&1_u64.to_be_bytes()))),
    };
    ChangedJob {
        offset: letter.offset,
        action: JobAction::Redrive,
        is_forced: false,
        letter: Some(redriven),
    }
}

/// Key 1 is stuck behind a job for tomorrow.
fn stuck() -> ModelQueueScript {
    let mut script = ModelQueueScript::new();
    script.settings.orders_by_key = true;
    script.settings.dead_letter_topic = Some("dead".parse().unwrap());
    let record = |key, due| QueueRecord { name: 1, key: Some(key), due };
    script.log.append(vec![record(1, TOMORROW), record(1, None), record(2, None), record(1, None)]);
    script
}

#[test]
fn list_names_the_blocking_job_without_a_worker() {
    let mut script = stuck();
    for _ in 0..2 {
        let jobs = script.list().jobs;
        let found: Vec<_> = jobs.iter().map(|it| (it.offset.get(), it.state, it.blocked)).collect();
        assert_eq!(found, [(0, JobState::Delayed, 2)]);
        script.wait(Duration::from_secs(1));
        script.replace_leader();
    }
}

#[test]
fn retry_and_skip_free_a_key_for_good() {
    for (action, next, letters) in
        [(JobAction::Retry, 0, 0), (JobAction::Skip, 1, 1), (JobAction::Discard, 1, 0)]
    {
        let mut script = stuck();
        assert_eq!(script.change(1, action), JobOutcome::Waiting);
        assert_eq!(script.change(9, action), JobOutcome::Gone);
        assert_eq!(script.work(), [2]);
        assert_eq!(script.change(2, action), JobOutcome::Finished);
        assert_eq!(script.change(0, action), JobOutcome::Changed);
        script.replace_leader();
        assert_eq!(script.work(), [next]);
        assert_eq!(script.letters.len(), letters);
    }
}

#[test]
fn switching_order_off_frees_the_keys() {
    for waiting_max in [0, 100] {
        let mut script = stuck();
        script.limits.waiting_max = waiting_max;
        assert_eq!(script.work(), [2]);
        script.settings.orders_by_key = false;
        let mut freed = script.work();
        script.replace_leader();
        freed.extend(script.work());
        assert_eq!(freed, [1, 3]);
    }
}

#[test]
fn look_ahead_keeps_no_record_from_a_later_order() {
    for replaces_leader in [false, true] {
        let mut script = ModelQueueScript::ordered(&[1, 1, 1]);
        script.settings.orders_by_key = false;
        script.wake();
        assert_eq!(script.save.as_ref().unwrap().progress.available, 3);
        if replaces_leader {
            script.replace_leader();
        }
        script.settings.orders_by_key = true;
        assert_eq!([script.work(), script.work()], [[0], [1]]);
    }
}

#[test]
fn redriven_job_is_the_next_of_its_key() {
    let mut script = ModelQueueScript::ordered(&[1, 1, 1, 1]);
    script.settings.attempts_max = 2;
    let dead = script.take(1, BYTES);
    script.decide(&dead, Verdict::Reject);
    assert_eq!(script.work(), [1]);
    let running = script.take(1, BYTES);
    assert_eq!(redrive(&mut script, 0, 1), JobOutcome::Changed);
    script.replace_leader();
    assert!(script.work().is_empty(), "the key has a lock");
    script.accept(&running);
    for attempt in [2, 3] {
        let again = script.take(5, BYTES);
        assert_eq!(
            again.iter().map(|it| (it.offset.get(), it.attempt)).collect::<Vec<_>>(),
            [(0, attempt)]
        );
        assert!(!script.decide(&dead, Verdict::Accept), "the old receipt is void");
        script.decide(&again, Verdict::Release);
    }
    assert_eq!(script.letters[1].attempts, 3);
    assert_eq!([script.work(), script.work()], [vec![3], vec![]]);
}

#[test]
fn letter_is_redriven_once_and_only_for_its_own_job() {
    let mut script = ModelQueueScript::ordered(&[1, 2]);
    let receipts = script.take(2, BYTES);
    script.decide(&receipts, Verdict::Reject);
    let dead_jobs =
        |script: &ModelQueueScript| script.save.as_ref().unwrap().summary().unwrap().dead_jobs;
    assert_eq!(dead_jobs(&script), 2);
    assert_eq!(redrive(&mut script, 1, 9), JobOutcome::Differs);
    assert_eq!(redrive(&mut script, 0, 1), JobOutcome::Changed);
    assert_eq!(script.work(), [0]);
    script.replace_leader();
    // A change of the leader has written the letter twice.
    script.letters.push(script.letters[0].clone());
    assert_eq!([redrive(&mut script, 0, 1), redrive(&mut script, 2, 1)], [JobOutcome::Repeated; 2]);
    assert!(script.work().is_empty());
    assert_eq!(dead_jobs(&script), 1);
}

/// More dead jobs than a queue partition remembers, and their receipts.
fn with_many_letters() -> (ModelQueueScript, Vec<Receipt>) {
    let mut script = ModelQueueScript::ordered(&[1; 1_800]);
    script.settings.orders_by_key = false;
    let mut receipts = Vec::new();
    for _ in 0..18 {
        let taken = script.take(100, BYTES);
        assert!(script.decide(&taken, Verdict::Reject));
        receipts.extend(taken);
    }
    assert_eq!(script.letters.len(), 1_800);
    (script, receipts)
}

#[test]
fn late_acceptance_of_a_forgotten_death_fails() {
    let (mut script, dead) = with_many_letters();
    for _ in 0..3 {
        assert!(!script.decide(&dead[..1], Verdict::Accept));
        let expected = QueueError::ForgottenEnd { offset: Offset::ZERO };
        assert_eq!(script.response.acknowledged, [Err(expected)]);
        script.append(1);
        let sound = script.take(1, BYTES);
        script.accept(&sound);
        script.accept(&sound);
        script.replace_leader();
    }
}

#[test]
fn redrive_without_a_job_only_asks_about_its_letter() {
    let (mut script, _) = with_many_letters();
    let question = ChangedJob { offset: Offset::NONE, ..letter_at(&script, 0, 1) };
    assert_eq!(script.command(question), JobOutcome::Forgotten);
    assert_eq!(redrive(&mut script, 0, 1), JobOutcome::Changed);
    assert_eq!(script.command(question), JobOutcome::Repeated);
}

#[test]
fn forgotten_redrive_is_repeated_only_by_force() {
    let (mut script, _) = with_many_letters();
    let change_at = |script: &ModelQueueScript, index: usize| {
        let mut change = letter_at(script, index, 1);
        change.letter.as_mut().unwrap().time = TimestampMs::new(1 + change.offset.get());
        change
    };
    // Each of these letters needs a range of its own.
    for index in (0..1_800).step_by(2) {
        assert_eq!(script.command(change_at(&script, index)), JobOutcome::Changed);
        assert_eq!(script.work().len(), 1);
    }
    let oldest = change_at(&script, 0);
    for _ in 0..3 {
        assert_eq!(script.command(oldest), JobOutcome::Forgotten);
        script.replace_leader();
    }
    assert_eq!(script.command(change_at(&script, 1_001)), JobOutcome::Changed);
    let forced = ChangedJob { is_forced: true, ..oldest };
    assert_eq!(script.command(forced), JobOutcome::Changed);
    assert_eq!(script.work(), [0, 1_001]);
    assert_eq!(script.command(forced), JobOutcome::Repeated);
}

#[test]
fn second_letter_of_an_old_death_runs_no_job() {
    for replaces_leader in [false, true] {
        let mut script = ModelQueueScript::ordered(&[1; 901]);
        script.settings.orders_by_key = false;
        script.loses_confirmation = true;
        let first = script.take(1, BYTES);
        assert!(script.decide(&first, Verdict::Reject));
        if replaces_leader {
            script.replace_leader();
        }
        script.wait(Duration::from_secs(10));
        script.wake();
        assert_eq!(script.letters.len(), 2);
        assert_eq!(redrive(&mut script, 0, 1), JobOutcome::Changed);
        let redriven = script.take(1, BYTES);
        script.accept(&redriven);
        for _ in 0..9 {
            let taken = script.take(100, BYTES);
            assert!(script.decide(&taken, Verdict::Reject));
        }
        script.replace_leader();
        assert_eq!(redrive(&mut script, 1, 1), JobOutcome::Repeated);
    }
}

/// The jobs 0 and 1 of one key are dead. The job 3 waits behind the job 2, which is due tomorrow.
fn with_two_letters() -> ModelQueueScript {
    let mut script = ModelQueueScript::ordered(&[1, 1]);
    for _ in 0..2 {
        let receipts = script.take(1, BYTES);
        assert!(script.decide(&receipts, Verdict::Reject));
    }
    let record = |due| QueueRecord { name: 1, key: Some(2), due };
    script.log.append(vec![record(TOMORROW), record(None)]);
    assert_eq!(script.list().jobs[0].blocked, 1);
    script
}

#[test]
fn held_jobs_count_once_and_are_freed_with_the_order() {
    let mut script = with_two_letters();
    assert_eq!([redrive(&mut script, 0, 1), redrive(&mut script, 1, 1)], [JobOutcome::Changed; 2]);
    for _ in 0..3 {
        script.replace_leader();
        assert_eq!(script.change(0, JobAction::Retry), JobOutcome::Ready);
        assert_eq!(script.save.as_ref().unwrap().progress.waiting, 2);
    }
    script.replace_leader();
    script.settings.orders_by_key = false;
    script.wake();
    script.wait(Duration::from_secs(1));
    let progress = script.save.as_ref().unwrap().progress;
    assert_eq!([progress.available, progress.waiting], [3, 0], "no worker is needed");
}

#[test]
fn retention_counts_the_waiting_jobs_of_a_former_leader_as_lost() {
    let mut script = stuck();
    assert_eq!(script.work(), [2]);
    script.wait(Duration::from_secs(2));
    script.replace_leader();
    script.log.start = 4;
    script.wake();
    script.wait(Duration::from_secs(2));
    assert_eq!(script.save.as_ref().unwrap().summary().unwrap().lost_jobs, 3);
}

#[test]
fn change_of_the_order_rescans_no_deleted_record() {
    let mut script = ModelQueueScript::ordered(&[1, 1, 1, 2]);
    let receipts = script.take(2, BYTES);
    script.log.start = 2;
    script.run(true);
    script.settings.orders_by_key = false;
    script.run(true);
    script.accept(&receipts);
    assert_eq!(script.work(), [2]);
}

#[test]
fn range_of_another_topic_hides_no_letter() {
    let mut script = with_two_letters();
    let mut of_earlier_topic = letter_at(&script, 0, 1);
    of_earlier_topic.offset = Offset::new(99);
    assert_eq!(script.command(of_earlier_topic), JobOutcome::Gone);
    assert_eq!([redrive(&mut script, 1, 1), redrive(&mut script, 0, 1)], [JobOutcome::Changed; 2]);
}

#[test]
fn copy_repeats_no_finished_job_and_skips_none() {
    for (end_max, expected) in [(6, vec![4]), (5, vec![4, 5]), (2, vec![2, 4, 5])] {
        let mut script = stuck();
        script.append(2);
        let receipts = script.take(9, BYTES);
        script.accept(&[receipts[0], receipts[2]]);
        let exported = export_saves(&script.shard.export()).unwrap();
        script.shard = Shard::of_standby(import_save(&exported, Offset::new(end_max)).unwrap());
        script.replace_leader();

        script.log.is_mirror = true;
        script.save = None;
        script.wake();
        assert_eq!(script.list().jobs, []);
        let retry = ChangedJob {
            offset: Offset::ZERO,
            action: JobAction::Retry,
            is_forced: false,
            letter: None,
        };
        assert!(!script.acknowledge([Acknowledgement::Change(retry)].into_iter()));
        assert_eq!(script.save, None, "a command must not take over the copy");
        script.log.is_mirror = false;
        assert_eq!([script.work(), script.work()].concat(), expected);
        assert_eq!(script.change(0, JobAction::Discard), JobOutcome::Changed);
        assert_eq!([script.work(), script.work()], [[1], [3]]);
    }
}

#[test]
fn earlier_worker_lets_no_command_take_over_a_copy() {
    let mut script = stuck();
    script.log.is_mirror = true;
    script.work();
    let exported = export_saves(&script.shard.export()).unwrap();
    script.shard = Shard::of_standby(import_save(&exported, Offset::new(4)).unwrap());
    // The first attempt meets the former state, whose save is refused.
    for _ in 0..2 {
        let action = JobAction::Discard;
        let skip = ChangedJob { offset: Offset::ZERO, action, is_forced: false, letter: None };
        assert!(!script.acknowledge([Acknowledgement::Change(skip)]));
    }
    script.wake();
    assert!(script.shard.export()[0].is_copied());
}

#[test]
fn damaged_export_is_refused_or_works() {
    let mut script = stuck();
    script.work();
    let exported = export_saves(&script.shard.export()).unwrap();
    let mut refused = 0;
    for bit in 0..8 * exported.len() {
        let mut bytes = exported.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        let Ok(save) = import_save(&bytes.into(), Offset::new(4)) else {
            refused += 1;
            continue;
        };
        script.shard = Shard::of_standby(save);
        script.replace_leader();
        script.work();
    }
    assert!(refused > 0);
}

#[test]
fn receipt_from_before_a_reset_ends_no_lock() {
    let mut script = ModelQueueScript::new();
    script.append(1);
    script.wake();
    let old = script.take(1, BYTES);
    script.shard.reset(Offset::ZERO, LeaderEpoch::UNCHECKED, script.log.epoch);
    script.wait(Duration::from_secs(2));
    let new = script.take(1, BYTES);
    assert_eq!((new[0].offset, new[0].attempt), (old[0].offset, old[0].attempt));
    for verdict in [Verdict::Accept, Verdict::Release, Verdict::Reject, Verdict::Renew] {
        script.decide(&old, verdict);
        let refusal = QueueError::OtherGeneration { offset: Offset::ZERO };
        assert_eq!(script.response.acknowledged, [Err(refusal)]);
        script.replace_leader();
        assert!(script.decide(&new, Verdict::Renew), "{:?}", script.response);
    }
    // Kafka's clients send no generation.
    script.accept(&[Receipt { generation: None, ..new[0] }]);
}
