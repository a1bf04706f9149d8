//! Topics, settings and log directories, as admin clients and tools use them.

mod defaults;
mod log_dirs;
mod protection;
mod rules;
mod settings;

use thalweg_protocol::kafka::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterableConfig,
};
use thalweg_protocol::kafka::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsTopic, NewPartition,
};
use thalweg_protocol::kafka::create_topics::{
    CreatableConfig, CreatableTopic, CreateTopicsRequest, CreatedTopic, ReplicaAssignment,
};
use thalweg_protocol::kafka::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use thalweg_protocol::kafka::delete_topics::{DeletableTopic, DeleteTopicsRequest};
use thalweg_protocol::kafka::describe_acls::DescribeAclsRequest;
use thalweg_protocol::kafka::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribedConfig, DescribedResource,
};
use thalweg_protocol::kafka::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsTopic};
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use thalweg_protocol::kafka::produce::ProduceRequest;
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_protocol::kafka::sasl_handshake::SaslHandshakeRequest;
use thalweg_protocol::kafka::{ErrorCode, request_frame};
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TopicId};
use thalweg_test::internal::one_broker::Fixture;

use crate::kafka::client::{KafkaClient, start_connected};
use crate::kafka::data::{batch, produce};

/// The types of resources.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

/// The sources of settings.
const OF_TOPIC: i8 = 1;
const OF_BROKER: i8 = 4;
const DEFAULT: i8 = 5;

/// The operations of an incremental change.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// A topic with the broker's defaults and these settings.
fn topic(name: &str, configs: &[(&str, &str)]) -> CreatableTopic {
    let config = |(name, value): &(&str, &str)| CreatableConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    };
    CreatableTopic {
        name: name.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        configs: configs.iter().map(config).collect(),
        ..Default::default()
    }
}

async fn create(client: &mut KafkaClient, version: i16, topic: CreatableTopic) -> CreatedTopic {
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    client.call(version, &request).await.topics.remove(0)
}

/// Creates a topic, which must succeed.
async fn created(client: &mut KafkaClient, name: &str, configs: &[(&str, &str)]) -> CreatedTopic {
    let created = create(client, 7, topic(name, configs)).await;
    assert_eq!((created.error_code, &created.error_message), (ErrorCode::NONE, &None));
    created
}

async fn describe(
    client: &mut KafkaClient,
    resource_type: i8,
    name: &str,
    keys: Option<&[&str]>,
) -> DescribedResource {
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.to_owned(),
        configuration_keys: keys.map(|keys| keys.iter().map(|&key| key.to_owned()).collect()),
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        include_documentation: true,
    };
    client.call(4, &request).await.results.remove(0)
}

fn config<'a>(resource: &'a DescribedResource, name: &str) -> &'a DescribedConfig {
    resource.configs.iter().find(|config| config.name == name).expect(name)
}

