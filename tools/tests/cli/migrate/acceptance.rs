//! Steps that would lose, skip or expose records change nothing until their codes are accepted.

use thalweg_harness::Broker;

use super::access::login_file;
use super::{Pair, json, produce, reset, run, with_orders};
use crate::cli::access::{ADMIN_PASSWORD, Secured};

fn mirrors(broker: &Broker) -> usize {
    json(broker, "migrate status")["topics"].as_array().unwrap().len()
}

/// Fails unless the promotion is refused with this code, and succeeds once it is accepted.
fn promote_by_accepting(pair: &Pair, code: &str) {
    pair.migrate("promote --all --yes").failed(1, &[&format!("add --accept {code}")]);
    assert_eq!(mirrors(&pair.target), 1);
    pair.migrate(&format!("promote --all --yes --accept {code}")).failed(0, &[code]);
    assert_eq!(mirrors(&pair.target), 0);
}

fn protected_source() -> Secured {
    let source = Secured::start();
    source.run("topic create orders -p 1").good();
    source.run("produce orders").good();
    source
}

#[test]
fn protected_records_reach_an_open_target_only_if_accepted() {
    let source = protected_source();
    source.write("source.properties", login_file(&source, "admin", ADMIN_PASSWORD));
    let target = Broker::start_set(&source.path("target"), &[], &[]);
    let file = source.path("source.properties");
    let migrate = |words: &str| {
        run(&target, &format!("migrate {words} --from-config {} --timeout 1m", file.display()))
    };
    migrate("--dry-run").failed(0, &["add --accept target-open"]);
    for words in ["", "--once", "--once --skip acls,quotas", "--follow-access"] {
        migrate(words).failed(1, &["nothing was copied", "add --accept target-open"]);
    }
    assert_eq!(json(&target, "topic list"), serde_json::json!([]));
    migrate("--once --accept open").failed(2, &["target-open"]);
    migrate("--once --accept target-open").good();
    migrate("verify").good();
    migrate("promote orders --yes").good();

    source.run("produce orders").good();
    migrate("rescue orders --yes --force").failed(1, &["add --accept target-open"]);
    assert_eq!(run(&target, "consume orders").good().stdout, "hello\n");
    migrate("rescue orders --yes --accept target-open").good();
    assert_eq!(run(&target, "consume orders").good().stdout, "hello\nhello\n");
}

#[test]
fn target_that_only_reports_denials_is_open() {
    let source = protected_source();
    let target = Secured::start_set("required", "report");
    target.write("source.properties", login_file(&source, "admin", ADMIN_PASSWORD));
    let once = "migrate --once --skip acls,quotas --from-config source.properties --timeout 1m";
    target.run(once).failed(1, &["[target-open]"]);
    let address = &target.broker.address;
    target.run(&format!("context add anonymous --broker {address} --ca-file ca.pem")).good();
    target.run(&format!("{once} --context anonymous")).failed(1, &["[target-open]"]);
}

#[test]
fn way_back_into_an_open_source_must_be_accepted() {
    let target = Secured::start();
    let source = Broker::start_set(&target.path("source"), &[], &[]);
    run(&source, "topic create orders -p 1").good();
    produce(&source, "orders", "0\n").good();
    let from = format!("--from {} --timeout 1m", source.address);
    target.run(&format!("migrate --once {from}")).good();
    target.run("migrate promote orders --accept failover --yes").good();
    let starts = format!("migrate back starts {from}");
    let refused = target.run(&format!("{starts} --force")).failed(1, &["--accept source-open"]);
    assert_eq!(refused.stdout, "");
    let accepted = target.run(&format!("{starts} --accept source-open")).good();
    assert!(accepted.stdout.contains("orders"), "{accepted:?}");
}

#[test]
fn records_deleted_only_in_a_mirror_prevent_its_promotion() {
    let pair = with_orders();
    pair.migrate("--once").good();
    run(&pair.target, "topic delete-records orders --before 2 --yes").good();
    pair.migrate("verify").failed(1, &["not proven equal", "from offset 0 to 1"]);
    pair.migrate("verify --accept deleted-here").good();
    promote_by_accepting(&pair, "deleted-here");
}

#[test]
fn group_with_unread_records_elsewhere_prevents_a_promotion() {
    let pair = with_orders();
    run(&pair.source, "topic create invoices -p 1").good();
    produce(&pair.source, "invoices", "0\n").good();
    reset(&pair.source, "billing", "orders", 1);
    reset(&pair.source, "billing", "invoices", 0);
    pair.migrate("--once --exclude invoices").good();
    pair.migrate("promote orders --yes").failed(1, &["add --accept group-partly-copied"]);
    assert_eq!(mirrors(&pair.target), 1);
    pair.migrate("promote orders --yes --exclude-group billing").good();
}

#[test]
fn skipped_groups_prevent_a_promotion() {
    let pair = with_orders();
    reset(&pair.source, "billing", "orders", 1);
    let _copier = pair.follow("--skip groups");
    pair.await_records("orders");
    promote_by_accepting(&pair, "groups-skipped");
}

#[test]
fn only_a_reserved_topic_of_an_application_prevents_a_promotion() {
    let pair = with_orders();
    run(&pair.source, "topic create _confluent-metrics -p 1").good();
    pair.migrate("--once").good();
    pair.migrate("verify").good();
    run(&pair.source, "topic create _confluent-ksql -p 1").good();
    promote_by_accepting(&pair, "reserved-name");
}

#[test]
fn way_back_into_a_shorter_retention_must_be_accepted() {
    let pair = with_orders();
    pair.migrate("--once").good();
    pair.migrate("promote orders --yes").good();
    pair.migrate("back starts").good();
    run(&pair.target, "topic alter orders --config retention.ms=-1").good();
    for step in ["starts", "check"] {
        pair.migrate(&format!("back {step}")).failed(1, &["add --accept cleanup-differs"]);
        pair.migrate(&format!("back {step} --accept cleanup-differs")).good();
    }
}
