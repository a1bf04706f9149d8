//! Confirms that the store still has the objects of the records that local retention wants to
//! delete.
//!
//! The trailer is the end of an object, so reading it shows a missing or truncated object.
//! `damage.rs` then has the object stored again. Nothing is confirmed while the disk has records
//! that are known to be damaged in the store.

use std::ops::Range;

use futures_util::{StreamExt, stream};
use thalweg_partition::Partition;
use thalweg_protocol::Offset;
use thalweg_safeguards::MutexExt;
use thalweg_tiering::{Chain, Depth, Objects, RemoteError};
use tokio::sync::watch;

use super::led_updates::next_led;
use super::options::TieringOptions;
use crate::tiering::led::Led;
use crate::tiering::losses::LossSearch;

const PARTITIONS_AT_ONCE: usize = 8;

/// Runs until it is cancelled.
pub(super) async fn confirm_expired(
    options: TieringOptions,
    mut updates: watch::Receiver<Vec<Led>>,
) {
    let Some(objects) = &options.objects else { return };
    loop {
        let all = next_led(&mut updates).await;
        let mut checks = Vec::new();
        for led in &all {
            if let Some(offsets) = led.partition.take_unconfirmed() {
                checks.push(confirm(&options, objects, led, offsets));
            }
        }
        let mut checks = stream::iter(checks).buffer_unordered(PARTITIONS_AT_ONCE);
        while checks.next().await.is_some() {}
    }
}

async fn confirm(options: &TieringOptions, objects: &Objects, led: &Led, offsets: Range<Offset>) {
    let partition = &*led.partition;
    let topic_partition = partition.topic_partition();
    let Some(chain) = partition.head().and_then(|head| Chain::of(topic_partition, &head)) else {
        return;
    };
    let end = offsets.end.min(chain.last.name.end);
    let uncached = objects.uncached_view();
    let depth = required_depth(options, led);
    let checked = confirm_each(&uncached, partition, &chain, offsets.start..end, depth).await;
    let Err(error) = checked else {
        confirm_unless_damaged(objects, partition, end);
        return;
    };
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

/// Trailers suffice once this leader knows the damage that earlier leaders have found.
fn required_depth(options: &TieringOptions, led: &Led) -> Depth {
    let search = LossSearch::of(led, &options.report.locked().loss_searches);
    if search.is_compared { Depth::Trailer } else { Depth::Records }
}

fn confirm_unless_damaged(objects: &Objects, partition: &Partition, end: Offset) {
    let local_start = partition.reader().local_start();
    let is_damaged = objects.known_damage().has_any_from(partition.topic_partition(), local_start);
    partition.confirm_objects(if is_damaged { Offset::ZERO } else { end });
}

/// Confirms object by object, so that a failed request does not restart a long check.
async fn confirm_each(
    objects: &Objects,
    partition: &Partition,
    chain: &Chain,
    offsets: Range<Offset>,
    depth: Depth,
) -> Result<(), RemoteError> {
    let mut from = offsets.start.max(chain.log_start);
    while from < offsets.end {
        let oldest = objects.oldest(&Chain { log_start: from, ..*chain }).await?;
        for object in oldest.objects {
            if object.name.first >= offsets.end {
                return Ok(());
            }
            match objects.verify_repairable(chain.partition, from, &object, depth).await {
                // A damaged key index costs no records.
                Err(RemoteError::Damaged { offsets, .. }) if offsets.is_empty() => {}
                verified => verified?,
            }
            from = object.name.end;
            confirm_unless_damaged(objects, partition, from.min(offsets.end));
        }
    }
    Ok(())
}
