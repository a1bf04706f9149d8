//! The console frees a key, redrives dead letters and pauses a queue, and its commands do the same.

use thalweg_client::Verdict;
use thalweg_harness::until_blocking;

use super::groups::{confirmed, submit};
use super::html::{attributes, element, element_with, text};
use super::queues::{await_status, started};
use super::{Http, line, run_shown};
use crate::cli::groups::worker::{DEAD_LETTERS, ORDERED};

const COPIES: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");

#[test]
fn stuck_key_is_freed_by_a_retry_and_a_skip() {
    let (_folder, broker, worker) = started(&[ORDERED, DEAD_LETTERS]);
    line(&broker, "topic create dead").good();
    let http = Http::of(&broker);
    worker.publish("events", &["<1", "b1", "<2", "<3"]);
    worker.postpone(&worker.take(&["<1", "b1"])[0]);

    let page = http.get("/groups/mail/jobs").good().text();
    assert_eq!(attributes(&page, "data-job"), ["events:0/0", "events:0/1"]);
    assert!(text(&page, "jobs").contains("events:0/0<delayed12due in "), "{page}");
    assert!(attributes(element(&page, "jobs"), "href").contains(&"/topics/events/0/0".to_owned()));
    let page = http.get("/groups/mail/jobs?show=locked&key=b").good().text();
    assert_eq!(attributes(&page, "data-job"), ["events:0/1"]);
    let listed = run_shown(&broker, &page).good().stdout;
    assert!(listed.contains("events:0/1") && !listed.contains("events:0/0"), "{listed}");
    let update = http.header("thalweg-refresh", "1").get("/groups/mail/jobs").good().text();
    assert!(!update.contains("data-job"));

    let listed = http.get("/groups/mail/jobs").good().text();
    let page = submit(&http, element(&listed, "job-list"), &[("job", "events:0/0")]).good().text();
    assert_eq!(text(&page, "done"), "Job events:0/0 is ready now.");
    run_shown(&broker, &page).good();
    worker.take(&["<1"]);

    let refused = confirmed(&http, "/groups/mail/skip", &[("job", "events:0/0")]);
    assert_eq!(refused.status, 409);
    assert!(text(&refused.text(), "is-running").contains("loses its lock"));
    let page = submit(&http, element(&refused.text(), "change"), &[]).good();
    assert!(text(&page.text(), "done").contains("its dead letter goes to topic dead"));
    worker.postpone(&worker.take(&["<2"])[0]);
    run_shown(&broker, &http.get("/groups/mail/skip?job=events:0/2").good().text()).good();
    worker.take(&["<3"]);
}

#[test]
fn job_without_a_letter_is_dropped_only_by_name() {
    let (_folder, broker, worker) = started(&[(DEAD_LETTERS.0, "")]);
    let http = Http::of(&broker);
    worker.publish("events", &["a1"]);
    worker.postpone(&worker.take(&["a1"])[0]);
    let page = http.get("/groups/mail/skip?job=events:0/0").good().text();
    assert!(text(&page, "delete-form").contains("no dead-letter topic"), "{page}");
    let fields = [("job", "events:0/0"), ("no_dead_letter", "on"), ("confirm", "mail")];
    http.form("/groups/mail/skip", &fields[..1]).failed(409, &["Nothing was skipped"]);
    http.form("/groups/mail/skip", &fields[..2]).failed(400, &["type the name"]);
    await_status(&broker, "delayed", [0, 0, 1, 0, 0]);
    submit(&http, element(&page, "delete-form"), &fields[2..]).good();
    await_status(&broker, "caught-up", [0; 5]);
    http.get("/groups/mail/letters").failed(409, &["no dead-letter topic"]);
    confirmed(&http, "/groups/mail/retry", &[("job", "<b>")]).failed(400, &["names no job"]);
    http.get("/groups/nobody/jobs").failed(404, &["no queue"]);
}

