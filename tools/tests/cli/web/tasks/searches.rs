//! The totals, the downloads, the command and the live tail of a search agree with its rows.

use std::cmp::Reverse;

use serde_json::{Value, json};
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until_blocking};

use super::html::{attributes, element, text};
use super::{line, publish_numbers, run_shown, started};

/// The number of rows, the last status, and the command.
fn search(http: &Http, query: &str) -> (usize, String, String) {
    let form = "application/x-www-form-urlencoded";
    let updates = http.post("/topics/events/search", form, query).good().json_lines();
    let rows = updates.iter().map(|update| offsets(update).len()).sum();
    let last = |field: &str| updates.last().unwrap()[field].as_str().unwrap_or_default().to_owned();
    (rows, last("status"), last("command"))
}

fn offsets(update: &Value) -> Vec<String> {
    attributes(update["rows"].as_str().unwrap(), "data-offset")
}

fn download(http: &Http, status: &str) -> Vec<Value> {
    http.form(&attributes(status, "action")[0], &[]).good().json_lines()
}

/// Spreads records over three partitions, with timestamps in no order.
fn publish_shuffled(broker: &Broker, count: i64, value: &str) {
    line(broker, "topic alter events --partitions 3").good();
    let record = |number: i64| {
        let timestamp = 1_700_000_000_000 + number * 7 % count / 2;
        json!({ "key": "k", "value": value, "partition": number % 3, "timestamp": timestamp })
    };
    let lines: Vec<_> = (0..count).map(|number| record(number).to_string()).collect();
    let produce = ["produce", "events", "--format", "json", "--keep-partitions"];
    broker.run_with(&produce, lines.join("\n").as_bytes()).good();
}

fn check_newest_first(records: &[Value], count: usize) {
    let rank = |record: &Value| ["timestamp", "partition", "offset"].map(|it| record[it].as_i64());
    let ranks: Vec<_> = records.iter().map(|record| Reverse(rank(record))).collect();
    assert!(ranks.is_sorted_by(|first, second| first < second), "{ranks:?}");
    assert_eq!(ranks.len(), count);
}

#[test]
#[ignore = "slow: waits until records have an age"]
fn download_and_command_keep_the_range_of_their_search() {
    let (_folder, broker, http) = started();
    let mut searched = (0, String::new(), String::new());
    until_blocking("a search finds young records", || {
        publish_numbers(&broker, 2);
        searched = search(&http, "q=k&from=2s");
        searched.0 > 0
    });
    let (rows, status, command) = searched;
    let listing = http.get("/topics/events?from=1h").good().text();
    until_blocking("the records are too old", || search(&http, "q=k&from=2s").0 == 0);
    publish_numbers(&broker, 5);
    assert_eq!(download(&http, &status).len(), rows);
    let summary = run_shown(&broker, &command).good().stderr;
    assert!(summary.contains(&format!("complete: {rows} hit")), "{summary}");
    assert!(!element(&listing, "download-jsonl").contains("from=1h"), "{listing}");
}

#[test]
fn continued_search_counts_and_downloads_all_its_hits() {
    let (_folder, broker, http) = started();
    publish_shuffled(&broker, 250, "a");
    let (mut rows, mut status, mut command) = search(&http, "q=k");
    publish_numbers(&broker, 9);
    for total in [200, 250] {
        let cursor = attributes(&status, "data-cursor").remove(0);
        let earlier = attributes(&status, "data-fields").concat().replace('?', "");
        let more;
        (more, status, command) = search(&http, &format!("q=k&resume={cursor}&{earlier}"));
        rows += more;
        assert!(rows == total && status.contains(&format!("{total} hits")), "{rows}: {status}");
    }
    assert!(status.contains("Complete") && status.contains("3 of 3 partitions"), "{status}");
    assert!(command.contains("--count 250"), "{command}");
    assert!(run_shown(&broker, &command).good().stderr.contains("250 hits"));
    check_newest_first(&download(&http, &status), 250);
}

#[test]
#[ignore = "slow: sorts more hits than fit into the memory of a request"]
fn download_sorts_hits_in_several_passes() {
    let (_folder, broker, http) = started();
    publish_shuffled(&broker, 40, &"x".repeat(500_000));
    check_newest_first(&download(&http, &search(&http, "q=k").1), 40);
}

#[test]
fn tail_shows_only_the_records_that_meet_its_condition() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 1);
    let others = || broker.run_with(&["produce", "events"], "a\n".repeat(60).as_bytes()).good();
    others();
    let mut tail = http.open("GET", "/topics/events/tail?by=key&q=k", b"");
    let mut next = || serde_json::from_str::<Value>(&tail.line().unwrap()).unwrap();
    assert_eq!(offsets(&next()), ["0"]);
    others();
    publish_numbers(&broker, 1);
    let update = std::iter::repeat_with(next).find(|update| !offsets(update).is_empty()).unwrap();
    assert_eq!(offsets(&update), ["121"]);
    assert!(update["status"].as_str().unwrap().contains("1 new hit"), "{update}");
}

#[test]
fn refusals_use_the_words_of_the_forms() {
    let (_folder, _broker, http) = started();
    let script = http.header("accept", "application/json");
    let queue = [("name", "mail"), ("topics", "typo")];
    for (reply, words) in [
        (script.form("/topics/typo/search", &[("q", "k")]), "thalweg topic list"),
        (script.get("/topics/typo/tail"), "thalweg topic list"),
        (script.form("/topics/events/search", &[("q", "k"), ("from", "-5")]), "without a range"),
        (http.form("/topics/events/publish", &[("message", "Paid")]), "a message type needs"),
        (http.form("/new-queue", &queue), "choose &quot;Create topics"),
    ] {
        let body = reply.text();
        assert!(reply.status >= 400 && body.contains(words) && !body.contains("/v1/"), "{body}");
    }
}

#[test]
fn headers_are_typed_as_in_http_and_shown_whole() {
    let (_folder, broker, http) = started();
    let long = format!("{}end", "x".repeat(300));
    let typed = format!("Content-Type: text/html; charset=utf-8\na:b=c: d\nid:7\nlong={long}");
    let fields = [("value", "a"), ("headers", typed.as_str())];
    assert_eq!(http.form("/topics/events/publish", &fields).status, 303);
    run_shown(&broker, &http.form("/topics/events/publish/command", &fields).text()).good();
    let expected = json!([
        ["Content-Type", "text/html; charset=utf-8"],
        ["a:b", "c: d"],
        ["id", "7"],
        ["long", long]
    ]);
    let records = line(&broker, "consume events --format json").good().json_lines();
    assert_eq!([&records[0]["headers"], &records[1]["headers"]], [&expected; 2]);
    let page = http.get("/topics/events/0/0").good().text();
    assert!(text(&page, "record-headers").contains(&long), "{page}");
}
