//! Writes the data folder of a new cluster's only broker from the content of a backup. Knows no
//! format of backups.
//!
//! The logs are written as a follower writes them, so they get their indexes, leader epochs,
//! producers and transactions. The metadata comes last: a folder that names a cluster and lacks its
//! metadata starts no broker, so an interrupted restore cannot pass for complete.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_cluster::{
    Configs, ExportedAccess, FileMetadataLog, FileMetadataLogOptions, MetadataLogError, Refusal,
    RestoredCluster, RestoredTopic, plan_restoration,
};
use thalweg_config::{BrokerConfig, METADATA_FOLDER, default_free_bytes_min};
use thalweg_groups::{Name, Save};
use thalweg_partition::PartitionSettings;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{
    BrokerId, ClusterId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId,
    TopicPartition,
};
use thalweg_runtime::{Clock, SystemClock, parallel_for_each};
use thalweg_service::coordinator::{RestoredOffset, restored_shards};
use thalweg_storage::checkpoint::CheckpointError;
use thalweg_storage::fs::OsFileSystem;
use thalweg_storage::{
    AppendError, DirectoryOwner, Log, LogDir, LogDirOptions, LogError, OpenDirError, OpenFiles,
    PartitionMetadata, RecoveryMark,
};
use thalweg_units::readable_size;

const OPEN_FILES_MAX: usize = 128;

/// The number of shards that are written at a time, so that they share their syncs.
const SHARD_THREADS: usize = 8;

/// Why a data folder was not written.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error(
        "{} is not empty, and nothing was changed: name an empty folder. If a restore into it was interrupted, empty it first",
        dir.display()
    )]
    NotEmpty { dir: PathBuf },
    #[error(
        "the backup has {}, and a broker can store {} in {}; nothing was changed: free space there, or name a folder on a larger disk",
        readable_size(*needed), readable_size(*room), dir.display()
    )]
    NoRoom { dir: PathBuf, needed: u64, room: u64 },
    #[error("cannot use {} as a data folder: {source}", dir.display())]
    Folder { dir: PathBuf, source: io::Error },
    #[error(transparent)]
    Directory(#[from] OpenDirError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    #[error(transparent)]
    Metadata(#[from] MetadataLogError),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// A locked data folder that is being written. If it is dropped before [`finish`](Self::finish) has
/// succeeded, the folder is emptied again.
#[derive(Debug)]
pub struct Restoration {
    dir: Arc<LogDir>,
    cluster: ClusterId,
    config: BrokerConfig,
    now: TimestampMs,
    queues: Vec<(Name, Vec<(TopicPartition, Save)>)>,
    group_settings: Vec<(String, Configs)>,
    is_finished: bool,
}

/// The log of one partition while it is written.
#[derive(Debug)]
pub struct RestoringLog {
    log: Log,
    now: TimestampMs,
    producer_max: ProducerId,
}

/// A log that is complete and synced.
#[derive(Clone, Copy, Debug)]
pub struct RestoredLog {
    topic_partition: TopicPartition,
    start: Offset,
    end: Offset,
    producer_max: ProducerId,
}

impl Restoration {
    /// Makes a folder that is empty or missing the data folder of `broker`, in a cluster with a new
    /// id.
    pub fn begin(path: &Path, broker: BrokerId) -> Result<Self, RestoreError> {
        let unusable = |source| RestoreError::Folder { dir: path.to_owned(), source };
        let not_empty = || RestoreError::NotEmpty { dir: path.to_owned() };
        DirBuilder::new().recursive(true).create(path).map_err(unusable)?;
        if !content(path).map_err(unusable)?.is_empty() {
            return Err(not_empty());
        }
        // The folder gets records without their ACLs, and the keys of passwords. The root of a
        // volume may have another owner.
        drop(fs::set_permissions(path, Permissions::from_mode(0o700)));
        let cluster = ClusterId::random();
        let owner = DirectoryOwner { node: broker, cluster: Some(cluster) };
        let open_files = OpenFiles::new(OPEN_FILES_MAX);
        let options = LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files };
        let dir = LogDir::open(Arc::new(OsFileSystem), path, &owner, options)?;
        if !dir.is_new() {
            // Another process was faster, and its files must stay.
            return Err(not_empty());
        }
        let config = BrokerConfig::default();
        let now = SystemClock::new().wall();
        let queues = Vec::new();
        let group_settings = Vec::new();
        Ok(Self { dir, cluster, config, now, queues, group_settings, is_finished: false })
    }

    /// Refuses logs of this size if the broker would begin with a full disk. They may take the last
    /// space, as they may have in the original: the new cluster has no other topics.
    pub fn check_room(&self, needed: u64) -> Result<(), RestoreError> {
        let Some(space) = self.dir.last_space() else { return Ok(()) };
        let room = space.free.saturating_sub(default_free_bytes_min(space.total).bytes());
        if needed > room {
            return Err(RestoreError::NoRoom { dir: self.dir.path().to_owned(), needed, room });
        }
        Ok(())
    }

    /// Makes a group a queue, whose start offsets are its committed offsets. `saves` are its
    /// imported entries.
    pub fn add_queue(&mut self, group: &str, saves: Vec<(TopicPartition, Save)>) {
        self.queues.push((group.into(), saves));
    }

    /// Gives a group the settings that were set for it.
    pub fn add_group_settings(&mut self, group: &str, settings: Configs) {
        self.group_settings.push((group.to_owned(), settings));
    }

    /// Creates an empty log that begins at `start`.
    pub fn create_log(
        &self,
        topic: &RestoredTopic,
        partition: PartitionIndex,
        start: Offset,
    ) -> Result<RestoringLog, RestoreError> {
        let topic_partition = TopicPartition::new(topic.id, partition);
        let metadata = PartitionMetadata { topic: topic.id, name: topic.name.to_string() };
        let options = PartitionSettings::of_topic(&self.config, &topic.configs()).log;
        let mut log = Log::create(&self.dir, topic_partition, &metadata, options, self.now)?;
        if start > Offset::ZERO {
            log.reset(start, self.now)?;
        }
        Ok(RestoringLog { log, now: self.now, producer_max: ProducerId::NONE })
    }

    /// Writes the offsets of groups, the checkpoints and the metadata. `logs` are those of all
    /// partitions of `topics`. Returns the id of the new cluster.
    pub fn finish(
        mut self,
        mut topics: Vec<RestoredTopic>,
        mut logs: Vec<RestoredLog>,
        offsets: Vec<RestoredOffset>,
        access: &ExportedAccess,
        settings: &Configs,
    ) -> Result<ClusterId, RestoreError> {
        if !offsets.is_empty() || !self.queues.is_empty() {
            let shards = usize::try_from(self.config.groups.offsets_partitions).unwrap_or(1);
            let topic = RestoredTopic::of_groups(TopicId::random(), shards);
            logs.extend(
                self.write_shards(
                    &topic,
                    &restored_shards(offsets, &self.queues, shards, self.now),
                )?,
            );
            topics.push(topic);
        }
        self.write_checkpoints(&logs)?;
        let restored = RestoredCluster {
            cluster: self.cluster,
            broker: self.dir.identity().node,
            directory: self.dir.directory_id(),
            topics: &topics,
            access,
            settings,
            groups: &self.group_settings,
            producer_max: logs.iter().map(|it| it.producer_max).max().unwrap_or(ProducerId::NONE),
        };
        let records = plan_restoration(&restored, self.now)?;
        let folder = self.dir.path().join(METADATA_FOLDER);
        let private = DirBuilder::new().mode(0o700).create(&folder);
        let private = private.and_then(|()| self.dir.fs().sync_folder(self.dir.path()));
        private
            .map_err(|source| RestoreError::Folder { dir: self.dir.path().to_owned(), source })?;
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: u64::MAX };
        FileMetadataLog::open(Arc::clone(self.dir.fs()), options)?.start_over(&records)?;
        self.is_finished = true;
        Ok(self.cluster)
    }

    fn write_shards(
        &self,
        topic: &RestoredTopic,
        shards: &[(PartitionIndex, Bytes)],
    ) -> Result<Vec<RestoredLog>, RestoreError> {
        let written = parallel_for_each(shards, SHARD_THREADS, |(shard, batches)| {
            let mut log = self.create_log(topic, *shard, Offset::ZERO)?;
            log.append(batches)?;
            log.close()
        });
        written.into_iter().collect()
    }

    /// Leaves the directory as a clean stop does.
    fn write_checkpoints(&self, logs: &[RestoredLog]) -> Result<(), CheckpointError> {
        let mark = |log: &RestoredLog| RecoveryMark {
            partition: log.topic_partition,
            synced_end: log.end,
            log_end: log.end,
        };
        self.dir.write_recovery_points(|| logs.iter().map(mark))?;
        self.dir.write_log_starts(logs.iter().map(|log| (log.topic_partition, log.start)))?;
        self.dir.write_high_watermarks(logs.iter().map(|log| (log.topic_partition, log.end)))?;
        self.dir.close_clean()
    }
}

