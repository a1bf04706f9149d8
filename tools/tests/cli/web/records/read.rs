//! Reading ranges and single records.

use std::time::Duration;

use serde_json::json;
use thalweg_harness::observe::Watch;
use thalweg_harness::until_blocking;
use thalweg_operations::clock::Started;

use super::{Api, BYTES, JSON, LINES, sorted};
use crate::cli::command_line::EARTHQUAKES;
use crate::cli::transactions::OpenProduce;

#[test]
fn ranges_are_those_of_thalweg_consume() {
    let api = Api::start(3);
    let body = std::fs::read(EARTHQUAKES).unwrap();
    api.publish("key_field=id&timestamp_field=properties.time", LINES, body).good();
    for query in [
        "from=beginning",
        "from=500",
        "from=10&until=20&partition=1",
        "from=2018-02-03&until=2018-02-07T12:00:00Z",
        "partition=2&count=7",
        "last=25",
        "last=3&partition=0",
    ] {
        let options = format!("--{}", query.replace('&', " --"));
        let printed = api.run(&format!("consume events --format json {options}")).json_lines();
        let reply = api.read(query).good();
        assert_eq!(reply.header("content-type"), Some(LINES));
        assert!(!printed.is_empty() && sorted(reply.json_lines()) == sorted(printed), "{query}");
    }
    for query in ["from=end", "count=0", "last=0"] {
        assert_eq!(api.read(query).good().text(), "", "{query}");
    }
    assert_eq!(api.values("count=5000").len(), 1707, "a count does not wait for records");
}

#[test]
fn last_reaches_behind_an_aborted_end() {
    let api = Api::start(1);
    let publish = |partition: u32, numbers: &[i64]| {
        for number in numbers {
            let record =
                json!({ "value": number.to_string(), "timestamp": 1_517_443_200_000 + number });
            api.publish(&format!("format=json&partition={partition}"), JSON, record.to_string())
                .good();
        }
    };
    publish(0, &[1, 5, 7, 8]);
    let _open = OpenProduce::start(&api.broker, "import", "aborted");
    api.run("transaction abort import --yes");
    api.run("topic alter events --partitions 2");
    publish(1, &[2, 3, 4, 6]);
    let all = ["1", "2", "3", "4", "5", "6", "7", "8"];
    for count in 0..10 {
        assert_eq!(api.values(&format!("last={count}")), all[all.len().saturating_sub(count)..]);
    }
}

/// Regression: the records of all partitions that ended with a marker counted against the 16 MiB
/// together.
#[test]
fn last_of_a_wide_transactional_topic_fits_its_memory() {
    let api = Api::start(32);
    let value = "x".repeat(100_000);
    let lines: Vec<_> = (0..200).map(|key| format!("{key}:{value}")).collect();
    let args = ["produce", "events", "--key-separator", ":", "--transaction", "import"];
    api.broker.run_with(&args, lines.join("\n").as_bytes()).good();
    until_blocking("all partitions have their markers", || {
        api.run("consume events --format %k").stdout.lines().count() == lines.len()
    });
    assert_eq!(api.values("last=20").len(), 20);
}

#[test]
fn offset_requests_do_not_grow_with_partitions() {
    let api = Api::start(32);
    let lines: Vec<_> = (0..200).map(|key| format!("{key}:value")).collect();
    let args = ["produce", "events", "--key-separator", ":"];
    api.broker.run_with(&args, lines.join("\n").as_bytes()).good();
    let requests =
        || api.broker.metrics().sum("thalweg_requests_total", "request=\"list_offsets\"");
    let before = requests();
    assert_eq!(api.values("last=20").len(), 20);
    assert_eq!(api.run("consume events --last 20").stdout.lines().count(), 20);
    assert_eq!(api.values("from=beginning").len(), 200);
    until_blocking("the requests are counted", || requests() > before);
    // Ten requests, and one more if a `last` has to reach further back.
    let sent = requests() - before;
    assert!(sent <= 12.0, "{sent} requests");
}

#[test]
fn a_group_gives_the_start_and_commits_nothing() {
    let api = Api::start(2);
    api.publish("partition=0", LINES, "1\n2\n3\n").good();
    assert_eq!(api.values("group=billing"), ["1", "2", "3"]);
    assert!(api.values("group=billing&from=end").is_empty());
    api.run("consume events --group billing --count 2");
    for _ in 0..2 {
        assert_eq!(api.values("group=billing"), ["3"]);
    }
    assert_eq!(api.values("resume=0:1"), ["2", "3"]);
    api.run("topic delete-records events --partition 0 --before 2");
    assert_eq!(api.values("resume=0:1"), ["3"]);
}

#[test]
fn resume_beyond_the_end_is_refused() {
    let api = Api::start(2);
    api.publish("partition=0", LINES, "1\n2\n3\n").good();
    let cause = ["offset_out_of_range", "events:1 at offset 2", "high watermark is 0"];
    for query in ["resume=0:1,1:2", "resume=1:2&partition=1", "resume=1:2&follow=true"] {
        api.read(query).failed(404, &cause);
    }
    api.http.header("Last-Event-ID", "1:2").get("/v1/topics/events/records").failed(404, &cause);
    assert!(api.values("resume=0:3,1:0").is_empty());
    assert_eq!(api.values("resume=0:2,1:2&partition=0"), ["3"]);
}

#[test]
fn resume_inside_an_open_transaction_is_accepted() {
    let api = Api::start(1);
    let _open = OpenProduce::start(&api.broker, "import", "pending");
    assert!(api.values("resume=0:1").is_empty());
    api.read("resume=0:2").failed(404, &["high watermark is 1"]);
}

