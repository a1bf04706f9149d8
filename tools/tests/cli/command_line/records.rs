//! `thalweg produce` and `thalweg consume`: keys, timestamps, headers, codecs, formats, and the
//! range to read.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::mpsc;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use thalweg_harness::{Broker, DEADLINE, Ran, wait};

use super::{EARTHQUAKES, broker};

fn create(broker: &Broker, partitions: &str) {
    broker.run(&["topic", "create", "events", "--partitions", partitions]).good();
}

fn produce(broker: &Broker, args: &[&str], input: &[u8]) -> Ran {
    broker.run_with(&[&["produce", "events"], args].concat(), input)
}

fn consume(broker: &Broker, args: &[&str]) -> Ran {
    broker.run(&[&["consume", "events"], args].concat())
}

#[test]
fn earthquakes_come_back_in_order_per_network() {
    let (_folder, broker) = broker();
    create(&broker, "3");
    let args = [
        "--file",
        EARTHQUAKES,
        "--key-field",
        "properties.net",
        "--timestamp-field",
        "properties.time",
    ];
    let published = produce(&broker, &args, b"").good();
    assert!(published.stderr.contains("published 1,707 records"), "{published:?}");
    assert_eq!(published.stdout, "");

    let ten =
        consume(&broker, &["--from", "beginning", "--count", "10", "--format", "json"]).good();
    assert_eq!(ten.json_lines().len(), 10);
    let mut published: Vec<(String, String)> = Vec::new();
    for line in std::fs::read_to_string(EARTHQUAKES).unwrap().lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        published.push((event["properties"]["net"].as_str().unwrap().to_owned(), line.to_owned()));
    }
    let mut read: Vec<(String, String)> = Vec::new();
    for record in consume(&broker, &["--format", "json"]).good().json_lines() {
        let event: Value = serde_json::from_str(record["value"].as_str().unwrap()).unwrap();
        assert_eq!(record["timestamp"], event["properties"]["time"]);
        let text = |key: &str| record[key].as_str().unwrap().to_owned();
        read.push((text("key"), text("value")));
    }
    // The sort is stable, so it keeps the order within each network.
    published.sort_by(|one, other| one.0.cmp(&other.0));
    read.sort_by(|one, other| one.0.cmp(&other.0));
    assert!(published == read, "the events differ");
}

#[test]
fn every_codec_and_every_acknowledgement_work() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let mut expected = String::new();
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        for acks in ["none", "leader", "all"] {
            let line = format!("{codec} {acks}\n");
            produce(&broker, &["--compression", codec, "--acks", acks], line.as_bytes()).good();
            expected += &line;
        }
    }
    assert_eq!(consume(&broker, &["--count", "15"]).good().stdout, expected);
}

#[test]
fn json_has_key_value_and_headers_in_order() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let args = [
        "--key-field",
        "id",
        "--timestamp-field",
        "at",
        "--header",
        "b=1",
        "--header",
        "a=2",
        "--header",
        "b=3",
    ];
    let line = r#"{"id":7,"at":"2018-02-01T00:00:00Z"}"#;
    produce(&broker, &args, line.as_bytes()).good();
    let expected = json!({
        "topic": "events", "partition": 0, "offset": 0, "timestamp": 1_517_443_200_000_i64, "key": "7", "value": line,
        "headers": [["b", "1"], ["a", "2"], ["b", "3"]],
    });
    let read = consume(&broker, &["--format", "json"]).good();
    assert_eq!(read.json_lines(), [expected]);
    let order =
        ["\"partition\"", "\"offset\"", "\"timestamp\"", "\"key\"", "\"value\"", "\"headers\""];
    let places: Vec<usize> = order.iter().map(|name| read.stdout.find(name).unwrap()).collect();
    assert!(places.is_sorted(), "{read:?}");
    let base64 = consume(&broker, &["--format", "json", "--encoding", "base64"]).good();
    assert_eq!(base64.json_lines()[0]["key"], "Nw==");
    assert_eq!(consume(&broker, &["--output", "json"]).good().stdout, read.stdout);
}

