//! The client's metadata: an image of brokers, topics and leaders that is replaced as a whole.
//!
//! Never goes back: a response with an older leader epoch replaces no newer one and removes no
//! broker. The addresses of removed brokers are kept for a while, because one of them may be the
//! only reachable broker or the next leader. Sends nothing; `router` does.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use thalweg_protocol::native::{
    ApiError, BrokerEndpoint, KeyPartitioning, LeaderHint, MetadataResponse, TopicMetadata,
};
use thalweg_protocol::{BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, TopicId, TopicName};
use tokio::sync::watch;

use crate::clock::Instant;

/// The leader of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PartitionLeadership {
    pub(crate) leader: BrokerId,
    pub(crate) epoch: LeaderEpoch,
}

/// The metadata of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CachedTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    /// Indexed by partition.
    pub(crate) partitions: Vec<PartitionLeadership>,
    /// The rule that maps keys to partitions.
    pub(crate) partitioning: KeyPartitioning,
}

impl CachedTopic {
    pub(crate) fn leadership(&self, partition: PartitionIndex) -> Option<PartitionLeadership> {
        let index = usize::try_from(partition.get()).ok()?;
        self.partitions.get(index).copied()
    }
}

/// A broker that is no longer in the metadata.
#[derive(Clone, Debug)]
pub(crate) struct DelistedBroker {
    pub(crate) address: Arc<str>,
    since: Instant,
}

/// How long the address of a removed broker is kept.
const DELISTED_KEPT: Duration = Duration::from_mins(10);

/// A snapshot of the metadata.
#[derive(Clone, Debug, Default)]
pub(crate) struct CachedMetadata {
    /// Increases with every response. Callers compare it to detect a concurrent refresh.
    pub(crate) version: u64,
    pub(crate) refreshed: Option<Instant>,
    pub(crate) controller: Option<BrokerId>,
    /// Live brokers according to the last response.
    pub(crate) brokers: HashMap<BrokerId, Arc<str>>,
    pub(crate) delisted: HashMap<BrokerId, DelistedBroker>,
    pub(crate) topics: HashMap<TopicName, Arc<CachedTopic>>,
    /// Topics that the last response reported as unknown.
    pub(crate) missing: BTreeSet<TopicName>,
    /// Topics that this client may not describe, according to the last response.
    pub(crate) denied: HashMap<TopicName, ApiError>,
}

impl CachedMetadata {
    pub(crate) fn address(&self, broker: BrokerId) -> Option<&Arc<str>> {
        self.brokers.get(&broker)
    }

    /// Whether the broker with this address was removed from the metadata.
    pub(crate) fn is_delisted(&self, address: &str) -> bool {
        self.delisted.values().any(|delisted| delisted.address.as_ref() == address)
    }

    /// Whether the broker with this address is in the metadata.
    pub(crate) fn lists(&self, address: &str) -> bool {
        self.brokers.values().any(|known| known.as_ref() == address)
    }
}

/// The current image, and the topics that the client needs.
#[derive(Debug)]
pub(crate) struct Metadata {
    image: watch::Sender<Arc<CachedMetadata>>,
    wanted: Mutex<BTreeSet<TopicName>>,
}

impl Metadata {
    pub(crate) fn new() -> Self {
        Self { image: watch::Sender::new(Arc::default()), wanted: Mutex::default() }
    }

    pub(crate) fn image(&self) -> Arc<CachedMetadata> {
        self.image.borrow().clone()
    }

    /// Includes `topic` in future requests.
    pub(crate) fn want(&self, topic: &TopicName) {
        let mut wanted = self.wanted.lock().unwrap_or_else(PoisonError::into_inner);
        if !wanted.contains(topic) {
            wanted.insert(topic.clone());
        }
    }

    pub(crate) fn wanted(&self) -> Vec<String> {
        let wanted = self.wanted.lock().unwrap_or_else(PoisonError::into_inner);
        wanted.iter().map(ToString::to_string).collect()
    }

    /// Applies a metadata response.
    pub(crate) fn update(&self, answer: &MetadataResponse, now: Instant) {
        self.image.send_modify(|image| {
            let mut next = CachedMetadata::clone(image);
            next.version += 1;
            next.refreshed = Some(now);
            next.controller = Some(answer.controller).filter(|id| *id != BrokerId::NONE);
            next.apply_brokers(answer, now);
            for topic in &answer.topics {
                next.apply_topic(topic);
            }
            *image = Arc::new(next);
        });
    }

