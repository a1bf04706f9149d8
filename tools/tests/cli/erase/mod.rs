//! `thalweg erase` against one broker process. `cluster::erasure` has the long test with faults.

mod backups;
mod command;
mod leftovers;
mod questions;
mod rights;

use std::path::PathBuf;

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, run};

use crate::marks::traces_below;

/// The text in all values of the person whose key is `anna`.
const SECRET: &str = "Seestrasse";

/// A broker, and a folder in which commands run.
struct ErasureSite {
    broker: Broker,
    folder: TempDir,
}

impl ErasureSite {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { broker: Broker::start(&folder.path().join("data")), folder }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs a line of words.
    fn run(&self, line: &str) -> Ran {
        self.run_with(line, "")
    }

    fn run_with(&self, line: &str, input: &str) -> Ran {
        let words: Vec<&str> = line.split_whitespace().collect();
        run(self.broker.command(&words).current_dir(self.folder.path()), input.as_bytes())
    }

    /// Creates a topic with 30 records in one batch. Those at the offsets 3 and 4 are anna's.
    fn create(&self, topic: &str, options: &str) {
        self.run(&format!("topic create {topic} -p 1 {options}")).good();
        let line = |offset| match offset {
            3 | 4 => format!("anna={{\"street\":\"{SECRET}\"}}\n"),
            _ => format!("user{offset}={{\"street\":\"other\"}}\n"),
        };
        let lines: String = (0..30).map(line).collect();
        self.run_with(&format!("produce {topic} --key-separator = --linger 1min"), &lines).good();
    }

    /// The report of an erasure that is complete.
    fn erase(&self, arguments: &str) -> Value {
        let report = self.run(&format!("erase {arguments} --yes --output json")).good().json();
        assert_eq!(report["result"], "complete");
        report
    }

    /// The offsets below 30 that a consumer does not get.
    fn missing(&self, topic: &str) -> Vec<i64> {
        missing(&self.broker, topic)
    }

    fn traces(&self, name: &str) -> Vec<PathBuf> {
        traces_below(&self.path(name), SECRET)
    }
}

fn missing(broker: &Broker, topic: &str) -> Vec<i64> {
    let read = broker.run(&["consume", topic, "--format", "%o"]).good().stdout;
    let offsets: Vec<i64> = read.lines().map(|line| line.parse().unwrap()).collect();
    (0..30).filter(|offset| !offsets.contains(offset)).collect()
}
