//! Describes the log directories of this broker and the replicas in them.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use thalweg_cluster::Image;
use thalweg_partition::{Directory, Partition};
use thalweg_protocol::{DirectoryId, ErrorCode, PartitionIndex, TopicName, TopicPartition};

use crate::api::in_pool::answer_all;
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Resource, Services, Started,
};
use crate::replication::DiskMoveProgress;

/// Partitions by topic; `None` for all.
#[derive(Debug)]
pub struct Request {
    pub topics: Option<Vec<(String, Vec<PartitionIndex>)>>,
}

#[derive(Debug)]
pub struct Response {
    pub directories: Vec<LogDir>,
}

#[derive(Debug)]
pub struct LogDir {
    pub path: String,
    /// Its replicas, ordered by topic; or why it is offline.
    pub replicas: Result<Vec<DescribedReplicaSize>, Failure>,
    /// Size and free space of the disk, in bytes. `None` if it does not respond.
    pub space: Option<(u64, u64)>,
}

#[derive(Debug)]
pub struct DescribedReplicaSize {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub size: ReplicaSize,
}

#[derive(Clone, Copy, Debug)]
pub struct ReplicaSize {
    pub bytes: u64,
    /// How far its log ends below its own high watermark, as in Kafka. This is 0 even for a
    /// follower that is behind its leader. A future replica has the offsets that it still lacks.
    pub lag: i64,
    /// Whether it is the copy of a replica that moves here from another directory.
    pub is_future: bool,
}

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Response> {
        // `usize::MAX` items always run in the read pool.
        answer_all(services, usize::MAX, move |services| Ok(answer(services, &self)))
    }
}

fn answer(services: &Services, request: &Request) -> Response {
    let image = services.metadata.image();
    let named = request.topics.as_ref().map(|topics| {
        let partitions = topics.iter().flat_map(|(name, partitions)| {
            partitions.iter().map(|partition| (name.as_str(), *partition))
        });
        partitions.collect::<HashSet<_>>()
    });
    let moves = services.disk_moves.moves();
    let open: BTreeMap<_, _> =
        services.table.online().into_iter().map(|it| (it.topic_partition(), it)).collect();
    let describe = |directory: &Arc<Directory>| {
        let dir = directory.dir();
        let space = dir.last_space();
        let replicas = if let ("offline", reason) = directory.state_in_words() {
            Err(Failure::new(ErrorCode::StorageOffline, reason))
        } else {
            let held = replicas_in(dir.directory_id(), &open, &moves);
            let replicas = held.into_iter().filter_map(|one| replica(&image, named.as_ref(), one));
            let mut replicas: Vec<_> = replicas.collect();
            replicas.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
            Ok(replicas)
        };
        LogDir {
            path: normal_form(dir.path()).display().to_string(),
            replicas,
            space: space.map(|space| (space.total, space.free)),
        }
    };
    Response { directories: services.table.directories().iter().map(describe).collect() }
}

/// The absolute path without a final slash, as Kafka reports it. Its tools compare paths as texts.
fn normal_form(path: &Path) -> PathBuf {
    std::path::absolute(path).as_deref().unwrap_or(path).components().collect()
}

/// The replicas in a directory, and the future replicas that move into it. `moves` must be older
/// than `open`, so that a replica is never missed while it changes its disk.
fn replicas_in(
    directory: DirectoryId,
    open: &BTreeMap<TopicPartition, Arc<Partition>>,
    moves: &[DiskMoveProgress],
) -> Vec<(TopicPartition, ReplicaSize)> {
    let is_here = |replica: &Arc<Partition>| replica.dir().directory_id() == directory;
    let current = open.values().filter(|replica| is_here(replica)).map(|replica| {
        let log = replica.describe();
        let lag = log.high_watermark.since(log.log_end).max(0);
        (replica.topic_partition(), ReplicaSize { bytes: log.bytes, lag, is_future: false })
    });
    let moving = moves.iter().filter_map(|moving| {
        let replica = open.get(&moving.partition);
        let size = if moving.to.directory_id() == directory && !replica.is_some_and(is_here) {
            let bytes = moving.total_bytes.saturating_sub(moving.remaining_bytes);
            ReplicaSize { bytes, lag: moving.remaining_offsets, is_future: true }
        } else if moving.from.directory_id() == directory && replica.is_none() {
            ReplicaSize { bytes: moving.total_bytes, lag: 0, is_future: false }
        } else {
            return None;
        };
        Some((moving.partition, size))
    });
    current.chain(moving).collect()
}

/// Describes a replica, if the request names it and its topic still exists.
fn replica(
    image: &Image,
    named: Option<&HashSet<(&str, PartitionIndex)>>,
    (topic_partition, size): (TopicPartition, ReplicaSize),
) -> Option<DescribedReplicaSize> {
    let topic = &image.live_topic(topic_partition.topic)?.name;
    if named.is_some_and(|named| !named.contains(&(topic.as_str(), topic_partition.partition))) {
        return None;
    }
    Some(DescribedReplicaSize { topic: topic.clone(), partition: topic_partition.partition, size })
}
