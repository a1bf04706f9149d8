//! `thalweg migrate` from one broker process into another, through Kafka's protocol: the cut-over,
//! a following copier, bad input, sources that contradict their mirrors, rights, tiered mirrors and
//! schemas.

mod acceptance;
mod access;
mod accounting;
mod cut_over;
mod following;
mod late_changes;
mod neighbours;
mod queues;
mod refusals;
mod rescue;
mod rescued_schemas;
mod restarts;
mod way_back;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, until_blocking};
use thalweg_launcher::process::Process;

use super::command_line::json_output::check_fields;

const ONE_SHARD: &str = "groups.offsets_partitions=1";

struct Pair {
    source: Broker,
    target: Broker,
    folder: TempDir,
}

impl Pair {
    fn start() -> Self {
        Self::start_set(&[])
    }

    /// With these settings for the target.
    fn start_set(settings: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let source = Broker::start_set(&folder.path().join("source"), &[ONE_SHARD], &[]);
        let settings = [&[ONE_SHARD], settings].concat();
        let target = Broker::start_set(&folder.path().join("target"), &settings, &[]);
        Self { source, target, folder }
    }

    /// Runs `thalweg migrate` with these words and the source's address.
    fn migrate(&self, words: &str) -> Ran {
        run(&self.target, &format!("migrate {words} --from {} --timeout 1m", self.source.address))
    }

    fn follow(&self, words: &str) -> Copier {
        let line = format!("migrate {words} --from {} --timeout 1m", self.source.address);
        let mut command = self.target.command(&line.split_whitespace().collect::<Vec<_>>());
        Copier::start(&mut command, self.folder.path())
    }

    /// Waits until `status` shows this state, and returns the topic's entry.
    fn await_state(&self, topic: &str, state: &str) -> Value {
        until_blocking(&format!("{topic} is {state}"), || {
            let status = json(&self.target, "migrate status");
            let found = status["topics"].as_array().unwrap().iter().find(|it| it["topic"] == topic);
            found.filter(|it| it["state"] == state).cloned().ok_or(status.to_string())
        })
    }

    /// Waits until a reader gets the same from both clusters.
    fn await_records(&self, topic: &str) {
        let theirs = records(&self.source, topic);
        until_blocking(&format!("the mirror of {topic} has caught up"), || {
            run(&self.target, &format!("topic describe {topic}")).code == 0
                && records(&self.target, topic) == theirs
        });
    }
}

/// A copier in the background, which is killed on drop.
struct Copier {
    process: Process,
    log: PathBuf,
}

impl Copier {
    fn start(command: &mut Command, folder: &Path) -> Self {
        let log = folder.join("copier.log");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&log).unwrap());
        Self { process: Process::spawn(command).unwrap(), log }
    }

    /// Waits until the copier has printed this text, and returns the rest of that line.
    fn await_note(&self, text: &str) -> String {
        until_blocking(&format!("the copier prints {text:?}"), || {
            let log = fs::read_to_string(&self.log).unwrap();
            let rest = log.split_once(text).and_then(|(_, rest)| rest.split_once('\n'));
            rest.map(|(rest, _)| rest.to_owned()).ok_or_else(|| log.clone())
        })
    }
}

/// The source has the topic `orders` with three records.
fn with_orders() -> Pair {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1").good();
    produce(&pair.source, "orders", "0\n1\n2\n").good();
    pair
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn json(broker: &Broker, line: &str) -> Value {
    run(broker, &format!("{line} --output json")).good().json()
}

fn produce(broker: &Broker, words: &str, lines: &str) -> Ran {
    let line = format!("produce {words}");
    broker.run_with(&line.split_whitespace().collect::<Vec<_>>(), lines.as_bytes())
}

/// The committed records of a topic with their partitions, offsets and times, sorted.
fn records(broker: &Broker, topic: &str) -> Vec<String> {
    let read = run(broker, &format!("consume {topic} --format json")).good();
    let mut records: Vec<_> = read.stdout.lines().map(str::to_owned).collect();
    records.sort();
    records
}

/// The offset of a group in its first partition.
fn committed(broker: &Broker, group: &str) -> Option<i64> {
    let ran = run(broker, &format!("group describe {group} --output json"));
    (ran.code == 0).then(|| ran.json()["partitions"][0]["committed"].as_i64()).flatten()
}

fn reset(broker: &Broker, group: &str, topic: &str, offset: i64) {
    run(broker, &format!("group reset {group} --topic {topic} --to-offset {offset} --execute"))
        .good();
}

fn setting(broker: &Broker, topic: &str, key: &str) -> String {
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let client = thalweg_client::Client::builder().bootstrap(&broker.address).build().unwrap();
    let described = runtime.block_on(client.admin().describe_topic_metadata(topic)).unwrap();
    described.configs.into_iter().find(|it| it.key == key).unwrap().value
}
