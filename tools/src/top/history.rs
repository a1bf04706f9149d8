//! Keeps the counters of the last seconds, to compute rates.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use thalweg_client::{DescribedGroup, DescribedTopic, PartitionIndex, TopicId};

use super::rate::Rate;
use super::sample::Sample;

/// The period over which rates are computed: long enough to be steady, short enough to follow changes.
const WINDOW: Duration = Duration::from_secs(5);

/// Maximum number of samples that are kept, even with a very short interval.
const SNAPSHOTS_MAX: usize = 16;

/// Identifies a partition. A topic that was deleted and created again has another id.
type PartitionKey = (TopicId, PartitionIndex);

#[derive(Debug, Default)]
struct CounterSnapshot {
    at: Duration,
    /// The high watermark and the size in bytes.
    logs: BTreeMap<PartitionKey, (i64, i64)>,
    /// The lag by group and partition, if it is known.
    lags: BTreeMap<String, BTreeMap<PartitionKey, i64>>,
}

/// The samples within the window, oldest first.
#[derive(Debug, Default)]
pub(super) struct History {
    snapshots: VecDeque<CounterSnapshot>,
}

impl History {
    /// Adds a sample and drops those older than the window.
    pub(super) fn add(&mut self, sample: &Sample) {
        let mut snapshot = CounterSnapshot { at: sample.at, ..CounterSnapshot::default() };
        for topic in &sample.topics {
            for it in topic.partitions.iter().filter(|it| it.error.is_none()) {
                let counters = (it.high_watermark.get(), it.log_bytes);
                snapshot.logs.insert((topic.id, it.partition), counters);
            }
        }
        for group in sample.groups.iter().flatten() {
            let offsets = group.offsets.iter().flat_map(|topic| {
                let known = topic.partitions.iter().filter(|it| it.lag_records >= 0);
                known.map(|it| ((topic.topic, it.partition), it.lag_records))
            });
            snapshot.lags.insert(group.group.clone(), offsets.collect());
        }
        self.snapshots.push_back(snapshot);
        // Keep the oldest sample until the next one is old enough to cover the window.
        let is_old = |next: &CounterSnapshot| sample.at.saturating_sub(next.at) >= WINDOW;
        while self.snapshots.len() > SNAPSHOTS_MAX || self.snapshots.get(1).is_some_and(is_old) {
            self.snapshots.pop_front();
        }
    }

    /// Drops all samples after an outage: a rate across it would not describe the present.
    pub(super) fn clear(&mut self) {
        self.snapshots.clear();
    }

    /// Records and bytes per second into a partition; `None` before the second sample.
    pub(super) fn log(&self, topic: &DescribedTopic, partition: PartitionIndex) -> Option<Growth> {
        let key = (topic.id, partition);
        let (time, before, now) = self.ends(|snapshot| snapshot.logs.get(&key).copied())?;
        Some(Growth {
            records: Rate::of(now.0 - before.0, time),
            // Retention may have deleted bytes in the meantime. Then the rate is too low, but never negative.
            bytes: Rate::of((now.1 - before.1).max(0), time),
        })
    }

    /// Growth of a group's lag in a partition, in records per second.
    pub(super) fn lag(
        &self,
        group: &DescribedGroup,
        topic: TopicId,
        partition: PartitionIndex,
    ) -> Option<Rate> {
        let lag = |snapshot: &CounterSnapshot| {
            snapshot.lags.get(&group.group)?.get(&(topic, partition)).copied()
        };
        let (time, before, now) = self.ends(lag)?;
        Some(Rate::of(now - before, time))
    }

    /// The first and the newest value of a counter within the window, and the time between them.
    fn ends<T>(&self, value: impl Fn(&CounterSnapshot) -> Option<T>) -> Option<(Duration, T, T)> {
        let newest = self.snapshots.back()?;
        let now = value(newest)?;
        let (at, before) = self.snapshots.iter().find_map(|it| Some((it.at, value(it)?)))?;
        (at < newest.at).then(|| (newest.at.saturating_sub(at), before, now))
    }
}

/// Records and bytes per second into a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Growth {
    pub(super) records: Rate,
    pub(super) bytes: Rate,
}
