//! The offsets for the way back. A producer plays the part of MirrorMaker; `make migrate` runs the
//! real program.

use thalweg_client::{Client, Record};
use thalweg_harness::until_blocking;

use super::{Pair, check_fields, produce, reset, run, with_orders};

#[test]
fn groups_continue_behind_the_records_that_they_have_read() {
    let pair = with_orders();
    let source = &pair.source;
    let target = &pair.target;
    run(source, "topic create still.mirror -p 1").good();
    pair.migrate("--once").good();
    run(target, "migrate promote orders --force --yes").good();
    run(target, "topic create new.topic -p 1").good();
    produce(target, "orders --transaction first", "a\nb\n").good();
    produce(target, "orders", "c\n").good();
    let offsets = run(target, "consume orders --format %o").good().stdout;
    let last: i64 = offsets.lines().last().unwrap().parse().unwrap();
    assert!(last > 5, "a marker lies between the records: {offsets}");
    reset(target, "billing", "orders", last);
    reset(target, "early", "orders", 2);

    assert_eq!(pair.migrate("back topics").good().stdout, "topics = new[.]topic, orders\n");
    let start = r#"["MirrorSourceConnector",{"cluster":"thalweg","partition":0,"topic":"orders"}]|{"offset":2}"#;
    assert_eq!(pair.migrate("back starts").good().stdout.trim(), start);
    produce(source, "orders", "forgotten\na\nb\n").good();
    pair.migrate("back starts").failed(1, &["migrate rescue orders"]);
    pair.migrate("back check --exclude orders").good();
    pair.migrate("back check").failed(1, &["lacks 1 record"]);
    pair.migrate("back group billing").failed(1, &["lacks 1 record"]);
    produce(source, "orders", "c\n").good();
    check_fields("migrate back check", &pair.migrate("back check --output json").good().json());
    pair.migrate("back check").failed(0, &["only the source has 1 record (offset 3); a producer"]);
    pair.migrate("back group billing").failed(1, &["would skip 1 record (offset 3)"]);
    assert_eq!(pair.migrate("back group billing --force").good().stdout, "orders,0,6\n");
    assert_eq!(pair.migrate("back group early").good().stdout, "orders,0,2\n");
    produce(source, "orders", "c\n").good();
    pair.migrate("back group billing --force")
        .failed(0, &["(offset 7), so groups may repeat records"]);
    run(source, "topic create mm2-offsets.thalweg.internal").good();
    pair.migrate("rescue orders --yes").failed(1, &["the way back has begun"]);
}

#[test]
fn earlier_way_back_hides_no_forgotten_producer() {
    let pair = with_orders();
    run(&pair.source, "topic create mm2-offsets.thalweg.internal").good();
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote --all --force --yes").good();
    produce(&pair.source, "orders", "late\n").good();
    pair.migrate("verify").failed(1, &["migrate rescue orders"]);
}

#[test]
fn new_topic_is_not_found_in_the_old_history() {
    let pair = with_orders();
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote orders --force --yes").good();
    run(&pair.target, "topic delete orders --yes").good();
    run(&pair.target, "topic create orders -p 1").good();
    produce(&pair.target, "orders", "0\n1\n").good();
    pair.migrate("back check").failed(1, &["lacks 2 records", "keeps its old records"]);
}

fn promote(pair: &Pair) {
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote --all --force --yes").good();
}

#[test]
fn compacted_topics_must_agree_in_all_keys() {
    let pair = Pair::start();
    let write = |broker, lines| produce(broker, "users --key-separator :", lines).good();
    run(&pair.source, "topic create users -p 1").good();
    write(&pair.source, "gone:1\nchanged:1\nkept:1\n");
    promote(&pair);
    // Like an expired tombstone, this leaves no record of the key.
    run(&pair.target, "topic delete-records users --before 1 --yes").good();
    run(&pair.target, "topic alter users --config cleanup.policy=compact --yes").good();
    write(&pair.source, "changed:2\n");
    let texts =
        [r#"differ: "changed", "gone";"#, "still has records below offset 1", "is compact here"];
    pair.migrate("back check").failed(1, &texts);
    for broker in [&pair.target, &pair.source] {
        produce(broker, "users --format key", "gone\nchanged\n").good();
    }
    pair.migrate("back check --accept cleanup-differs").good();
}

#[test]
fn changes_in_the_source_are_named_on_the_way_back() {
    let pair = with_orders();
    promote(&pair);
    produce(&pair.source, "orders", "late\n").good();
    pair.migrate("rescue orders --yes").good();
    produce(&pair.source, "orders --transaction copy", "late\n").good();
    reset(&pair.target, "billing", "orders", 1);
    reset(&pair.source, "billing", "orders", 3);
    run(&pair.source, "topic delete-records orders --before 2 --yes").good();
    run(&pair.source, "topic alter orders --partitions 2").good();
    until_blocking("both transactions have their markers", || {
        pair.migrate("back check").stderr.contains("leaves out 1 offset")
    });
    let texts = ["read them twice", "begins at offset 2", "has reached offset 3"];
    pair.migrate("back group billing").failed(1, &texts);
    pair.migrate("back group billing --force").failed(0, &texts);
    pair.migrate("back starts --force").failed(1, &["add --accept more-partitions"]);
    pair.migrate("back starts --accept more-partitions,records-only-there")
        .failed(0, &["more partitions", "does not bring them back"]);
}

#[test]
fn way_back_of_topics_that_were_never_promoted() {
    let pair = with_orders();
    pair.migrate("back check").failed(0, &["nothing goes back"]);
    run(&pair.target, "topic create orders -p 1").good();
    pair.migrate("back starts").failed(1, &["--exclude orders"]);
    run(&pair.target, "topic create jobs -p 1").good();
    reset(&pair.target, "billing", "jobs", 0);
    reset(&pair.source, "billing", "orders", 1);
    pair.migrate("back group billing").failed(0, &["keeps its old offset 1"]);
    run(&pair.target, "queue create mail --topic jobs --no-dead-letters").good();
    pair.migrate("back group mail").good();
    run(&pair.target, "topic create _schemas -p 1 -c cleanup.policy=compact").good();
    assert_eq!(pair.migrate("back topics --topic jobs").good().stdout, "topics = _schemas, jobs\n");
}

#[test]
fn removed_or_uncommitted_copies_do_not_count() {
    let pair = with_orders();
    promote(&pair);
    produce(&pair.target, "orders --key a", "first\nlast\n").good();
    produce(&pair.source, "orders --key a", "first\nlast\n").good();
    run(&pair.source, "topic delete-records orders --before 4 --yes").good();
    pair.migrate("back check").failed(1, &["lacks 2 records", "has removed records"]);
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let client = Client::builder().bootstrap(&pair.source.address).build().unwrap();
    let mut producer = runtime.block_on(client.producer().transactional("copy")).unwrap();
    let mut open = runtime.block_on(producer.begin()).unwrap();
    runtime.block_on(open.send(Record::to("orders").value("first"))).unwrap();
    runtime.block_on(open.flush()).unwrap();
    pair.migrate("back check").failed(1, &["open transaction in the source"]);
}
