//! Accepts [orders](crate::metadata::erasures) of erasure, and ends them.
//!
//! | request | accepted if | effect |
//! |---|---|---|
//! | order | the leader epoch is current; the topic is not internal, and no merge holds it; a protected topic takes no ranges | adds the ranges and the offsets below the log start, and raises the number, unless the request only repeats the open or the last order |
//! | confirm | the number and the partition epoch are current | records the copy; the last copy ends the order |
//!
//! Nothing revokes an order, so a replica carries it out whatever the settings have become.

use thalweg_config::{Restriction, TopicConfig, TopicConfigError, restrictions};
use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use super::partition_draft::PartitionDraft;
use super::plan::ControllerPlan;
use super::protection::check_unprotected;
use super::{Refusal, Rules, replicas};
use crate::metadata::erasures::{EndedErasures, ErasedCopy};
use crate::metadata::field::fields;
use crate::metadata::image::{Configs, Image, PartitionEpoch, Topic};
use crate::metadata::record::{ErasureConfirmed, ErasureEnded, ErasureOrdered, MetadataRecord};

/// The most ranges in all open orders. Every broker keeps them in memory, and every snapshot has
/// them.
const RANGES_MAX: usize = 100_000;

fields! {
    /// A leader's request to erase committed records.
    pub struct NewErasure {
        pub partition: TopicPartition,
        pub leader_epoch: LeaderEpoch,
        pub ranges: Vec<ErasedRange>,
        /// The leader's log start.
        pub log_start: Offset,
        pub now: TimestampMs,
    }

    /// A copy had none of an order's records when it was checked after an image with this number
    /// and this epoch.
    #[derive(Copy)]
    pub struct ErasureConfirmation {
        pub partition: TopicPartition,
        pub number: u64,
        pub partition_epoch: PartitionEpoch,
        pub copy: ErasedCopy,
    }
}

/// Returns the order's number with the records.
pub(crate) fn order_erasure(
    image: &Image,
    asked: &NewErasure,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, u64), Refusal> {
    let partition = asked.partition;
    let (topic, entry) = replicas::find(image, partition)?;
    check_topic(image, topic, asked, rules)?;
    if entry.leader_epoch != asked.leader_epoch {
        return Err(Refusal::OutdatedErasure { partition });
    }
    let has: usize = image.erasures().orders().map(|(_, order)| order.offsets.len()).sum();
    if !asked.ranges.is_empty() && has + asked.ranges.len() > RANGES_MAX {
        return Err(Refusal::TooManyErasures { has, max: RANGES_MAX });
    }
    // The local start of a leader that lacks the head is above records that the store still serves.
    let head_start = image.tiering().head(partition).map(|head| head.log_start);
    let deleted = ErasedRange {
        start: Offset::ZERO,
        end: head_start.map_or(asked.log_start, |start| start.min(asked.log_start)),
        leader_epoch: entry.leader_epoch,
        includes_earlier_epochs: true,
    };
    if asked.ranges.is_empty()
        && let Some(number) = covering_order(image, topic, partition, deleted, rules)
    {
        return Ok((Vec::new(), number));
    }
    let open = image.erasures().order(partition).map_or(0, |order| order.number);
    // With the index, a cluster that was recovered from older metadata rarely repeats a number.
    let number = image.index().get().max(open).max(image.erasures().ended(partition).last) + 1;
    let ordered = ErasureOrdered {
        partition,
        number,
        ordered: asked.now,
        ranges: asked.ranges.iter().copied().chain([deleted]).collect(),
        names_records: !asked.ranges.is_empty(),
    };
    let mut plan = ControllerPlan::on(image);
    plan.add(vec![ordered.into()])?;
    if topic.is_tiered() {
        // No object that was built before the order may join the head.
        let mut draft = PartitionDraft::new(topic, entry);
        draft.begin_epoch();
        plan.add(Vec::from_iter(draft.finish()))?;
    }
    Ok((plan.into_records(), number))
}

