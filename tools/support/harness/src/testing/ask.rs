//! Describes groups with the real command line.

use serde_json::Value;

use super::broker::Broker;

/// The JSON output of `thalweg group describe`.
pub fn describe(broker: &Broker, group: &str) -> Value {
    broker.run(&["group", "describe", group, "--output", "json"]).good().json()
}

/// The owner of each partition, or `None` for a partition without one.
pub fn owners(described: &Value) -> Vec<Option<String>> {
    let partitions = described["partitions"].as_array().unwrap();
    partitions.iter().map(|partition| partition["owner"].as_str().map(str::to_owned)).collect()
}
