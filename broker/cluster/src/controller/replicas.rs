//! Changes the replicas of existing partitions: replication factor, rebuilds, and manual elections.
//!
//! Also adjusts the `min.insync.replicas` *in force*. That value is lower than the topic's setting
//! while the topic has too few replicas for the setting.

use std::sync::Arc;

use thalweg_config::TopicOverrides;
use thalweg_protocol::{BrokerId, DirectoryId, LeaderEpoch, TopicId, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use super::partition_draft::PartitionDraft;
use super::placement::Placement;
use super::plan::ControllerPlan;
use super::topic_settings::TopicSettings;
use super::{Each, OFFSETS_TOPIC, Refusal, Rules, configs, election};
use crate::metadata::image::{Configs, Factor, Image, Partition, PartitionEpoch, Replica, Topic};
use crate::metadata::record::{FactorChanged, MetadataRecord};

/// Refuses to remove replicas of a partition without a leader: the ones to remove may have records
/// that the others lack.
pub(super) fn check_removal(topic: &Topic, factor: usize) -> Result<(), Refusal> {
    let is_unsafe =
        |one: &&Arc<Partition>| one.leader == BrokerId::NONE && one.replicas.len() > factor;
    match topic.partitions.iter().find(is_unsafe) {
        Some(one) => Err(Refusal::Leaderless { name: topic.name.clone(), partition: one.index }),
        None => Ok(()),
    }
}

/// Gives each partition that `concerns` selects `factor` replicas at once, without a move. New
/// replicas start empty and join the ISR once they have caught up.
pub(super) fn set_factor(
    image: &Image,
    topic: &Topic,
    factor: usize,
    rules: &Rules,
    concerns: impl Fn(&Partition) -> bool,
) -> Vec<MetadataRecord> {
    let mut placement = Placement::of_topic(image, topic).weighing(&rules.fullness);
    let mut records = Vec::new();
    for partition in topic.partitions.iter().filter(|it| concerns(it)) {
        let has = partition.replicas.len();
        let mut draft = PartitionDraft::new(topic, partition);
        if has < factor {
            let mut replicas = partition.replicas.clone();
            replicas.extend(placement.extend(partition, factor - has));
            draft.set_replicas(replicas);
        } else {
            draft.set_brokers(&kept(image, partition, factor));
        }
        election::elect(image, &mut draft);
        records.extend(draft.finish());
    }
    records
}

/// Chooses the replicas that remain, in their order. Prefers the leader, then electable replicas,
/// then live ones.
pub(super) fn kept(image: &Image, partition: &Partition, factor: usize) -> Vec<BrokerId> {
    let mut ranked: Vec<BrokerId> = partition.target().collect();
    ranked.sort_by_key(|broker| {
        (
            *broker != partition.leader,
            !partition.isr.contains(broker),
            !partition.eligible.contains(broker),
            !partition.unclean.contains(broker),
            !partition.replica(*broker).is_some_and(|it| election::is_live(image, it)),
        )
    });
    ranked.truncate(factor);
    partition.target().filter(|broker| ranked.contains(broker)).collect()
}

/// The record that stores the factor of a topic; `None` if the topic has that factor.
pub(super) fn factor_record(topic: &Topic, factor: Factor) -> Option<MetadataRecord> {
    (topic.factor != Some(factor)).then(|| FactorChanged { topic: topic.id, factor }.into())
}

/// Gives internal topics as many replicas as new topics get, once there are enough brokers.
pub(super) fn grow_internal_topics(
    plan: &mut ControllerPlan,
    rules: &Rules,
) -> Result<(), Refusal> {
    let Some(topic) = plan.image().topic_named(OFFSETS_TOPIC).cloned() else { return Ok(()) };
    let brokers = plan.image().staying_brokers().count();
    let factor = rules.replication_factor(brokers);
    let is_short =
        |partition: &Partition| partition.moving.is_none() && partition.replicas.len() < factor;
    if !topic.partitions.iter().any(|partition| is_short(partition)) {
        return Ok(());
    }
    plan.add(set_factor(plan.image(), &topic, factor, rules, is_short))?;
    if let Some(old) = topic.factor {
        let replicas = factor.min(brokers).max(topic.replication_factor());
        plan.add(Vec::from_iter(factor_record(&topic, Factor::new(replicas, old.is_automatic))))?;
    }
    // `raise_minimum` follows, once the new replicas are in sync.
    let mut settings = TopicSettings::of(&topic, &rules.topic_defaults);
    settings.keep_defaults(factor);
    let configs = settings.to_stored(topic.insync_replicas_min());
    plan.add(configs::record(&topic, &configs).into_iter().collect())
}

/// Raises the `min.insync.replicas` in force of a topic that got more replicas, as far as every
/// partition has in-sync replicas. A higher value would make leaders refuse writes. A minimum that
/// nobody has set rises with the replicas.
pub(super) fn raise_minimum(
    plan: &mut ControllerPlan,
    id: TopicId,
    rules: &Rules,
) -> Result<(), Refusal> {
    let may_rise = |topic: &&Arc<Topic>| topic.internal || topic.factor.is_some();
    let Some(topic) = plan.image().topic(id).filter(may_rise) else { return Ok(()) };
    let in_force = topic.insync_replicas_min();
    let factor = topic.replication_factor();
    if in_force >= factor {
        return Ok(());
    }
    // Only the stored settings of an internal topic matter here.
    let no_defaults = TopicOverrides::new();
    let defaults = if topic.internal { &no_defaults } else { &rules.topic_defaults };
    let mut settings = TopicSettings::of(topic, defaults);
    let is_derived = topic.internal || settings.derives_minimum();
    if in_force >= settings.minimum() && !is_derived {
        return Ok(());
    }
    let replicas = topic.replicas_min().min(factor);
    if is_derived {
        settings.raise_minimum(Rules::insync_replicas_min(replicas));
    }
    // A default leaves a replica to spare, so it waits for the whole factor.
    if replicas < factor && !topic.internal && settings.derives_minimum() {
        return Ok(());
    }
    let in_sync = topic.partitions.iter().map(|partition| partition.isr.len());
    let minimum = in_sync.fold(settings.minimum().min(replicas), usize::min);
    if in_force >= minimum {
        return Ok(());
    }
    let configs = settings.to_stored(minimum);
    plan.add(configs::record(topic, &configs).into_iter().collect())
}

/// Lowers the `min.insync.replicas` in force of the topics that have fewer replicas. `before` is
/// the image before the request.
pub(super) fn limit_minimums(
    plan: &mut ControllerPlan,
    before: &Image,
    rules: &Rules,
) -> Result<(), Refusal> {
    let mut records = Vec::new();
    for topic in plan.image().topics() {
        let factor = topic.partitions.iter().map(|it| it.target().count()).max().unwrap_or(1);
        if let Some(old) = before.topic(topic.id).filter(|_| topic.insync_replicas_min() > factor) {
            let configs = TopicSettings::of(old, &rules.topic_defaults).to_stored(factor);
            records.extend(reconfigure(topic, configs, rules));
        }
    }
    plan.add(records)
}

/// The records that replace the stored settings of a topic, and adjust its partitions to them.
pub(super) fn reconfigure(topic: &Topic, configs: Configs, rules: &Rules) -> Vec<MetadataRecord> {
    let Some(record) = configs::record(topic, &configs) else { return Vec::new() };
    let changed = Topic { configs: Arc::new(configs), ..topic.clone() };
    let becomes_synced =
        configs::waits_for_syncs(&changed, rules) && !configs::waits_for_syncs(topic, rules);
    // The end of tiering begins a leader epoch. Otherwise a late request could add an object to a
    // topic that is tiered again, while that object is being deleted from the store.
    let mut ends_tiering = topic.is_tiered() && !changed.is_tiered();
    if planted(Defect::SwitchOffInSameEpoch) {
        ends_tiering = false;
    }
    let mut records = vec![record];
    for partition in &changed.partitions {
        let mut draft = PartitionDraft::new(&changed, partition);
        // If the ISR has enough members for a new minimum, records may be committed without the
        // eligible replicas, which are then no longer eligible. Without a leader nothing is
        // committed, so they remain eligible.
        if partition.leader != BrokerId::NONE {
            draft.set_isr(partition.isr.clone(), &[]);
        }
        // Until a replica has synced its log, a power loss can cost it committed records. The
        // controller may learn of that only after the topic has become `synced`.
        if becomes_synced {
            draft.await_sync();
        }
        if ends_tiering {
            draft.begin_epoch();
        }
        records.extend(draft.finish());
    }
    records
}

/// Orders a broker to create the folders of lost replicas again and to copy them from their
/// leaders. An empty list means all replicas in directories that the broker no longer has. A
/// replica without another copy is refused.
pub(crate) fn rebuild(
    image: &Image,
    broker: BrokerId,
    partitions: &[TopicPartition],
) -> Result<(Vec<MetadataRecord>, Each<TopicPartition>), Refusal> {
    let known = image.broker(broker).ok_or(Refusal::UnknownBroker { broker })?;
    let is_lost = |partition: &Partition| {
        partition.replica(broker).is_some_and(|replica| known.offline.contains(&replica.directory))
    };
    let lost = image.partitions().filter(|(_, partition)| is_lost(partition));
    let lost = lost.map(|(topic, partition)| TopicPartition::new(topic.id, partition.index));
    let asked = if partitions.is_empty() { lost.collect() } else { partitions.to_vec() };
    let mut plan = ControllerPlan::on(image);
    let results = plan.each(&asked, |now, topic_partition| {
        Ok((rebuild_one(now, broker, *topic_partition, false)?, *topic_partition))
    })?;
    Ok((plan.into_records(), results))
}

/// Like [`rebuild`], for replicas whose loss the operator accepts. The only replica of an internal
/// topic, which cannot be deleted, begins empty. Each replacement begins an epoch, so a late copy
/// of the request cannot delete the new log.
pub(crate) fn replace_lost(
    image: &Image,
    broker: BrokerId,
    partitions: &[(TopicPartition, LeaderEpoch)],
) -> Result<(Vec<MetadataRecord>, Each<TopicPartition>), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let results = plan.each(partitions, |now, &(partition, found)| {
        let current = find(now, partition)?.1.leader_epoch;
        if found != current {
            return Err(Refusal::StaleReplica { partition, broker, found, current });
        }
        Ok((rebuild_one(now, broker, partition, true)?, partition))
    })?;
    Ok((plan.into_records(), results))
}

