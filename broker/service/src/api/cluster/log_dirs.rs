//! Describes the log directories of this broker and the replicas in them.

use std::collections::HashSet;
use std::sync::Arc;

use thalweg_protocol::{ErrorCode, PartitionIndex, TopicName};

use crate::api::in_pool::answer_all;
use crate::api::{Call, Checked, Failure, Guard, Operation, Resource, Services, Started, Verdict};
use crate::cluster::Image;
use crate::partition::{Directory, Partition};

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
    pub replicas: Result<Vec<Replica>, Failure>,
    /// Size and free space of the disk, in bytes. `None` if it does not respond.
    pub space: Option<(u64, u64)>,
}

#[derive(Debug)]
pub struct Replica {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub bytes: u64,
    /// How far its log ends below its own high watermark, as in Kafka. This is 0 even for a
    /// follower that is behind its leader.
    pub lag: i64,
}

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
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
    let describe = |directory: &Arc<Directory>| {
        let dir = directory.dir();
        let space = dir.last_space();
        let replicas = if let ("offline", reason) = directory.state_in_words() {
            Err(Failure::new(ErrorCode::StorageOffline, reason))
        } else {
            let held = services.table.held_by(dir.directory_id());
            let replicas = held.iter().filter_map(|one| replica(&image, named.as_ref(), one));
            let mut replicas: Vec<_> = replicas.collect();
            replicas.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
            Ok(replicas)
        };
        LogDir {
            path: dir.path().display().to_string(),
            replicas,
            space: space.map(|space| (space.total, space.free)),
        }
    };
    Response { directories: services.table.directories().iter().map(describe).collect() }
}

/// Describes a replica, if the request names it and its topic still exists.
fn replica(
    image: &Image,
    named: Option<&HashSet<(&str, PartitionIndex)>>,
    partition: &Partition,
) -> Option<Replica> {
    let at = partition.at();
    let topic = &image.live_topic(at.topic)?.name;
    if named.is_some_and(|named| !named.contains(&(topic.as_str(), at.partition))) {
        return None;
    }
    let log = partition.describe();
    let lag = log.high_watermark.get() - log.log_end.get();
    Some(Replica {
        topic: topic.clone(),
        partition: at.partition,
        bytes: log.bytes,
        lag: lag.max(0),
    })
}
