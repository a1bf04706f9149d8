//! Reads that must not block on the disk: they report that they would, and do not wait.

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

/// Makes the disk cold and counts the reads that block.
fn count_waits(disk: &SimDisk) -> Arc<AtomicU64> {
    let waits = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&waits);
    disk.during_cold_read(move || _ = counted.fetch_add(1, Ordering::Relaxed));
    disk.set_cold(true);
    waits
}

impl Fixture {
    fn read_nonblocking(&self, from: i64) -> Option<Read> {
        let reader = self.reader();
        let read = reader.read_nonblocking(offset(from), usize::MAX, reader.log_end(), true);
        read.unwrap().map(|read| read.into_copy().unwrap())
    }
}

#[test]
fn nonblocking_lookup_on_cold_disk() {
    let mut it = Fixture::new();
    for _ in 0..50 {
        it.append(1);
    }
    let waits = count_waits(&it.disk);
    assert!(it.read_nonblocking(20).is_none());
    assert_eq!(waits.load(Ordering::Relaxed), 0);
    let waited = it.read(20).unwrap();
    assert!(waits.load(Ordering::Relaxed) > 0, "vacuous: the disk was not cold");
    assert_eq!(it.read_nonblocking(20).unwrap().into_bytes(), waited);
}

#[test]
fn nonblocking_read_opens_no_file() {
    let mut it = Fixture::new();
    it.append(3);
    it.reader().sync().unwrap();
    it.reopen(3);
    assert!(it.read_nonblocking(0).is_none(), "opening may wait for the disk, too");
    let waited = it.read(0).unwrap();
    assert_eq!(it.read_nonblocking(0).unwrap().into_bytes(), waited);
}

#[test]
fn nonblocking_read_of_cold_index() {
    let options = LogOptions { index_interval_bytes: 0, ..LogOptions::default() };
    let mut it = Fixture::with(options);
    for _ in 0..1_000 {
        it.append(1);
    }
    count_waits(&it.disk);
    // This loads the log's file, but not the index, which is opened for each search.
    let early = it.read(100).unwrap();
    let late = it.read(990).unwrap();
    assert_eq!(
        it.read_nonblocking(990).unwrap().into_bytes(),
        late,
        "the newest entries are in memory"
    );
    assert!(it.read_nonblocking(100).is_none());
    it.disk.set_cold(false);
    assert_eq!(it.read_nonblocking(100).unwrap().into_bytes(), early);
}

/// The next good batch after damage is found only by reading everything in between, which would
/// block other connections.
#[test]
fn nonblocking_read_does_not_search_after_damage() {
    let mut it = Fixture::new();
    for _ in 0..20 {
        it.append(1);
    }
    it.disk.flip_bit(&it.path(0, FileKind::Log), 10 * 170, 3).unwrap();
    let at = |it: &Fixture, from| {
        it.reader().read_nonblocking(offset(from), usize::MAX, offset(20), true)
    };
    assert!(at(&it, 0).unwrap().is_none(), "vacuous: the damage was not met");
    let before = it.reader().read(offset(0), usize::MAX, offset(20), true).unwrap();
    assert_eq!(before.next(), offset(10));
    // The damage is known now and can be reported without reading.
    assert_eq!(at(&it, 0).unwrap().unwrap().bytes().to_bytes().unwrap(), before.bytes());
    let error = at(&it, 10).map(|read| read.is_some());
    assert!(matches!(error, Err(ReadError::Corrupt { .. })), "{error:?}");
}
