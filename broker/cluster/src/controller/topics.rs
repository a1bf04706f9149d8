//! Creates, changes and deletes topics.

use std::sync::Arc;

use thalweg_config::{Durability, MirrorSettings, TopicConfig, TopicOverrides};
use thalweg_protocol::{LeaderEpoch, TopicId, TopicName};

use super::placement::{Placement, index};
use super::plan::ControllerPlan;
use super::topic_requests::{
    CreatedTopic, NewTopic, OFFSETS_TOPIC, SettingChange, TopicChange, TopicSelector,
};
use super::{
    Refusal, Rules, configs, erasure, factor, manual_placement, mirrors, omissions, protection,
    registry_topic, replicas, topic_rules,
};
use crate::metadata::image::{
    Configs, Factor, Image, MIN_INSYNC_REPLICAS, Partition, Topic, insync_replicas_min,
};
use crate::metadata::record::{MetadataRecord, PartitionsAdded, TopicCreated, TopicDeleted};
use crate::metadata::trashed::is_name_in_trash;

/// Creates a topic with the id `id`.
pub(crate) fn create(
    image: &Image,
    asked: &NewTopic,
    id: TopicId,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, CreatedTopic), Refusal> {
    let name = check_new_name(image, &asked.name, asked.internal)?;
    if asked.needs_metric_name && image.with_same_metric_name(&name).is_some() {
        return Err(Refusal::MetricName { name });
    }
    let has = image.live_topic_count();
    let max = rules.topics_max;
    // Groups must work in a cluster that has reached its limits.
    if has >= max && !asked.internal {
        return Err(Refusal::TooManyTopics { name, has, max });
    }
    let mut placement = Placement::new(image).weighing(&rules.fullness);
    // The first group must work, too, when all disks are full.
    if asked.internal && !placement.has_live_broker() {
        placement.admit_troubled_brokers(image);
    }
    let partitions = if asked.replicas.is_empty() {
        let partitions = asked.partitions.unwrap_or(rules.partitions_default);
        let count = check_partitions(image, &name, 0, partitions, rules)?;
        let replication_factor = factor_of_new_topic(image, &name, asked, rules)?;
        let replicas = check_replication_factor(&name, replication_factor, &placement)?;
        place(&mut placement, 0, count, replicas)
    } else {
        let lists = manual_placement::of_new_topic(&name, asked)?;
        let count = i32::try_from(lists.len()).unwrap_or(i32::MAX);
        check_partitions(image, &name, 0, count, rules)?;
        manual_placement::place(image, &name, &placement, 0, &lists, None)?
    };
    let replicas = partitions.first().map_or(1, |partition| partition.replicas.len());
    let configs = configs::of_new_topic(&name, replicas, asked, rules)?;
    mirrors::check_new(&name, &configs)?;
    protection::check_complete(&name, &configs, rules)?;
    let first_leader_epoch = image.leader_epoch_min(&name, id);
    let partitions = with_initial_epoch(partitions, first_leader_epoch, &configs);
    let partitions = with_eligible(partitions, &configs);
    registry_topic::check(image, &name, partitions.len(), &configs)?;
    registry_topic::check_validation(image, &name, &configs, rules)?;
    let created = CreatedTopic {
        id,
        name: name.clone(),
        partitions: i32::try_from(partitions.len()).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        configs: configs.clone(),
    };
    let record = TopicCreated {
        topic: id,
        name,
        internal: asked.internal,
        configs,
        partitions,
        factor: Some(Factor::new(replicas, is_automatic(asked))),
        created: asked.created,
        trashed: None,
        first_leader_epoch,
    };
    let records = vec![record.into()];
    if !image.settings().topic_rules().is_empty() {
        let mut plan = ControllerPlan::on(image);
        plan.add(records.clone())?;
        topic_rules::check_change(image, plan.image(), id, rules)?;
    }
    Ok((records, created))
}

