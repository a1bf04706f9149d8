//! The scrub and the key indexer continue after a kill, close to where they were.

use std::os::unix::fs::FileExt;
use std::path::Path;

use thalweg_harness::{Broker, Metrics, until_blocking};

const PARTITIONS: u8 = 5;

/// Lines of 1,000 bytes, each with a key of its own before a colon.
fn keyed_lines(count: usize) -> String {
    let lines: Vec<_> = (0..count).map(|key| format!("{key:09}:{:0989}\n", 0)).collect();
    lines.concat()
}

/// The partitions in which a broker's log reports damage, in the order of the lines.
fn damaged_partitions(log: &str) -> Vec<u8> {
    let lines = log.lines().filter(|line| line.contains("damage"));
    lines.filter_map(|line| line.split_once("events:")?.1.get(..1)?.parse().ok()).collect()
}

/// Writes a megabyte to each partition, and damages the middle of each log.
fn write_damaged_logs(data: &Path) {
    let mut broker = Broker::start(data);
    broker.run(&["topic", "create", "events", "--partitions", &PARTITIONS.to_string()]).good();
    for partition in 0..PARTITIONS {
        let produce = ["produce", "events", "-p", &partition.to_string(), "--batch-bytes", "50000"];
        broker.run_with(&produce, keyed_lines(1_000).as_bytes()).good();
    }
    let topic = broker.run(&["topic", "describe", "events", "--output", "json"]).good().json();
    assert_eq!(broker.stop(), 0);
    for partition in 0..PARTITIONS {
        let folder = data.join(format!("{}-{partition}", topic["topic_id"].as_str().unwrap()));
        let log = std::fs::File::options().write(true).open(folder.join(format!("{:020}.log", 0)));
        log.unwrap().write_all_at(b"damage", 500_000).unwrap();
    }
}

#[test]
#[ignore = "slow: waits for two passes of the scrub"]
fn scrub_continues_after_a_kill_and_checks_all_logs() {
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    write_damaged_logs(&data);
    let settings = ["storage.scrub_bytes_per_second=640KiB"];
    // The last byte of the partition's number.
    let bookmark = || std::fs::read(data.join("scrub.checkpoint")).ok()?.get(39).copied();

    let mut broker = Broker::start_set(&data, &settings, &[]);
    until_blocking("the scrub is in the third log", || bookmark() >= Some(2));
    broker.kill();
    let interrupted = bookmark().unwrap();
    let earlier_log = broker.log();

    let broker = Broker::start_set(&data, &settings, &[]);
    let found = until_blocking("all damage is found again", || {
        let log = broker.log();
        let found = damaged_partitions(log.strip_prefix(&earlier_log).unwrap_or(&log));
        if (0..PARTITIONS).all(|it| found.contains(&it)) { Ok(found) } else { Err(log) }
    });
    assert_eq!(found[0], interrupted, "{found:?}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn key_indexer_reads_nothing_twice_after_a_kill() {
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    let settings = ["storage.key_index_interval_ms=50ms"];
    let read_bytes = |metrics: &Metrics| metrics.sum("thalweg_key_index_read_bytes_total", "");
    let until_indexed = |broker: &Broker, bytes_min: f64| {
        broker.metrics_until("the keys are indexed", |metrics| {
            let backlog = metrics.sum("thalweg_background_backlog_bytes", "key_index");
            read_bytes(metrics) >= bytes_min && backlog < 1.0
        })
    };

    let mut broker = Broker::start_set(&data, &settings, &[]);
    broker.run(&["topic", "create", "events", "-p", "1", "-c", "segment.bytes=2097152"]).good();
    let produce = ["produce", "events", "--key-separator", ":"];
    broker.run_with(&produce, keyed_lines(10_000).as_bytes()).good();
    until_indexed(&broker, 9.9e6);
    broker.kill();

    let broker = Broker::start_set(&data, &settings, &[]);
    let again = read_bytes(&until_indexed(&broker, 1.0));
    assert!(again < 200_000.0, "{again} bytes were read again");
}
