//! Truncation: copies of torn tails do not accumulate, and no sync publishes truncated records.

use super::reset::power_cut;
use super::*;

impl Fixture {
    /// The offsets in the names of the `.cut` files.
    fn tail_copies(&self) -> Vec<i64> {
        let listed = self.disk.list(&self.dir.folder(partition())).unwrap();
        let names = listed.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
        names
            .filter(|name| name.kind == FileKind::TruncatedTail)
            .map(|name| name.offset.get())
            .collect()
    }

    /// Kills the process with a torn batch after the log end, and opens the log again.
    fn tear(&mut self) {
        let end = self.log().log_end().get();
        let file = self.disk.open(&self.path(0, FileKind::Log)).unwrap();
        file.write_at(file.length().unwrap(), &[&[9; 50]]).unwrap();
        let report = self.reopen(end);
        assert_eq!(report.truncated_bytes, 50, "vacuous: nothing was truncated");
    }
}

/// A sync began after a truncation had lowered the synced end, but before it had lowered the log
/// end, and then published the old end. Records that later got these offsets counted as synced too
/// early. Found by the test `interleavings`.
#[test]
fn sync_during_truncation_publishes_nothing() {
    let mut it = Fixture::new();
    for _ in 0..4 {
        it.append(1);
    }
    it.reader().sync().unwrap();
    let mark = RecoveryMark { partition: partition(), synced_end: offset(4), log_end: offset(4) };
    it.dir.write_recovery_points(|| [mark]).unwrap();
    // The first sync of a truncation is that of the recovery point.
    let reader = it.reader();
    let disk = it.disk.clone();
    let met = Arc::new(Mutex::new(0));
    let count = Arc::clone(&met);
    it.disk.during_sync(move || {
        disk.clear_hook();
        *count.lock().unwrap() += 1;
        reader.sync().unwrap();
    });
    it.log().truncate(offset(2), NOW).unwrap();
    assert_eq!(*met.lock().unwrap(), 1, "vacuous: no sync met the truncation");
    assert_eq!(it.reader().synced_end(), offset(2));
    it.append(1);
    assert_eq!(it.reader().synced_end(), offset(2), "nobody has synced the new record");
    assert_eq!(it.reader().sync().unwrap(), offset(3));
}

/// A failed sync or a kill left the names of the new end in the page cache only. The next start did
/// not sync them, because the log had no records above its recovery point, and a power failure
/// restored what was truncated. Found by random lives.
#[test]
fn interrupted_truncation_survives_a_power_failure() {
    // Inside a segment, and at its base offset.
    for to in [21, 18] {
        let mut ends = Vec::new();
        for nth in 1.. {
            let mut it = Fixture::of_three_segments();
            it.produce(18).unwrap();
            it.produce(21).unwrap();
            it.reader().sync().unwrap();
            it.checkpoint();
            it.disk.fail_sync(nth);
            if it.log().truncate(offset(to), NOW).is_ok() {
                break;
            }
            it.restart_by_checkpoints(SimDisk::kill);
            let end = it.ends()[2];
            it.restart_by_checkpoints(power_cut);
            assert_eq!(it.ends()[2], end, "truncated to {to}, sync {nth} failed");
            ends.push(end);
        }
        assert!(ends.contains(&24) && ends.contains(&to), "vacuous: {ends:?}");
    }
}

#[test]
fn only_newest_tail_copies_are_kept() {
    let mut it = Fixture::with(LogOptions { preallocate: false, ..LogOptions::default() });
    for _ in 0..7 {
        it.append(1);
        it.tear();
    }
    assert_eq!(it.tail_copies(), [4, 5, 6, 7]);
}

#[test]
fn latest_tail_copy_is_kept_despite_lower_offset() {
    let mut it = Fixture::with(LogOptions { preallocate: false, ..LogOptions::default() });
    for _ in 0..6 {
        it.append(1);
        it.tear();
    }
    // The leader makes this replica start over, which creates a new segment. Then the old segment
    // is damaged at its new end.
    it.log().reset(offset(0), NOW).unwrap();
    it.append(1);
    it.reader().sync().unwrap();
    it.tear();
    assert_eq!(it.tail_copies(), [1, 4, 5, 6]);
}

/// A power failure removed batches, but their producer snapshot reappeared with the next one, after
/// the log had grown past it. The retry of a lost record was then taken for a duplicate. Found by
/// random lives of a compacted log.
#[test]
fn snapshot_of_truncated_batches_stays_deleted() {
    let mut it = Fixture::new();
    let epoch = ProducerEpoch::new(0);
    let one = ProducerId::new(1);
    let other = ProducerId::new(2);
    let append = |it: &mut Fixture, producer, sequence| {
        let batch = sequenced(3, 10, producer, epoch, Sequence::new(sequence));
        it.log().append(&batch, LeaderEpoch::FIRST, NOW).unwrap().appended().unwrap()
    };
    append(&mut it, one, 0);
    it.reader().sync().unwrap();
    append(&mut it, one, 3);
    let log = it.log();
    log.producers.snapshot(&log.active);
    // The snapshot reaches the disk, but the batch does not.
    let snapshot = it.path(6, FileKind::Snapshot);
    it.disk.open(&snapshot).unwrap().sync().unwrap();
    it.disk.sync_folder(&it.dir.folder(partition())).unwrap();
    let power_cut = |disk: &SimDisk| disk.crash(Crash::seeded(1).leaving(Survivors::Nothing));
    it.restart(3, power_cut);
    assert_eq!(it.log().log_end(), offset(3), "vacuous: nothing was truncated");
    append(&mut it, other, 0);
    append(&mut it, other, 3);
    it.reader().sync().unwrap();
    it.restart(9, power_cut);
    assert!(!append(&mut it, one, 3).duplicate, "it was never acknowledged");
}

/// Without the end of the damaged range, recovery took damage of an unsynced batch for damage of
/// synced ones, and left a permanent gap.
#[test]
fn unsynced_damage_around_log_start_is_truncated() {
    let mut it = Fixture::new();
    (0..3).for_each(|_| _ = it.append(3));
    it.log().delete_below(offset(1)).unwrap();
    let path = it.path(0, FileKind::Log);
    it.disk.flip_bit(&path, 100, 0).unwrap();
    let report = it.reopen(0);
    assert_eq!((report.bad_ranges, report.may_have_lost_suffix), (vec![], true));
    assert_eq!((it.reader().local_start(), it.reader().log_end()), (offset(1), offset(1)));
    it.append(3);
    assert_eq!(it.bases(), [1]);
    it.reopen(1);
    assert_eq!(it.bases(), [1], "the next start finds the same");
}
