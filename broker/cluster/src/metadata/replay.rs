//! Applies records to images. No other code changes an image, neither live nor at restart.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId, TopicId, TopicPartition};

use super::entry_id::{MetadataIndex, Term};
use super::erasures::ErasureOrder;
use super::former_names::LostName;
use super::image::{Broker, Configs, Image, Partition, RemovedBroker, Topic};
use super::record::{
    AclsChanged, AssignedReplica, BrokerChanged, BrokerFenceChanged, BrokerRegistered,
    ClusterCreated, ClusterRecovered, DirectoryAssigned, DirectoryRegistered, DrainChanged,
    ERASURE_SINCE, ErasureConfirmed, ErasureOrdered, HeadsChanged, METADATA_VERSION,
    MetadataRecord, PartitionChanged, PartitionsAdded, ProducerIdsGranted, ProducerIdsReserved,
    SEVERAL_BROKERS_SINCE, SHARING_SINCE, SpaceStopsChanged, TopicConfigChanged, TopicCreated,
    TopicRenamed,
};
use super::replay_error::ReplayError;
use super::request_id::AnsweredRequest;

/// The number of deleted topics that are remembered, for brokers that were offline.
const DELETED_MAX: usize = 10_000;

/// The number of responses that are remembered. A broker repeats a request within seconds.
const ANSWERED_MAX: usize = 1_024;

/// The size of the responses that are remembered. A response that lists removed ACLs can have
/// megabytes.
const ANSWERED_BYTES_MAX: usize = 32 * 1024 * 1024;

impl Image {
    /// Applies all records of an entry and returns the next image, or an error if one does not fit.
    /// Live records are reduced to what their stored form contains, so that a restart leads to the
    /// same image.
    pub fn with_entry(
        &self,
        index: MetadataIndex,
        term: Term,
        records: &[MetadataRecord],
    ) -> Result<Self, ReplayError> {
        let mut next = self.clone();
        next.apply_entry(index, term, records)?;
        Ok(next)
    }

    /// Like [`with_entry`](Self::with_entry), in place: only the parts that another image shares
    /// are copied. After an error the image may be half changed and must be discarded.
    pub(crate) fn apply_entry(
        &mut self,
        index: MetadataIndex,
        term: Term,
        records: &[MetadataRecord],
    ) -> Result<(), ReplayError> {
        for record in records {
            let version = record.version_after(self.metadata_version);
            if (1..METADATA_VERSION).contains(&version) {
                let stored = record.in_version(version);
                self.replay(&stored.map_err(|_| ReplayError::Version { found: version })?)?;
            } else {
                self.replay(record)?;
            }
        }
        self.index = index;
        self.term = term;
        if records.iter().any(MetadataRecord::affects_plans) {
            self.changed = index;
        }
        Ok(())
    }

