//! Protected topics: the commands complete their settings, and no command or route deletes their
//! records.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran};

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
    ] {
        run(&broker, line).failed(1, &["is protected", "deletion.protection=false"]);
    }
    let http = Http::of(&broker);
    let compact = json!({ "configs": { "cleanup.policy": "compact" } });
    for response in [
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