impl Drop for Restoration {
    fn drop(&mut self) {
        if self.is_finished {
            return;
        }
        // Files that remain only make the next restore ask for an empty folder.
        for path in content(self.dir.path()).unwrap_or_default() {
            drop(if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) });
        }
    }
}

impl RestoringLog {
    /// Appends whole batches unchanged. Skips those that end below the log start.
    pub fn append(&mut self, batches: &Bytes) -> Result<(), RestoreError> {
        // The batches from `from` to `to` are still to be written.
        let mut from = 0;
        let mut to = 0;
        for batch in BatchReader::new(batches.clone()) {
            let header = batch.map_err(AppendError::from)?.header;
            let is_deleted = header.next_offset() <= self.log.local_start();
            let batch_end = to + header.total_bytes();
            self.producer_max = self.producer_max.max(header.producer);
            if is_deleted {
                from = batch_end;
            } else if header.attributes.is_lost() {
                self.log.append_replicated(&batches.slice(from..to), self.now)?;
                let epoch = self.log.latest_epoch().unwrap_or(LeaderEpoch::FIRST);
                self.log.append_lost_range(epoch, header.next_offset(), self.now)?;
                from = batch_end;
            }
            to = batch_end;
        }
        self.log.append_replicated(&batches.slice(from..to), self.now)?;
        Ok(())
    }

    /// Aborts the open transactions, which no coordinator of the new cluster knows. Then syncs and
    /// closes the log.
    pub fn close(self) -> Result<RestoredLog, RestoreError> {
        let Self { mut log, now, producer_max } = self;
        let epoch = log.latest_epoch().unwrap_or(LeaderEpoch::FIRST);
        for open in log.reader().open_transactions() {
            log.abort_orphan(open, epoch, now)?;
        }
        let topic_partition = log.partition();
        let start = log.local_start();
        let end = log.log_end();
        log.close()?;
        Ok(RestoredLog { topic_partition, start, end, producer_max })
    }
}

/// The entries of a folder, except the one that the root of an ext4 file system always has.
fn content(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    entries.filter(|path| !matches!(path, Ok(path) if path.ends_with("lost+found"))).collect()
}