/// Like [`rebuild`], without an operator: only if the partition has not changed since the decision,
/// and has `min.insync.replicas` other replicas that are in sync and healthy.
pub(crate) fn rebuild_in_place(
    image: &Image,
    broker: BrokerId,
    partitions: &[(TopicPartition, PartitionEpoch)],
) -> Result<(Vec<MetadataRecord>, Each<TopicPartition>), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let results = plan.each(partitions, |now, &(partition, found)| {
        let (topic, entry) = find(now, partition)?;
        let current = entry.partition_epoch;
        if found != current {
            return Err(Refusal::StalePartition { partition, found, current });
        }
        let is_copy = |replica: &&Replica| {
            replica.broker != broker
                && entry.isr.contains(&replica.broker)
                && election::is_healthy(now, replica)
        };
        let has = entry.replicas.iter().filter(is_copy).count();
        let needed = topic.insync_replicas_min();
        if has < needed || entry.leader == BrokerId::NONE {
            return Err(Refusal::TooFewCopies { partition, broker, needed });
        }
        Ok((rebuild_one(now, broker, partition, false)?, partition))
    })?;
    Ok((plan.into_records(), results))
}

/// Removes the replica from all lists before its broker deletes its records. Refuses this for the
/// last electable one.
fn rebuild_one(
    image: &Image,
    broker: BrokerId,
    topic_partition: TopicPartition,
    accept_loss: bool,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let (topic, partition) = find(image, topic_partition)?;
    if partition.replica(broker).is_none() {
        return Err(Refusal::NotReplica { partition: topic_partition, broker });
    }
    let mut others = partition.isr.iter().chain(&partition.eligible).filter(|one| **one != broker);
    let begins_empty = accept_loss && topic.internal && partition.is_only_copy(broker);
    if !begins_empty && (partition.leader == broker || others.next().is_none()) {
        return Err(Refusal::LastReplica { partition: topic_partition, broker });
    }
    let mut draft = PartitionDraft::new(topic, partition);
    draft.expel(broker);
    let mut replicas = partition.replicas.clone();
    for replica in replicas.iter_mut().filter(|replica| replica.broker == broker) {
        replica.directory = DirectoryId::NONE;
    }
    draft.set_replicas(replicas);
    if begins_empty {
        draft.lead_uncleanly(broker);
    } else {
        draft.begin_epoch();
    }
    Ok(draft.finish().into_iter().collect())
}

