//! Metrics of compaction: of all runs, and of a bounded number of logs.

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;
use thalweg_protocol::{PartitionIndex, TopicName};

use super::histogram::Histogram;
use super::names;
use super::registry::Registry;

type Key = (TopicName, PartitionIndex);

#[derive(Debug)]
pub struct CompactionMetrics {
    registry: Registry,
    series_max: usize,
    runs: Counter,
    failures: Counter,
    seconds: Histogram,
    pub read_bytes: Counter,
    pub before_bytes: Counter,
    pub after_bytes: Counter,
    pub removed_records: Counter,
    /// At most `series_max`.
    logs: Mutex<HashMap<Key, LogGauges>>,
}

#[derive(Debug)]
struct LogGauges {
    dirty_ratio: Gauge,
    failed: Gauge,
}

impl CompactionMetrics {
    pub(super) fn new(registry: &Registry, series_max: u32) -> Self {
        let counter = |metric| registry.counter(metric, &[]);
        Self {
            registry: registry.clone(),
            series_max: usize::try_from(series_max).unwrap_or(usize::MAX),
            runs: counter(names::COMPACTION_RUNS),
            failures: counter(names::COMPACTION_FAILURES),
            seconds: registry.histogram(names::COMPACTION_SECONDS, &[]),
            read_bytes: counter(names::COMPACTION_READ_BYTES),
            before_bytes: counter(names::COMPACTION_BEFORE_BYTES),
            after_bytes: counter(names::COMPACTION_AFTER_BYTES),
            removed_records: counter(names::COMPACTION_REMOVED_RECORDS),
            logs: Mutex::default(),
        }
    }

    /// A run has succeeded.
    pub fn ran(&self, took: Duration) {
        self.runs.increment(1);
        self.seconds.record_time(took);
    }

    pub fn failed(&self) {
        self.failures.increment(1);
    }

    /// Sets the gauges of one log.
    pub fn show(&self, topic: &TopicName, partition: PartitionIndex, dirty_ppm: u32, failed: bool) {
        let mut logs = self.logs.locked();
        let key = (topic.clone(), partition);
        if !logs.contains_key(&key) && logs.len() >= self.series_max {
            return;
        }
        let gauges = logs.entry(key).or_insert_with(|| {
            let number = partition.to_string();
            let gauge = |metric| self.registry.gauge(metric, &[topic.as_str(), &number]);
            LogGauges {
                dirty_ratio: gauge(names::DIRTY_RATIO),
                failed: gauge(names::COMPACTION_FAILED),
            }
        });
        gauges.dirty_ratio.set(f64::from(dirty_ppm) / 1_000_000.0);
        gauges.failed.set(if failed { 1.0 } else { 0.0 });
    }

    /// Ends the series of all other logs, and frees their places for new logs.
    pub fn keep(&self, there: &HashSet<Key>) {
        let mut logs = self.logs.locked();
        for ((topic, partition), _) in logs.extract_if(|key, _| !there.contains(key)) {
            for metric in [names::DIRTY_RATIO, names::COMPACTION_FAILED] {
                self.registry.remove(metric, &[topic.as_str(), &partition.to_string()]);
            }
        }
    }
}
