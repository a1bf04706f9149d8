//! A protected topic refuses each of Kafka's ways to delete records.

use super::*;
use crate::kafka::data::fetched_values;

const RETENTION: [(&str, &str); 3] =
    [("cleanup.policy", "delete"), ("retention.bytes", "-1"), ("retention.ms", "-1")];

async fn delete_topic(client: &mut KafkaClient) -> (ErrorCode, Option<String>) {
    let topic_names = vec!["events".to_owned()];
    let request = DeleteTopicsRequest { topic_names, timeout_ms: 30_000, ..Default::default() };
    let deleted = client.call(5, &request).await.responses.remove(0);
    (deleted.error_code, deleted.error_message)
}

async fn delete_records(client: &mut KafkaClient) -> ErrorCode {
    let partitions = vec![DeleteRecordsPartition { offset: Offset::NONE, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: "events".to_owned(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 30_000 };
    client.call(2, &request).await.topics.remove(0).partitions.remove(0).error_code
}

async fn replace_settings(client: &mut KafkaClient, settings: &[(&str, &str)]) -> ErrorCode {
    let config = |(name, value): &(&str, &str)| AlterableConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    };
    let resource = AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: "events".to_owned(),
        configs: settings.iter().map(config).collect(),
    };
    let request = AlterConfigsRequest { resources: vec![resource], validate_only: false };
    client.call(2, &request).await.responses.remove(0).error_code
}

#[tokio::test]
async fn protected_topic_answers_with_policy_violation() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "events", &RETENTION).await;
    client.produce(7, "events", batch(&["a"])).await;
    let protect = |value| [(SET, "deletion.protection", Some(value))];
    assert_eq!(change(&mut client, 1, &protect("true")).await, ErrorCode::NONE);
    // A tool that does not know the setting leaves the protection in force.
    assert_eq!(replace_settings(&mut client, &RETENTION).await, ErrorCode::NONE);

    let refused = ErrorCode::POLICY_VIOLATION;
    let (code, message) = delete_topic(&mut client).await;
    assert_eq!(code, refused);
    assert!(message.unwrap().contains("deletion.protection=false"));
    assert_eq!(delete_records(&mut client).await, refused);
    assert_eq!(replace_settings(&mut client, &[]).await, refused);
    for keeping_less in [
        (SET, "retention.ms", Some("1000")),
        (DELETE, "retention.ms", None),
        (DELETE, "deletion.protection", None),
        (APPEND, "cleanup.policy", Some("compact")),
    ] {
        assert_eq!(change(&mut client, 1, &[keeping_less]).await, refused, "{keeping_less:?}");
    }
    assert_eq!(fetched_values(&client.fetch(11, "events", 0).await), ["a"]);

    assert_eq!(change(&mut client, 1, &protect("false")).await, ErrorCode::NONE);
    assert_eq!(delete_records(&mut client).await, ErrorCode::NONE);
    assert_eq!(delete_topic(&mut client).await.0, ErrorCode::NONE);
}
