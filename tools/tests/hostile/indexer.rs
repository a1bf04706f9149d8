//! Batches that decompress to many megabytes take a bounded amount of the key indexer's memory.

use thalweg_harness::observe::Watch;
use thalweg_harness::{Broker, until_blocking};

/// Just above a power of two, which is the worst size for a buffer that doubles.
const RECORD_KIB: u64 = 17 * 1024;

/// One record, and the indexer's small buffers.
const GROWTH_KIB_MAX: u64 = RECORD_KIB + 12 * 1024;

#[test]
#[ignore = "slow: compresses large records"]
fn key_indexer_holds_one_large_batch_at_a_time() {
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    let without_index = ["storage.key_index_bytes_per_second=0"];
    let mut broker = Broker::start_set(&data, &without_index, &[]);
    broker.run(&["topic", "create", "large", "-p", "1", "-c", "max.message.bytes=20000000"]).good();
    let record = vec![b'x'; usize::try_from(RECORD_KIB * 1024).unwrap()];
    for codec in ["snappy", "gzip", "lz4", "zstd"] {
        broker
            .run_with(&["produce", "large", "--key", "k", "--compression", codec], &record)
            .good();
    }
    let topic = broker.run(&["topic", "describe", "large", "--output", "json"]).good().json();
    let index = data.join(format!("{}-0/{:020}.keys", topic["topic_id"].as_str().unwrap(), 0));
    assert_eq!(broker.stop(), 0);

    // The checks of the producers' batches have taken memory, too.
    let mut broker = Broker::start_set(&data, &without_index, &[]);
    let idle_kib = broker.anonymous_kib().unwrap();
    assert_eq!(broker.stop(), 0);

    let broker = Broker::start_set(&data, &["storage.key_index_interval_ms=100ms"], &[]);
    let watch = Watch::start(&broker);
    // One step takes all four batches. Polling the metrics would take memory, too.
    until_blocking("the keys are indexed", || index.metadata().is_ok_and(|file| file.len() > 0));
    let growth_kib = watch.largest_kib().saturating_sub(idle_kib);
    assert!(growth_kib < GROWTH_KIB_MAX, "the memory has grown by {growth_kib} KiB");
    broker.run(&["find", "large", "--key", "absent"]);
    let skipped = broker.metrics().sum("thalweg_search_skipped_offsets_total", "");
    assert!(skipped >= 4.0, "the index covers only {skipped} batches");
}
