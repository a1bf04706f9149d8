//! Confirms that the store has the records that local retention wants to delete.
//!
//! Only an object's bytes show that it is intact, so the leader reads all of them before the disks
//! give up their copy. `damage.rs` has a missing or damaged object stored again. Nothing is
//! confirmed while the disk has records that are known to be damaged in the store.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use thalweg_partition::Partition;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::object::ObjectRef;
use thalweg_tiering::{Chain, Depth, Objects, RemoteError};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::led_updates::next_led;
use super::options::TieringOptions;
use crate::tiering::led::Led;

const PARTITIONS_AT_ONCE: usize = 8;

/// For all partitions together, which leaves requests to readers. A busy partition may use all.
const OBJECTS_AT_ONCE: usize = 8;

/// A check gives way to other partitions after this time, or after a longer interval of retention.
const TURN_MIN: Duration = Duration::from_mins(1);

/// Runs until it is cancelled.
pub(super) async fn confirm_expired(
    options: TieringOptions,
    mut updates: watch::Receiver<Vec<Led>>,
) {
    let Some(objects) = &options.objects else { return };
    let permits = Semaphore::new(OBJECTS_AT_ONCE);
    // The end of the objects whose records were read in a leader epoch. A disk under pressure
    // expires one object in many steps, which must not read it again each time.
    let mut read_ends: BTreeMap<(TopicPartition, LeaderEpoch), Offset> = BTreeMap::new();
    loop {
        let all = next_led(&mut updates).await;
        let mut ends: Vec<Offset> = all
            .iter()
            .map(|led| read_ends.get(&key(led)).copied().unwrap_or(Offset::ZERO))
            .collect();
        let mut checks = Vec::new();
        for (led, read_end) in all.iter().zip(&mut ends) {
            if let Some(offsets) = led.partition.take_unconfirmed() {
                checks.push(confirm(&options, objects, &permits, led, offsets, read_end));
            }
        }
        let mut checks = stream::iter(checks).buffer_unordered(PARTITIONS_AT_ONCE);
        while checks.next().await.is_some() {}
        drop(checks);
        read_ends = all.iter().map(key).zip(ends).collect();
    }
}

fn key(led: &Led) -> (TopicPartition, LeaderEpoch) {
    (led.partition.topic_partition(), led.epoch)
}

async fn confirm(
    options: &TieringOptions,
    objects: &Objects,
    permits: &Semaphore,
    led: &Led,
    offsets: Range<Offset>,
    read_end: &mut Offset,
) {
    let partition = &*led.partition;
    let topic_partition = partition.topic_partition();
    let Some(chain) = partition.head().and_then(|head| Chain::of(topic_partition, &head)) else {
        return;
    };
    let end = offsets.end.min(chain.last.name.end);
    let turn = options.config.storage.retention_check_interval_ms.duration().max(TURN_MIN);
    let check = ExpiryCheck { objects: objects.uncached_view(), permits, partition, chain, turn };
    let Err(error) = check.run(offsets.start..end, read_end).await else { return };
    let Some(head) = options.metadata.image().tiering().head(topic_partition) else { return };
    // After a rise of the log start, the object may have been swept.
    if head.log_start != chain.log_start {
        return;
    }
    if head.suspicion.is_none() {
        let is_new = options.is_new_fault("confirmation", &error);
        thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "local retention keeps records whose objects cannot be read");
    }
    objects.known_damage().note(topic_partition, &error);
}

/// One check of the objects with a partition's expired records.
struct ExpiryCheck<'a> {
    objects: Objects,
    permits: &'a Semaphore,
    partition: &'a Partition,
    chain: Chain,
    turn: Duration,
}

impl ExpiryCheck<'_> {
    /// Confirms object by object, so that the next round of retention continues a check that has
    /// failed or has used up its turn.
    async fn run(&self, offsets: Range<Offset>, read_end: &mut Offset) -> Result<(), RemoteError> {
        let started = Instant::now();
        let mut from = offsets.start.max(self.chain.log_start);
        while from < offsets.end {
            let oldest = self.objects.oldest(&Chain { log_start: from, ..self.chain }).await?;
            let mut reads = Vec::new();
            for object in oldest.objects {
                if object.name.first >= offsets.end {
                    break;
                }
                let is_read = object.name.end <= *read_end;
                let depth = if is_read { Depth::Trailer } else { Depth::Records };
                reads.push(self.verify(from, object, depth));
            }
            if reads.is_empty() {
                break;
            }
            let mut reads = stream::iter(reads).buffered(OBJECTS_AT_ONCE);
            while let Some(verified) = reads.next().await {
                from = verified?;
                *read_end = from.max(*read_end);
                self.confirm_unless_damaged(from.min(offsets.end));
                if started.elapsed() >= self.turn {
                    return Ok(());
                }
            }
        }
        self.confirm_unless_damaged(offsets.end);
        Ok(())
    }

    /// Returns the end of the object.
    async fn verify(
        &self,
        from: Offset,
        object: ObjectRef,
        depth: Depth,
    ) -> Result<Offset, RemoteError> {
        let _permit = self.permits.acquire().await;
        match self.objects.verify_repairable(self.chain.partition, from, &object, depth).await {
            // A damaged key index costs no records.
            Err(RemoteError::Damaged { offsets, .. }) if offsets.is_empty() => {}
            verified => verified?,
        }
        Ok(object.name.end)
    }

    fn confirm_unless_damaged(&self, end: Offset) {
        let local_start = self.partition.reader().local_start();
        let is_damaged =
            self.objects.known_damage().has_any_from(self.chain.partition, local_start);
        self.partition.confirm_objects(if is_damaged { Offset::ZERO } else { end });
    }
}