#[test]
fn patterns_print_fields() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    produce(&broker, &["--key-field", "k", "--header", "h=x"], br#"{"k":"a"}"#).good();
    let pattern = consume(&broker, &["--format", "%t/%p/%o %k %v %h 100%%"]).good();
    assert_eq!(pattern.stdout, "events/0/0 a {\"k\":\"a\"} h=x 100%\n");
    assert_eq!(consume(&broker, &["--format", "%k\\t%o\\n"]).good().stdout, "a\t0\n");
}

#[test]
fn binary_values_are_preserved() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    produce(&broker, &["--format", "bytes"], b"\xff\x00\xfe\n").good();
    let base64 = consume(&broker, &["--encoding", "base64"]).good();
    assert_eq!(base64.stdout, "/wD+\n");
    let shown = consume(&broker, &["--format", "json"]).good().json_lines();
    assert_eq!(
        (&shown[0]["value"], &shown[0]["value_base64"]),
        (&"\u{fffd}\0\u{fffd}".into(), &"/wD+".into())
    );
}

/// Regression: partitions that ended before the offset made `--follow` fail.
#[test]
fn offset_to_start_from_need_not_be_in_all_partitions() {
    let (_folder, broker) = broker();
    create(&broker, "3");
    produce(&broker, &["--partition", "0"], b"0\n1\n2\n3\n4\n").good();
    produce(&broker, &["--partition", "1"], b"5\n6\n").good();
    broker.run(&["topic", "delete-records", "events", "--partition", "0", "--before", "2"]).good();
    for (from, expected) in [("1", "6\n2\n3\n4\n"), ("3", "3\n4\n")] {
        let count = expected.lines().count().to_string();
        for args in [&["--from", from][..], &["--from", from, "--follow", "--count", &count]] {
            let read = consume(&broker, args).good().stdout;
            let sorted = |text: &str| {
                let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
                lines.sort();
                lines
            };
            assert_eq!(sorted(&read), sorted(expected), "{args:?}");
        }
    }
    let group = consume(&broker, &["--from", "3", "--group", "g"]).good();
    assert!(!group.stderr.contains("warning"), "{group:?}");
    let delete = |before| {
        let options = ["--yes", "--output", "json", "--before", before];
        broker.run(&[&["topic", "delete-records", "events"][..], &options].concat())
    };
    delete("1517443200").failed(1, &["no offset 1517443200", "nothing was deleted"]);
    let starts = delete("3").good().json();
    let starts: Vec<i64> =
        starts.as_array().unwrap().iter().map(|it| it["log_start"].as_i64().unwrap()).collect();
    assert_eq!(starts, [3, 2, 0]);
    for option in ["--from", "--until"] {
        let refused = consume(&broker, &[option, "1517443200"]).failed(1, &["@1517443200"]);
        assert_eq!(refused.stdout, "");
    }
}

