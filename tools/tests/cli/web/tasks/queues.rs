//! The commands and routes of groups, `top`, `find`, the console and the metrics agree on a queue.

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_client::Verdict;
use thalweg_harness::ask::describe;
use thalweg_harness::raw::{BlockingConnection, native_response, newest_frame};
use thalweg_harness::{Broker, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_protocol::native::{DescribeGroupsRequest, GroupKind, ListGroupsRequest, Request};

use super::groups::submit;
use super::html::{attributes, element, text};
use super::{Http, line};
use crate::cli::groups::worker::{DEAD_LETTERS, ORDERED, Worker};
use crate::cli::transactions::OpenProduce;

const SETTINGS: [&str; 2] = ["groups.lag_interval_ms=20", "groups.offsets_partitions=1"];

/// A broker with the queue `mail` on the topic `events` of one partition.
pub(super) fn started(settings: &[(&str, &str)]) -> (TempDir, Broker, Worker) {
    started_on(&SETTINGS, settings)
}

fn started_on(broker_settings: &[&str], settings: &[(&str, &str)]) -> (TempDir, Broker, Worker) {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), broker_settings, &[]);
    line(&broker, "topic create events --partitions 1").good();
    let worker = Worker::create(&broker, "mail", "events", settings);
    (folder, broker, worker)
}

/// Waits for this status, with these ready, locked, delayed, waiting and dead records. Returns the
/// description.
pub(super) fn await_status(broker: &Broker, status: &str, counts: [u64; 5]) -> Value {
    let [ready, locked, delayed, waiting, dead] = counts;
    let records = json!({ "ready": ready, "locked": locked, "delayed": delayed, "waiting": waiting, "dead": dead });
    until_blocking(status, || {
        let described = describe(broker, "mail");
        let is_reached = described["status"] == status && described["queue"] == records;
        if is_reached { Ok(described) } else { Err(described.to_string()) }
    })
}

#[test]
fn all_tools_show_a_key_that_holds_back_records() {
    let (_folder, broker, worker) = started(&[ORDERED, DEAD_LETTERS]);
    let http = Http::of(&broker);
    worker.publish("events", &["a1", "b1", "a2", "a3"]);
    await_status(&broker, "no-members", [4, 0, 0, 0, 0]);
    let receipts = worker.take(&["a1", "b1"]);
    worker.postpone(&receipts[0]);
    worker.decide(&receipts[1], Verdict::Accept);

    let described = await_status(&broker, "held-by-key", [0, 0, 1, 2, 0]);
    let sentence = "2 records are held back by an earlier record of the same key";
    assert_eq!((&described["kind"], &described["diagnosis"]), (&json!("queue"), &json!(sentence)));
    assert_eq!(described["partitions"][0]["queue"], described["queue"]);
    let over_http = http.get("/v1/groups/mail").good().json();
    for field in ["kind", "status", "queue", "settings", "lag_records"] {
        assert_eq!(over_http[field], described[field], "{field}");
    }
    let listed = http.get("/v1/groups?status=held-by-key").good().json();
    assert_eq!((&listed[0]["kind"], &listed[0]["lag_records"]), (&json!("queue"), &json!(3)));
    for (command, parts) in [
        ("group describe mail", ["dead letters go to topic dead", "share.ordering", sentence]),
        ("group list", ["mail", "queue", "held-by-key"]),
        ("top --once --interval 100ms", ["mail", "held-by-key", "1 delayed, 2 waiting"]),
    ] {
        let printed = line(&broker, command).good().stdout;
        assert!(parts.iter().all(|part| printed.contains(part)), "{command}: {printed}");
    }

    let page = until_blocking("the console has the diagnosis", || {
        Some(http.get("/groups/mail").good().text()).filter(|page| page.contains(sentence))
    });
    assert!(text(&page, "queue-records").contains("Delayed1 Waiting2 "), "{page}");
    assert!(text(&page, "settings").contains("share.orderingkey"), "{page}");
    assert_eq!(attributes(element(&page, "dead-letters"), "href"), ["/topics/dead"]);
    assert_eq!(attributes(element(&page, "next-record"), "href"), ["/topics/events/0/0?seek=next"]);
}

