//! The cost of unused logs: thousands of them must not delay a start or a stop.

use super::*;

impl Fixture {
    /// Stops the process cleanly or by a kill, opens and closes the log, and returns the number of
    /// syncs.
    fn syncs_of_a_life(&mut self, clean: bool) -> u64 {
        self.log = None;
        self.disk.kill();
        self.dir = open_dir(&self.disk, &self.files, 0);
        let checkpointed = CheckpointedState {
            recovery_point: offset(3),
            synced_end: Offset::ZERO,
            clean,
            log_start: Offset::ZERO,
            last_appends: Vec::new(),
        };
        let before = self.disk.syncs();
        let options = self.options.clone();
        let (log, _) =
            Log::open_from_state(&self.dir, partition(), options, &checkpointed, NOW).unwrap();
        log.close().unwrap();
        self.disk.syncs() - before
    }
}

#[test]
fn unused_log_needs_no_sync() {
    let mut it = Fixture::new();
    it.append(3);
    it.log.take().unwrap().close().unwrap();
    assert_eq!(it.syncs_of_a_life(true), 0, "after a clean stop");
    assert_eq!(it.syncs_of_a_life(false), 0, "after a kill");
}

#[test]
fn empty_log_has_no_index_or_snapshot_files() {
    let mut it = Fixture::new();
    it.log.take().unwrap().close().unwrap();
    let listed = it.disk.list(&it.dir.folder(partition())).unwrap();
    let names: Vec<_> = listed.iter().filter_map(|path| path.file_name()?.to_str()).collect();
    let mark = "log-start-00000000000000000000.tmp";
    assert_eq!(names, ["00000000000000000000.log", mark, "partition.metadata"]);
}

/// After a kill, the folder of a log without unsynced records is not synced at the start. A power
/// failure could then remove the name of a new segment, together with records that are written
/// later.
#[test]
fn name_of_empty_segment_is_synced_before_its_records() {
    let mut it = Fixture::new();
    it.append(3);
    it.reader().sync().unwrap();
    it.log().roll().unwrap();
    let before = it.disk.syncs();
    it.reopen(3);
    let opening = it.disk.syncs() - before;
    it.append(2);
    assert_eq!(it.reader().sync().unwrap(), offset(5));
    it.restart(5, |disk| disk.crash(Crash::seeded(1).leaving(Survivors::Nothing)));
    assert_eq!(it.bases(), [0, 3], "after {opening} syncs at the start");
}

#[test]
fn restart_releases_reserved_blocks() {
    let mut it = Fixture::new();
    it.append(3);
    it.reader().sync().unwrap();
    let reserving = it.disk.used_bytes();
    it.reopen(3);
    let used = it.disk.used_bytes();
    let reserved = 10_000_u64.next_multiple_of(4096) - 4096;
    assert_eq!(used + reserved, reserving);
}

#[test]
fn rolls_list_no_folder_and_a_start_lists_it_twice() {
    let mut it = Fixture::new();
    let before = it.disk.stats().lists;
    for _ in 0..20 {
        it.append(1);
        it.log().roll().unwrap();
    }
    assert_eq!(it.disk.stats().lists, before);
    it.log.take().unwrap().close().unwrap();
    Log::open(&it.dir, partition(), it.options.clone(), NOW).unwrap();
    assert_eq!(it.disk.stats().lists - before, 2, "for the segments, and for the producers");
}
