//! The routes of queues: a job's life, bad input, rights, and many waiting workers.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;
use serde_json::{Value, json};
use thalweg_harness::http::{Http, HttpReply};
use thalweg_harness::{Broker, DEADLINE};

use super::{await_lag, broker, letters, run, started};
use crate::cli::access::Secured;

fn post(http: &Http, route: &str) -> HttpReply {
    http.send("POST", &format!("/v1/queues/{route}"), b"")
}

/// Receives one job, and returns it with its receipt.
fn take(http: &Http) -> (Value, String) {
    let job = post(http, "mail/receive?wait=50s").good().json();
    let receipt = job["receipt"].as_str().unwrap().to_owned();
    (job, receipt)
}

#[test]
fn jobs_are_received_and_acknowledged() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    let queue = json!({ "group": "mail", "topics": ["jobs"], "create_topics": true, "ordered": true, "attempts": 3 });
    assert_eq!(http.json("POST", "/v1/queues", &queue).status, 201);
    http.json("POST", "/v1/queues", &queue).failed(409, &["PATCH /v1/queues/mail"]);
    let change =
        json!({ "backoff": "1h", "configs": { "share.record.lock.duration.ms": 600_000 } });
    let changed = http.json("PATCH", "/v1/queues/mail", &change).good().json();
    assert_eq!((&changed["lock_ms"], &changed["ordered"]), (&json!(600_000), &json!(true)));
    assert_eq!(post(&http, "mail/receive").status, 204);
    assert_eq!(post(&http, "mail/receive?wait=50ms").status, 204);

    let publish = |query: &str, body: &str| {
        http.post(&format!("/v1/topics/jobs/records?{query}"), "text/plain", body).good()
    };
    publish("key=late&delay=1h", "late");
    // The request has to wait for this record.
    publish("key=a&delay=300ms", "a1");
    publish("key=a", "a2");
    let (job, first) = take(&http);
    assert_eq!(
        (&job["key"], &job["value"], &job["attempt"]),
        (&json!("a"), &json!("a1"), &json!(1))
    );
    assert!((1..=600_000).contains(&job["lock_ms"].as_u64().unwrap()), "{job}");
    let renewed = post(&http, &format!("mail/renew?receipt={first}")).good().json();
    assert!(renewed["lock_ms"].as_u64().unwrap() > 300_000, "{renewed}");
    post(&http, &format!("mail/release?receipt={first}&delay=0")).good();
    let (job, second) = take(&http);
    assert_eq!((&job["value"], &job["attempt"]), (&json!("a1"), &json!(2)));

    post(&http, &format!("mail/accept?receipt={first}")).failed(409, &["lock_lost"]);
    let both = post(&http, &format!("mail/accept?receipt={first}&receipt={second}"));
    let both = both.failed(409, &["1 of 2 receipts failed"]).json();
    assert_eq!((&both["records"], &both["failed"][0]["receipt"]), (&json!(1), &json!(first)));
    let repeated = post(&http, &format!("mail/accept?receipt={second}")).good();
    assert_eq!(repeated.json(), json!({ "records": 1 }));
    post(&http, &format!("mail/reject?receipt={}&reason=no+address", take(&http).1)).good();
    assert_eq!(letters(&broker, 1), ["a2 rejected: no address"]);
    await_lag(&broker, 1);
}

#[test]
fn receipt_from_before_a_reset_is_refused() {
    let (_folder, broker) = started("--lock 1h", "a:1\n");
    let http = Http::of(&broker);
    let old = take(&http).1;
    run(&broker, "group reset mail --to-earliest --execute").good();
    let new = take(&http).1;
    for verdict in ["accept", "release", "reject", "renew"] {
        post(&http, &format!("mail/{verdict}?receipt={old}"))
            .failed(409, &["lock_lost", "before a reset"]);
    }
    // Release 0.6.0 expects six parts. A receipt without a generation is valid, too.
    let unpadded =
        |part: &str| part.parse::<i64>().map_or_else(|_| part.to_owned(), |it| it.to_string());
    let parts: Vec<_> = new.split('~').map(unpadded).collect();
    assert_eq!(parts.len(), 6, "{new}");
    let plain = parts.join("~");
    post(&http, &format!("mail/renew?receipt={plain}")).good();
    post(&http, &format!("mail/accept?receipt={new}")).good();
    await_lag(&broker, 0);
}