/// The number of the open order, or else of the last one, if it serves a request for the `deleted`
/// offsets alone. No order does in a later leader epoch, which may have other records at those
/// offsets, or in a compacted topic, which may have been compacted since its confirmations.
fn covering_order(
    image: &Image,
    topic: &Topic,
    partition: TopicPartition,
    deleted: ErasedRange,
    rules: &Rules,
) -> Option<u64> {
    let ended = image.erasures().ended(partition);
    let (number, range) = match image.erasures().order(partition) {
        Some(order) => (order.number, order.deleted()?),
        None => (ended.last, ended.deleted.filter(|_| ended.with_store == topic.is_tiered())?),
    };
    // The order itself has begun the next epoch of a tiered partition.
    let epoch = if topic.is_tiered() { range.leader_epoch.next() } else { range.leader_epoch };
    let config = TopicConfig::resolve(&rules.topic_defaults, &topic.configs);
    let covers = deleted.end <= range.end && deleted.leader_epoch <= epoch;
    (covers && !config.cleanup_policy.compacts()).then_some(number)
}

fn check_topic(
    image: &Image,
    topic: &Topic,
    asked: &NewErasure,
    rules: &Rules,
) -> Result<(), Refusal> {
    if topic.is_trashed() {
        return Err(Refusal::UnknownTopicId { id: topic.id });
    }
    let name = topic.name.clone();
    if topic.internal {
        return Err(Refusal::Internal { name, action: "erased from" });
    }
    // Without ranges, an order removes only the bytes of records that nobody can read.
    if !asked.ranges.is_empty() {
        check_unprotected(topic, "erasing its records")?;
    }
    if image.hold_of(topic.id).is_some() {
        let reason = "a merge is about to replace the topic; repeat the erasure afterwards";
        return Err(Refusal::Erasure { name, reason });
    }
    let config = TopicConfig::resolve(&rules.topic_defaults, &topic.configs);
    if !asked.ranges.is_empty() && config.cleanup_policy.compacts() {
        let reason = "the topic is compacted, so an older value of the key could come back; erase \
                      by key";
        return Err(Refusal::Erasure { name, reason });
    }
    Ok(())
}

/// Ignores the confirmations that do not count: an image shows that.
pub(crate) fn confirm_erasures(
    image: &Image,
    confirmations: &[ErasureConfirmation],
) -> Result<Vec<MetadataRecord>, Refusal> {
    let mut plan = ControllerPlan::on(image);
    for confirmation in confirmations {
        plan.add(Vec::from_iter(confirm(plan.image(), *confirmation)))?;
    }
    Ok(plan.into_records())
}

fn confirm(image: &Image, confirmation: ErasureConfirmation) -> Option<MetadataRecord> {
    let ErasureConfirmation { partition, number, partition_epoch, copy } = confirmation;
    let order = image.erasures().order(partition)?;
    let mut is_for_order = number == order.number;
    if planted(Defect::ConfirmOldOrder) {
        is_for_order = true;
    }
    let awaited = image.awaited_copies(partition);
    let is_current = image.partition(partition)?.partition_epoch == partition_epoch;
    if !is_for_order || !is_current || !awaited.contains(&copy) {
        return None;
    }
    if awaited != [copy] {
        return Some(ErasureConfirmed { partition, copy, partition_epoch }.into());
    }
    let mut ended = EndedErasures {
        last: order.number,
        deleted: order.deleted(),
        with_store: image.topic(partition.topic)?.is_tiered(),
        ..image.erasures().ended(partition)
    };
    if order.names_records {
        ended.last_with_records = order.number;
    }
    Some(ErasureEnded { partition, ended }.into())
}

/// Refuses settings under which an open order would not cover all copies.
pub(super) fn check_change(
    image: &Image,
    topic: &Topic,
    altered: &Configs,
    rules: &Rules,
) -> Result<(), Refusal> {
    if image.erasures().orders_of(topic.id).next().is_none() {
        return Ok(());
    }
    let before = TopicConfig::resolve(&rules.topic_defaults, &topic.configs);
    let after = TopicConfig::resolve(&rules.topic_defaults, altered);
    let refused = restrictions(&before, &after).into_iter().find_map(|it| match it {
        Restriction::Compaction => Some("switch compaction on"),
        Restriction::NoTiering => Some("switch tiering off"),
        _ => None,
    });
    refused.map_or(Ok(()), |change| {
        let reason = format!("records are being erased; {change} once that has ended");
        Err(Refusal::Config {
            name: topic.name.clone(),
            reason: TopicConfigError::Together(reason),
        })
    })
}
