//! A rescue collects its facts from real brokers, and needs `--force` if its verdict refuses. The
//! cases for single codes are in `tools/migration/src/rescue/tests/`.

use std::collections::BTreeMap;

use thalweg_client::{Client, Record, Verdict};
use thalweg_harness::{Broker, until_blocking};
use thalweg_migration::source::{Source, SourceOptions};
use thalweg_migration::{RescueOptions, Rescued, rescue};
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;

use super::{Pair, json, produce, reset, run, with_orders};
use crate::cli::groups::worker::{ORDERED, Worker};

const RESCUE: &str = "rescue orders --yes";

fn fail_over(pair: &Pair) {
    pair.migrate("--once").good();
    run(&pair.target, "migrate promote --all --force --yes").good();
}

/// Registers a schema with this field, and publishes a record with it.
fn publish(broker: &Broker, field: &str) {
    let schema = format!(
        r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"long","default":0}}]}}"#
    );
    let words = ["schema", "add", "orders-value", "-", "--format", "avro"];
    broker.run_with(&words, schema.as_bytes()).good();
    produce(broker, "orders --value-schema orders-value", &format!("{{\"{field}\":1}}\n")).good();
}

#[test]
fn rescue_names_the_readers_that_would_repeat_work() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c retention.ms=-1").good();
    fail_over(&pair);
    let worker = Worker::create(&pair.source, "mail", "orders", &[]);
    worker.publish("orders", &["a1", "b1"]);
    worker.decide(&worker.take(&["a1", "b1"])[1], Verdict::Accept);
    reset(&pair.source, "billing", "orders", 1);
    reset(&pair.source, "idle", "orders", 0);
    until_blocking("the queue is named", || {
        let notes = pair.migrate("rescue orders --dry-run").good().stderr;
        notes.contains("queue mail has processed up to 2 records")
    });
    let refused = pair.migrate(RESCUE).failed(1, &["billing has processed up to 1 ", "--force"]);
    assert!(!refused.stderr.contains("idle"), "{refused:?}");
    let unfinished = ["mail has not finished all skipped records from offset 0", "idle has not"];
    pair.migrate("rescue orders --yes --skip-to 0/2").failed(1, &unfinished);
    assert_eq!(pair.target.records("orders"), 0);
    assert!(pair.migrate("rescue orders --yes --force").good().stdout.contains("rescued 2"));
}

