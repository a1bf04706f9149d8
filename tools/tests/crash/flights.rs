//! Checks that a running `thalweg produce` survives a kill of the broker. It reads real flight data
//! from standard input. The broker is killed with SIGKILL halfway and restarted. The command must
//! exit with code 0, and every record must be stored exactly once, unchanged and in order per key.
//!
//! The input is the first 20,000 lines of the U.S. Bureau of Transportation Statistics' flight data
//! for January 2001 (U.S. government data, from the package `vega-datasets` 3.2.1), in
//! `tests/data/`. `FLIGHTS` names another file.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::process::Stdio;
use std::sync::mpsc;

use serde_json::Value;
use thalweg_harness::{Broker, DEADLINE, Turn, wait};

fn lines() -> Vec<String> {
    let own = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/flights.jsonl.gz");
    let file = std::env::var("FLIGHTS").unwrap_or_else(|_| own.to_owned());
    let mut text = String::new();
    let file = std::fs::File::open(file).unwrap();
    flate2::read::MultiGzDecoder::new(file).read_to_string(&mut text).unwrap();
    text.lines().map(str::to_owned).collect()
}

fn by_origin<'a>(pairs: impl Iterator<Item = (String, &'a str)>) -> BTreeMap<String, Vec<&'a str>> {
    let mut map: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (key, value) in pairs {
        map.entry(key).or_default().push(value);
    }
    map
}

#[test]
#[ignore = "slow: runs real processes"]
fn produce_continues_through_a_kill() {
    let _turn = Turn::take();
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&folder.path().join("data"));
    broker.run(&["topic", "create", "flights", "--partitions", "3"]).good();
    let lines = lines();
    let half = lines.len() / 2;
    assert!(half >= 10_000, "the flight data is missing");

    let mut produce = broker
        .command(&["produce", "flights", "--key-field", "origin", "--batch-bytes", "16KiB"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = produce.stdin.take().unwrap();
    let first = lines[..half].join("\n") + "\n";
    let second = lines[half..].join("\n") + "\n";
    let (killed, go_on) = mpsc::channel();
    let writing = std::thread::spawn(move || {
        stdin.write_all(first.as_bytes()).unwrap();
        // Send the second half while the broker is down.
        go_on.recv_timeout(DEADLINE).unwrap();
        stdin.write_all(second.as_bytes()).unwrap();
    });
    while broker.records("flights") == 0 {
        assert_eq!(produce.try_wait().unwrap(), None, "the command has ended too early");
    }
    broker.kill();
    killed.send(()).unwrap();
    let broker = broker.restart();
    writing.join().unwrap();
    let status = wait(&mut produce);
    let mut told = String::new();
    produce.stderr.take().unwrap().read_to_string(&mut told).unwrap();
    assert!(status.success(), "{told}");
    assert!(told.contains("published"), "{told}");

    let read = broker.run(&["consume", "flights", "--format", "json"]).good();
    let records: Vec<Value> = read.json_lines();
    let found = by_origin(
        records
            .iter()
            .map(|it| (it["key"].as_str().unwrap().to_owned(), it["value"].as_str().unwrap())),
    );
    let origin = |line: &String| {
        let line: Value = serde_json::from_str(line).unwrap();
        line["origin"].as_str().unwrap().to_owned()
    };
    let expected = by_origin(lines.iter().map(|line| (origin(line), line.as_str())));
    assert_eq!(records.len(), lines.len());
    assert!(found == expected, "the stored flights differ from the published ones");
}
