//! `thalweg backup restore`: writes the data folder of a new cluster's only broker.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use thalweg_broker::{Restoration, RestoreError};
use thalweg_client::admin::ClusterId;
use thalweg_client::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use thalweg_cluster::{Factor, RestoredTopic};
use thalweg_command::console::Console;
use thalweg_config::{Defaults, REMOTE_STORAGE_ENABLE};
use thalweg_groups::{CommittedOffset, Name, Save};
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{printable, shell_word};
use thalweg_protocol::TopicPartition;
use thalweg_service::coordinator::RestoredOffset;
use thalweg_service::queues::{RestoredEpochs, import_save};
use thalweg_storage::AppendError;

use super::batches::warn_of_lost_ranges;
use super::cut::abort_later_commits;
use super::earlier::StateChoice;
use super::location::Location;
use super::manifest::{BackedUpGroup, BackedUpTopic, Manifest, PartitionRef};
use super::progress::BackupProgress;
use super::segment::{headers, read_segment};
use super::summary::BackupSummary;
use super::verdict::PartitionName;

type Epochs = BTreeMap<TopicPartition, RestoredEpochs>;

/// Options of `thalweg backup restore`.
#[derive(Debug, Args)]
#[command(
    after_help = "Records and groups keep their offsets. The cluster gets a new id, so it cannot disturb the original.\n\
    Each partition begins with one replica. Topics return to their replication factors when more brokers join."
)]
pub(crate) struct RestoreArgs {
    /// The data folder to write; it must be empty or missing
    #[arg(long, value_name = "FOLDER")]
    data_dir: PathBuf,
    /// The id of the broker
    #[arg(long, value_name = "ID", default_value_t = 1, value_parser = clap::value_parser!(i32).range(0..))]
    node_id: i32,
    /// Make tiered topics ordinary topics, for a cluster without a store; they have only the
    /// records of the backup
    #[arg(long)]
    without_tiering: bool,
    #[command(flatten)]
    state: StateChoice,
    #[command(flatten)]
    location: Location,
}

impl RestoreArgs {
    pub(super) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (folder, manifest) = self.location.open_to_read()?;
        let mut manifest = self.state.choose(manifest)?;
        if folder.contains(&self.data_dir) {
            return Err(Failure::failed(format!(
                "{} is part of the backup, whose next update could delete it: name a folder outside",
                self.data_dir.display()
            )));
        }
        let access = folder.read_access(&manifest)?;
        let mut summary = BackupSummary::of(&manifest, access.as_ref());
        let access = access.unwrap_or_default();
        if self.without_tiering {
            // With that default, a cluster without a store would refuse every new topic.
            manifest.settings.remove(&Defaults::name_of(REMOTE_STORAGE_ENABLE));
            for topic in &mut manifest.topics {
                topic.settings.remove(REMOTE_STORAGE_ENABLE);
            }
        }
        let topics: BTreeMap<_, _> =
            manifest.topics.iter().map(|topic| (topic.id, restored(topic))).collect();

        let mut restoration = Restoration::begin(&self.data_dir, BrokerId::new(self.node_id))
            .map_err(|error| failure(&error))?;
        restoration.check_room(manifest.bytes()).map_err(|error| failure(&error))?;
        let progress = BackupProgress::new(manifest.bytes(), console);
        let partitions: Vec<_> = manifest.partitions().collect();
        let has_lost_range = AtomicBool::new(false);
        let logs =
            progress.each(&partitions, |PartitionRef { topic, topic_partition, partition }| {
                let log_start = Offset::new(partition.log_start);
                let mut log = restoration
                    .create_log(
                        &topics[&topic_partition.topic],
                        topic_partition.partition,
                        log_start,
                    )
                    .map_err(|error| failure(&error))?;
                let name = PartitionName::new(topic, topic_partition.partition);
                let mut epochs = RestoredEpochs::default();
                for segment in &partition.segments {
                    read_segment(&folder, *topic_partition, segment, &mut |batches| {
                        if warn_of_lost_ranges(name, partition.log_start, batches, &progress)? {
                            has_lost_range.store(true, Ordering::Relaxed);
                        }
                        epochs.add(headers(batches));
                        let shown = abort_later_commits(batches, &partition.later_commits);
                        log.append(&shown).map_err(|error| failure(&error))?;
                        progress.advance(batches.len())
                    })?;
                }
                let closed = log.close().map_err(|error| failure(&error))?;
                Ok((closed, (*topic_partition, epochs)))
            });
        let (logs, epochs): (Vec<_>, Epochs) = logs.map_err(nothing_restored)?.into_iter().unzip();
        for (group, queue) in manifest.queues() {
            restoration.add_queue(&group.name, saves(&manifest, group, &epochs)?);
            restoration.add_group_settings(&group.name, queue.settings.clone());
        }
        let topics = topics.into_values().collect();
        let offsets = committed_offsets(&manifest);
        let cluster = restoration
            .finish(topics, logs, offsets, &access, &manifest.settings)
            .map_err(|error| nothing_restored(failure(&error)))?;
        warn(&manifest, has_lost_range.into_inner(), console);

