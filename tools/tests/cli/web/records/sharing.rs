//! Requests share producers, clients and the descriptions of topics, but never a failure, a right
//! or a quota.

use std::collections::BTreeSet;
use std::sync::Barrier;
use std::thread;

use serde_json::json;
use thalweg_harness::http::{Http, HttpReply};
use thalweg_harness::until_blocking;
use thalweg_operations::clock::Started;
use thalweg_protocol::native::Api as RequestKind;

use super::{Api, BYTES, JSON, LINES, value};
use crate::cli::access::Secured;
use crate::cli::request_counts::{RequestCounts, counting_broker};

const ORDERS: &str = "/v1/topics/orders/records";

/// The number of requests that are sent at the same time.
const CALLERS: usize = 16;

/// Adds a user who may write and read the topic `orders`.
fn user(secured: &Secured, name: &str) -> Http {
    secured.add(name, "--write orders --read orders");
    secured.https().basic(name, &secured.password_of(name))
}

fn together(request: impl Fn(usize) -> HttpReply + Sync) -> Vec<HttpReply> {
    let barrier = Barrier::new(CALLERS);
    let call = |index| {
        barrier.wait();
        request(index)
    };
    thread::scope(|scope| {
        let calls: Vec<_> = (0..CALLERS).map(|index| scope.spawn(move || call(index))).collect();
        calls.into_iter().map(|call| call.join().unwrap()).collect()
    })
}

#[test]
fn known_topic_needs_no_description_and_no_login() {
    let secured = counting_broker();
    secured.run("topic create orders -p 1").good();
    let ann = user(&secured, "ann");
    for _ in 0..3 {
        ann.post(ORDERS, LINES, "1\n".repeat(100)).good();
    }
    // The first requests open connections, and a new producer id changes the metadata.
    until_blocking("a record takes one request", || {
        let publish = || drop(ann.post(ORDERS, JSON, "2").good());
        let counts = RequestCounts::during(&secured.broker, publish);
        let is_alone = counts.has(RequestKind::Produce) && counts.total() <= 1.0;
        if is_alone { Ok(()) } else { Err(counts) }
    });
    for query in ["partition=0&from=50&count=100", "count=10"] {
        until_blocking("a page takes three requests", || {
            let read = || drop(ann.get(&format!("{ORDERS}?{query}")).good());
            let counts = RequestCounts::during(&secured.broker, read);
            let is_few = counts.has(RequestKind::Fetch) && counts.total() <= 3.0;
            if is_few && !counts.has(RequestKind::Authenticate) { Ok(()) } else { Err(counts) }
        });
    }
}

#[test]
fn refused_record_fails_only_its_own_request() {
    let api = Api::start(1);
    api.run("topic alter events -c message.timestamp.after.max.ms=3600000");
    let is_late = |index: usize| index.is_multiple_of(4);
    let mut stored = BTreeSet::new();
    let mut refused = 0.0;
    let mut round = 0;
    // A record whose shared batch is refused is refused again on its own.
    until_blocking("a batch of several requests is refused", || {
        round += 1;
        let name = |index| format!("{round}-{index}");
        let replies = together(|index| {
            let timestamp = if is_late(index) { 9_000_000_000_000_i64 } else { 1_517_443_200_000 };
            let record = json!({ "value": name(index), "timestamp": timestamp });
            api.publish("format=json", JSON, record.to_string())
        });
        for (index, reply) in replies.into_iter().enumerate() {
            if is_late(index) {
                assert!(reply.status >= 400, "{}", reply.text());
                assert!(reply.text().contains("refused a record"), "{}", reply.text());
                refused += 1.0;
            } else {
                let totals = reply.good().json();
                assert_eq!([&totals["records"], &totals["batches"]], [1, 1]);
                stored.insert(name(index));
            }
        }
        let metrics = api.broker.metrics();
        metrics.sum("thalweg_request_errors_total", "request=\"produce\"") > refused
    });
    let mut values = api.values("");
    values.sort();
    assert_eq!(values, Vec::from_iter(stored), "each acknowledged record is stored once");
}

#[test]
fn single_records_form_batches() {
    let api = Api::start(1);
    let mut records = 0.0;
    until_blocking("a batch has the records of several requests", || {
        for reply in together(|index| api.publish("", JSON, index.to_string())) {
            reply.good();
            records += 1.0;
        }
        let metrics = api.broker.metrics();
        (1.0..records).contains(&metrics.sum("thalweg_produced_batches_total", "events"))
    });
}

