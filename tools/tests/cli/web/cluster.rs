//! The routes that show the cluster answer as the commands do, and every route has only the rights
//! of its caller.

use serde_json::{Value, json};
use thalweg_harness::http::Http;

use super::topics::printed;
use crate::cli::access::{ADMIN_PASSWORD, Secured};
use crate::cli::command_line::broker;
use crate::cli::transactions::OpenProduce;

#[test]
fn cluster_moves_and_transactions_are_shown() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    let get = |path: &str| http.get(path).good().json();
    printed(&broker, "topic create events --partitions 1");
    printed(&broker, "topic create quiet --partitions 1");

    let cluster = get("/v1/cluster");
    assert_eq!(cluster["cluster"], printed(&broker, "cluster status")["cluster"]);
    assert_eq!(cluster["brokers"][0]["health"], "online");
    assert_eq!(get("/v1/cluster/moves")["moves"], json!([]));

    let _open = OpenProduce::start(&broker, "import", "one");
    let open = get("/v1/transactions?topic=events");
    assert_eq!(
        (&open[0]["transactional_id"], &open[0]["state"]),
        (&json!("import"), &json!("open"))
    );
    assert_eq!(get("/v1/transactions?topic=quiet"), json!([]));
    http.get("/v1/transactions?topic=evnets").failed(404, &["evnets"]);
    broker.run(&["transaction", "abort", "import", "--yes"]).good();
    assert_eq!(get("/v1/transactions?all")[0]["transactional_id"], "import");
}

#[test]
fn caller_sees_and_changes_only_what_its_rights_allow() {
    let secured = Secured::start();
    secured.run("topic create orders secrets --partitions 1").good();
    secured.run("group reset hidden --topic secrets --to-earliest --execute").good();
    secured.add("ada", "--read orders");
    let password = std::fs::read_to_string(secured.path("ada.password")).unwrap();
    let anyone = secured.https();
    let ada = anyone.basic("ada", password.trim());
    let admin = anyone.basic("admin", ADMIN_PASSWORD);
    let names = |path: &str, field: &str| -> Value {
        ada.get(path).good().json().as_array().unwrap().iter().map(|it| it[field].clone()).collect()
    };

    anyone.get("/v1/topics").failed(401, &[]);
    ada.send("POST", "/v1/groups/ada/reset?topic=orders&to_latest&execute", b"").good();
    assert_eq!(names("/v1/topics", "topic"), json!(["orders"]));
    assert_eq!(names("/v1/groups", "group"), json!(["ada"]));
    for (method, path, body) in [
        ("GET", "/v1/topics/secrets", ""),
        ("POST", "/v1/topics", r#"{"topic":"mine"}"#),
        ("PATCH", "/v1/topics/orders", r#"{"partitions":2}"#),
        ("DELETE", "/v1/topics/orders", ""),
        ("DELETE", "/v1/topics/orders/records?before=end", ""),
        ("GET", "/v1/groups/hidden", ""),
        ("POST", "/v1/groups/hidden/reset?to_latest", ""),
        ("DELETE", "/v1/groups/hidden", ""),
        ("GET", "/v1/users", ""),
    ] {
        ada.send(method, path, body.as_bytes()).failed(403, &["not_authorized"]);
    }
    let users = admin.get("/v1/users").good().json();
    assert_eq!(users, secured.run("user list --output json").good().json());
    assert_eq!(users[0]["user"], "ada");
}