#[test]
fn find_says_what_a_queue_may_have_passed() {
    // A round of the lag would have the queue look ahead at `d`, which it then may have passed.
    let without_rounds = ["groups.lag_interval_ms=1h", "groups.offsets_partitions=1"];
    let (_folder, broker, worker) = started_on(&without_rounds, &[]);
    worker.publish("events", &["a1", "b1", "c1"]);
    let receipts = worker.take(&["a1", "b1", "c1"]);
    worker.decide(&receipts[0], Verdict::Accept);
    worker.decide(&receipts[2], Verdict::Accept);
    worker.publish("events", &["d1"]);
    for (key, verb) in [
        ("a", "has passed"),
        ("b", "has not passed"),
        ("c", "may have passed"),
        ("d", "has not passed"),
    ] {
        let printed = line(&broker, &format!("find events --key {key}")).good().stdout;
        assert!(printed.contains(&format!("mail {verb} it (committed 1)")), "{printed}");
    }
    let page = Http::of(&broker).get("/topics/events/0/2").good().text();
    assert!(text(&page, "record-groups").contains("maybe"), "{page}");
}

#[test]
fn record_page_shows_the_time_of_delivery() {
    let (_folder, broker, _worker) = started(&[]);
    let http = Http::of(&broker);
    for due in ["4102444800000", "soon", "9223372036854775807"] {
        let header = format!("thalweg.deliver.at={due}");
        broker.run_with(&["produce", "events", "--header", &header], b"job").good();
    }
    let page = |offset: u8| http.get(&format!("/topics/events/0/{offset}")).good().text();
    assert!(text(&page(0), "record-due").starts_with("2100-01-01T00:00:00.000Z in "));
    assert!(!page(1).contains("record-due"));
    assert!(text(&page(1), "record-undelayed").contains("is no moment"));
    assert!(text(&page(2), "record-due").contains(" in "));
}

/// Checks that each tool has these words.
fn check_all_tools(broker: &Broker, sentence: &str, remedy: &str, note: &str) {
    let http = Http::of(broker);
    until_blocking(sentence, || {
        let described = http.get("/v1/groups/mail").good().json();
        if described["diagnosis"] == sentence { Ok(()) } else { Err(described.to_string()) }
    });
    let printed = line(broker, "group describe mail").good().stdout;
    assert!([sentence, remedy, note].iter().all(|part| printed.contains(part)), "{printed}");
    for command in ["group list", "top --once --interval 100ms"] {
        let printed = line(broker, command).good().stdout;
        assert!(printed.contains(note), "{command}: {printed}");
    }
    let page = until_blocking("the console has the diagnosis", || {
        Some(http.get("/groups/mail").good().text()).filter(|page| page.contains(sentence))
    });
    assert!(text(&page, "diagnosis").contains(remedy), "{page}");
    assert!(!attributes(element(&page, "verdict"), "data-tone").contains(&"good".to_owned()));
    assert!(text(&http.get("/groups").good().text(), "groups").contains(note));
}

#[test]
#[ignore = "slow: waits until the coordinator wakes the leader"]
fn all_tools_count_dead_and_lost_jobs() {
    let (_folder, broker, worker) = started(&[]);
    worker.publish("events", &["a1", "b1", "c1"]);
    let receipts = worker.take(&["a1", "b1", "c1"]);
    worker.reject(&receipts[0], "bad");
    worker.reject(&receipts[1], "bad");
    worker.postpone(&receipts[2]);
    line(&broker, "topic delete-records events --before 3").good();
    let sentence = "The queue has no unfinished records, but it has 2 dead jobs and 1 lost job";
    check_all_tools(&broker, sentence, "thalweg queue redrive", "2 dead jobs; 1 lost job");
    let described = await_status(&broker, "caught-up", [0; 5]);
    let findings = json!({ "dead_jobs": 2, "lost_jobs": 1, "oldest_due_ms": null, "limit": null, "limited_records": 0, "unexamined_records": 0 });
    assert_eq!(described["queue_findings"], findings);
    assert_eq!(described["partitions"][0]["queue_findings"], findings);
    assert_eq!(
        line(&broker, "group list --output json").good().json()[0]["queue_findings"],
        findings
    );
}

#[test]
#[ignore = "slow: waits until the coordinator wakes the leader"]
fn tools_name_the_unexamined_part_of_a_backlog() {
    let (_folder, broker, _worker) = started(&[]);
    broker.run_with(&["produce", "events"], "job\n".repeat(620).as_bytes()).good();
    until_blocking("the leader has looked ahead", || {
        line(&broker, "group list").good().stdout.contains("120 unexamined")
    });
    let printed = line(&broker, "group describe mail").good().stdout;
    assert!(printed.contains("has not examined the last 120 ready records"), "{printed}");
    let wanted = "thalweg_queue_unexamined_records{group=\"mail\"} 120";
    until_blocking(wanted, || broker.get("/metrics").1.lines().any(|line| line == wanted));
}

