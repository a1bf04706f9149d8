//! A restored queue keeps its kind, its settings and its unfinished jobs.

use thalweg_client::Verdict;
use thalweg_harness::ask::describe;

use super::Site;
use crate::cli::groups::worker::{DEAD_LETTERS, ORDERED, Worker, settings};

#[test]
fn restored_queue_skips_no_record() {
    let site = Site::start_set(&["groups.offsets_partitions=1"]);
    site.run("topic create jobs --partitions 1").good();
    site.run("group reset readers --topic jobs --to-earliest --execute").good();
    site.run("backup create backup").good();
    assert_eq!(site.manifest()["format"], 1, "earlier releases read a backup without queues");

    site.run("topic create dead").good();
    let worker = Worker::create(&site.broker, "mail", "jobs", &[ORDERED, DEAD_LETTERS]);
    worker.publish("jobs", &["a1", "b1", "c1", "d1", "b2"]);
    let receipts = worker.take(&["a1", "b1", "c1", "d1"]);
    worker.decide(&receipts[0], Verdict::Accept);
    worker.postpone(&receipts[1]);
    worker.decide(&receipts[2], Verdict::Accept);
    worker.publish("jobs", &["e1"]);
    let partial = site.run("backup create partial --topic jobs").good();
    assert!(partial.stderr.contains("dead-letter topics, which must be created"), "{partial:?}");
    assert!(!partial.stderr.contains("now has format"), "{partial:?}");
    let updated = site.run("backup create backup").good();
    assert!(!updated.stderr.contains("warning"), "{updated:?}");
    assert!(updated.stderr.contains("now has format 3 instead of 1"), "{updated:?}");
    assert_eq!(site.manifest()["format"], 3);

    let restored = site.restored("restored");
    let described = describe(&restored, "mail");
    assert_eq!(described["kind"], "queue");
    assert_eq!(settings(&described), settings(&describe(&site.broker, "mail")));
    assert_eq!(describe(&restored, "readers")["kind"], "consumer");
    // `c1` is finished, although it lies above the start offset. `b1` keeps its delay, and `b2`
    // waits for its key.
    let worker = Worker::of(&restored, "mail");
    for receipt in worker.take(&["d1", "e1"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    restored.run(&["queue", "retry", "mail", "0/1"]).good();
    worker.decide(&worker.take(&["b1"])[0], Verdict::Accept);
    worker.decide(&worker.take(&["b2"])[0], Verdict::Accept);
    assert_eq!(describe(&restored, "mail")["status"], "caught-up");
}
