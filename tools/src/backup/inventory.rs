//! Asks a cluster for everything that a backup holds besides records: groups, topics, settings,
//! users, ACLs and quotas.
//!
//! A queue finishes its jobs in any order. So besides its start offset in each partition, the
//! backup needs its *entries*: the state of the jobs after that offset, which the coordinator
//! exports.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use thalweg_client::admin::{
    ConfigSource, DescribedConfig, DescribedGroup, GroupDetails, GroupProgress, QueueEntries,
    QueuePartition,
};
use thalweg_client::{
    Admin, AdminError, DescribedTopic, ErrorCode, Offset, PartitionIndex, TopicId, TopicName,
};
use thalweg_cluster::{ClusterSettings, ExportedAccess, TopicSettings};
use thalweg_config::DEAD_LETTER_TOPIC;
use thalweg_operations::access::forbidden_groups;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{DESCRIBED_MAX, QueueSettings};
use thalweg_operations::values::printable;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::{SCHEMAS_TOPIC, TransactionalOffset};

use super::copy::PartitionToCopy;
use super::deleted_topics;
use super::manifest::{
    BackedUpGroup, BackedUpPartition, BackedUpQueue, BackedUpTopic, GroupOffset, Manifest,
    PartitionRef, processed_end,
};
use super::queue_logs::{QueueLogs, note_logs};
use super::schemas::RegistryTopic;

/// The state of one queue in its partitions.
type Exported = BTreeMap<(TopicId, PartitionIndex), QueueEntries>;

pub(super) struct Inventory {
    /// Each topic, still without partitions, and its description.
    pub(super) topics: Vec<(BackedUpTopic, DescribedTopic)>,
    /// The size of each tiered partition with its records in the store, where its leader knows that
    /// size.
    pub(super) tiered_bytes: BTreeMap<(TopicId, PartitionIndex), u64>,
    /// The number of each partition's last erasure of records. It is read before the copies, so the
    /// next run notices an erasure that ends during this run.
    erasures: BTreeMap<(TopicId, PartitionIndex), u64>,
    pub(super) groups: Vec<BackedUpGroup>,
    pub(super) queue_logs: QueueLogs,
    /// The queues of which the backup lacks entries, so that a restore repeats finished jobs.
    pub(super) inexact_queues: Vec<String>,
    /// The settings that were set for the whole cluster; `None` if this user may not read them.
    pub(super) settings: Option<BTreeMap<String, String>>,
    /// False if the registry has schemas, and this user may not copy their topic.
    pub(super) may_read_schemas: bool,
    /// The topics that the cluster has deleted since the former run, or during this run.
    pub(super) deleted_topics: BTreeSet<TopicId>,
    /// The topics of which this run has copied a commit marker.
    pub(super) topics_with_commits: BTreeSet<TopicId>,
}

