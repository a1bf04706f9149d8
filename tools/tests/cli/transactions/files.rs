//! `thalweg log` shows markers and aborted indexes, and finds an index that contradicts the
//! markers.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::{Ran, run, thalweg};
use thalweg_protocol::Offset;
use thalweg_storage::AbortedFile;

use super::{OpenProduce, abort, commit, line, started};
use crate::cli::command_line::json_output::check_dump;

type Change = fn(&mut AbortedFile);

fn log(command: &str, path: &Path) -> Ran {
    run(thalweg().args(["log", command, "--output", "json"]).arg(path), b"")
}

/// The data of a stopped broker with a committed, an aborted and an open transaction, and the path
/// of its aborted index.
fn stopped() -> (TempDir, PathBuf) {
    let (folder, mut broker) = started();
    commit(&broker, "import", "one");
    abort(&broker, "import", "two");
    let _open = OpenProduce::start(&broker, "import", "three");
    // `check_dump` expects each documented field, also those of binary records.
    let binary = br#"{"key_base64":"/w==","value":"","value_base64":"/w==","headers_base64":[["h","/w=="]]}"#;
    line(&broker, "topic create binary").good();
    broker.run_with(&["produce", "binary", "--format", "json"], binary).good();
    assert_eq!(broker.stop(), 0);
    let items = log("dump", &folder.path().join("data")).good().json_lines();
    let index = items.iter().find(|it| it["what"] == "aborted index").unwrap();
    (folder, PathBuf::from(index["path"].as_str().unwrap()))
}

#[test]
fn dump_shows_markers_aborts_and_open_transactions() {
    let (folder, index) = stopped();
    let partition = index.parent().unwrap();
    let items = log("dump", partition).good().json_lines();
    let fields = |kind: &str, names: [&str; 2]| -> Value {
        let items = items.iter().filter(|it| it["kind"] == kind);
        items.map(|it| json!(names.map(|name| &it[name]))).collect()
    };
    let batches = json!([[null, null], ["commit", 1], [null, null], ["abort", 2], [null, null]]);
    assert_eq!(fields("batch", ["marker", "transaction_number"]), batches);
    assert_eq!(fields("abort", ["first_offset", "marker_offset"]), json!([[2, 3]]));
    let bytes = index.with_extension("log").metadata().unwrap().len();
    assert_eq!(fields("aborted_index", ["end_offset", "segment_bytes"]), json!([[5, bytes]]));
    assert!(items.iter().any(|it| it["kind"] == "producer" && it["open_from"] == 4), "{items:?}");
    let text = run(thalweg().args(["log", "dump"]).arg(partition), b"").good().stdout;
    assert!(text.contains("commit marker of transaction 1"), "{text}");
    check_dump(&folder.path().join("data"));
}

#[test]
fn verify_compares_the_aborted_index_with_markers() {
    let (_folder, path) = stopped();
    let partition = path.parent().unwrap();
    assert_eq!(log("verify", partition).good().json()["notes"], json!([]));
    let written = std::fs::read(&path).unwrap();
    let changes: [(Change, &str); 3] = [
        (|it| it.aborts.clear(), "aborted at offset 3 is missing"),
        (|it| it.aborts[0].first_offset = Offset::ZERO, "does not begin at 0"),
        (|it| it.aborts[0].marker_offset = Offset::new(4), "offset 4 is no abort marker"),
    ];
    for (change, expected) in changes {
        let mut index = AbortedFile::decode(&written).unwrap();
        change(&mut index);
        std::fs::write(&path, index.encode()).unwrap();
        let verified = log("verify", partition);
        assert!(verified.code == 1 && verified.stdout.contains(expected), "{verified:?}");
    }
    std::fs::write(&path, &written[..written.len() - 1]).unwrap();
    let notes = log("verify", partition).good().json()["notes"].to_string();
    assert!(notes.contains("a broker rebuilds"), "{notes}");
}
