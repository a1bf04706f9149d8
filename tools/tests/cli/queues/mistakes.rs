//! The log, the metrics and the diagnosis report the usual mistakes of producers and workers.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::until_blocking;

use super::{json_of, receive, run, started, take, work};

#[test]
#[ignore = "slow: waits for locks"]
fn expired_locks_and_late_acknowledgements_are_reported() {
    let (_folder, broker) = started("--lock 1s --attempts 0 --backoff 1ms", "a:1\n");
    let http = Http::of(&broker);
    let has_metric = |line: &str| http.get("/metrics").good().text().contains(line);
    let job = take(&broker, 1).remove(0);
    until_blocking("the lock expires", || {
        has_metric(r#"thalweg_queue_expired_locks_total{group="mail"} 1"#)
    });
    http.json("POST", "/v1/queues/mail/accept", &json!({ "receipts": [job["receipt"]] }));
    until_blocking("the acknowledgement is late", || {
        has_metric(r#"thalweg_queue_late_acknowledgements_total{group="mail"} 1"#)
    });
    broker.log_until("locks have expired");
    broker.log_until("refused late acknowledgements");

    until_blocking("the status", || {
        // A queue without workers has another status.
        receive(&broker, "wait=100ms");
        json_of(&broker, "queue describe mail")["status"] == "locks-expire"
    });
    let describe = || {
        let described = run(&broker, "queue describe mail").good();
        described.stdout + &described.stderr
    };
    let shown = describe();
    assert!(shown.contains("1 acknowledgement came too late"), "{shown}");
    assert!(shown.contains("thalweg queue alter --lock"), "{shown}");

    receive(&broker, "wait=100ms");
    run(&broker, "queue alter mail --lock 1h").good();
    until_blocking("the count restarts", || !describe().contains("too late"));
}

#[test]
fn delay_takes_usual_moments_and_reports_others() {
    let (_folder, broker) = started("", "");
    for due in ["4102444800000.5", "4102444800", "2100-01-01T00:00:00Z", "tomorrow"] {
        let header = format!("thalweg.deliver.at={due}");
        broker.run_with(&["produce", "jobs", "--header", &header], due.as_bytes()).good();
    }
    assert_eq!(work(&broker, 1), "tomorrow");
    let listing = json_of(&broker, "queue jobs mail --state delayed");
    let times = listing["jobs"].as_array().unwrap().iter().map(|job| job["due_at"].as_i64());
    assert_eq!(times.collect::<Vec<_>>(), [Some(4_102_444_800_000); 3]);
    until_blocking("the warning", || {
        broker.log().lines().any(|it| it.contains("is no moment") && it.contains("offset=3"))
    });
}

#[test]
fn name_of_a_queue_forges_no_line() {
    let (_folder, broker) = super::broker();
    let options = ["--topic", "jobs", "--create-topics", "--dead-letter-topic", "letters"];
    broker.run(&[&["queue", "create", "mail\nFORGED"][..], &options].concat()).good();
    let said = broker.run(&["topic", "delete", "letters", "--yes"]).good().stderr;
    assert!(said.contains(r"queue mail\nFORGED"), "{said}");
}
