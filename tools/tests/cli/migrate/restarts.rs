//! The choices of copiers and the promotions are stored in the target, so they outlast every
//! process.

use serde_json::json;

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
