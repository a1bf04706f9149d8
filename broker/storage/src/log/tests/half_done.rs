//! Operations that fail half way: neither the running broker nor the next start may mistake what
//! they leave for a valid log.

use std::sync::atomic::{AtomicI32, Ordering};

use super::reset::power_cut;
use super::*;
use crate::state::CompactionProgress;

/// A truncation failed after it had lowered the log end, and the stop then stored the producers of
/// the truncated batches as those of the new end. After the restart, the retry of such a batch was
/// acknowledged as a duplicate, and so was lost.
#[test]
fn stop_after_a_failed_truncation_stores_no_truncated_producer() {
    let faults: [fn(&SimDisk, u64); 2] = [SimDisk::fail_sync, SimDisk::fail_write];
    let mut truncated = 0;
    // Inside a segment, at its base offset, and with all records.
    for (fault, to) in faults.into_iter().flat_map(|fault| [21, 18, 0].map(|to| (fault, to))) {
        for nth in 1.. {
            let mut it = Fixture::of_three_segments();
            it.produce(18).unwrap();
            it.produce(21).unwrap();
            it.reader().sync().unwrap();
            it.checkpoint();
            fault(&it.disk, nth);
            if it.log().truncate(offset(to), NOW).is_ok() {
                break;
            }
            drop(it.log.take().unwrap().close());
            it.restart_by_checkpoints(SimDisk::kill);
            // The producer has written every record, so its next sequence is the log end.
            let end = it.ends()[2];
            let next = it.produce(i32::try_from(end).unwrap()).unwrap();
            assert!(!next.duplicate, "truncated to {to}, call {nth} failed, the log ends at {end}");
            truncated += u32::from(end == to);
        }
    }
    assert!(truncated >= 3, "vacuous: {truncated}");
}

/// A snapshot above the new end would count again once the log has grown past it.
#[test]
fn truncation_fails_if_a_later_snapshot_stays() {
    for fault in [SimDisk::fail_list, SimDisk::fail_removal] {
        let mut it = Fixture::of_three_segments();
        it.reader().segments().get(0).unwrap().checksums().remove().unwrap();
        // The first listing looks for the marks of rewritten segments.
        it.disk.pass_list();
        // Other files are removed, too.
        (0..10).for_each(|_| fault(&it.disk));
        let error = it.log().start_over(offset(0), &[], NOW).unwrap_err().to_string();
        assert!(error.contains("remove snapshots") && it.dir.is_offline(), "{error}");
    }
}

/// The next segment existed already. A smaller batch then fitted into the old one, and the next
/// start dropped it as the remains of a truncation.
#[test]
fn failed_roll_accepts_no_records_behind_the_next_segment() {
    let mut it = Fixture::new();
    it.append(3);
    it.disk.refuse_length();
    it.log().roll().unwrap_err();
    it.dir.check_space();
    let is_accepted = it.log().append(&batch(1, 10), LeaderEpoch::FIRST, NOW).is_ok();
    let is_acknowledged = is_accepted && it.reader().sync().is_ok();
    it.restart_by_checkpoints(SimDisk::kill);
    assert_eq!(it.ends()[2], 3 + i64::from(is_acknowledged));
}

