//! Showing, finding, following and publishing records.

use serde_json::{Value, json};
use thalweg_harness::Broker;

use super::html::{attributes, element, element_with, input, text};
use super::{Http, line, publish_numbers, run_shown, started};

const MARKUP: &str = "</textarea><img src=x onerror='a'>\"&";

/// Key, value and headers of each record, in Base64.
fn stored(broker: &Broker) -> Vec<Value> {
    let records = line(broker, "consume events --format json --encoding base64").good();
    records.json_lines().iter().map(|it| json!([it["key"], it["value"], it["headers"]])).collect()
}

fn offsets(html: &str) -> Vec<i64> {
    attributes(html, "data-offset").iter().map(|offset| offset.parse().unwrap()).collect()
}

/// The offsets of the hits, sorted, and the last update.
fn search(http: &Http, fields: &[(&str, &str)]) -> (Vec<i64>, Value) {
    let mut updates = http.form("/topics/events/search", fields).good().json_lines();
    let mut hits: Vec<_> =
        updates.iter().flat_map(|it| offsets(it["rows"].as_str().unwrap())).collect();
    hits.sort_unstable();
    (hits, updates.pop().unwrap())
}

#[test]
fn hostile_record_stays_text_on_every_page() {
    let (_folder, broker, http) = started();
    let value =
        format!("{{\"z\":18446744073709551617,\"a\":{},\"b\":\"\u{202e}\"}}", json!(MARKUP));
    let record = json!({ "key": MARKUP, "value": value, "headers": [[MARKUP, "\u{1b}[2J"]] });
    broker
        .run_with(&["produce", "events", "--format", "json"], record.to_string().as_bytes())
        .good();
    let page = http.get("/topics/events/0/0").good().text();
    assert_eq!(text(&page, "record-key"), MARKUP);
    assert!(text(&page, "record-value").contains("\"z\": 18446744073709551617\"a\": "));
    assert!(text(&page, "record-headers").starts_with(MARKUP));
    let list = http.get("/topics/events").good().text();
    let hits = http.form("/topics/events/search", &[("q", MARKUP)]).good().text();
    for html in [page, list, hits] {
        assert!(html.contains("18446744073709551617") && html.contains("&lt;img"), "{html}");
        assert!(!html.contains("<img src=x") && !html.contains(['\u{1b}', '\u{202e}']), "{html}");
    }
}

#[test]
fn form_and_its_command_publish_the_same_record() {
    let (_folder, broker, http) = started();
    let cases: [(&[(&str, &str)], Value); 5] = [
        (
            &[("key", "-k"), ("value", "$(a)'"), ("headers", "h=1=\r\n")],
            json!(["LWs=", "JChhKSc=", [["h", "MT0="]]]),
        ),
        (&[("value", "a\r\nb"), ("headers", "h")], json!([null, "YQpi", [["h", null]]])),
        (&[("key", "k"), ("value", "")], json!(["aw==", "", []])),
        (&[("key", "k"), ("value", "a"), ("tombstone", "on")], json!(["aw==", null, []])),
        (
            &[("key", "/w=="), ("value", "AA0K"), ("encoding", "base64")],
            json!(["/w==", "AA0K", []]),
        ),
    ];
    let mut expected = Vec::new();
    for (fields, record) in cases {
        let reply = http.form("/topics/events/publish", fields);
        let place = format!("/topics/events/0/{}", expected.len());
        assert_eq!((reply.status, reply.header("location")), (303, Some(place.as_str())));
        run_shown(&broker, &http.form("/topics/events/publish/command", fields).good().text())
            .good();
        expected.extend([record.clone(), record]);
    }
    assert_eq!(stored(&broker), expected);
    let copy = http.get("/topics/events/publish?copy=0/8").good().text();
    assert_eq!([input(&copy, "key"), text(&copy, "publish-value")], ["/w==", "\nAA0K"]);
    assert!(copy.contains("value=\"base64\" selected"), "{copy}");
}

#[test]
fn copy_keeps_its_partition_and_its_readable_parts() {
    let (_folder, broker, http) = started();
    line(&broker, "topic alter events --partitions 3").good();
    let record = br#"{"key":"order-17","value":"","value_base64":"/w==","headers":[["h","text"]]}"#;
    broker.run_with(&["produce", "events", "--format", "json", "--partition", "2"], record).good();
    let copy = http.get("/topics/events/publish?copy=2/0").good().text();
    assert_eq!([input(&copy, "key"), input(&copy, "partition")], ["order-17", "2"]);
    assert!(copy.contains("h=text") && text(&copy, "publish-value") == "\n/w==", "{copy}");
    run_shown(&broker, element_with(&copy, " class=\"equivalent\"")).good();
    let fields = [
        ("key", "order-17"),
        ("key_encoding", "text"),
        ("value", "/w=="),
        ("encoding", "base64"),
        ("headers", "h=text"),
        ("headers_encoding", "text"),
        ("partition", "2"),
    ];
    assert_eq!(
        http.form("/topics/events/publish", &fields).header("location"),
        Some("/topics/events/2/2")
    );
    let stored = stored(&broker);
    assert_eq!(stored[1..], [stored[0].clone(), stored[0].clone()]);
}

