//! A standby has the unfinished jobs of a queue, so a failover repeats only recent jobs.

use thalweg_client::Verdict;
use thalweg_harness::until_blocking;

use super::{Pair, json, run, with_orders};
use crate::cli::groups::worker::{DEAD_LETTERS, ORDERED, Worker, settings};

#[test]
fn failover_repeats_no_job_behind_a_delayed_job() {
    let pair = Pair::start();
    run(&pair.source, "topic create jobs -p 1").good();
    let worker = Worker::create(&pair.source, "mail", "jobs", &[ORDERED]);
    worker.publish("jobs", &["a1", "b1", "c1", "d1", "a2"]);
    let receipts = worker.take(&["a1", "b1", "c1", "d1"]);
    worker.postpone(&receipts[0]);
    worker.decide(&receipts[1], Verdict::Accept);
    let copied = pair.migrate("--once").good();
    assert!(!copied.stderr.contains("delivers the records again"), "{copied:?}");

    // Only the entries change, and the start offset stays.
    worker.decide(&receipts[2], Verdict::Accept);
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote jobs --force --yes").good();

    let worker = Worker::of(&pair.target, "mail");
    worker.publish("jobs", &["e1"]);
    let receipts = worker.take(&["d1", "e1"]);
    assert_eq!(receipts[0].attempt, 2);
    run(&pair.target, "queue retry mail 0/0").good();
    worker.decide(&worker.take(&["a1"])[0], Verdict::Accept);
    worker.take(&["a2"]);
}

/// Both clusters have the queue `mail` with the job `a1`. Returns the source's worker, too.
fn with_copied_job() -> (Pair, Worker) {
    let pair = Pair::start();
    run(&pair.source, "topic create jobs -p 1").good();
    run(&pair.source, "topic create dead -p 1").good();
    let worker = Worker::create(&pair.source, "mail", "jobs", &[DEAD_LETTERS]);
    worker.publish("jobs", &["a1"]);
    pair.migrate("--once").good();
    (pair, worker)
}

#[test]
fn forced_redrive_settles_a_rescued_letter() {
    let (pair, theirs) = with_copied_job();
    run(&pair.target, "migrate promote --all --force --yes").good();
    let ours = Worker::of(&pair.target, "mail");
    ours.decide(&ours.take(&["a1"])[0], Verdict::Accept);
    theirs.reject(&theirs.take(&["a1"])[0], "bad");
    until_blocking("the letter is written", || pair.source.records("dead") > 0);
    pair.migrate("rescue dead --yes").good();
    let redrive =
        |words: &str| run(&pair.target, &format!("queue redrive mail --all --output json {words}"));
    until_blocking("the letter is refused", || redrive("").stdout.contains("rescued letter"));
    assert_eq!(redrive("--force").good().json()["redriven"], 1);
    assert_eq!(redrive("").good().json()["repeated"], 1);
    until_blocking("the lower start offset is explained", || {
        pair.migrate("verify --output json").stdout.contains("unless they were redriven here")
    });
}

#[test]
fn failover_names_kept_settings_and_read_only_letters() {
    let (pair, _theirs) = with_copied_job();
    let ours = Worker::of(&pair.target, "mail");
    ours.decide(&ours.take(&["a1"])[0], Verdict::Accept);
    run(&pair.source, "queue pause mail").good();
    pair.migrate("--once").good();
    let warnings = [r#"but stays "false" here"#, "topic dead is still a read-only mirror"];
    run(&pair.target, "migrate promote jobs --force --yes").failed(0, &warnings);
}

#[test]
fn copier_ends_only_the_pause_that_it_has_copied() {
    let (pair, _theirs) = with_copied_job();
    let is_paused_after = |command: &str| {
        run(&pair.source, &format!("queue {command} mail")).good();
        pair.migrate("--once").good();
        let described = json(&pair.target, "group describe mail");
        settings(&described).iter().any(|setting| setting == "share.paused=true")
    };
    assert!(is_paused_after("pause"));
    assert!(!is_paused_after("resume"));
    assert!(is_paused_after("pause"));
    run(&pair.target, "queue pause mail").failed(0, &["until the queue is resumed here"]);
    assert!(is_paused_after("resume"));
    let verified = pair.migrate("verify").good();
    assert!(verified.stdout.contains("share.paused"), "{verified:?}");
    run(&pair.target, "queue resume mail").failed(0, &["may undo this"]);
}

#[test]
fn delayed_job_hides_no_work_in_both_clusters() {
    let pair = Pair::start();
    run(&pair.source, "topic create jobs -p 1").good();
    let worker = Worker::create(&pair.source, "mail", "jobs", &[]);
    worker.publish("jobs", &["a1"]);
    worker.postpone(&worker.take(&["a1"])[0]);
    worker.publish("jobs", &["b1"]);
    pair.migrate("--once").good();
    let rehearsal = Worker::of(&pair.target, "mail");
    rehearsal.decide(&rehearsal.take(&["b1"])[0], Verdict::Accept);
    worker.publish("jobs", &["c1"]);
    pair.migrate("verify").good();

    for receipt in worker.take(&["b1", "c1"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    pair.migrate("--once").failed(1, &["group mail"]);
    pair.migrate("verify").failed(1, &["has run in both clusters"]);
}

#[test]
#[ignore = "slow: waits for rounds"]
fn pause_of_an_idle_queue_is_compared_and_copied() {
    let pair = with_orders();
    run(&pair.source, "queue create mail --topic orders --no-dead-letters").good();
    pair.migrate("--once").good();
    run(&pair.source, "queue pause mail").good();
    pair.migrate("verify").failed(1, &["queue mail: share.paused"]);
    let _copier = pair.follow("");
    until_blocking("the pause is copied", || pair.migrate("verify").code == 0);
}

#[test]
fn letter_that_the_source_has_redriven_is_named() {
    let (pair, theirs) = with_copied_job();
    theirs.reject(&theirs.take(&["a1"])[0], "bad");
    until_blocking("the dead job is finished", || {
        super::committed(&pair.source, "mail") == Some(1)
    });
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote --all --force --yes").good();
    run(&pair.source, "queue redrive mail --all").good();
    theirs.decide(&theirs.take(&["a1"])[0], Verdict::Accept);
    until_blocking("the letter is named", || {
        pair.migrate("verify --output json").stdout.contains("redriven in the source")
    });
}

#[test]
fn verify_compares_the_jobs_behind_the_start_offset() {
    let (pair, theirs) = with_copied_job();
    theirs.postpone(&theirs.take(&["a1"])[0]);
    theirs.publish("jobs", &["b1"]);
    let receipts = theirs.take(&["b1"]);
    until_blocking("the queue is equal", || {
        pair.migrate("--once").good();
        pair.migrate("verify").stdout.contains("; 1 group;")
    });
    theirs.decide(&receipts[0], Verdict::Accept);
    until_blocking("the finished job is a difference", || {
        pair.migrate("verify").stderr.contains("the state of the jobs differs")
    });
}

#[test]
#[ignore = "slow: copies three times"]
fn queue_follows_into_a_replaced_mirror() {
    let (pair, theirs) = with_copied_job();
    theirs.decide(&theirs.take(&["a1"])[0], Verdict::Accept);
    run(&pair.target, "topic delete jobs --yes").good();
    pair.migrate("--once --skip groups").good();
    until_blocking("the queue has the new mirror", || {
        super::committed(&pair.target, "mail") == Some(0)
    });
    pair.migrate("--once").good();
    assert_eq!(super::committed(&pair.target, "mail"), Some(1));
    pair.migrate("rescue jobs --dry-run").failed(1, &["still a mirror"]);
}
