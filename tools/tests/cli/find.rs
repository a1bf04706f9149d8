//! `thalweg find` against a real broker process: its hits are those of a plain scan with `consume`,
//! and its end says what was not searched.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, read_to_string};
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, run, thalweg, until_blocking, wait};
use thalweg_launcher::process::Process;

use super::access::Secured;
use super::command_line::json_output::check_lines;
use super::command_line::{EARTHQUAKES, broker};

/// Runs a line of words.
fn line(broker: &Broker, words: &str) -> Ran {
    broker.run(&words.split(' ').collect::<Vec<_>>())
}

/// A broker with the earthquakes in small segments of three partitions.
fn earthquakes() -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["storage.key_index_interval_ms=20ms"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    let segments = "-c segment.bytes=150000 -c max.message.bytes=100000";
    line(&broker, &format!("topic create events --partitions 3 {segments}")).good();
    let fields = ["--key-field", "id", "--timestamp-field", "properties.time"];
    let produce = ["produce", "events", "--file", EARTHQUAKES, "--batch-bytes", "16KiB"];
    broker.run(&[&produce[..], &fields].concat()).good();
    (folder, broker)
}

/// A broker with one batch for each of these records, given as JSON.
fn with_records(records: &[&str]) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    line(&broker, "topic create events --partitions 1").good();
    for record in records {
        broker.run_with(&["produce", "events", "--format", "json"], record.as_bytes()).good();
    }
    (folder, broker)
}

/// The hits and the end in the JSON output of a search.
fn parts(ran: &Ran) -> (Vec<Value>, Value) {
    let mut lines = ran.json_lines();
    let end = lines.pop().unwrap();
    assert_eq!(end["kind"], "end", "{ran:?}");
    lines.retain(|it| it["kind"] == "hit");
    assert_eq!(end["hits"], lines.len(), "{ran:?}");
    (lines, end)
}

fn find(broker: &Broker, options: &str) -> (Vec<Value>, Value) {
    let ran = line(broker, &format!("find events {options} --output json"));
    let (hits, end) = parts(&ran);
    let lacks_hits = options.contains("--bytes-max") && end["complete"] == false;
    assert_eq!(ran.code, i32::from(lacks_hits), "{ran:?}");
    (hits, end)
}

/// The partitions and offsets of records, sorted.
fn places<'a>(records: impl IntoIterator<Item = &'a Value>) -> Vec<(i64, i64)> {
    let place = |it: &Value| (it["partition"].as_i64().unwrap(), it["offset"].as_i64().unwrap());
    let mut places: Vec<_> = records.into_iter().map(place).collect();
    places.sort_unstable();
    places
}

fn value(record: &Value) -> Value {
    serde_json::from_str(record["value"].as_str().unwrap()).unwrap()
}

#[test]
fn hits_are_those_of_a_scan() {
    let (_folder, broker) = earthquakes();
    let check = |range: &str, conditions: &str, matches: &dyn Fn(&Value) -> bool| {
        let all =
            line(&broker, &format!("consume events --format json{range}")).good().json_lines();
        let expected = places(all.iter().filter(|it| matches(it)));
        let (hits, end) = find(&broker, &format!("{conditions} -n 5000{range}"));
        assert!(!expected.is_empty() && expected.len() < all.len(), "vacuous: {conditions}");
        assert_eq!(places(&hits), expected, "{conditions}{range}");
        assert_eq!((&end["complete"], &end["gaps"]), (&json!(true), &json!([])), "{end}");
    };
    let in_alaska = |it: &Value| value(it)["properties"]["net"] == "ak";
    check("", "--field properties.net=ak", &in_alaska);
    check(" --from 2018-02-03 --until 2018-02-05", "--field properties.net=ak", &in_alaska);
    check(" -p 1 --from 100 --until 300", "--field properties.net=ak", &in_alaska);
    check("", "--contains Alaska --field properties.mag=2.10", &|it| {
        it["value"].as_str().unwrap().contains("Alaska") && value(it)["properties"]["mag"] == 2.1
    });
}

