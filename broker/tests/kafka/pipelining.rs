//! A request sees the changes of its connection's earlier requests, even if the client has not
//! waited for their responses.

use thalweg_harness::until_async;
use thalweg_protocol::kafka::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_fetch::OffsetFetchRequest;
use thalweg_protocol::kafka::{ErrorCode, Request, request_frame};
use thalweg_protocol::{BrokerId, Offset};
use thalweg_test::internal::one_broker::{Fixture, create};

use crate::kafka::client::{KafkaClient, start_with_events};
use crate::kafka::data::batch;

/// A version that all requests of these tests have.
const VERSION: i16 = 2;

/// Sends both requests in one write, and returns the response to the question.
async fn ask_behind<C: Request, Q: Request>(
    client: &mut KafkaClient,
    change: &C,
    question: &Q,
) -> Q::Response {
    let mut frames = request_frame(VERSION, 1, None, change);
    frames.extend(request_frame(VERSION, 2, None, question));
    client.send_bytes(&vec![frames.concat().into()]).await;
    client.response_to::<C>(1, VERSION).await;
    client.response_to::<Q>(2, VERSION).await
}

#[tokio::test]
async fn list_offsets_sees_an_earlier_deletion() {
    let (_fixture, mut client) = start_with_events().await;
    client.produce(7, "events", batch(&["v"; 30])).await;
    let partitions = vec![ListOffsetsPartition { timestamp: -2, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "events".to_owned(), partitions }];
    let log_start = ListOffsetsRequest { replica_id: BrokerId::NONE, topics, ..Default::default() };
    for offset in (1..=30).map(Offset::new) {
        let partitions = vec![DeleteRecordsPartition { offset, ..Default::default() }];
        let topics = vec![DeleteRecordsTopic { name: "events".to_owned(), partitions }];
        let deletion = DeleteRecordsRequest { topics, timeout_ms: 30_000 };
        let listed = ask_behind(&mut client, &deletion, &log_start).await;
        assert_eq!(listed.topics[0].partitions[0].offset, offset);
    }
}

/// Commits overlap with later requests, so only the shard's queue keeps this order.
#[tokio::test]
async fn offset_fetch_sees_an_earlier_commit() {
    let fixture = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
    create(&fixture.client(), "t", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let fetch = OffsetFetchRequest { group_id: "g".to_owned(), ..Default::default() };
    until_async("the shard is loaded", async || {
        client.call(VERSION, &fetch).await.error_code == ErrorCode::NONE
    })
    .await;
    for committed_offset in (1..=10).map(Offset::new) {
        let partitions = vec![CommitPartition { committed_offset, ..Default::default() }];
        let topics = vec![CommitTopic { name: "t".to_owned(), partitions, ..Default::default() }];
        let commit = OffsetCommitRequest { group_id: "g".to_owned(), topics, ..Default::default() };
        let fetched = ask_behind(&mut client, &commit, &fetch).await;
        assert_eq!(fetched.topics[0].partitions[0].committed_offset, committed_offset);
    }
}
