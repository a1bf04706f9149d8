//! A backup has the schemas of its records.

use serde_json::Value;
use thalweg_harness::{Broker, run, thalweg};

use super::{Site, optional_note, order};

#[test]
fn restored_backup_of_one_topic_decodes_its_records() {
    let mut site = Site::with_orders();
    site.run("topic create zebras").good();
    site.run_with("produce orders --value-schema orders-value", "{\"id\":1}").good();
    site.run("backup create backup --topic orders").good();
    site.add("orders-value", &order(&[optional_note()])).good();
    site.run_with("produce orders --value-schema orders-value", "{\"id\":2}").good();
    site.run("backup create backup").good();

    // Topics are copied in the order of the manifest.
    let manifest: Value =
        serde_json::from_slice(&std::fs::read(site.path("backup/manifest.json")).unwrap()).unwrap();
    let topics = manifest["backup"]["topics"].as_array().unwrap().iter();
    assert_eq!(topics.map(|it| &it["name"]).collect::<Vec<_>>(), ["orders", "zebras", "_schemas"]);
    assert_eq!(manifest["format"], 2);

    assert_eq!(site.json("backup create only --topic orders")["topics"], 2);
    let restore = ["backup", "restore", "only", "--data-dir", "restored"];
    run(thalweg().current_dir(site.folder.path()).args(restore), b"").good();
    site.broker = Broker::start(&site.path("restored"));
    assert_eq!(site.values("orders"), "{\"id\":1}\n{\"id\":2,\"note\":null}\n");
    // The original may have given the next ids to other schemas.
    let added = site.add("other --output json", r#""string""#).good().json();
    assert!(added["id"].as_u64() > Some(10_000), "{added}");
}

#[test]
fn topic_of_another_registry_is_not_added() {
    let site = Site::start();
    site.run("topic create orders _schemas -p 1 -c cleanup.policy=compact").good();
    let ran = site.run("backup create backup --topic orders --output json").good();
    assert_eq!((ran.json()["topics"].as_u64(), &*ran.stderr), (Some(1), ""));
}
