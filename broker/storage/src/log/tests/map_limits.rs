//! Reads in a process that has little space for maps.

use super::*;

/// Three unsynced segments with one record each. The address space holds `maps` small maps.
fn limited(maps: usize) -> Fixture {
    let mut it = Fixture::with(LogOptions::default());
    for _ in 0..3 {
        it.log().append(&batch(1, 5_000), LeaderEpoch::FIRST, NOW).unwrap();
        it.log().roll().unwrap();
    }
    it.disk.limit_maps(maps * (4 << 20));
    it
}

fn slice(it: &Fixture, from: i64) -> LogSlice {
    let read = it.reader().slice(offset(from), usize::MAX, offset(from + 1), true).unwrap();
    let bytes = read.bytes().to_bytes().unwrap();
    assert_eq!(Batch::decode(&bytes).unwrap().header.base_offset, offset(from));
    read.into_bytes()
}

#[expect(clippy::disallowed_methods, reason = "the bytes are not touched")]
fn is_mapped(slice: LogSlice) -> bool {
    slice.into_unreadable().1.is_some()
}

#[test]
fn failed_map_releases_the_maps_of_other_files() {
    let it = limited(1);
    assert!([0, 1, 2, 0].into_iter().all(|from| is_mapped(slice(&it, from))));
}

#[test]
fn reader_that_holds_all_maps_gets_copies() {
    let it = limited(2);
    let held = [0, 1, 2].map(|from| slice(&it, from));
    assert_eq!(held.map(is_mapped), [true, true, false]);
}

#[test]
fn copy_without_a_map_is_verified() {
    let it = limited(0);
    it.reader().sync().unwrap();
    it.disk.flip_bit(&it.path(0, FileKind::Log), 100, 0).unwrap();
    assert!(matches!(it.read(0), Err(ReadError::Corrupt { .. })));
}

#[test]
fn map_grows_with_its_file() {
    let mut it = Fixture::with(LogOptions::default());
    for from in 0..6 {
        it.log().append(&batch(1, 900_000), LeaderEpoch::FIRST, NOW).unwrap();
        assert!(is_mapped(slice(&it, from)));
    }
}
