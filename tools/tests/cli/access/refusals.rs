//! The log, the check and the list of clients name a refused client, its topic and the reason.

use thalweg_harness::raw::Connection;
use thalweg_harness::{run, until_async, until_blocking};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};

use super::Secured;
use crate::load::kafka::write_of;

/// A broker with the topic `shop.orders`, and a connection of the user `shop` with these roles.
async fn start(roles: &str) -> (Secured, Connection) {
    let secured = Secured::start_set("optional", "enforce");
    secured.run("topic create shop.orders --partitions 1").good();
    secured.add("shop", roles);
    let connection = secured.kafka_as("shop").await;
    (secured, connection)
}

async fn write(connection: &mut Connection, value: &str) -> ErrorCode {
    let response = connection.kafka(9, &write_of("shop.orders", -1, value)).await;
    response.responses[0].partition_responses[0].error_code
}

/// Asks for a topic as a producer does, which creates it.
async fn look_up(connection: &mut Connection, topic: &str) -> ErrorCode {
    let topic = MetadataTopic { name: Some(topic.to_owned()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
    connection.kafka(9, &request).await.topics[0].error_code
}

/// Demands one line with the user and all these facts in the log, and an entry with them in the
/// check and in the list. Returns the codes of the check.
fn assert_traced(secured: &Secured, list_options: &str, facts: [&str; 2]) -> Vec<String> {
    let has_facts = |text: &str| facts.iter().all(|fact| text.contains(fact));
    let is_trace = |text: &str| text.contains("of user \"shop\"") && has_facts(text);
    let listed = secured.run(&format!("client list shop {list_options}")).good().stdout;
    assert!(listed.lines().any(|line| line.contains("refused") && has_facts(line)), "{listed}");
    let mut mentions = listed.lines().filter(|line| line.contains("refused"));
    assert!(mentions.all(|line| line.contains(" was refused")), "twice in {listed}");
    let console = secured.https().logged_in("admin", super::ADMIN_PASSWORD);
    let page = console.get("/clients?q=shop").good().text();
    assert!(page.contains(">refused") && !page.contains("tag\">refused"), "{page}");
    assert!(!page.contains('`'), "{page}");
    let lines = until_blocking("the log has the refusal", || {
        Some(secured.broker.log().lines().filter(|line| is_trace(line)).count())
            .filter(|it| *it > 0)
    });
    assert_eq!(lines, 1, "{}", secured.broker.log());
    let check = secured.run("cluster check --output json").json();
    let entries = ["problems", "warnings"].map(|list| check[list].as_array().unwrap().clone());
    let traces = entries.iter().flatten().filter(|it| is_trace(it["message"].as_str().unwrap()));
    traces.map(|entry| entry["code"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn denied_rights_are_traced() {
    let (secured, mut shop) = start("--read shop.*").await;
    let heartbeat = HeartbeatRequest { group_id: "billing".to_owned(), ..Default::default() };
    for attempt in 0..4 {
        let check = secured.run("cluster check").good().stdout;
        assert_eq!(check.contains("keeps refusing"), attempt == 3, "{check}");
        assert_eq!(write(&mut shop, "paid").await, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        assert_eq!(look_up(&mut shop, "absent").await, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        assert_eq!(
            shop.kafka(4, &heartbeat).await.error_code,
            ErrorCode::GROUP_AUTHORIZATION_FAILED
        );
    }
    for (options, facts) in [
        ("--topic shop.orders", ["shop.orders", "lacks the right write"]),
        ("--topic absent", ["absent", "lacks the right describe"]),
        ("", ["billing", "lacks the right read"]),
    ] {
        assert_eq!(assert_traced(&secured, options, facts), ["requests-refused"]);
    }

    secured.add("watcher", "--read shop.*");
    secured.run("acl add watcher describe --cluster").good();
    for line in ["cluster check", "client list"] {
        let shown = secured.run_as("watcher", line).good().stdout;
        assert!(shown.contains("refus") && !shown.contains("absent"), "{shown}");
    }
}

#[test]
fn checks_of_a_write_only_producer_are_no_refusals() {
    let secured = Secured::start_set("optional", "enforce");
    secured.run("topic create shop.stock --partitions 2 -c cleanup.policy=compact").good();
    secured.run("topic create shop.orders --partitions 2").good();
    secured.add("shop", "--write shop.*");
    for _ in 0..4 {
        secured.run_as("shop", "produce shop.stock --key a").good();
        let login = "--user shop --password-file shop.password";
        let mut produce = secured.command(&format!("produce shop.orders --format json {login}"));
        run(&mut produce, br#"{"key":"a","value":null}"#).good();
    }
    let check = || secured.run("cluster check").good().stdout;
    assert!(!check().contains("keeps refusing"), "{}", check());

    for _ in 0..3 {
        secured.run_as("shop", "consume shop.stock").failed(1, &["read"]);
    }
    assert!(check().contains("keeps refusing"), "{}", check());
}

#[tokio::test]
async fn refused_automatic_creation_is_traced() {
    let (secured, mut shop) = start("--manage shop.* --write shop.*").await;
    let rule = "retention.ms.max.shop.*=3d";
    secured.run(&format!("cluster set {rule}")).good();
    for _ in 0..3 {
        assert_eq!(look_up(&mut shop, "shop.clicks").await, ErrorCode::POLICY_VIOLATION);
    }
    let codes = assert_traced(&secured, "--topic shop.clicks", ["shop.clicks", rule]);
    assert_eq!(codes, ["requests-refused"]);

    secured.run("cluster set auto_create_topics=false").good();
    assert_eq!(look_up(&mut shop, "shop.views").await, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    let listed = secured.run("client list --topic shop.views").good().stdout;
    assert!(listed.contains("auto_create_topics is off"), "{listed}");
}

#[tokio::test]
#[ignore = "slow: waits for a stop"]
async fn producer_that_begins_during_a_stop_is_traced() {
    let (secured, mut shop) = start("--write shop.*").await;
    secured.run("cluster set space_limit.shop.*=1MiB").good();
    for _ in 0..3 {
        let mut produce = secured.command("produce shop.orders --timeout 2s");
        run(&mut produce, "x".repeat(900_000).as_bytes());
    }
    until_async("the topic is stopped", async || {
        secured.run("cluster check").stdout.contains("takes no records")
    })
    .await;
    until_async("the producer is refused", async || {
        write(&mut shop, "paid").await == ErrorCode::KAFKA_STORAGE_ERROR
    })
    .await;
    let codes = assert_traced(&secured, "--topic shop.orders", ["shop.orders", "space_limit"]);
    assert_eq!(codes, ["topic-stopped"]);
}
