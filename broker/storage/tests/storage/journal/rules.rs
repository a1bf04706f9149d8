//! Which logs a frame takes, and what a replay restores.

use thalweg_protocol::Offset;
use thalweg_storage::LogOptions;
use thalweg_storage::fs::FileSystem;

use super::bench::{Bench, partition, path};

#[test]
fn one_sync_makes_many_logs_durable() {
    let mut bench = Bench::new(50);
    (0..50).for_each(|log| bench.append(log, 100));
    let syncs = bench.machine.disk.syncs();
    assert_eq!(bench.round().unwrap(), [Some(1); 50]);
    assert_eq!(bench.machine.disk.syncs(), syncs + 1);
    assert_eq!(bench.logs[0].reader().recovery_point(), Offset::ZERO);
    let bench = bench.cut_power();
    assert_eq!(bench.dir.journal_report().unwrap().segments, 50);
    // The first start has removed the journal, so the segments themselves must be on stable
    // storage.
    let bench = bench.cut_power();
    assert!(bench.dir.journal_report().is_none());
    assert!((0..50).all(|log| bench.readable(log) == [0]));
}

#[test]
fn large_tails_and_rolls_are_synced_in_place() {
    let mut bench = Bench::new(3);
    bench.append(0, 5000);
    bench.append(1, 100);
    bench.logs[1].roll().unwrap();
    bench.append(2, 100);
    assert_eq!(bench.round().unwrap(), [None, None, Some(1)]);
    assert_eq!(bench.logs[0].reader().synced_end(), Offset::ZERO);
}

#[test]
fn round_larger_than_a_file_takes_several_frames() {
    let mut bench = Bench::new(7);
    (0..7).for_each(|log| bench.append(log, 3000));
    assert_eq!(bench.round().unwrap(), [Some(1); 5]);
    assert!(bench.dir.maintain_journal());
    assert_eq!(bench.round().unwrap(), [Some(1); 7]);
    let bench = bench.cut_power();
    assert!((0..7).all(|log| bench.readable(log) == [0]));
}

#[test]
fn full_journal_is_reused_after_the_write_back() {
    let mut bench = Bench::new(1);
    (0..8).for_each(|_| bench.commit(0));
    bench.append(0, 100);
    assert_eq!((bench.round().unwrap(), bench.dir.journal_usage().overflows), (vec![None], 1));
    bench.dir.write_backs(1)[0].run().unwrap();
    // The frames that remain in the reused file have the bytes of the truncated records.
    bench.logs[0].truncate(Offset::ZERO, bench.machine.clock()).unwrap();
    bench.logs[0].reader().sync().unwrap();
    bench.commit(0);
    let bench = bench.cut_power();
    assert_eq!((bench.readable(0), bench.damage()), (vec![0], None));
}

#[test]
fn replay_restores_no_deleted_partition() {
    for is_created_again in [false, true] {
        let mut bench = Bench::new(2);
        bench.commit(0);
        bench.commit(1);
        bench.logs.pop().unwrap().close().unwrap();
        bench.dir.mark_deleted(partition(1)).unwrap();
        if is_created_again {
            let log = bench.machine.create_log(&bench.dir, partition(1), &LogOptions::default());
            bench.logs.push(log.unwrap());
        }
        let bench = bench.cut_power();
        assert_eq!(bench.readable(0), [0]);
        assert_eq!(bench.machine.disk.exists(&bench.dir.folder(partition(1))), is_created_again);
        assert!(bench.logs.get(1).is_none_or(|log| log.log_end() == Offset::ZERO));
    }
}

#[test]
fn late_sync_of_a_deleted_log_frees_nothing() {
    let mut bench = Bench::new(1);
    let old = bench.logs.pop().unwrap().close().unwrap();
    bench.dir.delete_folder(partition(0)).unwrap();
    let new = bench.machine.create_log(&bench.dir, partition(0), &LogOptions::default());
    bench.logs.push(new.unwrap());
    bench.commit(0);
    old.sync().unwrap();
    while bench.dir.maintain_journal() {}
    assert_eq!(bench.cut_power().readable(0), [0]);
}

#[test]
fn failed_sync_of_either_kind_keeps_the_journal() {
    for is_in_place in [false, true] {
        let mut bench = Bench::new(1);
        bench.commit(0);
        bench.append(0, 100);
        bench.machine.disk.fail_sync(1);
        if is_in_place {
            bench.dir.write_backs(1)[0].run().unwrap_err();
        }
        bench.round().unwrap_err();
        assert!(bench.dir.is_offline() && !bench.dir.maintain_journal());
        assert_eq!(bench.logs[0].reader().synced_end(), Offset::new(1));
        bench.dir.close_clean().unwrap();
        assert_eq!(bench.cut_power().readable(0), [0]);
    }
}

#[test]
fn version_is_raised_until_a_clean_stop() {
    let has_line = |bench: &Bench, line: &str| {
        String::from_utf8(bench.content("meta.properties")).unwrap().lines().any(|it| it == line)
    };
    let mut bench = Bench::new(1);
    bench.commit(0);
    let refused = bench.dir.close_clean().unwrap_err().to_string();
    assert!(refused.contains("needs the journal") && has_line(&bench, "version=2"), "{refused}");
    bench.logs.pop().unwrap().close().unwrap();
    bench.dir.close_clean().unwrap();
    let bench = bench.cut_power();
    assert!(has_line(&bench, "version=1") && bench.dir.was_clean());
    assert!(
        ["journal", "journal.checkpoint"].iter().all(|it| !bench.machine.disk.exists(&path(it)))
    );
}

#[test]
fn replay_succeeds_on_a_full_disk() {
    let mut bench = Bench::new(1);
    bench.commit(0);
    let disk = &bench.machine.disk;
    disk.kill();
    // The start would free the block of this file.
    disk.remove(&path("boot.checkpoint")).unwrap();
    disk.set_capacity(Some(disk.used_bytes()));
    assert_eq!(bench.machine.open_dir(0, 0).unwrap().journal_report().unwrap().segments, 1);
    assert!(disk.stats().refused_as_full > 0, "vacuous: the disk had space");
}
