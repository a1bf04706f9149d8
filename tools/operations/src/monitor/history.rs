//! Keeps the counters of the last samples, to compute rates.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use thalweg_client::admin::DescribedGroup;
use thalweg_client::{DescribedTopic, PartitionIndex, TopicId};

use super::sample::Sample;
use crate::rate::Rate;

/// Maximum number of samples that are kept, even with a very short interval.
const SNAPSHOTS_MAX: usize = 16;

/// Identifies a partition. A topic that was deleted and created again has another id.
type PartitionKey = (TopicId, PartitionIndex);

#[derive(Debug, Default)]
struct CounterSnapshot {
    at: Duration,
    logs: BTreeMap<PartitionKey, LogCounters>,
    /// By group and partition, if the lag is known.
    positions: BTreeMap<String, BTreeMap<PartitionKey, Position>>,
}

impl CounterSnapshot {
    fn position(&self, group: &DescribedGroup, key: PartitionKey) -> Option<Position> {
        self.positions.get(&group.group)?.get(&key).copied()
    }
}

#[derive(Clone, Copy, Debug)]
struct LogCounters {
    high_watermark: i64,
    bytes: i64,
}

/// The position of a group in a partition.
#[derive(Clone, Copy, Debug)]
struct Position {
    high_watermark: i64,
    lag_records: i64,
    committed: i64,
    commit_time_ms: i64,
    /// The rate between the last two commits, if the window is too short to contain both, and the
    /// time until which it holds.
    pace: Option<(Rate, Duration)>,
}

/// The samples within the window, oldest first.
#[derive(Debug)]
pub(super) struct SampleHistory {
    /// The period over which rates are computed.
    window: Duration,
    snapshots: VecDeque<CounterSnapshot>,
}

impl SampleHistory {
    pub(super) const fn new(window: Duration) -> Self {
        Self { window, snapshots: VecDeque::new() }
    }

    /// Adds a sample and drops those older than the window.
    pub(super) fn add(&mut self, sample: &Sample) {
        let mut snapshot = CounterSnapshot { at: sample.at, ..CounterSnapshot::default() };
        for topic in &sample.topics {
            for log in topic.partitions.iter().filter(|it| it.error.is_none()) {
                let counters =
                    LogCounters { high_watermark: log.high_watermark.get(), bytes: log.log_bytes };
                snapshot.logs.insert((topic.id, log.partition), counters);
            }
        }
        for group in sample.groups.iter().flatten() {
            snapshot.positions.insert(group.group.clone(), self.positions(group, sample));
        }
        self.snapshots.push_back(snapshot);
        // Keep the oldest sample until the next one is old enough to cover the window.
        let is_old = |next: &CounterSnapshot| sample.at.saturating_sub(next.at) >= self.window;
        while self.snapshots.len() > SNAPSHOTS_MAX || self.snapshots.get(1).is_some_and(is_old) {
            self.snapshots.pop_front();
        }
    }

    fn positions(
        &self,
        group: &DescribedGroup,
        sample: &Sample,
    ) -> BTreeMap<PartitionKey, Position> {
        // The lag of a queue falls with each job, so it needs no commits.
        let is_queue = sample.queues.get(&group.group).is_some();
        let progress = sample.queues.progress(&group.group).filter(|_| !is_queue);
        let slow_gaps = self.window..progress.map_or(Duration::ZERO, |it| it.delay_limit);
        let mut positions = BTreeMap::new();
        for topic in &group.offsets {
            for offset in topic.partitions.iter().filter(|it| it.lag_records >= 0) {
                let key = (topic.topic, offset.partition);
                let mut position = Position {
                    high_watermark: offset.high_watermark.get(),
                    lag_records: offset.lag_records,
                    committed: offset.committed.get(),
                    commit_time_ms: offset.commit_time.get(),
                    pace: None,
                };
                if let Some(before) = self.snapshots.back().and_then(|it| it.position(group, key)) {
                    let gap = Duration::from_millis(
                        position.commit_time_ms.abs_diff(before.commit_time_ms),
                    );
                    let rate = Rate::of((position.committed - before.committed).max(0), gap);
                    position.pace = if gap.is_zero() {
                        before.pace.filter(|(_, until)| sample.at <= *until)
                    } else {
                        slow_gaps.contains(&gap).then_some((rate, sample.at + gap + self.window))
                    };
                }
                positions.insert(key, position);
            }
        }
        positions
    }

    /// Drops the recent samples after an outage: a rate across it would not describe the present.
    pub(super) fn clear(&mut self) {
        self.snapshots.clear();
    }

    /// Records and bytes per second into a partition; `None` before the second sample.
    pub(super) fn log(&self, topic: &DescribedTopic, partition: PartitionIndex) -> Option<Growth> {
        let key = (topic.id, partition);
        let Ends { before, now, time } = self.ends(|snapshot| snapshot.logs.get(&key).copied())?;
        Some(Growth {
            records: Rate::of(now.high_watermark - before.high_watermark, time),
            // Retention may have deleted bytes in the meantime. Then the rate is too low, but never
            // negative.
            bytes: Rate::of((now.bytes - before.bytes).max(0), time),
        })
    }

    /// The rates of a group in a partition; `None` before the second sample.
    pub(super) fn progress(
        &self,
        group: &DescribedGroup,
        topic: TopicId,
        partition: PartitionIndex,
    ) -> Option<PartitionRates> {
        let Ends { before, now, time } =
            self.ends(|snapshot| snapshot.position(group, (topic, partition)))?;
        let written = now.high_watermark - before.high_watermark;
        let growth = now.lag_records - before.lag_records;
        Some(PartitionRates {
            written: Rate::of(written.max(0), time),
            // A reset to earlier offsets is no reading.
            read: now.pace.map_or(Rate::of((written - growth).max(0), time), |(rate, _)| rate),
            lag: Rate::of(growth, time),
        })
    }

    /// `None` unless two samples have the counter, the newest among them.
    fn ends<T>(&self, value: impl Fn(&CounterSnapshot) -> Option<T>) -> Option<Ends<T>> {
        let newest = self.snapshots.back()?;
        let now = value(newest)?;
        let (at, before) =
            self.snapshots.iter().find_map(|snapshot| Some((snapshot.at, value(snapshot)?)))?;
        (at < newest.at).then(|| Ends { before, now, time: newest.at.saturating_sub(at) })
    }
}

/// The first and the newest value of a counter within the window, and the time between them.
struct Ends<T> {
    before: T,
    now: T,
    time: Duration,
}

/// Records and bytes per second into a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Growth {
    pub(super) records: Rate,
    pub(super) bytes: Rate,
}

/// Records per second that a partition gains, that a group reads there, and by which its lag grows.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartitionRates {
    pub(super) written: Rate,
    pub(super) read: Rate,
    pub(super) lag: Rate,
}
