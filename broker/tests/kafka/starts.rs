//! The offsets that members get without a usable commit, through real connections.
//!
//! `broker/groups/tests/groups/groups/starts.rs` has all rules; these tests cover their facts: log
//! ranges, the ages of topics and connections, libraries, settings, and the shards of one broker.

use std::time::Duration;

use thalweg_client::{AlterTopic, StartAt};
use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::list_groups::ListGroupsRequest;
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, within};
use thalweg_units::Millis;

use crate::kafka::client::KafkaClient;
use crate::kafka::data::batch;
use crate::kafka::groups::{
    RawMember, commit, committed, offset_fetch, start, start_with, start_without_topics,
};

/// The partitions 0 and 1 of topic `t`.
const ASSIGNMENT: &[u8] = b"\0\0\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\0\0\0\0\x01\xff\xff\xff\xff";

async fn connect(fixture: &Fixture, library: &str) -> RawMember {
    let mut member = RawMember::new(fixture, "g", 5).await;
    let client_software_name = library.to_owned();
    let client_software_version = "1".to_owned();
    member
        .client
        .call(3, &ApiVersionsRequest { client_software_name, client_software_version })
        .await;
    member
}

/// Joins, and returns the offsets of both partitions.
async fn begin(member: &mut RawMember) -> Vec<i64> {
    let id = member.join().await.member_id;
    assert_eq!(member.sync(&[(&id, ASSIGNMENT)]).await.0, ErrorCode::NONE);
    offsets(&mut member.client).await
}

async fn offsets(client: &mut KafkaClient) -> Vec<i64> {
    let mut request = offset_fetch("g");
    request.topics.as_mut().unwrap()[0].partition_indexes.push(PartitionIndex::new(1));
    let partitions = client.call(7, &request).await.topics.remove(0).partitions;
    assert!(partitions.iter().all(|partition| partition.error_code == ErrorCode::NONE));
    partitions.iter().map(|partition| partition.committed_offset.get()).collect()
}

async fn fill(fixture: &Fixture, partition: i32, count: usize) {
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, "t", partition, &numbered("v", count)).await;
}

/// Clocks count milliseconds, and two events must not share one.
async fn next_millisecond() {
    tokio::time::sleep(Duration::from_millis(5)).await;
}

#[tokio::test]
async fn quiet_partition_is_read_after_a_restart_of_both_sides() {
    let mut fixture = start().await;
    fill(&fixture, 0, 3).await;
    let mut member = connect(&fixture, "librdkafka").await;
    assert_eq!(begin(&mut member).await, [-1, 0]);
    assert_eq!(member.commit(3).await, ErrorCode::NONE);
    member.leave().await;
    fill(&fixture, 1, 100).await;
    fixture.stop();
    fixture.restart_with(|config| config.groups.initial_delay_ms = Millis::new(0));
    let described = fixture.client().admin().describe_group("g").await.unwrap();
    let unread = described.progress.unwrap().partitions.iter().map(|it| it.lag_records).max();
    assert_eq!(unread, Some(Some(100)));
    assert_eq!(begin(&mut connect(&fixture, "librdkafka").await).await, [3, 0]);
    assert_eq!(offsets(&mut KafkaClient::connect(&fixture).await).await, [3, -1], "a listing");
}

#[tokio::test]
async fn java_gets_no_offset_in_an_empty_partition_at_first() {
    let fixture = start().await;
    assert_eq!(begin(&mut connect(&fixture, "apache-kafka-java").await).await, [-1, -1]);
}

#[tokio::test]
async fn only_a_connection_for_groups_shows_a_wait() {
    for (produces, expected) in [(false, [0, 0]), (true, [-1, 0])] {
        let fixture = start_without_topics(|_| {}).await;
        let mut member = connect(&fixture, "librdkafka").await;
        next_millisecond().await;
        create(&fixture.client(), "t", 2, &[]).await;
        if produces {
            member.client.produce(7, "t", batch(&["own"])).await;
        }
        fill(&fixture, 0, 100).await;
        next_millisecond().await;
        assert_eq!(begin(&mut member).await, expected);
    }
}

