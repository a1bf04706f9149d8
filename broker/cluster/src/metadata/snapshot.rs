//! Converts an image to records. Applied to an empty image, they give the same image.

use std::sync::Arc;

use thalweg_protocol::access::Quota;
use thalweg_protocol::{BrokerId, ProducerId};

use super::erasures::Erasures;
use super::image::{Image, PartitionEpoch, Topic};
use super::record::{
    AclsChanged, BrokerFenceChanged, BrokerRegistered, BrokerRemoved, ClusterCreated,
    ClusterRecovered, CredentialsChanged, DrainChanged, ErasureConfirmed, ErasureEnded,
    ErasureOrdered, FormerPasswordChanged, GroupConfigChanged, HeadsChanged, MetadataRecord,
    NamesLost, ProducerIdsGranted, ProducerIdsReserved, QuotaChanged, RequestsAnswered,
    SaltKeyChosen, SettingsChanged, SicknessChanged, SpaceStopsChanged, StoreClaimChanged,
    StoreProblemChanged, TopicCreated, TopicsGone, VotersChanged, VotersChosen,
};
use super::tiering::{StoreClaim, Tiering};
use super::voters::Voters;
use crate::access::Access;

impl Image {
    /// The records that lead from the empty image to this one; none for the empty image.
    pub(crate) fn to_records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        // No early return: an image can have voters before its cluster is created.
        if !self.is_empty() {
            let created = ClusterCreated {
                cluster: self.cluster,
                metadata_version: self.metadata_version,
                controller: self.controller,
            };
            records.push(created.into());
        }
        records.extend(self.broker_records());
        let removed = self.removed.iter().cloned();
        records.extend(removed.map(|removed| MetadataRecord::from(BrokerRemoved { removed })));
        if self.recovery > 0 {
            let controller = self.controller;
            let recovery = self.recovery;
            let broker_epoch = self.broker_epoch_last;
            records.push(ClusterRecovered { controller, recovery, broker_epoch }.into());
        }
        if *self.voters != Voters::default() {
            records.push(VotersChanged { voters: Voters::clone(&self.voters) }.into());
        }
        if !self.chosen_voters.is_empty() {
            records.push(VotersChosen { brokers: self.chosen_voters.clone() }.into());
        }
        let draining = self.draining.iter().copied();
        records.extend(draining.map(|broker| DrainChanged { broker, is_draining: true }.into()));
        let edits = self.settings.to_edits();
        if !edits.is_empty() {
            records.push(SettingsChanged { edits }.into());
        }
        records.extend(self.space_stops.iter().map(|(broker, stops)| {
            MetadataRecord::from(SpaceStopsChanged { broker: *broker, stops: stops.clone() })
        }));
        records.extend(self.topics.by_id().map(topic_record));
        if !self.deleted.is_empty() {
            let topics = self.deleted.iter().copied().collect();
            records.push(TopicsGone { topics }.into());
        }
        let names = self.former_names.entries();
        if !names.is_empty() {
            records.push(NamesLost { names }.into());
        }
        if !self.answered.is_empty() {
            let answers = self.answered.iter().cloned().collect();
            records.push(RequestsAnswered { answers }.into());
        }
        if self.producer_next > ProducerId::new(0) {
            let broker = BrokerId::NONE;
            let next = self.producer_next;
            records.push(ProducerIdsReserved { broker, next }.into());
        }
        records.extend(self.producer_owners.ranges().map(|range| {
            let user = range.user.to_string();
            ProducerIdsGranted { user, first: range.first, end: range.end }.into()
        }));
        records.extend(access_records(&self.access));
        records.extend(self.group_configs.iter().map(|(group, configs)| {
            let changes = configs.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
            GroupConfigChanged { group: group.to_owned(), changes: changes.collect() }.into()
        }));
        records.extend(tiering_records(&self.tiering));
        records.extend(erasure_records(&self.erasures));
        records
    }

    /// Returns the brokers in the order of their epochs, which is the order of their registrations.
    /// Replay requires it.
    fn broker_records(&self) -> Vec<MetadataRecord> {
        let mut brokers: Vec<_> = self.brokers.values().collect();
        brokers.sort_by_key(|broker| broker.epoch);
        let records = |broker: &Arc<super::image::Broker>| {
            // No record has `was_unfenced`. To restore it, a broker that was fenced again registers
            // as unfenced, and a second record fences it.
            let registered = BrokerRegistered {
                broker: broker.id,
                epoch: broker.epoch,
                endpoints: broker.endpoints.clone(),
                rack: broker.rack.clone(),
                release: broker.release.clone(),
                directories: broker.directories.clone(),
                fenced: !broker.was_unfenced,
                incarnation: broker.incarnation,
                metadata_version_max: broker.metadata_version_max,
                marks: broker.marks.clone(),
                offline: broker.offline.clone(),
                troubled: broker.troubled.clone(),
                stopping: broker.stopping,
                older_copies: broker.older_copies.clone(),
            };
            let fenced =
                BrokerFenceChanged { broker: broker.id, epoch: broker.epoch, fenced: true };
            let fenced_again = (broker.fenced && broker.was_unfenced).then(|| fenced.into());
            let sick = SicknessChanged {
                broker: broker.id,
                epoch: broker.epoch,
                sickness: broker.sickness,
            };
            let sick = broker.sickness.is_some().then(|| sick.into());
            std::iter::once(MetadataRecord::from(registered)).chain(fenced_again).chain(sick)
        };
        brokers.into_iter().flat_map(records).collect()
    }
}

