//! The changelog of an application: a compacted topic with default segments, under its team's
//! limit. Its state fits that limit, but a few days of its replaced values do not.

use std::collections::BTreeMap;
use std::fs;

use super::fleet::Fleet;

const TOPIC: &str = "app.changelog";
const KEYS: usize = 200;
const PADDING_BYTES: usize = 1_000;
const LIMIT_BYTES: u64 = 1 << 20;

/// A log of this size takes the whole state once more without a stop.
const RESTING_BYTES_MAX: u64 = LIMIT_BYTES / 10 * 7;

pub struct Changelog {
    /// The name of the folder of its only partition.
    folder: String,
    /// The number of times that each key was written.
    rounds: u32,
}

impl Changelog {
    pub fn create(fleet: &Fleet) -> Self {
        fleet.run(&format!("cluster set space_limit.app.*={}KiB", LIMIT_BYTES >> 10)).good();
        let create = format!("topic create {TOPIC} --partitions 1 --config cleanup.policy=compact");
        let created = fleet.run(&format!("{create} --output json")).good().json();
        let folder = format!("{}-0", created["topic_id"].as_str().unwrap());
        let mut changelog = Self { folder, rounds: 0 };
        changelog.rewrite(fleet);
        changelog
    }

    /// Gives each key a new value.
    pub fn rewrite(&mut self, fleet: &Fleet) {
        self.rounds += 1;
        let lines: Vec<_> = self.state().iter().map(|(key, it)| format!("{key}:{it}")).collect();
        let produce = format!("produce {TOPIC} --key-separator : --compression none");
        fleet.run_with(&produce, lines.join("\n").as_bytes()).good();
    }

    fn state(&self) -> BTreeMap<String, String> {
        let value = format!("{} {}", self.rounds, "-".repeat(PADDING_BYTES));
        (0..KEYS).map(|key| (key.to_string(), value.clone())).collect()
    }

    /// Describes the replicas that compaction has not made room in, although nothing is appended.
    pub fn crowded_replicas(&self, fleet: &Fleet) -> Vec<String> {
        let mut crowded = Vec::new();
        for disk in fleet.machines().flat_map(|(_, machine)| machine.disks()) {
            let files = fs::read_dir(disk.path.join(&self.folder)).into_iter().flatten().flatten();
            let logs = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
            let bytes: u64 = logs.filter_map(|log| Some(log.metadata().ok()?.len())).sum();
            if bytes > RESTING_BYTES_MAX {
                crowded.push(format!("{TOPIC} has {bytes} bytes in {}", disk.path.display()));
            }
        }
        crowded
    }

    /// Describes how the state that a new instance would restore differs from the last round.
    pub fn difference(&self, fleet: &Fleet) -> Option<String> {
        let read = fleet.run(&format!("consume {TOPIC} --format %k:%v")).stdout;
        let records = read.lines().filter_map(|line| line.split_once(':'));
        let restored: BTreeMap<_, _> =
            records.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        (restored != self.state()).then(|| format!("{TOPIC} lacks values of round {}", self.rounds))
    }
}
