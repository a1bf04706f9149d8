//! Runs every command against a real broker process. Checks exit codes (0 success, 1 failed
//! operation, 2 wrong usage), error messages, JSON output, signals, and the detection of damaged
//! files.

mod apply;
mod changes;
mod cluster;
mod consent;
mod container;
mod contexts;
mod csv;
mod deadline;
mod defaults;
mod demo;
mod disk_moves;
mod exporter;
mod exports;
mod exposure;
mod from_kafka;
mod habits;
mod input;
pub mod json_output;
mod key_index;
mod logs;
mod merge;
pub mod moves;
mod packaging;
mod pipes;
mod positions;
mod protection;
mod records;
mod refusal_details;
mod retire;
mod rules;
mod secured;
pub mod security_files;
mod serve;
mod temporary;
mod tombstones;
mod topics;
mod trash;
mod usage;

use tempfile::TempDir;
use thalweg_harness::Broker;

/// A broker with an empty data folder.
pub fn broker() -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    (folder, broker)
}

/// The earthquakes that are part of the project.
pub const EARTHQUAKES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/demo/data/earthquakes.jsonl");

/// The output of `topic describe` before its table of clients, whose rates change by themselves.
pub fn topic_state(broker: &Broker, topic: &str) -> String {
    let described = broker.run(&["topic", "describe", topic, "--timeout", "1m"]).good().stdout;
    described.split("\nCLIENT ID").next().unwrap().to_owned()
}
