//! Describes the size and the growth of the topics on each disk of this broker. Never touches a
//! disk.

use std::time::Duration;

use thalweg_cluster::Topic;
use thalweg_partition::{Directory, RecentGrowth};
use thalweg_protocol::TimestampMs;
use thalweg_protocol::native::{
    DescribeDisksRequest, DescribeDisksResponse, DescribedDisk, DescribedReplicaSpace,
    DescribedTopicSpace,
};

use crate::api::native_fields::{count, millis};
use crate::api::{Authorized, Call, Checked, Guard, Operation, Resource, Services, Started, View};
use crate::replication::{TopicFootprint, measure_footprints};

impl Call for DescribeDisksRequest {
    type Response = DescribeDisksResponse;

    /// The response sums up the topics that the caller may not describe, and does not name them.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let view = Guard::new(&services, &context).view();
        let directories = services.table.directories().iter();
        let disks = directories.map(|directory| describe(&services, &view, directory)).collect();
        Started::Ready(Ok(DescribeDisksResponse { disks }))
    }
}

fn describe(services: &Services, view: &View, directory: &Directory) -> DescribedDisk {
    let image = services.metadata.image();
    let now = services.clock.wall();
    let mut topics = Vec::new();
    let mut hidden = Vec::new();
    for (id, footprint) in measure_footprints(&services.table, directory.dir()) {
        // The logs of a purged topic count as other files until they are gone.
        let Some(topic) = image.topic(id) else { continue };
        let is_shown = topic.internal || view.shows(topic.public_name().as_str());
        let list = if is_shown { &mut topics } else { &mut hidden };
        list.push(space_of(topic, &footprint, directory.growth_of(id), now));
    }
    topics.extend(sum_without_names(&hidden));
    DescribedDisk {
        directory: directory.dir().directory_id(),
        free_bytes_min: directory.dir().free_bytes_min(),
        full_in_ms: directory.forecast().map(|forecast| millis(forecast.full_in)),
        journal_bytes: directory.dir().journal_usage().size_bytes,
        reserved_bytes: directory.dir().last_space().map_or(0, |space| space.reserved),
        is_draining: directory.dir().is_draining(),
        topics,
        shares_with: Some(directory.dir().disk_id())
            .filter(|first| *first != directory.dir().directory_id()),
    }
}

fn space_of(
    topic: &Topic,
    footprint: &TopicFootprint,
    growth: RecentGrowth,
    now: TimestampMs,
) -> DescribedTopicSpace {
    let log_bytes: u64 = footprint.log_bytes.values().sum();
    let replica = |(&partition, &log_bytes)| DescribedReplicaSpace { partition, log_bytes };
    // The measurements miss the first seconds of a log, in which a new topic can fill a disk.
    let within = |period: Duration, measured: i64| {
        let age_ms = topic.created.map(|created| now.get().abs_diff(created.get()));
        let is_new = age_ms.is_some_and(|age_ms| age_ms <= millis(period));
        if is_new { log_bytes.cast_signed() } else { measured }
    };
    DescribedTopicSpace {
        name: Some(topic.public_name().to_string()),
        is_internal: topic.internal,
        is_trashed: topic.is_trashed(),
        replicas: count(footprint.log_bytes.len()),
        log_bytes,
        disk_bytes: footprint.disk_bytes,
        growth_2min_bytes: within(RecentGrowth::SHORT_PERIOD, growth.short_bytes),
        growth_30min_bytes: within(RecentGrowth::LONG_PERIOD, growth.long_bytes),
        partitions: footprint.log_bytes.iter().map(replica).collect(),
    }
}

fn sum_without_names(topics: &[DescribedTopicSpace]) -> Option<DescribedTopicSpace> {
    (!topics.is_empty()).then(|| DescribedTopicSpace {
        name: None,
        is_internal: false,
        is_trashed: false,
        replicas: topics.iter().map(|topic| topic.replicas).sum(),
        log_bytes: topics.iter().map(|topic| topic.log_bytes).sum(),
        disk_bytes: topics.iter().map(|topic| topic.disk_bytes).sum(),
        growth_2min_bytes: topics.iter().map(|topic| topic.growth_2min_bytes).sum(),
        growth_30min_bytes: topics.iter().map(|topic| topic.growth_30min_bytes).sum(),
        partitions: Vec::new(),
    })
}