impl Inventory {
    /// Covers the topics with these names, or all topics if there are no names. A name may belong
    /// to a deleted topic among the `former` topics.
    ///
    /// The groups come before the topics and their records, so that no offset lies beyond the
    /// records of the backup.
    pub(super) async fn take(
        admin: &Admin,
        names: &[TopicName],
        former: &[BackedUpTopic],
    ) -> Result<Self, Failure> {
        let described = describe_groups(admin).await?;
        let mut queue_logs = note_queue_logs(admin, &described, names).await?;
        let mut exports = export_queues(admin, &described, names).await?;
        let was_copied = |name: &TopicName| former.iter().any(|topic| topic.name == *name);
        let topics = describe_topics(admin, names, was_copied).await?;
        let topics = topics.into_iter().map(|described| Ok((topic(&described)?, described)));
        let topics: Vec<_> = topics.collect::<Result<_, Failure>>()?;
        let copied: BTreeMap<_, _> =
            topics.iter().map(|(topic, _)| (topic.id, &topic.name)).collect();
        let mut groups = Vec::new();
        let mut inexact_queues = Vec::new();
        for GroupDetails { mut group, queue, progress, .. } in described {
            if let Some(progress) = progress.filter(|_| queue.is_none()) {
                begin_unread_partitions(&mut group, &progress);
            }
            let name = group.group.clone();
            let exported = exports.remove(&name).unwrap_or_default();
            let lacks_entries = |partition: &QueuePartition| {
                let export = exported.get(&(partition.topic, partition.partition));
                let has_entries = export.is_some_and(|it| it.entries.is_some());
                copied.contains_key(&partition.topic)
                    && partition.end > start_of(&group, partition)
                    && !has_entries
            };
            if queue.iter().flatten().any(lacks_entries) {
                inexact_queues.push(name.clone());
            }
            let logs = queue.is_some().then_some(&mut queue_logs);
            let offsets = offsets(group, &exported, &copied, logs);
            // A queue that has not begun still has its kind and its settings.
            if offsets.is_empty() && (queue.is_none() || !names.is_empty()) {
                continue;
            }
            let queue =
                if queue.is_some() { Some(describe_queue(admin, &name).await?) } else { None };
            groups.push(BackedUpGroup { name, offsets, queue });
        }
        let tiered_bytes = tiered_bytes(admin, &topics).await;
        let ids: Vec<_> = topics.iter().map(|(topic, _)| topic.id).collect();
        let erasures = admin.erasures(&ids).await?.into_iter();
        Ok(Self {
            topics,
            tiered_bytes,
            erasures: erasures
                .map(|it| ((it.topic, it.partition), it.ended_with_records))
                .collect(),
            groups,
            queue_logs,
            inexact_queues,
            settings: describe_settings(admin).await?,
            may_read_schemas: true,
            deleted_topics: BTreeSet::new(),
            topics_with_commits: BTreeSet::new(),
        })
    }

    /// Puts `_schemas` last, and adds it if the cluster's registry uses it.
    pub(super) async fn add_schemas(&mut self, admin: &Admin) -> Result<(), Failure> {
        self.may_read_schemas = true;
        self.topics.sort_by_key(|(_, described)| described.name == SCHEMAS_TOPIC);
        if self.topics.last().is_none_or(|(_, described)| described.name != SCHEMAS_TOPIC) {
            match RegistryTopic::find(admin).await? {
                RegistryTopic::Readable(described) => {
                    self.topics.push((topic(&described)?, *described));
                }
                RegistryTopic::Forbidden => self.may_read_schemas = false,
                RegistryTopic::Unused => {}
            }
        }
        Ok(())
    }

    /// Adds the topics and partitions that were created after the inventory was taken.
    pub(super) async fn add_new_partitions(
        &mut self,
        admin: &Admin,
        names: &[TopicName],
    ) -> Result<(), Failure> {
        let mut current = BTreeMap::new();
        for described in describe_topics(admin, names, |_| true).await? {
            current.insert(described.name.clone(), described);
        }
        for (topic, described) in &mut self.topics {
            if let Some(later) = current.remove(&described.name).filter(|it| it.id == topic.id) {
                described.partitions = later.partitions;
            }
        }
        current.remove(SCHEMAS_TOPIC);
        for described in current.into_values() {
            self.topics.push((topic(&described)?, described));
        }
        Ok(())
    }