/// Elects leaders manually. An empty list means every partition; without `leader`, the best replica
/// is elected.
///
/// With `unclean`, a partition gets a leader that may lack committed records, which are then lost.
/// An existing leader is replaced only by a replica that is named, such as one that has halted
/// because the leader lacks its records.
pub(crate) fn elect(
    image: &Image,
    partitions: &[TopicPartition],
    leader: BrokerId,
    unclean: bool,
) -> Result<(Vec<MetadataRecord>, Each<BrokerId>), Refusal> {
    let all = image.partitions();
    let all = all.map(|(topic, partition)| TopicPartition::new(topic.id, partition.index));
    let asked = if partitions.is_empty() { all.collect() } else { partitions.to_vec() };
    let leaders: Vec<_> =
        asked.into_iter().map(|topic_partition| (topic_partition, leader)).collect();
    elect_leaders(image, &leaders, unclean, false)
}

/// Like [`elect`], with a leader for each partition. With `pin`, a named leader also becomes the
/// preferred leader, so that the balancer does not undo the election.
pub(crate) fn elect_leaders(
    image: &Image,
    leaders: &[(TopicPartition, BrokerId)],
    unclean: bool,
    pin: bool,
) -> Result<(Vec<MetadataRecord>, Each<BrokerId>), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let results = plan.each(leaders, |now, &(topic_partition, leader)| {
        let (topic, partition) = find(now, topic_partition)?;
        let mut draft = PartitionDraft::new(topic, partition);
        elect_one(now, leader, unclean, &mut draft)?;
        if pin && leader != BrokerId::NONE {
            draft.prefer_leader();
            draft.set_pinned(true);
        }
        let elected = draft.entry().leader;
        Ok((Vec::from_iter(draft.finish()), elected))
    })?;
    Ok((plan.into_records(), results))
}