#[test]
fn letters_are_listed_and_redriven() {
    let (_folder, broker, worker) = started(&[DEAD_LETTERS, COPIES]);
    line(&broker, "topic create dead --partitions 1").good();
    let http = Http::of(&broker);
    for (job, reason) in [("a1", "<b>no such user"), ("b1", "timeout"), ("c1", "timeout")] {
        worker.publish("events", &[job]);
        worker.reject(&worker.take(&[job])[0], reason);
        await_status(&broker, "caught-up", [0; 5]);
    }
    let page = http.get("/groups/mail/letters").good().text();
    assert_eq!(attributes(&page, "data-letter"), ["0/2", "0/1", "0/0"]);
    assert!(text(&page, "letters").contains("events:0/0aa11rejected: <b>no such user"), "{page}");
    assert!(!page.contains("<b>no"));
    assert!(attributes(element(&page, "letters"), "href").contains(&"/topics/events/0/1".into()));
    run_shown(&broker, &page).good();

    let page = http.get("/groups/mail/letters?reason=NO+such&limit=1").good().text();
    assert_eq!(attributes(&page, "data-letter"), ["0/0"]);
    assert!(page.contains("Redrive 1 listed letter") && !page.contains("Redrive all"), "{page}");
    assert!(!run_shown(&broker, &page).good().stdout.contains("timeout"));
    let listed = http.get("/v1/queues/mail/letters?reason=timeout").good().json();
    assert_eq!(listed["letters"].as_array().unwrap().len(), 2);
    until_blocking("the list of queues leads to the letters", || {
        http.get("/queues").good().text().contains("href=\"/groups/mail/letters\"")
    });

    let page = http.get("/groups/mail/letters").good().text();
    let page = submit(&http, element(&page, "letter-list"), &[("letters", "0/1")]).good().text();
    for (letter, is_redriven) in [("0/0", false), ("0/1", true)] {
        let row = element_with(&page, &format!(" data-letter=\"{letter}\""));
        assert_eq!(
            [row.contains(">redriven<"), !row.contains("<button")],
            [is_redriven; 2],
            "{row}"
        );
    }
    assert!(line(&broker, "queue letters mail").good().stdout.contains("redriven; rejected"));
    assert!(text(&page, "done").starts_with("Redrove 1 job "), "{page}");
    worker.decide(&worker.take(&["b1"])[0], Verdict::Accept);
    run_shown(&broker, &page).good();

    line(&broker, "topic delete-records events --before 1").good();
    let all = http.get("/groups/mail/redrive").good().text();
    assert!(text(&all, "change").contains("3 dead letters"), "{all}");
    worker.publish("events", &["d1"]);
    worker.reject(&worker.take(&["d1"])[0], "after the preview");
    until_blocking("the letter", || {
        line(&broker, "queue letters mail").good().stdout.contains("0/3")
    });
    let page = submit(&http, element(&all, "change"), &[]).good().text();
    assert!(text(&page, "done").starts_with("Redrove 1 job from 3 letters"), "{page}");
    assert!(page.contains("thalweg republish dead 0/0"), "{page}");
    worker.take(&["c1"]);
}

#[test]
fn queue_is_paused_and_resumed() {
    let (_folder, broker, worker) = started(&[]);
    let http = Http::of(&broker);
    worker.publish("events", &["a1"]);
    assert_eq!(
        confirmed(&http, "/groups/mail/pause", &[]).header("location"),
        Some("/groups/mail")
    );
    await_status(&broker, "paused", [0, 0, 0, 1, 0]);
    until_blocking("the console offers to resume", || {
        let page = http.get("/groups/mail").good().text();
        page.contains("The queue is paused") && page.contains("href=\"/groups/mail/resume\"")
    });
    let page = http.get("/groups/mail/resume").good().text();
    assert_eq!(submit(&http, element(&page, "change"), &[]).status, 303);
    worker.take(&["a1"]);
    run_shown(&broker, &http.get("/groups/mail/pause").good().text()).good();
    await_status(&broker, "paused", [0, 1, 0, 0, 0]);
}

#[test]
fn delayed_job_shows_its_last_error() {
    let (_folder, broker, worker) = started(&[]);
    let http = Http::of(&broker);
    worker.publish("events", &["a1"]);
    let job = http.send("POST", "/v1/queues/mail/receive?wait=50s", b"").good().json();
    let receipt = job["receipt"].as_str().unwrap();
    let release = format!("/v1/queues/mail/release?receipt={receipt}&delay=1h&reason=%3Cb%3Efull");
    http.send("POST", &release, b"").good();
    let page = http.get("/groups/mail/jobs").good().text();
    assert!(
        text(&page, "jobs").contains("Last error: <b>full") && !page.contains("<b>full"),
        "{page}"
    );
    assert!(line(&broker, "queue jobs mail").good().stdout.contains("<b>full"));
    line(&broker, "queue retry mail events:0/0").good();
    worker.take(&["a1"]);
    assert!(http.get("/v1/queues/mail/jobs").good().json()["jobs"][0]["last_error"].is_null());
}

#[test]
fn old_pages_change_no_job_of_a_newer_topic() {
    let (_folder, broker, worker) = started(&[DEAD_LETTERS]);
    line(&broker, "topic create dead --partitions 1").good();
    let http = Http::of(&broker);
    worker.publish("events", &["a1", "b1"]);
    let receipts = worker.take(&["a1", "b1"]);
    worker.postpone(&receipts[0]);
    worker.reject(&receipts[1], "bad");
    await_status(&broker, "delayed", [0, 0, 1, 0, 0]);
    let forms = [
        ("jobs", "job-list", &[("job", "events:0/0")][..]),
        ("skip?job=events:0/0", "change", &[]),
        ("letters", "letter-list", &[("letters", "0/0")]),
        ("redrive", "change", &[]),
        ("pause", "change", &[]),
    ];
    let pages = forms.map(|(path, ..)| http.get(&format!("/groups/mail/{path}")).good().text());
    line(&broker, "queue delete mail --yes").good();
    line(&broker, "topic delete events --purge --yes").good();
    line(&broker, "queue create mail --topic events --create-topics").good();
    for ((_, id, typed), page) in forms.into_iter().zip(pages) {
        submit(&http, element(&page, id), typed).failed(409, &["has changed since your preview"]);
    }
}
