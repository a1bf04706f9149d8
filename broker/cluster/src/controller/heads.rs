//! Changes the heads of tiered partitions, and records the catalogs that list them.
//!
//! | request | accepted if | effect |
//! |---|---|---|
//! | raise a start | the leader epoch is current | creates the head, or raises its log start |
//! | extend | the leader epoch is current, and the objects begin at the remote end | sets the last object and the remote end |
//! | begin a catalog | the heads are still those of the catalog | copies each remote end to the begun end |
//! | confirm a catalog | it was begun last | copies each begun end to the saved end |
//!
//! So late or repeated requests do no harm.

use std::collections::BTreeMap;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::ObjectRef;

use super::plan::Plan;
use super::{Each, Refusal, election, replicas};
use crate::metadata::field::fields;
use crate::metadata::image::Image;
use crate::metadata::record::{
    CatalogBegun, CatalogWritten, HeadsChanged, Record, StoreProblemChanged,
};
use crate::metadata::tiering::{CatalogName, KnownCatalog, StoreProblem};

fields! {
    /// A leader's request for a head with at least this log start.
    #[derive(Copy)]
    pub struct StartRaise {
        pub partition: TopicPartition,
        pub leader_epoch: LeaderEpoch,
        pub log_start: Offset,
    }

    /// Consecutive objects that a leader has stored.
    #[derive(Copy)]
    pub struct Extension {
        pub partition: TopicPartition,
        pub leader_epoch: LeaderEpoch,
        /// The offset at which the first object begins.
        pub first: Offset,
        pub last: ObjectRef,
        /// The newest timestamp or time of an append in these objects.
        pub newest: TimestampMs,
        /// The size of their batches.
        pub bytes: u64,
    }
}

pub(crate) fn raise_starts(image: &Image, raises: &[StartRaise]) -> (Vec<Record>, Each<()>) {
    change_heads(
        image,
        raises,
        |raise| raise.partition,
        |raise, head| {
            let mut is_current = check_leader(image, raise.partition, raise.leader_epoch)?;
            if planted(Defect::RaiseInAnyEpoch) {
                is_current = true;
            }
            if !is_current {
                return Err(outdated(raise.partition, "the leader epoch is over"));
            }
            Ok(head.map_or(Head::at(raise.log_start), |head| head.raised(raise.log_start)))
        },
    )
}

pub(crate) fn extend(image: &Image, extensions: &[Extension]) -> (Vec<Record>, Each<()>) {
    change_heads(
        image,
        extensions,
        |extension| extension.partition,
        |extension, head| {
            let Extension { partition, leader_epoch, first, last, newest, bytes } = *extension;
            let mut is_current = check_leader(image, partition, leader_epoch)?;
            if planted(Defect::ExtendInAnyEpoch) {
                is_current = true;
            }
            let head = head.filter(|_| is_current);
            let head = head.ok_or_else(|| outdated(partition, "the leader epoch is over"))?;
            let mut continues = first == head.remote_end;
            if planted(Defect::ExtendAnywhere) {
                continues = true;
            }
            if !continues || last.name.end <= head.remote_end {
                return Err(outdated(partition, "the objects do not begin at the remote end"));
            }
            Ok(Head {
                remote_end: last.name.end,
                last: Some(last),
                newest: head.newest.max(newest),
                uploaded_bytes: head.uploaded_bytes.saturating_add(bytes),
                ..head
            })
        },
    )
}

/// Plans each part on the result of the earlier parts. One record has all changed heads.
fn change_heads<T>(
    image: &Image,
    parts: &[T],
    partition: impl Fn(&T) -> TopicPartition,
    change: impl Fn(&T, Option<Head>) -> Result<Head, Refusal>,
) -> (Vec<Record>, Each<()>) {
    let (mut changed, mut results) = (BTreeMap::new(), Vec::new());
    for part in parts {
        let at = partition(part);
        let old = changed.get(&at).copied().or_else(|| image.tiering().head(at));
        let new = change(part, old);
        changed.extend(new.iter().filter(|new| Some(**new) != old).map(|new| (at, *new)));
        results.push(new.map(drop));
    }
    let heads: Vec<_> = changed.into_iter().map(|(at, head)| (at, Some(head))).collect();
    (Vec::from_iter((!heads.is_empty()).then(|| HeadsChanged { heads }.into())), results)
}

/// Whether `epoch` is current. Refuses a partition that is not tiered.
fn check_leader(image: &Image, at: TopicPartition, epoch: LeaderEpoch) -> Result<bool, Refusal> {
    let (topic, partition) = replicas::find(image, at)?;
    if !topic.is_tiered() {
        return Err(outdated(at, "its topic is not tiered"));
    }
    Ok(partition.leader_epoch == epoch)
}

const fn outdated(partition: TopicPartition, reason: &'static str) -> Refusal {
    Refusal::OutdatedHead { partition, reason }
}

/// `revision` is that of the image from which the catalog has its content.
pub(crate) fn begin_catalog(
    image: &Image,
    revision: u64,
    catalog: KnownCatalog,
) -> Result<Vec<Record>, Refusal> {
    let tiering = image.tiering();
    let mut is_current = tiering.claim().revision == revision;
    if planted(Defect::BeginOutdatedCatalog) {
        is_current = tiering.known_catalogs().all(|known| known < catalog.name);
    }
    if !is_current {
        return Err(Refusal::OutdatedCatalog { name: catalog.name });
    }
    Ok(vec![CatalogBegun { catalog }.into()])
}

/// The first catalog of a take-over also ends the wait of the tiered partitions.
pub(crate) fn confirm_catalog(image: &Image, name: CatalogName) -> Result<Vec<Record>, Refusal> {
    let claim = image.tiering().claim();
    let mut is_last = claim.begun.last().is_some_and(|last| last.name == name);
    if planted(Defect::ConfirmAnyCatalog) {
        is_last = claim.begun.iter().any(|begun| begun.name == name);
    }
    if !is_last {
        return Err(Refusal::OutdatedCatalog { name });
    }
    let mut plan = Plan::on(image);
    plan.add(vec![CatalogWritten { name }.into()])?;
    if claim.take_over.is_some() {
        plan.change_partitions(
            |partition| partition.leader == BrokerId::NONE,
            |now, _, draft| election::elect(now, draft),
        )?;
    }
    Ok(plan.into_records())
}

/// Records why a broker cannot upload, for the check of the cluster. Returns no record if nothing changes.
pub(crate) fn report_store(
    image: &Image,
    broker: BrokerId,
    problem: Option<StoreProblem>,
) -> Result<Vec<Record>, Refusal> {
    image.broker(broker).ok_or(Refusal::UnknownBroker { broker })?;
    let is_new = image.tiering().problems().get(&broker).copied() != problem;
    Ok(Vec::from_iter(is_new.then(|| StoreProblemChanged { broker, problem }.into())))
}
