//! The source's evidence that a partition has no records beyond an offset.
//!
//! A high watermark proves nothing: a leader may have acknowledged records above it, and a broker
//! without its controller takes itself for the leader for ever. A partition's end is proven if:
//!
//! 1. all brokers that answer name the same leader and epoch;
//! 2. the leader has at least `min.insync.replicas` in-sync replicas, and all of them have
//!    answered;
//! 3. each of them tells its log end. A source that has only high watermarks lets no follower
//!    answer.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use thalweg_protocol::{BrokerId, Offset, PartitionIndex};

use crate::source::{BrokerView, PartitionView, Source, SourceError};

/// A partition of the source, with the name of its topic.
pub(super) type NamedSourcePartition = (String, PartitionIndex);

/// The log end, or the thing that is unproven.
pub(super) type Evidence = Result<Offset, String>;

/// The `min.insync.replicas` of the source's topics.
pub(super) type Minimums = BTreeMap<String, usize>;

pub(super) async fn minimums(source: &Source, topics: &[String]) -> Result<Minimums, SourceError> {
    let mut minimums = Minimums::new();
    for (topic, settings) in topics.iter().zip(source.topic_settings(topics).await?) {
        let settings = match settings {
            Err(error) if error.is_retriable() => return Err(error),
            settings => settings.unwrap_or_default(),
        };
        let found = settings.iter().find(|setting| setting.name == "min.insync.replicas");
        minimums
            .extend(found.and_then(|setting| Some((topic.clone(), setting.value.parse().ok()?))));
    }
    Ok(minimums)
}

/// Asks all brokers once. Returns the evidence in the order of the partitions.
pub(super) async fn gather(
    source: &Source,
    partitions: &[NamedSourcePartition],
    minimums: &Minimums,
) -> Vec<Evidence> {
    let mut topics: Vec<_> = partitions.iter().map(|(topic, _)| topic.clone()).collect();
    topics.dedup();
    let views = source.views(&topics).await;
    let minimum = |topic| minimums.get(topic).copied().unwrap_or(1);
    let agreed: Vec<_> = partitions.iter().map(|at| agreed(&views, at, minimum(&at.0))).collect();
    let mut asked: BTreeMap<BrokerId, Vec<NamedSourcePartition>> = BTreeMap::new();
    for (partition, view) in partitions.iter().zip(&agreed) {
        for broker in view.iter().flat_map(|view| &view.in_sync) {
            asked.entry(*broker).or_default().push(partition.clone());
        }
    }
    let calls = asked.iter().map(|(broker, partitions)| source.log_ends(*broker, partitions));
    let ends: BTreeMap<_, _> = asked.keys().copied().zip(join_all(calls).await).collect();
    let evidence = |(partition, view): (&NamedSourcePartition, Result<&PartitionView, String>)| {
        let mut end = Offset::ZERO;
        for broker in &view?.in_sync {
            let found = ends.get(broker).and_then(|ends| ends.get(partition));
            let silence = || format!("broker {broker} does not tell its log end");
            let found = found.ok_or_else(silence)?.as_ref();
            end = end.max(*found.map_err(|error| format!("{} ({error})", silence()))?);
        }
        Ok(end)
    };
    partitions.iter().zip(agreed).map(evidence).collect()
}

/// The leader's view of a partition, if the first two conditions hold.
fn agreed<'a>(
    views: &'a [BrokerView],
    partition: &NamedSourcePartition,
    minimum: usize,
) -> Result<&'a PartitionView, String> {
    let knowing = views.iter().filter_map(|view| Some((view, view.partitions.get(partition)?)));
    let knowing: Vec<_> = knowing.collect();
    let newest = knowing.iter().max_by_key(|(_, view)| view.leader.epoch);
    let (witness, newest) = newest.ok_or("no broker describes it")?;
    if let Some((other, _)) = knowing.iter().find(|(_, view)| view.leader != newest.leader) {
        return Err(format!(
            "the brokers at {} and {} disagree about its leader; stop the broker at {0} if it has lost its controller",
            other.address, witness.address
        ));
    }
    let view_of = |broker: BrokerId| {
        let found = knowing.iter().find(|(witness, _)| witness.broker == Some(broker));
        found.map(|(_, view)| *view).ok_or_else(|| format!("broker {broker} does not answer"))
    };
    let leader = newest.leader.broker.ok_or("it has no leader")?;
    let view = view_of(leader)?;
    let needed = minimum.min(view.replicas);
    if !view.in_sync.contains(&leader) || view.in_sync.len() < needed {
        let count = view.in_sync.len();
        return Err(format!(
            "it has {count} of the {} in-sync replicas that it needs",
            needed.max(1)
        ));
    }
    view.in_sync.iter().try_for_each(|broker| view_of(*broker).map(drop))?;
    Ok(view)
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::LeaderEpoch;

    use super::*;
    use crate::source::SourceLeader;

    /// Each view is a broker, with the leader, the epoch and the in-sync replicas that it names.
    fn check(views: &[(i32, i32, i32, &[i32])]) -> Result<(), String> {
        let partition = ("orders".to_owned(), PartitionIndex::new(0));
        let view = |&(broker, leader, epoch, in_sync): &(i32, i32, i32, &[i32])| {
            let leader = SourceLeader {
                broker: Some(BrokerId::new(leader)),
                epoch: Some(LeaderEpoch::new(epoch)),
            };
            let in_sync = in_sync.iter().copied().map(BrokerId::new).collect();
            let view = PartitionView { leader, replicas: 3, in_sync };
            BrokerView {
                address: format!("kafka-{broker}"),
                broker: Some(BrokerId::new(broker)),
                partitions: [(partition.clone(), view)].into(),
            }
        };
        agreed(&views.iter().map(view).collect::<Vec<_>>(), &partition, 2).map(drop)
    }

    #[test]
    fn one_stopped_broker_of_three_blocks_nothing() {
        assert_eq!(check(&[(1, 1, 4, &[1, 2]), (2, 1, 4, &[1, 2])]), Ok(()));
    }

    #[test]
    fn cut_off_leader_proves_nothing() {
        let cut_off = (1, 1, 4, &[1, 2, 3][..]);
        let disagreement = check(&[cut_off, (2, 2, 5, &[2, 3]), (3, 2, 5, &[2, 3])]).unwrap_err();
        assert!(disagreement.contains("stop the broker at kafka-1"), "{disagreement}");
        assert_eq!(check(&[cut_off]).unwrap_err(), "broker 2 does not answer");
    }

    #[test]
    fn too_few_in_sync_replicas_prove_nothing() {
        assert!(check(&[(1, 1, 4, &[1])]).unwrap_err().contains("1 of the 2 in-sync"));
        assert!(check(&[(1, 1, 4, &[])]).is_err());
        assert!(check(&[]).is_err());
    }
}
