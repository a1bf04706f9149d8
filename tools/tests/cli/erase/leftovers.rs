//! The records of deleted topics, and of topics that are no longer tiered. The usual sweep of the
//! store would come only after an hour.

use std::fs;

use thalweg_client::admin::ErasureRange;
use thalweg_client::{Client, Offset};
use thalweg_harness::{Broker, until_blocking};
use thalweg_verdicts::table::erase;
use tokio::runtime::Runtime;

use super::{ErasureSite, SECRET};
use crate::cli::backup::tiered::QUICK;

const TIERING_OFF: &str =
    "--config remote.storage.enable=false --config remote.log.delete.on.disable=true";

/// A broker whose store has anna's records, in the topic `orders`.
fn with_tiered_orders() -> ErasureSite {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    fs::create_dir(&store).unwrap();
    let url = format!("tiering.url=file://{}", store.display());
    let settings = [&QUICK[..], &[url.as_str()]].concat();
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    let site = ErasureSite { broker, folder };
    site.create("orders", "-c remote.storage.enable=true");
    until_blocking("the store has the records", || !site.traces("store").is_empty());
    site
}

/// The report of an erasure that is not complete at its first look.
fn first_look(site: &ErasureSite, topics: &str) -> String {
    let ran = site.run(&format!("erase {topics} --key anna --yes --wait 0s"));
    ran.failed(1, &["is not complete"]).stdout
}

#[test]
fn objects_of_a_purged_topic_are_named_and_swept() {
    let site = with_tiered_orders();
    site.create("other", "");
    site.run("topic delete orders --yes").good();
    assert!(first_look(&site, "orders").contains(&erase::IN_TRASH.label()));
    site.run("trash purge orders --yes").good();
    site.erase("other --key anna");
    assert!(!site.traces("store").is_empty(), "the erasure of another topic has swept it");

    let report = first_look(&site, "--pattern ord.*");
    assert!(report.contains(&erase::OLD_OBJECTS.label()), "{report}");
    assert!(report.contains("objects of topic orders"), "{report}");
    until_blocking("the objects are swept", || site.traces("store").is_empty());
}

#[test]
fn complete_waits_for_purged_namesakes() {
    let site = with_tiered_orders();
    // The second purge takes the name of the first topic from the metadata.
    for _ in 0..2 {
        site.run("topic delete orders --purge --yes").good();
        site.create("orders", "");
    }
    site.erase("orders --key anna");
    assert_eq!((site.missing("orders"), site.traces(".")), (vec![3, 4], Vec::new()));
}

#[test]
fn complete_needs_the_store_after_the_end_of_tiering() {
    let site = with_tiered_orders();
    site.run(&format!("topic alter orders --yes {TIERING_OFF}")).good();
    site.erase("orders --key anna");
    assert_eq!((site.missing("orders"), site.traces(".")), (vec![3, 4], Vec::new()));

    fs::rename(site.path("store"), site.path("unmounted")).unwrap();
    let report = first_look(&site, "orders");
    assert!(report.contains("the store could not be checked"), "{report}");
}

#[test]
fn complete_waits_for_objects_of_an_earlier_tiering() {
    let site = with_tiered_orders();
    site.run(&format!("topic alter orders --yes {TIERING_OFF}")).good();
    // The command itself would have the store swept at once.
    let runtime = Runtime::new().unwrap();
    let builder = Client::builder().bootstrap(&site.broker.address);
    let client = runtime.block_on(async { builder.build() }).unwrap();
    let admin = client.admin();
    let id = runtime.block_on(admin.describe_topic("orders")).unwrap().id;
    let ranges = [ErasureRange::new(Offset::new(3)..Offset::new(5), None)];
    let number = runtime.block_on(admin.erase_records("orders", id, 0, &ranges)).unwrap();
    until_blocking("the order ends", || {
        runtime.block_on(admin.erasures(&[id])).unwrap().iter().any(|it| it.ended >= number)
    });
    site.run("topic alter orders --yes --config remote.storage.enable=true").good();
    assert!(!site.traces("store").is_empty(), "the store was swept too early");

    assert_eq!(site.erase("orders --key anna")["records"], 0);
    assert_eq!((site.missing("orders"), site.traces(".")), (vec![3, 4], Vec::new()));
}

/// Replaces anna's records by a compaction, and switches compaction off again.
fn compact_once(site: &ErasureSite) {
    site.run("topic alter orders --yes --config cleanup.policy=compact").good();
    site.run_with("produce orders --key-separator =", "anna=moved\n").good();
    site.run("topic compact orders").good();
    site.run("topic alter orders --yes --config cleanup.policy=delete").good();
}

#[test]
fn complete_waits_for_compacted_values_in_the_journal() {
    let site = ErasureSite::start();
    site.create("orders", "");
    compact_once(&site);
    assert_eq!(site.erase(&format!("orders --contains {SECRET}"))["records"], 0);
    assert_eq!((site.missing("orders"), site.traces(".")), (vec![3, 4], Vec::new()));
}

#[test]
fn complete_waits_for_compacted_values_in_the_store() {
    let site = with_tiered_orders();
    site.run(&format!("topic alter orders --yes {TIERING_OFF}")).good();
    compact_once(&site);
    site.run("topic alter orders --yes --config remote.storage.enable=true").good();
    assert!(!site.traces("store").is_empty(), "the store was swept too early");

    assert_eq!(site.erase(&format!("orders --contains {SECRET}"))["records"], 0);
    assert_eq!((site.missing("orders"), site.traces(".")), (vec![3, 4], Vec::new()));
}
