//! Asks all shards for the starts of their queues, whenever retention or compaction wants to know.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metrics::Gauge;
use thalweg_cluster::SAFE_DEFAULTS_SINCE;
use thalweg_partition::{HoldsByTopic, QueueHolds};
use thalweg_runtime::metrics::{Labelled, amount};
use thalweg_runtime::run_blocking;

use super::report::HoldReport;
use super::rules::holds_of;
use crate::coordinator::calls::Calls;
use crate::coordinator::error::CoordinatorError;
use crate::coordinator::messages::{ShardCall, ShardReply};

/// Lookups fail for a moment whenever a shard gets another leader. Only a longer time is a fault.
const WARN_AFTER: Duration = Duration::from_mins(5);

/// The most queues with a series of one metric.
const SERIES_MAX: usize = 500;

/// Runs as long as the broker.
pub(in crate::coordinator) async fn look_up_when_wanted(calls: Calls, holds: Arc<QueueHolds>) {
    let options = calls.router.options();
    let metrics = &options.metrics.queues;
    let mut held_bytes = QueueSeries::new(&metrics.held_bytes);
    let mut hold_ends = QueueSeries::new(&metrics.hold_ends);
    let mut failing_since = None;
    loop {
        holds.wanted().await;
        let began = options.clock.now();
        let found = look_up(&calls).await.map(Arc::new);
        holds.publish(began, found.as_ref().ok().cloned());
        match found {
            Ok(found) => {
                failing_since = None;
                let report = HoldReport::of(&found, &options.table, &calls.router.image());
                let sizes = report.largest().into_iter();
                held_bytes.show(sizes.map(|(queue, held)| (queue, amount(held.bytes))));
                let ends = report.ending.iter();
                hold_ends.show(ends.map(|(queue, it)| (queue.as_str(), it.ends_in.as_secs_f64())));
            }
            Err(error) if began.since(*failing_since.get_or_insert(began)) >= WARN_AFTER => {
                failing_since = Some(began);
                tracing::warn!(%error, "compaction and the default retention wait, because the unfinished jobs of queues are not known; see `thalweg cluster check`");
            }
            Err(error) => tracing::debug!(%error, "the unfinished jobs of queues are not known"),
        }
    }
}

async fn look_up(calls: &Calls) -> Result<HoldsByTopic, CoordinatorError> {
    let image = calls.router.image();
    // A coordinator of an earlier release cannot answer, and an upgrade must not fill the disks.
    if image.metadata_version() < SAFE_DEFAULTS_SINCE && image.brokers().len() > 1 {
        return Ok(HoldsByTopic::new());
    }
    let call = |shards| ShardCall::ListQueueStarts { shards };
    let mut queues = Vec::new();
    for reply in calls.call_all_shards(call, QueueHolds::LOOKUP_MAX).await? {
        let ShardReply::QueueStarts(of_leader) = reply else {
            return Err(CoordinatorError::OtherAnswer);
        };
        queues.extend(of_leader);
    }
    // A queue gets its settings before it exists, so the image must not be older than the starts.
    let image = calls.router.image();
    Ok(run_blocking(move || holds_of(&queues, &image)).await)
}

/// The series of a gauge that only some queues have.
struct QueueSeries<'a> {
    gauge: &'a Labelled<Gauge>,
    shown: BTreeSet<String>,
}

impl<'a> QueueSeries<'a> {
    const fn new(gauge: &'a Labelled<Gauge>) -> Self {
        Self { gauge, shown: BTreeSet::new() }
    }

    /// Ends the series of all other queues.
    fn show<'b>(&mut self, values: impl Iterator<Item = (&'b str, f64)>) {
        let earlier = std::mem::take(&mut self.shown);
        for (queue, value) in values.take(SERIES_MAX) {
            self.gauge.get(&[queue]).set(value);
            self.shown.insert(queue.to_owned());
        }
        for queue in earlier.difference(&self.shown) {
            self.gauge.remove(&[queue]);
        }
    }
}