/// The settings that a topic has itself, as text.
async fn changed(client: &mut KafkaClient, name: &str) -> String {
    let described = describe(client, TOPIC, name, None).await;
    let own = described.configs.iter().filter(|config| config.config_source == OF_TOPIC);
    let own = own.map(|config| format!("{}={}", config.name, config.value.as_ref().unwrap()));
    own.collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn admin_creates_topics_with_the_defaults_of_the_broker() {
    let fixture = Fixture::start_with(|config| config.default_partitions = 3);
    let mut client = KafkaClient::connect(&fixture).await;
    for version in 2..=7 {
        let name = format!("topic-{version}");
        let created = create(&mut client, version, topic(&name, &[("retention.ms", "-1")])).await;
        assert_eq!((created.error_code, &created.name), (ErrorCode::NONE, &name));
        let expected = if version < 5 { (-1, -1) } else { (3, 1) };
        assert_eq!((created.num_partitions, created.replication_factor), expected);
        assert_eq!(created.topic_id != TopicId::NONE, version == 7);
        if version >= 5 {
            let configs = created.configs.unwrap();
            let retention = configs.iter().find(|it| it.name == "retention.ms").unwrap();
            assert_eq!(
                (retention.value.as_deref(), retention.config_source),
                (Some("-1"), OF_TOPIC)
            );
            assert!(
                configs.iter().all(|it| it.name == "retention.ms" || it.config_source == DEFAULT)
            );
        }
        let again = create(&mut client, version, topic(&name, &[])).await;
        assert_eq!(again.error_code, ErrorCode::TOPIC_ALREADY_EXISTS);
        assert_eq!(client.topic(9, &name).await.partitions.len(), 3);
    }
    let topics = vec![topic("only-checked", &[])];
    let request = CreateTopicsRequest { topics, validate_only: true, ..Default::default() };
    assert_eq!(client.call(7, &request).await.topics[0].error_code, ErrorCode::NONE);
    let again = create(&mut client, 7, topic("only-checked", &[])).await;
    assert_eq!(again.error_code, ErrorCode::NONE);
}

/// Kafka's metrics write `.` as `_`.
#[tokio::test]
async fn topics_need_distinct_names_in_metrics() {
    let (fixture, mut client) = start_connected().await;
    created(&mut client, "a.b", &[]).await;
    let refused = create(&mut client, 7, topic("a_b", &[])).await;
    assert_eq!(refused.error_code, ErrorCode::INVALID_TOPIC_EXCEPTION);
    let message = refused.error_message.unwrap();
    assert!(message.contains("a_b") && message.contains("a.b"), "{message}");
    assert_eq!(client.topic(9, "a_b").await.error_code, ErrorCode::INVALID_TOPIC_EXCEPTION);
    let again = create(&mut client, 7, topic("a.b", &[])).await;
    assert_eq!(again.error_code, ErrorCode::TOPIC_ALREADY_EXISTS);
    let topics = vec![topic("c_d", &[]), topic("c.d", &[]), topic("cd", &[])];
    let request = CreateTopicsRequest { topics, ..Default::default() };
    let created = client.call(7, &request).await.topics;
    let codes: Vec<_> = created.iter().map(|topic| topic.error_code).collect();
    assert_eq!(codes, [ErrorCode::NONE, ErrorCode::INVALID_TOPIC_EXCEPTION, ErrorCode::NONE]);
    // Thalweg's own clients may create both, as before.
    thalweg_test::internal::one_broker::create(&fixture.client(), "a_b", 1, &[]).await;
}

#[tokio::test]
async fn unusual_cleanup_policies() {
    let (_fixture, mut client) = start_connected().await;
    for (name, policy) in [("kept", ""), ("repeated", "delete,delete")] {
        created(&mut client, name, &[("cleanup.policy", policy)]).await;
        assert_eq!(changed(&mut client, name).await, format!("cleanup.policy={policy}"));
        // Only compacted topics need keys.
        assert_eq!(client.produce(7, name, batch(&["a"])).await.error_code, ErrorCode::NONE);
    }
}

#[tokio::test]
async fn tool_names_the_brokers_of_each_partition() {
    let (_fixture, mut client) = start_connected().await;
    let on = |partition_index, broker| ReplicaAssignment {
        partition_index: PartitionIndex::new(partition_index),
        broker_ids: vec![BrokerId::new(broker)],
    };
    let placed = |assignments| CreatableTopic { assignments, ..topic("placed", &[]) };
    let refused = create(&mut client, 5, placed(vec![on(0, 1), on(1, 7)])).await;
    assert_eq!(refused.error_code, ErrorCode::INVALID_REPLICA_ASSIGNMENT);
    assert!(refused.error_message.unwrap().contains("there is no broker 7"));
    let created = create(&mut client, 5, placed(vec![on(1, 1), on(0, 1)])).await;
    assert_eq!((created.error_code, created.num_partitions), (ErrorCode::NONE, 2));
}

#[tokio::test]
async fn connect_asks_for_three_replicas() {
    let (_fixture, mut client) = start_connected().await;
    let compacted = [("cleanup.policy", "compact")];
    let three = CreatableTopic { replication_factor: 3, ..topic("connect-configs", &compacted) };
    let refused = create(&mut client, 7, three).await;
    assert_eq!(refused.error_code, ErrorCode::INVALID_REPLICATION_FACTOR);
    let message = refused.error_message.unwrap();
    assert!(message.contains("config.storage.replication.factor"), "{message}");
    // Connect refuses to start unless its topics are compacted.
    created(&mut client, "connect-configs", &compacted).await;
    let described =
        describe(&mut client, TOPIC, "connect-configs", Some(&["cleanup.policy"])).await;
    let [policy] = described.configs.as_slice() else { panic!("{described:?}") };
    let found = (policy.value.as_deref(), policy.config_source, policy.config_type);
    assert_eq!(found, (Some("compact"), OF_TOPIC, 7));
}

#[tokio::test]
async fn streams_creates_internal_topics_and_deletes_records() {
    let (_fixture, mut client) = start_connected().await;
    created(
        &mut client,
        "app-store-changelog",
        &[
            ("cleanup.policy", "compact,delete"),
            ("retention.ms", "86400000"),
            ("message.timestamp.type", "CreateTime"),
        ],
    )
    .await;
    created(
        &mut client,
        "app-repartition",
        &[("cleanup.policy", "delete"), ("segment.bytes", "52428800"), ("retention.ms", "-1")],
    )
    .await;
    client.produce(7, "app-repartition", batch(&["a", "b", "c"])).await;
    for (version, offset, error_code, low_watermark) in [
        (0, 1, ErrorCode::NONE, 1),
        (1, 9, ErrorCode::OFFSET_OUT_OF_RANGE, -1),
        // librdkafka's default if the application has set no offset.
        (2, -1001, ErrorCode::OFFSET_OUT_OF_RANGE, -1),
        // The high watermark.
        (2, -1, ErrorCode::NONE, 3),
    ] {
        let partition =
            DeleteRecordsPartition { offset: Offset::new(offset), ..Default::default() };
        let name = "app-repartition".to_owned();
        let topics = vec![DeleteRecordsTopic { name, partitions: vec![partition] }];
        let request = DeleteRecordsRequest { topics, timeout_ms: 10_000 };
        let deleted = client.call(version, &request).await.topics.remove(0).partitions.remove(0);
        let expected = (error_code, Offset::new(low_watermark));
        assert_eq!((deleted.error_code, deleted.low_watermark), expected);
    }
}

#[tokio::test]
async fn every_setting_of_an_unchanged_topic_is_a_default() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "events", &[]).await;
    let described = describe(&mut client, TOPIC, "events", None).await;
    let others = described.configs.iter().filter(|config| config.config_source != DEFAULT);
    assert_eq!(others.collect::<Vec<_>>(), Vec::<&DescribedConfig>::new());
    // librdkafka's tests and user interfaces look for all of Kafka's names.
    for name in ["segment.jitter.ms", "flush.messages", "retention.ms", "remote.storage.enable"] {
        let config = config(&described, name);
        assert!(config.value.is_some() && config.documentation.is_some(), "{config:?}");
        assert_eq!(config.synonyms.last().unwrap().source, DEFAULT);
    }
    let missing = describe(&mut client, TOPIC, "missing", None).await;
    assert_eq!(missing.error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
}

