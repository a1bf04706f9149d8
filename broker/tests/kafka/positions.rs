//! Positions of consumers that are no longer valid, and fetches that wait.

use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use thalweg_protocol::kafka::fetch::FetchRequest;
use thalweg_protocol::kafka::offset_for_leader_epoch::{
    EpochPartition, EpochTopic, OffsetForLeaderEpochRequest,
};
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_test::internal::one_broker::{Fixture, create};

use crate::kafka::client::{KafkaClient, start_with_events};
use crate::kafka::data::{batch, fetch, fetched_values};

/// The client then applies `auto.offset.reset`.
#[tokio::test]
async fn consumer_of_deleted_records_starts_over() {
    let (_fixture, mut client) = start_with_events().await;
    for value in ["a", "b", "c"] {
        client.produce(7, "events", batch(&[value])).await;
    }
    let partition = DeleteRecordsPartition { offset: Offset::new(2), ..Default::default() };
    let topic = DeleteRecordsTopic { name: "events".to_owned(), partitions: vec![partition] };
    client.call(2, &DeleteRecordsRequest { topics: vec![topic], timeout_ms: 10_000 }).await;
    let fetched = client.fetch(11, "events", 1).await;
    assert_eq!(fetched.error_code, ErrorCode::OFFSET_OUT_OF_RANGE);
    let fetched = client.fetch(11, "events", 2).await;
    assert_eq!((fetched_values(&fetched), fetched.log_start_offset.get()), (vec!["c".into()], 2));
}

/// The client then asks for the new leader.
#[tokio::test]
async fn consumer_that_missed_an_election_is_fenced() {
    let mut fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.produce(7, "events", batch(&["old"])).await;
    let old = client.topic(9, "events").await.partitions[0].leader_epoch;
    fixture.abandon();
    fixture.restart_with(|_| {});
    let mut client = KafkaClient::connect(&fixture).await;
    let new = client.topic(9, "events").await.partitions[0].leader_epoch;
    assert!(new > old, "{new} after {old}");
    // The records of the old epoch are still the same, so the consumer can continue.
    client.produce(7, "events", batch(&["new"])).await;
    let partition = EpochPartition { leader_epoch: old, ..Default::default() };
    let topic = EpochTopic { topic: "events".to_owned(), partitions: vec![partition] };
    let request = OffsetForLeaderEpochRequest { topics: vec![topic], ..Default::default() };
    let end = client.call(4, &request).await.topics.remove(0).partitions.remove(0);
    assert_eq!((end.error_code, end.leader_epoch, end.end_offset.get()), (ErrorCode::NONE, old, 1));
    for (epoch, expected) in [
        (old, ErrorCode::FENCED_LEADER_EPOCH),
        (new, ErrorCode::NONE),
        (LeaderEpoch::UNCHECKED, ErrorCode::NONE),
    ] {
        let mut request = fetch("events", 0, 0);
        request.topics[0].partitions[0].current_leader_epoch = epoch;
        let response = client.call(11, &request).await;
        assert_eq!(response.responses[0].partitions[0].error_code, expected, "epoch {epoch}");
    }
}

#[tokio::test]
async fn fetch_waits_for_as_many_bytes_as_it_wants() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let mut reader = KafkaClient::connect(&fixture).await;
    let mut writer = KafkaClient::connect(&fixture).await;
    let records = batch(&["v"]);
    let mut request = fetch("events", 0, 100_000);
    request.min_bytes = i32::try_from(3 * records.len()).unwrap();
    reader.send(11, &request).await;
    for _ in 0..3 {
        writer.produce(7, "events", records.clone()).await;
    }
    let (_, response) = reader.receive::<FetchRequest>(11).await;
    assert_eq!(fetched_values(&response.responses[0].partitions[0]).len(), 3);
}
