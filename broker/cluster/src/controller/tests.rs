//! Tests of the controller: the effect of each request on a small cluster.

mod access;
mod brokers;
mod cluster_settings;
mod comparisons;
mod defaults;
mod drain;
mod elections;
mod erasure;
mod factor;
mod isr;
mod migration;
mod mirrors;
mod moves;
mod new_cluster;
mod placement;
mod protection;
mod recovery;
mod removal;
mod replicas;
mod restoration;
mod scale;
mod space;
mod succession;
mod tiering;
mod topic_rules;
mod topics;
mod trash;
mod versions;
mod voters;

use std::sync::Arc;

use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, LeaderEpoch, Offset, PartitionIndex, TopicId,
    TopicPartition,
};

use super::{
    CreatedReplica, IsrChange, IsrMember, NewTopic, Refusal, RegisteredDirectory, Registration,
    RemovalReason, ReplicaReport, Rules,
};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::image::{Image, Partition};
use crate::metadata::record::{AssignedReplica, METADATA_VERSION};
use crate::request::{ControllerRequest, ControllerResponse};

/// A cluster of brokers 1, 2, …, of which 1 is the controller. Broker `n` has the log directory
/// `directory(n)`.
pub(super) struct ControllerCluster {
    pub(super) image: Image,
    pub(super) rules: Rules,
    random: u128,
}

pub(super) fn id(broker: i32) -> BrokerId {
    BrokerId::new(broker)
}

pub(super) fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId::new).collect()
}

pub(super) fn directory(number: i32) -> DirectoryId {
    DirectoryId::from_bytes([u8::try_from(number).unwrap(); 16])
}

/// Partition `index` of the first topic.
pub(super) fn topic_partition(index: i32) -> TopicPartition {
    TopicPartition::new(TopicId::from_bytes(1_u128.to_be_bytes()), PartitionIndex::new(index))
}

pub(super) fn new_topic(name: &str, partitions: i32, replicas: i16) -> NewTopic {
    NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        replication_factor: Some(replicas),
        ..NewTopic::default()
    }
}

pub(super) fn registration(broker: i32) -> Registration {
    Registration {
        cluster: ClusterId::from_bytes([7; 16]),
        broker: id(broker),
        incarnation: 0,
        endpoints: Vec::new(),
        rack: None,
        release: "0.1.0".to_owned(),
        metadata_version_max: METADATA_VERSION,
        directories: vec![RegisteredDirectory::new(directory(broker))],
    }
}

impl ControllerCluster {
    /// A cluster of `brokers` live brokers.
    pub(super) fn of(brokers: i32) -> Self {
        Self::in_racks(&vec![None; usize::try_from(brokers).unwrap()])
    }

    /// A cluster with one live broker for each of these racks.
    pub(super) fn in_racks(racks: &[Option<&str>]) -> Self {
        let mut cluster = Self { image: Image::default(), rules: Rules::default(), random: 0 };
        for (broker, rack) in (1..).zip(racks) {
            let rack = rack.map(str::to_owned);
            cluster.register(Registration { rack, ..registration(broker) });
            cluster.unfence(broker, &[]);
        }
        cluster
    }

    /// Three brokers and the topic `t` with one partition on all of them, led by 2. Its replicas
    /// have their directories.
    pub(super) fn with_partition(configs: &[(&str, &str)]) -> Self {
        let mut cluster = Self::of(3);
        let configs = configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        cluster.create(NewTopic { configs: configs.collect(), ..new_topic("t", 1, 3) });
        for broker in 1..=3 {
            cluster.assign(broker, &[0]);
        }
        cluster
    }

    pub(super) fn submit(
        &mut self,
        request: &ControllerRequest,
    ) -> Result<ControllerResponse, Refusal> {
        let mut random = || {
            self.random += 1;
            self.random
        };
        let (records, response) = request.plan(&self.image, &self.rules, &mut random)?;
        let mut plan = super::ControllerPlan::on(&self.image);
        plan.add_request(records)?;
        let records = plan.into_records();
        if !records.is_empty() {
            let index = self.image.index().next();
            let term = self.image.term();
            self.image = self.image.with_entry(index, term, &records).unwrap();
        }
        Ok(response)
    }

