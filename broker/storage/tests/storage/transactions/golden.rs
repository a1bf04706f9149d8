//! Pins the files of a log with transactions: the aborted index, and the rows of a snapshot.
//!
//! The files in `tests/golden/transactions/` were written from the tables in
//! `docs/formats/disk-format.md`, not by this code. Those in `tagged/` are the current files; the
//! others are those of release 0.3.0.

use std::fs;
use std::path::Path;

use thalweg_protocol::batch::control::Marker::{Abort, Commit};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{AbortedFile, FileKind, ProducerTable};

use super::bench::{Bench, pair, permitted};

pub(super) fn golden(name: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/transactions").join(name))
        .unwrap()
}

#[test]
fn index_and_snapshot_match_the_golden_files() {
    let mut bench = Bench::new();
    bench.store(&permitted(pair(7, 0), 0, 1));
    bench.mark(pair(7, 0), 1, Commit);
    bench.store(&permitted(pair(8, 2), 0, 5));
    bench.store(&permitted(pair(7, 0), 1, 2));
    bench.mark(pair(8, 3), 5, Abort);
    bench.log().roll().unwrap();
    let written = |base, kind| bench.disk.read_small(&bench.path(base, kind), 1000).unwrap();
    assert_eq!(written(0, FileKind::AbortedIndex), golden("tagged/00000000000000000000.aborted"));
    assert_eq!(written(5, FileKind::Snapshot), golden("tagged/00000000000000000005.snapshot"));
    for folder in ["", "tagged/"] {
        let index = golden(&format!("{folder}00000000000000000000.aborted"));
        let snapshot = golden(&format!("{folder}00000000000000000005.snapshot"));
        assert_eq!(AbortedFile::decode(&index).unwrap().encode(), index);
        assert_eq!(&ProducerTable::decode_snapshot(&snapshot).unwrap(), bench.log().producers());
    }
}

/// Kafka's snapshots do not tell which producers were discarded.
#[test]
fn unknown_discarded_end_survives_a_snapshot() {
    let file = include_bytes!("../../golden/kafka/transactions-0/00000000000000000066.snapshot");
    let table = ProducerTable::decode_snapshot(file).unwrap();
    assert!(table.discarded_end().is_none() && table.first_aborted().is_some());
    assert_eq!(ProducerTable::decode_snapshot(&table.encode_snapshot()), Ok(table));
}

#[test]
fn damaged_index_is_rejected() {
    let good = golden("00000000000000000000.aborted");
    for bit in 0..good.len() * 8 {
        let mut bytes = good.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(AbortedFile::decode(&bytes).is_err(), "bit {bit}");
        assert!(AbortedFile::decode(&good[..bit / 8]).is_err(), "length {}", bit / 8);
    }
    let mut file = AbortedFile::decode(&good).unwrap();
    file.aborts.push(file.aborts[0]);
    assert!(AbortedFile::decode(&file.encode()).unwrap_err().to_string().contains("entry 1"));
}
