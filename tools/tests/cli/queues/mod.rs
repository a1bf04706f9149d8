//! Queues as their users reach them: the commands of `queue`, `work`, delays, the HTTP routes, and
//! the client's `Worker`.

mod commands;
mod http;
mod jobs;
mod mistakes;
mod redrive;
mod retention;
mod routes;
mod work;
mod worker;

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran, until_blocking};

fn broker() -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["groups.offsets_partitions=1"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    (folder, broker)
}

/// A broker with the queue `mail` on the topic `jobs`, which has a record for each line
/// `KEY:VALUE`.
fn started(options: &str, lines: &str) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    run(&broker, "topic create jobs --partitions 1").good();
    run(&broker, &format!("queue create mail --topic jobs {options}")).good();
    let produce = ["produce", "jobs", "--format", "bytes", "--key-separator", ":"];
    broker.run_with(&produce, lines.as_bytes()).good();
    (folder, broker)
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn json_of(broker: &Broker, line: &str) -> Value {
    run(broker, &format!("{line} --output json")).good().json()
}

/// Runs this number of jobs one by one, and returns their values as one text.
fn work(broker: &Broker, count: usize) -> String {
    run(broker, &format!("work mail --count {count} -- cat")).good().stdout
}

fn receive(broker: &Broker, query: &str) -> Vec<Value> {
    let path = format!("/v1/queues/mail/receive?{query}");
    Http::of(broker).send("POST", &path, b"").good().json_lines()
}

/// Waits for this number of jobs, and leaves them locked.
fn take(broker: &Broker, count: usize) -> Vec<Value> {
    let mut jobs = Vec::new();
    until_blocking(&format!("{count} jobs"), || {
        jobs.extend(receive(broker, &format!("wait=1s&count={}", (count - jobs.len()).min(500))));
        jobs.len() == count
    });
    jobs
}

fn acknowledge(broker: &Broker, verdict: &str, jobs: &[Value]) {
    let path = format!("/v1/queues/mail/{verdict}");
    for jobs in jobs.chunks(500) {
        let receipts: Vec<_> = jobs.iter().map(|job| &job["receipt"]).collect();
        Http::of(broker).json("POST", &path, &json!({ "receipts": receipts })).good();
    }
}

/// Restarts the broker with a changed byte where its logs contain the text.
fn with_damage(folder: &TempDir, mut broker: Broker, text: &str) -> Broker {
    assert_eq!(broker.stop(), 0);
    let partitions = std::fs::read_dir(folder.path().join("data")).unwrap();
    let files = partitions.filter_map(|entry| std::fs::read_dir(entry.unwrap().path()).ok());
    let paths = files.flatten().map(|entry| entry.unwrap().path());
    for path in paths.filter(|path| path.extension().is_some_and(|it| it == "log")) {
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(index) = bytes.windows(text.len()).position(|it| it == text.as_bytes()) {
            bytes[index] ^= 1;
            std::fs::write(&path, bytes).unwrap();
        }
    }
    broker.restart()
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