#[tokio::test]
async fn alter_configs_replaces_all_settings() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "events", &[("retention.ms", "1000"), ("segment.ms", "2000")]).await;
    for (version, value) in [(0, "3000"), (1, "4000"), (2, "5000")] {
        let config =
            AlterableConfig { name: "segment.ms".to_owned(), value: Some(value.to_owned()) };
        let resource = |resource_type, name: &str| AlterConfigsResource {
            resource_type,
            resource_name: name.to_owned(),
            configs: vec![config.clone()],
        };
        let resources =
            vec![resource(BROKER, "1"), resource(TOPIC, "events"), resource(TOPIC, "x")];
        let request = AlterConfigsRequest { resources, validate_only: false };
        let responses = client.call(version, &request).await.responses;
        let codes: Vec<_> = responses.iter().map(|response| response.error_code).collect();
        let unknown = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        assert_eq!(codes, [ErrorCode::INVALID_REQUEST, ErrorCode::NONE, unknown]);
        assert_eq!(responses[1].resource_name, "events");
        assert_eq!(changed(&mut client, "events").await, format!("segment.ms={value}"));
    }
}

/// Changes settings of the topic `events`: operation, name and value.
async fn change(
    client: &mut KafkaClient,
    version: i16,
    changes: &[(i8, &str, Option<&str>)],
) -> ErrorCode {
    let change = |(config_operation, name, value): &(i8, &str, Option<&str>)| ConfigChange {
        name: (*name).to_owned(),
        config_operation: *config_operation,
        value: value.map(str::to_owned),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: TOPIC,
        resource_name: "events".to_owned(),
        configs: changes.iter().map(change).collect(),
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    client.call(version, &request).await.responses.remove(0).error_code
}

#[tokio::test]
async fn incremental_changes_of_lists_and_single_settings() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "events", &[("retention.ms", "1000")]).await;
    let policy = "cleanup.policy";
    let both = "cleanup.policy=delete,compact retention.ms=1000";
    for (version, changes, expected) in [
        (0, vec![(APPEND, policy, Some("compact"))], both),
        (1, vec![(APPEND, policy, Some("compact"))], both),
        (1, vec![(SUBTRACT, policy, Some("delete"))], "cleanup.policy=compact retention.ms=1000"),
        (
            0,
            vec![(DELETE, policy, None), (SET, "segment.ms", Some("5"))],
            "retention.ms=1000 segment.ms=5",
        ),
    ] {
        assert_eq!(change(&mut client, version, &changes).await, ErrorCode::NONE);
        assert_eq!(changed(&mut client, "events").await, expected);
    }
    for (changes, code) in [
        (
            vec![(SET, "segment.ms", Some("6")), (SET, "retension.ms", Some("6"))],
            ErrorCode::INVALID_CONFIG,
        ),
        (vec![(APPEND, "segment.ms", Some("6"))], ErrorCode::INVALID_CONFIG),
        (vec![(SET, "segment.ms", None)], ErrorCode::INVALID_REQUEST),
        (
            vec![(SET, "segment.ms", Some("6")), (SET, "segment.ms", Some("7"))],
            ErrorCode::INVALID_REQUEST,
        ),
        (vec![(4, "segment.ms", Some("6"))], ErrorCode::INVALID_REQUEST),
    ] {
        assert_eq!(change(&mut client, 1, &changes).await, code, "{changes:?}");
        assert_eq!(changed(&mut client, "events").await, "retention.ms=1000 segment.ms=5");
    }
}