/// Checks that a topic may get this name.
pub(super) fn check_new_name(
    image: &Image,
    name: &str,
    internal: bool,
) -> Result<TopicName, Refusal> {
    let name = TopicName::new(name)?;
    if name.as_str() == OFFSETS_TOPIC && !internal {
        return Err(Refusal::Internal { name, action: "created" });
    }
    if is_name_in_trash(name.as_str()) {
        return Err(Refusal::NameOfTrash { name });
    }
    if image.topic_named(name.as_str()).is_some() {
        return Err(Refusal::TopicExists { name });
    }
    Ok(name)
}

/// Whether the request leaves both the number of replicas and their minimum to the cluster.
fn is_automatic(asked: &NewTopic) -> bool {
    asked.replication_factor.is_none()
        && asked.replicas.is_empty()
        && asked.configs.iter().all(|(name, _)| name != MIN_INSYNC_REPLICAS)
}

/// The replication factor that the request names, or the default. While brokers of the `join` list
/// are still to register, the topic waits for those that it needs: it would begin with fewer
/// replicas, and might keep them.
fn factor_of_new_topic(
    image: &Image,
    name: &TopicName,
    asked: &NewTopic,
    rules: &Rules,
) -> Result<i16, Refusal> {
    let brokers = image.staying_brokers().count();
    let gone = image.removed_brokers().len() + image.draining().len();
    let expected = rules.brokers_listed.saturating_sub(gone).max(brokers);
    let default = i16::try_from(rules.replication_factor(expected)).unwrap_or(i16::MAX);
    let factor = asked.replication_factor.unwrap_or(default);
    if usize::try_from(factor).is_ok_and(|factor| brokers < factor && factor <= expected) {
        return Err(Refusal::BrokersAwaited { name: name.clone(), factor, brokers, expected });
    }
    Ok(factor)
}

impl Image {
    /// A topic whose name differs at most in dots and underscores, which Kafka's metrics do not
    /// tell apart. Extends only the spellings with which some name begins, so the search does not
    /// visit all topics.
    pub fn with_same_metric_name(&self, name: &TopicName) -> Option<&TopicName> {
        let first_from = |start: &str| self.topics.first_name_from(start);
        let mut words = name.as_str().split(['.', '_']);
        let mut starts = vec![words.next()?.to_owned()];
        for word in words {
            let longer = starts
                .iter()
                .flat_map(|start| [format!("{start}.{word}"), format!("{start}_{word}")]);
            let is_used =
                |start: &String| first_from(start).is_some_and(|it| it.as_str().starts_with(start));
            starts = longer.filter(is_used).collect();
        }
        starts.iter().find_map(|whole| first_from(whole).filter(|it| it.as_str() == whole))
    }
}

/// How a request changes the replication factor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FactorChange {
    /// The partitions have their new replicas when the request returns. Brokers use this only for
    /// changes without a factor.
    AtOnce,
    /// The request starts moves. Without a number, it makes the factor automatic.
    ByMoves,
}

/// Changes a topic. Returns no records if nothing changes.
pub(crate) fn alter(
    image: &Image,
    asked: &TopicChange,
    how: FactorChange,
    rules: &Rules,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let topic = find(image, &asked.name)?;
    if topic.internal {
        check_internal(topic, asked)?;
    }
    let mut plan = ControllerPlan::on(image);
    if let Some(factor) = asked.replication_factor {
        let factor = check_replication_factor(&topic.name, factor, &Placement::new(image))?;
        if how == FactorChange::ByMoves || topic.partitions.iter().any(|it| it.moving.is_some()) {
            plan.add(factor::start_moves(image, topic, factor, rules))?;
        } else {
            replicas::check_removal(topic, factor)?;
            let differs = |partition: &Partition| partition.replicas.len() != factor;
            plan.add(replicas::set_factor(image, topic, factor, rules, differs))?;
        }
        factor::check_room(image, topic, find(plan.image(), &asked.name)?, rules)?;
        let stored = topic.factor.map(|_| Factor::new(factor, false));
        plan.add(Vec::from_iter(stored.and_then(|factor| replicas::factor_record(topic, factor))))?;
    } else if how == FactorChange::ByMoves {
        let automatic = Factor::new(topic.replication_factor(), true);
        plan.add(Vec::from_iter(replicas::factor_record(topic, automatic)))?;
    }
    if let Some(partitions) = asked.partitions {
        let changed = find(plan.image(), &asked.name)?;
        let grown = grow(plan.image(), changed, partitions, asked, rules)?;
        plan.add(grown.into_iter().collect())?;
    }
    // Plan this even if no settings change: the minimum in force depends on the number of replicas.
    let altered = Arc::clone(find(plan.image(), &asked.name)?);
    let configs = configs::altered(image, topic, &altered, asked, rules)?;
    let configs = mirrors::keep_settings(topic, asked, configs)?;
    let configs = protection::check_change(topic, asked, configs, rules)?;
    erasure::check_change(image, topic, &configs, rules)?;
    omissions::check_replacement(topic, asked, &configs, rules)?;
    registry_topic::check(image, &topic.name, altered.partitions.len(), &configs)?;
    registry_topic::check_validation(image, &topic.name, &configs, rules)?;
    plan.add(replicas::reconfigure(&altered, configs, rules))?;
    if how == FactorChange::ByMoves {
        replicas::raise_minimum(&mut plan, topic.id, rules)?;
    }
    topic_rules::check_change(image, plan.image(), topic.id, rules)?;
    Ok(plan.into_records())
}

