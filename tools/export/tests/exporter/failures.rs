//! Deleted and damaged records, and stores and registries that fail.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use axum::Router;
use axum::http::StatusCode;
use serde_json::json;
use thalweg_harness::{ClosedPort, runtime};
use thalweg_verdicts::table::export;
use tokio::net::TcpListener;

use crate::lake::{Lake, texts};

#[test]
fn deleted_records_become_a_gap() {
    let lake = Lake::start(1);
    lake.produce("orders", 0..5);
    lake.export("run orders").good();
    lake.produce("orders", 5..20);
    lake.thalweg("topic delete-records orders --before 12 --yes");
    let ran = lake.export("run orders --output json").failed(1, &["from offset 5 to 11"]);
    assert_eq!(ran.refusal_codes(), [export::DELETED_RECORDS.name]);
    let gaps =
        json!([{ "history": 0, "partition": 0, "start": 5, "end": 12, "reason": "deleted" }]);
    assert_eq!(ran.json()["gaps"], gaps);
    assert_eq!(lake.texts("orders"), [texts(0..5), texts(12..20)].concat());

    lake.export("run orders").good();
    assert_eq!(lake.export("status --output json").good().json()["gaps"], gaps);
    assert!(lake.export("verify").good().stdout.contains("gap: orders:0 from offset 5 to 11"));
    lake.produce("orders", 20..25);
    lake.thalweg("topic delete-records orders --before 22 --yes");
    let erased = lake.export("erase orders 0/0 --yes").failed(1, &["has a new gap"]);
    assert!(erased.stdout.starts_with("complete: erased 1 row"), "{erased:?}");

    fs::remove_dir_all(lake.path("lake")).unwrap();
    lake.export("run orders --from 10").failed(1, &["from offset 10 to 21"]);

    // Only one of the partitions has lost that offset.
    fs::remove_dir_all(lake.path("lake")).unwrap();
    lake.thalweg("topic alter orders -p 2 --yes");
    lake.broker.run_with(&["produce", "orders", "-p", "1"], &b"a\n".repeat(12)).good();
    lake.export("file orders --from 10").failed(1, &["the file would be incomplete"]);
}

#[test]
fn follower_waits_for_the_repair_of_new_records_only() {
    let mut lake = Lake::start(1);
    lake.produce("orders", 0..1);
    lake.export("run orders").good();
    (1..4).for_each(|number| lake.produce("orders", number..number + 1));
    let replace = |lake: &mut Lake, text: &str, other: &str| {
        assert_eq!(lake.broker.stop(), 0);
        replace_in_segment(&lake.path("data"), text, other);
        lake.broker = lake.broker.restart();
    };
    replace(&mut lake, "record-000000", "damage-000000");
    replace(&mut lake, "record-000002", "damage-000002");
    let mut follower = lake.follow("log", "orders");
    follower.await_line("damaged in orders:0 from offset 2 [damaged-log]");
    assert_eq!(lake.texts("orders"), texts(0..2));
    replace(&mut lake, "damage-000002", "record-000002");
    lake.await_texts("orders", 0..4);
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
}

fn replace_in_segment(data: &Path, text: &str, other: &str) {
    let folders =
        fs::read_dir(data).unwrap().filter_map(|it| fs::read_dir(it.unwrap().path()).ok());
    let files = folders.flatten().map(|file| file.unwrap().path());
    let mut segments = files.filter(|path| path.extension().is_some_and(|it| it == "log"));
    let found = segments.find_map(|path| {
        let bytes = fs::read(&path).unwrap();
        Some((path, bytes.windows(text.len()).position(|it| it == text.as_bytes())?))
    });
    let (path, position) = found.unwrap();
    let segment = File::options().write(true).open(path).unwrap();
    segment.write_all_at(other.as_bytes(), position as u64).unwrap();
}

#[test]
fn folder_of_a_backup_is_refused() {
    let lake = Lake::start(1);
    lake.thalweg(&format!("backup create {}", lake.path("lake").display()));
    let refused = lake.export("run orders --output json").failed(1, &["backup"]);
    assert_eq!(refused.refusal_codes(), [export::FOREIGN_PREFIX.name]);
    assert!(!lake.path("lake/orders").exists());
}

#[test]
fn failing_registry_leaves_no_row_undecoded() {
    let lake = Lake::start(1);
    lake.produce("orders", 0..3);
    let add = ["schema", "add", "orders-value", "-", "--format", "avro"];
    lake.broker.run_with(&add, br#""string""#).good();
    let produce = ["produce", "orders", "--value-schema", "orders-value"];
    lake.broker.run_with(&produce, b"\"typed\"\n").good();

    let closed = ClosedPort::reserve();
    let unreachable = format!("orders --schema-registry http://{}", closed.address);
    let mut follower = lake.follow("log", &unreachable);
    follower.await_line("warning: orders waits");
    assert_eq!(follower.stop(), Some(0), "{}", follower.log());
    assert_eq!(lake.rows("orders").len(), 3);

    let runtime = runtime();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap();
    let refusal = r#"{"error_code": 40301, "message": "the right to read is missing"}"#;
    let forbidding =
        Router::new().fallback(move || async move { (StatusCode::FORBIDDEN, refusal) });
    runtime.spawn(axum::serve(listener, forbidding).into_future());
    let forbidden = format!("run orders --follow --schema-registry http://{address}");
    lake.export(&forbidden).failed(1, &["needs `describe`"]);

    lake.export("run orders").failed(1, &["was written with `--schema-registry http://"]);
    lake.export("erase orders --key a --yes").failed(1, &["name that registry again"]);
    let changed = lake.export("run orders --schema-registry cluster").good();
    assert_eq!(changed.stdout, "orders: added 1 row\n");
}

#[test]
fn first_rows_need_a_registry_that_knows_their_ids() {
    let lake = Lake::start(1);
    let produce = ["produce", "orders", "--format", "bytes"];
    lake.broker.run_with(&produce, b"\0\0\0\0\x07elsewhere\n").good();
    lake.export("run orders").failed(1, &["has no schema 7", "--schema-registry URL"]);
    assert_eq!(lake.rows("orders"), []);
    let accepted = lake.export("run orders --schema-registry cluster");
    accepted.failed(0, &["a row is undecoded: the cluster's registry has no schema 7"]);
    assert_eq!(lake.rows("orders").len(), 1);
}

#[test]
fn negative_start_gets_no_advice_of_another_command() {
    let lake = Lake::start(1);
    for words in ["run orders --from=-5", "file orders --from=-5"] {
        let refused = lake.export(words).failed(2, &["expected: beginning"]);
        assert!(!refused.stderr.contains("--last"), "{refused:?}");
    }
}

#[test]
fn mistyped_topic_gets_a_suggestion() {
    let lake = Lake::start(1);
    for words in ["file ordres", "run ordres", "run orders ordres"] {
        lake.export(words).failed(1, &["hint: did you mean \"orders\"?"]);
    }
}
