//! Applies the orders of tiered partitions: leaders run a [`StoreErasure`], and followers drop
//! their caches. Deleted records leave the cache here, too.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use thalweg_cluster::{ControllerRequest, ErasedCopy, ErasureConfirmation, Image};
use thalweg_metrics::amount;
use thalweg_partition::Partition;
use thalweg_protocol::native::ErasureWait;
use thalweg_protocol::{LeaderEpoch, TopicPartition};
use thalweg_runtime::{Monotonic, Pauses};
use thalweg_safeguards::MutexExt;
use tokio::sync::watch;

use super::led_updates::next_led;
use super::options::TieringOptions;
use crate::tiering::erasure::{ErasureContext, StoreErasure, StoreWait};
use crate::tiering::led::Led;
use crate::tiering::thinning::ThinningThread;

/// Each holds two copies of an object in memory.
const PARTITIONS_AT_ONCE: usize = 2;

/// Between attempts that wait for the same thing. They never exceed `tiering.interval_ms`.
const PAUSES: Pauses = Pauses::from_millis(1_000, 30_000);

/// The order of one partition that this broker leads.
struct LedErasure {
    partition: Arc<Partition>,
    erasure: StoreErasure,
    failures: u32,
    paused_until: Monotonic,
}

/// Runs until it is cancelled.
pub(super) async fn erase_in_store(
    options: TieringOptions,
    mut updates: watch::Receiver<Vec<Led>>,
) {
    let mut known: BTreeMap<TopicPartition, LedErasure> = BTreeMap::new();
    loop {
        let mut all = next_led(&mut updates).await;
        let image = options.metadata.image();
        all.retain(|led| led.thinning.erased.is_some() && is_awaited(&image, led));
        let mut former = std::mem::take(&mut known);
        for Led { partition, .. } in all {
            let topic_partition = partition.topic_partition();
            let current = former.remove(&topic_partition).filter(|known| {
                known.erasure.is_current(&image) && Arc::ptr_eq(&known.partition, &partition)
            });
            let current = current.or_else(|| LedErasure::of(&image, partition));
            known.extend(current.map(|current| (topic_partition, current)));
        }
        for ended in former.into_values() {
            ended.partition.erasure().set_store_wait(None);
        }
        options.metrics.pending_erasures.set(amount(known.len() as u64));
        let mut attempts = Vec::new();
        for led in known.values_mut() {
            attempts.push(led.attempt(&options));
        }
        let attempts = stream::iter(attempts).buffer_unordered(PARTITIONS_AT_ONCE);
        let confirmations: Vec<_> =
            attempts.collect::<Vec<_>>().await.into_iter().flatten().collect();
        if !confirmations.is_empty() {
            options.submit(ControllerRequest::ConfirmErasures { confirmations }).await;
        }
    }
}

/// Whether `image` still has the epoch of `led`, and awaits the store's confirmation.
fn is_awaited(image: &Image, led: &Led) -> bool {
    let topic_partition = led.partition.topic_partition();
    image.partition(topic_partition).is_some_and(|entry| entry.leader_epoch == led.epoch)
        && image.awaited_copies(topic_partition).contains(&ErasedCopy::Store)
}

impl LedErasure {
    fn of(image: &Image, partition: Arc<Partition>) -> Option<Self> {
        let erasure = StoreErasure::of(image, partition.topic_partition())?;
        Some(Self { partition, erasure, failures: 0, paused_until: Monotonic::ZERO })
    }

    async fn attempt(&mut self, options: &TieringOptions) -> Option<ErasureConfirmation> {
        if options.clock.now() < self.paused_until {
            return None;
        }
        let StoreWait { wait, detail } = match self.erase(options).await {
            Ok(confirmation) => return Some(confirmation),
            Err(reason) => reason,
        };
        if matches!(wait, ErasureWait::Rewriting | ErasureWait::Replicas | ErasureWait::Unknown) {
            self.failures = 0;
        } else {
            let pause =
                PAUSES.after(self.failures).min(options.config.tiering.interval_ms.duration());
            self.paused_until = options.clock.now().plus(pause);
            self.failures = self.failures.saturating_add(1);
            if wait != ErasureWait::Sweep {
                options.metrics.erasure_failures.increment(1);
                let is_new = options.is_new_fault("erasure", &detail);
                thalweg_runtime::warn_or_debug!(is_new, partition = %self.partition, reason = detail, "cannot erase records in the store; trying again");
            }
        }
        self.partition.erasure().set_store_wait(Some((wait, detail)));
        None
    }

    async fn erase(&mut self, options: &TieringOptions) -> Result<ErasureConfirmation, StoreWait> {
        let objects = options.objects.as_ref().ok_or_else(StoreWait::not_configured)?;
        let partition = &*self.partition;
        if has_earlier_uploads(options, &options.metadata.image(), partition.topic_partition()) {
            let detail = "uploads from before the order are still under way";
            return Err(StoreWait::new(ErasureWait::Rewriting, detail));
        }
        let number = self.erasure.number();
        let context = ErasureContext {
            objects,
            image: &|| options.metadata.image(),
            settle: &|| settle(options, partition, number),
            thread: ThinningThread::Blocking,
        };
        let result = self.erasure.attempt(&context).await;
        let rewrites = self.erasure.rewrites();
        options.metrics.rewritten_objects.increment(rewrites.objects);
        options.metrics.rewritten_bytes.increment(rewrites.bytes);
        result
    }
}

/// Runs until it is cancelled. Has a task of its own, so that it never waits behind a rewrite.
pub(super) async fn drop_cached_records(options: TieringOptions) {
    let mut ticks = options.ticks();
    let mut settled: BTreeMap<TopicPartition, u64> = BTreeMap::new();
    loop {
        let image = ticks.next().await;
        if let Some(cache) = &options.cache {
            cache.forget_deleted(&|partition| Some(image.tiering().head(partition)?.log_start));
        }
        let former = std::mem::take(&mut settled);
        for (topic_partition, order) in image.erasures().orders() {
            let Ok(partition) = options.table.get(topic_partition) else { continue };
            // Only leaders fill the cache and upload.
            let follows = image
                .partition(topic_partition)
                .is_some_and(|entry| entry.leader != options.table.me())
                && !partition.leads_in(LeaderEpoch::FIRST);
            let is_tiered =
                image.topic(topic_partition.topic).is_some_and(|topic| topic.is_tiered());
            if is_tiered && follows && !has_earlier_uploads(&options, &image, topic_partition) {
                // The broker may have led meanwhile, or opened the replica again.
                if former.get(&topic_partition) != Some(&order.number)
                    || partition.erasure().settled_store() < order.number
                {
                    settle(&options, &partition, order.number);
                }
                settled.insert(topic_partition, order.number);
            }
        }
    }
}

/// Whether an object from before the current leader epoch may still be sent to the store.
fn has_earlier_uploads(options: &TieringOptions, image: &Image, partition: TopicPartition) -> bool {
    let oldest = options.report.locked().upload_epochs.get(&partition).copied();
    oldest
        .zip(image.partition(partition))
        .is_some_and(|(oldest, entry)| oldest < entry.leader_epoch)
}

fn settle(options: &TieringOptions, partition: &Partition, number: u64) {
    if let Some(cache) = &options.cache {
        cache.forget(partition.topic_partition());
    }
    partition.erasure().settle_store(number);
}