#[test]
fn bad_requests_finish_no_record() {
    let (_folder, broker) = started("--lock 1h", "a:1\nb:2\nc:3\n");
    let http = Http::of(&broker);
    let receipt = take(&http).1;
    let with = |index: usize, part: &str| {
        let mut parts: Vec<_> = receipt.split('~').collect();
        parts[index] = part;
        format!("mail/accept?receipt={}", parts.join("~"))
    };
    for (route, status, text) in [
        ("mail/receive?count=0".to_owned(), 400, "1 to 500"),
        ("mail/receive?count=501".to_owned(), 400, "1 to 500"),
        ("mail/receive?wait=20".to_owned(), 400, "write 20s"),
        ("mail/receive?wait=2min".to_owned(), 400, "at most 1min"),
        ("other/receive".to_owned(), 404, "POST /v1/queues"),
        ("other/receive".to_owned(), 404, "GET /v1/queues"),
        ("mail/accept".to_owned(), 400, "receipt"),
        (format!("mail/accept?receipt={receipt}&receipt=x"), 400, "malformed"),
        (format!("mail/accept?receipt={receipt}&delay=1s"), 400, "unknown parameter"),
        (format!("mail/release?receipt={receipt}&delay=soon"), 400, "`delay`"),
        (format!("other/accept?receipt={receipt}"), 404, "unknown_group"),
        (with(0, "other"), 404, "unknown_topic"),
        (with(1, "7"), 404, "unknown_partition"),
        (with(2, "9223372036854775807"), 409, "lock_lost"),
        (with(2, "1"), 409, "lock_lost"),
        (with(3, "2"), 409, "lock_lost"),
        (with(5, "01234567-89ab-4def-8123-456789abcdef"), 409, "lock_lost"),
    ] {
        post(&http, &route).failed(status, &[text]);
    }
    http.post("/v1/topics/jobs/records?delay=soon", "text/plain", "a").failed(400, &["delay"]);
    for (body, status, text) in [
        (json!({ "group": "q" }), 400, "at least one topic"),
        (json!({ "group": "q", "topics": ["jobs"], "order": true }), 400, "unknown field `order`"),
        (json!({ "group": "q", "topics": ["typo"] }), 404, "create_topics creates it"),
        (
            json!({ "group": "q", "topics": ["jobs"], "dead_letter_topic": "a/b" }),
            400,
            "another dead_letter_topic",
        ),
    ] {
        http.json("POST", "/v1/queues", &body).failed(status, &[text]);
    }
    assert_eq!(post(&http, "mail/receive?count=500").good().json_lines().len(), 2);
    await_lag(&broker, 3);
}

#[test]
fn delay_and_reason_in_the_body_are_honoured() {
    let (_folder, broker) = started("--lock 1h --backoff 1h --attempts 9", "a:1\nb:2\n");
    let http = Http::of(&broker);
    let next = |verdict: &str| format!("/v1/queues/mail/{verdict}?receipt={}", take(&http).1);
    let reject = next("reject");
    // With the queue's back-off, the job would not return in time.
    http.json("POST", &next("release"), &json!({ "delay": "0s" })).good();
    http.post(&next("release"), "text/plain", "delay=0s").good();
    http.json("POST", &next("release"), &json!({ "delay": "soon", "receipts": ["x"] })).good();
    http.json("POST", &reject, &json!({ "reason": "why", "other": 1 })).good();
    assert_eq!(letters(&broker, 1), ["1 rejected: why"]);
}

