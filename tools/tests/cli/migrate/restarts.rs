//! The choices of copiers and the promotions are stored in the target, so they outlast every
//! process.

use std::time::Duration;

use serde_json::json;
use thalweg_client::{Client, Record};
use thalweg_harness::until_blocking;

use super::{check_fields, json, produce, run, setting, with_orders};

#[test]
fn commands_use_the_choices_of_all_copiers() {
    let pair = with_orders();
    run(&pair.source, "topic create users debug -p 1").good();
    for options in [
        "--topic orders|debug --config retention.ms=-1",
        "--topic orders --config retention.ms=-1",
        "--topic users",
    ] {
        pair.follow(options).await_note("following");
    }
    run(&pair.target, "topic delete debug --yes").good();
    for command in ["--once", "verify"] {
        let notes = pair.migrate(command).good().stderr;
        assert!(notes.contains("retention.ms=-1") && notes.contains("--topic users"), "{notes}");
    }
    pair.migrate("--once --topic orders").good();
    assert_eq!(setting(&pair.target, "orders", "retention.ms"), "-1");
    assert!(!run(&pair.target, "topic list").good().stdout.contains("debug"));
    pair.follow("").await_note("following 3 topics");
}

#[test]
fn deleted_topic_stays_deleted_until_it_is_forgotten() {
    let pair = with_orders();
    let target = &pair.target;
    pair.migrate("--once").good();
    run(target, "migrate promote orders --force --yes").good();
    run(target, "migrate forget orders").failed(1, &["still exists"]);
    run(target, "topic delete orders --yes").good();
    assert!(pair.migrate("--once").good().stdout.contains("migrate forget orders"));
    run(target, "topic create orders").good();
    pair.migrate("--once").good();
    run(target, "topic delete orders --yes").good();
    check_fields("migrate forget", &json(target, "migrate forget orders"));
    pair.migrate("--once").good();
    assert_eq!(target.records("orders"), 3);
}

#[test]
fn records_of_a_forgotten_producer_are_named_and_rescued_once() {
    let pair = with_orders();
    let source = &pair.source;
    let target = &pair.target;
    pair.migrate("--once").good();
    run(target, "migrate promote orders --force --yes").good();
    produce(target, "orders", "new\n").good();
    produce(source, "orders --key-separator : --header trace=7", "key:late\n").good();
    produce(source, "orders --transaction aborted --key-separator :", "key:aborted\nno key\n");
    produce(source, "orders --transaction committed", "later\n").good();
    let range = "partition 0 from offset 3 to ";
    pair.migrate("verify").failed(1, &[range, "migrate rescue orders"]);
    assert!(pair.follow("").await_note("were not copied: ").contains(range));

    let planned = pair.migrate("rescue orders --dry-run --output json").good().json();
    assert_eq!(planned["partitions"][0]["records"], 2);
    check_fields("migrate rescue", &planned);
    for _ in 0..2 {
        pair.migrate("rescue orders --yes").good();
        assert_eq!(run(target, "consume orders").good().stdout, "0\n1\n2\nnew\nlate\nlater\n");
    }
    let late = |broker| {
        let records = run(broker, "consume orders --format json").good().stdout;
        let line = records.lines().find(|line| line.contains("\"late\"")).unwrap();
        let record: serde_json::Value = serde_json::from_str(line).unwrap();
        ["key", "headers", "timestamp"].map(|field| record[field].clone())
    };
    assert_eq!(late(target), late(source));
    pair.migrate("verify").good();
    assert_eq!(json(target, "migrate status")["findings"], json!([]));
}

#[test]
fn rescue_takes_large_records_and_no_deleted_records() {
    let pair = with_orders();
    let source = &pair.source;
    run(source, "topic alter orders -c max.message.bytes=1200000 --yes").good();
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote orders --force --yes").good();
    produce(source, "orders", "deleted\nkept\n").good();
    run(source, "topic delete-records orders --before 4 --yes").good();
    pair.migrate("rescue orders --yes").failed(0, &["deleted records up to offset 3"]);
    assert_eq!(run(&pair.target, "consume orders").good().stdout, "0\n1\n2\nkept\n");
    for (codec, bytes) in [("none", 1_100_000), ("zstd", 1_150_000)] {
        produce(source, &format!("orders --compression {codec}"), &"y".repeat(bytes)).good();
        let rescued = pair.migrate("rescue orders --yes --output json").good().json();
        assert_eq!(rescued["partitions"][0]["records"], 1, "{codec}");
    }
}

#[test]
fn transaction_that_a_failover_aborts_is_rescued_whole() {
    let pair = with_orders();
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let client = Client::builder().bootstrap(&pair.source.address).build().unwrap();
    let builder = client.producer().transaction_timeout(Duration::from_mins(10));
    let mut producer = runtime.block_on(builder.transactional("shop")).unwrap();
    let record = |value: &'static str| Record::to("orders").value(value);
    let mut earlier = runtime.block_on(producer.begin()).unwrap();
    runtime.block_on(earlier.send(record("earlier"))).unwrap();
    runtime.block_on(earlier.commit()).unwrap();
    let mut open = runtime.block_on(producer.begin()).unwrap();
    runtime.block_on(open.send(record("copied"))).unwrap();
    runtime.block_on(open.flush()).unwrap();
    // The search for the transaction's beginning takes several steps.
    let plain = "plain\n".repeat(1_500);
    produce(&pair.source, "orders", &plain).good();
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote orders --force --yes").good();
    runtime.block_on(open.send(record("late"))).unwrap();
    runtime.block_on(open.commit()).unwrap();
    let read = || run(&pair.target, "consume orders").good().stdout.replace(&plain, "");
    until_blocking("the dry run warns of the copied record", || {
        pair.migrate("rescue orders --dry-run").good().stderr.contains("get 1 record twice")
    });
    until_blocking("the transaction is rescued", || {
        pair.migrate("rescue orders --yes").good();
        read().contains("late")
    });
    pair.migrate("rescue orders --yes").good();
    assert_eq!(read(), "0\n1\n2\nearlier\ncopied\nlate\n");
}
