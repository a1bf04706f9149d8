//! Queues as their users reach them: `queue create` and `queue alter`, `work`, delays, the HTTP routes, and the client's `Worker`.

mod commands;
mod http;
mod work;
mod worker;

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, until_blocking};

fn broker() -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["groups.offsets_partitions=1"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    (folder, broker)
}

/// A broker with the queue `mail` on the topic `jobs`, which has a record for each line `KEY:VALUE`.
fn started(options: &str, lines: &str) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    run(&broker, "topic create jobs --partitions 1").good();
    run(&broker, &format!("queue create mail --topic jobs {options}")).good();
    broker.run_with(&["produce", "jobs", "--key-separator", ":"], lines.as_bytes()).good();
    (folder, broker)
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split_whitespace().collect::<Vec<_>>())
}

/// Waits for this number of dead letters, and returns the value and the message of each.
fn letters(broker: &Broker, count: usize) -> Vec<String> {
    let line = format!("consume dlq.mail --follow --count {count} --format json");
    let describe = |letter: &Value| {
        let mut headers = letter["headers"].as_array().unwrap().iter();
        let message = &headers.find(|it| it[0] == "__dlq.errors.message").unwrap()[1];
        format!("{} {}", letter["value"].as_str().unwrap(), message.as_str().unwrap())
    };
    let mut letters: Vec<_> = run(broker, &line).good().json_lines().iter().map(describe).collect();
    letters.sort();
    letters
}

fn await_lag(broker: &Broker, records: i64) {
    until_blocking(&format!("a lag of {records}"), || {
        run(broker, "group describe mail --output json").good().json()["lag_records"] == records
    });
}