fn topic_record(topic: &Arc<Topic>) -> MetadataRecord {
    TopicCreated {
        topic: topic.id,
        name: topic.name.clone(),
        internal: topic.internal,
        configs: topic.configs.as_ref().clone(),
        partitions: topic.partitions.clone(),
        factor: topic.factor,
        created: topic.created,
        trashed: topic.trashed.clone(),
        first_leader_epoch: topic.first_leader_epoch,
    }
    .into()
}

/// The claim follows the heads, because each head raises the revision.
fn tiering_records(tiering: &Tiering) -> impl Iterator<Item = MetadataRecord> {
    let heads: Vec<_> =
        tiering.heads().map(|(topic_partition, head)| (topic_partition, Some(head))).collect();
    let pending_markers = tiering.all_pending_markers();
    let heads =
        (!heads.is_empty()).then(|| MetadataRecord::from(HeadsChanged { heads, pending_markers }));
    let claim = Some(tiering.claim().clone()).filter(|claim| *claim != StoreClaim::default());
    let problems = tiering.problems().iter().map(|(broker, problem)| {
        MetadataRecord::from(StoreProblemChanged { broker: *broker, problem: Some(*problem) })
    });
    heads.into_iter().chain(claim.map(|claim| StoreClaimChanged { claim }.into())).chain(problems)
}

/// The ended orders come first, because each end removes the open order.
fn erasure_records(erasures: &Erasures) -> Vec<MetadataRecord> {
    let ended = erasures.all_ended();
    let mut records: Vec<MetadataRecord> =
        ended.map(|(partition, ended)| ErasureEnded { partition, ended }.into()).collect();
    for (partition, order) in erasures.orders() {
        let ordered = ErasureOrdered {
            partition,
            number: order.number,
            ordered: order.ordered,
            ranges: order.offsets.ranges().collect(),
            names_records: order.names_records,
        };
        records.push(ordered.into());
        records.extend(order.confirmed.iter().map(|(&copy, &epoch)| {
            let partition_epoch = PartitionEpoch::new(epoch);
            MetadataRecord::from(ErasureConfirmed { partition, copy, partition_epoch })
        }));
    }
    records
}

fn access_records(access: &Access) -> impl Iterator<Item = MetadataRecord> {
    let salt_key = access.salt_key.clone().map(|key| MetadataRecord::from(SaltKeyChosen { key }));
    let users = access.users().map(|(name, user)| {
        let credentials = user.credentials().to_vec();
        MetadataRecord::from(CredentialsChanged { user: name.to_owned(), credentials })
    });
    let rotated = access.users().filter(|(_, user)| user.former.is_some());
    let former_passwords = rotated.map(|(name, user)| {
        MetadataRecord::from(FormerPasswordChanged {
            user: name.to_owned(),
            former: user.former.clone(),
        })
    });
    let added: Vec<_> = access.acls().iter().cloned().collect();
    let acls = (!added.is_empty()).then(|| AclsChanged { removed: Vec::new(), added }.into());
    let quota = |Quota { entity, key, value }| QuotaChanged { entity, key, value: Some(value) };
    let quotas = access.quotas().iter().map(quota).map(MetadataRecord::from);
    salt_key.into_iter().chain(users).chain(former_passwords).chain(acls).chain(quotas)
}