    /// Applies one record. After an error the image may be half changed and must be discarded.
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm for each kind")]
    pub(crate) fn replay(&mut self, record: &MetadataRecord) -> Result<(), ReplayError> {
        match record {
            MetadataRecord::ClusterCreated(record) => self.create_cluster(record),
            MetadataRecord::BrokerRegistered(record) => self.register_broker(record),
            MetadataRecord::BrokerFenceChanged(record) => self.change_fence(record),
            MetadataRecord::DirectoryRegistered(record) => self.register_directory(record),
            MetadataRecord::LeaderEpochsRaised(record) => {
                self.raise_leader_epochs(record.broker);
                Ok(())
            }
            MetadataRecord::TopicCreated(record) => self.create_topic(record),
            MetadataRecord::TopicRenamed(record) => self.rename_topic(record),
            MetadataRecord::PartitionsAdded(record) => self.add_partitions(record),
            MetadataRecord::TopicConfigChanged(record) => self.change_config(record),
            MetadataRecord::GroupConfigChanged(record) => {
                self.group_configs.change(&record.group, &record.changes);
                Ok(())
            }
            MetadataRecord::TopicDeleted(record) => self.delete_topic(record.topic),
            MetadataRecord::TopicsGone(record) => {
                self.remember_deleted(&record.topics);
                Ok(())
            }
            MetadataRecord::NamesLost(record) => {
                for lost in &record.names {
                    self.former_names.remember(lost);
                }
                Ok(())
            }
            MetadataRecord::RequestsAnswered(record) => {
                self.remember_answers(&record.answers);
                Ok(())
            }
            MetadataRecord::PartitionChanged(record) => self.change_partition(record),
            MetadataRecord::DirectoryAssigned(record) => self.assign_directories(record),
            MetadataRecord::ProducerIdsReserved(record) => self.reserve_producer_ids(record),
            MetadataRecord::ProducerIdsGranted(record) => self.grant_producer_ids(record),
            MetadataRecord::MetadataVersionRaised(record) => {
                self.raise_metadata_version(record.version)
            }
            MetadataRecord::ControllerChanged(record) => {
                self.controller = record.controller;
                Ok(())
            }
            MetadataRecord::VotersChanged(record) => {
                self.voters = Arc::new(record.voters.clone());
                Ok(())
            }
            MetadataRecord::VotersChosen(record) => {
                self.chosen_voters.clone_from(&record.brokers);
                Ok(())
            }
            MetadataRecord::BrokerRemoved(record) => {
                self.remove_broker(&record.removed);
                Ok(())
            }
            MetadataRecord::BrokerChanged(record) => self.change_broker(record),
            MetadataRecord::SicknessChanged(record) => {
                self.registered_mut("SicknessChanged", record.broker, record.epoch)?.sickness =
                    record.sickness;
                Ok(())
            }
            MetadataRecord::ClusterRecovered(record) => self.recover(record),
            MetadataRecord::CredentialsChanged(record) => {
                self.access.set_credentials(record.user.clone(), record.credentials.clone());
                Ok(())
            }
            MetadataRecord::FormerPasswordChanged(record) => {
                self.access.set_former_password(record.user.clone(), record.former.clone());
                Ok(())
            }
            MetadataRecord::AclsChanged(record) => {
                self.change_acls(record);
                Ok(())
            }
            MetadataRecord::QuotaChanged(record) => {
                self.access.quotas.set(record.entity.clone(), record.key, record.value);
                Ok(())
            }
            MetadataRecord::SaltKeyChosen(record) => {
                self.access.salt_key = Some(record.key.clone());
                Ok(())
            }
            MetadataRecord::FactorChanged(record) => {
                self.known_topic("FactorChanged", record.topic)?;
                self.topics.set_factor(record.topic, record.factor);
                Ok(())
            }
            MetadataRecord::DrainChanged(record) => self.change_drain(record),
            MetadataRecord::SettingsChanged(record) => {
                let settings = Arc::make_mut(&mut self.settings);
                record.edits.iter().for_each(|edit| settings.apply(edit));
                Ok(())
            }
            MetadataRecord::SpaceStopsChanged(record) => self.change_space_stops(record),
            MetadataRecord::HeadsChanged(record) => self.change_heads(record),
            MetadataRecord::CatalogBegun(record) => {
                self.tiering.begin_catalog(record.catalog);
                Ok(())
            }
            MetadataRecord::CatalogWritten(record) => {
                let was_begun = self.tiering.confirm_catalog(record.name);
                was_begun.then_some(()).ok_or(ReplayError::UnknownCatalog { name: record.name })
            }
            MetadataRecord::StoreClaimChanged(record) => {
                self.tiering.set_claim(record.claim.clone());
                Ok(())
            }
            MetadataRecord::StoreProblemChanged(record) => {
                self.tiering.set_problem(record.broker, record.problem);
                Ok(())
            }
            MetadataRecord::ErasureOrdered(record) => self.order_erasure(record),
            MetadataRecord::ErasureConfirmed(record) => self.confirm_erasure(record),
            MetadataRecord::ErasureEnded(record) => {
                self.copy_partition("ErasureEnded", record.partition)?;
                self.erasures.end(record.partition, record.ended);
                Ok(())
            }
        }
    }

    fn order_erasure(&mut self, record: &ErasureOrdered) -> Result<(), ReplayError> {
        self.copy_partition("ErasureOrdered", record.partition)?;
        let added = ErasureOrder {
            number: record.number,
            ordered: record.ordered,
            offsets: Arc::new(record.ranges.iter().copied().collect()),
            names_records: record.names_records,
            confirmed: BTreeMap::new(),
        };
        self.erasures.add(record.partition, added);
        Ok(())
    }

