//! Deleted records, and stores and registries that fail. `awkward` has the damaged logs.

use std::fs;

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
    fs::remove_dir_all(lake.path("lake")).unwrap();
    lake.export("run orders --from 10").failed(1, &["from offset 10 to 11"]);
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
    let add = ["schema", "add", "orders-value", "-", "--format", "avro"];
    lake.broker.run_with(&add, br#""string""#).good();
    lake.produce("orders", 0..3);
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
    lake.export(&forbidden).failed(1, &["right"]);

    assert_eq!(lake.export("run orders").good().stdout, "orders: added 1 row\n");
}
