//! Finds the needless and the missing objects of one partition.
//!
//! It compares the store with the partition's [chain](thalweg_tiering::Chain) and its [loss
//! marks](thalweg_tiering::loss_mark). A *listing* asks the store for the names in a folder,
//! whereas a [list](thalweg_storage::object::ObjectList) is a part of an object's trailer.
//!
//! A listing of a long history takes a request for each 1,000 objects. So between two listings, the
//! lists of the last sweep's head name the objects that have expired since.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_cluster::Catalog;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::Head;
use thalweg_storage::object::{ObjectName, ObjectRef, partition_folder};
use thalweg_tiering::{Chain, Objects, RemoteError, StoreError, is_loss_mark};

const OBJECTS_PER_REQUEST: usize = 1_000;

/// A partition as it was in the catalog of the last sweep.
#[derive(Clone, Copy, Debug)]
pub(super) struct Examined {
    epoch: LeaderEpoch,
    head: Head,
    /// The number of sweeps since its last listing, including that sweep.
    sweeps: usize,
    /// The number of objects in that listing.
    listed: usize,
}

impl Examined {
    /// A long history is listed less often, so that its listings take at most one request a sweep
    /// on average.
    pub(super) fn is_listing_due(&self, period: usize) -> bool {
        self.sweeps >= period.max(self.listed / OBJECTS_PER_REQUEST)
    }

    pub(super) fn check_invariants(
        &self,
        topic_partition: TopicPartition,
        period: usize,
    ) -> Result<(), Violation> {
        let Self { sweeps, listed, .. } = *self;
        let sweeps_max = period.max(listed / OBJECTS_PER_REQUEST).max(1);
        invariant!(
            (1..=sweeps_max).contains(&sweeps),
            "no listing is overdue",
            topic_partition,
            sweeps,
            listed
        );
        Ok(())
    }
}

#[derive(Debug, Default)]
pub(super) struct SweepFindings {
    pub(super) needless: Vec<ObjectName>,
    /// The temporary files in the partition's folder.
    pub(super) temporary: Vec<String>,
    /// The chain, if its first object may have deleted records.
    pub(super) to_thin: Option<Chain>,
    pub(super) missing_objects: u64,
    pub(super) problem: Option<String>,
    /// `None` if the next sweep must list the partition.
    pub(super) examined: Option<Examined>,
}

/// Without the result of the `last` sweep, lists the partition.
pub(super) async fn examine(
    objects: &Objects,
    catalog: &Catalog,
    topic_partition: TopicPartition,
    last: Option<Examined>,
) -> Result<SweepFindings, StoreError> {
    let Some(epoch) = catalog.leader_epoch(topic_partition) else {
        return Ok(SweepFindings::default());
    };
    let head = catalog.image().tiering().head(topic_partition).unwrap_or(Head::at(Offset::ZERO));
    // A former leader may have left objects that no list has.
    if let Some(last) = last.filter(|last| last.epoch == epoch)
        && let Some(needless) = expired_since(objects, topic_partition, &last.head, &head).await
    {
        let examined = Some(Examined { head, sweeps: last.sweeps + 1, ..last });
        // Retention deletes whole objects, which leaves nothing to thin.
        let is_whole = match needless.last() {
            Some(expired) => expired.end == head.log_start,
            None => last.head.log_start == head.log_start,
        };
        let to_thin = Chain::of(topic_partition, &head).filter(|_| !is_whole);
        return Ok(SweepFindings { needless, to_thin, examined, ..SweepFindings::default() });
    }
    let listing = objects.store().list(&partition_folder(topic_partition)).await?;
    let sizes = listing.object_sizes();
    let mut names: Vec<_> = sizes.keys().copied().collect();
    let listed = names.len();
    names.retain(|name| is_decided(name, epoch, &head));
    let mut findings = SweepFindings::default();
    if let Some(chain) = Chain::of(topic_partition, &head) {
        let is_inside =
            |name: &ObjectName| name.end > head.log_start && name.first < head.remote_end;
        let inside = names.extract_if(.., |name| is_inside(name)).collect();
        findings = compare(objects, &chain, &inside).await;
        if findings.missing_objects == 0 {
            match count_wrong_sizes(&objects.uncached_view(), &chain, &sizes).await {
                Ok(0) => {}
                // An object that no list has may be the last copy of their records.
                Ok(missing_objects) => {
                    findings = SweepFindings { missing_objects, ..SweepFindings::default() }
                }
                Err(error) => findings = skipped(&chain, &error),
            }
        }
    }
    findings.needless.extend(names);
    findings.temporary = listing.temporary;
    findings.to_thin = Chain::of(topic_partition, &head);
    let is_complete = findings.missing_objects == 0 && findings.problem.is_none();
    findings.examined = is_complete.then_some(Examined { epoch, head, sweeps: 1, listed });
    Ok(findings)
}

