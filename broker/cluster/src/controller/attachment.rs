//! Attaches the store to a cluster that has lost metadata, was restored, or is new.
//!
//! `docs/reference/glossary.md` explains catalogs and take-overs. An attach has these steps:
//!
//! 1. If the newest catalog is unknown, its heads replace all heads, and its tiered topics get its
//!    settings or are created. They keep the retention that was in force, whatever this cluster's
//!    defaults are, but an existing topic keeps its safer settings. If that may cost the cluster
//!    records of its own, the order must accept the loss.
//! 2. The leader epochs of tiered partitions rise above the catalog's, and their replicas are
//!    compared as after a recovery.
//! 3. The cluster forgets its own catalogs, so it only reads the store. To take the store over, it
//!    then writes a catalog of the next *era*, a range of numbers that the former owner cannot
//!    reach; its partitions get leaders once that catalog is written.
//! 4. The disks keep their records until the leaders have read them in the store. So no earlier
//!    report of damage is lost with the heads that step 1 replaces.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::mirror::EPOCHS_SKIPPED;
use thalweg_protocol::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName, TopicPartition,
};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::Head;
use thalweg_storage::object::{AttachPoint, PendingMarker};
use thalweg_verdicts::table::attach as codes;
use thalweg_verdicts::{Finding, Ruling, Subject, Verdict};

use super::partition_draft::PartitionDraft;
use super::placement::{Placement, index};
use super::plan::ControllerPlan;
use super::topic_settings::TopicSettings;
use super::{Refusal, Rules, heads, replicas, trash};
use crate::metadata::catalog::Catalog;
use crate::metadata::field::fields;
use crate::metadata::image::{Factor, Image, Topic};
use crate::metadata::record::{
    HeadsChanged, MetadataRecord, PartitionsAdded, StoreClaimChanged, TopicCreated, TopicsGone,
};
use crate::metadata::tiering::{CatalogName, ERA_LENGTH, KnownCatalog, Ownership, StoreClaim};

/// The leader epochs that a cluster skips if it only reads the store. Another cluster may take over
/// from the same catalog, and leaders tell the two histories apart only by their epochs.
const READER_EPOCHS_SKIPPED: i32 = EPOCHS_SKIPPED + 10_000;

/// The highest leader epoch after such an attachment, which a script may repeat without end. The
/// remaining epochs are for a take-over and for elections.
const READER_EPOCH_MAX: i32 = i32::MAX - 10 * EPOCHS_SKIPPED;

fields! {
    #[derive(Default)]
    pub struct AttachOrder {
        /// The newest catalog in the store, with its bytes.
        pub newest: Option<(CatalogName, Bytes)>,
        /// Whether the cluster writes to the store afterwards.
        pub take_over: bool,
        /// Whether the cluster keeps its own heads, although the catalog is unknown, damaged or
        /// missing.
        pub ignore_catalog: bool,
        /// Whether the catalog may replace records that only this cluster has.
        pub discard_local: bool,
        /// An older catalog that takes the place of the newest catalog.
        pub chosen: Option<(CatalogName, Bytes)> = since 6 else None,
        /// The markers of the transactions that are open at the end of each partition's objects,
        /// read from the objects if the adopted catalog lacks them.
        pub pending_markers: Vec<(TopicPartition, Vec<PendingMarker>)> = since 6 else Vec::new(),
    }

    /// The effect of an [`AttachOrder`].
    #[derive(Default)]
    pub struct Attachment {
        /// The newest catalog, if it can be read.
        pub catalog: Option<KnownCatalog>,
        /// False if the cluster owns the store already.
        pub is_changed: bool,
        /// Whether the catalog's heads replace those of the cluster.
        pub is_adopted: bool,
        /// The number of tiered partitions afterwards.
        pub partitions: u32,
        pub created: Vec<TopicName>,
        /// Tiered topics of the catalog that this cluster has deleted. An id is never used again.
        pub skipped: Vec<TopicName>,
        pub replaced: Vec<ReplacedRange>,
    }

    /// Offsets at which records of this cluster may be lost.
    pub struct ReplacedRange {
        pub topic: TopicName,
        pub partition: PartitionIndex,
        pub start: Offset,
        pub end: Offset,
    }
}

