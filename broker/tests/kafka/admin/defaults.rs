//! The cluster's defaults for topics, as `kafka-configs --entity-default` changes and shows them.

use thalweg_config::TopicOverrides;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};

use super::*;

const OF_CLUSTER: i8 = 3;

async fn alter(
    client: &mut KafkaClient,
    broker: &str,
    (config_operation, name, value): (i8, &str, &str),
) -> ErrorCode {
    let name = name.to_owned();
    let value = Some(value.to_owned());
    let resource = IncrementalAlterConfigsResource {
        resource_type: BROKER,
        resource_name: broker.to_owned(),
        configs: vec![ConfigChange { name, config_operation, value }],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    client.call(1, &request).await.responses[0].error_code
}

/// Replaces all settings that the brokers have in common.
async fn replace(client: &mut KafkaClient, name: &str, value: &str) -> ErrorCode {
    let configs = vec![AlterableConfig { name: name.to_owned(), value: Some(value.to_owned()) }];
    let resource = AlterConfigsResource { resource_type: BROKER, configs, ..Default::default() };
    let request = AlterConfigsRequest { resources: vec![resource], validate_only: false };
    client.call(2, &request).await.responses[0].error_code
}

/// The values of a setting with their sources, beginning with the value that applies.
async fn values(client: &mut KafkaClient, (kind, owner): (i8, &str), name: &str) -> String {
    let described = describe(client, kind, owner, None).await;
    let config = config(&described, name);
    let first = &config.synonyms[0];
    assert_eq!((&config.value, config.config_source), (&first.value, first.source));
    let shown =
        config.synonyms.iter().map(|it| format!("{}:{}", it.source, it.value.as_ref().unwrap()));
    shown.collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn default_of_the_cluster_overrides_that_of_the_broker() {
    let defaults = TopicOverrides::from_entries([("retention.ms", "5000")]).unwrap();
    let fixture = Fixture::start_with(|config| config.topic_defaults = defaults);
    let client = &mut KafkaClient::connect(&fixture).await;
    created(client, "events", &[]).await;
    for (operation, expected) in
        [(SET, "3:9000 4:5000 5:604800000"), (DELETE, "4:5000 5:604800000")]
    {
        assert_eq!(
            alter(client, "", (operation, "log.retention.ms", "9000")).await,
            ErrorCode::NONE
        );
        assert_eq!(values(client, (TOPIC, "events"), "retention.ms").await, expected);
        for broker in ["", "1"] {
            assert_eq!(values(client, (BROKER, broker), "log.retention.ms").await, expected);
        }
    }
    assert_eq!(alter(client, "", (SET, "min.insync.replicas", "2")).await, ErrorCode::NONE);
    assert_eq!(values(client, (TOPIC, "events"), "min.insync.replicas").await, "3:2 5:1");
    let configs = created(client, "later", &[]).await.configs.unwrap();
    let minimum = configs.iter().find(|it| it.name == "min.insync.replicas").unwrap();
    assert_eq!(minimum.config_source, OF_CLUSTER);
}

#[tokio::test]
async fn lists_are_edited_and_the_older_request_replaces_all() {
    let (_fixture, mut client) = start_connected().await;
    let client = &mut client;
    let policy = "log.cleanup.policy";
    assert_eq!(alter(client, "", (APPEND, policy, "compact")).await, ErrorCode::NONE);
    assert_eq!(values(client, (BROKER, ""), policy).await, "3:delete,compact 5:delete");
    assert_eq!(alter(client, "", (SUBTRACT, policy, "delete")).await, ErrorCode::NONE);
    assert_eq!(values(client, (BROKER, ""), policy).await, "3:compact 5:delete");
    assert_eq!(replace(client, "message.max.bytes", "2000").await, ErrorCode::INVALID_CONFIG);
    assert_eq!(alter(client, "", (APPEND, policy, "delete")).await, ErrorCode::NONE);
    assert_eq!(replace(client, "message.max.bytes", "2000").await, ErrorCode::NONE);
    assert_eq!(values(client, (BROKER, ""), policy).await, "5:delete");
    assert_eq!(values(client, (BROKER, ""), "message.max.bytes").await, "3:2000 5:1048588");
}

/// `kafka-configs` 3.x sends all dynamic entries back when it changes one of them.
#[tokio::test]
async fn only_changeable_entries_have_a_dynamic_source() {
    let (_fixture, mut client) = start_connected().await;
    assert_eq!(replace(&mut client, "durability", "replicated").await, ErrorCode::NONE);
    let configs = describe(&mut client, BROKER, "", None).await.configs;
    let dynamic = configs.iter().filter(|config| config.config_source == OF_CLUSTER);
    assert_eq!(dynamic.map(|config| &config.name).collect::<Vec<_>>(), ["durability"]);
}

#[tokio::test]
async fn wrong_changes_of_defaults_are_refused() {
    let (_fixture, mut client) = start_connected().await;
    for (broker, change, expected) in [
        ("1", (SET, "log.retention.ms", "1"), ErrorCode::INVALID_REQUEST),
        ("", (SET, "log.retention.hours", "1"), ErrorCode::INVALID_REQUEST),
        ("", (SET, "topic_defaults.retention.ms", "1"), ErrorCode::INVALID_REQUEST),
        ("", (SET, "log.retention.ms", "-2"), ErrorCode::INVALID_CONFIG),
        ("", (APPEND, "log.retention.ms", "1"), ErrorCode::INVALID_CONFIG),
    ] {
        assert_eq!(alter(&mut client, broker, change).await, expected, "{change:?}");
    }
    assert_eq!(values(&mut client, (BROKER, ""), "log.retention.ms").await, "5:604800000");
}

#[tokio::test]
async fn cluster_decides_whether_clients_create_topics() {
    let (_fixture, mut client) = start_connected().await;
    let client = &mut client;
    let name = "auto.create.topics.enable";
    for (operation, shown, expected) in [
        (SET, "3:false 5:true", ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        (DELETE, "5:true", ErrorCode::NONE),
    ] {
        assert_eq!(alter(client, "", (operation, name, "false")).await, ErrorCode::NONE);
        assert_eq!(values(client, (BROKER, "1"), name).await, shown);
        let topic = MetadataTopic { name: Some("new".to_owned()), ..Default::default() };
        let topics = Some(vec![topic]);
        let allow_auto_topic_creation = true;
        let request = MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() };
        assert_eq!(client.call(4, &request).await.topics[0].error_code, expected);
    }
}

#[tokio::test]
async fn replacement_must_name_a_default_that_keeps_more() {
    let (_fixture, mut client) = start_connected().await;
    let client = &mut client;
    let name = "log.retention.ms";
    assert_eq!(replace(client, name, "-1").await, ErrorCode::NONE);
    assert_eq!(replace(client, "message.max.bytes", "9000").await, ErrorCode::INVALID_CONFIG);
    assert_eq!(values(client, (BROKER, ""), name).await, "3:-1 5:604800000");
    assert_eq!(replace(client, name, "9000").await, ErrorCode::NONE);
    assert_eq!(replace(client, "message.max.bytes", "9000").await, ErrorCode::NONE);
    assert_eq!(values(client, (BROKER, ""), name).await, "5:604800000");
}
