//! Confirms that the store still has the objects of the records that local retention wants to
//! delete.
//!
//! The trailer is the end of an object, so reading it shows a missing or truncated object. The
//! partition then gets a *suspicion*, which makes its leader store the object again.

use std::ops::Range;

use futures_util::{StreamExt, stream};
use thalweg_protocol::Offset;
use thalweg_tiering::{Chain, Objects, RemoteError};
use tokio::sync::watch;

use super::options::TieringOptions;
use super::survey::next_survey;
use crate::cluster::ControllerRequest;
use crate::partition::Partition;
use crate::tiering::led::Led;

const PARTITIONS_AT_ONCE: usize = 8;

/// Runs until it is cancelled.
pub(crate) async fn confirm_expired(
    options: TieringOptions,
    mut surveys: watch::Receiver<Vec<Led>>,
) {
    let Some(objects) = &options.objects else { return };
    loop {
        let all = next_survey(&mut surveys).await;
        let mut checks = Vec::new();
        for led in &all {
            if let Some(offsets) = led.partition.take_unconfirmed() {
                checks.push(confirm(&options, objects, &led.partition, offsets));
            }
        }
        let mut checks = stream::iter(checks).buffer_unordered(PARTITIONS_AT_ONCE);
        while checks.next().await.is_some() {}
    }
}

async fn confirm(
    options: &TieringOptions,
    objects: &Objects,
    partition: &Partition,
    offsets: Range<Offset>,
) {
    let at = partition.at();
    let Some(chain) = partition.head().and_then(|head| Chain::of(at, &head)) else { return };
    let end = offsets.end.min(chain.last.name.end);
    let uncached = objects.uncached_view();
    let Err(error) = confirm_each(&uncached, partition, &chain, offsets.start..end).await else {
        partition.confirm_objects(end);
        return;
    };
    let Some(head) = options.metadata.image().tiering().head(at) else { return };
    // After a rise of the log start, the object may have been swept. And a second report would
    // keep the leader from clearing the first.
    if head.log_start != chain.log_start || head.suspicion.is_some() {
        return;
    }
    tracing::warn!(%partition, %error, "local retention keeps records whose objects cannot be read");
    if matches!(error, RemoteError::Damaged { .. }) {
        objects.known_damage().note(at, &error);
        let partitions = vec![at];
        options
            .submit(ControllerRequest::SuspectObjects { partitions, reads_records: false })
            .await;
    }
}

/// Confirms object by object, so that a failed request does not restart a long check.
async fn confirm_each(
    objects: &Objects,
    partition: &Partition,
    chain: &Chain,
    offsets: Range<Offset>,
) -> Result<(), RemoteError> {
    let mut from = offsets.start.max(chain.log_start);
    while from < offsets.end {
        let oldest = objects.oldest(&Chain { log_start: from, ..*chain }).await?;
        for object in oldest.objects {
            if object.name.first >= offsets.end {
                return Ok(());
            }
            objects.stored_trailer(chain.partition, &object).await?;
            from = object.name.end;
            partition.confirm_objects(from.min(offsets.end));
        }
    }
    Ok(())
}