    /// Gives the groups these offsets, of which the last one counts in each partition.
    pub(super) fn set_offsets<'a>(
        &mut self,
        offsets: impl Iterator<Item = &'a TransactionalOffset>,
    ) {
        let names: BTreeMap<_, _> = self.topics.iter().map(|(it, _)| (it.id, &it.name)).collect();
        let mut by_group = BTreeMap::<&str, BTreeMap<_, _>>::new();
        for committed in offsets.filter(|it| it.offset >= Offset::ZERO) {
            let Some(topic) = names.get(&committed.topic) else { continue };
            let offset = GroupOffset {
                topic: TopicName::clone(topic),
                partition: committed.partition.get(),
                offset: committed.offset.get(),
                leader_epoch: committed.leader_epoch.get().max(-1),
                metadata: committed.metadata.clone(),
                commit_time: committed.commit_time.get(),
                entries: None,
            };
            let key = (offset.topic.clone(), offset.partition);
            by_group.entry(&committed.group).or_default().insert(key, offset);
        }
        for group in &mut self.groups {
            let later = by_group.remove(group.name.as_str());
            if let Some(later) = later.filter(|_| group.queue.is_none()) {
                group.offsets.retain(|it| !later.contains_key(&(it.topic.clone(), it.partition)));
                group.offsets.extend(later.into_values());
            }
        }
        self.groups.extend(by_group.into_iter().map(|(name, offsets)| BackedUpGroup {
            name: name.to_owned(),
            offsets: offsets.into_values().collect(),
            queue: None,
        }));
    }

    /// The partitions that Kafka Streams empties, each with its topic and its [`processed_end`].
    pub(super) fn processed_ends(&self) -> impl Iterator<Item = (&TopicName, TopicPartition, i64)> {
        self.topics.iter().flat_map(move |(topic, described)| {
            described.partitions.iter().filter_map(move |described| {
                let end = processed_end(&self.groups, &topic.name, described.partition)?;
                Some((&topic.name, TopicPartition::new(topic.id, described.partition), end))
            })
        })
    }

    /// All partitions to copy, in the order of the topics.
    pub(super) fn sources<'a>(
        &'a self,
        former: Option<&'a Manifest>,
        without_remote: bool,
    ) -> Vec<PartitionToCopy<'a>> {
        let former = former.into_iter().flat_map(Manifest::partitions);
        let former: BTreeMap<_, &BackedUpPartition> = former
            .map(|PartitionRef { topic_partition, partition, .. }| {
                ((topic_partition.topic, topic_partition.partition), partition)
            })
            .collect();
        let mut sources = Vec::new();
        for (topic, described) in &self.topics {
            let is_without_remote = without_remote && topic.is_tiered();
            sources.extend(described.partitions.iter().map(|described| {
                let at = (topic.id, described.partition);
                let local_bytes = u64::try_from(described.log_bytes).unwrap_or(0);
                let whole_bytes = self.tiered_bytes.get(&at).filter(|_| !is_without_remote);
                let bytes = whole_bytes.map_or(local_bytes, |whole| local_bytes.max(*whole));
                PartitionToCopy {
                    topic,
                    described,
                    bytes,
                    is_without_remote,
                    erasure: self.erasures.get(&at).copied().unwrap_or(0),
                    former: former.get(&at).copied(),
                }
            }));
        }
        sources
    }

    /// Notes which of the `former` topics are missing because the cluster has deleted them.
    pub(super) async fn find_deleted(
        &mut self,
        admin: &Admin,
        former: &[BackedUpTopic],
    ) -> Result<(), AdminError> {
        let copied: BTreeSet<_> = self.topics.iter().map(|(topic, _)| topic.id).collect();
        let missing: Vec<_> = former.iter().filter(|topic| !copied.contains(&topic.id)).collect();
        self.deleted_topics = deleted_topics::find(admin, &missing).await?;
        Ok(())
    }

    /// Leaves out topics that were deleted during the run, with the offsets of their groups.
    pub(super) fn remove_deleted(&mut self, deleted: BTreeSet<TopicId>) {
        let removed = self.topics.extract_if(.., |(topic, _)| deleted.contains(&topic.id));
        let names: BTreeSet<_> = removed.map(|(topic, _)| topic.name).collect();
        for group in &mut self.groups {
            group.offsets.retain(|offset| !names.contains(&offset.topic));
        }
        self.groups.retain(|group| group.queue.is_some() || !group.offsets.is_empty());
        self.deleted_topics.extend(deleted);
    }

    /// A mirror with transactions, unless the backup has only one partition, which cannot split
    /// them.
    pub(super) fn mirror_with_transactions(&self) -> Option<&TopicName> {
        let partitions: usize = self.topics.iter().map(|(_, it)| it.partitions.len()).sum();
        let (mirror, _) = self.topics.iter().find(|(topic, described)| {
            let has_transactions = self.topics_with_commits.contains(&topic.id)
                || described.partitions.iter().any(|it| it.may_have_markers);
            has_transactions && topic.config().is_mirror()
        })?;
        (partitions > 1).then_some(&mirror.name)
    }

    /// The dead-letter topics of the queues that this run does not copy.
    pub(super) fn missing_dead_letter_topics(&self) -> Vec<String> {
        let queues = self.groups.iter().filter_map(|group| group.queue.as_ref());
        let mut missing: BTreeSet<&str> = queues
            .filter_map(|queue| queue.settings.get(DEAD_LETTER_TOPIC))
            .map(String::as_str)
            .collect();
        missing.remove("");
        for (topic, _) in &self.topics {
            missing.remove(topic.name.as_str());
        }
        missing.into_iter().map(str::to_owned).collect()
    }

    /// Those of the `former` groups that are missing because this user may not see them. The others
    /// were deleted, or have expired.
    pub(super) async fn hidden_groups(
        &self,
        admin: &Admin,
        former: &[BackedUpGroup],
    ) -> Result<Vec<String>, Failure> {
        let known: BTreeSet<&str> = self.groups.iter().map(|it| it.name.as_str()).collect();
        let names = former.iter().map(|it| it.name.as_str());
        let missing: Vec<String> =
            names.filter(|name| !known.contains(name)).map(str::to_owned).collect();
        Ok(forbidden_groups(admin, &missing).await?)
    }
}