impl AttachOrder {
    /// The options of the order that accept findings.
    pub fn given_options(&self) -> Vec<&'static str> {
        Vec::from_iter(self.discard_local.then_some(codes::DISCARD_LOCAL))
    }
}

impl Attachment {
    /// Names the replaced records, and the topics that a take-over leaves behind.
    pub fn verdict(&self, take_over: bool) -> Verdict {
        let replaced =
            self.replaced.iter().map(|range| Finding::new(codes::REPLACED, range.subject()));
        let skipped = self.skipped.iter().filter(|_| take_over);
        let skipped = skipped
            .map(|topic| Finding::new(codes::DELETED_TOPIC, Subject::Topic(topic.to_string())));
        replaced.chain(skipped).collect()
    }
}

impl ReplacedRange {
    /// The subject has no end, because a log that starts over loses its later records, too.
    pub fn subject(&self) -> Subject {
        let partition = self.partition.get().cast_unsigned();
        Subject::records_from(self.topic.to_string(), partition, self.start.get())
    }
}

/// Returns the warnings of an attach, or one refusal with all findings that are not accepted.
pub fn rule_on_attach(verdict: &Verdict, given_options: &[&str]) -> Result<Vec<String>, Refusal> {
    let Ruling { refusals, warnings, .. } = verdict.rule(given_options);
    if refusals.is_empty() {
        return Ok(warnings);
    }
    Err(Refusal::Attach { reason: refusals.join(". Also, ") })
}

pub(crate) fn attach(
    image: &Image,
    order: &AttachOrder,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, Attachment), Refusal> {
    let claim = image.tiering().claim();
    let given_options = order.given_options();
    let newest = order.newest.as_ref().map(|(name, _)| *name);
    let catalog = read_catalog(order)?;
    let mut attachment =
        Attachment { catalog: catalog.as_ref().map(Catalog::label), ..Attachment::default() };
    let ownership = image.tiering().ownership(newest);
    let is_waiting = !claim.awaiting.is_empty() || claim.take_over.is_some();
    attachment.is_changed = ownership != Ownership::Owner || is_waiting;
    attachment.is_adopted = ownership == Ownership::Foreign && !order.ignore_catalog;
    if planted(Defect::AttachKeepsHeads) {
        attachment.is_adopted = false;
    }
    check_choice(order, ownership)?;
    rule_on_attach(&catalog_verdict(image, order), &given_options)?;
    let mut plan = ControllerPlan::on(image);
    if let Some(catalog) = catalog.as_ref().filter(|_| attachment.is_adopted) {
        attachment.replaced = replaced_ranges(image, catalog.image());
        adopt(&mut plan, catalog, rules, &mut attachment)?;
        rule_on_attach(&attachment.verdict(order.take_over), &given_options)?;
    }
    if attachment.is_changed {
        // With an older catalog chosen, the epochs must still exceed those of the newest catalog.
        let passed_over = order.newest.as_ref().filter(|_| order.chosen.is_some());
        let passed_over = passed_over.and_then(|(name, bytes)| Catalog::decode(*name, bytes).ok());
        let catalogs: Vec<_> = catalog.into_iter().chain(passed_over).collect();
        let skipped = if order.take_over { EPOCHS_SKIPPED } else { READER_EPOCHS_SKIPPED };
        plan.change_partitions(
            |_| true,
            |_, topic, draft| skip_epochs(topic, &catalogs, skipped, draft),
        )?;
        if !order.take_over {
            check_epochs_remain(plan.image())?;
        }
        plan.add(trash::remove_expiries(plan.image()))?;
        plan.add(add_attach_points(plan.image(), order))?;
        let with_heads: Vec<_> =
            plan.image().tiering().heads().map(|(topic_partition, _)| topic_partition).collect();
        plan.add(heads::suspect(plan.image(), &with_heads, true))?;
        let claim = StoreClaim {
            awaiting: if order.take_over { tiered_ids(plan.image()) } else { Vec::new() },
            take_over: order.take_over.then(|| first_number(image, newest)),
            attachments: claim.attachments.saturating_add(1),
            ..StoreClaim::default()
        };
        change_claim(&mut plan, claim)?;
    }
    let partitions: usize = plan.image().tiered_topics().map(|it| it.partitions.len()).sum();
    attachment.partitions = u32::try_from(partitions).unwrap_or(u32::MAX);
    Ok((plan.into_records(), attachment))
}