#[test]
fn all_tools_name_the_limit_of_a_queue() {
    let (_folder, broker, worker) = started(&[("share.partition.max.record.locks", "1")]);
    worker.publish("events", &["a1", "b1", "c1"]);
    worker.take(&["a1"]);
    let sentence = "2 records of events:0 are held up by the limit of locks in a partition";
    check_all_tools(&broker, sentence, "Raise ", "2 held up by the limit of locks");
    let findings = &await_status(&broker, "at-limit", [0, 1, 0, 2, 0])["queue_findings"];
    assert_eq!(findings["limit"], "locks");
    assert!(findings["oldest_due_ms"].is_i64(), "{findings}");
}

/// The alerts take a group without commits for stuck.
#[test]
fn finished_record_counts_as_a_commit() {
    let (_folder, broker, worker) = started(&[]);
    worker.publish("events", &["a1", "b1"]);
    let receipts = worker.take(&["a1", "b1"]);
    worker.postpone(&receipts[0]);
    worker.decide(&receipts[1], Verdict::Accept);
    let described = await_status(&broker, "delayed", [0, 0, 1, 0, 0]);
    assert_eq!(described["partitions"][0]["committed"], 0);
    // The first commit is the creation. Locks and releases do not count.
    assert!(described["commits_per_minute"].as_u64().unwrap() <= 1, "{described}");
    let wanted = "thalweg_group_committed_offsets_total{group=\"mail\"} 2";
    until_blocking(wanted, || broker.get("/metrics").1.lines().any(|line| line == wanted));
}

#[test]
fn missing_dead_letter_topic_is_reported() {
    let (_folder, broker, worker) = started(&[DEAD_LETTERS]);
    worker.publish("events", &["a1"]);
    worker.decide(&worker.take(&["a1"])[0], Verdict::Reject);
    await_status(&broker, "unwritten-letters", [0, 0, 0, 0, 1]);
    line(&broker, "topic create dead").good();
    await_status(&broker, "caught-up", [0; 5]);
}

#[test]
fn transaction_is_named_beyond_the_start_offset() {
    let (_folder, broker, worker) = started(&[("share.isolation.level", "read_committed")]);
    worker.publish("events", &["a1", "b1"]);
    worker.take(&["a1", "b1"]);
    let _open = OpenProduce::start(&broker, "batch-job", "held");
    let described = describe(&broker, "mail");
    assert_eq!(described["queue"]["waiting"], 1, "{described}");
    assert_eq!(described["partitions"][0]["transactional_id"], "batch-job", "{described}");
    assert_ne!(described["status"], "held-by-key");
}

#[test]
fn full_disk_of_the_coordinator_is_reported() {
    let (folder, mut broker, worker) = started(&[]);
    worker.publish("events", &["a1"]);
    assert_eq!(broker.stop(), 0);
    let mut command = thalweg();
    let data = folder.path().join("data");
    process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &["storage.free_bytes_min=1000TiB"]);
    let broker = Broker::spawn(&mut command, &data);
    let described = await_status(&broker, "full-disk", [1, 0, 0, 0, 0]);
    assert!(described["diagnosis"].as_str().unwrap().contains("disk of broker 1"), "{described}");
    let top = line(&broker, "top --once --interval 100ms").good().stdout;
    assert!(top.contains("full-disk"), "{top}");
}

