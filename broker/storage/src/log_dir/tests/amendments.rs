//! A large checkpoint costs the rows that have changed, and survives crashes like a small one.

use super::*;

const FILE: &str = "/data/recovery-point.checkpoint";
const ROWS: i32 = 200;
const FIRST_BYTES: usize = 24 + 200 * 28;
const AMENDMENT_BYTES: usize = 68;
const BUSY: i32 = 7;

/// All recovery points are 1, but that of the busy partition has risen to 2 and 3.
fn amended(disk: &SimDisk) -> Arc<LogDir> {
    let dir = open(disk).unwrap();
    dir.write_recovery_points(|| (0..ROWS).map(|number| mark(number, 1))).unwrap();
    assert!(store(&dir, 2) && store(&dir, 3));
    dir
}

fn store(dir: &LogDir, point: i64) -> bool {
    dir.write_recovery_points(|| [mark(BUSY, point)]).is_ok()
}

fn stored(dir: &LogDir) -> i64 {
    assert_eq!(dir.recovery_point(partition(0)), Some(Offset::new(1)));
    dir.recovery_point(partition(BUSY)).unwrap().get()
}

fn content(disk: &SimDisk) -> Vec<u8> {
    disk.durable_bytes(Path::new(FILE)).unwrap()
}

#[test]
fn amended_file_matches_the_golden_file() {
    let disk = SimDisk::new(1);
    amended(&disk);
    let golden = include_bytes!("../../../tests/golden/amended/recovery-point.checkpoint");
    assert_eq!(content(&disk), golden);
    assert_eq!(stored(&open(&disk).unwrap()), 3);
}

#[test]
fn written_bytes_follow_the_changed_rows() {
    let disk = SimDisk::new(1);
    let dir = amended(&disk);
    let mut written = 0;
    for point in 4..204 {
        let before = content(&disk).len();
        assert!(store(&dir, point));
        let after = content(&disk).len();
        assert!(after <= 2 * FIRST_BYTES);
        written += if after > before { after - before } else { after };
    }
    assert!(written <= 2 * 200 * AMENDMENT_BYTES, "{written} bytes");
}

#[test]
fn lower_offsets_deletions_and_stops_replace_the_file() {
    let changes: [fn(&LogDir); 4] = [
        |dir| assert!(store(dir, 2)),
        |dir| dir.forget_points(&[partition(BUSY)]).unwrap(),
        |dir| dir.close_clean().unwrap(),
        |dir| assert!(dir.fs().remove(Path::new(FILE)).is_ok() && store(dir, 4)),
    ];
    for change in changes {
        let disk = SimDisk::new(1);
        change(&amended(&disk));
        assert!(content(&disk).len() <= FIRST_BYTES);
    }
}

#[test]
fn interrupted_amendment_leaves_the_old_or_the_new_value() {
    for seed in 0..40 {
        for fault in [SimDisk::crash_at_write, SimDisk::crash_at_sync, SimDisk::fail_sync] {
            let disk = SimDisk::new(seed);
            let dir = amended(&disk);
            fault(&disk, 1);
            assert!(!store(&dir, 4) && dir.is_offline());
            if seed % 2 == 0 {
                disk.kill();
            } else {
                disk.crash(Crash::seeded(seed));
            }
            let dir = open(&disk).unwrap();
            assert!([3, 4].contains(&stored(&dir)), "seed {seed}");
            assert!(store(&dir, 4));
            fail_power(&disk);
            assert_eq!(stored(&open(&disk).unwrap()), 4, "seed {seed}");
        }
    }
}

#[test]
fn damage_before_the_last_amendment_is_noticed() {
    let disk = SimDisk::new(1);
    amended(&disk);
    for position in (0..30).chain(FIRST_BYTES - 1..FIRST_BYTES + 2 * AMENDMENT_BYTES) {
        disk.flip_bit(Path::new(FILE), position, 2).unwrap();
        let expected = (position >= FIRST_BYTES + AMENDMENT_BYTES).then_some(2);
        assert_eq!(open(&disk).ok().map(|dir| stored(&dir)), expected, "byte {position}");
        disk.flip_bit(Path::new(FILE), position, 2).unwrap();
    }
}

#[test]
fn amendment_removes_the_rows_of_deleted_segments() {
    let disk = SimDisk::new(1);
    let dir = amended(&disk);
    let segment =
        |base| SegmentAppend { base_offset: Offset::new(base), last_append: TimestampMs::new(5) };
    dir.write_last_appends([(partition(0), (0..200).map(segment).collect())]).unwrap();
    let later: Vec<_> = (1..201).map(segment).collect();
    let before = disk.syncs();
    dir.write_last_appends([(partition(0), later.clone())]).unwrap();
    assert_eq!(disk.syncs() - before, 1, "vacuous: the file was replaced");
    fail_power(&disk);
    assert_eq!(open(&disk).unwrap().last_appends(partition(0)), later);
}