/// Adds an attach point to each head: the offset and the leader epochs at which the objects
/// continue after this attachment. Also adds the pending markers that the catalog lacks.
fn add_attach_points(image: &Image, order: &AttachOrder) -> Vec<MetadataRecord> {
    let marked = |(topic_partition, head): (TopicPartition, Head)| {
        let last_epoch = head.last.map_or(LeaderEpoch::UNCHECKED, |last| last.name.epoch);
        let next_epoch = image.partition(topic_partition)?.leader_epoch;
        let attach_points =
            head.attach_points.with(AttachPoint { end: head.remote_end, last_epoch, next_epoch });
        Some((topic_partition, Some(Head { attach_points, ..head })))
    };
    let heads: Vec<_> = image.tiering().heads().filter_map(marked).collect();
    let mut pending_markers = order.pending_markers.clone();
    pending_markers.retain(|(topic_partition, _)| image.tiering().head(*topic_partition).is_some());
    Vec::from_iter((!heads.is_empty()).then(|| HeadsChanged { heads, pending_markers }.into()))
}

/// The number of the first catalog after a take-over of a store with this `newest` catalog.
fn first_number(image: &Image, newest: Option<CatalogName>) -> u64 {
    let Some(newest) = newest else { return ERA_LENGTH };
    // The catalog of an earlier take-over may still arrive.
    let last = image.tiering().known_catalogs().fold(newest, Ord::max);
    if planted(Defect::AttachWithNextNumber) {
        return last.number + 1;
    }
    (last.era() + 1).saturating_mul(ERA_LENGTH).saturating_add(1)
}

fn check_choice(order: &AttachOrder, ownership: Ownership) -> Result<(), Refusal> {
    if order.chosen.is_none() || ownership != Ownership::Owner {
        return Ok(());
    }
    let reason = "this cluster has written the newest catalog; attach a new cluster to return to an older catalog";
    Err(Refusal::Attach { reason: reason.to_owned() })
}

/// Judges whether the order may ignore, or adopt, a catalog that this cluster does not know.
pub(super) fn catalog_verdict(image: &Image, order: &AttachOrder) -> Verdict {
    let mut verdict = Verdict::default();
    let tiering = image.tiering();
    let newest = order.newest.as_ref().map(|(name, _)| *name);
    let is_foreign = tiering.ownership(newest) == Ownership::Foreign;
    let Some(newest) = newest.filter(|_| is_foreign) else { return verdict };
    if order.ignore_catalog {
        let has_objects = tiering.heads().any(|(_, head)| head.last.is_some());
        if order.take_over && !has_objects {
            verdict.add(Finding::new(codes::IGNORED_STORE, Subject::Everything));
        }
    } else if let Some(own) = tiering.claim().written.filter(|own| own.name > newest) {
        let outdated = Finding::new(codes::OUTDATED_CATALOG, Subject::Everything);
        verdict.add(outdated.with("newest", newest).with("own", own.name));
    }
    verdict
}

/// Keeps the tiered partitions from getting leaders until the store is attached, because the store
/// may have records that the metadata does not know. A cluster with a new id does not keep the
/// names of catalogs.
pub(super) fn await_store(plan: &mut ControllerPlan, keeps_catalogs: bool) -> Result<(), Refusal> {
    let image = plan.image();
    if !image.uses_store() {
        return Ok(());
    }
    let kept = if keeps_catalogs { image.tiering().claim().clone() } else { StoreClaim::default() };
    let claim = StoreClaim { awaiting: tiered_ids(image), take_over: None, ..kept };
    change_claim(plan, claim)
}

