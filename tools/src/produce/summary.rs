//! The totals of a run, and how they are printed.

use std::time::Duration;

use thalweg_client::ProducerStats;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::publish::Published;
use thalweg_operations::values;

use super::progress::retries;

#[derive(Clone, Copy, Default)]
pub(super) struct ProduceCounts {
    /// Records that were sent.
    pub(super) sent: u64,
    /// The size of their lines in bytes.
    pub(super) bytes: u64,
    /// Records that the broker has acknowledged.
    pub(super) delivered: u64,
}

pub(super) struct ProduceSummary<'a> {
    pub(super) topic: &'a str,
    pub(super) counts: ProduceCounts,
    pub(super) stats: ProducerStats,
    pub(super) time: Duration,
}

impl ProduceSummary<'_> {
    /// Says which part of the input a failed run has published.
    pub(super) fn print_failed(&self, console: &Console) {
        let topic = self.topic;
        let ProduceCounts { sent, delivered, .. } = self.counts;
        if sent == 0 {
            return console.note(&format!("nothing was sent to {topic}"));
        }
        console.note(&format!(
            "{} of {} records that were sent were delivered to {topic}, in {} ({})",
            values::grouped(delivered),
            values::grouped(sent),
            values::time(self.time),
            retries(self.stats.retries),
        ));
    }

    pub(super) fn print(&self, console: &mut Console) -> Result<(), Failure> {
        let topic = self.topic;
        let time = self.time;
        let ProduceCounts { bytes, delivered, .. } = self.counts;
        let per_second = values::rate(delivered, time);
        if console.is_json() {
            console.json(&Published {
                topic: topic.to_owned(),
                records: delivered,
                bytes,
                seconds: time.as_secs_f64(),
                records_per_second: per_second,
                batches: self.stats.batches,
                sent_bytes: self.stats.bytes,
                retries: self.stats.retries,
            })?;
        }
        console.note(&format!(
            "published {}, {}, to {topic} in {} ({} records/s, {}/s, {})",
            values::count(delivered, "record"),
            values::size(bytes),
            values::time(time),
            values::grouped(per_second),
            values::size(values::rate(bytes, time)),
            retries(self.stats.retries),
        ));
        Ok(())
    }
}
