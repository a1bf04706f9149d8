//! Places partitions on the brokers that a request names, after checking them.

use std::sync::Arc;

use thalweg_protocol::{BrokerId, PartitionIndex, TopicName};

use super::placement::{Placement, index};
use super::{NewTopic, Refusal};
use crate::metadata::image::{Image, Partition};

/// The brokers of each partition of a new topic, in the order of the partitions.
pub(super) fn of_new_topic(
    name: &TopicName,
    asked: &NewTopic,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    let refuse = |partition, reason: String| refuse(name, partition, reason);
    let mut lists = asked.replicas.clone();
    lists.sort_by_key(|(partition, _)| *partition);
    if let Some((at, (found, _))) =
        lists.iter().enumerate().find(|(at, (partition, _))| *partition != index(*at))
    {
        let reason = "partitions must be numbered from 0, each once".to_owned();
        return Err(refuse(index(at).min(*found), reason));
    }
    if asked.partitions.is_some() || asked.replication_factor.is_some() {
        let reason = "name either the brokers or how many partitions and replicas there are";
        return Err(refuse(index(0), reason.to_owned()));
    }
    Ok(lists.into_iter().map(|(_, brokers)| brokers).collect())
}

/// Checks that the request names the brokers of each of the `added` partitions.
pub(super) fn check_count(name: &TopicName, added: usize, lists: usize) -> Result<(), Refusal> {
    if added == lists {
        return Ok(());
    }
    let reason = format!("{added} partitions are added, but the brokers of {lists} are named");
    Err(refuse(name, index(0), reason))
}

/// Creates the partitions from number `from` on, and pins them. Each needs as many `replicas` as
/// the others, and a live broker.
pub(super) fn place(
    image: &Image,
    name: &TopicName,
    placement: &Placement,
    from: usize,
    lists: &[Vec<BrokerId>],
    replicas: Option<usize>,
) -> Result<Vec<Arc<Partition>>, Refusal> {
    let replicas = replicas.or_else(|| lists.first().map(Vec::len)).unwrap_or_default();
    let mut partitions = Vec::with_capacity(lists.len());
    for (at, brokers) in (from..).zip(lists) {
        let refuse = |reason: String| refuse(name, index(at), reason);
        check_brokers(image, brokers, |_| false).map_err(refuse)?;
        if brokers.len() != replicas {
            let has = brokers.len();
            return Err(refuse(format!("it has {has} replicas, but the others have {replicas}")));
        }
        let mut partition = placement.place_on(index(at), brokers);
        if partition.leader == BrokerId::NONE {
            return Err(refuse("none of its brokers is alive and has space".to_owned()));
        }
        Arc::make_mut(&mut partition).pinned = true;
        partitions.push(partition);
    }
    Ok(partitions)
}

/// Checks that the brokers can hold the replicas of one partition. A draining broker can if it
/// `has_replica` already.
pub(super) fn check_brokers(
    image: &Image,
    brokers: &[BrokerId],
    has_replica: impl Fn(BrokerId) -> bool,
) -> Result<(), String> {
    if brokers.is_empty() {
        return Err("it needs at least one broker".to_owned());
    }
    for (position, &broker) in brokers.iter().enumerate() {
        if brokers[..position].contains(&broker) {
            return Err(format!("broker {broker} is named twice"));
        } else if image.broker(broker).is_none() {
            return Err(format!("there is no broker {broker}"));
        } else if image.is_draining(broker) && !has_replica(broker) {
            return Err(format!(
                "broker {broker} is draining: name another broker, or run `thalweg cluster drain {broker} --cancel`"
            ));
        }
    }
    Ok(())
}

fn refuse(name: &TopicName, partition: PartitionIndex, reason: String) -> Refusal {
    Refusal::Placement { name: name.clone(), partition, reason }
}
