//! Plans the metadata of a cluster that is restored from a backup.
//!
//! The cluster has a new id and one broker, and knows no address of the original. Each partition
//! has one replica, and each topic the replication factor of the original, so the balancer adds
//! replicas when brokers join.
//!
//! Tiered partitions get no leaders until a store is attached: the original's store may have
//! records beyond the backup, which would replace the records that a leader had acknowledged at
//! those offsets.

use std::sync::Arc;

use thalweg_config::{Defaults, TopicOverrides, missing_for_protection};
use thalweg_protocol::mirror::{EPOCHS_SKIPPED, MIRROR_SOURCE};
use thalweg_protocol::{
    BrokerId, ClusterId, DirectoryId, LeaderEpoch, PartitionIndex, ProducerId, TimestampMs,
    TopicId, TopicName,
};

use super::cluster_settings::change_settings;
use super::group_configs::change_group_configs;
use super::plan::ControllerPlan;
use super::registration::{RegisteredDirectory, Registration, register};
use super::{OFFSETS_TOPIC, Refusal, Rules, TopicSettings, attachment, producer_ids};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::exported_access::ExportedAccess;
use crate::metadata::image::{Configs, Factor, Image, Partition, Replica};
use crate::metadata::record::{METADATA_VERSION, MetadataRecord, TopicCreated};

/// A topic of a backup.
#[derive(Clone, Debug)]
pub struct RestoredTopic {
    pub id: TopicId,
    pub name: TopicName,
    pub factor: Factor,
    /// The settings that were set for the topic.
    pub settings: Configs,
    /// The settings that it got from the original's brokers. It keeps them, because another default
    /// could delete its records. A default that the restored cluster has, too, stays a default.
    pub defaults: Configs,
    /// For each partition, the highest leader epoch that the backup knows.
    pub leader_epochs: Vec<LeaderEpoch>,
}

/// The new cluster, whose logs are in one log directory.
#[derive(Debug)]
pub struct RestoredCluster<'a> {
    pub cluster: ClusterId,
    pub broker: BrokerId,
    pub directory: DirectoryId,
    pub topics: &'a [RestoredTopic],
    pub access: &'a ExportedAccess,
    /// The settings that were set for the whole cluster, such as `balance`.
    pub settings: &'a Configs,
    /// The settings that were set for each group.
    pub groups: &'a [(String, Configs)],
    /// The highest producer id in the logs, or [`ProducerId::NONE`].
    pub producer_max: ProducerId,
}

impl RestoredTopic {
    /// A new `__consumer_offsets` with this number of shards.
    pub fn of_groups(id: TopicId, shards: usize) -> Self {
        Self {
            id,
            name: TopicName::new(OFFSETS_TOPIC).expect("the name is valid"),
            factor: Factor { replicas: 1, is_automatic: true },
            settings: [("cleanup.policy".to_owned(), "compact".to_owned())].into(),
            defaults: Configs::new(),
            leader_epochs: vec![LeaderEpoch::FIRST; shards],
        }
    }

    /// The settings as the metadata stores them while the topic has one replica. A restored mirror
    /// accepts writes.
    pub fn configs(&self) -> Configs {
        let is_kept = |(name, _): &(String, String)| TopicSettings::keeps_default(name);
        let (kept, mut own): (Configs, Configs) =
            self.defaults.clone().into_iter().partition(is_kept);
        own.extend(self.settings.clone());
        own.remove(MIRROR_SOURCE);
        let mut settings = TopicSettings::new(&TopicOverrides::new(), self.is_internal());
        settings.sources.own = TopicOverrides::stored(own);
        settings.sources.kept = kept;
        settings.keep_defaults(usize::from(self.factor.replicas));
        settings.to_stored(1)
    }

    fn is_internal(&self) -> bool {
        self.name.as_str() == OFFSETS_TOPIC
    }

    /// The topic without the defaults that it gets from the `cluster` again. A mirror that was to
    /// be protected is protected from now on, and must set its retention itself.
    fn without_defaults_of(&self, cluster: &TopicOverrides) -> Self {
        let mut topic = self.clone();
        topic.defaults.retain(|key, value| {
            TopicSettings::keeps_default(key) || cluster.get(key) != Some(&*value)
        });
        let mut defaults = Configs::clone(cluster);
        defaults.extend(self.defaults.clone());
        let defaults = TopicOverrides::stored(defaults);
        topic.settings.extend(missing_for_protection(&defaults, &self.settings));
        topic
    }

    /// Clients may know later epochs of the original than the backup does, so epochs are skipped as
    /// in a recovery.
    fn record(&self, replica: &Replica) -> MetadataRecord {
        let partition = |(index, epoch): (i32, &LeaderEpoch)| {
            let first = Partition::new(PartitionIndex::new(index), vec![replica.clone()]);
            let leader_epoch = LeaderEpoch::new(epoch.get().saturating_add(EPOCHS_SKIPPED));
            Arc::new(Partition { leader_epoch, ..first })
        };
        TopicCreated {
            topic: self.id,
            name: self.name.clone(),
            internal: self.is_internal(),
            configs: self.configs(),
            partitions: (0..).zip(&self.leader_epochs).map(partition).collect(),
            factor: Some(self.factor),
            created: None,
            trashed: None,
            first_leader_epoch: LeaderEpoch::FIRST,
        }
        .into()
    }
}

/// The records that lead from the empty image to the restored cluster.
pub fn plan_restoration(
    restored: &RestoredCluster<'_>,
    now: TimestampMs,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let RestoredCluster {
        cluster,
        broker,
        directory,
        topics,
        access,
        settings,
        groups,
        producer_max,
    } = *restored;
    let registration = Registration {
        cluster,
        broker,
        incarnation: 0,
        endpoints: Vec::new(),
        rack: None,
        release: String::new(),
        metadata_version_max: METADATA_VERSION,
        directories: vec![RegisteredDirectory::new(directory)],
    };
    // The clock puts the ids above all that the original has assigned; the logs do so if a clock is
    // wrong.
    let producer_id_first = producer_ids::first_producer_id(now).max(producer_max);
    let rules = Rules { producer_id_first, needs_access_choice: true, ..Rules::default() };
    let mut plan = ControllerPlan::on(&Image::default());
    plan.add(register(plan.image(), &registration, &rules)?.records)?;
    plan.add(vec![producer_ids::skip_lost(plan.image())])?;
    let edit = |(name, value)| SettingEdit { broker: BrokerId::NONE, name, value: Some(value) };
    let edits: Vec<_> = settings.clone().into_iter().map(edit).collect();
    plan.add(change_settings(plan.image(), &edits, &rules)?)?;
    let Defaults { topics: defaults, .. } = plan.image().settings().defaults(BrokerId::NONE);
    let replica = Replica { broker, directory };
    plan.add(
        topics.iter().map(|topic| topic.without_defaults_of(&defaults).record(&replica)).collect(),
    )?;
    plan.change_partitions(
        |_| true,
        |_, topic, draft| {
            if topic.is_tiered() {
                draft.compare_again(1);
            }
        },
    )?;
    attachment::await_store(&mut plan, false)?;
    plan.add(access.records.clone())?;
    for (group, configs) in groups {
        let changes: Vec<_> =
            configs.clone().into_iter().map(|(name, value)| (name, Some(value))).collect();
        plan.add(change_group_configs(plan.image(), group, &changes)?)?;
    }
    Ok(plan.into_records())
}