#[test]
fn read_only_api_hands_out_no_jobs() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=read"], &[]);
    run(&broker, "queue create mail --topic jobs --create-topics").good();
    for route in ["receive", "accept", "release", "reject", "renew"] {
        post(&Http::of(&broker), &format!("mail/{route}")).failed(403, &["read_only"]);
    }
}

#[test]
fn worker_needs_to_read_the_group_and_the_topic() {
    let secured = Secured::start();
    secured.run("queue create mail --topic jobs --create-topics --lock 1h").good();
    secured.run("produce jobs").good();
    secured.run("produce jobs").good();
    secured.add("worker", "--read jobs --group mail");
    secured.add("reader", "--read jobs");
    secured.add("typo", "--read job --group mail");
    let as_user = |user: &str| {
        let password = std::fs::read_to_string(secured.path(&format!("{user}.password"))).unwrap();
        secured.https().basic(user, password.trim())
    };
    let worker = as_user("worker");
    let reader = as_user("reader");
    post(&secured.https(), "mail/receive").failed(401, &[]);
    post(&reader, "mail/receive").failed(403, &["not_authorized"]);
    for route in ["mail/receive", "mail/receive?wait=1min"] {
        post(&as_user("typo"), route).failed(403, &["no right on any topic"]);
    }
    let accept = format!("mail/accept?receipt={}", take(&worker).1);
    post(&reader, &accept).failed(403, &["not_authorized"]);
    post(&worker, &accept).good();
    worker.json("PATCH", "/v1/queues/mail", &json!({ "attempts": 1 })).failed(403, &[]);

    let work =
        |user| format!("work mail -n 1 --user {user} --password-file {user}.password -- cat");
    secured.run(&work("reader")).failed(1, &["mail"]);
    assert_eq!(secured.run(&work("worker")).good().stdout, "hello");
}

#[test]
fn receipts_may_be_in_the_body() {
    let (_folder, broker) = broker();
    let topic = "t".repeat(200);
    run(&broker, &format!("queue create mail --topic {topic} --create-topics --lock 1h")).good();
    broker.run_with(&["produce", &topic], "job\n".repeat(500).as_bytes()).good();
    let http = Http::of(&broker);
    let mut receipts = Vec::new();
    while receipts.len() < 500 {
        let jobs = post(&http, "mail/receive?count=500&wait=50s").good().json_lines();
        receipts.extend(jobs.iter().map(|job| job["receipt"].as_str().unwrap().to_owned()));
    }
    let send =
        |route: &str, body: Value| http.json("POST", &format!("/v1/queues/mail/{route}"), &body);
    let first = &receipts[0];
    send(&format!("accept?receipt={first}"), json!({ "receipts": receipts }))
        .failed(400, &["501 receipts"]);
    send("accept", json!({ "receipt": first })).failed(400, &["unknown field `receipt`"]);
    assert_eq!(send("renew", json!({ "receipts": receipts })).good().json()["records"], 500);
    send(&format!("renew?receipt={first}"), json!("any other body")).good();
    send("reject?reason=late", json!({ "receipts": [first] })).good();
    send("release?delay=1h", json!({ "receipts": [receipts[1]] })).good();
    let mixed =
        send(&format!("accept?receipt={}", receipts[2]), json!({ "receipts": receipts[3..] }));
    assert_eq!(mixed.good().json(), json!({ "records": 498 }));
    assert_eq!(letters(&broker, 1), ["job rejected: late"]);
    await_lag(&broker, 1);
}