/// The disk becomes full before any of the writes. A log that is half way must not continue: the
/// next append would follow the wrong record, or the next start would find a gap.
#[test]
fn full_disk_leaves_no_log_in_use_that_has_half_started_over() {
    let mut unchanged = 0;
    let mut offline = 0;
    for writes in 0..20 {
        let mut it = Fixture::of_three_segments();
        let disk = it.disk.clone();
        let left = AtomicI32::new(writes);
        it.disk.during_write(move || {
            if left.fetch_sub(1, Ordering::Relaxed) == 0 {
                disk.set_capacity(Some(0));
            }
        });
        let reset = it.log().reset(offset(3), NOW);
        it.disk.clear_hook();
        it.disk.set_capacity(None);
        it.dir.check_space();
        if it.dir.is_offline() {
            offline += 1;
            it.restart_by_checkpoints(SimDisk::kill);
        } else {
            let end = if reset.is_ok() { 3 } else { 18 };
            assert_eq!(it.ends()[2], end, "full after {writes} writes: {reset:?}");
            unchanged += u32::from(reset.is_err());
        }
        let end = it.ends()[2];
        assert_eq!(it.produce(i32::try_from(end).unwrap()).unwrap().base_offset, offset(end));
        it.reader().sync().unwrap();
        it.checkpoint();
        let report = it.restart_by_checkpoints(power_cut);
        assert_eq!((report.bad_ranges, it.ends()[2]), (vec![], end + 3), "after {writes} writes");
    }
    assert!(unchanged > 0 && offline > 0, "vacuous: {unchanged}, {offline}");
}

/// The leader had removed tombstones that this replica lacked. The replica noted their offset
/// first, and kept its records through a power failure. The leader then let it continue, and the
/// deleted keys were back.
#[test]
fn old_records_never_pass_for_a_copy_without_tombstones() {
    let mut leader = Fixture::of_three_segments();
    let progress =
        CompactionProgress { removed_tombstones_end: offset(50), ..CompactionProgress::NOTHING };
    leader.log().shared.compaction.set_progress(progress);
    let state = leader.log().start_state(offset(0));
    let mut outcomes = std::collections::BTreeSet::new();
    for (nth, seed) in (1..15).flat_map(|nth| (0..10).map(move |seed| (nth, seed))) {
        let mut it = Fixture::of_three_segments();
        it.disk.crash_at_sync(nth);
        let is_done = it.log().start_over(offset(0), &state, NOW).is_ok();
        it.restart_by_checkpoints(|disk| disk.crash(Crash::seeded(seed)));
        let is_empty = it.ends()[2] == 0;
        let is_noted = it.reader().removed_tombstones_end() > offset(0);
        assert!(is_empty || !is_noted, "sync {nth}, seed {seed}: it has its old records");
        assert!(is_noted || !is_done, "sync {nth}, seed {seed}: it has forgotten the offset");
        outcomes.insert((is_empty, is_done));
    }
    assert_eq!(outcomes.len(), 3, "vacuous: {outcomes:?}");
}

/// The regular checkpoint wrote the old log start back. After a crash the empty log began there,
/// and never copied the records below it.
#[test]
fn checkpoint_keeps_the_log_start_of_a_log_that_starts_over() {
    let mut it = Fixture::of_three_segments();
    it.log().delete_below(offset(12)).unwrap();
    let reader = it.reader();
    let seen = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&seen);
    it.disk.during_sync(move || noted.lock().unwrap().push(reader.local_start_to_checkpoint()));
    it.log().reset(offset(0), NOW).unwrap();
    it.disk.clear_hook();
    let seen = seen.lock().unwrap();
    assert!(seen.len() > 1 && !seen.contains(&Some(offset(12))), "{seen:?}");
    assert_eq!(it.reader().local_start_to_checkpoint(), Some(offset(0)));
}

/// As a leader, this replica would otherwise let a follower continue that has missed tombstones.
#[test]
fn damaged_compaction_progress_may_hide_removed_tombstones() {
    let mut it = Fixture::of_three_segments();
    let path = it.dir.folder(partition()).join(COMPACTION_FILE);
    it.disk.create(&path).unwrap().write_at(0, &[b"damaged"]).unwrap();
    // The second start finds the repaired file.
    for sequence in [18, 21] {
        it.restart_by_checkpoints(SimDisk::kill);
        let reader = it.reader();
        assert_eq!(
            (reader.cleaned_end(), reader.removed_tombstones_end()),
            (offset(0), offset(18))
        );
        it.produce(sequence).unwrap();
    }
}