#[tokio::test]
async fn setting_that_is_given_twice() {
    let (_fixture, mut client) = start_connected().await;
    let twice = [("segment.ms", "6"), ("segment.ms", "7")];
    let refused = create(&mut client, 7, topic("refused", &twice)).await;
    assert_eq!(refused.error_code, ErrorCode::INVALID_REQUEST);
    assert!(refused.error_message.unwrap().contains("segment.ms is given twice"));
    created(&mut client, "events", &[]).await;
    let config = |(name, value): &(&str, &str)| AlterableConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    };
    let resource = AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: "events".to_owned(),
        configs: twice.iter().map(config).collect(),
    };
    let request = AlterConfigsRequest { resources: vec![resource], validate_only: false };
    let refused = client.call(2, &request).await.responses.remove(0);
    assert_eq!(refused.error_code, ErrorCode::INVALID_REQUEST);
}

#[tokio::test]
async fn settings_that_only_kafka_has() {
    let (_fixture, mut client) = start_connected().await;
    let harmless = [("flush.messages", "1"), ("segment.index.bytes", "1048576")];
    created(&mut client, "events", &harmless).await;
    let expected = "flush.messages=1 segment.index.bytes=1048576";
    assert_eq!(changed(&mut client, "events").await, expected);
    for (setting, words) in [
        (("remote.storage.enable", "true"), "tiering.url"),
        (("retension.ms", "1"), "did you mean \"retention.ms\"?"),
    ] {
        let refused = create(&mut client, 7, topic("refused", &[setting])).await;
        assert_eq!(refused.error_code, ErrorCode::INVALID_CONFIG);
        let message = refused.error_message.unwrap();
        assert!(message.contains(words), "{message}");
    }
}