#[test]
fn reading_begins_at_requested_position() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let days: Vec<String> = (1..10).map(|day| format!("{{\"at\":\"2018-02-0{day}\"}}")).collect();
    produce(&broker, &["--timestamp-field", "at"], days.join("\n").as_bytes()).good();
    let offsets = |from: &str| {
        let read = consume(&broker, &["--from", from, "--format", "%o"]).good();
        read.stdout.lines().map(|line| line.parse::<i64>().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(offsets("beginning"), (0..9).collect::<Vec<_>>());
    assert_eq!(offsets("5"), [5, 6, 7, 8]);
    assert_eq!(offsets("2018-02-08"), [7, 8]);
    assert_eq!(offsets("2018-02-07T00:00:00.001Z"), [7, 8]);
    assert_eq!(offsets("@1517961600000"), [6, 7, 8]);
    assert!(offsets("end").is_empty() && offsets("9").is_empty() && offsets("1h").is_empty());
    consume(&broker, &["--from", "4711"]).failed(1, &["4711", "0", "9"]);
    consume(&broker, &["--partition", "3"]).failed(1, &["has no partition 3, only partition 0"]);
    consume(&broker, &["--count", "0"]).good();
}

#[test]
fn reading_ends_at_requested_position() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let days: Vec<String> = (1..10).map(|day| format!("{{\"at\":\"2018-02-0{day}\"}}")).collect();
    produce(&broker, &["--timestamp-field", "at"], days.join("\n").as_bytes()).good();
    let offsets = |args: &[&str]| {
        let read = consume(&broker, &[&["--format", "%o"], args].concat()).good();
        read.stdout.lines().map(|line| line.parse::<i64>().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(offsets(&["--until", "3"]), [0, 1, 2]);
    assert_eq!(offsets(&["--from", "2018-02-03", "--until", "2018-02-05T05:30:00+0530"]), [2, 3]);
    assert_eq!(offsets(&["--until", "2018-02-08", "--count", "99"]), [0, 1, 2, 3, 4, 5, 6]);
    assert_eq!(offsets(&["--until", "2018-02-04", "--group", "g"]), [0, 1, 2]);
    assert_eq!(offsets(&["--group", "g", "--until", "99"]), [3, 4, 5, 6, 7, 8]);
    assert_eq!(offsets(&["--last", "2"]), [7, 8]);
    assert_eq!(offsets(&["--last", "99", "--partition", "0"]), (0..9).collect::<Vec<_>>());
    consume(&broker, &["--until", "soon"]).failed(2, &["expected: end; an offset"]);
    consume(&broker, &["--until", "3", "--follow"]).failed(2, &["cannot be used with"]);
    consume(&broker, &["--from", "1517443200"]).failed(1, &["a time is written as @1517443200"]);
}

#[test]
fn last_records_are_selected_by_time() {
    let (_folder, broker) = broker();
    create(&broker, "3");
    for (partition, at) in [("2", 1), ("0", 2), ("1", 3), ("0", 4)] {
        let line = format!("{{\"at\":\"2018-02-0{at}\"}}");
        let args = ["--timestamp-field", "at", "--partition", partition];
        produce(&broker, &args, line.as_bytes()).good();
    }
    let args = ["consume", "events", "--last", "3", "--follow", "--format", "%p/%o"];
    let mut follow = broker.command(&args).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.by_ref().take(3).collect::<Vec<_>>(), ["0/0", "1/0", "0/1"]);
    produce(&broker, &["--partition", "2"], b"new\n").good();
    assert_eq!(lines.next().as_deref(), Some("2/1"));
    // No more records arrive, so the command must detect by itself that the reader of its output is
    // gone.
    drop(lines);
    assert!(wait(&mut follow).success());
}

#[test]
fn following_sees_new_partitions() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    produce(&broker, &[], b"early\n").good();
    let args = ["consume", "events", "--from", "beginning", "--follow", "--count", "2"];
    let mut follow = broker.command(&args).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.next().as_deref(), Some("early"));
    broker.run(&["topic", "alter", "events", "--partitions", "2"]).good();
    produce(&broker, &["--partition", "1"], b"late\n").good();
    assert!(wait(&mut follow).success());
    assert_eq!(lines.next().as_deref(), Some("late"));
}

#[test]
fn member_ends_when_its_output_is_closed() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    produce(&broker, &[], b"one\n").good();
    let args = ["consume", "events", "--group", "readers", "--follow"];
    let mut follow = broker.command(&args);
    let mut follow = follow.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.next().as_deref(), Some("one"));
    drop(lines);
    assert!(wait(&mut follow).success());
}

#[test]
fn line_without_the_key_field_is_named() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let input = b"{\"a\":{\"b\":1}}\n{\"a\":{\"c\":2}}\n";
    let ran = produce(&broker, &["--key-field", "a.b"], input);
    ran.failed(1, &["line 2", "there is no field \"a.b\": \"a\" has c"]);
    produce(&broker, &["--key-field", "a"], b"no json\n").failed(1, &["line 1", "not JSON"]);
    produce(&broker, &["--key-field", "a"], input)
        .failed(1, &["is an object", "choose one of its fields: b"]);
    produce(&broker, &["--partition", "7"], b"x\n")
        .failed(1, &["line 1", "no partition 7", "last one is 0"]);
    produce(&broker, &["--file", "no-such-file"], b"").failed(1, &["cannot open no-such-file"]);
    broker
        .run_with(&["produce", "nope"], b"x\n")
        .failed(1, &["nope", "`thalweg topic create NAME` creates one"]);
    assert_eq!(consume(&broker, &["--format", "%k"]).good().stdout, "1\n");
}