    fn confirm_erasure(&mut self, record: &ErasureConfirmed) -> Result<(), ReplayError> {
        let partition = record.partition;
        let order =
            self.erasures.order_mut(partition).ok_or(ReplayError::NoErasure { partition })?;
        order.confirmed.insert(record.copy, record.partition_epoch.get());
        Ok(())
    }

    fn change_heads(&mut self, record: &HeadsChanged) -> Result<(), ReplayError> {
        for &(partition, head) in &record.heads {
            if self.partition(partition).is_none() {
                return Err(ReplayError::UnknownPartition { record: "HeadsChanged", partition });
            }
            self.tiering.set_head(partition, head);
        }
        for (partition, markers) in &record.pending_markers {
            self.tiering.set_pending_markers(*partition, markers);
        }
        Ok(())
    }

    fn change_drain(&mut self, record: &DrainChanged) -> Result<(), ReplayError> {
        let broker = record.broker;
        if !self.brokers.contains_key(&broker) {
            return Err(ReplayError::UnknownBroker { record: "DrainChanged", broker });
        }
        self.draining.retain(|other| *other != broker);
        self.draining.extend(record.is_draining.then_some(broker));
        self.draining.sort_unstable();
        Ok(())
    }

    fn change_space_stops(&mut self, record: &SpaceStopsChanged) -> Result<(), ReplayError> {
        let broker = record.broker;
        if !self.brokers.contains_key(&broker) {
            return Err(ReplayError::UnknownBroker { record: "SpaceStopsChanged", broker });
        }
        let stops = Arc::make_mut(&mut self.space_stops);
        stops.insert(broker, record.stops.clone());
        stops.retain(|_, stops| !stops.is_empty());
        Ok(())
    }

    fn change_acls(&mut self, record: &AclsChanged) {
        for acl in &record.removed {
            self.access.acls.set(acl, false);
        }
        for acl in &record.added {
            self.access.acls.set(acl, true);
        }
    }

    fn create_cluster(&mut self, record: &ClusterCreated) -> Result<(), ReplayError> {
        if !self.is_empty() {
            return Err(ReplayError::ClusterExists { old: self.cluster, new: record.cluster });
        }
        self.raise_metadata_version(record.metadata_version)?;
        self.cluster = record.cluster;
        self.controller = record.controller;
        Ok(())
    }

    fn raise_metadata_version(&mut self, found: u16) -> Result<(), ReplayError> {
        if !(1..=METADATA_VERSION).contains(&found) || found <= self.metadata_version {
            return Err(ReplayError::Version { found });
        }
        self.metadata_version = found;
        Ok(())
    }

    fn recover(&mut self, record: &ClusterRecovered) -> Result<(), ReplayError> {
        if record.recovery <= self.recovery {
            return Err(ReplayError::Recovery { old: self.recovery, new: record.recovery });
        }
        self.recovery = record.recovery;
        self.controller = record.controller;
        self.broker_epoch_last = self.broker_epoch_last.max(record.broker_epoch);
        Ok(())
    }

    fn register_broker(&mut self, record: &BrokerRegistered) -> Result<(), ReplayError> {
        let broker = record.broker;
        let epoch = record.epoch;
        let old = self.broker_epoch_last;
        if epoch <= old {
            return Err(ReplayError::BrokerEpoch { broker, old, new: epoch });
        }
        self.broker_epoch_last = epoch;
        if self.controller == BrokerId::NONE {
            self.controller = broker;
        }
        let registered = Broker {
            id: broker,
            epoch,
            incarnation: record.incarnation,
            endpoints: record.endpoints.clone(),
            rack: record.rack.clone(),
            release: record.release.clone(),
            metadata_version_max: record.metadata_version_max,
            directories: record.directories.clone(),
            marks: record.marks.clone(),
            offline: record.offline.clone(),
            troubled: record.troubled.clone(),
            sickness: None,
            fenced: record.fenced,
            was_unfenced: !record.fenced,
            stopping: record.stopping,
            older_copies: record.older_copies.clone(),
        };
        Arc::make_mut(&mut self.brokers).insert(broker, Arc::new(registered));
        Ok(())
    }

    fn change_fence(&mut self, record: &BrokerFenceChanged) -> Result<(), ReplayError> {
        let known = self.registered_mut("BrokerFenceChanged", record.broker, record.epoch)?;
        known.fenced = record.fenced;
        known.was_unfenced |= !record.fenced;
        Ok(())
    }

