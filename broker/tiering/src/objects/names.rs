//! Finds objects by listing a partition's folder in the store. This is the fallback if the list of
//! earlier objects in a trailer is missing or begins too late.
//!
//! A name has the object's offsets and leader epoch. An [attach
//! point](thalweg_storage::object::AttachPoint) records the offset and the epochs at which a
//! cluster has continued the objects of a former owner of the store.
//!
//! The store also has objects that were never committed. They have committed records, too, unless
//! an unclean election or an attachment has replaced those records. So a name counts only if no
//! later leader has an object at its offsets, and if the attach points admit it. Across an
//! attachment without an attach point, as by release 0.3.0, it counts only if it fits exactly.

use std::collections::BTreeMap;

use thalweg_protocol::mirror::EPOCHS_SKIPPED;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::object::{AttachPoints, FOOTER_BYTES, ObjectName, Trailer, partition_folder};

use crate::store::{ObjectRange, Store, StoreError, StoreErrorKind};

/// The random number in the name of a loss mark.
const LOSS_MARK: u64 = u64::MAX;

/// The name of a *loss mark*: a note beside an object that was stored again without its records
/// below `end`, or that is damaged there. The names alone would otherwise hide that loss.
pub const fn loss_mark(object: ObjectName, end: Offset) -> ObjectName {
    ObjectName { end, random: LOSS_MARK, ..object }
}

pub const fn is_loss_mark(name: &ObjectName) -> bool {
    name.random == LOSS_MARK
}

/// The names in the folder of a partition, in the order of their offsets.
pub async fn object_names(
    store: &dyn Store,
    partition: TopicPartition,
) -> Result<Vec<ObjectName>, StoreError> {
    Ok(object_sizes(store, partition).await?.into_keys().collect())
}

/// Like [`object_names`], with the size of each object.
pub async fn object_sizes(
    store: &dyn Store,
    partition: TopicPartition,
) -> Result<BTreeMap<ObjectName, u64>, StoreError> {
    Ok(store.list(&partition_folder(partition)).await?.object_sizes())
}

/// The last intact object before `successor`. The offsets between the two have no intact object.
pub(super) async fn predecessor(
    store: &dyn Store,
    partition: TopicPartition,
    attach_points: &AttachPoints,
    successor: ObjectName,
) -> Result<Option<Trailer>, StoreError> {
    let mut names = object_names(store, partition).await?;
    names.retain(|name| {
        name.epoch <= successor.epoch && attach_points.admit(name) && !is_loss_mark(name)
    });
    names.sort_by_key(|name| (name.end, name.epoch));
    for name in names.iter().rev().filter(|name| may_precede(name, &successor, attach_points)) {
        let replaces = |other: &ObjectName| other.epoch > name.epoch && overlap(other, name);
        if !names.iter().any(replaces)
            && let Some(trailer) = trailer_by_name(store, partition, *name).await?
        {
            return Ok(Some(trailer));
        }
    }
    Ok(None)
}

/// An object that ends where `successor` begins always qualifies. Across a gap, no attachment
/// without an attach point may lie in between. An attachment shows as a jump of the leader epoch.
fn may_precede(name: &ObjectName, successor: &ObjectName, attach_points: &AttachPoints) -> bool {
    let is_same_owner = successor.epoch.get() - name.epoch.get() < EPOCHS_SKIPPED;
    let is_same_history = is_same_owner || attach_points.part(name.epoch, successor.epoch);
    name.end == successor.first || (name.end < successor.first && is_same_history)
}

fn overlap(one: &ObjectName, other: &ObjectName) -> bool {
    Offset::max(one.first, other.first) < Offset::min(one.end, other.end)
}

/// Loads a trailer whose size is unknown; `None` if the object is missing or damaged. Tries twice,
/// because the object may be replaced between two requests.
pub(super) async fn trailer_by_name(
    store: &dyn Store,
    partition: TopicPartition,
    name: ObjectName,
) -> Result<Option<Trailer>, StoreError> {
    match trailer_at_end(store, partition, name).await? {
        None => trailer_at_end(store, partition, name).await,
        found => Ok(found),
    }
}

async fn trailer_at_end(
    store: &dyn Store,
    partition: TopicPartition,
    name: ObjectName,
) -> Result<Option<Trailer>, StoreError> {
    let key = name.key(partition);
    let footer = match store.get(&key, ObjectRange::Suffix(FOOTER_BYTES as u64)).await {
        Err(error) if error.cause == StoreErrorKind::Missing => return Ok(None),
        footer => footer?,
    };
    let Ok(length) = Trailer::length(&footer.bytes) else { return Ok(None) };
    let length = u64::from(length).min(footer.object_bytes);
    let trailer = Trailer::decode(&store.get(&key, ObjectRange::Suffix(length)).await?.bytes).ok();
    let expected = (partition, name, footer.object_bytes);
    Ok(trailer.filter(|trailer| {
        (trailer.partition, trailer.object.name, trailer.object.bytes) == expected
    }))
}
