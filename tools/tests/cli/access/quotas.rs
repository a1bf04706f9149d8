//! Quotas on the command line, and the writes of a client that gives up during a pause.

use serde_json::json;
use thalweg_harness::until_blocking;

use super::Secured;
use crate::load::kafka::write_of;

#[test]
fn limits_are_set_and_removed_one_by_one() {
    let secured = Secured::start();
    secured.run("quota set billing --produce 1MiB/s --connections 10").good();
    secured.run("quota set --client-id * --request-percentage 12.5").good();
    assert!(secured.run("quota list").good().stdout.contains("10 connections"));
    secured.run("quota remove billing --only connections").good();
    secured.run("quota remove billing --only consume").failed(1, &["no such quota"]);
    let expected = json!([
        { "user": null, "client_id": "*", "key": "request_percentage", "value": 12.5 },
        { "user": "billing", "client_id": null, "key": "producer_byte_rate", "value": 1_048_576.0 },
    ]);
    assert_eq!(secured.run("quota list --output json").good().json(), expected);

    secured.run("quota set billing").failed(2, &["--produce"]);
    secured.run("quota set --produce 1MiB").failed(2, &["--client-id"]);
    secured.run("quota set billing --produce 0").failed(2, &["above 0"]);
    secured.run("quota set --client-id a --connections 1").failed(2, &["applies to users"]);
}

/// The first write leaves a debt of minutes, which pauses both its own connection and a new one.
#[tokio::test]
#[ignore = "slow: waits for the longest pause"]
async fn throttled_write_of_a_gone_client_is_dropped() {
    let secured = Secured::start_set("optional", "enforce");
    secured.run("topic create events --partitions 1").good();
    secured.add("web", "--write events");
    secured.run("quota set web --produce 100").good();
    let mut paused = secured.kafka_as("web").await;
    let first = paused.kafka(9, &write_of("events", -1, &format!("{:.<30000}", "first"))).await;
    for (mut connection, acks) in [(paused, -1), (secured.kafka_as("web").await, 1)] {
        let abandoned = format!("{:.<30000}", "abandoned");
        connection.send_kafka(9, &write_of("events", acks, &abandoned)).await.unwrap();
        connection.send_kafka(9, &write_of("events", 0, "unawaited")).await.unwrap();
    }
    let stored = until_blocking("both connections have been served", || {
        let consumed = secured.run("consume events").good().stdout.replace('.', "");
        Some(consumed).filter(|consumed| consumed.lines().count() >= 3)
    });
    assert_eq!(stored, "first\nunawaited\nunawaited\n");
    // kafka-go waits ten seconds for a response.
    assert!((1..=7_000).contains(&first.throttle_time_ms), "{first:?}");
}