    fn change_broker(&mut self, record: &BrokerChanged) -> Result<(), ReplayError> {
        let known = self.registered_mut("BrokerChanged", record.broker, record.epoch)?;
        known.stopping = record.stopping;
        known.offline.clone_from(&record.offline);
        known.troubled.clone_from(&record.troubled);
        Ok(())
    }

    /// Removes the registration that the record names. In a snapshot there may be none, or a later
    /// one: another broker may have got the same number.
    fn remove_broker(&mut self, removed: &RemovedBroker) {
        self.broker_epoch_last = self.broker_epoch_last.max(removed.epoch);
        let is_removed_registration = |known: &Arc<Broker>| known.epoch <= removed.epoch;
        if self.brokers.get(&removed.id).is_some_and(is_removed_registration) {
            Arc::make_mut(&mut self.brokers).remove(&removed.id);
            self.draining.retain(|other| *other != removed.id);
            Arc::make_mut(&mut self.settings).forget(removed.id);
            Arc::make_mut(&mut self.space_stops).remove(&removed.id);
            self.tiering.set_problem(removed.id, None);
        }
        Arc::make_mut(&mut self.removed).push(removed.clone());
    }

    fn register_directory(&mut self, record: &DirectoryRegistered) -> Result<(), ReplayError> {
        let known = self.broker_mut("DirectoryRegistered", record.broker)?;
        if !known.directories.contains(&record.directory) {
            known.directories.push(record.directory);
        }
        Ok(())
    }

    fn raise_leader_epochs(&mut self, broker: BrokerId) {
        let before = self.clone();
        for (topic, led) in before.partitions().filter(|(_, partition)| partition.leader == broker)
        {
            let mut partition = Partition::clone(led);
            partition.leader_epoch = partition.leader_epoch.next();
            partition.partition_epoch = partition.partition_epoch.next();
            self.topics.set_partition(topic.id, &Arc::new(partition));
        }
    }

    fn create_topic(&mut self, record: &TopicCreated) -> Result<(), ReplayError> {
        let id = record.topic;
        let name = &record.name;
        if self.topic(id).is_some() || self.topics.named(name.as_str()).is_some() {
            return Err(ReplayError::TopicExists { topic: id, name: name.clone() });
        }
        check_added(id, 0, &record.partitions)?;
        self.topics.insert(Topic {
            id,
            name: name.clone(),
            internal: record.internal,
            configs: Arc::new(record.configs.clone()),
            factor: record.factor,
            partitions: record.partitions.clone(),
            created: record.created,
            trashed: record.trashed.clone(),
            first_leader_epoch: record.first_leader_epoch,
        });
        Ok(())
    }

    fn rename_topic(&mut self, record: &TopicRenamed) -> Result<(), ReplayError> {
        let old = Arc::clone(self.known_topic("TopicRenamed", record.topic)?);
        let id = old.id;
        let name = record.name.clone();
        if let Some(other) = self.topics.named(name.as_str()).filter(|other| other.id != id) {
            return Err(ReplayError::TopicExists { topic: other.id, name });
        }
        let public_name = record.trashed.as_ref().map_or(&name, |trashed| &trashed.name);
        if public_name != old.public_name() {
            self.remember_name(&old);
        }
        self.topics.rename(id, name, record.trashed.clone());
        Ok(())
    }

    /// Remembers the name that a topic loses. A snapshot of an earlier version cannot keep it.
    fn remember_name(&mut self, topic: &Topic) {
        if self.metadata_version >= ERASURE_SINCE {
            // Otherwise an earlier name would count as its last, once a namesake has lost this one.
            self.former_names.forget_topic(topic.id);
        }
        if self.metadata_version >= SHARING_SINCE {
            self.former_names.remember(&LostName {
                name: topic.public_name().clone(),
                topic: topic.id,
                highest_epoch: topic.highest_leader_epoch(),
            });
        }
    }

    fn add_partitions(&mut self, record: &PartitionsAdded) -> Result<(), ReplayError> {
        let topic = self.known_topic("PartitionsAdded", record.topic)?;
        check_added(topic.id, topic.partitions.len(), &record.partitions)?;
        for partition in &record.partitions {
            self.topics.set_partition(record.topic, partition);
        }
        Ok(())
    }