#[test]
fn changed_topic_applies_to_the_next_request() {
    let api = Api::start(1);
    let use_topic = || {
        api.publish("key=a", BYTES, [0; 2000]).good();
        assert_eq!(api.values("count=1").len(), 1);
    };
    use_topic();
    api.run("topic alter events -c max.message.bytes=1024");
    api.publish("key=a", BYTES, [0; 2000])
        .failed(413, &["max.message.bytes", "nothing was stored"]);

    api.run("topic alter events --partitions 2");
    api.publish("partition=1", JSON, "1").good();
    assert_eq!(api.values("partition=1&count=5"), ["1"]);

    api.run("topic delete events --yes");
    api.publish("", JSON, "2").failed(404, &["events"]);
    api.read("count=1").failed(404, &["events"]);

    api.run("topic create events --partitions 1 -c cleanup.policy=compact");
    api.publish("", JSON, "3").failed(400, &["has no key"]);
    api.publish("key=a", JSON, "4").good();
    assert_eq!(api.values("count=5"), ["4"]);
    // That record has changed no metadata, but copies could now override it.
    let copy = api.read("count=1").good().text();
    api.publish("format=json", LINES, copy).failed(409, &["compacted"]);
}

#[test]
fn small_page_fetches_few_records() {
    let api = Api::start(1);
    for _ in 0..40 {
        api.publish("", BYTES, [b'x'; 4000]).good();
    }
    assert_eq!(api.values("count=2").len(), 2);
    let fetched = api.broker.metrics().sum("thalweg_fetched_records_total", "events");
    assert!((2.0..20.0).contains(&fetched), "{fetched} records were fetched");
    assert_eq!(api.values("count=30").len(), 30);
}

#[test]
fn page_reads_on_behind_offsets_without_records() {
    let api = Api::start(1);
    for value in ["a", "b", "c", "d"] {
        let args = ["produce", "events", "--transaction", "import"];
        api.broker.run_with(&args, value.as_bytes()).good();
    }
    until_blocking("all records are committed", || api.values("").len() == 4);
    assert_eq!(api.values("count=3"), ["a", "b", "c"]);
    assert_eq!(api.values("from=1&count=1"), ["b"]);
    assert_eq!(api.values("count=6"), ["a", "b", "c", "d"]);
    api.read("from=99&count=1").failed(404, &["has no offset 99", "holds offsets 0 up to"]);
}

#[test]
fn right_is_that_of_the_caller_at_this_moment() {
    let secured = Secured::start();
    secured.run("topic create orders -p 1").good();
    let ann = user(&secured, "ann");
    let bob = user(&secured, "bob");
    let page = format!("{ORDERS}?count=100");
    for caller in [&ann, &bob] {
        caller.post(ORDERS, JSON, "0").good();
        caller.get(&page).good();
    }
    secured.run("user revoke bob --write orders").good();
    let is_ann = |index: usize| index.is_multiple_of(2);
    let replies = together(|index| {
        if is_ann(index) { ann.post(ORDERS, JSON, "1") } else { bob.post(ORDERS, JSON, "2") }
    });
    for (index, reply) in replies.iter().enumerate() {
        assert_eq!(reply.status, if is_ann(index) { 200 } else { 403 }, "{}", reply.text());
    }
    secured.run("user revoke bob --read orders").good();
    bob.get(&page).failed(403, &["not_authorized"]);
    let values: Vec<_> = ann.get(&page).good().json_lines().iter().map(value).collect();
    assert_eq!(values, [vec!["0"; 2], vec!["1"; CALLERS / 2]].concat());
}

#[test]
fn quota_pauses_only_its_user_and_its_direction() {
    let secured = counting_broker();
    secured.run("topic create orders -p 1").good();
    let ann = user(&secured, "ann");
    let bob = user(&secured, "bob");
    let page = format!("{ORDERS}?count=1");
    let paused_s = |user: &str| {
        let label = format!("user=\"{user}\"");
        secured.broker.metrics().sum("thalweg_user_throttled_seconds_total", &label)
    };
    bob.post(ORDERS, JSON, "0").good();
    bob.get(&page).good();
    secured.run("quota set bob --produce 1KiB").good();
    let started = Started::now();
    bob.post(ORDERS, BYTES, vec![0; 15_000]).good();
    bob.get(&page).good();
    ann.post(ORDERS, BYTES, vec![0; 15_000]).good();
    let waited_s = started.elapsed().as_secs_f64();
    let pause_s =
        until_blocking("the quota pauses", || Some(paused_s("bob")).filter(|it| *it > 0.0));
    assert!(waited_s < pause_s, "waited {waited_s} s during a pause of {pause_s} s");

    for reply in together(|_| ann.post(ORDERS, BYTES, vec![0; 15_000])) {
        reply.good();
    }
    assert!(
        paused_s("ann") <= 0.0 && paused_s("bob") <= pause_s,
        "each record counts for its user"
    );
}
