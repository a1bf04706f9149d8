//! A standby has the unfinished jobs of a queue, so a failover repeats only recent jobs.

use thalweg_client::Verdict;

use super::{Pair, run};
use crate::cli::groups::worker::{ORDERED, Worker};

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