#[test]
fn compressed_files_and_several_files_are_read() {
    let (folder, broker) = broker();
    create(&broker, "1");
    let gz = folder.path().join("a.jsonl.gz");
    let plain = folder.path().join("b.txt");
    let mut encoder = GzEncoder::new(std::fs::File::create(&gz).unwrap(), Compression::fast());
    encoder.write_all(b"one\ntwo\n").unwrap();
    encoder.finish().unwrap();
    std::fs::write(&plain, "three\n\nlast without end").unwrap();
    let args =
        ["--file", gz.to_str().unwrap(), "--file", plain.to_str().unwrap(), "--output", "json"];
    let summary = produce(&broker, &args, b"").good().json();
    assert_eq!((&summary["records"], &summary["topic"]), (&5.into(), &"events".into()));
    assert_eq!(consume(&broker, &[]).good().stdout, "one\ntwo\nthree\n\nlast without end\n");
}

#[test]
fn following_prints_records_as_they_come() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let mut follow = broker
        .command(&["consume", "events", "--from", "beginning", "--follow", "--count", "3"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let (sender, lines) = mpsc::channel();
    let stdout = follow.stdout.take().unwrap();
    std::thread::spawn(move || {
        BufReader::new(stdout).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    for line in ["one", "two", "three"] {
        produce(&broker, &[], line.as_bytes()).good();
        // Each record must be printed before the next one is published.
        assert_eq!(lines.recv_timeout(DEADLINE).as_deref(), Ok(line));
    }
    assert!(wait(&mut follow).success());
}

#[test]
fn typed_line_is_sent_immediately() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let mut typing = broker
        .command(&["produce", "events"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut stdin = typing.stdin.take().unwrap();
    for line in ["one", "two"] {
        writeln!(stdin, "{line}").unwrap();
        while !consume(&broker, &[]).good().stdout.ends_with(&format!("{line}\n")) {
            assert_eq!(typing.try_wait().unwrap(), None);
        }
    }
    drop(stdin);
    assert!(wait(&mut typing).success());
}

#[test]
fn closed_pipe_is_no_error() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    let many: Vec<String> = (0..50_000).map(|number| format!("line {number}")).collect();
    produce(&broker, &[], many.join("\n").as_bytes()).good();
    let mut reading = broker
        .command(&["consume", "events"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = String::new();
    BufReader::new(reading.stdout.take().unwrap()).read_line(&mut first).unwrap();
    assert_eq!(first, "line 0\n");
    let mut errors = String::new();
    std::io::Read::read_to_string(&mut reading.stderr.take().unwrap(), &mut errors).unwrap();
    assert!(wait(&mut reading).success() && errors.is_empty(), "{errors}");
}

#[test]
fn pattern_may_end_its_records_itself() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    produce(&broker, &[], b"a\nb\n").good();
    for (pattern, expected) in [
        (r"%v\0", "a\0b\0"),
        (r"%o\0%v", "0\0a\n1\0b\n"),
        (r"%v,\c", "a,b,"),
        (r"%v\\c", "a\\c\nb\\c\n"),
    ] {
        assert_eq!(consume(&broker, &["--format", pattern]).good().stdout, expected, "{pattern}");
    }
}

#[test]
fn one_json_value_in_a_file_is_named_as_the_cause() {
    let (_folder, broker) = broker();
    create(&broker, "1");
    for (input, cause) in [
        ("[{\"a\":1},{\"a\":2}]", "JSON array"),
        ("[\r\n  {\r\n    \"a\": 1\r\n  }\r\n]\r\n", "JSON array"),
        ("\u{FEFF} [{\"a\":1},\n{\"a\":2}]\n", "JSON array"),
        ("{\n  \"a\": 1\n}\n", "JSON object"),
    ] {
        for options in [["--key-field", "a"], ["--timestamp-field", "a"], ["--format", "json"]] {
            let ran = produce(&broker, &options, input.as_bytes());
            let ran = ran.failed(1, &["line 1", cause, "jq -c"]);
            assert!(!ran.stderr.contains("not JSON"), "{ran:?}");
        }
    }
    let log = produce(&broker, &["--key-field", "a"], b"[INFO] started").failed(1, &["not JSON"]);
    assert!(!log.stderr.contains("array"), "{log:?}");
}
