//! Metrics of topics and partitions; both have a maximum number.
//!
//! Series end with the last local replica of the topic or partition, and start at 0 if it is
//! created again.

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, PartitionIndex, TopicName};

use super::names::{self, Metric};
use super::registry::{Registry, amount};

/// Stands for all topics beyond the maximum. It is not a valid topic name.
const OTHER: &str = "(other)";

const OF_TOPIC: [&Metric; 11] = [
    names::PRODUCED_BYTES,
    names::PRODUCED_RECORDS,
    names::PRODUCED_BATCHES,
    names::ACKNOWLEDGED_BATCHES,
    names::DUPLICATE_BATCHES,
    names::ABORTED_ORPHANS,
    names::DISPLACED_PRODUCERS,
    names::FETCHED_BYTES,
    names::FETCHED_RECORDS,
    names::COLD_FETCHED_BYTES,
    names::FOLLOWER_FETCHED_BYTES,
];

const OF_PARTITION: [&Metric; 5] =
    [names::LOG_START, names::LAST_STABLE, names::HIGH_WATERMARK, names::LOG_END, names::LOG_BYTES];

#[derive(Debug)]
pub struct TopicMetrics {
    /// Of batches as stored, so compressed.
    pub produced_bytes: Counter,
    pub produced_records: Counter,
    pub produced_batches: Counter,
    /// Batches acknowledged with the `acks` that the producer requested.
    pub acknowledged_batches: Counter,
    /// Repeated batches, which are not stored again.
    pub duplicate_batches: Counter,
    /// Open transactions that were aborted because no coordinator knew them.
    pub aborted_orphans: Counter,
    /// Producers that have expired early because of the limit of their partition.
    pub displaced_producers: Counter,
    pub fetched_bytes: Counter,
    pub fetched_records: Counter,
    /// The part of `fetched_bytes` that was read from disk.
    pub cold_fetched_bytes: Counter,
    /// The part of `fetched_bytes` that this broker sent as a follower.
    pub follower_fetched_bytes: Counter,
}

impl TopicMetrics {
    fn new(registry: &Registry, topic: &str) -> Self {
        let counter = |metric| registry.counter(metric, &[topic]);
        Self {
            produced_bytes: counter(names::PRODUCED_BYTES),
            produced_records: counter(names::PRODUCED_RECORDS),
            produced_batches: counter(names::PRODUCED_BATCHES),
            acknowledged_batches: counter(names::ACKNOWLEDGED_BATCHES),
            duplicate_batches: counter(names::DUPLICATE_BATCHES),
            aborted_orphans: counter(names::ABORTED_ORPHANS),
            displaced_producers: counter(names::DISPLACED_PRODUCERS),
            fetched_bytes: counter(names::FETCHED_BYTES),
            fetched_records: counter(names::FETCHED_RECORDS),
            cold_fetched_bytes: counter(names::COLD_FETCHED_BYTES),
            follower_fetched_bytes: counter(names::FOLLOWER_FETCHED_BYTES),
        }
    }

    /// A batch was appended.
    pub fn produced(&self, bytes: u64, records: u64) {
        self.produced_batches.increment(1);
        self.produced_bytes.increment(bytes);
        self.produced_records.increment(records);
    }
}

/// Keeps the series of a topic. Each local replica has one.
#[derive(Debug)]
pub struct TopicSeries {
    figures: Arc<TopicMetrics>,
    /// `None` for the shared series `(other)`, which never end.
    own: Option<(Topics, TopicName)>,
}

impl TopicSeries {
    /// The metrics alone, which do not keep the series.
    pub const fn figures(&self) -> &Arc<TopicMetrics> {
        &self.figures
    }
}

impl Deref for TopicSeries {
    type Target = TopicMetrics;

    fn deref(&self) -> &TopicMetrics {
        &self.figures
    }
}

impl Drop for TopicSeries {
    fn drop(&mut self) {
        if let Some((topics, name)) = &self.own {
            topics.release(name);
        }
    }
}

/// The series of all topics. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct Topics {
    registry: Registry,
    series_max: usize,
    /// A panic can only leave a count too high, which keeps a series.
    current: Arc<Mutex<CurrentTopics>>,
}

#[derive(Debug, Default)]
struct CurrentTopics {
    /// At most `series_max`, each with its number of [`TopicSeries`].
    topics: HashMap<TopicName, (Arc<TopicMetrics>, usize)>,
    /// Created with the first topic beyond the maximum.
    other: Option<Arc<TopicMetrics>>,
}

