//! The store of tiered topics as operators reach it: `thalweg remote`, `topic describe`, HTTP and
//! the console, also with stores that are wrong, damaged or down.

mod attach;
mod bad_stores;
mod damaged_blocks;
mod inspect;
mod refusals;
mod ways_back;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, until_blocking};

use super::command_line::json_output::check_fields;

const CREATE: &str = "topic create history --partitions 1 --config remote.storage.enable=true";

/// A folder for a store and for the data of brokers.
struct Site(TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        fs::create_dir(site.path("store")).unwrap();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// A cluster of one broker whose store is the folder.
    fn broker(&self, name: &str) -> Broker {
        self.broker_with(name, &[&format!("tiering.url=file://{}", self.path("store").display())])
    }

    fn broker_with(&self, name: &str, store: &[&str]) -> Broker {
        let quick = [
            "tiering.upload_delay_ms=0",
            "tiering.interval_ms=50ms",
            "groups.offsets_partitions=1",
        ];
        Broker::start_set(&self.path(name), &[&quick, store].concat(), &[])
    }

    /// The objects of the only tiered partition, the oldest first.
    fn objects(&self) -> Vec<PathBuf> {
        let folders = children(&self.path("store"));
        let topic = folders.iter().find(|it| !it.ends_with("catalog"));
        children(&topic.unwrap().join("0"))
    }
}

fn children(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    paths.sort();
    paths
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn json(broker: &Broker, line: &str) -> Value {
    run(broker, &format!("{line} --output json")).good().json()
}

fn produce(broker: &Broker, line: &str) {
    broker.run_with(&["produce", "history"], line.as_bytes()).good();
}

/// Gives the record an object of its own, and waits until the catalog lists that object.
fn store(broker: &Broker, line: &str) {
    produce(broker, line);
    until_blocking("the catalog lists all records", || {
        let partition = json(broker, "topic describe history")["partitions"][0].take();
        let is_known = partition["remote_bytes"].as_u64() > Some(0);
        (is_known && partition["saved_end"] == partition["log_end"]).then_some(()).ok_or(partition)
    });
}

/// Waits until `remote status` has this text.
fn await_status(broker: &Broker, text: &str) {
    until_blocking(&format!("the status has {text:?}"), || {
        let status = run(broker, "remote status").good().stdout;
        status.contains(text).then_some(()).ok_or(status)
    });
}

fn await_warning(broker: &Broker, code: &str) {
    until_blocking(&format!("the check has the warning {code}"), || {
        let warnings = json(broker, "cluster check")["warnings"].take();
        warnings
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it["code"] == code)
            .then_some(())
            .ok_or(warnings)
    });
}
