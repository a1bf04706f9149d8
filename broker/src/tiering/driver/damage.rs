//! Follows up the damage that reads and verifications have found in the store.
//!
//! The broker reports such damage until the records are readable again, or deleted. A damaged
//! object also gets a *loss mark*, a small object beside it whose name has the damaged offsets. By
//! that mark the next leader and the controller's sweeps find the damage after a restart.

use std::collections::BTreeSet;
use std::ops::Range;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::object::ObjectName;
use thalweg_tiering::{
    Cause, Chain, Condition, Objects, Part, RemoteError, Store, StoreError, loss_mark,
};
use tokio::time::Instant;

use super::options::TieringOptions;
use crate::cluster::Ownership;
use crate::tiering::catalogs::{find_ownership, newest_catalog, read_catalog};
use crate::tiering::schemas::StoredSchemas;

const DAMAGE_NOTE: &str = "The object with the offsets of this name is damaged there.\n";

/// Runs until it is cancelled.
pub(crate) async fn recheck_damage(options: TieringOptions) {
    let Some(objects) = options.objects.as_ref().map(Objects::uncached_view) else { return };
    let mut marked = BTreeSet::new();
    let mut seen = BTreeSet::new();
    let mut next_check = Instant::now();
    let mut ticks = options.ticks();
    loop {
        ticks.next().await;
        let known = objects.known_damage().all();
        // New damage does not wait for the interval, because a restart forgets it without a mark.
        if known.is_subset(&seen) && Instant::now() < next_check {
            continue;
        }
        seen.clone_from(&known);
        next_check = Instant::now() + options.config.tiering.interval_ms.duration();
        marked.retain(|damage| known.contains(damage));
        // One range that is still damaged is enough to report its partition.
        let mut confirmed = None;
        for (at, offset) in known {
            let is_marked = marked.contains(&(at, offset));
            if is_marked && confirmed == Some(at) {
                continue;
            }
            let head = options.metadata.image().tiering().head(at);
            let chain = head.and_then(|head| Chain::of(at, &head));
            let error = match chain.filter(|chain| chain.contains(offset)) {
                Some(chain) => objects.block_with(&chain, offset).await.err(),
                None => None,
            };
            match error {
                None | Some(RemoteError::Lost { .. }) => objects.known_damage().forget(at, offset),
                Some(RemoteError::Store(_)) => {}
                Some(RemoteError::Damaged { key, offsets, .. }) => {
                    confirmed = Some(at);
                    if !is_marked && mark(&options, &objects, at, &key, offsets).await.is_ok() {
                        marked.insert((at, offset));
                    }
                }
            }
        }
    }
}

/// Checks the newest catalog and its schemas after the start, and while they are known to be
/// damaged. Runs until it is cancelled.
pub(crate) async fn recheck_catalog(options: TieringOptions) {
    let Some(objects) = &options.objects else { return };
    let mut ticks = options.ticks();
    loop {
        ticks.next().await;
        if options.report.locked().is_catalog_damaged == Some(false) {
            continue;
        }
        // The uploader reports a failing store.
        if let Ok(is_damaged) = is_catalog_damaged(&**objects.store()).await {
            options.report.locked().is_catalog_damaged = Some(is_damaged);
        }
        tokio::time::sleep(options.config.tiering.interval_ms.duration()).await;
    }
}

/// The uploader reports a missing catalog.
async fn is_catalog_damaged(store: &dyn Store) -> Result<bool, StoreError> {
    let Some(name) = newest_catalog(store).await? else { return Ok(false) };
    let Some(read) = read_catalog(store, name).await? else { return Ok(false) };
    let Ok(catalog) = read else { return Ok(true) };
    Ok(!StoredSchemas::read(store, &catalog).await?.damaged.is_empty())
}

/// Stores a loss mark for `offsets` of the object `key`. A missing object needs no mark, and
/// neither do records that the disk can store again.
async fn mark(
    options: &TieringOptions,
    objects: &Objects,
    at: TopicPartition,
    key: &str,
    offsets: Range<Offset>,
) -> Result<(), StoreError> {
    let is_on_disk = options.table.get(at).is_ok_and(|partition| {
        partition.reader().local_start() <= offsets.start && !partition.is_damaged()
    });
    let name = key.rsplit('/').next().and_then(ObjectName::parse);
    let Some(name) = name.filter(|_| !is_on_disk) else { return Ok(()) };
    let store = &**objects.store();
    if let Err(error) = store.get(key, Part::Suffix(1)).await {
        return if error.cause == Cause::Missing { Ok(()) } else { Err(error) };
    }
    let (_, ownership) = find_ownership(store, &|| options.metadata.image()).await?;
    if ownership == Ownership::Owner {
        let note = loss_mark(ObjectName { first: offsets.start, ..name }, offsets.end);
        store.put(&note.key(at), DAMAGE_NOTE.into(), Condition::Always).await?;
    }
    Ok(())
}
