//! A fetch that waits skips idle partitions, and still returns the records of all partitions that
//! have changed.

use thalweg_harness::raw::Connection;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::native::{
    DescribeClusterRequest, DescribeClusterResponse, FetchResponse, FetchedPartition,
};
use thalweg_test::internal::one_broker::{Fixture, create, publish};

use crate::one_broker::bad_input::{long_poll_of, request};

#[tokio::test]
async fn records_of_several_wake_ups_add_up() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "events", 4, &[]).await;
    let topic = client.admin().describe_topic("events").await.unwrap().id;
    let producer = client.producer().build().await.unwrap();
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&long_poll_of(1, topic, 4, 4_000)).await;
    // Requests start in order, so the fetch is waiting when this request is answered.
    raw.send(&request(2, &DescribeClusterRequest {})).await;
    raw.answer::<DescribeClusterResponse>().await.unwrap();
    for partition in [3, 0, 3, 2] {
        publish(&producer, "events", partition, &["x".repeat(1_000)]).await;
    }
    let (_, response) = raw.answer::<FetchResponse>().await.unwrap();
    let batches = |it: &FetchedPartition| BatchReader::new(it.records.clone()).count();
    let batches: Vec<_> = response.unwrap().topics[0].partitions.iter().map(batches).collect();
    assert_eq!(batches, [1, 0, 1, 2]);
}
