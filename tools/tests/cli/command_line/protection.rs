//! Protected topics: the commands complete their settings, and no command or route deletes their
//! records.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran, until_blocking};

use super::broker;

const FILE: &str = r#"
[[topic]]
name = "applied"
config.deletion.protection = true
config.retention.ms = "30d"

[[topic]]
name = "new"
config.deletion.protection = true
"#;

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').collect::<Vec<_>>())
}

/// The settings that the topic itself sets, as text.
fn own_settings(broker: &Broker, topic: &str) -> String {
    let described = run(broker, &format!("topic describe {topic} --output json")).good().json();
    let own = described["configs"].as_array().unwrap().iter().filter(|it| it["source"] == "topic");
    let own: Vec<_> = own.map(|it| format!("{}={}", it["key"], it["value"])).collect();
    own.join(" ").replace('"', "")
}

#[test]
fn commands_add_the_retention_that_is_in_force() {
    let (folder, broker) = broker();
    run(&broker, "cluster set topic_defaults.retention.ms=30d").good();
    run(&broker, "topic create altered applied").good();
    let created = run(&broker, "topic create created --config deletion.protection=true").good();
    assert!(created.stderr.contains("also gets cleanup.policy=delete, "), "{created:?}");
    run(&broker, "topic alter altered --config deletion.protection=true").good();
    let file = folder.path().join("topics.toml");
    std::fs::write(&file, FILE).unwrap();
    let apply = || broker.run(&["topic", "apply", file.to_str().unwrap(), "--yes"]).good();
    apply();
    assert!(apply().stdout.contains("nothing to change"));

    run(&broker, "cluster set topic_defaults.retention.ms=1h").good();
    let expected =
        "cleanup.policy=delete deletion.protection=true retention.bytes=-1 retention.ms=2592000000";
    for topic in ["created", "altered", "applied", "new"] {
        assert_eq!(own_settings(&broker, topic), expected, "{topic}");
    }
}

#[test]
fn no_command_or_route_empties_a_protected_topic() {
    let (_folder, broker) = broker();
    run(&broker, "topic create shop.carts").good();
    run(&broker, "topic create shop.orders --config deletion.protection=true").good();
    broker.run_with(&["produce", "shop.orders"], b"one\n").good();
    for line in [
        "topic delete shop.* --yes",
        "topic delete-records shop.orders --before 1",
        "topic alter shop.orders --config retention.ms=1h",
        "topic alter shop.orders --reset deletion.protection",
    ] {
        run(&broker, line).failed(1, &["is protected", "deletion.protection=false"]);
    }
    let http = Http::of(&broker);
    let compact = json!({ "configs": { "cleanup.policy": "compact" } });
    let reset = json!({ "resets": ["deletion.protection"] });
    for response in [
        http.json("PATCH", "/v1/topics/shop.orders", &reset),
        http.delete("/v1/topics/shop.orders"),
        http.delete("/v1/topics/shop.orders/records?before=end"),
        http.json("PATCH", "/v1/topics/shop.orders", &compact),
    ] {
        response.failed(409, &["topic_protected", "PATCH /v1/topics/shop.orders"]);
    }
    run(&broker, "topic describe shop.carts").good();
    assert_eq!(run(&broker, "consume shop.orders").good().stdout, "one\n");

    run(&broker, "topic alter shop.orders --config deletion.protection=false").good();
    run(&broker, "topic delete shop.* --yes").good();
}

#[test]
fn file_without_the_setting_keeps_the_protection() {
    let (folder, broker) = broker();
    run(&broker, "topic create orders --config deletion.protection=true").good();
    let file = folder.path().join("topics.toml");
    std::fs::write(&file, "[[topic]]\nname = \"orders\"\nconfig.segment.ms = \"1h\"\n").unwrap();
    broker.run(&["topic", "apply", file.to_str().unwrap(), "--yes"]).good();
    run(&broker, "cluster set topic_defaults.deletion.protection=false").failed(1, &[]);
    run(&broker, "topic delete orders --yes").failed(1, &["is protected"]);
}

#[test]
fn protected_topic_keeps_its_schemas() {
    let (_folder, broker) = broker();
    run(&broker, "topic create orders --config deletion.protection=true").good();
    let http = Http::of(&broker);
    let schema = json!({ "schema": "\"string\"" });
    for subject in ["orders-value", "carts-value", "shared"] {
        http.json("POST", &format!("/registry/subjects/{subject}/versions"), &schema).good();
    }
    http.json("PUT", "/registry/config/orders-key", &json!({ "alias": "shared" })).good();
    let refusal = ["topic orders is protected", "deletion.protection=false"];
    for name in ["orders-value", "orders-value@1", "shared"] {
        run(&broker, &format!("schema delete {name} --permanent --yes")).failed(1, &refusal);
    }
    run(&broker, "schema delete carts-value --permanent --yes").good();
    // The refused commands have hidden nothing, or this deletion would find no subject.
    run(&broker, "schema delete orders-value --yes").good();
    run(&broker, "schema delete orders-value --permanent --yes").failed(1, &refusal);

    run(&broker, "topic alter orders --config deletion.protection=false").good();
    run(&broker, "schema delete orders-value --permanent --yes").good();
}

#[test]
fn undoing_a_compaction_predicts_no_loss() {
    let (_folder, broker) = broker();
    run(&broker, "topic create orders --config cleanup.policy=compact").good();
    broker.run_with(&["produce", "orders", "--key", "a"], b"one\ntwo\nthree\n").good();
    run(&broker, "topic compact orders").good();
    let is_compacted = || run(&broker, "consume orders").good().stdout == "three\n";
    until_blocking("the topic is compacted", is_compacted);
    let undone = run(&broker, "topic alter orders --config cleanup.policy=delete --dry-run").good();
    let said = undone.stdout + &undone.stderr;
    assert!(said.contains("none is that old yet"), "{said}");
}
