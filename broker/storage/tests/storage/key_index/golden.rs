//! Pins the key index. The files in `tests/golden/key_index/` were written from the tables in
//! `docs/formats/disk-format.md`, not by this code.

use bytes::Bytes;
use thalweg_storage::KeyRun;

use super::support::{content, find, index_all, index_files, offsets, options};
use crate::transactions::bench::{Bench, NOW};

const SEGMENT: &[u8] = include_bytes!("../../golden/key_index/00000000000000000000.log");
const INDEX: &[u8] = include_bytes!("../../golden/key_index/00000000000000000000.keys");

/// The number of entries in each run; `None` if the file is damaged.
fn entries(mut file: &[u8]) -> Option<Vec<usize>> {
    let runs = std::iter::from_fn(|| KeyRun::read(&mut file).unwrap());
    runs.map(|run| Some(run.ok()?.1.len())).collect()
}

#[test]
fn index_matches_the_golden_file() {
    let mut bench = Bench::new();
    bench.log().append_replicated(&Bytes::from_static(SEGMENT), NOW).unwrap();
    let reader = bench.reader();
    index_all(&reader, &options(200));
    assert_eq!(content(&bench.disk, &index_files(&bench.disk, &reader)[0]), INDEX);
    assert_eq!(entries(INDEX), Some(vec![302, 1]));
    let apples = find(&reader, "apple");
    assert_eq!((offsets(&apples.hits), apples.skipped_offsets), (vec![304, 2, 0], 300));
    assert_eq!(offsets(&find(&reader, "").hits), [1]);
}

#[test]
fn every_damaged_byte_is_noticed() {
    for position in 0..INDEX.len() {
        let mut bytes = INDEX.to_vec();
        bytes[position] ^= 1 << (position % 8);
        assert_eq!(entries(&bytes), None, "byte {position}");
        assert!(entries(&INDEX[..position]).is_none_or(|runs| runs.len() < 2), "length {position}");
    }
}
