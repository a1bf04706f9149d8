//! Admin requests that name every topic of a cluster with as many topics as it may have.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_protocol::kafka::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use thalweg_protocol::kafka::create_topics::{CreatableTopic, CreateTopicsRequest};
use thalweg_protocol::kafka::delete_groups::DeleteGroupsRequest;
use thalweg_protocol::kafka::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use thalweg_protocol::kafka::delete_topics::DeleteTopicsRequest;
use thalweg_protocol::kafka::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::describe_log_dirs::DescribeLogDirsRequest;
use thalweg_protocol::kafka::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic,
};
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use thalweg_protocol::kafka::list_config_resources::ListConfigResourcesRequest;
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_fetch::OffsetFetchRequest;
use thalweg_protocol::kafka::produce::ProduceRequest;
use thalweg_protocol::kafka::{ErrorCode, Request, decode_response};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_test::internal::one_broker::Fixture;

use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, produce};
use crate::kafka::groups::start_without_topics;

/// With `__consumer_offsets`, the default of `limits.topics_max`.
const TOPICS: usize = 19_999;

/// The deadline of each step, which only ends a test that hangs.
const DEADLINE: Duration = Duration::from_mins(20);

const TOPIC_RESOURCE: i8 = 2;

/// An entry for each topic.
fn each<T>(entry: impl Fn(String) -> T) -> Vec<T> {
    (0..TOPICS).map(|number| entry(format!("orders.region_{number}"))).collect()
}

/// Checks that there is a code for each topic, and that none is an error.
#[track_caller]
fn check(codes: impl Iterator<Item = ErrorCode>) {
    let codes: Vec<_> = codes.collect();
    assert_eq!((codes.len(), codes.iter().find(|it| **it != ErrorCode::NONE)), (TOPICS, None));
}

/// On a slow disk the broker's time for a request may end before all folders exist. The change
/// holds all the same.
fn unless_late(code: ErrorCode) -> ErrorCode {
    if code == ErrorCode::REQUEST_TIMED_OUT { ErrorCode::NONE } else { code }
}

/// Sends a request on a new connection, because the broker closes idle ones.
async fn call<R: Request>(fixture: &Fixture, version: i16, request: R) -> R::Response {
    let mut client = KafkaClient::connect(fixture).await;
    client.send(version, &request).await;
    let frame = tokio::time::timeout(DEADLINE, client.frame()).await.unwrap();
    decode_response::<R>(version, frame.expect("the connection is closed")).unwrap().1
}