/// The users, ACLs and quotas; `None` if the cluster has no security.
pub(super) async fn export_access(admin: &Admin) -> Result<Option<ExportedAccess>, Failure> {
    let exported = admin.export_access().await.map_err(|error| {
        let is_refusal =
            matches!(error.code(), Some(ErrorCode::NotAuthorized | ErrorCode::TlsRequired));
        let hint = "--without-users leaves users, ACLs and quotas out of the backup";
        Failure::from(error).with_hints(is_refusal.then_some(hint))
    })?;
    let decoded =
        exported.map(|secret| ExportedAccess::decode(Bytes::copy_from_slice(secret.expose())));
    decoded.transpose().map_err(|error| Failure::failed(error.to_string()))
}

/// Leaves out the throttles of Kafka's tools, which belong to moves that a restored cluster does
/// not continue.
async fn describe_settings(admin: &Admin) -> Result<Option<BTreeMap<String, String>>, Failure> {
    let mut settings = match admin.cluster_settings().await {
        Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => return Ok(None),
        settings => settings?,
    };
    settings.retain(|setting| {
        !setting.is_default && !ClusterSettings::KAFKA_NAMES.contains(&setting.key.as_str())
    });
    Ok(Some(
        settings.into_iter().filter_map(|setting| Some((setting.key, setting.value?))).collect(),
    ))
}

async fn describe_groups(admin: &Admin) -> Result<Vec<GroupDetails>, Failure> {
    let listing = admin.list_groups(&[]).await?;
    if let Some(missing) = listing.missing.first() {
        let reason = &missing.error.message;
        return Err(Failure::failed(format!("the backup would lack groups: {reason}")));
    }
    let names: Vec<&str> = listing.groups.iter().map(|it| it.group.as_str()).collect();
    let mut groups = Vec::with_capacity(names.len());
    for names in names.chunks(DESCRIBED_MAX) {
        for details in admin.describe_groups(names).await? {
            let group = &details.group;
            match &group.error {
                None => groups.push(details),
                // It was deleted after it was listed.
                Some(error) if error.code == ErrorCode::UnknownGroup => {}
                Some(error) => {
                    let text = format!("cannot read group {}: {}", group.group, error.message);
                    return Err(Failure::failed(printable(&text)));
                }
            }
        }
    }
    Ok(groups)
}

fn is_copied(topics: &[TopicName], name: &str) -> bool {
    topics.is_empty() || topics.iter().any(|it| it.as_str() == name)
}

