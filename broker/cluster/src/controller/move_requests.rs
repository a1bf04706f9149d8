//! The requests about moves: checks them, and keeps the factor and the minimum of each topic in line with its partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_protocol::{BrokerId, TopicId, TopicPartition};

use super::partition_draft::PartitionDraft;
use super::plan::Plan;
use super::topic_settings::TopicSettings;
use super::{Each, Refusal, Rules, factor, manual_placement, moves, replicas};
use crate::metadata::field::{fields, variants};
use crate::metadata::image::{Factor, Image, Partition, PartitionEpoch, Topic};
use crate::metadata::moves::MoveReason;
use crate::metadata::record::Record;

fields! {
    /// The part of a request that concerns one partition.
    pub struct MoveOrder {
        pub partition: TopicPartition,
        /// The epoch on which the decision is based. The order is refused if the partition has changed since.
        pub partition_epoch: Option<PartitionEpoch>,
        pub action: MoveAction,
    }
}

variants! {
    pub enum MoveAction {
        /// Starts a move, or gives the current move another target. [`MoveReason::Manual`] also pins the partition.
        Start {
            /// The brokers after the move, the preferred leader first.
            to: Vec<BrokerId>,
            reason: MoveReason,
            /// Whether another number of replicas is refused.
            keeps_factor: bool,
        } = 1,
        /// Leads the current move back to the brokers before it. Changes nothing without a move.
        Cancel = 2,
        /// Leaves the partition to the balancer again.
        Unpin = 3,
    }
}

/// Carries out the orders. Each succeeds or fails separately; its result is whether it has changed the partition.
pub(crate) fn move_replicas(
    image: &Image,
    orders: &[MoveOrder],
    rules: &Rules,
) -> Result<(Vec<Record>, Each<bool>), Refusal> {
    let mut plan = Plan::on(image);
    // The topics with changed moves, and whether an operator's move is among them.
    let mut topics: BTreeMap<TopicId, bool> = BTreeMap::new();
    let results = plan.each(orders, |now, order| {
        let (topic, partition) = replicas::find(now, order.partition)?;
        let mut draft = PartitionDraft::new(topic, partition);
        let reason = carry_out(now, topic, order, rules, &mut draft)?;
        let record = draft.finish();
        let is_changed = record.is_some();
        if let Some(reason) = reason.filter(|_| is_changed) {
            *topics.entry(topic.id).or_default() |= reason.is_manual();
        }
        Ok((Vec::from_iter(record), is_changed))
    })?;
    for (id, is_manual) in topics {
        let Some((before, after)) = image.topic(id).zip(plan.image().topic(id)) else { continue };
        let factor = if is_manual {
            after_manual_moves(before, after)
        } else {
            after_growth(after, rules.wanted_factor(image, before))
        };
        factor::store(&mut plan, before, factor, rules)?;
    }
    Ok((plan.into_records(), results))
}

/// Finishes the moves that can finish. The result for a partition is whether its move has.
pub(crate) fn finish_moves(
    image: &Image,
    partitions: &[TopicPartition],
    rules: &Rules,
) -> Result<(Vec<Record>, Each<bool>), Refusal> {
    let mut plan = Plan::on(image);
    let results = plan.each(partitions, |now, at| {
        let (topic, partition) = replicas::find(now, *at)?;
        let mut draft = PartitionDraft::new(topic, partition);
        moves::finish(now, topic, &mut draft);
        let record = draft.finish();
        let has_finished = record.is_some();
        Ok((Vec::from_iter(record), has_finished))
    })?;
    for topic in partitions.iter().map(|at| at.topic).collect::<BTreeSet<_>>() {
        replicas::raise_minimum(&mut plan, topic, rules)?;
    }
    Ok((plan.into_records(), results))
}