/// Elects `leader`, or the best replica if that is `BrokerId::NONE`.
fn elect_one(
    image: &Image,
    leader: BrokerId,
    unclean: bool,
    draft: &mut PartitionDraft<'_>,
) -> Result<(), Refusal> {
    let refuse = |reason: String| Err(Refusal::Election { reason });
    let partition = draft.entry();
    let chosen = partition.replica(leader);
    if leader != BrokerId::NONE {
        let Some(replica) = chosen else {
            let brokers = partition.replicas.iter().map(|it| it.broker.to_string());
            let brokers = brokers.collect::<Vec<_>>().join(", ");
            return refuse(format!("broker {leader} has no replica; replicas are on {brokers}"));
        };
        if image.broker(leader).is_none_or(|it| it.fenced) {
            return refuse(format!("broker {leader} is fenced: start it first"));
        }
        if !election::is_live(image, replica) {
            return refuse(format!(
                "the log directory of the replica on broker {leader} is offline"
            ));
        }
    }
    let may_lead_cleanly = partition.isr.contains(&leader)
        || partition.leader == BrokerId::NONE && partition.eligible.contains(&leader);
    let further = partition.further_than(leader);
    if may_lead_cleanly && further.is_none() {
        draft.lead(leader);
    } else if let Some(further) = further.filter(|_| !unclean) {
        return refuse(format!(
            "broker {leader} may lack committed records: the log of broker {further} goes further"
        ));
    } else if unclean && chosen.is_none() && partition.leader != BrokerId::NONE {
        return refuse(format!("broker {} leads it: nothing needs to be lost", partition.leader));
    } else if unclean {
        match chosen.or_else(|| furthest(image, partition)).map(|replica| replica.broker) {
            Some(leader) => draft.lead_uncleanly(leader),
            None => return refuse("no replica is alive".to_owned()),
        }
    } else if leader != BrokerId::NONE {
        return refuse(format!("broker {leader} is not in sync and may lack committed records"));
    } else {
        election::elect(image, draft);
        election::improve(image, draft);
    }
    Ok(())
}

/// The live replica with the largest known log end.
pub(super) fn furthest<'a>(image: &Image, partition: &'a Partition) -> Option<&'a Replica> {
    let live = partition.replicas.iter().rev().filter(|one| election::is_live(image, one));
    live.max_by_key(|replica| partition.reported_end(replica.broker))
}

pub(super) fn find(
    image: &Image,
    topic_partition: TopicPartition,
) -> Result<(&Arc<Topic>, &Arc<Partition>), Refusal> {
    let found = image.topic(topic_partition.topic).zip(image.partition(topic_partition));
    found.ok_or(Refusal::UnknownPartition { partition: topic_partition })
}
