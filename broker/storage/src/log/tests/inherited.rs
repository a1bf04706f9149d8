//! A start after a kill may leave the rewrite of the tail to the first sync.

use super::*;

/// A log with the recovery point 2, and unsynced batches up to offset 6.
fn with_tail(tail_rewrite: TailRewrite) -> Fixture {
    let mut it = Fixture::with(LogOptions { tail_rewrite, ..LogOptions::default() });
    it.append(2);
    it.reader().sync().unwrap();
    let mark = it.reader().recovery_mark();
    it.dir.write_recovery_points(|| [mark]).unwrap();
    it.append(2);
    it.append(2);
    it
}

fn inherited() -> Fixture {
    let mut it = with_tail(TailRewrite::Late);
    it.restart_by_checkpoints(SimDisk::kill);
    assert_eq!(it.reader().recovery_point(), offset(2), "vacuous: the tail is synced");
    it
}

/// Leaves the unsynced pages in the page cache, where they look clean.
fn lose_write_back(it: &Fixture) {
    it.disk.fail_sync(1);
    it.disk.open(&it.path(0, FileKind::Log)).unwrap().sync().unwrap_err();
}

fn is_on_disk(it: &Fixture) -> bool {
    let durable = it.disk.durable_bytes(&it.path(0, FileKind::Log)).unwrap();
    durable.starts_with(&it.read(0).unwrap())
}

#[test]
fn inherited_tail_is_served_before_its_rewrite() {
    let it = inherited();
    assert_eq!(it.bases(), [0, 2, 4]);
    assert_eq!(it.reader().synced_end(), offset(2));
    assert!(it.reader().was_complete());
    assert!(!is_on_disk(&it));
    lose_write_back(&it);
    assert_eq!(it.reader().sync().unwrap(), offset(6));
    assert!(is_on_disk(&it));
    assert_eq!(it.reader().unsynced_bytes(), 0);
}

#[test]
fn only_a_kill_of_a_replicated_log_leaves_a_tail() {
    let mut synced = with_tail(TailRewrite::AtOnce);
    synced.restart_by_checkpoints(SimDisk::kill);
    let mut failed = with_tail(TailRewrite::Late);
    failed.dir.fail("a sync has failed");
    failed.restart_by_checkpoints(SimDisk::kill);
    let mut crashed = with_tail(TailRewrite::Late);
    crashed
        .restart_by_checkpoints(|disk| disk.crash(Crash::seeded(1).leaving(Survivors::Everything)));
    for it in [synced, failed, crashed] {
        assert_eq!(it.reader().recovery_point(), offset(6));
        assert!(is_on_disk(&it));
    }
}

/// A checkpoint stores the recovery points before the synced ends, and a sync may end in between.
#[test]
fn tail_below_the_synced_end_is_not_inherited() {
    let mut it = with_tail(TailRewrite::Late);
    let synced_end = it.reader().sync().unwrap();
    it.dir.write_synced_ends(std::iter::once((partition(), synced_end))).unwrap();
    assert_eq!(it.dir.recovery_point(partition()), Some(offset(2)), "vacuous: there is no tail");
    it.restart_by_checkpoints(SimDisk::kill);
    assert_eq!(it.reader().recovery_point(), offset(6));
}

#[test]
fn start_with_inherited_tail_syncs_nothing() {
    let mut it =
        Fixture::with(LogOptions { tail_rewrite: TailRewrite::Late, ..LogOptions::default() });
    it.append(2);
    it.log = None;
    it.disk.kill();
    it.dir = open_dir(&it.disk, &it.files, 0);
    let syncs = it.disk.syncs();
    let (log, _) = Log::open(&it.dir, partition(), it.options.clone(), NOW).unwrap();
    assert_eq!(log.log_end(), offset(2));
    assert_eq!(it.disk.syncs(), syncs);
}

#[test]
fn sealed_segment_keeps_its_inherited_tail() {
    let mut it = inherited();
    lose_write_back(&it);
    it.log().truncate(offset(4), NOW).unwrap();
    assert_eq!(it.reader().sync().unwrap(), offset(4));
    assert!(is_on_disk(&it));
}

#[test]
fn journal_refuses_a_log_with_an_inherited_tail() {
    let mut it = inherited();
    let limits =
        JournalLimits { file_bytes: 16 << 10, files_max: 2, tail_bytes_max: 4 << 10, logs_max: 9 };
    it.dir.allow_journal(limits);
    assert!(it.dir.maintain_journal());
    let reader = it.reader();
    it.append(1);
    assert_eq!(sync_by_journal(&it.dir, std::iter::once(&reader)).unwrap(), [None]);
    reader.sync().unwrap();
    it.append(1);
    assert_eq!(sync_by_journal(&it.dir, std::iter::once(&reader)).unwrap(), [Some(offset(8))]);
}

/// A page that never reached the disk has left the page cache since the start.
#[test]
fn damage_in_an_inherited_tail_fails_its_sync() {
    let it = inherited();
    let last_byte = it.read(0).unwrap().len() - 1;
    it.disk.flip_bit(&it.path(0, FileKind::Log), last_byte, 0).unwrap();
    let error = it.reader().sync().unwrap_err();
    assert!(error.to_string().contains("batch at offset 4 was intact at the start"), "{error}");
    assert_eq!(it.reader().recovery_point(), offset(2));
    assert!(it.dir.is_offline());
}

#[test]
fn batches_of_any_size_are_verified_and_rewritten() {
    let mut it = with_tail(TailRewrite::Late);
    let sizes = [10, 4_000, 70_000, 70_000, 10, 300_000, 131_000, 10];
    for value_bytes in sizes {
        it.log().append(&batch(1, value_bytes), LeaderEpoch::FIRST, NOW).unwrap();
    }
    let report = it.restart_by_checkpoints(SimDisk::kill);
    assert_eq!((report.kept_batches, report.truncated_bytes), (10, 0));
    lose_write_back(&it);
    assert_eq!(it.reader().sync().unwrap(), offset(14));
    assert!(is_on_disk(&it));
}
