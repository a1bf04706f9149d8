//! Backups while a partition moves, and after its move.

use thalweg_harness::Broker;

use super::{Site, describe, values};

#[test]
fn backup_follows_a_move_and_does_not_restore_it() {
    let site = Site::start_set(&["groups.offsets_partitions=1"]);
    site.run("topic create events -p 1 -r 1").good();
    site.produce("events", "one\n");
    let join = format!("join={}", site.broker.address);
    let start_second = || Broker::start_set(&site.path("second"), &[&join], &[]);
    assert_eq!(start_second().stop(), 0);
    site.run("cluster move events:0 --to 2 --timeout 1m").good();
    site.run("backup create backup --timeout 1m").good();
    assert!(site.run("topic describe events").good().stdout.contains("moving to 2"));
    let restored = describe(&site.restored("during"), "events");
    assert_eq!(restored["replication_factor"], 1);
    assert_eq!(restored["partitions"][0]["replicas"], serde_json::json!([1]));

    let _second = start_second();
    site.run("cluster move events:0 --to 2 --wait --timeout 1m").good();
    site.produce("events", "two\n");
    site.run("backup create backup --timeout 1m").good();
    assert_eq!(site.segments().len(), 2, "the new leader continues the first run");
    assert_eq!(values(&site.restored("after"), "events"), "one\ntwo\n");
}
