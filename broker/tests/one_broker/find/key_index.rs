//! The indexer makes searches by key read less, never changes their results, and never harms a log.

use thalweg_client::admin::DeleteTopic;
use thalweg_config::BrokerConfig;
use thalweg_harness::until_async;
use thalweg_test::internal::one_broker::within;
use thalweg_units::{ByteSize, Millis};

use super::setup::{FindSetup, TOPIC, bytes_read, offsets};

const SKIPPED: &str = "thalweg_search_skipped_offsets_total";
const READ_BYTES: &str = "thalweg_key_index_read_bytes_total";
const FAILURES: &str = "thalweg_key_index_failures_total";

/// The offsets of `key-7` among 2,000 records.
const HITS: [i64; 4] = [1_507, 1_007, 507, 7];

/// Looks for work often, and reads at this rate.
fn indexing(bytes_per_second: u64) -> impl FnOnce(&mut BrokerConfig) {
    move |config| {
        config.storage.key_index_bytes_per_second = Some(ByteSize::new(bytes_per_second));
        config.storage.key_index_interval_ms = Millis::new(10);
    }
}

async fn restart(setup: &mut FindSetup, bytes_per_second: u64) {
    assert!(setup.fixture.stop());
    setup.fixture.restart_with(indexing(bytes_per_second));
    until_async("the partition has a leader", async || setup.send(&setup.by_key("")).await).await;
}

/// Waits until a search for an absent key reads less than two of the eight segments.
async fn until_indexed(setup: &FindSetup) {
    let reads_little = async || bytes_read(&setup.pages(setup.by_key("absent")).await) < 400_000;
    until_async("the closed segments are indexed", reads_little).await;
}

#[tokio::test]
async fn index_spares_reads_and_changes_no_result() {
    let mut setup = FindSetup::start(indexing(0)).await;
    setup.publish(0..2_000).await;
    let scanned = setup.pages(setup.by_key("key-7")).await;
    assert_eq!(offsets(&scanned), HITS);
    assert!(bytes_read(&scanned) > 2_000_000);
    assert!(setup.metric("thalweg_search_read_bytes_total").await > 2e6);
    assert!(setup.metric(SKIPPED).await < 1.0 && setup.files("keys") == 0, "the indexer is off");

    restart(&mut setup, 1 << 30).await;
    until_indexed(&setup).await;
    let indexed = setup.pages(setup.by_key("key-7")).await;
    assert_eq!(offsets(&indexed), HITS);
    assert!(bytes_read(&indexed) < bytes_read(&scanned) / 2, "{}", bytes_read(&indexed));
    assert!(setup.directory_metric(READ_BYTES).await > 1e6);

    // Existing indexes are used without the indexer, too.
    restart(&mut setup, 0).await;
    assert_eq!(setup.find(setup.by_key("key-7")).await, HITS);
    assert!(setup.metric(SKIPPED).await > 1_000.0);
}

#[tokio::test]
async fn failed_index_leaves_the_log_usable_and_is_retried() {
    let setup = FindSetup::start(indexing(1 << 30)).await;
    setup.publish(0..1).await;
    // No file can be written under the name of a folder.
    let blocker = setup.first_segment("keys");
    std::fs::create_dir(&blocker).unwrap();
    setup.publish(1..1_000).await;
    until_async("indexing fails", async || setup.directory_metric(FAILURES).await > 0.0).await;
    setup.publish(1_000..2_000).await;
    assert_eq!(setup.find(setup.by_key("key-7")).await, HITS);
    assert_eq!(setup.fixture.broker().offline_partitions(), []);

    std::fs::remove_dir(&blocker).unwrap();
    until_async("the index is written", async || blocker.is_file()).await;
    until_indexed(&setup).await;
    assert_eq!(setup.find(setup.by_key("key-7")).await, HITS);
}

#[tokio::test]
async fn pause_for_the_rate_delays_no_deletion_and_no_stop() {
    // At this rate, the pause after one segment takes days.
    let mut setup = FindSetup::start(indexing(1)).await;
    setup.publish(0..2_000).await;
    until_async("a step is done", async || setup.directory_metric(READ_BYTES).await > 0.0).await;
    assert_eq!(setup.find(setup.by_key("key-7")).await, HITS);
    assert!(setup.files("keys") <= 1 && setup.files("log") > 7);

    setup.fixture.client().admin().delete_topic(DeleteTopic::new(TOPIC).purge(true)).await.unwrap();
    let is_freed = async || {
        !setup.first_segment("log").exists()
            && setup.directory_metric("thalweg_pinned_deleted_bytes").await < 1.0
    };
    until_async("the space of the topic is free", is_freed).await;
    assert!(within(tokio::task::spawn_blocking(move || setup.fixture.stop())).await.unwrap());
}
