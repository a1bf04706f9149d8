//! Topics that demand registered schemas, while their leader and that of `_schemas` stop.

use std::time::Duration;

use thalweg_client::admin::LeaderChoice;
use thalweg_client::{AlterTopic, Client, NewTopic, Record};
use thalweg_config::{Address, BrokerConfig};
use thalweg_harness::{Metrics, until, until_async};
use thalweg_protocol::ErrorCode;
use thalweg_test::internal::cluster::{
    Cluster, in_sync, number, partition_until, read_values, voters_until, within,
};

use crate::support::schemas::{COUNTING, VALIDATED, framed, register, send};

/// Starts three brokers with metrics, and creates `_schemas` and the validated topic `events`.
async fn start(registry_replicas: i16) -> (Cluster, Client) {
    let mut cluster = Cluster::start(0);
    for broker in 1..=3 {
        let http_address = Some(Address::new("127.0.0.1", 0));
        cluster.start_with(broker, BrokerConfig { http_address, ..cluster.config(broker) });
    }
    until("all brokers are unfenced", || cluster.image(1).live_brokers().count() == 3).await;
    let client = cluster.client();
    voters_until(&client, 3).await;
    let registry = NewTopic::new("_schemas").config("cleanup.policy", "compact");
    let registry = registry.config("schema.registry", "true").replication_factor(registry_replicas);
    let events = NewTopic::new("events").config(VALIDATED.0, VALIDATED.1).replication_factor(3);
    for topic in [registry, events] {
        within(client.admin().create_topic(topic.partitions(1))).await.unwrap();
    }
    (cluster, client)
}

/// Lets the leader of `_schemas` lead `events`, too. Returns that broker.
async fn join_leaders(client: &Client) -> u16 {
    until_async("one broker leads both topics", async || {
        let registry = partition_until(client, "_schemas", "healthy", |it| {
            it.leader.get() > 0 && it.isr.len() == it.replicas.len()
        });
        let leader = registry.await.leader;
        if in_sync(client, 3).await.leader == leader {
            return Ok(number(leader));
        }
        Err(client.admin().elect_leader("events", 0, LeaderChoice::Broker(leader)).await)
    })
    .await
}

#[tokio::test]
#[ignore = "slow: restarts brokers"]
async fn new_leaders_accept_new_schemas_and_nothing_else() {
    let (mut cluster, client) = start(3).await;
    let producer = client.producer().build().await.unwrap();
    let mut stored = Vec::new();
    for round in 0..2 {
        let leader = join_leaders(&client).await;
        stored.push(framed(register(&client, "events", &format!("a{round}")).await, "before"));
        if round == 0 {
            cluster.abandon_broker(leader);
        } else {
            cluster.stop_broker(leader);
        }
        send(&producer, "events", stored.last().unwrap()).await.unwrap();
        let error = send(&producer, "events", &framed(99, "wrong")).await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::InvalidRecord), "{error}");
        stored.push(framed(register(&client, "events", &format!("b{round}")).await, "after"));
        send(&producer, "events", stored.last().unwrap()).await.unwrap();
        cluster.start_broker(leader);
    }
    assert_eq!(read_values(&client, "events", stored.len()).await, stored);
}

#[tokio::test]
#[ignore = "slow: waits for a refresh of the listings"]
async fn new_leader_knows_its_schemas_without_the_registry() {
    let (mut cluster, client) = start(1).await;
    let known = framed(register(&client, "events", "a").await, "known");
    let leader = join_leaders(&client).await;
    for broker in 1..=3 {
        until_async("each replica's broker knows the schema", async || {
            let metrics = Metrics::parse(&cluster.get(broker, "/metrics").await.1);
            metrics.get("thalweg_validation_schema_ids") == Some(1.0)
        })
        .await;
    }
    cluster.stop_broker(leader);
    partition_until(&client, "_schemas", "no leader", |it| it.leader.get() < 0).await;
    let builder = client.producer().delivery_timeout(Duration::from_mins(5));
    let producer = builder.build().await.unwrap();
    send(&producer, "events", &known).await.unwrap();
    let error = send(&producer, "events", "text").await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidRecord), "{error}");

    // An unknown id waits, until the operator follows the advice.
    let unknown = framed(99, "unknown");
    let receipt = producer.send(Record::to("events").value(&unknown)).await.unwrap();
    until_async("the refusal names the cause and the remedy", async || {
        let entries = client.admin().invalid_records(None).await.unwrap();
        let advises = |message: &str| {
            message.contains("_schemas has no leader")
                && message.contains("schema.validation.action=count")
        };
        if entries.iter().any(|entry| advises(&entry.message)) { Ok(()) } else { Err(entries) }
    })
    .await;
    assert!(receipt.try_get().is_none());
    let counting = AlterTopic::new("events").set(COUNTING.0, COUNTING.1);
    within(client.admin().alter_topic(counting)).await.unwrap();
    within(receipt).await.unwrap();
    assert_eq!(read_values(&client, "events", 2).await, [known, unknown]);
}
