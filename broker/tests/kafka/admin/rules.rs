//! Kafka's clients meet the cluster's rules for topics.

use thalweg_client::admin::AlterCluster;
use thalweg_harness::until_async;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};

use super::*;

async fn set_rule(fixture: &Fixture, name: &str, value: &str) {
    fixture.client().admin().alter_cluster(AlterCluster::new().set(name, value)).await.unwrap();
}

#[tokio::test]
async fn broken_rule_is_a_policy_violation() {
    let (fixture, mut client) = start_connected().await;
    set_rule(&fixture, "retention.ms.max.e*", "1d").await;
    set_rule(&fixture, "partitions.max.e*", "2").await;
    let refused = ErrorCode::POLICY_VIOLATION;

    let creation = create(&mut client, 7, topic("events", &[])).await;
    assert_eq!(creation.error_code, refused);
    assert!(creation.error_message.unwrap().contains("retention.ms.max.e*=1d"));
    let named = MetadataTopic { name: Some("events".to_owned()), ..Default::default() };
    let topics = Some(vec![named]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
    assert_eq!(client.call(4, &request).await.topics[0].error_code, refused);

    created(&mut client, "events", &[("retention.ms", "1000")]).await;
    for longer in [(SET, "retention.ms", Some("-1")), (DELETE, "retention.ms", None)] {
        assert_eq!(change(&mut client, 1, &[longer]).await, refused, "{longer:?}");
    }
    let more = CreatePartitionsTopic { name: "events".to_owned(), count: 3, assignments: None };
    let request =
        CreatePartitionsRequest { topics: vec![more], timeout_ms: 30_000, validate_only: true };
    assert_eq!(client.call(3, &request).await.results[0].error_code, refused);
}

#[tokio::test]
async fn producer_of_a_stopped_topic_learns_the_remedy() {
    let (fixture, mut client) = start_connected().await;
    created(&mut client, "events", &[]).await;
    assert_eq!(client.produce(9, "events", batch(&["a"])).await.error_code, ErrorCode::NONE);
    set_rule(&fixture, "space_limit.events", "10").await;
    let admin = fixture.client().admin();
    until_async("it is stopped", async || admin.topic_limits("events").await.unwrap().stop).await;

    let refused = client.produce(9, "events", batch(&["b"])).await;
    assert_eq!(refused.error_code, ErrorCode::KAFKA_STORAGE_ERROR);
    let message = refused.error_message.unwrap();
    assert!(message.contains("space_limit.events=10B") && message.contains("raise the limit"));
}