/// The objects of `old` below the log start of `new`; `None` if other objects may have expired,
/// too.
async fn expired_since(
    objects: &Objects,
    topic_partition: TopicPartition,
    old: &Head,
    new: &Head,
) -> Option<Vec<ObjectName>> {
    if old.log_start == new.log_start {
        return Some(Vec::new());
    }
    let chain = Chain::of(topic_partition, old)
        .filter(|_| (old.log_start..old.remote_end).contains(&new.log_start))?;
    let expired = objects.below(&chain, new.log_start).await.ok()?;
    Some(expired.iter().map(|object| object.name).collect())
}

/// Compares the names `inside` the offsets of the chain with its lists, unless the names show that
/// all is in order.
async fn compare(objects: &Objects, chain: &Chain, inside: &BTreeSet<ObjectName>) -> SweepFindings {
    if is_chain(inside, chain) {
        return SweepFindings::default();
    }
    let (listed, damage) = match objects.all(chain).await {
        Err(damage @ RemoteError::Damaged { .. }) => {
            (objects.all_with_holes(chain).await, Some(damage))
        }
        listed => (listed, None),
    };
    let found = async { compare_lists(objects, chain, inside, &listed?, damage).await };
    found.await.unwrap_or_else(|error| skipped(chain, &error))
}

fn skipped(chain: &Chain, error: &RemoteError) -> SweepFindings {
    let problem = Some(format!("partition {} is skipped: {error}", chain.partition));
    SweepFindings { problem, ..SweepFindings::default() }
}

/// A truncated or overwritten object counts as missing.
async fn count_wrong_sizes(
    objects: &Objects,
    chain: &Chain,
    sizes: &BTreeMap<ObjectName, u64>,
) -> Result<u64, RemoteError> {
    let mut count = 0;
    for object in objects.all_with_holes(chain).await? {
        if let Some(bytes) = sizes.get(&object.name) {
            count += u64::from(objects.has_wrong_size(chain, &object, *bytes).await?);
        }
    }
    Ok(count)
}

/// After `damage` of a list, the objects in `listed` were partly found by their names, so no other
/// object counts as needless.
async fn compare_lists(
    objects: &Objects,
    chain: &Chain,
    inside: &BTreeSet<ObjectName>,
    listed: &[ObjectRef],
    damage: Option<RemoteError>,
) -> Result<SweepFindings, RemoteError> {
    let names: BTreeSet<_> = listed.iter().map(|object| object.name).collect();
    let mut missing: BTreeSet<_> = names.difference(inside).copied().collect();
    for mark in inside.difference(&names).filter(|name| is_loss_mark(name)) {
        // An object may have several marks.
        let marked = names.iter().find(|name| name.end >= mark.end).copied().unwrap_or(*mark);
        if !missing.contains(&marked) && objects.confirms_loss(chain, mark).await? {
            missing.insert(marked);
        }
    }
    let missing_objects = missing.len() as u64;
    let mut findings = SweepFindings { missing_objects, ..SweepFindings::default() };
    match damage {
        _ if missing_objects > 0 => {}
        None => findings.needless = inside.difference(&names).copied().collect(),
        Some(RemoteError::Damaged { key, .. }) => {
            // An intact list may only begin too late.
            for object in listed.iter().filter(|object| object.name.key(chain.partition) == key) {
                objects.stored_trailer(chain.partition, object).await?;
            }
        }
        Some(other) => return Err(other),
    }
    Ok(findings)
}

/// Whether an object can no longer join a head that has this epoch and remote end.
pub(in crate::tiering) fn is_decided(name: &ObjectName, epoch: LeaderEpoch, head: &Head) -> bool {
    let mut is_passed = name.first < head.remote_end;
    if planted(Defect::SweepPending) {
        is_passed = true;
    }
    let mut is_of_epoch = name.epoch == epoch;
    if planted(Defect::SweepLaterEpochs) {
        is_of_epoch = true;
    }
    name.epoch < epoch || is_of_epoch && is_passed
}

/// Whether the names lead from the log start to the last object, without a gap or an overlap.
fn is_chain(names: &BTreeSet<ObjectName>, chain: &Chain) -> bool {
    names.first().is_some_and(|first| first.first <= chain.log_start)
        && names.last() == Some(&chain.last.name)
        && names.iter().zip(names.iter().skip(1)).all(|(one, next)| one.end == next.first)
}