    /// Applies the hint that comes with a `NotLeader` error, if it is newer. Returns whether it
    /// was.
    pub(crate) fn hint(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        hint: LeaderHint,
    ) -> bool {
        self.image.send_if_modified(|image| {
            let Some(known) = image.topics.get(topic) else {
                return false;
            };
            let newer = known
                .leadership(partition)
                .is_some_and(|old| hint.leader_epoch > old.epoch && hint.leader != BrokerId::NONE);
            if !newer {
                return false;
            }
            let mut next = CachedMetadata::clone(image);
            if let Some(back) = next.delisted.remove(&hint.leader) {
                next.brokers.insert(hint.leader, back.address);
            }
            if !next.brokers.contains_key(&hint.leader) {
                return false;
            }
            let mut changed = CachedTopic::clone(known);
            let index = usize::try_from(partition.get()).unwrap_or(usize::MAX);
            if let Some(leadership) = changed.partitions.get_mut(index) {
                *leadership = PartitionLeadership { leader: hint.leader, epoch: hint.leader_epoch };
            }
            next.topics.insert(topic.clone(), Arc::new(changed));
            *image = Arc::new(next);
            true
        })
    }
}

impl CachedMetadata {
    /// Applies the list of live brokers.
    fn apply_brokers(&mut self, answer: &MetadataResponse, now: Instant) {
        let is_outdated = answer.topics.iter().any(|topic| self.is_newer_than(topic));
        let listed = answer.brokers.iter().map(endpoint).collect();
        for (id, address) in std::mem::replace(&mut self.brokers, listed) {
            if self.brokers.contains_key(&id) {
                continue;
            }
            if is_outdated {
                self.brokers.insert(id, address);
            } else {
                self.delisted.insert(id, DelistedBroker { address, since: now });
            }
        }
        let brokers = &self.brokers;
        self.delisted
            .retain(|id, one| !brokers.contains_key(id) && now < one.since + DELISTED_KEPT);
    }

    /// Whether the image knows a later leader epoch for any partition of the topic.
    fn is_newer_than(&self, answer: &TopicMetadata) -> bool {
        let known = self.topics.get(answer.name.as_str()).filter(|known| known.id == answer.id);
        let known = known.into_iter().flat_map(|known| &known.partitions);
        known.zip(&answer.partitions).any(|(known, reported)| known.epoch > reported.leader_epoch)
    }

    fn apply_topic(&mut self, answer: &TopicMetadata) {
        let Ok(name) = TopicName::new(&answer.name) else {
            return;
        };
        self.denied.remove(&name);
        if let Some(error) = &answer.error {
            if error.code == ErrorCode::UnknownTopic {
                self.topics.remove(&name);
                self.missing.insert(name);
            } else if error.code == ErrorCode::NotAuthorized {
                // Known leaders are kept: they refuse each request with the right that it lacks.
                self.missing.remove(&name);
                self.denied.insert(name, error.clone());
            }
            return;
        }
        self.missing.remove(&name);
        let old = self.topics.get(&name).filter(|old| old.id == answer.id);
        let mut partitions = Vec::with_capacity(answer.partitions.len());
        for (index, partition) in answer.partitions.iter().enumerate() {
            let reported =
                PartitionLeadership { leader: partition.leader, epoch: partition.leader_epoch };
            let known = old.and_then(|old| old.partitions.get(index)).copied();
            partitions.push(known.filter(|known| known.epoch > reported.epoch).unwrap_or(reported));
        }
        let partitioning = answer.partitioning;
        let topic = CachedTopic { name: name.clone(), id: answer.id, partitions, partitioning };
        self.topics.insert(name, Arc::new(topic));
    }
}

fn endpoint(broker: &BrokerEndpoint) -> (BrokerId, Arc<str>) {
    (broker.id, address(&broker.host, broker.port))
}

/// The address for connecting.
pub(crate) fn address(host: &str, port: u16) -> Arc<str> {
    if host.contains(':') {
        format!("[{host}]:{port}").into()
    } else {
        format!("{host}:{port}").into()
    }
}

