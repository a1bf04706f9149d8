//! Describes groups with the real command line, and waits for conditions.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::{Broker, DEADLINE};

/// The JSON output of `thalweg group describe`.
pub fn describe(broker: &Broker, group: &str) -> Value {
    broker.run(&["group", "describe", group, "--output", "json"]).good().json()
}

/// The owner of each partition, or `None` for a partition without one.
pub fn owners(described: &Value) -> Vec<Option<String>> {
    let partitions = described["partitions"].as_array().unwrap();
    partitions.iter().map(|it| it["owner"].as_str().map(str::to_owned)).collect()
}

/// Calls `ask` until it returns a value. Also returns how long that took. There is no pause between calls, because each one
/// starts a process or reads the output of one.
#[expect(clippy::disallowed_methods, reason = "a deadline for what is asked of other processes")]
pub fn until<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> (T, Duration) {
    let started = Instant::now();
    loop {
        if let Some(answer) = ask() {
            return (answer, started.elapsed());
        }
        assert!(started.elapsed() < DEADLINE, "{what}: not met within {DEADLINE:?}");
    }
}