    pub(super) fn create(&mut self, topic: NewTopic) {
        let request = ControllerRequest::CreateTopics { topics: vec![topic], validate_only: false };
        match self.submit(&request).unwrap() {
            ControllerResponse::TopicsCreated { topics } => {
                assert!(topics[0].is_ok(), "{topics:?}");
            }
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn register(&mut self, registration: Registration) -> BrokerId {
        match self.submit(&ControllerRequest::Register { registration }).unwrap() {
            ControllerResponse::Registered { broker, .. } => broker,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn epoch(&self, broker: i32) -> BrokerEpoch {
        self.image.broker(id(broker)).unwrap().epoch
    }

    pub(super) fn fence(&mut self, broker: i32) {
        self.change_fence(broker, true, &[]);
    }

    pub(super) fn unfence(&mut self, broker: i32, replicas: &[ReplicaReport]) {
        self.change_fence(broker, false, replicas);
    }

    fn change_fence(&mut self, broker: i32, fenced: bool, replicas: &[ReplicaReport]) {
        let broker_epoch = self.epoch(broker);
        let broker = id(broker);
        let replicas = replicas.to_vec();
        self.submit(&ControllerRequest::ChangeFence { broker, broker_epoch, fenced, replicas })
            .unwrap();
    }

    /// Changes one setting of the cluster, given as `NAME=VALUE`, or as `NAME` to reset it.
    pub(super) fn set_for_all(&mut self, text: &str) -> Result<(), Refusal> {
        let (name, value) =
            text.split_once('=').map_or((text, None), |(name, it)| (name, Some(it)));
        let value = value.map(str::to_owned);
        let edits = vec![SettingEdit { broker: BrokerId::NONE, name: name.to_owned(), value }];
        self.submit(&ControllerRequest::ChangeSettings { edits, validate_only: false }).map(drop)
    }

    /// Reports that `broker` has created the folders of these partitions of the first topic.
    pub(super) fn assign(&mut self, broker: i32, partitions: &[i32]) {
        let replicas =
            partitions.iter().map(|index| self.created(*index, directory(broker))).collect();
        let broker_epoch = self.epoch(broker);
        let broker = id(broker);
        self.submit(&ControllerRequest::AssignDirectories { broker, broker_epoch, replicas })
            .unwrap();
    }

    /// A replica of the first topic, whose folder its broker has just created.
    pub(super) fn created(&self, index: i32, directory: DirectoryId) -> CreatedReplica {
        let TopicPartition { topic, partition } = topic_partition(index);
        let leader_epoch = self
            .image
            .partition(topic_partition(index))
            .map_or(LeaderEpoch::FIRST, |it| it.leader_epoch);
        CreatedReplica { replica: AssignedReplica { topic, partition, directory }, leader_epoch }
    }

    pub(super) fn partition(&self, index: i32) -> Arc<Partition> {
        Arc::clone(self.image.partition(topic_partition(index)).unwrap())
    }

    /// A valid ISR proposal of the leader of partition 0.
    pub(super) fn proposal(&self, members: &[i32]) -> IsrChange {
        let partition = self.partition(0);
        let member =
            |broker: &i32| IsrMember { broker: id(*broker), broker_epoch: self.epoch(*broker) };
        IsrChange {
            partition: topic_partition(0),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            members: members.iter().map(member).collect(),
            removed: Vec::new(),
        }
    }

    /// Proposes this ISR as the leader of partition 0. The replicas in `lacking` may lack records.
    pub(super) fn propose(&mut self, members: &[i32], lacking: &[i32]) -> Result<(), Refusal> {
        let removed = lacking.iter().map(|one| (id(*one), RemovalReason::MayLackRecords)).collect();
        let change = IsrChange { removed, ..self.proposal(members) };
        self.change_isr(self.partition(0).leader, change)
    }

    pub(super) fn change_isr(
        &mut self,
        leader: BrokerId,
        change: IsrChange,
    ) -> Result<(), Refusal> {
        let broker_epoch = self.epoch(leader.get());
        let request = ControllerRequest::ChangeIsr { leader, broker_epoch, changes: vec![change] };
        match self.submit(&request)? {
            ControllerResponse::Each { mut results } => results.pop().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    /// Checks leader, ISR and eligible replicas of partition 0, both lists in ascending order.
    #[track_caller]
    pub(super) fn check(&self, leader: i32, isr: &[i32], eligible: &[i32]) {
        let partition = self.partition(0);
        let mut in_sync = partition.isr.clone();
        in_sync.sort_unstable();
        let found = (partition.leader, in_sync, partition.eligible.clone());
        assert_eq!(found, (id(leader), ids(isr), ids(eligible)), "{partition:#?}");
    }
}

/// The image after it was stored as a snapshot and read again.
pub(super) fn restored(image: &Image) -> Image {
    let records = image.to_records();
    let mut copy = Image::default().with_entry(image.index(), image.term(), &records).unwrap();
    copy.changed = image.changed();
    copy
}

/// A broker's report of its replica of partition 0.
pub(super) fn report(last_epoch: i32, log_end: i64) -> ReplicaReport {
    ReplicaReport {
        partition: topic_partition(0),
        last_epoch: LeaderEpoch::new(last_epoch),
        log_end: Offset::new(log_end),
        lacks_records: false,
    }
}
