//! Proves that the number of allocations does not depend on the number of records: a batch of many
//! records needs as many as one of few when it is checked, appended and read.
//!
//! Uses a counting allocator and runs the same steps for both kinds of batches.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests fail by panicking"
)]

use std::sync::Arc;

use bytes::Bytes;
use tempfile::TempDir;
use thalweg_counting::measure;
use thalweg_protocol::batch::{
    BatchBuilder, BatchLimits, Compression, NO_HEADERS, Scratch, check_produced,
};
use thalweg_protocol::{
    BrokerId, LeaderEpoch, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};
use thalweg_storage::fs::OsFileSystem;
use thalweg_storage::{
    CheckedBatch, DirectoryOwner, Log, LogDir, LogDirOptions, LogOptions, OpenFiles,
    PartitionMetadata,
};

#[global_allocator]
static ALLOCATOR: thalweg_counting::Counting = thalweg_counting::Counting;

const NOW: TimestampMs = TimestampMs::new(1_000);

fn batch(records: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 16 << 20);
    for _ in 0..records {
        builder.try_append(NOW, Some(b"key"), Some(&[7; 100]), NO_HEADERS).unwrap();
    }
    builder.build_unsequenced()
}

fn limits() -> BatchLimits {
    BatchLimits {
        batch_bytes_max: 16 << 20,
        inflated_bytes_max: 16 << 20,
        ratio_max: 100,
        timestamp_max: TimestampMs::new(i64::MAX),
        timestamp_min: TimestampMs::new(0),
        keys_required: false,
        delay: None,
    }
}

fn log() -> (TempDir, Log) {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions {
        free_bytes_min: 0,
        reserve_bytes: 0,
        open_files: OpenFiles::for_descriptors(64),
    };
    let owner = DirectoryOwner { node: BrokerId::new(1), cluster: None };
    let path = folder.path().join("data");
    let dir = LogDir::open(Arc::new(OsFileSystem), &path, &owner, options).unwrap();
    let topic_partition = TopicPartition::new(TopicId::random(), PartitionIndex::new(0));
    let metadata = PartitionMetadata { topic: topic_partition.topic, name: "cost".to_owned() };
    let log = Log::create(&dir, topic_partition, &metadata, LogOptions::default(), NOW).unwrap();
    (folder, log)
}

/// The number of allocations for checking, appending and reading batches of `records` records.
fn allocations(records: usize) -> usize {
    const BATCHES: usize = 20;
    let (_folder, mut log) = log();
    let reader = log.reader();
    let mut scratch = Scratch::default();
    let bytes = batch(records);
    let mut round = || {
        let header = check_produced(&bytes, &limits(), &mut scratch).unwrap();
        let checked = CheckedBatch::new(header, bytes.clone());
        let from = log.log_end();
        log.append(&checked, LeaderEpoch::FIRST, NOW).unwrap();
        let read = reader.slice(from, 16 << 20, log.log_end(), true).unwrap();
        assert_eq!(read.bytes().len(), bytes.len());
    };
    // The first round creates files and buffers.
    round();
    let ((), heap) = measure(|| (0..BATCHES).for_each(|_| round()));
    heap.allocations / BATCHES
}

#[test]
fn allocations_are_independent_of_record_count() {
    let few = allocations(10);
    let many = allocations(10_000);
    // Larger batches cause entries in the indexes, which grow occasionally.
    assert!(many <= few + 2, "{many} allocations a batch of 10,000 records, {few} of 10");
    assert!(few <= 20, "{few} allocations a batch");
}
