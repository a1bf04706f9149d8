//! Topics that demand their schema, as the command line, HTTP and the console show them.

use serde_json::json;
use thalweg_harness::{Broker, run, thalweg};

use super::{Site, order};
use crate::cli::access::Secured;
use crate::cli::command_line::json_output::check_fields;

const VALIDATE: &str = "-c confluent.value.schema.validation=true";
const NO_ID: &str = "has no schema id";
const ENCODE: &str = "produce orders --value-schema orders-value";

fn validating() -> Site {
    let site = Site::with_orders();
    site.run(&format!("topic alter orders {VALIDATE}")).good();
    site
}

/// Lines for `--format json`. Only the line with this number lacks the schema 1.
fn lines(count: usize, invalid: usize) -> String {
    let line = |number| {
        let value = if number == invalid { "plain" } else { "\0\0\0\0\u{1}\u{2}" };
        json!({ "value": value }).to_string()
    };
    (1..=count).map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn description_and_console_name_the_clients() {
    let site = Site::with_orders();
    let http = site.http();
    assert_eq!(site.json("topic describe orders").get("validation"), None);
    assert!(!http.get("/topics/orders").good().text().contains("topic-validation"));

    site.run(&format!("topic alter orders {VALIDATE} -c schema.validation.action=count")).good();
    assert!(site.run("topic describe orders").good().stdout.contains("no invalid record"));
    site.run_with("produce orders", "secret\nsecret").good();
    site.run("topic alter orders -c schema.validation.action=reject").good();
    site.run_with("produce orders", "secret").failed(1, &[NO_ID]);

    let described = site.json("topic describe orders");
    check_fields("topic describe", &described);
    let validation = &described["validation"];
    assert_eq!(validation["value_subjects"], "orders-value");
    let clients = validation["clients"].as_array().unwrap().iter();
    let mut rows: Vec<_> =
        clients.map(|it| json!([it["client_id"], it["refused"], it["records"]])).collect();
    rows.sort_by_key(ToString::to_string);
    assert_eq!(rows, [json!(["thalweg-cli", false, 2]), json!(["thalweg-cli", true, 1])]);
    assert_eq!(&http.get("/v1/topics/orders").good().json()["validation"], validation);

    assert!(http.get("/topics/orders").good().text().contains("other records are refused"));
    let page = http.get("/topics/orders?tab=settings").good().text();
    for text in [site.run("topic describe orders").good().stdout, page] {
        for expected in ["subject orders-value", "thalweg-cli", "stored", NO_ID] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(!text.contains("secret"), "{text}");
    }
}

#[test]
fn refusal_names_the_invalid_line() {
    let site = validating();
    let produce = "produce orders --format json";
    site.run_with(&format!("{produce} --linger 1m"), &lines(5, 4))
        .failed(1, &["error: line 4: ", NO_ID, "`--value-schema`"]);
    assert_eq!(site.broker.records("orders"), 0);

    let reply = site
        .http()
        .post("/v1/topics/orders/records?format=json", "application/x-ndjson", lines(5, 4))
        .failed(400, &["line 4: ", NO_ID, "`value_schema`"]);
    assert_eq!(reply.json()["failed"][0]["invalid_line"], 4);
}

#[test]
fn refused_line_gets_one_hint() {
    let site = validating();
    let refused = site.run_with("produce orders", "plain").failed(1, &[NO_ID]).stderr;
    assert_eq!(refused.matches("hint:").count(), 1, "{refused}");
    assert!(!refused.contains("consumers may fail"), "{refused}");

    site.run("topic alter orders -c schema.validation.action=count").good();
    let stderr = site.run_with("produce orders", "plain").good().stderr;
    assert!(stderr.contains("`--value-schema orders-value`"), "{stderr}");
}

/// The refusal arrives while later lines are still being sent, and fails those lines, too.
#[test]
fn refused_transaction_names_the_invalid_line() {
    let site = Site::start();
    site.run(&format!("topic create orders -p 3 {VALIDATE}")).good();
    site.add("orders-value", &order(&[])).good();
    site.write("lines", &lines(20_000, 150));
    site.run("produce orders --format json --file lines --batch-bytes 1KiB --transaction shop")
        .failed(1, &["error: lines: line 150: ", NO_ID, "nothing was committed"]);
    site.run_with(&format!("{ENCODE} --transaction shop"), "{\"id\":2}").good();
    assert_eq!(site.values("orders"), "{\"id\":2}\n");
}

#[test]
fn forgotten_schema_is_refused_without_validation() {
    let site = Site::with_orders();
    site.run("topic create plain orders-eu -p 1").good();
    site.add("orders-eu-key", r#""long""#).good();
    for (arguments, hint) in [
        ("orders", "`--value-schema orders-value`"),
        ("orders-eu --key 1", "`--key-schema orders-eu-key`"),
    ] {
        site.run_with(
            &format!("produce {arguments}"),
            "1
2",
        )
        .failed(1, &["nothing was sent", hint, "--yes"]);
    }
    let post = |query: &str| {
        site.http().post(&format!("/v1/topics/orders/records?{query}"), "application/json", "{}")
    };
    post("").failed(409, &["nothing was stored", "`value_schema=orders-value`"]);
    assert_eq!(site.broker.records("orders"), 0);
    post("yes=true").good();
    post("format=bytes").good();
    let printed = site.run("consume orders --format json").good().stdout;
    let copied = site.run_with("produce orders --format json", &printed).good().stderr;
    assert_eq!(copied.matches("has no schema").count(), 1, "{copied}");
    for command in [
        "produce plain",
        "produce orders-eu",
        ENCODE,
        "produce orders --yes",
        "produce orders --format bytes",
    ] {
        let stderr = site.run_with(command, "{\"id\":1}").good().stderr;
        assert!(!stderr.contains("warning"), "{command}: {stderr}");
    }
}

#[test]
fn form_suggests_the_subject_of_an_empty_topic() {
    let site = Site::with_orders();
    let publish = |fields: &[(&str, &str)]| site.http().form("/topics/orders/publish", fields);
    let fields = [("value", "{}"), ("without_schema", "on")];
    publish(&fields[..1]).failed(409, &["has the subject orders-value", "without_schema"]);
    assert_eq!(publish(&fields).status, 303);
    site.run(&format!("topic alter orders {VALIDATE}")).good();
    publish(&fields).failed(400, &[NO_ID]);
    assert_eq!(publish(&[("value", "{\"id\":1}"), ("value_schema", "orders-value")]).status, 303);
}

#[test]
fn writer_is_checked_and_named_without_rights_on_schemas() {
    let secured = Secured::start();
    secured.write("order.avsc", order(&[]));
    secured.write("valid", lines(1, 0));
    secured.write("invalid", lines(1, 1));
    secured.run(&format!("topic create orders -p 1 {VALIDATE}")).good();
    secured.run("schema add orders-value order.avsc").good();
    secured.add("ada", "--write orders");
    secured.run_as("ada", "produce orders --format json --file valid").good();
    secured.run_as("ada", "produce orders --format json --file invalid").failed(1, &[NO_ID]);
    let described = secured.run("topic describe orders --output json").good().json();
    assert_eq!(described["validation"]["clients"][0]["user"], "ada");
}

#[test]
fn restored_topic_keeps_its_records_and_its_validation() {
    let mut site = Site::with_orders();
    site.run_with("produce orders --yes", "older").good();
    site.run(&format!("topic alter orders {VALIDATE}")).good();
    site.run("backup create backup --topic orders").good();
    let restore = ["backup", "restore", "backup", "--data-dir", "restored"];
    run(thalweg().current_dir(site.folder.path()).args(restore), b"").good();
    site.broker = Broker::start(&site.path("restored"));
    site.run_with("produce orders", "newer").failed(1, &[NO_ID]);
    site.run_with(ENCODE, "{\"id\":1}").good();
    assert_eq!(site.values("orders"), "older\n{\"id\":1}\n");
}
