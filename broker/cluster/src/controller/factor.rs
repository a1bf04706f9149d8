//! Changes the replication factor of a topic by moves, and stores the factor that results from moves.

use thalweg_protocol::BrokerId;

use super::partition_draft::PartitionDraft;
use super::placement::Placement;
use super::plan::Plan;
use super::topic_settings::TopicSettings;
use super::{Refusal, Rules, moves, replicas};
use crate::metadata::image::{Factor, Image, Topic};
use crate::metadata::moves::MoveReason;
use crate::metadata::record::Record;

/// Starts a move for each partition that would not have `factor` replicas. A move that is under way keeps as much of its target
/// as it can.
pub(super) fn start_moves(image: &Image, topic: &Topic, factor: usize) -> Vec<Record> {
    let mut placement = Placement::of_topic(image, topic);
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

/// Stores the factor of a topic whose replicas have changed since `before`, and the settings that depend on its replicas.
pub(super) fn store(
    plan: &mut Plan,
    before: &Topic,
    factor: Option<Factor>,
    rules: &Rules,
) -> Result<(), Refusal> {
    plan.add(Vec::from_iter(factor.and_then(|it| replicas::factor_record(before, it))))?;
    let Some(topic) = plan.image().topic(before.id) else { return Ok(()) };
    let mut settings = TopicSettings::of(before, &rules.topic_defaults);
    // During a move, even a topic with the factor 1 has several replicas, which must agree on its durability.
    let longest = topic.partitions.iter().map(|partition| partition.replicas.len()).max();
    settings.keep_defaults(longest.unwrap_or(1));
    let minimum = topic.insync_replicas_min().min(topic.replication_factor());
    let configs = settings.to_stored(minimum, plan.image().metadata_version());
    plan.add(replicas::reconfigure(topic, configs, rules))?;
    replicas::raise_minimum(plan, before.id, rules)
}