#[test]
fn key_is_found_with_fewer_reads_than_a_scan() {
    let (_folder, broker) = earthquakes();
    let first = line(&broker, "consume events -p 2 -n 1 --format json").good().json();
    let (_, scan) = find(&broker, "--contains no-such-text");
    assert_eq!((&scan["complete"], &scan["offsets_searched"]), (&json!(true), &json!(1_707)));
    until_blocking("the indexes spare reads", || {
        let (hits, end) = find(&broker, &format!("--key {}", first["key"].as_str().unwrap()));
        assert_eq!((places(&hits), &end["complete"]), (vec![(2, 0)], &json!(true)));
        assert_eq!(hits[0]["value"], first["value"]);
        end["read_bytes"].as_u64().unwrap() < scan["read_bytes"].as_u64().unwrap() / 4 * 3
    });
}

#[test]
fn resumed_searches_return_each_hit_once() {
    let (_folder, broker) = earthquakes();
    let condition = "--field properties.net=ak --no-groups";
    let (expected, _) = find(&broker, &format!("{condition} -n 5000"));
    for limit in ["-n 70", "-n 5000 --bytes-max 100KiB"] {
        let (mut found, mut end) = find(&broker, &format!("{condition} {limit}"));
        assert_eq!((&end["complete"], &end["gaps"][0]["reason"]), (&json!(false), &json!("limit")));
        assert!(limit != "-n 70" || found.len() == 70, "{end}");
        while let Some(cursor) = end["cursor"].as_str() {
            let (hits, next) = find(&broker, &format!("{condition} {limit} --resume {cursor}"));
            found.extend(hits);
            end = next;
        }
        assert_eq!(end["complete"], true);
        assert_eq!(places(&found), places(&expected), "{limit}");
    }
    let stopped = line(&broker, "find events --contains Alaska -n 2 --format %o").good();
    assert_eq!(stopped.stdout.lines().count(), 2);
    for text in ["incomplete: 2 hits", "limit of --count", "--resume 0"] {
        assert!(stopped.stderr.contains(text), "{stopped:?}");
    }
}

