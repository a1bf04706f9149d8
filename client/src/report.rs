//! Reports the figures of producers, consumers and workers through the `metrics` crate.
//!
//! Reads their handles once a second, so the path of a record costs nothing more. Reports only
//! changes, so the figures of several handles with the same labels add up.

use std::collections::HashMap;
use std::time::Duration;

use metrics::{Label, counter, gauge};

use crate::consumer::ConsumerMetrics;
use crate::producer::ProducerMetrics;
use crate::queue::WorkerMetrics;

const INTERVAL: Duration = Duration::from_secs(1);

/// The value of each series, by name and labels. The name of a counter ends with `_total`.
type Reading = HashMap<(&'static str, Vec<Label>), u64>;

impl ProducerMetrics {
    /// Reports the figures as `thalweg_producer_*`, with the label `client`, until the producer has
    /// ended. Spawn it as a task. Needs the feature `metrics`.
    pub async fn report(self) {
        let labels = [Label::new("client", self.client_name().to_owned())];
        let read = || {
            let stats = self.stats();
            let figures = [
                ("thalweg_producer_records_total", stats.records),
                ("thalweg_producer_records_failed_total", stats.records_failed),
                ("thalweg_producer_batches_total", stats.batches),
                ("thalweg_producer_bytes_total", stats.bytes),
                ("thalweg_producer_retries_total", stats.retries),
                ("thalweg_producer_in_flight", stats.in_flight),
                ("thalweg_producer_buffered_bytes", stats.buffered_bytes),
            ];
            labelled(&figures, &labels)
        };
        report_until(|| self.is_closed(), read).await;
    }
}

impl ConsumerMetrics {
    /// Reports the figures as `thalweg_consumer_*`, with the label `group`, until the consumer is
    /// closed. The lag also has `topic` and `partition`. Spawn it as a task. Needs the feature
    /// `metrics`.
    pub async fn report(self) {
        let labels = [Label::new("group", self.group().unwrap_or_default().to_owned())];
        let read = || {
            let stats = self.stats();
            let figures = [
                ("thalweg_consumer_records_total", stats.records),
                ("thalweg_consumer_handler_failures_total", stats.handler_failures),
                ("thalweg_consumer_dead_letters_total", stats.dead_letters),
                ("thalweg_consumer_failed_commits_total", stats.failed_commits),
                ("thalweg_consumer_abandoned_total", stats.abandoned),
                ("thalweg_consumer_unfinished", stats.unfinished as u64),
                ("thalweg_consumer_prefetched_bytes", stats.prefetched_bytes as u64),
            ];
            let lags = self.lag().into_iter().filter_map(|lag| {
                let topic = Label::new("topic", lag.topic.to_string());
                let partition = Label::new("partition", lag.partition.to_string());
                let labels = [&labels[..], &[topic, partition]].concat();
                Some((("thalweg_consumer_lag", labels), lag.records?.unsigned_abs()))
            });
            labelled(&figures, &labels).into_iter().chain(lags).collect()
        };
        report_until(|| self.is_closed(), read).await;
    }
}

impl WorkerMetrics {
    /// Reports the figures as `thalweg_worker_*`, with the label `queue`, until the worker is
    /// closed. Spawn it as a task. Needs the feature `metrics`.
    pub async fn report(self) {
        let labels = [Label::new("queue", self.queue().to_owned())];
        let read = || {
            let stats = self.stats();
            let figures = [
                ("thalweg_worker_received_total", stats.received),
                ("thalweg_worker_accepted_total", stats.accepted),
                ("thalweg_worker_released_total", stats.released),
                ("thalweg_worker_rejected_total", stats.rejected),
                ("thalweg_worker_lost_total", stats.lost),
                ("thalweg_worker_held", stats.held as u64),
            ];
            labelled(&figures, &labels)
        };
        report_until(|| self.is_closed(), read).await;
    }
}

fn labelled(figures: &[(&'static str, u64)], labels: &[Label]) -> Reading {
    figures.iter().map(|(name, value)| ((*name, labels.to_vec()), *value)).collect()
}

async fn report_until(is_closed: impl Fn() -> bool, read: impl Fn() -> Reading) {
    let mut reported = Reported::default();
    loop {
        // Ask first, so that the last reading has the final counts.
        let is_last = is_closed();
        reported.update(read());
        if is_last {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// The last reading of a handle. A drop takes its share out of the gauges.
#[derive(Default)]
struct Reported(Reading);

impl Reported {
    #[expect(clippy::cast_precision_loss, reason = "the gauges stay far below 2^53")]
    fn update(&mut self, reading: Reading) {
        let gone = self.0.keys().filter(|series| !reading.contains_key(series));
        for series in reading.keys().chain(gone) {
            let (name, labels) = series.clone();
            let before = self.0.get(series).copied().unwrap_or(0);
            let value = reading.get(series).copied().unwrap_or(0);
            if name.ends_with("_total") {
                counter!(name, labels).increment(value.saturating_sub(before));
            } else {
                gauge!(name, labels).increment(value as f64 - before as f64);
            }
        }
        self.0 = reading;
    }
}

impl Drop for Reported {
    fn drop(&mut self) {
        self.update(Reading::new());
    }
}
