//! Tests consumer groups with real processes: several `thalweg consume --group` share a topic, the
//! figures of `thalweg group describe` are compared with the printed records, and offsets are
//! reset.

mod outage;
mod patterns;
mod reset;
mod terminals;
mod unused;
pub mod worker;

use tempfile::TempDir;
use thalweg_harness::Broker;
use thalweg_harness::ask::describe;

pub use super::command_line::{EARTHQUAKES, broker};

pub const EVENTS: usize = 1_707;

/// A broker with the earthquakes in three partitions, each record with the time of its earthquake
/// as timestamp.
pub fn broker_with_earthquakes() -> (TempDir, Broker) {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "earthquakes", "-p", "3"]).good();
    publish(&broker);
    (folder, broker)
}

/// Publishes the earthquakes again.
pub fn publish(broker: &Broker) {
    let fields = ["--key-field", "properties.net", "--timestamp-field", "properties.time"];
    broker.run(&[&["produce", "earthquakes", "--file", EARTHQUAKES][..], &fields].concat()).good();
}

/// The committed offsets of the group, by partition.
pub fn committed(broker: &Broker, group: &str) -> Vec<Option<i64>> {
    let described = describe(broker, group);
    let partitions = described["partitions"].as_array().unwrap();
    partitions.iter().map(|it| it["committed"].as_i64()).collect()
}