#[test]
fn queue_is_reset_and_deleted_like_a_group() {
    let (_folder, broker, worker) = started(&[]);
    worker.publish("events", &["a1", "b1"]);
    for receipt in worker.take(&["a1", "b1"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    let reset = line(&broker, "group reset mail --to-offset 1 --execute").good();
    assert!(reset.stderr.contains("also those that it has finished"), "{reset:?}");
    worker.decide(&worker.take(&["b1"])[0], Verdict::Accept);

    let offsets = json!({ "offsets": [{ "topic": "events", "partition": 0, "offset": 0 }] });
    Http::of(&broker).json("PUT", "/v1/groups/mail/offsets", &offsets).good();
    worker.take(&["a1", "b1"]);

    let deleted = line(&broker, "group delete mail --yes").good();
    assert!(deleted.stderr.contains("the dead-letter topic stays"), "{deleted:?}");
    line(&broker, "group describe mail").failed(1, &["mail"]);
}

#[test]
fn queue_with_members_is_neither_reset_nor_deleted() {
    let (_folder, broker, worker) = started(&[]);
    worker.join();
    assert!(line(&broker, "group describe mail").good().stdout.contains("worker"));
    line(&broker, "group reset mail --to-earliest --execute").failed(1, &["active members"]);
    line(&broker, "group delete mail --yes").failed(1, &["member"]);
}

fn call<R: Request>(raw: &mut BlockingConnection, request: &R) -> R::Response {
    let response = raw.exchange(&newest_frame(request).concat());
    native_response::<R>(R::API.range().version_max, response).unwrap()
}

/// Clients of release 0.6.0 cannot decode a third kind.
#[test]
fn queue_is_a_consumer_group_on_the_wire() {
    let (_folder, broker, worker) = started(&[]);
    worker.publish("events", &["a1", "b1"]);
    worker.join();
    let mut raw = BlockingConnection::greeted(&broker.address).unwrap();
    let listed = call(&mut raw, &ListGroupsRequest { states: Vec::new(), topic: None }).groups;
    let listed: Vec<_> = listed.iter().map(|it| (it.group.as_str(), it.kind, it.members)).collect();
    assert_eq!(listed, [("mail", GroupKind::Consumer, 1)]);
    let request = DescribeGroupsRequest { groups: vec!["mail".to_owned()] };
    let group = call(&mut raw, &request).groups.remove(0);
    assert_eq!((group.error, group.kind, group.members.len()), (None, GroupKind::Consumer, 1));
    assert_eq!(group.offsets[0].partitions[0].lag_records, 2);
}

#[test]
fn form_creates_a_queue_or_shows_the_command_for_it() {
    let (_folder, broker, http) = super::started();
    let fields =
        [("name", "packers"), ("topics", "events, extra"), ("lock", "2min"), ("ordered", "on")];
    http.form("/new-queue", &fields).failed(404, &["extra"]);
    let fields = [&fields[..], &[("create_topics", "on")]].concat();
    let shown = http.form("/new-queue/command", &fields).good().text();
    assert_eq!(http.form("/new-queue", &fields).status, 303);
    let described = || line(&broker, "queue describe packers").good().stdout;
    assert!(["lock 2min", "share.ordering", "extra"].iter().all(|part| described().contains(part)));
    super::run_shown(&broker, &shown).failed(1, &["queue packers exists already"]);
}

#[test]
fn long_first_delay_is_kept() {
    let (_folder, broker, http) = super::started();
    let create = |backoff| {
        http.form("/new-queue", &[("name", "mail"), ("topics", "events"), ("backoff", backoff)])
    };
    create("soon").failed(400, &["Back-off"]);
    assert_eq!(create("1h").status, 303);
    for (options, first_ms, max_ms) in [
        ("--attempts 3", 3_600_000, 3_600_000),
        ("--backoff 1min", 60_000, 3_600_000),
        ("--backoff 2h", 7_200_000, 7_200_000),
        ("--backoff 3h --config share.retry.backoff.max.ms=4h", 10_800_000, 14_400_000),
    ] {
        let queue =
            line(&broker, &format!("queue alter mail {options} --output json")).good().json();
        assert_eq!(
            [&queue["backoff_ms"], &queue["backoff_max_ms"]],
            [first_ms, max_ms],
            "{options}"
        );
    }
}

#[test]
fn reset_of_a_queue_counts_jobs_and_its_undo_warns() {
    let (_folder, broker, worker) = started(&[]);
    let http = Http::of(&broker);
    let jobs = ["a1", "b1", "c1", "d1", "e1"];
    worker.publish("events", &jobs);
    let receipts = worker.take(&jobs);
    worker.postpone(&receipts[0]);
    for receipt in &receipts[1..] {
        worker.decide(receipt, Verdict::Accept);
    }
    await_status(&broker, "delayed", [0, 0, 1, 0, 0]);
    let effect = "The queue will give up 1 unfinished job.";
    assert!(line(&broker, "group reset mail --to end").good().stderr.contains(effect));
    let preview = http.get("/groups/mail/reset?to=end").good().text();
    assert_eq!(text(&preview, "reset-summary"), effect);
    assert!(text(&preview, "reset-plan").contains("gives up 1"), "{preview}");
    let page = http.get("/groups/mail").good().text();
    assert_eq!(text(&page, "delete-submit"), "Delete the queue");

    let done = submit(&http, element(&preview, "reset-offsets"), &[]).good().text();
    let asked = submit(&http, element(&done, "reset-offsets"), &[]).good().text();
    assert!(text(&asked, "undo-warning").contains("run again"), "{asked}");
    assert_eq!(text(&asked, "reset-summary"), "The queue will run 5 finished jobs again.");
    await_status(&broker, "caught-up", [0; 5]);
    submit(&http, element(&asked, "question"), &[]).good();
    worker.take(&jobs);
}
