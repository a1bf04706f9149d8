//! Truncating many logs together, as after a change of leader.

use super::*;

fn numbered(number: i32) -> TopicPartition {
    TopicPartition::new(partition().topic, PartitionIndex::new(number))
}

/// Creates `count` logs with three synced batches each, and a recovery point at the end.
fn logs(it: &Fixture, count: i32) -> Vec<Log> {
    let metadata = PartitionMetadata { topic: partition().topic, name: "events".to_owned() };
    let create = |number| {
        let options = LogOptions::default();
        let mut log = Log::create(&it.dir, numbered(number), &metadata, options, NOW).unwrap();
        for _ in 0..3 {
            log.append(&batch(3, 10), LeaderEpoch::FIRST, NOW).unwrap();
        }
        log.reader().sync().unwrap();
        log
    };
    let logs: Vec<Log> = (100..100 + count).map(create).collect();
    let mark = |log: &Log| RecoveryMark {
        partition: log.partition(),
        synced_end: log.log_end(),
        log_end: log.log_end(),
    };
    it.dir.write_recovery_points(|| logs.iter().map(mark).collect::<Vec<_>>()).unwrap();
    logs
}

fn truncate_all(logs: &mut [Log], to: i64) -> Vec<Result<Offset, LogError>> {
    let all = logs.iter_mut().map(|log| Truncation { log, to: offset(to) });
    truncate_logs(all.collect(), NOW, &journal::one_by_one)
}

#[test]
fn many_truncations_share_one_checkpoint() {
    let syncs = [1, 21].map(|count| {
        let it = Fixture::new();
        let mut logs = logs(&it, count);
        let before = it.disk.syncs();
        let ends = truncate_all(&mut logs, 4).into_iter().collect::<Result<Vec<_>, _>>().unwrap();
        assert!(ends.iter().all(|end| *end == offset(3)), "{ends:?}");
        let points = (100..100 + count).map(|number| it.dir.recovery_point(numbered(number)));
        assert!(points.into_iter().all(|point| point == Some(offset(3))));
        it.disk.syncs() - before
    });
    assert_eq!(syncs[1] - syncs[0], 40, "each further log syncs its folder and a checksum list");
}

/// The caller runs the jobs of a step concurrently, so no log waits for the syncs of all others.
#[test]
fn syncs_of_logs_are_passed_on_as_jobs() {
    let it = Fixture::new();
    let mut logs = logs(&it, 21);
    let in_jobs = std::cell::Cell::new(0);
    let run_jobs: RunJobs<'_> = &|count, job| {
        assert_eq!(count, 21);
        let before = it.disk.syncs();
        (0..count).rev().try_for_each(job)?;
        in_jobs.set(in_jobs.get() + it.disk.syncs() - before);
        Ok(())
    };
    let before = it.disk.syncs();
    let all = logs.iter_mut().map(|log| Truncation { log, to: offset(3) });
    assert!(truncate_logs(all.collect(), NOW, run_jobs).iter().all(Result::is_ok));
    let others = it.disk.syncs() - before - in_jobs.get();
    assert_eq!((in_jobs.get(), others), (42, 2), "only the checkpoint is synced by the caller");
}

#[test]
fn failed_truncation_does_not_stop_others() {
    let it = Fixture::new();
    let mut logs = logs(&it, 3);
    logs[1].delete_below(offset(5)).unwrap();
    let ends = truncate_all(&mut logs, 3);
    assert!(matches!(ends[..], [Ok(_), Err(LogError::OutOfRange { .. }), Ok(_)]), "{ends:?}");
    assert_eq!(logs.iter().map(|log| log.log_end().get()).collect::<Vec<_>>(), [3, 9, 3]);
    let ends = truncate_all(&mut logs, 99);
    let ends: Vec<_> = ends.into_iter().map(|end| end.unwrap().get()).collect();
    assert_eq!(ends, [3, 9, 3], "nothing to truncate");
}
