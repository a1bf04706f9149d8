//! The topics that cannot be tiered, whichever setting comes first.

use super::{CREATE, Site, produce, run};
use crate::cli::backup::tiered::move_to_store;

const REFUSAL: &[&str] = &["cannot be combined", "leave the topic untiered"];

#[test]
fn no_order_of_settings_compacts_a_tiered_topic() {
    let site = Site::new();
    let mut broker = site.broker("data");
    run(&broker, CREATE).good();
    run(&broker, "topic create table -c cleanup.policy=compact").good();
    for line in [
        "topic create both -c cleanup.policy=compact,delete -c remote.storage.enable=true",
        "topic alter table -c remote.storage.enable=true --yes",
        "topic alter history -c cleanup.policy=compact --yes",
        "cluster set topic_defaults.cleanup.policy=compact --yes",
    ] {
        run(&broker, line).failed(1, REFUSAL);
    }

    // No request brings the default of a broker's file, so nothing can refuse it.
    assert_eq!(broker.stop(), 0);
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker = site.broker_with("data", &[&url, "topic_defaults.cleanup.policy=compact"]);
    produce(&broker, "a record without a key");
    run(&broker, "topic compact history").failed(1, &["is not compacted"]);
}

#[test]
fn schemas_stay_on_the_disks_and_decode_tiered_records() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker = site.broker_with("data", &[&url, "storage.retention_check_interval_ms=100ms"]);
    run(&broker, "cluster set topic_defaults.remote.storage.enable=true").good();
    let add = ["schema", "add", "events-value", "-", "--format", "avro"];
    broker.run_with(&add, br#""int""#).good();
    run(&broker, "topic alter _schemas -c remote.storage.enable=true --yes").failed(1, REFUSAL);
    run(
        &broker,
        "topic alter _schemas -c remote.storage.enable=true -c cleanup.policy=delete --yes",
    )
    .failed(1, &["must have cleanup.policy=compact"]);

    run(&broker, "topic create events -p 1").good();
    broker.run_with(&["produce", "events", "--value-schema", "events-value"], b"7").good();
    move_to_store(&|line| run(&broker, line), 1);
    assert_eq!(run(&broker, "consume events --schema-registry cluster").good().stdout, "7\n");
}
