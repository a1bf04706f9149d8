//! `export erase`, after `thalweg erase`. The unit tests search the files for erased values.

use rustix::process::Signal;
use serde_json::json;
use thalweg_harness::until_blocking;

use crate::lake::{Lake, texts};

#[test]
fn table_is_erased_after_its_topic() {
    let lake = Lake::start(1);
    lake.produce("orders", 0..30);
    lake.export("run orders").good();
    lake.export("erase typo --key a --yes").failed(1, &["has no table typo"]);
    let erase = "erase orders --key record-000029";
    lake.export("erase orders").failed(2, &["--key"]);
    lake.export("erase orders --key-contains= --yes").failed(2, &["a condition is empty"]);
    lake.export(&format!("{erase} --yes")).failed(1, &["0/29", "thalweg erase orders"]);
    lake.export("erase orders 0/3 --yes").failed(1, &["still has a matching record at 0/3"]);
    let previewed = lake.export(&format!("{erase} --dry-run")).good();
    assert_eq!(previewed.stdout, "dry run: would erase 1 row of table orders, at 0/29\n");
    assert!(!previewed.stderr.contains("behind"), "{previewed:?}");

    // The table's position is just behind this record.
    lake.thalweg(&format!("{erase} --yes"));
    lake.export(erase).failed(2, &["1 matching row, at 0/29", "--yes"]);
    assert_eq!(lake.texts("orders"), texts(0..30));
    let erased = lake.export(&format!("{erase} --yes")).good();
    assert_eq!(erased.stdout, "complete: erased 1 row of table orders, at 0/29\n");
    assert!(!erased.stderr.contains("record-"), "{erased:?}");
    assert_eq!(lake.texts("orders"), texts(0..29));
    lake.export("verify orders").good();

    // These rows are only in the table.
    lake.thalweg("topic delete-records orders --before 10 --yes");
    lake.produce("orders", 29..35);
    let erased = lake.export("erase orders 0/0-1 --yes --output json").good().json();
    let at = |offset| json!({ "history": 0, "partition": 0, "offset": offset });
    let positions = [at(0), at(1)];
    assert_eq!(
        erased,
        json!({ "topic": "orders", "result": "complete", "rows": 2, "positions": positions })
    );
    assert_eq!(lake.texts("orders"), texts(2..35));

    lake.thalweg("topic delete orders --yes");
    lake.export("erase orders 0/2 --yes").failed(1, &["--without-topic"]);
    lake.export("erase orders 0/2 --yes --without-topic").good();
    assert_eq!(lake.texts("orders"), texts(3..35));
}

#[test]
fn follower_goes_on_after_the_erasure_of_a_compacted_key() {
    let lake = Lake::start(1);
    lake.thalweg("topic create users -p 2 -c cleanup.policy=compact");
    lake.produce("users", 0..30);
    let mut follower = lake.follow("log", "users");
    lake.await_texts("users", 0..30);
    let erase = "erase users --key record-000000 --yes";
    lake.thalweg(erase);
    let erased = lake.export(erase).good().stdout;
    assert!(erased.starts_with("complete: erased 2 rows"), "with the tombstone: {erased}");
    lake.produce("users", 30..40);
    lake.await_texts("users", 1..40);
    assert_eq!(lake.rows("users").len(), 39);
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
    lake.export("verify users").good();
}

#[test]
fn erasure_without_a_match_is_not_called_complete() {
    let lake = Lake::start(1);
    lake.broker.run_with(&["produce", "orders"], b"secret\nother\n").good();
    lake.export("run orders").good();
    lake.thalweg("erase orders --contains secret --yes --accept large-share");
    let missed = lake.export("erase orders --key secret --yes").good();
    assert_eq!(missed.stdout, "no match: erased 0 rows of table orders\n");
    assert!(missed.stderr.contains("name the positions"), "{missed:?}");
    for result in ["complete", "no-match"] {
        let erased = lake.export("erase orders 0/0 --yes --output json").good();
        assert_eq!(erased.json()["result"], result);
    }
    assert_eq!(lake.texts("orders"), ["other"]);
}

#[test]
fn dry_run_says_that_the_table_is_behind() {
    let lake = Lake::start(1);
    lake.thalweg("topic create users -p 1 -c cleanup.policy=compact");
    lake.produce("users", 0..30);
    lake.export("run users").good();
    let erase = "erase users --key record-000000 --yes";
    lake.thalweg(erase);
    let previewed = lake.export(&format!("{erase} --dry-run")).good();
    assert!(previewed.stdout.contains("would erase 1 row"), "{previewed:?}");
    assert!(previewed.stderr.contains("the table is 1 offset behind"), "{previewed:?}");
    assert!(lake.export(erase).good().stdout.contains("erased 2 rows"));
}

#[test]
fn key_with_a_schema_is_erased_by_its_text() {
    let lake = Lake::start(1);
    let add = ["schema", "add", "orders-key", "-", "--format", "avro"];
    lake.broker.run_with(&add, br#""string""#).good();
    let produce = ["produce", "orders", "--key-separator", ":", "--key-schema", "orders-key"];
    lake.broker.run_with(&produce, b"ann:first\nbob:second\n").good();
    lake.export("run orders").good();
    lake.export("erase orders --key ann --yes").failed(1, &["still has a matching record"]);
    lake.export("erase orders --key ann --yes --without-topic").good();
    assert_eq!(lake.texts("orders"), ["second"]);
}

#[test]
fn erasure_exports_with_the_registry_of_the_table() {
    let lake = Lake::start(1);
    lake.export("run orders").good();
    let add = ["schema", "add", "orders-value", "-", "--format", "avro"];
    lake.broker.run_with(&add, br#""string""#).good();
    let produce = ["produce", "orders", "--value-schema", "orders-value"];
    lake.broker.run_with(&produce, b"\"typed\"\n").good();
    lake.export("erase orders --key ann --yes --schema-registry off").good();
    // Without its schema, the value would be text.
    assert_eq!((lake.rows("orders").len(), lake.texts("orders").len()), (1, 0));
}

#[test]
fn follower_stays_active_after_the_export_of_an_erasure() {
    let lake = Lake::start(1);
    let mut follower = lake.follow("log", "orders");
    lake.produce("orders", 0..1);
    // A follower that is paused within its commit would hold the lock of the folder.
    follower.await_line("added 1 row");
    follower.process.signal(Signal::STOP).unwrap();
    lake.produce("orders", 1..5);
    lake.export("erase orders --key ann --yes").good();
    follower.process.signal(Signal::CONT).unwrap();
    until_blocking("the idle exporter copies the positions", || {
        lake.thalweg("group describe export.lake --output json").json()["lag_records"] == 0
    });
    lake.produce("orders", 5..7);
    lake.await_texts("orders", 0..7);
    assert!(!follower.log().contains("stands by"), "{}", follower.log());
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
}