#[test]
fn a_download_is_no_page_and_says_why_it_is_missing() {
    let api = Api::start(1);
    api.publish("lines=true", BYTES, "gone\n<script>alert(1)</script>\n").good();
    api.publish("format=key", BYTES, "k").good();
    api.broker.run_with(&["produce", "events", "--transaction", "t"], b"committed").good();
    api.run("topic delete-records events --before 1");
    let get = |place: &str| api.http.get(&format!("/v1/topics/events/records/{place}"));
    let reply = get("0/1").good();
    assert_eq!(reply.text(), "<script>alert(1)</script>");
    assert_eq!(reply.header("content-type"), Some(BYTES));
    assert_eq!(reply.header("content-disposition"), Some("attachment; filename=\"events-0-1\""));
    assert_eq!(get("0/2").status, 204);
    for (place, status, cause) in [
        ("0/0", 404, "before offset 1 were deleted"),
        ("0/4", 404, "marker of a transaction"),
        ("0/5", 404, "ends before offset 5"),
        ("0/9223372036854775807", 404, "offset 9223372036854775807"),
        ("1/0", 404, "has no partition 1"),
        ("0/-1", 400, "not negative"),
        ("0/x", 400, "expected a whole number"),
    ] {
        get(place).failed(status, &[cause]);
    }
}

#[test]
fn bad_queries_name_their_cause() {
    let api = Api::start(1);
    api.publish("", JSON, "1").good();
    for (query, status, cause) in [
        ("from=soon", 400, "expected: beginning"),
        ("from=7", 404, "has no offset 7"),
        ("from=1517443200000", 404, "a time is written as @1517443200000"),
        ("until=beginning", 400, "until is"),
        ("last=1&from=end", 400, "last and from exclude each other"),
        ("follow=true&until=5", 400, "follow and until exclude each other"),
        ("last=10001", 400, "at most 10000"),
        ("count=-1", 400, "count"),
        ("partition=1", 404, "has no partition 1"),
        ("resume=0", 400, "such as 0:12,1:40"),
        ("encoding=hex", 400, "base64"),
    ] {
        api.read(query).failed(status, &[cause]);
    }
    api.http.get("/v1/topics/other/records").failed(404, &["unknown_topic", "other"]);
}

#[test]
fn damage_aborts_the_transfer() {
    let mut api = Api::start(1);
    for value in ["a-first", "a-second", "a-third"] {
        api.publish("", BYTES, value).good();
    }
    assert_eq!(api.broker.stop(), 0);
    let folders = std::fs::read_dir(api.folder.path().join("data")).unwrap();
    let mut segments = folders.map(|it| it.unwrap().path().join("00000000000000000000.log"));
    assert!(segments.any(|path| {
        let mut bytes = std::fs::read(&path).unwrap_or_default();
        let Some(at) = bytes.windows(8).position(|it| it == b"a-second") else { return false };
        bytes[at] ^= 1;
        std::fs::write(path, bytes).is_ok()
    }));
    api.broker = api.broker.restart();

    let reply = api.read("");
    let lines = reply.json_lines();
    assert_eq!((reply.status, reply.is_complete, lines.len()), (200, false, 2), "{lines:?}");
    assert_eq!((&lines[0]["value"], &lines[1]["error"]), (&json!("a-first"), &json!("corrupt")));
    let events = api.http.header("Accept", "text/event-stream");
    let text = events.get("/v1/topics/events/records").good().text();
    assert!(text.contains("event: failure\ndata: {") && !text.contains("event: end"), "{text}");
}

#[test]
#[ignore = "slow: writes and reads 128 MiB"]
fn a_slow_reader_holds_bounded_memory() {
    const RECORDS: usize = 128 * 1024;
    let mut api = Api::start(2);
    let body = format!("{}\n", "x".repeat(1023)).repeat(RECORDS / 16);
    for _ in 0..16 {
        api.publish("lines=true", BYTES, &body).good();
    }
    // Start again, so that the allocator keeps nothing of the bodies.
    assert_eq!(api.broker.stop(), 0);
    api.broker = api.broker.restart();
    api.read("count=1").good();
    let watch = Watch::start(&api.broker);
    until_blocking("the memory is measured", || watch.largest_kib() > 0);
    let before = watch.largest_kib();

    let mut streams = [0; 4].map(|_| api.http.open("GET", "/v1/topics/events/records", b""));
    let mut largest = 0;
    let mut since = Started::now();
    until_blocking("the memory has stopped growing", || {
        let current = watch.largest_kib();
        if current > largest {
            largest = current;
            since = Started::now();
        }
        since.elapsed() > Duration::from_secs(2)
    });
    assert!(largest < before + 48 * 1024, "from {before} to {largest} KiB");
    assert_eq!(std::iter::from_fn(|| streams[0].line()).count(), RECORDS);
}

#[test]
#[ignore = "slow: fills the memory for the newest records"]
fn stalled_readers_of_last_share_one_budget() {
    let api = Api::start(1);
    // JSON has six bytes for each of these bytes, so that no socket's buffer takes a whole
    // response.
    let body = format!("{}\n", "\u{1}".repeat(100_000)).repeat(150);
    api.publish("lines=true&format=bytes", BYTES, body).good();
    let open = || api.http.open("GET", "/v1/topics/events/records?last=150&follow=true", b"");
    let mut stalled = [(); 4].map(|()| open());
    assert!(stalled.iter().all(|it| it.status == 200));
    let refusal = api.read("last=150").failed(503, &["overloaded", "newest records"]);
    assert_eq!(refusal.json()["retriable"], true);

    api.publish("", JSON, "1").good();
    assert!(std::iter::from_fn(|| stalled[0].line()).any(|line| line.contains(r#""value":"1""#)));
    assert_eq!(open().status, 200, "a stream that has caught up holds no memory");
}