fn change_claim(plan: &mut ControllerPlan, claim: StoreClaim) -> Result<(), Refusal> {
    let revision = plan.image().tiering().claim().revision.wrapping_add(1);
    plan.add(vec![StoreClaimChanged { claim: StoreClaim { revision, ..claim } }.into()])
}

fn tiered_ids(image: &Image) -> Vec<TopicId> {
    image.tiered_topics().map(|topic| topic.id).collect()
}

fn read_catalog(order: &AttachOrder) -> Result<Option<Catalog>, Refusal> {
    let source = order.chosen.as_ref().or(order.newest.as_ref());
    let reason = match source.map(|(name, bytes)| Catalog::decode(*name, bytes)) {
        Some(Ok(catalog)) => return Ok(Some(catalog)),
        _ if order.ignore_catalog => return Ok(None),
        Some(Err(error)) => format!(
            "{error}; `thalweg remote catalogs` lists the other catalogs, and --catalog chooses among them"
        ),
        None => "it has no catalog; check the bucket and the prefix in tiering.url, and that a folder is mounted. If the \
                 store is new, or lost for good, use --ignore-catalog"
            .to_owned(),
    };
    Err(Refusal::Attach { reason })
}

/// Carries out step 2 for one partition.
fn skip_epochs(topic: &Topic, catalogs: &[Catalog], skipped: i32, draft: &mut PartitionDraft<'_>) {
    if planted(Defect::AttachKeepsEpochs) {
        return draft.compare_again(1);
    }
    let topic_partition = TopicPartition::new(topic.id, draft.entry().index);
    // A topic that is not tiered may have objects, too, and may be tiered later.
    if let Some(epoch) =
        catalogs.iter().filter_map(|catalog| catalog.leader_epoch(topic_partition)).max()
    {
        draft.raise_above(epoch);
    }
    if topic.is_tiered() {
        draft.compare_again(skipped);
    }
}

fn check_epochs_remain(image: &Image) -> Result<(), Refusal> {
    let exhausted = image.tiered_topics().find(|topic| {
        topic.partitions.iter().any(|partition| partition.leader_epoch.get() > READER_EPOCH_MAX)
    });
    let Some(topic) = exhausted else { return Ok(()) };
    let reason = format!(
        "topic {} would run out of leader epochs, which last for about 2,000 attachments; attach \
         a new cluster instead",
        topic.name
    );
    Err(Refusal::Attach { reason })
}

/// Carries out step 1: takes topics, deletions and heads from the catalog.
fn adopt(
    plan: &mut ControllerPlan,
    catalog: &Catalog,
    rules: &Rules,
    attachment: &mut Attachment,
) -> Result<(), Refusal> {
    for stored in catalog.image().tiered_topics() {
        if plan.image().was_deleted(stored.id) {
            attachment.skipped.push(stored.name.clone());
            continue;
        }
        let settings = TopicSettings::adopted(catalog, stored, plan.image(), &rules.topic_defaults);
        if plan.image().topic(stored.id).is_none() {
            plan.add(vec![empty_topic(plan.image(), stored)?])?;
            attachment.created.push(stored.name.clone());
        }
        adopt_topic(plan, stored, &settings, rules)?;
    }
    let catalog = catalog.image();
    let image = plan.image();
    let is_news = |id: &TopicId| image.topic(*id).is_none() && !image.was_deleted(*id);
    let topics = catalog.deleted.iter().copied().filter(is_news).collect();
    let mut heads = catalog.tiering().heads_since(image.tiering());
    heads.retain(|(topic_partition, _)| image.partition(*topic_partition).is_some());
    let mut pending_markers = catalog.tiering().all_pending_markers();
    pending_markers.retain(|(topic_partition, _)| image.partition(*topic_partition).is_some());
    plan.add(vec![TopicsGone { topics }.into(), HeadsChanged { heads, pending_markers }.into()])
}