        summary.codes = progress.codes();
        summary.new_cluster = Some(cluster.to_string());
        let is_secured = access.user_count() + access.acl_count() > 0;
        summary.print(&self.instructions(cluster, is_secured), console)
    }

    fn instructions(&self, cluster: ClusterId, is_secured: bool) -> String {
        format!(
            "restored as the new cluster {cluster}\n\n\
             Start its broker without `join` and `cluster_id`{}:\n  \
             thalweg serve --data-dir {folder} --listen HOST:PORT\n\
             Beyond loopback it needs logins, or `access.mode=open` to admit everybody.\n\
             It may take an address of the original only if no broker of another cluster still calls that address.\n\
             Further brokers start with empty folders and `--join HOST:PORT`.",
            if is_secured { ", and with settings for TLS and `access.mode`" } else { "" },
            folder = shell_word(&self.data_dir.display().to_string())
        )
    }
}

/// Says what the new cluster needs besides its start.
fn warn(manifest: &Manifest, has_lost_range: bool, console: &mut Console) {
    if !manifest.earlier.is_empty() {
        console.note(
            "note: the backup also has states from before deletions; `thalweg backup list` shows them, and --state restores one",
        );
    }
    if manifest.settings.get("balance").is_some_and(|mode| mode == "off") {
        console.note(
            "warning: the backup has the setting balance=off, so topics keep a single replica when brokers join; \
             `thalweg cluster set balance=on` changes that",
        );
    }
    let lacks_records = manifest.topics.iter().any(BackedUpTopic::is_without_remote);
    if manifest.topics.iter().any(BackedUpTopic::is_tiered) {
        console.note(
            "warning: tiered topics get no leaders until a store is attached. Give the broker the original's tiering.url and \
             run `thalweg remote attach`, with --take-over only if the original is gone. If that store is lost, or for a \
             cluster without a store, restore with --without-tiering",
        );
        if !lacks_records && !has_lost_range {
            console.note(
                "The backup has all their records, so an empty prefix as tiering.url will also do; attach it with \
                 --take-over --ignore-catalog",
            );
        }
    } else if lacks_records {
        console.note(
            "warning: the topics that were tiered lack their older records, which are only in the original's store",
        );
    }
}

fn failure(error: &RestoreError) -> Failure {
    let is_full = matches!(error, RestoreError::Append(AppendError::StorageFull { .. }));
    let hint =
        "the disk of --data-dir is full; it must hold the size that `thalweg backup verify` prints";
    Failure::from_error(error).with_hints(is_full.then_some(hint))
}

fn nothing_restored(cause: Failure) -> Failure {
    Failure::failed(format!("nothing was restored: {}", cause.into_text()))
}

fn restored(topic: &BackedUpTopic) -> RestoredTopic {
    RestoredTopic {
        id: topic.id,
        name: topic.name.clone(),
        factor: Factor { replicas: topic.replication_factor, is_automatic: topic.is_automatic },
        settings: topic.settings.clone(),
        defaults: topic.defaults.clone(),
        leader_epochs: topic
            .partitions
            .iter()
            .map(|partition| LeaderEpoch::new(partition.leader_epoch))
            .collect(),
    }
}

/// The state of a queue's jobs in each partition, in the form in which a coordinator stores it.
/// Leaves out the jobs beyond the ends of the logs in the backup.
fn saves(
    manifest: &Manifest,
    queue: &BackedUpGroup,
    epochs: &Epochs,
) -> Result<Vec<(TopicPartition, Save)>, Failure> {
    let mut saves = Vec::new();
    for offset in &queue.offsets {
        let Some(entries) = &offset.entries else { continue };
        let Some(topic) = manifest.topics.iter().find(|it| it.name == offset.topic) else {
            continue;
        };
        let index = usize::try_from(offset.partition).unwrap_or(usize::MAX);
        let Some(partition) = topic.partitions.get(index) else { continue };
        let unreadable = |error: &dyn std::error::Error| {
            Failure::failed(format!(
                "the entries of queue {} in {}:{index} cannot be read ({error}): use the release that wrote the backup",
                printable(&queue.name),
                topic.name
            ))
        };
        let entries = STANDARD.decode(entries).map_err(|error| unreadable(&error))?;
        let save = import_save(&entries.into(), Offset::new(partition.log_end));
        let mut save = save.map_err(|error| unreadable(&error))?;
        let topic_partition = TopicPartition::new(topic.id, PartitionIndex::new(offset.partition));
        epochs[&topic_partition].record_in(&mut save);
        saves.push((topic_partition, save));
    }
    Ok(saves)
}

fn committed_offsets(manifest: &Manifest) -> Vec<RestoredOffset> {
    let ids: BTreeMap<_, _> = manifest.topics.iter().map(|topic| (&topic.name, topic.id)).collect();
    let mut offsets = Vec::new();
    for group in &manifest.groups {
        let name = Name::from(group.name.as_str());
        offsets.extend(group.offsets.iter().filter_map(|stored| {
            let topic_partition = TopicPartition::new(
                *ids.get(&stored.topic)?,
                PartitionIndex::new(stored.partition),
            );
            let committed = CommittedOffset {
                offset: Offset::new(stored.offset),
                leader_epoch: LeaderEpoch::new(stored.leader_epoch),
                metadata: stored.metadata.clone(),
                commit_time: TimestampMs::new(stored.commit_time),
            };
            Some(RestoredOffset { group: Name::clone(&name), topic_partition, committed })
        }));
    }
    offsets
}