impl Topics {
    pub(super) fn new(registry: Registry, series_max: u32) -> Self {
        let series_max = usize::try_from(series_max).unwrap_or(usize::MAX);
        Self { registry, series_max, current: Arc::default() }
    }

    pub(super) fn get(&self, name: &TopicName) -> TopicSeries {
        let mut current = self.current.locked();
        if !current.topics.contains_key(name) && current.topics.len() >= self.series_max {
            let other = || Arc::new(TopicMetrics::new(&self.registry, OTHER));
            let figures = Arc::clone(current.other.get_or_insert_with(other));
            return TopicSeries { figures, own: None };
        }
        let new = || (Arc::new(TopicMetrics::new(&self.registry, name.as_str())), 0);
        let (figures, replicas) = current.topics.entry(name.clone()).or_insert_with(new);
        *replicas += 1;
        TopicSeries { figures: Arc::clone(figures), own: Some((self.clone(), name.clone())) }
    }

    fn release(&self, name: &TopicName) {
        let mut current = self.current.locked();
        let Some((_, replicas)) = current.topics.get_mut(name) else { return };
        *replicas -= 1;
        if *replicas == 0 {
            current.topics.remove(name);
            // Before the lock is released, so that these are not the new series of a topic that is
            // created again.
            for metric in OF_TOPIC {
                self.registry.remove(metric, &[name.as_str()]);
            }
        }
    }
}

/// The series of all partitions. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct Partitions {
    registry: Registry,
    series_max: usize,
    /// At most `series_max`, each with its number of [`PartitionMetrics`]: a deleted partition may
    /// still be read when one with the same name is created.
    current: Arc<Mutex<HashMap<(TopicName, PartitionIndex), usize>>>,
    without_series: Gauge,
}

impl Partitions {
    pub(super) fn new(registry: Registry, series_max: u32) -> Self {
        let series_max = usize::try_from(series_max).unwrap_or(usize::MAX);
        let without_series = registry.gauge(names::PARTITIONS_WITHOUT_SERIES, &[]);
        Self { registry, series_max, current: Arc::default(), without_series }
    }

    pub(super) fn get(&self, topic: &TopicName, partition: PartitionIndex) -> PartitionMetrics {
        let mut current = self.current.locked();
        let key = (topic.clone(), partition);
        if !current.contains_key(&key) && current.len() >= self.series_max {
            self.without_series.increment(1);
            return PartitionMetrics { gauges: None, partitions: self.clone(), key };
        }
        *current.entry(key.clone()).or_default() += 1;
        let labels = [topic.as_str(), &partition.to_string()];
        let gauges = Some(OF_PARTITION.map(|metric| self.registry.gauge(metric, &labels)));
        PartitionMetrics { gauges, partitions: self.clone(), key }
    }

    fn release(&self, key: &(TopicName, PartitionIndex)) {
        let mut current = self.current.locked();
        let Some(replicas) = current.get_mut(key) else { return };
        *replicas -= 1;
        if *replicas == 0 {
            current.remove(key);
            let labels = [key.0.as_str(), &key.1.to_string()];
            for metric in OF_PARTITION {
                self.registry.remove(metric, &labels);
            }
        }
    }
}

/// The series of one partition; they end when it is dropped.
#[derive(Debug)]
pub struct PartitionMetrics {
    /// Those of [`OF_PARTITION`]; `None` beyond the maximum.
    gauges: Option<[Gauge; OF_PARTITION.len()]>,
    partitions: Partitions,
    key: (TopicName, PartitionIndex),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionFigures {
    pub log_start: Offset,
    pub last_stable_offset: Offset,
    pub high_watermark: Offset,
    pub log_end: Offset,
    pub log_bytes: u64,
}

impl PartitionMetrics {
    pub fn show(&self, figures: &PartitionFigures) {
        let Some([log_start, last_stable, high_watermark, log_end, log_bytes]) = &self.gauges
        else {
            return;
        };
        let offset = |offset: Offset| amount(u64::try_from(offset.get()).unwrap_or_default());
        log_start.set(offset(figures.log_start));
        last_stable.set(offset(figures.last_stable_offset));
        high_watermark.set(offset(figures.high_watermark));
        log_end.set(offset(figures.log_end));
        log_bytes.set(amount(figures.log_bytes));
    }
}

impl Drop for PartitionMetrics {
    fn drop(&mut self) {
        if self.gauges.is_some() {
            self.partitions.release(&self.key);
        } else {
            self.partitions.without_series.decrement(1);
        }
    }
}