/// Notes the logs of the copied topics that have queues.
async fn note_queue_logs(
    admin: &Admin,
    groups: &[GroupDetails],
    topics: &[TopicName],
) -> Result<QueueLogs, AdminError> {
    let queues = groups.iter().filter(|details| details.queue.is_some());
    let offsets = queues.flat_map(|details| &details.group.offsets);
    let names: BTreeMap<_, _> = offsets.map(|it| (it.topic, it.name.as_str())).collect();
    let mut logs = QueueLogs::new();
    for (id, name) in names {
        // A deleted topic has no name.
        if !name.is_empty() && is_copied(topics, name) {
            logs.extend(note_logs(admin, id, name).await?);
        }
    }
    Ok(logs)
}

/// Leaves out the queues of other topics.
async fn export_queues(
    admin: &Admin,
    groups: &[GroupDetails],
    topics: &[TopicName],
) -> Result<BTreeMap<String, Exported>, Failure> {
    let mut exports = BTreeMap::new();
    for GroupDetails { group, queue, .. } in groups {
        if queue.is_none() || !group.offsets.iter().any(|topic| is_copied(topics, &topic.name)) {
            continue;
        }
        let name = &group.group;
        let partitions = match admin.export_queue(name).await {
            // The queue was deleted after it was described.
            Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => continue,
            exported => exported?,
        };
        let by_partition =
            partitions.into_iter().map(|entries| ((entries.topic, entries.partition), entries));
        exports.insert(name.clone(), by_partition.collect());
    }
    Ok(exports)
}

/// Gives a group that has committed the log start of each other partition whose records have all
/// arrived since the group began. A restored coordinator would take them for older records, which
/// most clients skip.
fn begin_unread_partitions(group: &mut DescribedGroup, progress: &GroupProgress) {
    let mut offsets = group.offsets.iter().flat_map(|topic| &topic.partitions);
    if offsets.all(|offset| offset.committed < Offset::ZERO) {
        return;
    }
    let lags = progress.partitions.iter().map(|it| ((it.topic, it.partition), it.lag_records));
    let lags: BTreeMap<_, _> = lags.collect();
    for topic in &mut group.offsets {
        for offset in topic.partitions.iter_mut().filter(|it| it.committed < Offset::ZERO) {
            let arrived = lags.get(&(topic.topic, offset.partition)).copied().flatten();
            if u64::try_from(offset.lag_records).is_ok_and(|all| arrived >= Some(all)) {
                offset.committed = offset.log_start;
            }
        }
    }
}

fn start_of(queue: &DescribedGroup, at: &QueuePartition) -> Offset {
    let topic = queue.offsets.iter().filter(|it| it.topic == at.topic);
    let offset = topic.flat_map(|it| &it.partitions).find(|it| it.partition == at.partition);
    offset.map_or(Offset::NONE, |it| it.committed)
}

/// Fails without the settings, because the restored queue would lose its key order and its dead
/// letters.
async fn describe_queue(admin: &Admin, name: &str) -> Result<BackedUpQueue, Failure> {
    let settings = match admin.group_settings(name).await {
        Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => {
            return Err(Failure::failed(format!(
                "this user may not read the settings of queue {}, which needs the right \
                 describe-configs",
                printable(name)
            ))
            .with_hint(
                "an admin allows it with `thalweg user grant NAME --monitor`; --topic \
                 names the topics to back up",
            ));
        }
        settings => settings?,
    };
    Ok(BackedUpQueue { settings: QueueSettings::of(settings).changed_values() })
}

async fn describe_topics(
    admin: &Admin,
    names: &[TopicName],
    may_be_deleted: impl Fn(&TopicName) -> bool,
) -> Result<Vec<DescribedTopic>, Failure> {
    if names.is_empty() {
        return Ok(admin.describe_topics().await?.into_iter().filter(|it| !it.internal).collect());
    }
    let mut topics = Vec::new();
    for name in names.iter().collect::<BTreeSet<_>>() {
        let topic = match admin.describe_topic(name.as_str()).await {
            Err(error) if may_be_deleted(name) && error.code() == Some(ErrorCode::UnknownTopic) => {
                continue;
            }
            described => described?,
        };
        if topic.internal {
            return Err(Failure::usage(format!(
                "topic {name} is internal: leave it out; a backup has the offsets of groups anyway"
            )));
        }
        topics.push(topic);
    }
    Ok(topics)
}