/// Opens a connection for each of these queues, on which a request waits for a job.
fn wait_in(broker: &Broker, queues: &[&str]) -> Vec<TcpStream> {
    let mut sockets = Vec::new();
    // In steps, because a connection can be evicted until its request is read.
    for step in queues.chunks(30) {
        for queue in step {
            let mut socket = TcpStream::connect(&broker.http).unwrap();
            socket.set_read_timeout(Some(DEADLINE)).unwrap();
            request(&mut socket, &format!("{queue}/receive?wait=1min"));
            sockets.push(socket);
        }
        let count = f64::from(u16::try_from(sockets.len()).unwrap());
        broker.metrics_until("the workers wait", |metrics| {
            metrics.get("thalweg_http_requests_in_flight") == Some(count)
        });
    }
    sockets
}

fn request(socket: &mut TcpStream, route: &str) {
    let head = format!("POST /v1/queues/{route} HTTP/1.1\r\nHost: localhost\r\n\r\n");
    socket.write_all(head.as_bytes()).unwrap();
}

/// The body of the next response, which must not be empty.
fn response(socket: &TcpStream) -> Value {
    let mut reader = BufReader::new(socket);
    let head = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty());
    let head: Vec<_> = head.collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.expect("a response with a body").parse().unwrap()];
    reader.read_exact(&mut body).unwrap();
    serde_json::from_slice(&body).unwrap()
}

#[test]
#[ignore = "slow: opens hundreds of connections"]
fn waiting_workers_keep_no_request_out() {
    let (_folder, broker) = started("--lock 1h", "a:first\n");
    let http = Http::of(&broker);
    let receipt = take(&http).1;
    let mut workers = wait_in(&broker, &["mail"; 300]);
    assert!(broker.metrics().get("thalweg_connections").unwrap() < 20.0);
    post(&http, &format!("mail/accept?receipt={receipt}")).good();
    http.get("/").good();

    http.post("/v1/topics/jobs/records?lines=true", "text/plain", "job\n".repeat(300)).good();
    let jobs: Vec<_> = workers.iter().map(response).collect();
    // The workers have kept their connections. All their acknowledgements arrive at once.
    broker.signal(Signal::STOP);
    for (worker, job) in workers.iter_mut().zip(jobs) {
        assert_eq!(job["attempt"], 1, "{job}");
        request(worker, &format!("mail/accept?receipt={}", job["receipt"].as_str().unwrap()));
    }
    broker.signal(Signal::CONT);
    for worker in &workers {
        assert_eq!(response(worker), json!({ "records": 1 }));
    }
    await_lag(&broker, 0);
}

#[test]
#[ignore = "slow: creates many queues"]
fn waits_in_many_queues_share_connections() {
    let (_folder, broker) = started("", "");
    let http = Http::of(&broker);
    let names: Vec<_> = (0..80).map(|number| format!("queue-{number}")).collect();
    for name in &names {
        let queue = json!({ "group": name, "topics": ["jobs"], "dead_letter_topic": "" });
        assert_eq!(http.json("POST", "/v1/queues", &queue).status, 201);
    }
    let workers = wait_in(&broker, &names.iter().map(String::as_str).collect::<Vec<_>>());
    assert!(broker.metrics().get("thalweg_connections").unwrap() < 20.0);
    http.post("/v1/topics/jobs/records", "text/plain", "for all").good();
    for worker in &workers {
        assert_eq!(response(worker)["value"], "for all");
    }
}

#[test]
fn wait_at_the_end_of_a_line_ends_in_time() {
    let (_folder, mut broker) = started("", "");
    let http = Http::of(&broker);
    let workers = wait_in(&broker, &["mail"; 40]);
    post(&http, "other/receive?wait=1min").failed(404, &["unknown_group"]);
    assert_eq!(post(&http, "mail/receive?wait=50ms").status, 204);
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    for worker in &workers {
        assert_eq!(response(worker)["error"], "unavailable");
    }
}

/// Some of these requests are still asking the broker for the first time.
#[test]
fn stop_answers_waits_that_have_just_begun() {
    let (_folder, mut broker) = started("", "");
    let workers = wait_in(&broker, &["mail"; 30]);
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    for worker in &workers {
        assert_eq!(response(worker)["error"], "unavailable");
    }
}
