//! Starts, cancels and finishes moves of replicas on request, and then adjusts each topic's
//! replication factor and `min.insync.replicas` to its partitions.
//!
//! A partition is pinned when an operator chooses its brokers.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_protocol::{BrokerId, TopicId, TopicPartition};

use super::factor::Resize;
use super::partition_draft::PartitionDraft;
use super::plan::ControllerPlan;
use super::topic_settings::TopicSettings;
use super::{Each, Refusal, Rules, factor, manual_placement, moves, replicas, topic_rules};
use crate::metadata::field::{fields, variants};
use crate::metadata::image::{Image, Partition, PartitionEpoch, Topic};
use crate::metadata::moves::{Move, MoveReason};
use crate::metadata::record::MetadataRecord;
use crate::space::CopyRoom;

fields! {
    /// The part of a request that concerns one partition.
    pub struct MoveOrder {
        pub partition: TopicPartition,
        /// The epoch on which the decision is based. The order is refused if the partition has
        /// changed since.
        pub partition_epoch: Option<PartitionEpoch>,
        pub action: MoveAction,
    }
}

variants! {
    pub enum MoveAction {
        /// Starts a move, or gives the current move another target. With [`MoveReason::Manual`],
        /// its end pins the partition.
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

/// The facts about a started or cancelled move on which the topic's factor depends.
struct Effect {
    reason: MoveReason,
    resize: Option<Resize>,
}

/// Carries out the orders. Each succeeds or fails separately; its result is whether it has changed
/// the partition.
pub(crate) fn move_replicas(
    image: &Image,
    orders: &[MoveOrder],
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, Each<bool>), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let mut topics: BTreeMap<TopicId, Vec<Effect>> = BTreeMap::new();
    let mut room = CopyRoom::new(image, &rules.usage);
    let results = plan.each(orders, |now, order| {
        let (topic, partition) = replicas::find(now, order.partition)?;
        let mut draft = PartitionDraft::new(topic, partition);
        let effect = carry_out(now, topic, order, rules, &mut room, &mut draft)?;
        let record = draft.finish();
        let is_changed = record.is_some();
        if let Some(effect) = effect.filter(|_| is_changed) {
            topics.entry(topic.id).or_default().push(effect);
        }
        Ok((Vec::from_iter(record), is_changed))
    })?;
    for (id, effects) in topics {
        let Some((before, after)) = image.topic(id).zip(plan.image().topic(id)) else { continue };
        let factor = if effects.iter().any(|effect| effect.reason.is_manual()) {
            let resizes: Vec<Resize> = effects.iter().filter_map(|effect| effect.resize).collect();
            factor::after_resizes(after, &resizes)
        } else {
            factor::after_growth(after, rules.wanted_factor(image, before))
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
) -> Result<(Vec<MetadataRecord>, Each<bool>), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let mut resized: BTreeMap<TopicId, Vec<Resize>> = BTreeMap::new();
    let results = plan.each(partitions, |now, topic_partition| {
        let (topic, partition) = replicas::find(now, *topic_partition)?;
        let mut draft = PartitionDraft::new(topic, partition);
        let finished = moves::finish(now, topic, &mut draft);
        if let Some(resize) = finished.as_ref().and_then(Resize::by_finishing) {
            resized.entry(topic.id).or_default().push(resize);
        }
        let record = draft.finish();
        let has_finished = record.is_some();
        Ok((Vec::from_iter(record), has_finished))
    })?;
    for (id, resizes) in resized {
        let Some((before, after)) = image.topic(id).zip(plan.image().topic(id)) else { continue };
        let factor = factor::after_resizes(after, &resizes);
        factor::store(&mut plan, before, factor, rules)?;
    }
    for topic in
        partitions.iter().map(|topic_partition| topic_partition.topic).collect::<BTreeSet<_>>()
    {
        replicas::raise_minimum(&mut plan, topic, rules)?;
    }
    Ok((plan.into_records(), results))
}

/// Returns `None` unless the order starts or cancels a move.
fn carry_out(
    image: &Image,
    topic: &Topic,
    order: &MoveOrder,
    rules: &Rules,
    room: &mut CopyRoom<'_>,
    draft: &mut PartitionDraft<'_>,
) -> Result<Option<Effect>, Refusal> {
    let partition = draft.entry();
    let current = partition.partition_epoch;
    if let Some(found) = order.partition_epoch.filter(|found| *found != current) {
        return Err(Refusal::StalePartition { partition: order.partition, found, current });
    }
    let refuse = |reason| Refusal::Placement {
        name: topic.name.clone(),
        partition: partition.index,
        reason,
    };
    let (to, reason, undone) = match (&order.action, &partition.moving) {
        (MoveAction::Start { to, reason, keeps_factor }, _) => {
            let has = partition.target().count();
            let asked = to.len();
            if *keeps_factor && asked != has {
                let name = topic.name.clone();
                let partition = partition.index;
                return Err(Refusal::OtherFactor { name, partition, has, asked });
            }
            if reason.is_manual() && !to.is_empty() {
                topic_rules::check_move(image, topic, has.min(partition.settled_count()), asked)?;
            }
            (to.clone(), *reason, None)
        }
        (MoveAction::Cancel, Some(moving)) => {
            (moving.from.clone(), moving.reason, Resize::by_cancelling(moving))
        }
        (MoveAction::Cancel, None) => return Ok(None),
        (MoveAction::Unpin, Some(moving)) if moving.pins() => {
            let reason =
                "the end of its move would pin it again: wait for that, or cancel the move";
            return Err(refuse(reason.to_owned()));
        }
        (MoveAction::Unpin, _) => {
            draft.set_pinned(false);
            return Ok(None);
        }
    };
    check_target(image, topic, partition, &to, reason, rules).map_err(refuse)?;
    if reason.is_manual() {
        room.admit_replicas(topic, partition, to.iter().copied()).map_err(refuse)?;
    }
    let finished = moves::start(image, topic, to, reason, draft);
    // An operator may also name the brokers that the partition has, which is no move.
    if matches!(order.action, MoveAction::Start { reason: MoveReason::Manual, .. })
        && draft.entry().moving.as_ref().is_none_or(Move::is_cancelled)
    {
        draft.set_pinned(true);
    }
    let resize = undone.or_else(|| finished.as_ref().and_then(Resize::by_finishing));
    Ok(Some(Effect { reason, resize }))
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
    let asked = to.len();
    let minimum = topic.insync_replicas_min();
    if asked >= minimum.min(partition.target().count()) {
        return Ok(());
    }
    // A `min.insync.replicas` that the topic does not set falls with the factor, as in
    // `topic alter`. Tools such as Terraform can lower a factor only by moves.
    let lowers_factor = reason == MoveReason::Manual && asked < partition.settled_count();
    if lowers_factor && !TopicSettings::of(topic, &rules.topic_defaults).sets_minimum() {
        return Ok(());
    }
    Err(format!(
        "min.insync.replicas is {minimum}, so the number of its replicas cannot fall to {asked}: lower that setting first"
    ))
}