/// Never fails, because the sizes serve only the progress bar.
async fn tiered_bytes(
    admin: &Admin,
    topics: &[(BackedUpTopic, DescribedTopic)],
) -> BTreeMap<(TopicId, PartitionIndex), u64> {
    let mut sizes = BTreeMap::new();
    for (topic, _) in topics.iter().filter(|(topic, _)| topic.is_tiered()) {
        let tiers = admin.describe_tiers(topic.name.as_str()).await.unwrap_or_default();
        sizes.extend(tiers.iter().filter_map(|tier| {
            Some((
                (topic.id, tier.partition),
                tier.remote_bytes?.saturating_add(tier.backlog_bytes),
            ))
        }));
    }
    sizes
}

fn topic(described: &DescribedTopic) -> Result<BackedUpTopic, Failure> {
    let name =
        TopicName::new(&described.name).map_err(|error| Failure::failed(error.to_string()))?;
    if described.configs.is_empty() {
        return Err(Failure::failed(format!(
            "this user may not read the settings of topic {name}, which needs the \
             right describe-configs"
        ))
        .with_hint(format!(
            "an admin allows it with `thalweg user grant NAME --read {topic}`; --topic \
             names the topics to back up",
            topic = described.name
        )));
    }
    let entries = |is_wanted: fn(&DescribedConfig) -> bool| {
        let wanted = described.configs.iter().filter(|it| is_wanted(it));
        wanted.map(|config| (config.key.clone(), config.value.clone())).collect()
    };
    Ok(BackedUpTopic {
        name,
        id: described.id,
        replication_factor: u16::try_from(described.replication_factor()).unwrap_or(u16::MAX),
        is_automatic: described.factor.is_some_and(|it| it.is_automatic),
        settings: entries(|config| config.source == ConfigSource::Topic),
        defaults: entries(|config| match config.source {
            ConfigSource::Topic => false,
            ConfigSource::Broker | ConfigSource::Cluster => true,
            ConfigSource::Default => TopicSettings::keeps_default(&config.key),
        }),
        partitions: Vec::new(),
    })
}

/// The group's offsets in the topics of the backup. Only a queue has `logs`.
fn offsets(
    described: DescribedGroup,
    exported: &Exported,
    topics: &BTreeMap<TopicId, &TopicName>,
    mut logs: Option<&mut QueueLogs>,
) -> Vec<GroupOffset> {
    let mut offsets = Vec::new();
    for of_topic in described.offsets {
        let Some(name) = topics.get(&of_topic.topic) else { continue };
        let committed = of_topic.partitions.into_iter().filter(|it| it.committed >= Offset::ZERO);
        for commit in committed {
            // A queue may have advanced or gone back since its description.
            let export = exported.get(&(of_topic.topic, commit.partition));
            let mut offset = export.map_or(commit.committed, |export| export.start).get();
            let mut entries = export.and_then(|export| export.entries.clone());
            // An epoch below -1 marks an offset as copied from the source of a mirror. A restored
            // offset no longer follows that source, and so loses the mark.
            let epoch = commit.leader_epoch.get().max(-1);
            let leader_epoch = if offset == commit.committed.get() { epoch } else { -1 };
            let topic_partition = TopicPartition::new(of_topic.topic, commit.partition);
            if let Some(log) = logs.as_mut().and_then(|logs| logs.get_mut(&topic_partition)) {
                offset = log.limit_start(offset);
                entries = entries.map(|entries| log.limit_entries(&entries));
                // Without entries, the start may not have been compared with the log.
                if entries.is_none() {
                    log.add_uncompared(&described.group, offset, leader_epoch);
                }
            }
            offsets.push(GroupOffset {
                topic: TopicName::clone(name),
                partition: commit.partition.get(),
                offset,
                leader_epoch,
                metadata: commit.metadata,
                commit_time: commit.commit_time.get(),
                entries: entries.filter(|it| !it.is_empty()).map(|it| STANDARD.encode(it)),
            });
        }
    }
    offsets
}
