//! `thalweg log` shows key indexes, and tells an index that a broker rebuilds from an index that
//! would hide records.

use std::fs;

use serde_json::{Value, json};
use thalweg_harness::{Ran, run, thalweg};
use thalweg_protocol::batch::{BatchHeader, checksum};

const GOLDEN: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../broker/storage/tests/golden/key_index");

/// Runs a command on the golden segment and its index, after `change` has got their bytes.
fn log(command: &[&str], change: fn(&mut Vec<u8>, &mut Vec<u8>)) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    let names = ["00000000000000000000.log", "00000000000000000000.keys"];
    let [mut segment, mut index] = names.map(|name| fs::read(format!("{GOLDEN}/{name}")).unwrap());
    change(&mut segment, &mut index);
    for (name, bytes) in names.into_iter().zip([segment, index]) {
        fs::write(folder.path().join(name), bytes).unwrap();
    }
    run(thalweg().arg("log").args(command).args(["--output", "json"]).arg(folder.path()), b"")
}

#[test]
fn dump_shows_runs_and_entries() {
    let items = log(&["dump", "--records"], |_, _| {}).good().json_lines();
    assert_eq!(items[0]["what"], "key index");
    let of_kind = |kind: &'static str| items.iter().filter(move |it| it["kind"] == kind);
    let fields = |it: &Value| json!([it["first_offset"], it["end_offset"], it["entries"]]);
    let runs: Value = of_kind("key_run").map(fields).collect();
    assert_eq!(runs, json!([[0, 304, 302], [304, 305, 1]]));
    let apples = of_kind("key_entry").filter(|it| it["hash"] == crc32fast::hash(b"apple"));
    assert_eq!(apples.map(|it| it["base_offset"].clone()).collect::<Value>(), json!([0, 304]));
}

#[test]
fn verify_notes_a_torn_or_stale_index() {
    let notes = |change| log(&["verify"], change).good().json()["notes"].to_string();
    assert_eq!(notes(|_, _| {}), "[]");
    assert!(notes(|_, index| index.truncate(1000)).contains("a broker rebuilds the index"));
    assert!(notes(|segment, _| segment.clear()).contains("does not match the segment"));
}

#[test]
fn verify_fails_for_an_index_that_lacks_a_key() {
    let verified = log(&["verify"], |segment, _| {
        let key = segment.windows(5).position(|it| it == b"apple").unwrap();
        segment[key] = b'A';
        let crc = checksum(&segment[..BatchHeader::decode(segment).unwrap().total_bytes()]);
        segment[17..21].copy_from_slice(&crc.to_be_bytes());
    });
    assert!(verified.code == 1 && verified.stdout.contains("offset 0 is missing"), "{verified:?}");
}