/// Deletes a topic for good. Returns its id with the record.
pub(crate) fn delete(
    image: &Image,
    selector: &TopicSelector,
) -> Result<(Vec<MetadataRecord>, TopicId), Refusal> {
    let topic = find_deletable(image, selector)?;
    Ok((vec![TopicDeleted { topic: topic.id }.into()], topic.id))
}

/// The topic, if it may be deleted. A topic in the trash is unknown, so that a repeated deletion
/// never purges.
pub(super) fn find_deletable<'a>(
    image: &'a Image,
    selector: &TopicSelector,
) -> Result<&'a Arc<Topic>, Refusal> {
    let topic = match selector {
        TopicSelector::Name { name } => find(image, name)?,
        TopicSelector::Id { id } => {
            image.live_topic(*id).ok_or(Refusal::UnknownTopicId { id: *id })?
        }
    };
    if topic.internal {
        return Err(Refusal::Internal { name: topic.name.clone(), action: "deleted" });
    }
    registry_topic::check_deletion(topic)?;
    protection::check_unprotected(topic, "deleting it")?;
    Ok(topic)
}

/// Protects `__consumer_offsets`: it must keep its partition count, because groups are assigned to
/// partitions by hash, it must stay compacted, because retention would delete offsets, and it must
/// stay synced, because a lost decision would tear a transaction.
fn check_internal(topic: &Topic, asked: &TopicChange) -> Result<(), Refusal> {
    let internal = |action| Refusal::Internal { name: topic.name.clone(), action };
    let has = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    if asked.partitions.is_some_and(|partitions| partitions != has) {
        return Err(internal("given more partitions"));
    }
    let changes_policy = match asked.configs.iter().find(|(key, _)| key == "cleanup.policy") {
        Some((_, change)) => {
            !matches!(change, SettingChange::Set { value } if value.trim() == "compact")
        }
        None => asked.replaces_configs,
    };
    if changes_policy {
        return Err(internal("given another cleanup.policy"));
    }
    if asked.configs.iter().any(|(name, change)| ends_syncing(name, change)) {
        return Err(internal("given another durability than synced"));
    }
    Ok(())
}

fn ends_syncing(name: &str, change: &SettingChange) -> bool {
    let SettingChange::Set { value } = change else { return false };
    let alone = Configs::from([(name.to_owned(), value.trim().to_owned())]);
    TopicConfig::resolve(&TopicOverrides::new(), &alone).durability != Durability::Synced
}

fn find<'a>(image: &'a Image, name: &str) -> Result<&'a Arc<Topic>, Refusal> {
    image.topic_named(name).ok_or_else(|| Refusal::UnknownTopic { name: name.to_owned() })
}