    fn change_config(&mut self, record: &TopicConfigChanged) -> Result<(), ReplayError> {
        let topic = self.known_topic("TopicConfigChanged", record.topic)?;
        let was_tiered = topic.is_tiered();
        let mut configs = Configs::clone(&topic.configs);
        for (key, value) in &record.changes {
            match value {
                Some(value) => configs.insert(key.clone(), value.clone()),
                None => configs.remove(key),
            };
        }
        self.topics.set_configs(record.topic, configs);
        if let Some(topic) =
            self.topics.get(record.topic).filter(|it| was_tiered && !it.is_tiered())
        {
            self.tiering.forget(topic.id, topic.partition_ids());
        }
        Ok(())
    }

    fn delete_topic(&mut self, id: TopicId) -> Result<(), ReplayError> {
        let record = "TopicDeleted";
        let Some(topic) = self.topics.remove(id) else {
            return Err(ReplayError::UnknownTopic { record, topic: id });
        };
        if topic.is_tiered() {
            self.tiering.forget(id, topic.partition_ids());
        }
        self.erasures.forget(topic.partition_ids());
        self.remember_name(&topic);
        // Stored entries of the first version must give the same image as they did then.
        if self.metadata_version >= SEVERAL_BROKERS_SINCE {
            self.remember_deleted(&[id]);
        }
        Ok(())
    }

    fn remember_answers(&mut self, answers: &[AnsweredRequest]) {
        let answered = Arc::make_mut(&mut self.answered);
        answered.extend(answers.iter().cloned());
        let mut bytes = 0;
        let kept = answered.iter().rev().take(ANSWERED_MAX).take_while(|answer| {
            bytes += answer.response.len();
            bytes <= ANSWERED_BYTES_MAX
        });
        let dropped = answered.len() - kept.count();
        answered.drain(..dropped);
    }

    fn remember_deleted(&mut self, topics: &[TopicId]) {
        let deleted = Arc::make_mut(&mut self.deleted);
        deleted.extend(topics);
        deleted.drain(..deleted.len().saturating_sub(DELETED_MAX));
    }

    fn change_partition(&mut self, record: &PartitionChanged) -> Result<(), ReplayError> {
        let topic_partition = TopicPartition::new(record.topic, record.partition);
        let mut partition = self.copy_partition("PartitionChanged", topic_partition)?;
        let leader_epoch_min = if record.leader == partition.leader {
            partition.leader_epoch
        } else {
            partition.leader_epoch.next()
        };
        if record.leader_epoch < leader_epoch_min
            || record.partition_epoch <= partition.partition_epoch
        {
            return Err(ReplayError::PartitionEpochs {
                partition: topic_partition,
                old_leader: partition.leader_epoch,
                old: partition.partition_epoch,
                new_leader: record.leader_epoch,
                new: record.partition_epoch,
            });
        }
        partition.leader = record.leader;
        partition.leader_epoch = record.leader_epoch;
        partition.isr.clone_from(&record.isr);
        partition.partition_epoch = record.partition_epoch;
        partition.eligible.clone_from(&record.eligible);
        partition.unclean.clone_from(&record.unclean);
        partition.recovering.clone_from(&record.recovering);
        partition.unclean_ends.clone_from(&record.unclean_ends);
        partition.unclean_epoch = record.unclean_epoch;
        partition.awaits_sync = record.awaits_sync;
        partition.moving.clone_from(&record.moving);
        partition.pinned = record.pinned;
        if let Some(replicas) = &record.replicas {
            partition.replicas.clone_from(replicas);
        }
        check_replicas(record.topic, &partition)?;
        self.topics.set_partition(topic_partition.topic, &Arc::new(partition));
        Ok(())
    }

    fn assign_directories(&mut self, record: &DirectoryAssigned) -> Result<(), ReplayError> {
        for assigned in &record.replicas {
            self.assign_directory(record.broker, assigned)?;
        }
        Ok(())
    }

    fn assign_directory(
        &mut self,
        broker: BrokerId,
        assigned: &AssignedReplica,
    ) -> Result<(), ReplayError> {
        let topic_partition = TopicPartition::new(assigned.topic, assigned.partition);
        let new = assigned.directory;
        let mut partition = self.copy_partition("DirectoryAssigned", topic_partition)?;
        let replica = partition.replicas.iter_mut().find(|replica| replica.broker == broker);
        let Some(replica) = replica else {
            return Err(ReplayError::NotReplica { partition: topic_partition, broker });
        };
        let old = replica.directory;
        if old != DirectoryId::NONE && old != new {
            return Err(ReplayError::DirectoryTaken {
                partition: topic_partition,
                broker,
                old,
                new,
            });
        }
        replica.directory = new;
        self.topics.set_partition(topic_partition.topic, &Arc::new(partition));
        Ok(())
    }