#[tokio::test]
async fn wait_outlasts_the_closing_of_an_idle_connection() {
    let fixture =
        start_without_topics(|config| config.limits.connection_idle_ms_max = Millis::seconds(1))
            .await;
    let mut waiting = connect(&fixture, "librdkafka").await;
    next_millisecond().await;
    create(&fixture.client(), "t", 2, &[]).await;
    fill(&fixture, 0, 100).await;
    waiting.client.closed().await;
    assert_eq!(begin(&mut connect(&fixture, "librdkafka").await).await, [0, 0]);
}

#[tokio::test]
async fn member_continues_at_the_log_start_unless_its_group_objects() {
    let fixture = start().await;
    let admin = fixture.client().admin();
    fill(&fixture, 0, 20).await;
    let mut tool = KafkaClient::connect(&fixture).await;
    tool.call(8, &commit("g", 5)).await;
    admin.delete_records("t", 0, Offset::new(10)).await.unwrap();
    assert_eq!(committed(&mut tool, 7, "g").await.0, 5, "a consumer without a subscription");
    let mut member = connect(&fixture, "librdkafka").await;
    assert_eq!(begin(&mut member).await[0], 10);
    assert_eq!(committed(&mut member.client, 7, "g").await, (10, Some("a note".to_owned())));
    assert_eq!(committed(&mut tool, 7, "g").await.0, 5, "a listing");
    let (_, metrics) = fixture.get("/metrics").await;
    assert!(metrics.contains("\nthalweg_group_missed_offsets_total 5\n"), "{metrics}");
    admin
        .alter_group_settings("g", [("consumer.offset.out.of.range", Some("error"))])
        .await
        .unwrap();
    assert_eq!(committed(&mut member.client, 7, "g").await.0, 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_client_reads_a_partition_that_was_added_during_its_stop() {
    let fixture = start().await;
    let client = fixture.client();
    let mut tool = KafkaClient::connect(&fixture).await;
    tool.call(8, &commit("g", 0)).await;
    fill(&fixture, 1, 5).await;
    client.admin().alter_topic(AlterTopic::new("t").partitions(3)).await.unwrap();
    fill(&fixture, 2, 1).await;
    let consumer = client.consumer().group("g").subscribe(["t"]).start_at(StartAt::Latest);
    let mut consumer = consumer.build().await.unwrap();
    let record = within(consumer.next()).await.unwrap().unwrap();
    assert_eq!((record.partition, record.offset), (PartitionIndex::new(2), Offset::ZERO));
}

#[tokio::test]
async fn oldest_group_of_any_shard_makes_room() {
    let fixture = start_with(|config| {
        config.groups.offsets_partitions = 5;
        config.groups.groups_max = 3;
    })
    .await;
    let mut client = KafkaClient::connect(&fixture).await;
    until_async("all shards are loaded", async || {
        client.call(4, &ListGroupsRequest::default()).await.error_code == ErrorCode::NONE
    })
    .await;
    let mut member = connect(&fixture, "librdkafka").await;
    for _ in 0..2 {
        begin(&mut member).await;
        member.commit(0).await;
        member.leave().await;
        member.request.member_id.clear();
    }
    for group in ["once-1", "once-2", "once-3", "once-4"] {
        next_millisecond().await;
        let committed = client.call(8, &commit(group, 0)).await;
        assert_eq!(committed.topics[0].partitions[0].error_code, ErrorCode::NONE, "{group}");
    }
    let listed = client.call(4, &ListGroupsRequest::default()).await.groups;
    let names: Vec<_> = listed.iter().map(|group| group.group_id.as_str()).collect();
    assert_eq!(names, ["g", "once-3", "once-4"]);
}
