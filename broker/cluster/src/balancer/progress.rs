//! Measures the moves under way: the bytes that they have left, their rates, and why they wait.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::TopicPartition;
use thalweg_runtime::Monotonic;

use super::measurements::Measurements;
use super::oversight::stalled_target;
use super::report::{BalanceReport, MoveProgress};
use crate::controller::{MoveWait, check_finish};
use crate::metadata::image::{Image, Partition, Topic};
use crate::usage::DiskUsage;

/// The time after which a move whose targets get no bytes counts as waiting.
const IDLE_MAX: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(super) struct ProgressSamples {
    /// All moves; `None` until a target has reported.
    samples: BTreeMap<TopicPartition, Option<Sample>>,
}

/// The state of a move according to the last report of one of its targets.
#[derive(Clone, Copy, Debug)]
struct Sample {
    at: Monotonic,
    bytes_left: u64,
    bytes_per_second: u64,
    /// The bytes that the targets have, and the time at which they last changed.
    bytes_copied: u64,
    copied_at: Monotonic,
}

impl ProgressSamples {
    /// Replaces the set of moves.
    pub(super) fn follow(&mut self, moves: impl Iterator<Item = TopicPartition>) {
        self.samples = moves
            .map(|topic_partition| {
                (topic_partition, self.samples.get(&topic_partition).copied().flatten())
            })
            .collect();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.samples.is_empty()
    }

    /// Fills in the parts of the report that describe moves.
    pub(super) fn describe(
        &mut self,
        image: &Image,
        measurements: &Measurements,
        report: &mut BalanceReport,
    ) {
        let mut moves = Vec::new();
        let mut counts = BTreeMap::<_, u32>::new();
        for (topic_partition, sample) in &mut self.samples {
            let found = image.topic(topic_partition.topic).zip(image.partition(*topic_partition));
            let Some((topic, partition)) = found else { continue };
            let Some(reason) = partition.moving.as_ref().map(|it| it.reason) else { continue };
            let copying = || partition.adding().filter(|broker| !partition.isr.contains(broker));
            let missing =
                copying().map(|broker| measurements.missing(*topic_partition, partition, broker));
            let bytes_left = missing.fold(0, u64::saturating_add);
            let size = measurements.size(*topic_partition, partition).unwrap_or(0);
            let reports = copying().filter_map(|broker| measurements.of(broker));
            if let Some(reported_at) = reports.map(|it| it.received_at).max() {
                let copied = copying().map(|broker| measurements.stored(*topic_partition, broker));
                let next =
                    Sample::new(reported_at, bytes_left, copied.fold(0, u64::saturating_add));
                *sample = Some(sample.map_or(next, |last| last.followed_by(next)));
            }
            let is_idle =
                sample.is_some_and(|sample| sample.at.since(sample.copied_at) >= IDLE_MAX);
            let waits_for = lacks_room(measurements, *topic_partition, partition)
                .or_else(|| waits_for(image, topic, partition, is_idle));
            let rate = sample.filter(|_| waits_for.is_none()).map(|it| it.bytes_per_second);
            *counts.entry(reason).or_default() += 1;
            moves.push(MoveProgress {
                partition: *topic_partition,
                reason,
                bytes_total: partition.adding().map(|_| size).fold(0, u64::saturating_add),
                bytes_left,
                bytes_per_second: rate.unwrap_or(0),
                waits_for,
            });
        }
        report.moving = counts.into_iter().collect();
        report.waiting = moves.iter().map(|progress| u32::from(progress.waits_for.is_some())).sum();
        report.bytes_left = moves.iter().map(|it| it.bytes_left).fold(0, u64::saturating_add);
        moves.truncate(BalanceReport::MOVES_MAX);
        report.moves = moves;
    }
}

impl Sample {
    const fn new(at: Monotonic, bytes_left: u64, bytes_copied: u64) -> Self {
        Self { at, bytes_left, bytes_per_second: 0, bytes_copied, copied_at: at }
    }

    /// Smooths the rate, because leader and target report at different times.
    fn followed_by(self, next: Self) -> Self {
        let millis = u64::try_from(next.at.since(self.at).as_millis()).unwrap_or(u64::MAX);
        // Several targets may report shortly after each other.
        if millis < 1_000 {
            return self;
        }
        let rate = self.bytes_left.saturating_sub(next.bytes_left).saturating_mul(1_000) / millis;
        let former = if self.bytes_per_second == 0 { rate } else { self.bytes_per_second };
        let copied_at =
            if next.bytes_copied == self.bytes_copied { self.copied_at } else { next.at };
        Self { bytes_per_second: former.midpoint(rate), copied_at, ..next }
    }
}

/// Names a broker that pauses its copy for an operator's move, or is about to.
fn lacks_room(
    measurements: &Measurements,
    topic_partition: TopicPartition,
    partition: &Partition,
) -> Option<String> {
    let pauses = |broker| {
        let listed = measurements.located(partition.replica(broker)?).directory;
        let disk = measurements.of(broker)?.disks.iter().find(|disk| disk.directory == listed)?;
        let missing = measurements.missing(topic_partition, partition, broker);
        (missing > disk.room_below(DiskUsage::PAUSE_PERCENT)).then_some(broker)
    };
    let broker = partition.adding().filter(|it| partition.is_ordered_copy(*it)).find_map(pauses)?;
    Some(format!(
        "broker {broker} lacks the room for the rest of the copy: free space there, or cancel the move"
    ))
}

fn waits_for(image: &Image, topic: &Topic, partition: &Partition, is_idle: bool) -> Option<String> {
    if let Some(target) = stalled_target(image, partition).and_then(|broker| image.broker(broker)) {
        let state = match (target.fenced, target.stopping) {
            (true, _) => "is down",
            (false, true) => "is stopping",
            (false, false) => "is in quarantine, or its disk is full, slow or offline",
        };
        return Some(format!("broker {} {state}", target.id));
    }
    match check_finish(image, topic, partition) {
        Err(MoveWait::Copying { broker }) if is_idle => Some(format!(
            "broker {broker} has copied nothing for a minute: check its log and the throttle"
        )),
        Ok(()) | Err(MoveWait::Copying { .. }) => None,
        Err(wait) => Some(wait.to_string()),
    }
}