#[test]
fn hits_name_the_groups_that_have_passed_them() {
    let (_folder, broker) = with_records(&[r#"{"key":"k","value":"a"}"#; 2]);
    line(&broker, "consume events --group billing -n 1").good();
    let (hits, end) = find(&broker, "--key k");
    let groups = |passed| json!([{ "group": "billing", "committed": 1, "passed": passed }]);
    assert_eq!((&hits[0]["offset"], &hits[0]["groups"]), (&json!(1), &groups(false)));
    assert_eq!((&hits[1]["offset"], &hits[1]["groups"]), (&json!(0), &groups(true)));
    assert_eq!(end["groups_error"], Value::Null);
    assert_eq!(find(&broker, "--key k --no-groups").0[0]["groups"], Value::Null);

    let text = line(&broker, "find events --key k").good();
    let lines: Vec<_> = text.stdout.lines().collect();
    assert!(lines[0].starts_with("events:0 offset 1 at 20"), "{text:?}");
    assert_eq!(
        lines[1..4],
        ["  key    k", "  value  a", "  group  billing has not passed it (committed 1)"]
    );
    assert!(
        text.stderr.starts_with("complete: 2 hits in 2 offsets, 1 of 1 partition done"),
        "{text:?}"
    );
}

#[test]
fn binary_data_and_large_numbers_survive() {
    let (_folder, broker) = with_records(&[
        r#"{"key_base64":"/wA=","value":"","value_base64":"G1sySv8=","headers_base64":[["h","/w=="],["t","YT1i"]]}"#,
        r#"{"value":"{\"id\":9007199254740992}"}"#,
        r#"{"value":"{\"id\":9007199254740993}"}"#,
    ]);
    line(&broker, "consume events --group billing").good();
    assert_eq!(places(&find(&broker, "--field id=9007199254740993").0), [(0, 2)]);
    assert_eq!(places(&find(&broker, "--header t=a=b --contains [2J").0), [(0, 0)]);
    for encoding in ["text", "base64"] {
        let format = format!("--format json --encoding {encoding}");
        let found = line(&broker, &format!("find events --key-base64 /wA= {format}")).good();
        assert_eq!(found.stdout, line(&broker, &format!("consume events -n 1 {format}")).stdout);
    }
    let text = line(&broker, "find events --key-base64 /wA=").good().stdout;
    assert!(text.contains("key    hex ff 00") && text.contains(r"value  \u{1b}[2J\xff"), "{text}");

    let json =
        |options: &str| line(&broker, &format!("find events {options} --output json")).good();
    let mut printed = json("--key-base64 /wA=").json_lines();
    printed.extend(json("--contains id -n 1 --encoding base64").json_lines());
    check_lines("find", &printed);
    assert!(printed.iter().any(|line| line["kind"] == "progress"));
}

#[test]
fn damaged_records_make_the_result_incomplete() {
    let records = [r#"{"value":"a-first"}"#, r#"{"value":"a-second"}"#, r#"{"value":"a-third"}"#];
    let (folder, mut broker) = with_records(&records);
    assert_eq!(broker.stop(), 0);
    let folders = std::fs::read_dir(folder.path().join("data")).unwrap();
    let mut segments = folders.map(|it| it.unwrap().path().join("00000000000000000000.log"));
    let damaged = segments.any(|path| {
        let mut bytes = std::fs::read(&path).unwrap_or_default();
        let Some(at) = bytes.windows(8).position(|it| it == b"a-second") else { return false };
        bytes[at + 2] ^= 1;
        std::fs::write(path, bytes).unwrap();
        true
    });
    assert!(damaged);

    let broker = broker.restart();
    let ran = line(&broker, "find events --contains a- --output json");
    let (hits, end) = parts(&ran.failed(1, &["events:0, offsets 1 to 1: damaged"]));
    assert_eq!(places(&hits), [(0, 0), (0, 2)]);
    let gap = json!({ "partition": 0, "start": 1, "end": 2, "reason": "damaged", "error": null });
    assert_eq!((&end["complete"], &end["gaps"]), (&json!(false), &json!([gap])));
    assert_eq!(end["cursor"], Value::Null);
}

#[test]
fn an_interrupted_search_prints_its_cursor() {
    const RECORDS: usize = 6_400;
    let (_folder, broker) = broker();
    line(&broker, "topic create events --partitions 32").good();
    let lines: Vec<_> = (0..RECORDS).map(|it| format!("{it}:{}", "x".repeat(1_000))).collect();
    let produce = ["produce", "events", "--key-separator", ":"];
    broker.run_with(&produce, lines.join("\n").as_bytes()).good();

    // The hits of one partition fill the pipe, so the search waits until its output is read.
    let search = ["find", "events", "--contains", "x", "-n", "9999", "--output", "json"];
    let mut command = broker.command(&search);
    let mut process =
        Process::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped())).unwrap();
    let mut output = BufReader::new(process.stdout.take().unwrap());
    output.fill_buf().unwrap();
    process.signal(Signal::INT).unwrap();
    let stdout = read_to_string(output).unwrap();
    let stderr = read_to_string(process.stderr.take().unwrap()).unwrap();
    let ran = Ran { code: wait(&mut process).code().unwrap(), stdout, stderr };
    let (mut hits, end) = parts(&ran.failed(1, &["ended by SIGINT"]));
    assert_eq!(end["complete"], false);

    let cursor = end["cursor"].as_str().unwrap();
    hits.extend(find(&broker, &format!("--contains x -n 9999 --resume {cursor}")).0);
    assert_eq!((hits.len(), BTreeSet::from_iter(places(&hits)).len()), (RECORDS, RECORDS));
}

#[test]
fn search_needs_the_right_to_read() {
    let secured = Secured::start();
    secured.run("topic create events").good();
    secured.add("writer", "--write events");
    secured.add("reader", "--read events");
    secured.run_as("writer", "find events --key k").failed(1, &["writer", "events"]);
    let allowed = secured.run_as("reader", "find events --key k").good();
    assert!(allowed.stderr.contains("complete: 0 hits"), "{allowed:?}");
}

#[test]
fn mistakes_are_explained() {
    for (options, text) in [
        ("", "--key <TEXT>"),
        ("--header a", "write it as key=value"),
        ("--field a..b=1", "has an empty name"),
        ("--key-base64 !", "expected Base64"),
        ("--key k -n 0", "0 is not in 1.."),
        ("--key k --bytes-max 0", "a size above 0"),
        ("--key k --resume 2,1", "is no cursor of a search"),
    ] {
        run(thalweg().args(["find", "events"]).args(options.split_whitespace()), b"")
            .failed(2, &[text]);
    }
    let (_folder, broker) = with_records(&[]);
    line(&broker, "find other --key k").failed(1, &["other", "`thalweg topic list`"]);
    line(&broker, "find events --key k -p 1").failed(1, &["there is no partition 1"]);
    line(&broker, "find events --key k --resume 0-2000000000").failed(1, &["no partition 1"]);
}
