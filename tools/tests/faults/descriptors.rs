//! Runs the broker out of file descriptors: new connections are refused, logs keep rolling, and new
//! connections work again once descriptors are free.

use std::net::TcpStream;
use std::process::Command;

use thalweg_harness::{Broker, runtime, say, thalweg};

use super::clients::{client, create};
use crate::load::topic::Topic;

const TOPIC: &str = "rolling";

/// Far below the limit `connections_max`.
const DESCRIPTORS: u32 = 400;

#[test]
#[ignore = "slow: runs real processes"]
fn connections_are_refused_without_descriptors() {
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    let thalweg = thalweg();
    let mut command = Command::new("sh");
    command
        .args(["-c", &format!("ulimit -n {DESCRIPTORS}; exec \"$0\" \"$@\"")])
        .arg(thalweg.get_program());
    let mut broker = Broker::start_through(&mut command, &data, &data);
    let metrics = broker.metrics();
    let allowed = metrics.sum("process_max_fds", "");
    assert!((allowed - f64::from(DESCRIPTORS)).abs() < 0.5, "vacuous: {allowed} are allowed");
    // The broker must log a warning.
    broker.log_until("ulimit -n");

    let runtime = runtime();
    let mut topic = Topic::new(TOPIC);
    let client = client(&broker);
    runtime.block_on(create(
        &client,
        TOPIC,
        8,
        &[("segment.bytes", "65536"), ("max.message.bytes", "8192")],
    ));
    let strangers: Vec<_> =
        (0..DESCRIPTORS + 100).filter_map(|_| TcpStream::connect(&broker.address).ok()).collect();
    broker.metrics_until("some connections are refused", |now| {
        now.sum("thalweg_connections_closed_total", "connections_max") > 0.0
    });
    // Segments are created, rolled, synced and read while no further connection is accepted.
    for partition in 0..8 {
        runtime.block_on(topic.publish_many(&client, partition, 300, 1_000));
    }
    let stored = runtime.block_on(topic.check(&client));
    let metrics = broker.metrics();
    let refused = metrics.sum("thalweg_connections_closed_total", "connections_max");
    assert!(metrics.sum("thalweg_log_directory_state", "offline") < 1.0, "{}", broker.log());
    assert_eq!(broker.get("/readyz").0, 200, "{}", broker.log());
    drop(strangers);
    broker.metrics_until("the connections are closed", |now| {
        now.sum("thalweg_connections", "") < 20.0
    });
    // A new client can connect.
    assert_eq!(usize::try_from(broker.records(TOPIC)).unwrap(), stored);
    say(&format!(
        "FAULTS descriptors: {DESCRIPTORS} allowed, {refused} connections refused, {stored} records over 8 rolling partitions"
    ));
    assert_eq!(broker.stop(), 0);
}
