//! Executes the rounds of [`LogStarts`]. It also runs without a store, and never waits for the
//! store.
//!
//! This is the retention of tiered partitions. Each [update](mod@super::led_updates) brings those
//! that this broker leads. A round also asks for the oldest objects of some
//! [chains](thalweg_tiering::Chain). Those lookups run beside the rounds.

use std::collections::BTreeMap;

use thalweg_cluster::ControllerRequest;
use thalweg_metrics::amount;
use thalweg_protocol::Offset;
use thalweg_runtime::{FutureSet, Monotonic};
use thalweg_safeguards::MutexExt;
use thalweg_tiering::{Chain, Oldest};
use tokio::sync::watch;

use super::directory_reads::DirectoryReads;
use super::led_updates::next_led;
use super::options::TieringOptions;
use crate::tiering::led::Led;
use crate::tiering::log_starts::{LogStarts, RetentionFacts};

/// A broker that has just started needs the lists of all its partitions, and must leave requests to
/// readers.
const READS_MAX: usize = 8;

/// Runs until it is cancelled.
pub(super) async fn retain(options: TieringOptions, mut updates: watch::Receiver<Vec<Led>>) {
    let interval = options.config.storage.retention_check_interval_ms.duration();
    let mut reading = FutureSet::<(Chain, Option<Oldest>)>::default();
    let mut starts = LogStarts::default();
    let mut next_round = Monotonic::ZERO;
    // Only the newest chain of each partition.
    let mut unread = BTreeMap::new();
    let mut logs = DirectoryReads::new();
    loop {
        while reading.len() < READS_MAX
            && let Some((_, chain)) = unread.pop_first()
        {
            reading.push(read(&options, chain));
        }
        let mut led = tokio::select! {
            led = next_led(&mut updates) => led,
            Some((chain, oldest)) = reading.next() => {
                starts.list_read(&chain, oldest);
                continue;
            }
        };
        starts.observe(&led);
        show_sizes(&options, &starts, &led);
        if !options.table.has_current_settings() {
            continue;
        }
        let now = options.clock.now();
        if now < next_round {
            led.retain(|led| starts.is_urgent(led));
        } else {
            next_round = now.plus(interval);
            if let Some(holds) = options.table.queue_holds()
                && led.iter().any(|led| led.partition.settings().retention_waits())
            {
                holds.renew(now).await;
            }
        }
        let led = led.into_iter().map(|led| (led.directory(), led)).collect();
        let mut facts = logs.read(led, RetentionFacts::of).await;
        let expiry_time = options.clock.expiry_time();
        // The facts of a slow directory may be older than a change of the retention.
        facts.retain(|facts| facts.is_current(&options.table));
        let round = starts.round(&facts, expiry_time, options.clock.trusted_time());
        unread.extend(round.reads.into_iter().map(|chain| (chain.partition, chain)));
        for (topic_partition, bytes) in round.held_bytes {
            if let Ok(partition) = options.table.get(topic_partition) {
                partition.set_held_bytes(bytes);
            }
        }
        for raise in round.raises.iter().filter(|raise| raise.log_start > Offset::ZERO) {
            tracing::info!(partition = %raise.partition, log_start = %raise.log_start, "raising the log start of a tiered partition");
        }
        if !round.raises.is_empty() {
            options.submit(ControllerRequest::RaiseStarts { raises: round.raises }).await;
        }
    }
}

async fn read(options: &TieringOptions, chain: Chain) -> (Chain, Option<Oldest>) {
    let Some(objects) = &options.objects else { return (chain, None) };
    let oldest = objects.oldest(&chain).await.inspect_err(|error| {
        let is_new = options.is_new_fault("retention", error);
        thalweg_runtime::warn_or_debug!(is_new, %error, "retention cannot read a list of objects; trying again");
    });
    (chain, oldest.ok())
}

fn show_sizes(options: &TieringOptions, starts: &LogStarts, all: &[Led]) {
    let size = |led: &Led| {
        let topic_partition = led.partition.topic_partition();
        Some((topic_partition, starts.remote_bytes(topic_partition, led.epoch, &led.head?)?))
    };
    let mut report = options.report.locked();
    report.remote_bytes = all.iter().filter_map(size).collect();
    options.metrics.remote_bytes.set(amount(report.remote_bytes.values().sum()));
}