#[test]
fn form_asks_before_it_publishes_without_a_schema() {
    let (_folder, broker, http) = started();
    let publish = |fields: &[(&str, &str)]| http.form("/topics/events/publish", fields);
    let framed = [("key", "AAAAAAgCaw=="), ("value", "AAAAAAcCYQ=="), ("encoding", "base64")];
    assert_eq!([publish(&framed).status, publish(&framed).status], [303, 303]);
    publish(&[("value", "{}")])
        .failed(409, &["values of topic events have a schema (id 7)", "without_schema"]);
    publish(&[("key", "k"), ("tombstone", "on")])
        .failed(409, &["keys of topic events have a schema (id 8)"]);
    assert_eq!(broker.records("events"), 2);
    assert_eq!(publish(&[("value", "{}"), ("without_schema", "on")]).status, 303);
}

#[test]
fn refused_record_comes_back_and_stores_nothing() {
    let (_folder, broker, http) = started();
    for (field, cause) in [
        (("encoding", "base64"), "the value is not Base64"),
        (("partition", "first"), "expected the number of a partition"),
        (("partition", "7"), "partition 7"),
    ] {
        let reply = http.form("/topics/events/publish", &[("value", MARKUP), field]);
        let page = reply.text();
        assert!(
            (400..500).contains(&reply.status) && text(&page, "form-error").contains(cause),
            "{page}"
        );
        assert_eq!(text(&page, "publish-value"), format!("\n{MARKUP}"));
    }
    assert_eq!(broker.records("events"), 0);
    http.get("/topics/other/publish").failed(404, &["other"]);
    http.get("/topics/events/0/0").failed(404, &[]);
}

#[test]
fn search_says_whether_it_is_complete_and_continues() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 130);
    let newest = offsets(&http.get("/topics/events").good().text());
    assert_eq!(newest, (80..130).rev().collect::<Vec<_>>());
    assert!(
        offsets(&http.get("/topics/events?q=k").good().text()).is_empty(),
        "a GET has searched"
    );

    let (hits, end) = search(&http, &[("q", "k")]);
    assert_eq!((hits, &end["state"]), ((30..130).collect(), &json!("incomplete")));
    let cursor = attributes(end["status"].as_str().unwrap(), "data-cursor").remove(0);
    let (hits, end) = search(&http, &[("q", "k"), ("resume", &cursor)]);
    assert_eq!((hits, &end["state"]), ((0..30).collect(), &json!("complete")));
    let (_, end) = search(&http, &[("q", "k"), ("resume", &cursor), ("skipped", "true")]);
    assert_eq!(end["state"], "incomplete");

    let fields = [("q", "12"), ("by", "contains"), ("from", "13"), ("until", "122")];
    assert_eq!(search(&http, &fields).0, [112, 120, 121]);
    let command = http.form("/topics/events/search/command", &fields).good().text();
    assert!(run_shown(&broker, &command).good().stderr.contains("complete: 3 hits"));
    http.form("/topics/events/search", &[("q", "a"), ("by", "field")])
        .failed(400, &["customer.id=42"]);
    http.form("/topics/events/search", &[("q", "a"), ("from", "soon")]).failed(400, &["soon"]);
}

#[test]
fn tail_continues_after_the_newest_records() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    let mut tail = http.open("GET", "/topics/events/tail", b"");
    let mut next = || {
        let update: Value = serde_json::from_str(&tail.line().unwrap()).unwrap();
        assert_eq!(update["state"], "live", "{update}");
        (offsets(update["rows"].as_str().unwrap()), update["status"].to_string())
    };
    assert_eq!(next().0, [1, 0]);
    publish_numbers(&broker, 1_000);
    let mut updates = std::iter::repeat_with(next).inspect(|(rows, _)| assert!(rows.len() <= 50));
    let (_, status) = updates.find(|(rows, _)| rows.first() == Some(&1_001)).unwrap();
    assert!(status.contains("1,000 new records") && status.contains("are skipped"), "{status}");
    // Records of 1 KB, so that a few of them exceed the bytes that the tail reads at a time.
    let flood = format!("{}\n", "x".repeat(1_000)).repeat(3_000);
    broker.run_with(&["produce", "events"], flood.as_bytes()).good();
    let (_, status) = updates.find(|(rows, _)| rows.first() == Some(&4_001)).unwrap();
    assert!(status.contains("at least"), "{status}");
}

#[test]
fn neighbours_skip_offsets_without_a_record() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    broker.run_with(&["produce", "events", "--transaction", "t"], b"2").good();
    thalweg_harness::until_blocking("the marker is written", || broker.records("events") == 4);
    publish_numbers(&broker, 1);
    line(&broker, "topic delete-records events --before 1 --yes").good();
    let target = |path: &str| http.get(path).header("location").unwrap().to_owned();
    let neighbour = |offset: i64, id: &str| {
        let page = http.get(&format!("/topics/events/0/{offset}")).good().text();
        target(&attributes(element(&page, id), "href")[0])
    };
    assert_eq!(neighbour(2, "next"), "/topics/events/0/4");
    assert_eq!(neighbour(4, "previous"), "/topics/events/0/2");
    assert_eq!(target("/topics/events/0/0?seek=next"), "/topics/events/0/1");
    http.get("/topics/events/0/9?seek=next").failed(404, &[]);
    http.get("/topics/events/0/0?seek=previous").failed(404, &[]);
}
