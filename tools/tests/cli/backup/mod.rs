//! `thalweg backup` against real broker processes: a restored broker returns the same records,
//! offsets and rules as the original, later runs copy only what is new, and bad input loses
//! nothing.

mod access;
mod buckets;
#[path = "../../../../broker/tests/support/copier.rs"]
#[allow(dead_code, reason = "other tests use the rest")]
mod copier;
mod disaster;
mod earlier;
mod format;
mod memory;
mod mirrors;
mod moves;
mod pipelines;
mod queues;
mod refusals;
mod resuming;
mod round_trip;
pub mod store;
pub mod tiered;

use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, run, thalweg};

/// A broker, and a folder in which commands run. The backup is in `backup`.
struct Site {
    broker: Broker,
    folder: TempDir,
}

impl Site {
    fn start() -> Self {
        Self::start_set(&[])
    }

    fn start_set(settings: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { broker: Broker::start_set(&folder.path().join("data"), settings, &[]), folder }
    }

    /// A broker with the topic `events`, whose records `one` and `two` are in a backup.
    fn backed_up() -> Self {
        let site = Self::start();
        site.run("topic create events").good();
        site.produce("events", "one\ntwo\n");
        site.run("backup create backup").good();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs a line of words.
    fn run(&self, line: &str) -> Ran {
        let words: Vec<&str> = line.split_whitespace().collect();
        run(self.broker.command(&words).current_dir(self.folder.path()), b"")
    }

    fn produce(&self, arguments: &str, lines: &str) {
        let words: Vec<&str> = ["produce"].into_iter().chain(arguments.split(' ')).collect();
        self.broker.run_with(&words, lines.as_bytes()).good();
    }

    /// Restores the backup into a new folder, and starts its broker.
    fn restored(&self, name: &str) -> Broker {
        restore(&self.path("backup"), &self.path(name)).good();
        Broker::start(&self.path(name))
    }

    fn manifest(&self) -> Value {
        serde_json::from_slice(&std::fs::read(self.path("backup/manifest.json")).unwrap()).unwrap()
    }

    /// The segments of the backup, by run.
    fn segments(&self) -> Vec<PathBuf> {
        let mut files = files(&self.path("backup"));
        files.retain(|path| path.extension().is_some_and(|it| it == "log"));
        files
    }
}

fn restore(backup: &Path, data: &Path) -> Ran {
    run(thalweg().args(["backup", "restore"]).arg(backup).arg("--data-dir").arg(data), b"")
}

/// All files below a folder, sorted.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> =
        entries.flat_map(|it| if it.is_dir() { files(&it) } else { vec![it] }).collect();
    all.sort();
    all
}

/// Each record of a topic with partition, offset, time, key, value and headers, sorted.
fn records(broker: &Broker, topic: &str) -> Vec<String> {
    let read = broker.run(&["consume", topic, "--format", "json"]).good().stdout;
    let mut records: Vec<String> = read.lines().map(str::to_owned).collect();
    records.sort();
    records
}

fn values(broker: &Broker, topic: &str) -> String {
    broker.run(&["consume", topic]).good().stdout
}

fn describe(broker: &Broker, topic: &str) -> Value {
    broker.run(&["topic", "describe", topic, "--output", "json"]).good().json()
}