/// Judges whether a topic that only the catalog has can get its name.
pub(super) fn name_verdict(image: &Image, name: &str) -> Verdict {
    let taken = Finding::new(codes::NAME_TAKEN, Subject::Topic(name.to_owned()));
    Verdict::from_iter(image.topic_named(name).is_some().then_some(taken))
}

/// The topic without partitions.
fn empty_topic(image: &Image, stored: &Topic) -> Result<MetadataRecord, Refusal> {
    let name = stored.name.clone();
    rule_on_attach(&name_verdict(image, name.as_str()), &[])?;
    let created = TopicCreated {
        topic: stored.id,
        name,
        internal: false,
        configs: stored.configs.as_ref().clone(),
        partitions: Vec::new(),
        factor: Some(Factor::new(stored.replication_factor(), stored.is_automatic())),
        created: stored.created,
        trashed: stored.trashed.clone(),
        first_leader_epoch: stored.first_leader_epoch,
    };
    Ok(created.into())
}

/// Gives a topic the partitions that it has in the catalog, and the `settings`.
fn adopt_topic(
    plan: &mut ControllerPlan,
    stored: &Topic,
    settings: &TopicSettings,
    rules: &Rules,
) -> Result<(), Refusal> {
    let find = |plan: &ControllerPlan| {
        plan.image()
            .topic(stored.id)
            .map(Arc::clone)
            .ok_or(Refusal::UnknownTopicId { id: stored.id })
    };
    let topic = find(plan)?;
    let missing = topic.partitions.len()..stored.partitions.len();
    if !missing.is_empty() {
        let mut placement = Placement::of_topic(plan.image(), &topic);
        if !placement.has_live_broker() {
            return Err(Refusal::NoBroker { name: stored.name.clone() });
        }
        let factor = topic.replication_factor().min(placement.broker_count());
        let partitions: Vec<_> = missing.map(|at| placement.place(index(at), factor)).collect();
        plan.add(vec![PartitionsAdded { topic: stored.id, partitions }.into()])?;
    }
    let topic = find(plan)?;
    let configs = settings.to_stored(topic.replicas_min());
    plan.add(replicas::reconfigure(&topic, configs, rules))
}

fn replaced_ranges(image: &Image, catalog: &Image) -> Vec<ReplacedRange> {
    let ranges = image.partitions().filter_map(|(topic, partition)| {
        let topic_partition = TopicPartition::new(topic.id, partition.index);
        let takes_writes = !image.tiering().is_awaiting(topic.id)
            || partition.leader != BrokerId::NONE
            || !partition.isr.is_empty();
        let Range { start, end } = estimate_replaced(
            image.tiering().head(topic_partition),
            catalog.tiering().head(topic_partition),
            takes_writes,
        )?;
        Some(ReplacedRange {
            topic: topic.name.clone(),
            partition: topic_partition.partition,
            start,
            end,
        })
    });
    ranges.collect()
}

/// The offsets at which adopting the `stored` head may cost a partition records.
///
/// A partition that takes writes may have other records than the catalog's objects, and then loses
/// its later records, too. And the disks may no longer have the records that only this cluster's
/// own catalog lists.
pub fn estimate_replaced(
    own: Option<Head>,
    stored: Option<Head>,
    takes_writes: bool,
) -> Option<Range<Offset>> {
    let own_end = own.map_or(Offset::ZERO, |head| head.remote_end);
    let stored_end = stored.map_or(Offset::ZERO, |head| head.remote_end);
    let forked =
        own.zip(stored).filter(|(own, stored)| stored.last.is_some() && stored.last != own.last);
    let offsets = if let Some((own, stored)) = forked.filter(|_| takes_writes) {
        // Both clusters may have uploaded, and the heads do not tell where their histories part.
        own.log_start.min(stored.log_start)..own_end.max(stored_end)
    } else if takes_writes && own_end < stored_end {
        own_end..stored_end
    } else {
        own.map(|head| stored_end.max(head.log_start)..head.saved_end)?
    };
    (!offsets.is_empty()).then_some(offsets)
}
