//! A single broker with a small disk, whose owner has no Prometheus.

use thalweg_client::Client;
use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, thalweg, until};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_shutdown::MountedImage;

use super::floods::{intolerant, publish};

const DISK_BYTES: u64 = 192 << 20;
const RECORD_BYTES: usize = 512 << 10;

fn start_on(image: &MountedImage) -> Broker {
    let mut command = thalweg();
    let data = image.mount_point().join("new/data");
    let settings = ["storage.retention_check_interval_ms=100ms"];
    process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &settings);
    Broker::spawn(&mut command, &image.beside("broker"))
}

fn client_of(broker: &Broker) -> Client {
    Client::builder().bootstrap(&broker.address).build().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn records_can_take_most_of_a_small_disk() {
    let image = MountedImage::with_bytes(DISK_BYTES).unwrap();
    let broker = start_on(&image);
    broker.run(&["topic", "create", "logs"]).good();
    let producer = intolerant(&client_of(&broker)).await;
    for _ in 0..DISK_BYTES / 2 / RECORD_BYTES as u64 {
        publish(&producer, "logs", RECORD_BYTES).await.unwrap();
    }
    let has_minimum = |bytes: f64| (10e6..20e6).contains(&bytes);
    broker.metrics_until("a tenth stays free", |now| {
        has_minimum(now.sum("thalweg_log_directory_free_min_bytes", ""))
    });
}

/// Each start begins the forecast again, so only the fullness can warn in the morning.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn check_warns_before_a_disk_refuses_records() {
    let image = MountedImage::with_bytes(DISK_BYTES).unwrap();
    let check = |broker: &Broker| broker.run(&["cluster", "check", "--output=json"]).stdout;
    let mut broker = start_on(&image);
    broker.run(&["topic", "create", "logs"]).good();
    let producer = intolerant(&client_of(&broker)).await;
    let mut published = 0;
    while !check(&broker).contains("\"disk-") {
        for _ in 0..8 {
            publish(&producer, "logs", RECORD_BYTES).await.unwrap();
            published += RECORD_BYTES as u64;
        }
    }
    assert!(published > DISK_BYTES / 2, "a needless warning after {published} bytes");
    publish(&producer, "logs", RECORD_BYTES).await.unwrap();

    broker.kill();
    let broker = start_on(&image);
    let producer = intolerant(&client_of(&broker)).await;
    // The start may have released preallocated blocks.
    while !check(&broker).contains("\"disk-low\"") {
        publish(&producer, "logs", RECORD_BYTES).await.unwrap();
    }
    broker.run(&["topic", "alter", "logs", "--config", "retention.bytes=2MiB", "--yes"]).good();
    until("the warning ends", || !check(&broker).contains("\"disk-")).await;
}

/// Of two groups from before the holiday, only the group with a retention expires.
#[test]
#[ignore = "slow: runs real processes"]
fn offsets_outlast_a_holiday_and_their_expiry_is_logged() {
    const EXPIRED: &str = "unused offsets have expired";
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    // With one shard, a single cleaning judges both groups.
    let mut broker = Broker::start_set(&data, &["groups.offsets_partitions=1"], &variables);
    broker.run(&["topic", "create", "logs"]).good();
    broker.run_with(&["produce", "logs"], b"before\n").good();
    for group in ["nightly", "brief"] {
        broker.run(&["consume", "logs", "--group", group]).good();
    }
    assert_eq!(broker.stop(), 0);

    shim.shift_clock(10 * 24 * 3600);
    let settings =
        ["groups.offsets_retention_overrides=brief=1ms", "groups.cleanup_interval_ms=50ms"];
    let broker = Broker::start_set(&data, &settings, &variables);
    broker.log_until(EXPIRED);
    let log = broker.log();
    let mut lines = log.lines().filter(|line| line.contains(EXPIRED));
    assert!(lines.all(|line| line.contains("brief")), "{log}");
    broker.run(&["group", "describe", "nightly"]).good();
    broker.run(&["cluster", "check"]).good();
    assert!(broker.metrics().sum("thalweg_expiry_paused", "") < 1.0, "a holiday raises an alert");
}