    fn reserve_producer_ids(&mut self, record: &ProducerIdsReserved) -> Result<(), ReplayError> {
        if record.next <= self.producer_next {
            let old = self.producer_next;
            let new = record.next;
            return Err(ReplayError::ProducerIds { old, new });
        }
        self.producer_next = record.next;
        Ok(())
    }

    fn grant_producer_ids(&mut self, record: &ProducerIdsGranted) -> Result<(), ReplayError> {
        let first = record.first;
        let end = record.end;
        if first < self.producer_owners.end() || end <= first || end > self.producer_next {
            return Err(ReplayError::ProducerGrant { first, end });
        }
        self.producer_owners.grant(&record.user, first, end);
        Ok(())
    }

    /// The broker, if `epoch` is that of its last registration.
    fn registered_mut(
        &mut self,
        record: &'static str,
        broker: BrokerId,
        epoch: BrokerEpoch,
    ) -> Result<&mut Broker, ReplayError> {
        let known = self.broker_mut(record, broker)?;
        if known.epoch == epoch {
            return Ok(known);
        }
        Err(ReplayError::BrokerEpoch { broker, old: known.epoch, new: epoch })
    }

    fn broker_mut(
        &mut self,
        record: &'static str,
        broker: BrokerId,
    ) -> Result<&mut Broker, ReplayError> {
        match Arc::make_mut(&mut self.brokers).get_mut(&broker) {
            Some(known) => Ok(Arc::make_mut(known)),
            None => Err(ReplayError::UnknownBroker { record, broker }),
        }
    }

    fn known_topic(
        &self,
        record: &'static str,
        topic: TopicId,
    ) -> Result<&Arc<Topic>, ReplayError> {
        self.topic(topic).ok_or(ReplayError::UnknownTopic { record, topic })
    }

    fn copy_partition(
        &self,
        record: &'static str,
        topic_partition: TopicPartition,
    ) -> Result<Partition, ReplayError> {
        match self.known_topic(record, topic_partition.topic)?.partition(topic_partition.partition)
        {
            Some(partition) => Ok(Partition::clone(partition)),
            None => Err(ReplayError::UnknownPartition { record, partition: topic_partition }),
        }
    }
}

/// Checks new partitions, whose indexes must count up from `first`.
fn check_added(topic: TopicId, first: usize, added: &[Arc<Partition>]) -> Result<(), ReplayError> {
    for (expected, partition) in (first..).zip(added) {
        if usize::try_from(partition.index.get()) != Ok(expected) {
            return Err(ReplayError::Gap { topic, expected, found: partition.index });
        }
        check_replicas(topic, partition)?;
    }
    Ok(())
}

/// Checks the invariants of [`Partition`] that hold at every index.
fn check_replicas(topic: TopicId, partition: &Partition) -> Result<(), ReplayError> {
    let replicas: Vec<BrokerId> = partition.brokers().collect();
    let leader = partition.leader;
    let isr = &partition.isr;
    let listed: Vec<BrokerId> =
        [isr, &partition.eligible, &partition.unclean].into_iter().flatten().copied().collect();
    let is_subset_of_replicas =
        |list: &[BrokerId]| are_distinct(list) && list.iter().all(|it| replicas.contains(it));
    let mut lists_of_move = partition.moving.iter().flat_map(|moving| [&moving.from, &moving.to]);
    let holds = are_distinct(&replicas)
        && is_subset_of_replicas(&listed)
        && lists_of_move.all(|list| !list.is_empty() && is_subset_of_replicas(list))
        && (leader == BrokerId::NONE || isr.contains(&leader));
    if holds {
        return Ok(());
    }
    Err(ReplayError::Replicas {
        partition: TopicPartition::new(topic, partition.index),
        leader,
        isr: isr.clone(),
        replicas,
    })
}

/// Whether no broker appears twice.
fn are_distinct(brokers: &[BrokerId]) -> bool {
    brokers
        .iter()
        .enumerate()
        .all(|(place, one)| !brokers.iter().skip(place + 1).any(|other| other == one))
}