/// The host of an address, without the brackets of IPv6.
pub(crate) fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::native::PartitionMetadata;
    use thalweg_protocol::{BrokerEpoch, ClusterId};

    use super::*;
    use crate::clock::now;

    fn answer(id: TopicId, leader: i32, epoch: i32) -> MetadataResponse {
        let broker = |id: i32| BrokerEndpoint {
            id: BrokerId::new(id),
            epoch: BrokerEpoch::new(1),
            host: "::1".to_owned(),
            port: 9000,
            rack: None,
        };
        MetadataResponse {
            cluster: ClusterId::NONE,
            controller: BrokerId::new(1),
            brokers: vec![broker(1), broker(2)],
            topics: vec![TopicMetadata {
                error: None,
                name: "events".to_owned(),
                id,
                internal: false,
                partitions: vec![PartitionMetadata {
                    partition: PartitionIndex::new(0),
                    leader: BrokerId::new(leader),
                    leader_epoch: LeaderEpoch::new(epoch),
                    replicas: Vec::new(),
                    isr: Vec::new(),
                    offline: Vec::new(),
                }],
                partitioning: KeyPartitioning::Murmur2Modulo,
            }],
        }
    }

    fn leader(metadata: &Metadata) -> Option<i32> {
        let name = TopicName::new("events").unwrap();
        let image = metadata.image();
        let leadership = image.topics.get(&name)?.leadership(PartitionIndex::new(0))?;
        Some(leadership.leader.get())
    }

    #[test]
    fn older_leader_epoch_is_ignored() {
        let metadata = Metadata::new();
        let id = TopicId::random();
        metadata.update(&answer(id, 2, 5), now());
        metadata.update(&answer(id, 1, 4), now());
        assert_eq!(leader(&metadata), Some(2));
        metadata.update(&answer(TopicId::random(), 1, 0), now());
        assert_eq!(leader(&metadata), Some(1), "a recreated topic has its own epochs");
        let address = metadata.image().address(BrokerId::new(1)).cloned();
        assert_eq!(address.as_deref(), Some("[::1]:9000"));
    }

    #[test]
    fn hint_must_be_newer_and_name_known_broker() {
        let metadata = Metadata::new();
        let name = TopicName::new("events").unwrap();
        metadata.update(&answer(TopicId::random(), 1, 3), now());
        let hint = |leader, epoch| LeaderHint {
            leader: BrokerId::new(leader),
            leader_epoch: LeaderEpoch::new(epoch),
        };
        let partition = PartitionIndex::new(0);
        assert!(!metadata.hint(&name, partition, hint(2, 3)));
        assert!(!metadata.hint(&name, partition, hint(9, 4)));
        assert!(metadata.hint(&name, partition, hint(2, 4)));
        assert_eq!(leader(&metadata), Some(2));
    }

    #[test]
    fn hint_restores_removed_broker() {
        let metadata = Metadata::new();
        let name = TopicName::new("events").unwrap();
        let id = TopicId::random();
        let started_at = now();
        let listed = || {
            let image = metadata.image();
            let mut ids: Vec<_> = image.brokers.keys().map(|id| id.get()).collect();
            ids.sort_unstable();
            (ids, image.delisted.len())
        };
        metadata.update(&answer(id, 1, 3), started_at);
        let mut without = answer(id, 1, 2);
        without.brokers.pop();
        metadata.update(&without, started_at);
        assert_eq!(listed(), (vec![1, 2], 0), "an outdated response removes no broker");
        without.topics[0].partitions[0].leader_epoch = LeaderEpoch::new(3);
        metadata.update(&without, started_at);
        assert_eq!(listed(), (vec![1], 1));
        let hint = LeaderHint { leader: BrokerId::new(2), leader_epoch: LeaderEpoch::new(4) };
        assert!(metadata.hint(&name, PartitionIndex::new(0), hint));
        assert_eq!((listed(), leader(&metadata)), ((vec![1, 2], 0), Some(2)));
        without.topics[0].partitions[0].leader_epoch = LeaderEpoch::new(5);
        metadata.update(&without, started_at);
        metadata.update(&without, started_at + DELISTED_KEPT);
        assert_eq!(listed(), (vec![1], 0), "dropped after a while");
    }

    #[test]
    fn deleted_topic_is_missing_until_recreated() {
        let metadata = Metadata::new();
        let name = TopicName::new("events").unwrap();
        let mut gone = answer(TopicId::NONE, -1, -1);
        metadata.update(&answer(TopicId::random(), 1, 0), now());
        gone.topics[0].error = Some(ApiError::new(ErrorCode::UnknownTopic, "gone"));
        metadata.update(&gone, now());
        assert_eq!(leader(&metadata), None);
        assert!(metadata.image().missing.contains(&name));
        metadata.update(&answer(TopicId::random(), 2, 0), now());
        assert!(!metadata.image().missing.contains(&name));
    }
}
