//! Rescues after both clusters have changed their schemas or keys, and after an interruption.

use serde_json::Value;
use thalweg_client::Client;
use thalweg_harness::{Broker, until_blocking};
use thalweg_registry_client::Registry;

use super::{Pair, json, produce, reset, run};

const RESCUE: &str = "rescue orders --yes";
const RESCUE_SCHEMAS: &str = "rescue _schemas --yes";
const KEYED: &str = "orders --format bytes --key-separator :";

/// Both clusters have the compacted topic `orders`, and `lib@1` with the id 1.
fn failed_over() -> Pair {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c cleanup.policy=compact").good();
    add(&pair.source, "lib", "first");
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote --all --force --yes").good();
    pair
}

fn schema(field: &str) -> String {
    format!(
        r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"long","default":0}}]}}"#
    )
}

fn add(broker: &Broker, subject: &str, field: &str) {
    let words = ["schema", "add", subject, "-", "--format", "avro"];
    broker.run_with(&words, schema(field).as_bytes()).good();
}

#[test]
#[ignore = "slow: starts two registries"]
fn rescue_revives_no_deleted_key_or_subject() {
    let pair = failed_over();
    add(&pair.source, "orders-key", "id");
    add(&pair.source, "lib", "late");
    produce(&pair.source, KEYED, "\0\0\0\0\x02\x02:old\n").good();
    add(&pair.target, "orders-key", "id");
    run(&pair.target, "schema delete lib --yes").good();
    pair.migrate(RESCUE_SCHEMAS).failed(0, &["becomes lib@2, soft-deleted"]);
    pair.migrate(RESCUE).failed(1, &["other schema ids than id 2 (orders-key@1)"]);
}

#[test]
#[ignore = "slow: starts two registries"]
fn rescue_takes_numbers_and_identical_values() {
    let pair = failed_over();
    add(&pair.source, "lib", "late");
    produce(&pair.source, KEYED, "a:same\n\0\0\0\0\x02\0\0\0:number\n").good();
    produce(&pair.target, KEYED, "a:same\na:new\n").good();
    reset(&pair.source, "billing", "orders", 1);
    pair.migrate(RESCUE).failed(1, &[r#"1 key, such as "a""#, "after offset 0 of partition 0"]);
    reset(&pair.source, "billing", "orders", 0);
    produce(&pair.target, KEYED, "a:same\n").good();
    pair.migrate(RESCUE).failed(0, &["taken for numbers", "id 2 (lib@2)"]);
}

#[test]
#[ignore = "slow: starts two registries"]
fn repeated_rescue_finishes_deletions_and_restores_modes() {
    let pair = failed_over();
    let target = &pair.target;
    add(&pair.source, "lib", "late");
    add(target, "lib", "own");
    // The state after a kill between the import of a version and its soft deletion.
    let entry = concat!(
        r#"{"kind":"schemas","source":"","name":""}|{"deletions":[["lib",2]],"#,
        r#""modes":{"of_registry":"READWRITE","lifted":{"lib":"READONLY"}}}"#,
    );
    produce(target, "__thalweg_migration --key-separator |", entry).good();
    run(target, "schema set --mode import --force").good();
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let client = Client::builder().bootstrap(&target.address).build().unwrap();
    let registry = Registry::of_cluster(client.admin());
    let version = serde_json::json!({"id": 2, "version": 3, "schema": schema("late")});
    runtime.block_on(registry.send::<Value>("POST", "/subjects/lib/versions", &version)).unwrap();

    pair.migrate(RESCUE_SCHEMAS).good();
    until_blocking("the own version is the latest, and the modes are back", || {
        let mode = |path: &str| runtime.block_on(registry.find::<Value>(path)).unwrap();
        json(target, "schema show lib")["version"] == 2
            && mode("/mode").is_some_and(|body| body["mode"] == "READWRITE")
            && mode("/mode/lib").is_some_and(|body| body["mode"] == "READONLY")
    });
}
