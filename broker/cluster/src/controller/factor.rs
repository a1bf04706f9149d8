//! Changes the replication factor of a topic by moves, and stores the factor that results from
//! moves.

use std::cmp::Ordering;

use thalweg_protocol::BrokerId;

use super::partition_draft::PartitionDraft;
use super::placement::Placement;
use super::plan::ControllerPlan;
use super::topic_settings::TopicSettings;
use super::{Refusal, Rules, moves, replicas};
use crate::metadata::image::{Factor, Image, Topic};
use crate::metadata::moves::{Move, MoveReason};
use crate::metadata::record::MetadataRecord;
use crate::space::CopyRoom;

/// An operator's change of the number of replicas of one partition.
#[derive(Clone, Copy, Debug)]
pub(super) enum Resize {
    Shorter { replicas: usize },
    Longer,
}

impl Resize {
    /// The resize when an operator's move to named brokers finishes. Such a move counts only at its
    /// end, because it may be cancelled until then.
    pub(super) fn by_finishing(moving: &Move) -> Option<Self> {
        Self::between(&moving.from, &moving.to).filter(|_| moving.reason == MoveReason::Manual)
    }

    /// The resize that undoes a change of the factor when its move is cancelled. The new factor was
    /// stored at the start; if it stayed, the balancer would start the move again.
    pub(super) fn by_cancelling(moving: &Move) -> Option<Self> {
        Self::between(&moving.to, &moving.from).filter(|_| moving.reason == MoveReason::Factor)
    }

    fn between(old: &[BrokerId], new: &[BrokerId]) -> Option<Self> {
        match new.len().cmp(&old.len()) {
            Ordering::Less => Some(Self::Shorter { replicas: new.len() }),
            Ordering::Equal => None,
            Ordering::Greater => Some(Self::Longer),
        }
    }
}

/// Starts a move for each partition that would not have `factor` replicas. A move that is under way
/// keeps as much of its target as it can.
pub(super) fn start_moves(
    image: &Image,
    topic: &Topic,
    factor: usize,
    rules: &Rules,
) -> Vec<MetadataRecord> {
    let mut placement = Placement::of_topic(image, topic).weighing(&rules.fullness);
    let mut records = Vec::new();
    for partition in topic.partitions.iter().filter(|it| it.target().count() != factor) {
        let mut to: Vec<BrokerId> = partition.target().collect();
        if to.len() > factor {
            to = replicas::kept(image, partition, factor);
        } else {
            // A leaving replica needs no copying.
            let staying = partition.leaving().filter(|broker| !image.is_draining(*broker));
            to.extend(staying.take(factor - to.len()));
            let added = placement.extend(partition, factor - to.len());
            to.extend(added.iter().map(|replica| replica.broker));
        }
        let mut draft = PartitionDraft::new(topic, partition);
        moves::start(image, topic, to, MoveReason::Factor, &mut draft);
        records.extend(draft.finish());
    }
    records
}

/// Refuses a change of the factor whose new replicas do not fit on their brokers.
pub(super) fn check_room(
    image: &Image,
    before: &Topic,
    after: &Topic,
    rules: &Rules,
) -> Result<(), Refusal> {
    let mut room = CopyRoom::new(image, &rules.usage);
    for (old, new) in before.partitions.iter().zip(after.partitions.iter()) {
        room.admit_replicas(before, old, new.brokers()).map_err(|reason| Refusal::Placement {
            name: before.name.clone(),
            partition: old.index,
            reason,
        })?;
    }
    Ok(())
}

/// The topic's factor after these resizes. A single partition with fewer replicas lowers it, so
/// that the balancer does not add them again. It rises only once all partitions have more.
pub(super) fn after_resizes(topic: &Topic, resizes: &[Resize]) -> Option<Factor> {
    let factor = topic.replication_factor();
    let shortened = resizes.iter().filter_map(|resize| match resize {
        Resize::Shorter { replicas } => Some(*replicas),
        Resize::Longer => None,
    });
    let replicas = match shortened.min() {
        Some(shortest) => factor.min(shortest),
        None if resizes.is_empty() => factor,
        None => factor.max(topic.replicas_min()),
    };
    if replicas == factor { topic.factor } else { Some(Factor::new(replicas, false)) }
}

/// The factor of an automatic topic rises with the first partition that gets more replicas.
pub(super) fn after_growth(topic: &Topic, wanted: usize) -> Option<Factor> {
    if wanted <= topic.replication_factor() {
        return topic.factor;
    }
    let longest = topic.partitions.iter().map(|partition| partition.target().count()).max()?;
    Some(Factor::new(longest.clamp(topic.replication_factor(), wanted), topic.is_automatic()))
}

/// Stores the factor of a topic whose replicas have changed since `before`, and the settings that
/// depend on its replicas.
pub(super) fn store(
    plan: &mut ControllerPlan,
    before: &Topic,
    factor: Option<Factor>,
    rules: &Rules,
) -> Result<(), Refusal> {
    plan.add(Vec::from_iter(factor.and_then(|factor| replicas::factor_record(before, factor))))?;
    let Some(topic) = plan.image().topic(before.id) else { return Ok(()) };
    let mut settings = TopicSettings::of(before, &rules.topic_defaults);
    // During a move, even a topic with the factor 1 has several replicas, which must agree on its
    // durability.
    let longest = topic.partitions.iter().map(|partition| partition.replicas.len()).max();
    settings.keep_defaults(longest.unwrap_or(1));
    let minimum = topic.insync_replicas_min().min(topic.replication_factor());
    let configs = settings.to_stored(minimum);
    plan.add(replicas::reconfigure(topic, configs, rules))?;
    replicas::raise_minimum(plan, before.id, rules)
}
