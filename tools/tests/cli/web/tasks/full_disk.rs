//! Tests a single broker with a full disk. Every view must report the full disk, and the suggested
//! remedies must free space.

use tempfile::TempDir;
use thalweg_harness::{Broker, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};

use super::html::text;
use super::{Http, line, started};

const RECORD_BYTES: usize = 10_000;

/// A broker that has 300 records in one segment, and less free space than its minimum.
fn full() -> (TempDir, Broker, Http) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::start(&data);
    line(&broker, "topic create events --partitions 1").good();
    let records = format!("{}\n", "x".repeat(RECORD_BYTES)).repeat(30);
    for _ in 0..10 {
        broker.run_with(&["produce", "events"], records.as_bytes()).good();
    }
    assert_eq!(broker.stop(), 0);
    let mut command = thalweg();
    process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &["storage.free_bytes_min=1000TiB"]);
    let broker = Broker::spawn(&mut command, &data);
    let http = Http::of(&broker);
    (folder, broker, http)
}

fn log_bytes(broker: &Broker) -> usize {
    let topic = line(broker, "topic describe events --output json").good().json();
    topic["partitions"][0]["log_bytes"].as_u64().unwrap().try_into().unwrap()
}

fn freed_over_http(http: &Http, before: &str) -> usize {
    let reply = http.delete(&format!("/v1/topics/events/records?before={before}")).good();
    reply.header("thalweg-freed-bytes").unwrap().parse().unwrap()
}

#[test]
fn every_view_says_that_the_disk_is_full() {
    let (_folder, broker, http) = full();
    let check = line(&broker, "cluster check");
    assert_eq!(check.code, 1, "{check:?}");
    let status = http.get("/v1/cluster").good();
    assert_eq!(status.json()["brokers"][0]["has_full_disk"], true);
    let overview = until_blocking("the console has a verdict", || {
        Some(http.get("/").good().text()).filter(|it| !it.contains("Waiting for the brokers"))
    });
    assert!(text(&overview, "verdict").starts_with("The disk of broker 1 is full"), "{overview}");
    let commands = ["cluster status", "top --once"].map(|it| line(&broker, it).good().stdout);
    let others = [check.stdout, status.text(), overview, broker.get("/readyz").1];
    for view in commands.iter().chain(&others) {
        assert!(view.contains("the disk is full: only "), "{view}");
        assert!(view.contains("writes resume above 1.07 PiB"), "{view}");
    }
    broker.metrics_until("the state is exported", |now| {
        now.sum("thalweg_log_directory_state", "state=\"read_only\"") > 0.5
    });
    http.post("/v1/topics/events/records", "text/plain", "x").failed(507, &["storage full"]);
    let size = log_bytes(&broker);
    assert_eq!((freed_over_http(&http, "end"), log_bytes(&broker)), (size, 0));
}

#[test]
#[ignore = "slow: waits for space that does not come"]
fn remedies_free_the_active_segment_or_say_that_they_do_not() {
    let (_folder, broker, _) = full();
    // Other programs may free space on the same disk meanwhile.
    until_blocking("the command says that it frees nothing", || {
        let useless = line(&broker, "topic alter events --config retention.ms=1d").good();
        useless.stderr.contains("nothing was freed")
    });
    line(&broker, "topic delete-records events --before 150").good();
    until_blocking("half is freed", || log_bytes(&broker) < 181 * RECORD_BYTES);
    assert_eq!(line(&broker, "consume events").good().stdout.lines().count(), 150);
    line(&broker, "topic alter events --config retention.bytes=500000 --yes").good();
    until_blocking("the size is kept", || log_bytes(&broker) < 81 * RECORD_BYTES);
    assert!(log_bytes(&broker) >= 500_000);
    line(&broker, "topic alter events --config retention.ms=1ms --yes").good();
    until_blocking("all is freed", || log_bytes(&broker) == 0);
}

#[test]
fn deletion_inside_a_segment_says_that_it_frees_nothing() {
    let (_folder, broker, http) = started();
    super::publish_numbers(&broker, 3);
    let deleted = line(&broker, "topic delete-records events --before 1").good();
    assert!(deleted.stderr.contains("nothing was freed"), "{deleted:?}");
    assert_eq!(freed_over_http(&http, "2"), 0);
}

#[test]
#[ignore = "slow: runs real processes"]
fn full_disk_without_the_topic_hides_no_note() {
    let (folder, broker, _) = started();
    super::publish_numbers(&broker, 3);
    let data = folder.path().join("second");
    let join = format!("join={}", broker.address);
    assert_eq!(Broker::start_set(&data, &[&join], &[]).stop(), 0);
    let mut command = thalweg();
    let settings = [&join, "storage.free_bytes_min=1000TiB"];
    process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &settings);
    let _full = Broker::launch(&mut command, &data);
    until_blocking("the second disk is full", || {
        line(&broker, "cluster status").stdout.contains("the disk is full: only ")
    });
    let deleted = line(&broker, "topic delete-records events --before 1").good();
    assert!(deleted.stderr.contains("note: nothing was freed"), "{deleted:?}");
}
