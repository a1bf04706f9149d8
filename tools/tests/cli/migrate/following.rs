//! A copier that runs: it follows every change, until its topic is promoted or its source is
//! another cluster.

use std::net::TcpListener;

use rustix::process::Signal;
use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Metrics, get_blocking, thalweg, until_blocking, wait};
use thalweg_launcher::process;

use super::{Copier, Pair, committed, json, produce, records, reset, run, setting};

#[test]
#[ignore = "slow: waits for rounds"]
fn copier_follows_topics_settings_deletions_and_groups() {
    let pair = Pair::start();
    let source = &pair.source;
    let target = &pair.target;
    run(source, "topic create orders -p 1").good();
    let mut copier = pair.follow("--metrics 127.0.0.1:0 --rate 1MiB --config segment.ms=5000");
    let address = copier.await_note("serving metrics at http://").replace("/metrics", "");
    produce(source, "orders", "0\n1\n2\n").good();
    pair.await_records("orders");
    reset(target, "moved", "orders", 2);
    reset(source, "moved", "orders", 0);

    run(source, "topic create later -p 1").good();
    run(source, "topic alter orders -p 2 -c retention.ms=2d -c segment.ms=9000 --yes").good();
    run(source, "topic delete-records orders --partition 0 --before 1 --yes").good();
    produce(source, "orders --partition 1", "3\n").good();
    produce(source, "later", "4\n").good();
    reset(source, "billing", "later", 1);
    pair.await_records("orders");
    pair.await_records("later");
    until_blocking("the setting follows", || {
        setting(target, "orders", "retention.ms") == "172800000"
    });
    assert_eq!(setting(target, "orders", "segment.ms"), "5000");
    until_blocking("the group follows", || committed(target, "billing") == Some(1));

    reset(source, "moved", "orders:0", 3);
    until_blocking("the group is named", || {
        json(target, "migrate status")["groups_in_both_clusters"] == json!(["moved"])
    });
    assert_eq!(committed(target, "moved"), Some(2));
    let metrics = Metrics::parse(&get_blocking(&address, "/metrics").1);
    assert_eq!(metrics.get("thalweg_migrate_copied_records_total"), Some(5.0));
    assert_eq!(metrics.get("thalweg_migrate_lag_records{topic=\"orders\"}"), Some(0.0));
    assert_eq!(get_blocking(&address, "/healthz").0, 200);
    copier.process.signal(Signal::TERM).unwrap();
    assert_eq!(wait(&mut copier.process).code(), Some(0));
}

#[test]
#[ignore = "slow: waits for rounds"]
fn stalled_copier_deletes_nothing_after_the_promotion() {
    let pair = Pair::start();
    let source = &pair.source;
    let target = &pair.target;
    run(source, "topic create orders -p 1").good();
    produce(source, "orders", "0\n1\n").good();
    let copier = pair.follow("");
    pair.await_records("orders");
    let before = records(target, "orders");
    copier.process.signal(Signal::STOP).unwrap();
    run(target, "migrate promote orders --force --yes").good();
    run(source, "topic alter orders -c retention.ms=1 --yes").good();
    run(source, "topic delete-records orders --before end --yes").good();
    produce(source, "orders", "forgotten\n").good();
    copier.process.signal(Signal::CONT).unwrap();
    copier.await_note("the source has records that were not copied");
    assert_eq!(records(target, "orders"), before);
    assert_eq!(setting(target, "orders", "retention.ms"), "604800000");
}

/// A copier that restarts in a loop spends most of its time here.
#[test]
fn scrapes_fail_until_the_copier_has_started() {
    let folder = tempfile::tempdir().unwrap();
    let source = Broker::start(&folder.path().join("source"));
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let from = &source.address;
    let to = silent.local_addr().unwrap();
    let line = format!("migrate --from {from} --broker {to} --metrics 127.0.0.1:0 --timeout 5m");
    let copier = Copier::start(thalweg().args(line.split(' ')), folder.path());
    let address = copier.await_note("serving metrics at http://").replace("/metrics", "");
    assert_eq!(["/metrics", "/healthz"].map(|path| get_blocking(&address, path).0), [503, 200]);
}

#[test]
#[ignore = "slow: restarts the source"]
fn copier_ends_if_its_source_becomes_another_cluster() {
    let mut pair = Pair::start();
    run(&pair.source, "topic create orders -p 1").good();
    let mut copier = pair.follow("");
    pair.await_state("orders", "following");
    pair.source.kill();
    let mut serve = thalweg();
    let data = pair.folder.path().join("other");
    let settings = ["storage.free_bytes_min=1MiB"];
    process::serve(&mut serve, &data, &pair.source.address, process::ANY_PORT, &settings);
    let _other = Broker::spawn(&mut serve, &data);
    assert_eq!(wait(&mut copier.process).code(), Some(1));
    assert!(copier.await_note("error: ").contains("cluster"));
}

#[test]
fn metrics_refuse_a_foreign_host() {
    let pair = Pair::start();
    let copier = pair.follow("--metrics 127.0.0.1:0");
    let address = copier.await_note("serving metrics at http://").replace("/metrics", "");
    let own = Http::at(&address);
    own.get("/healthz").good();
    for path in ["/metrics", "/healthz"] {
        own.header("Host", "foreign.test").get(path).failed(403, &["unknown host"]);
    }
}