/// Returns the reason of the move that the order has started or cancelled.
fn carry_out(
    image: &Image,
    topic: &Topic,
    order: &MoveOrder,
    rules: &Rules,
    draft: &mut PartitionDraft<'_>,
) -> Result<Option<MoveReason>, Refusal> {
    let partition = draft.entry();
    let current = partition.partition_epoch;
    if let Some(found) = order.partition_epoch.filter(|found| *found != current) {
        return Err(Refusal::StalePartition { partition: order.partition, found, current });
    }
    let (to, reason) = match (&order.action, &partition.moving) {
        (MoveAction::Start { to, reason, keeps_factor }, _) => {
            let (has, asked) = (partition.target().count(), to.len());
            if *keeps_factor && asked != has {
                let (name, partition) = (topic.name.clone(), partition.index);
                return Err(Refusal::OtherFactor { name, partition, has, asked });
            }
            (to.clone(), *reason)
        }
        (MoveAction::Cancel, Some(moving)) => (moving.from.clone(), moving.reason),
        (MoveAction::Cancel, None) => return Ok(None),
        (MoveAction::Unpin, _) => {
            draft.set_pinned(false);
            return Ok(None);
        }
    };
    check_target(image, topic, partition, &to, reason, rules).map_err(|reason| {
        Refusal::Placement { name: topic.name.clone(), partition: partition.index, reason }
    })?;
    if reason == MoveReason::Manual {
        draft.set_pinned(true);
    }
    moves::start(image, topic, to, reason, draft);
    Ok(Some(reason))
}

fn check_target(
    image: &Image,
    topic: &Topic,
    partition: &Partition,
    to: &[BrokerId],
    reason: MoveReason,
    rules: &Rules,
) -> Result<(), String> {
    manual_placement::check_brokers(image, to, |broker| partition.replica(broker).is_some())?;
    if !reason.is_manual() && partition.moving.as_ref().is_some_and(|it| it.reason.is_manual()) {
        return Err("an operator is moving it".to_owned());
    }
    let (asked, minimum) = (to.len(), topic.insync_replicas_min());
    if asked >= minimum.min(partition.target().count()) {
        return Ok(());
    }
    // A default follows the factor, as in `topic alter`. Tools such as Terraform lower a factor only by moves.
    if reason.is_manual() && !TopicSettings::of(topic, &rules.topic_defaults).sets_minimum() {
        return Ok(());
    }
    Err(format!(
        "min.insync.replicas is {minimum}, so the number of its replicas cannot fall to {asked}: lower that setting first"
    ))
}

/// An operator's list that is shorter than before lowers the factor at once, so that the balancer adds nothing to it. Longer
/// lists raise the factor once all partitions have them. A cancellation lowers only a factor that such lists may have raised.
fn after_manual_moves(before: &Topic, after: &Topic) -> Option<Factor> {
    let length = |partition: &Arc<Partition>| partition.target().count();
    let lengths = before.partitions.iter().map(length).zip(after.partitions.iter().map(length));
    let (factor, shortest) = (before.replication_factor(), lengths.clone().map(|it| it.1).min()?);
    let may_be_raised = !before.is_automatic() && lengths.clone().all(|(old, _)| old >= factor);
    let shortened = before
        .partitions
        .iter()
        .zip(after.partitions.iter())
        .filter(|&(old, new)| length(new) < length(old))
        .filter(|&(old, new)| may_be_raised || !cancels_manual_move(old, new))
        .map(|(_, new)| length(new))
        .min();
    let replicas = match shortened {
        Some(shortened) => factor.min(shortened),
        None if lengths.clone().any(|(old, new)| new > old) => factor.max(shortest),
        None => factor,
    };
    if replicas == factor { before.factor } else { Some(Factor::new(replicas, false)) }
}

fn cancels_manual_move(old: &Partition, new: &Partition) -> bool {
    old.moving.as_ref().is_some_and(|moving| {
        moving.reason == MoveReason::Manual && new.target().eq(moving.from.iter().copied())
    })
}

/// The factor of an automatic topic rises with the first partition that gets more replicas.
fn after_growth(topic: &Topic, wanted: usize) -> Option<Factor> {
    if wanted <= topic.replication_factor() {
        return topic.factor;
    }
    let longest = topic.partitions.iter().map(|partition| partition.target().count()).max()?;
    Some(Factor::new(longest.clamp(topic.replication_factor(), wanted), topic.is_automatic()))
}
