//! The topics of the source, and the leaders of their partitions.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use thalweg_protocol::kafka::metadata::TopicMetadata;
use thalweg_protocol::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

use super::brokers::Brokers;
use super::error::{SourceError, check};
use super::retry::Results;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    /// `None` before Kafka 2.8.
    pub id: Option<TopicId>,
    pub is_internal: bool,
    /// In the order of the partitions.
    pub partitions: Vec<Leader>,
}

/// The leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    /// `None` while the partition is offline.
    pub broker: Option<BrokerId>,
    /// `None` before Kafka 2.1.
    pub epoch: Option<LeaderEpoch>,
}

/// The leaders as of the last description of each topic.
#[derive(Debug, Default)]
pub(super) struct Leaders(Mutex<HashMap<String, Vec<Leader>>>);

impl Leaders {
    /// Describes all topics that the user may see, sorted by name.
    pub(super) async fn describe_all(&self, brokers: &Brokers) -> Result<Vec<Topic>, SourceError> {
        let described = brokers.metadata(None).await?.topics;
        // A topic has an error here only while it is being created or deleted.
        let mut topics: Vec<Topic> = described.iter().filter_map(|it| topic(it).ok()).collect();
        topics.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        *self.known() = topics.iter().map(|it| (it.name.clone(), it.partitions.clone())).collect();
        Ok(topics)
    }

    pub(super) async fn describe(
        &self,
        brokers: &Brokers,
        names: &[String],
    ) -> Result<Results<Topic>, SourceError> {
        let distinct: BTreeSet<&String> = names.iter().collect();
        let distinct: Vec<String> = distinct.into_iter().cloned().collect();
        let described = brokers.metadata(Some(&distinct)).await?.topics;
        let by_name: HashMap<&str, &TopicMetadata> =
            described.iter().filter_map(|it| Some((it.name.as_deref()?, it))).collect();
        let mut known = self.known();
        let learn = |name: &String| {
            known.remove(name);
            let unanswered = || SourceError::unanswered(format_args!("describe topic {name}"));
            let topic = topic(by_name.get(name.as_str()).ok_or_else(unanswered)?)?;
            known.insert(name.clone(), topic.partitions.clone());
            Ok(topic)
        };
        Ok(names.iter().map(learn).collect())
    }

    pub(super) fn has(&self, topic: &str) -> bool {
        self.known().contains_key(topic)
    }

    pub(super) fn of(&self, topic: &str, partition: PartitionIndex) -> Option<Leader> {
        self.known().get(topic)?.get(usize::try_from(partition.get()).ok()?).copied()
    }

    pub(super) fn forget(&self, topic: &str) {
        self.known().remove(topic);
    }

    fn known(&self) -> MutexGuard<'_, HashMap<String, Vec<Leader>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn topic(described: &TopicMetadata) -> Result<Topic, SourceError> {
    let name = described.name.clone().unwrap_or_default();
    check(described.error_code, format_args!("describe topic {name}"), "Describe on the topic")?;
    let mut partitions = vec![Leader { broker: None, epoch: None }; described.partitions.len()];
    for partition in &described.partitions {
        let index = usize::try_from(partition.partition_index.get()).ok();
        if let Some(leader) = index.and_then(|index| partitions.get_mut(index)) {
            leader.broker = Some(partition.leader_id).filter(|broker| broker.get() >= 0);
            leader.epoch = Some(partition.leader_epoch).filter(|epoch| epoch.get() >= 0);
        }
    }
    let id = Some(described.topic_id).filter(|id| *id != TopicId::NONE);
    Ok(Topic { name, id, is_internal: described.is_internal, partitions })
}