#[tokio::test]
async fn debezium_reads_the_replication_factor_of_the_broker() {
    let fixture = Fixture::start_with(|config| config.default_partitions = 3);
    let mut client = KafkaClient::connect(&fixture).await;
    let broker = describe(&mut client, BROKER, "1", None).await;
    assert_eq!(broker.error_code, ErrorCode::NONE);
    let value = |name| config(&broker, name).value.clone().unwrap();
    assert_eq!(
        (value("default.replication.factor"), value("num.partitions")),
        ("1".into(), "3".into())
    );
    assert_eq!(config(&broker, "num.partitions").config_source, OF_BROKER);
    assert_eq!(value("log.retention.ms"), "604800000");
    assert_eq!(value("advertised.listeners"), format!("PLAINTEXT://{}", fixture.address()));
    let is_read_only = |name| config(&broker, name).read_only;
    assert_eq!(["num.partitions", "log.retention.ms"].map(is_read_only), [true, false]);
    assert!(broker.configs.is_sorted_by(|a, b| a.name < b.name), "each name appears once");
    let other = describe(&mut client, BROKER, "2", None).await;
    assert_eq!(other.error_code, ErrorCode::INVALID_REQUEST);
}

#[tokio::test]
async fn new_partitions_of_several_topics() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "a", &[]).await;
    created(&mut client, "b", &[]).await;
    let topic = |name: &str, count, assignments| CreatePartitionsTopic {
        name: name.to_owned(),
        count,
        assignments,
    };
    let on = |broker| Some(vec![NewPartition { broker_ids: vec![BrokerId::new(broker)] }]);
    for (version, count) in (0..=3).zip(2..) {
        let topics = vec![topic("a", count, None), topic("b", count, on(1)), topic("c", 2, None)];
        let request = CreatePartitionsRequest { topics, timeout_ms: 10_000, validate_only: false };
        let results = client.call(version, &request).await.results;
        let codes: Vec<_> = results.iter().map(|it| (it.name.as_str(), it.error_code)).collect();
        let none = ErrorCode::NONE;
        let unknown = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        assert_eq!(codes, [("a", none), ("b", none), ("c", unknown)]);
    }
    let topics = vec![topic("a", 5, None), topic("b", 6, on(7))];
    let request = CreatePartitionsRequest { topics, timeout_ms: 10_000, validate_only: false };
    let results = client.call(3, &request).await.results;
    let codes: Vec<_> = results.iter().map(|it| it.error_code).collect();
    assert_eq!(codes, [ErrorCode::INVALID_PARTITIONS, ErrorCode::INVALID_REPLICA_ASSIGNMENT]);
}

#[tokio::test]
async fn topics_are_deleted_by_name_and_by_id() {
    let (_fixture, mut client) = start_connected().await;
    for version in 1..=5 {
        created(&mut client, "events", &[]).await;
        let topic_names = vec!["events".to_owned(), "missing".to_owned()];
        let request = DeleteTopicsRequest { topic_names, timeout_ms: 10_000, ..Default::default() };
        let deleted = client.call(version, &request).await.responses;
        let codes: Vec<_> = deleted.iter().map(|it| it.error_code).collect();
        assert_eq!(codes, [ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION]);
        assert_eq!(deleted[1].name.as_deref(), Some("missing"));
    }
    let topic_id = created(&mut client, "events", &[]).await.topic_id;
    let by_id = DeleteTopicsRequest {
        topics: vec![DeletableTopic { name: None, topic_id }],
        timeout_ms: 10_000,
        ..Default::default()
    };
    let deleted = client.call(6, &by_id).await.responses.remove(0);
    assert_eq!((deleted.error_code, deleted.name.as_deref()), (ErrorCode::NONE, Some("events")));
    // Another topic of the same name stays.
    created(&mut client, "events", &[]).await;
    let deleted = client.call(6, &by_id).await.responses.remove(0);
    assert_eq!((deleted.error_code, deleted.topic_id), (ErrorCode::UNKNOWN_TOPIC_ID, topic_id));
    let name = Some("events".to_owned());
    let topics = vec![DeletableTopic { name, topic_id: TopicId::NONE }];
    let by_name = DeleteTopicsRequest { topics, ..by_id };
    assert_eq!(client.call(6, &by_name).await.responses[0].error_code, ErrorCode::NONE);
}