/// Adds partitions up to `count`, each with the topic's factor or a replica on every broker.
fn grow(
    image: &Image,
    topic: &Topic,
    count: i32,
    asked: &TopicChange,
    rules: &Rules,
) -> Result<Option<MetadataRecord>, Refusal> {
    let has = topic.partitions.len();
    let to = check_partitions(image, &topic.name, has, count, rules)?;
    if to == has && asked.must_grow {
        return Err(Refusal::SamePartitions { name: topic.name.clone(), has });
    }
    if to == has && asked.new_replicas.is_empty() {
        return Ok(None);
    }
    let mut placement = Placement::of_topic(image, topic).weighing(&rules.fullness);
    let replicas = topic.replication_factor().min(placement.broker_count());
    let partitions = if asked.new_replicas.is_empty() {
        let factor = i16::try_from(replicas).unwrap_or(i16::MAX);
        check_replication_factor(&topic.name, factor, &placement)?;
        place(&mut placement, has, to, replicas)
    } else {
        manual_placement::check_count(&topic.name, to - has, asked.new_replicas.len())?;
        let lists = &asked.new_replicas;
        manual_placement::place(image, &topic.name, &placement, has, lists, Some(replicas))?
    };
    let epoch_min = image.leader_epoch_min(&topic.name, topic.id);
    let partitions = with_initial_epoch(partitions, epoch_min, &topic.configs);
    let partitions = with_eligible(partitions, &topic.configs);
    Ok(Some(PartitionsAdded { topic: topic.id, partitions }.into()))
}

/// Starts new partitions at the lowest leader epoch that the name of their topic allows. In a
/// mirror, that epoch is also above those of the source.
fn with_initial_epoch(
    mut partitions: Vec<Arc<Partition>>,
    epoch_min: LeaderEpoch,
    configs: &Configs,
) -> Vec<Arc<Partition>> {
    let epoch = MirrorSettings::of(configs).initial_epoch().max(epoch_min);
    for partition in partitions.iter_mut().filter(|it| it.leader_epoch < epoch) {
        Arc::make_mut(partition).leader_epoch = epoch;
    }
    partitions
}

/// Makes the replicas on fenced brokers eligible where the ISR of a new partition is too small to
/// commit a record. Otherwise the loss of its first leader would leave the partition without a
/// leader for good.
fn with_eligible(mut partitions: Vec<Arc<Partition>>, configs: &Configs) -> Vec<Arc<Partition>> {
    let minimum = insync_replicas_min(configs);
    for partition in partitions.iter_mut().filter(|it| it.isr.len() < minimum) {
        let partition = Arc::make_mut(partition);
        partition.eligible = partition.brokers().filter(|it| !partition.isr.contains(it)).collect();
        partition.eligible.sort_unstable();
    }
    partitions
}

/// Checks the requested number of partitions for a topic that has `has`, and returns it.
fn check_partitions(
    image: &Image,
    name: &TopicName,
    has: usize,
    asked: i32,
    rules: &Rules,
) -> Result<usize, Refusal> {
    let max = rules.partitions_per_topic_max;
    let count = match usize::try_from(asked) {
        Ok(count) if count > 0 && asked <= max => count,
        _ => return Err(Refusal::Partitions { name: name.clone(), asked, max }),
    };
    if count < has {
        return Err(Refusal::Shrink { name: name.clone(), has, asked });
    }
    let more = count - has;
    let all = image.live_partition_count();
    let max = rules.partitions_max;
    if more > max.saturating_sub(all) && name.as_str() != OFFSETS_TOPIC {
        return Err(Refusal::TooManyPartitions { name: name.clone(), asked: more, has: all, max });
    }
    Ok(count)
}

/// Checks the requested replication factor, and returns it.
fn check_replication_factor(
    name: &TopicName,
    asked: i16,
    placement: &Placement,
) -> Result<usize, Refusal> {
    let brokers = placement.broker_count();
    if !placement.has_live_broker() {
        return Err(Refusal::NoBroker { name: name.clone() });
    }
    match usize::try_from(asked) {
        Ok(replicas) if (1..=brokers).contains(&replicas) => Ok(replicas),
        _ => Err(Refusal::ReplicationFactor { name: name.clone(), asked, brokers }),
    }
}

/// Places the partitions `from` (inclusive) to `to` (exclusive).
fn place(
    placement: &mut Placement,
    from: usize,
    to: usize,
    replicas: usize,
) -> Vec<Arc<Partition>> {
    (from..to).map(|at| placement.place(index(at), replicas)).collect()
}
