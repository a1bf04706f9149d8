//! Describes brokers, their log directories, and problems with them. Never touches a disk: the
//! description matters most when one hangs.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{Broker, Image, SicknessCause, Topic, cause_of_sickness};
use thalweg_metrics::OpenConnections;
use thalweg_partition::Directory;
use thalweg_protocol::{BrokerId, DirectoryId, TimestampMs};

use crate::api::{
    Authorized, Call, Checked, Context, Guard, Operation, Resource, Services, Started,
};

#[derive(Debug)]
pub struct Request;

/// The cluster as this broker sees it.
#[derive(Debug)]
pub struct Response {
    pub image: Arc<Image>,
    pub listener: Arc<str>,
    pub brokers: Vec<DescribedBroker>,
    pub leaderless: usize,
    pub under_replicated: usize,
    /// Partitions that refuse writes with `acks=all`.
    pub below_min_isr: usize,
    pub topics_with_one_replica: usize,
    /// Whether the controller has just confirmed that the image is current.
    pub is_current: bool,
    /// This broker's wall clock.
    pub time: TimestampMs,
}

#[derive(Debug)]
pub struct DescribedBroker {
    pub broker: Arc<Broker>,
    pub leaders: usize,
    pub replicas: usize,
    pub state: &'static str,
    /// The time since it was fenced, if that is known.
    pub fenced_for: Option<Duration>,
    pub sickness: Option<SicknessCause>,
    /// Open connections of clients; 0 for other brokers.
    pub native_connections: u32,
    pub kafka_connections: u32,
    /// Empty for other brokers.
    pub directories: Vec<DescribedDirectory>,
}

#[derive(Debug)]
pub struct DescribedDirectory {
    pub id: DirectoryId,
    pub path: String,
    pub state: String,
    pub reason: String,
    pub total_bytes: u64,
    pub free_bytes: u64,
    pub replicas: usize,
    pub hangs: bool,
    pub is_full_for_consumers: bool,
}

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        Started::Ready(Ok(answer(&services, &context)))
    }
}

fn answer(services: &Services, context: &Context) -> Response {
    let is_current = services.lease.is_current();
    let image = services.metadata.image();
    let me = services.table.me();
    let now = services.clock.now();
    let connections =
        |broker: &Broker, open: &OpenConnections| if broker.id == me { open.count() } else { 0 };
    let brokers = image
        .brokers()
        .map(|broker| DescribedBroker {
            leaders: count(&image, |partition| partition.leader == broker.id),
            replicas: count(&image, |partition| partition.replica(broker.id).is_some()),
            directories: if broker.id == me {
                directories(services, &image, me)
            } else {
                Vec::new()
            },
            state: state(&image, broker),
            fenced_for: services.downtimes.of(broker.id, now).filter(|_| broker.fenced),
            sickness: cause_of_sickness(broker),
            native_connections: connections(broker, &services.clients.native),
            kafka_connections: connections(broker, &services.clients.kafka),
            broker: Arc::clone(broker),
        })
        .collect();
    Response {
        leaderless: count(&image, |partition| partition.leader == BrokerId::NONE),
        under_replicated: count(&image, thalweg_cluster::Partition::is_under_replicated),
        below_min_isr: below_min_isr(&image),
        topics_with_one_replica: image.live_topics().filter(|topic| has_one_replica(topic)).count(),
        is_current,
        time: services.clock.wall(),
        brokers,
        listener: Arc::clone(&context.listener),
        image,
    }
}

pub(super) fn state(image: &Image, broker: &Broker) -> &'static str {
    match (broker.stopping, broker.fenced) {
        (true, _) => "stopping",
        (false, true) => "fenced",
        (false, false) if is_restoring(image, broker) => "restoring",
        (false, false) => "online",
    }
}

/// Whether the broker has returned with an older copy of a disk, and a replica on it has not caught
/// up yet.
fn is_restoring(image: &Image, broker: &Broker) -> bool {
    let is_behind = |partition: &thalweg_cluster::Partition| {
        let replica = partition.replica(broker.id);
        replica.is_some_and(|replica| broker.older_copies.contains(&replica.directory))
            && !partition.isr.contains(&broker.id)
    };
    !broker.older_copies.is_empty() && count(image, is_behind) > 0
}

fn below_min_isr(image: &Image) -> usize {
    let is_below = |(topic, partition): &(&Arc<Topic>, &Arc<thalweg_cluster::Partition>)| {
        partition.isr.len() < topic.insync_replicas_min()
    };
    image.partitions().filter(is_below).count()
}

fn has_one_replica(topic: &Topic) -> bool {
    topic.partitions.iter().any(|partition| partition.settled_count() == 1)
}

fn count(image: &Image, wanted: impl Fn(&thalweg_cluster::Partition) -> bool) -> usize {
    image.partitions().filter(|(_, partition)| wanted(partition)).count()
}

fn directories(services: &Services, image: &Image, me: BrokerId) -> Vec<DescribedDirectory> {
    let describe = |directory: &Arc<Directory>| {
        let (state, reason) = directory.state_in_words();
        let dir = directory.dir();
        let space = dir.last_space();
        DescribedDirectory {
            id: dir.directory_id(),
            path: dir.path().display().to_string(),
            state: state.to_owned(),
            reason,
            total_bytes: space.map_or(0, |space| space.total),
            free_bytes: space.map_or(0, |space| space.free),
            hangs: directory.hangs(),
            is_full_for_consumers: directory.is_full_for_consumers(),
            replicas: count(image, |partition| {
                partition.replica(me).is_some_and(|replica| replica.directory == dir.directory_id())
            }),
        }
    };
    services.table.directories().iter().map(describe).collect()
}