#[tokio::test]
async fn user_interface_sums_up_log_directories() {
    let (_fixture, mut client) = start_connected().await;
    created(&mut client, "events", &[]).await;
    created(&mut client, "others", &[]).await;
    client.produce(7, "events", batch(&["a", "b", "c"])).await;
    let all = DescribeLogDirsRequest { topics: None };
    let topic = DescribeLogDirsTopic {
        topic: "events".to_owned(),
        partitions: vec![PartitionIndex::new(0), PartitionIndex::new(1)],
    };
    let one = DescribeLogDirsRequest { topics: Some(vec![topic]) };
    for version in 1..=5 {
        let response = client.call(version, &all).await;
        let [directory] = response.results.as_slice() else { panic!("{response:?}") };
        let names: Vec<_> = directory.topics.iter().map(|topic| topic.name.as_str()).collect();
        assert_eq!((directory.error_code, names), (ErrorCode::NONE, vec!["events", "others"]));
        assert_eq!(directory.total_bytes > 0, version >= 4);
        let named = client.call(version, &one).await.results.remove(0).topics;
        assert_eq!((named.len(), named[0].partitions.len()), (1, 1));
        assert!(named[0].partitions[0].partition_size > 0);
    }
}

#[tokio::test]
async fn missing_features_have_clear_errors() {
    let (_fixture, mut client) = start_connected().await;
    let mechanism = "PLAIN".to_owned();
    for version in 0..=1 {
        let request = SaslHandshakeRequest { mechanism: mechanism.clone() };
        let response = client.call(version, &request).await;
        assert_eq!(response.error_code, ErrorCode::ILLEGAL_SASL_STATE);
    }
    for version in 0..=2 {
        let response = client.call(version, &SaslAuthenticateRequest::default()).await;
        assert_eq!(response.error_code, ErrorCode::ILLEGAL_SASL_STATE);
        assert!(response.error_message.unwrap().contains("security.protocol=PLAINTEXT"));
    }
    for version in 1..=3 {
        let response = client.call(version, &DescribeAclsRequest::default()).await;
        assert_eq!(response.error_code, ErrorCode::SECURITY_DISABLED);
    }
}

#[tokio::test]
async fn group_shows_the_session_timeout_of_the_broker() {
    let (_fixture, mut client) = start_connected().await;
    let described = describe(&mut client, GROUP, "unused", None).await;
    assert_eq!(described.error_code, ErrorCode::NONE);
    let of_consumers = described.configs.iter().filter(|it| it.name.starts_with("consumer."));
    assert_eq!(of_consumers.count(), 2);
    assert!(!config(&described, "consumer.offset.out.of.range").read_only);
    let timeout = config(&described, "consumer.session.timeout.ms");
    assert_eq!(
        (timeout.value.as_deref(), timeout.config_source, timeout.read_only),
        (Some("45000"), DEFAULT, true)
    );
}

/// Both requests arrive in one write, so the second one is there before the topic exists.
#[tokio::test]
async fn produce_right_behind_create_topics_finds_the_topic() {
    let (_fixture, mut client) = start_connected().await;
    let create = CreateTopicsRequest { topics: vec![topic("events", &[])], ..Default::default() };
    let produce = produce(-1, &[("events", batch(&["a"]))]);
    let frames = [request_frame(7, 1, None, &create), request_frame(9, 2, None, &produce)];
    client.send_bytes(&vec![frames.concat().concat().into()]).await;
    let (id, created) = client.receive::<CreateTopicsRequest>(7).await;
    assert_eq!((id, created.topics[0].error_code), (1, ErrorCode::NONE));
    let (id, produced) = client.receive::<ProduceRequest>(9).await;
    let entry = &produced.responses[0].partition_responses[0];
    assert_eq!((id, entry.error_code, entry.base_offset), (2, ErrorCode::NONE, Offset::ZERO));
}
