//! Connects to a source, and reads its batches.

use std::fmt::Debug;
use std::time::Duration;

use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{Offset, PartitionIndex};

use crate::source::{
    Fetch, FetchPosition, Fetched, Fetcher, Source, SourceError, SourceErrorKind, SourceOptions,
};

pub(super) const FIRST: PartitionIndex = PartitionIndex::new(0);

pub(super) fn options(address: &str) -> SourceOptions {
    SourceOptions::load(Some(address), None, None).unwrap()
}

/// The source in its newest versions, and in those of Kafka 2.0.
pub(super) async fn in_both_versions(address: &str) -> [Source; 2] {
    let mut old = options(address);
    old.limit_to_kafka_2_0();
    [Source::connect(options(address)).await.unwrap(), Source::connect(old).await.unwrap()]
}

/// A fetcher for the leader of a topic's first partition, and a fetch of all its partitions.
pub(super) async fn fetch_of(source: &Source, topic: &str, offset: i64) -> (Fetcher, Fetch) {
    let topic = source.topics_named(&[topic.to_owned()]).await.unwrap().remove(0).unwrap();
    let partitions = (0..).zip(&topic.partitions).map(|(index, leader)| FetchPosition {
        topic: topic.name.clone(),
        topic_id: topic.id,
        partition: PartitionIndex::new(index),
        leader_epoch: leader.epoch,
        offset: Offset::new(offset),
    });
    let fetch = Fetch {
        partitions: partitions.collect(),
        wait: Duration::ZERO,
        bytes_max: 1 << 20,
        partition_bytes_max: 1 << 20,
    };
    (source.fetcher(topic.partitions[0].broker.unwrap()), fetch)
}

/// The offset after the last whole batch.
pub(super) fn end_of(fetched: &Fetched) -> Option<i64> {
    let batches = BatchReader::new(fetched.batches.clone());
    batches.map(|batch| batch.unwrap().header.next_offset().get()).last()
}

#[track_caller]
pub(super) fn check_error<T: Debug>(
    result: Result<T, SourceError>,
    kind: SourceErrorKind,
    expected: &str,
) -> String {
    let error = result.unwrap_err();
    assert!(error.kind == kind && error.message.contains(expected), "{error:?}");
    error.message
}
