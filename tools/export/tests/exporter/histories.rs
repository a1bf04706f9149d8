//! Topics that are deleted, replaced or restored, and last records that are gone.

use std::fs;

use serde_json::json;
use thalweg_harness::{copy_folder, run, wait};
use thalweg_verdicts::table::export;

use crate::lake::{Lake, exporter, texts};

#[test]
fn older_copy_of_a_log_needs_a_new_history() {
    let mut lake = Lake::start(1);
    lake.produce("orders", 0..5);
    assert_eq!(lake.broker.stop(), 0);
    copy_folder(&lake.path("data"), &lake.path("copy"));
    lake.broker = lake.broker.restart();
    lake.produce("orders", 5..10);
    lake.export("run orders").good();
    lake.broker.kill();
    fs::remove_dir_all(lake.path("data")).unwrap();
    fs::rename(lake.path("copy"), lake.path("data")).unwrap();
    lake.broker = lake.broker.restart();

    let refused = lake.export("run orders --output json").failed(1, &["ends at offset 5"]);
    assert_eq!(refused.refusal_codes(), [export::OTHER_HISTORY.name]);
    lake.export("verify").failed(1, &["[other-history]"]);
    lake.produce("orders", 10..20);
    lake.export("run orders --follow").failed(1, &["offset 9 has another record"]);
    assert_eq!(lake.texts("orders"), texts(0..10));

    for note in ["new rows have the history 1", "needs no new history"] {
        lake.export("run orders --new-history --from 5").failed(0, &[note]);
        assert_eq!(lake.texts("orders"), texts(0..20));
    }
    let verified = lake.export("verify --output json").good().json();
    assert_eq!([&verified["matching"], &verified["earlier"]], [10, 10]);
    lake.export("erase orders 0/7 --yes").failed(2, &["positions need --history"]);
    lake.export("erase orders 0/7 --yes --history 0").good();
    assert_eq!(lake.texts("orders"), [texts(0..7), texts(8..20)].concat());
}

#[test]
fn new_history_continues_the_healthy_partitions() {
    let mut lake = Lake::start(2);
    let produce = |lake: &Lake, partition, numbers| {
        let lines = texts(numbers).join("\n");
        lake.broker.run_with(&["produce", "orders", "-p", partition], lines.as_bytes()).good();
    };
    produce(&lake, "0", 0..3);
    assert_eq!(lake.broker.stop(), 0);
    copy_folder(&lake.path("data"), &lake.path("copy"));
    lake.broker = lake.broker.restart();
    produce(&lake, "1", 3..6);
    lake.export("run orders").good();
    lake.broker.kill();
    fs::remove_dir_all(lake.path("data")).unwrap();
    fs::rename(lake.path("copy"), lake.path("data")).unwrap();
    lake.broker = lake.broker.restart();

    produce(&lake, "0", 6..9);
    produce(&lake, "1", 9..11);
    lake.export("run orders --new-history --from end --follow").failed(2, &["--follow"]);
    let ran = lake.export("run orders --new-history --from end --output json").good();
    let gap = json!({ "history": 1, "partition": 1, "start": 0, "end": 2, "reason": "skipped" });
    assert_eq!(ran.json()["gaps"], json!([gap]));
    assert_eq!(lake.texts("orders"), texts(0..9));
    lake.export("verify").good();
}

#[test]
fn table_waits_for_its_topic_in_the_trash() {
    let lake = Lake::start(1);
    lake.produce("orders", 0..5);
    let mut follower = lake.follow("log", "orders");
    lake.await_texts("orders", 0..5);
    lake.thalweg("topic delete orders --yes");
    follower.await_line("warning: orders waits");
    assert_eq!(lake.export("status --output json").good().json()["lag"], json!(null));
    lake.thalweg("trash restore orders --yes");
    lake.produce("orders", 5..10);
    lake.await_texts("orders", 0..10);

    lake.thalweg("topic delete orders --yes");
    lake.thalweg("topic create orders -p 1");
    lake.produce("orders", 10..30);
    follower.await_line("[other-topic]");
    let refused = lake.export("run orders --output json").failed(1, &["trash restore"]);
    assert_eq!(refused.refusal_codes(), [export::OTHER_TOPIC.name]);
    assert_eq!(lake.texts("orders"), texts(0..10));
    lake.thalweg("trash restore orders --merge --yes");
    lake.await_texts("orders", 0..30);

    lake.thalweg("topic delete orders --purge --yes");
    lake.thalweg("topic create orders -p 1");
    assert_eq!(wait(&mut follower.process).code(), Some(1), "{}", follower.log());
}

#[test]
fn export_continues_in_a_mirror() {
    let source = Lake::start(2);
    source.produce("orders", 0..20);
    source.export("run orders").good();
    source.produce("orders", 20..30);
    let target = Lake::start(1);
    target.thalweg("topic delete orders --purge --yes");
    target.thalweg(&format!("migrate --once --from {} --skip groups", source.broker.address));
    run(&mut exporter(&target.broker, "run orders", &source.path("lake")), b"").good();
    assert_eq!(source.texts("orders"), texts(0..30));
}

#[test]
fn export_continues_without_its_last_record() {
    let mut lake = Lake::start(1);
    lake.thalweg("topic create latest -p 1 -c cleanup.policy=compact");
    lake.thalweg("topic create short -p 1");
    for topic in ["orders", "latest", "short"] {
        lake.produce(topic, 0..5);
    }
    lake.export("run orders latest short").good();
    // The leader epoch rises, so the exporter must ask for the end of the earlier epoch.
    assert_eq!(lake.broker.stop(), 0);
    lake.broker = lake.broker.restart();
    for topic in ["orders", "latest", "short"] {
        lake.produce(topic, 4..7);
    }
    lake.thalweg("erase orders 0/4 --yes --accept large-share");
    lake.thalweg("topic compact latest");
    lake.thalweg("topic delete-records short --before 5 --yes");
    lake.export("run orders latest short").good();
    let verified = lake.export("verify latest orders short --output json").good().json_lines();
    let counts: Vec<_> = verified.iter().map(|it| [&it["matching"], &it["removed"]]).collect();
    assert_eq!(counts, [[7, 1], [7, 1], [3, 5]]);
}