/// Waits until the broker has so many replicas of the topics.
async fn until_replicas(fixture: &Fixture, count: usize) {
    let all = DescribeLogDirsRequest { topics: None };
    let reached = async {
        loop {
            let topics = call(fixture, 4, all.clone()).await.results.remove(0).topics;
            let own = topics.iter().filter(|topic| topic.name.starts_with("orders"));
            if own.map(|topic| topic.partitions.len()).sum::<usize>() == count {
                return;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::time::timeout(DEADLINE, reached).await.unwrap();
}

#[tokio::test]
#[ignore = "slow: creates 20,000 topics"]
async fn admin_requests_cover_all_topics_at_once() {
    let fixture = start_without_topics(|_| {}).await;
    create(&fixture).await;
    describe(&fixture).await;
    change_settings(&fixture).await;
    commit(&fixture).await;
    describe_natively(&fixture).await;
    delete_records(&fixture).await;
    delete(&fixture).await;
}

async fn create(fixture: &Fixture) {
    let topics = each(|name| CreatableTopic {
        name,
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    });
    let request = CreateTopicsRequest { topics, timeout_ms: i32::MAX, validate_only: false };
    check(call(fixture, 7, request).await.topics.iter().map(|it| unless_late(it.error_code)));
    until_replicas(fixture, TOPICS).await;
    // The controller plans it like any other change, but the test needs no further folders.
    let topics = each(|name| CreatePartitionsTopic { name, count: 2, assignments: None });
    let request = CreatePartitionsRequest { topics, timeout_ms: i32::MAX, validate_only: true };
    check(call(fixture, 3, request).await.results.iter().map(|it| it.error_code));
}

async fn describe(fixture: &Fixture) {
    let named = each(|name| MetadataTopic { name: Some(name), ..Default::default() });
    for topics in [None, Some(named)] {
        let response = call(fixture, 12, MetadataRequest { topics, ..Default::default() }).await;
        let own = response.topics.iter().filter(|topic| !topic.is_internal);
        check(own.map(|topic| topic.partitions[0].error_code));
    }
    let request = ListConfigResourcesRequest { resource_types: vec![TOPIC_RESOURCE] };
    assert_eq!(call(fixture, 1, request).await.config_resources.len(), TOPICS + 1);
    let latest = ListOffsetsPartition { timestamp: -1, ..Default::default() };
    let topics = each(|name| ListOffsetsTopic { name, partitions: vec![latest.clone()] });
    let response = call(fixture, 9, ListOffsetsRequest { topics, ..Default::default() }).await;
    check(response.topics.iter().map(|topic| topic.partitions[0].error_code));
    let first = vec![PartitionIndex::new(0)];
    let topics = each(|name| DescribeProducersTopic { name, partition_indexes: first.clone() });
    let response = call(fixture, 0, DescribeProducersRequest { topics }).await;
    check(response.topics.iter().map(|topic| topic.partitions[0].error_code));
}

/// Like `MirrorMaker`, sets one setting of each topic and resets all others.
async fn change_settings(fixture: &Fixture) {
    let resources = each(|resource_name| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name,
        configuration_keys: None,
    });
    let request = DescribeConfigsRequest { resources, ..Default::default() };
    let described = call(fixture, 4, request).await.results;
    check(described.iter().map(|it| it.error_code));
    let change = |name: &String| {
        let value = (name == "retention.ms").then(|| "86400000".to_owned());
        ConfigChange { name: name.clone(), config_operation: value.is_none().into(), value }
    };
    let configs: Vec<_> = described[0].configs.iter().map(|it| change(&it.name)).collect();
    let resources = each(|resource_name| IncrementalAlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name,
        configs: configs.clone(),
    });
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    check(call(fixture, 1, request).await.responses.iter().map(|it| unless_late(it.error_code)));
}

async fn commit(fixture: &Fixture) {
    let partitions = vec![CommitPartition::default()];
    let topics =
        each(|name| CommitTopic { name, partitions: partitions.clone(), ..Default::default() });
    let request = OffsetCommitRequest { group_id: "g".to_owned(), topics, ..Default::default() };
    check(call(fixture, 8, request).await.topics.iter().map(|it| it.partitions[0].error_code));
    let all = OffsetFetchRequest { group_id: "g".to_owned(), topics: None, ..Default::default() };
    check(call(fixture, 7, all).await.topics.iter().map(|it| it.partitions[0].error_code));
    let request = DescribeGroupsRequest { groups: vec!["g".to_owned()], ..Default::default() };
    assert_eq!(call(fixture, 5, request).await.groups[0].group_state, "Empty");
}

/// The requests of `thalweg topic list`, `thalweg top` and `thalweg group describe`.
async fn describe_natively(fixture: &Fixture) {
    let client = Client::builder()
        .bootstrap(fixture.address())
        .request_timeout(DEADLINE)
        .api_timeout(DEADLINE);
    let admin = client.build().unwrap().admin();
    assert_eq!(admin.list_topics().await.unwrap().len(), TOPICS + 1);
    assert_eq!(admin.describe_topics().await.unwrap().len(), TOPICS + 1);
    assert_eq!(admin.describe_group("g").await.unwrap().group.offsets.len(), TOPICS);
}

async fn delete_records(fixture: &Fixture) {
    let records = batch(&["v"]);
    let topic_data = each(|name| produce(1, &[(&name, records.clone())]).topic_data.remove(0));
    let request =
        ProduceRequest { acks: -1, timeout_ms: i32::MAX, topic_data, ..Default::default() };
    let produced = call(fixture, 9, request).await.responses;
    check(produced.iter().map(|it| unless_late(it.partition_responses[0].error_code)));
    let all = DeleteRecordsPartition { offset: Offset::NONE, ..Default::default() };
    let topics = each(|name| DeleteRecordsTopic { name, partitions: vec![all.clone()] });
    let response = call(fixture, 2, DeleteRecordsRequest { topics, timeout_ms: i32::MAX }).await;
    check(response.topics.iter().map(|it| unless_late(it.partitions[0].error_code)));
}

async fn delete(fixture: &Fixture) {
    let topic_names = each(|name| name);
    let request = DeleteTopicsRequest { topic_names, timeout_ms: i32::MAX, ..Default::default() };
    check(call(fixture, 5, request).await.responses.iter().map(|it| unless_late(it.error_code)));
    until_replicas(fixture, 0).await;
    let request = DeleteGroupsRequest { groups_names: vec!["g".to_owned()] };
    assert_eq!(call(fixture, 2, request).await.results[0].error_code, ErrorCode::NONE);
}
