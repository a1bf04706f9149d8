//! Runs with `--follow`: new topics, outages, and a standby.

use std::fs;

use thalweg_harness::{until_blocking, wait};

use crate::lake::Lake;

#[test]
fn pattern_finds_new_topics_and_partitions() {
    let lake = Lake::start(1);
    lake.produce("orders", 0..5);
    let mut follower = lake.follow("log", "--pattern orders.* --from 2");
    lake.await_texts("orders", 2..5);
    lake.thalweg("topic create orders.new -p 2");
    lake.produce("orders.new", 0..20);
    lake.thalweg("topic alter orders -p 3 --yes");
    lake.produce("orders", 5..50);
    lake.await_texts("orders", 2..50);
    lake.await_texts("orders.new", 0..20);

    lake.thalweg("group reset export.lake --topic orders --to-earliest --execute");
    until_blocking("an idle exporter repeats its positions to the group", || {
        lake.thalweg("group describe export.lake --output json").json()["lag_records"] == 0
    });
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
    lake.export("verify").good();
}

#[test]
fn follower_waits_for_the_cluster() {
    let mut lake = Lake::start(2);
    lake.produce("orders", 0..10);
    let mut follower = lake.follow("log", "orders --timeout 1s");
    lake.await_texts("orders", 0..10);
    lake.broker.kill();
    follower.await_line("warning: orders waits");
    lake.export("run orders --timeout 200ms").failed(1, &["orders: "]);
    let status = lake.export("status --timeout 200ms --output json").failed(1, &[]).json();
    assert!(status["rows"] == 10 && status["lag"].is_null(), "{status}");
    lake.broker = lake.broker.restart();
    lake.produce("orders", 10..20);
    lake.await_texts("orders", 0..20);
    follower.await_line("orders: the export goes on");
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
}

#[test]
fn standby_takes_over_after_a_kill() {
    let lake = Lake::start(2);
    let mut followers = ["first", "second"].map(|name| lake.follow(name, "orders"));
    let mut produced = 0;
    let standby = until_blocking("exactly one exporter stands by", || {
        lake.produce("orders", produced..produced + 10);
        produced += 10;
        let stands_by = followers.each_ref().map(|follower| {
            let log = follower.log();
            log.rfind("stands by") > log.rfind("takes over")
        });
        (stands_by[0] != stands_by[1]).then_some(usize::from(stands_by[1]))
    });
    followers[1 - standby].process.kill().unwrap();
    lake.produce("orders", produced..produced + 10);
    lake.await_texts("orders", 0..produced + 10);
    followers[standby].await_line("takes over");
    assert_eq!(followers[standby].stop(), Some(0));
    lake.export("verify").good();
}

#[test]
fn pattern_retries_stopped_tables_and_ends_with_the_last() {
    let lake = Lake::start(1);
    lake.thalweg("topic create orders.blocked -p 1");
    let blocked = lake.path("lake/orders.blocked");
    fs::create_dir_all(&blocked).unwrap();
    fs::write(blocked.join("other.txt"), "a file of another program").unwrap();
    for topic in ["orders", "orders.blocked"] {
        lake.produce(topic, 0..3);
    }
    let mut follower = lake.follow("log", "--pattern orders.*");
    follower.await_line("error: orders.blocked");
    fs::remove_file(blocked.join("other.txt")).unwrap();
    for topic in ["orders", "orders.blocked"] {
        lake.await_texts(topic, 0..3);
    }
    for topic in ["orders", "orders.blocked"] {
        fs::write(lake.path(&format!("lake/{topic}/metadata/version-hint.text")), "bad").unwrap();
    }
    assert_eq!(wait(&mut follower.process).code(), Some(1), "{}", follower.log());
}