#[test]
fn rescue_skips_finished_jobs_behind_a_delayed_job() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c retention.ms=-1").good();
    let worker = Worker::create(&pair.source, "mail", "orders", &[ORDERED]);
    worker.publish("orders", &["a1"]);
    worker.postpone(&worker.take(&["a1"])[0]);
    fail_over(&pair);
    worker.publish("orders", &["b1"]);
    worker.decide(&worker.take(&["b1"])[0], Verdict::Accept);
    pair.migrate("rescue orders --yes --skip-to 0/2").good();

    // The job a2 waits behind its key, without an entry of its own.
    worker.publish("orders", &["c1", "a2", "d1"]);
    for receipt in worker.take(&["c1", "d1"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    pair.migrate("rescue orders --yes --skip-to 0/5").failed(1, &["from offset 3 to 3"]);
}

#[test]
fn rescue_refuses_an_id_with_another_schema() {
    let pair = with_orders();
    fail_over(&pair);
    publish(&pair.source, "refund");
    pair.migrate(RESCUE).failed(1, &["undecodable", "--once --topic _schemas"]);
    publish(&pair.target, "charge");
    pair.migrate(RESCUE).failed(1, &["misread", "id 1 (orders-value@1)"]);
    let verified = pair.migrate("verify --exclude _schemas --output json");
    assert!(verified.stdout.contains("misread with other schemas"), "{verified:?}");
}

#[test]
#[ignore = "slow: runs thirty commands"]
fn rescued_schemas_keep_their_ids_and_replace_no_version() {
    let pair = with_orders();
    let target = &pair.target;
    publish(&pair.source, "first");
    fail_over(&pair);
    publish(&pair.source, "refund");
    publish(target, "charge");
    let latest = || json(target, "schema show orders-value")["id"].as_i64().unwrap();
    let own = latest();
    pair.migrate(RESCUE).failed(1, &["id 2 (orders-value@2)", "migrate rescue _schemas"]);
    run(target, "schema set --mode import --force").good();
    pair.migrate("rescue _schemas --yes").failed(1, &["after an interrupted rescue"]);
    run(target, "schema set --mode readwrite").good();
    let texts = ["becomes orders-value@3, soft-deleted", "deletions and settings"];
    pair.migrate("rescue _schemas --yes").failed(0, &texts);
    pair.migrate(RESCUE).good();
    until_blocking("both records are decoded", || {
        let read = run(target, "consume orders --format json").good().stdout;
        read.contains("refund") && read.contains("charge")
    });
    assert_eq!(latest(), own);
    pair.migrate("verify").good();
    publish(target, "next");
    run(target, "topic alter _schemas --config schema.registry=false").good();
    pair.migrate("rescue _schemas --yes --force").failed(1, &["belongs to another registry"]);
}

#[test]
fn forced_rescue_shows_its_warnings_before_it_asks() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c cleanup.policy=compact").good();
    fail_over(&pair);
    produce(&pair.source, "orders --key a", "old\n").good();
    produce(&pair.target, "orders --key a", "new\n").good();
    pair.migrate("rescue orders --force").failed(2, &[r#"1 key, such as "a""#]);
}

#[test]
fn rescue_compares_key_encodings_across_partitions() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 2 -c cleanup.policy=compact").good();
    fail_over(&pair);
    let keyed =
        |partition: u8| format!("orders --format bytes --key-separator : --partition {partition}");
    produce(&pair.source, &keyed(0), "\0\0\0\0\x01a:old\n").good();
    produce(&pair.target, &keyed(1), "\0\0\0\0\x01b:new\n").good();
    assert!(!pair.migrate("rescue orders --dry-run").good().stderr.contains("encodings"));
    produce(&pair.target, &keyed(1), "\0\0\0\0\x02a:new\n").good();
    pair.migrate(RESCUE).failed(1, &["several encodings"]);
}

#[test]
fn rescue_names_retention_partitions_and_transactions() {
    let pair = with_orders();
    fail_over(&pair);
    produce(&pair.source, "orders --format bytes --key a --transaction shop", "\0\0\0\0\x07late\n")
        .good();
    run(&pair.target, "topic alter orders -c retention.bytes=1 --yes").good();
    run(&pair.target, "topic alter orders --partitions 2 --yes").good();
    until_blocking("the transaction is named", || {
        pair.migrate("rescue orders --dry-run").good().stderr.contains("visible in parts")
    });
    let texts = ["retention.bytes", "more partitions", "lists no _schemas"];
    pair.migrate(RESCUE).failed(1, &texts);
}

#[test]
fn rescued_record_of_2018_gets_a_whole_retention() {
    let pair = with_orders();
    fail_over(&pair);
    produce(&pair.source, "orders --timestamp-field time", "{\"time\":1517443200000}\n").good();
    until_blocking("the record is rescued", || {
        pair.migrate(RESCUE).good();
        run(&pair.target, "consume orders").good().stdout.contains("1517443200000")
    });
}

#[test]
fn fail_back_takes_nothing_from_the_own_mirror() {
    let pair = with_orders();
    let Pair { source, target, .. } = &pair;
    fail_over(&pair);
    run(source, "topic delete orders --yes").good();
    run(target, "topic create newer -p 1").good();
    run(source, &format!("migrate --once --from {} --timeout 1m", target.address)).good();
    let mirror = "is a mirror of this cluster";
    assert!(pair.migrate("verify --output json").good().stdout.contains(mirror));
    pair.migrate("rescue orders --yes --force").failed(1, &[mirror]);
    run(target, "topic delete newer --yes").good();
    assert!(pair.follow("").await_note("topic newer is not copied").contains(mirror));
    run(source, "migrate promote orders --force --yes").good();
    for command in ["verify --topic orders", RESCUE] {
        pair.migrate(command).failed(1, &["a former mirror of this cluster"]);
    }
    // The promotion's control record takes an offset, too.
    assert_eq!(run(target, "consume orders").good().stdout, "0\n1\n2\n");
}

#[test]
fn rescue_notices_returned_records_and_another_topic() {
    let pair = with_orders();
    fail_over(&pair);
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let time = wall_clock();
    for broker in [&pair.target, &pair.source] {
        let client = Client::builder().bootstrap(&broker.address).build().unwrap();
        let mut producer = runtime.block_on(client.producer().transactional("copy")).unwrap();
        let mut copy = runtime.block_on(producer.begin()).unwrap();
        runtime.block_on(copy.send(Record::to("orders").value("new").timestamp(time))).unwrap();
        runtime.block_on(copy.commit()).unwrap();
    }
    until_blocking("the transaction has its marker", || {
        pair.migrate("rescue orders --dry-run").good().stderr.contains("if MirrorMaker")
    });
    pair.migrate(RESCUE).failed(1, &["the same time, key and value"]);
    pair.migrate("verify").failed(1, &["unless MirrorMaker"]);
    run(&pair.source, "topic delete orders --yes").good();
    run(&pair.source, "topic create orders -p 1").good();
    produce(&pair.source, "orders", "other\n").good();
    for command in ["verify", RESCUE] {
        pair.migrate(command).failed(1, &["created again or restored"]);
    }
}

#[test]
fn skipped_records_count_as_handled() {
    let pair = with_orders();
    fail_over(&pair);
    produce(&pair.source, "orders", "done\nopen\n").good();
    reset(&pair.source, "billing", "orders", 4);
    pair.migrate(RESCUE).failed(1, &["--skip-to"]);
    pair.migrate("rescue _schemas --skip-to 0/1").failed(2, &["does not apply"]);
    let skip_to = |position: &str| pair.migrate(&format!("{RESCUE} --skip-to {position}"));
    skip_to("4").failed(2, &["such as 0/42"]);
    skip_to("0/6").failed(1, &["end at 5"]);
    assert_ne!(skip_to("1/4").code, 0);
    skip_to("0/4").failed(0, &["no rescue will take the records below 4"]);
    produce(&pair.source, "orders", "unwanted\n").good();
    skip_to("0/5 --skip-to 0/6").failed(2, &["twice"]);
    reset(&pair.target, "newer", "orders", 0);
    skip_to("0/6").failed(1, &["billing has not finished", "newer has not", "offset 5 to 5"]);
    skip_to("0/6 --force").good();
    pair.migrate("verify").good();
    until_blocking("only the open record is rescued", || {
        run(&pair.target, "consume orders").good().stdout == "0\n1\n2\nopen\n"
    });
}

#[test]
fn rescue_refuses_copies_without_their_times_or_originals() {
    let pair = with_orders();
    fail_over(&pair);
    produce(&pair.source, "orders", "twice\n").good();
    produce(&pair.target, "orders", "twice\n").good();
    pair.migrate(RESCUE).failed(1, &["arrive twice"]);
    run(&pair.source, "topic alter orders -c message.timestamp.type=LogAppendTime --yes").good();
    let others = "other\n".repeat(1_100);
    produce(&pair.source, "orders", &format!("{others}1\n{others}")).good();
    pair.migrate(RESCUE).failed(1, &["the same key and value"]);
    run(&pair.source, "topic create mm2-offsets.thalweg.internal").good();
    run(&pair.target, "topic delete-records orders --before end --yes").good();
    pair.migrate(RESCUE).failed(1, &["the originals may be removed"]);
}

/// The failure of a rescue during whose confirmation these lines are produced in the target.
fn overtaken_rescue(pair: &Pair, arguments: &str, lines: &str) -> String {
    let runtime = thalweg_harness::runtime();
    let _entered = runtime.enter();
    let client = Client::builder().bootstrap(&pair.target.address).build().unwrap();
    let admin = client.admin();
    let from = SourceOptions::load(Some(&pair.source.address), None, None).unwrap();
    let source = runtime.block_on(Source::connect(from)).unwrap();
    let options = RescueOptions { is_dry_run: false, given: Vec::new(), skips: BTreeMap::new() };
    let mut confirm = |_: &Rescued| {
        produce(&pair.target, arguments, lines).good();
        Ok::<(), Failure>(())
    };
    let result = runtime.block_on(rescue(&admin, &source, "orders", options, &mut confirm));
    result.unwrap_err().into_text()
}

#[test]
fn rescue_refuses_an_encoding_that_follows_its_comparison() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 2 -c cleanup.policy=compact").good();
    fail_over(&pair);
    let keyed =
        |partition: u8| format!("orders --format bytes --key-separator : --partition {partition}");
    produce(&pair.source, &keyed(0), "\0\0\0\0\x01a:old\n").good();
    let text = overtaken_rescue(&pair, &keyed(1), "\0\0\0\0\x02a:new\n");
    assert!(text.contains("its keys have got several encodings"), "{text}");
    assert_eq!(pair.target.records("orders"), 1);
    assert!(pair.migrate("rescue orders --yes --force").good().stdout.contains("rescued 1"));
}

#[test]
fn rescue_spares_a_key_written_after_its_comparison() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c cleanup.policy=compact").good();
    fail_over(&pair);
    produce(&pair.source, "orders --key-separator :", "a:old\nb:only\n").good();
    let text = overtaken_rescue(&pair, "orders --key a", "new\n");
    assert!(text.contains(r#""a" at offset"#), "{text}");
    assert_eq!(run(&pair.target, "consume orders").good().stdout, "new\n");
    assert!(pair.migrate("rescue orders --yes --force").good().stdout.contains("rescued 2"));
}
