//! Version 0 of the requests, whose clients know nothing of transactions.

use thalweg_harness::raw::{Connection, native_frame};
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::native::{
    CommitOffsetsRequest, CommitOffsetsResponse, CommitPartition, CommitTopic, FetchOffsetsRequest,
    FetchPartition, FetchRequest, FetchTopic, GroupPartitions, Request, TransactionalWriter,
};
use thalweg_protocol::{ErrorCode, Isolation, LeaderEpoch, MemberEpoch, Offset, PartitionIndex};
use thalweg_test::internal::one_broker::within;

use super::setup::{ID, commit, open, producer, settled, start};
use crate::one_broker::bad_input::request;

const FIRST: PartitionIndex = PartitionIndex::new(0);

async fn ask<R: Request>(raw: &mut Connection, body: &R) -> R::Response {
    raw.send(&request(2, body)).await;
    let (header, response) = raw.answer().await.unwrap();
    response.unwrap_or_else(|| panic!("{:?}", header.error))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_fetch_shows_only_committed_records() {
    let (broker, client) = start().await;
    let mut producer = producer(&client).await;
    commit(&mut producer, &["a"]).await;
    within(open(&mut producer, &["aborted"]).await.abort()).await.unwrap();
    commit(&mut producer, &["b"]).await;
    settled(&client).await;
    let _open = open(&mut producer, &["open"]).await;

    let topic = client.admin().describe_topic("output").await.unwrap().id;
    let partitions = vec![FetchPartition {
        partition: FIRST,
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::ZERO,
        bytes_max: 1 << 20,
    }];
    let fetch = FetchRequest {
        wait_ms_max: 0,
        bytes_min: 0,
        bytes_max: 1 << 20,
        topics: vec![FetchTopic { topic, partitions }],
        rack: None,
        isolation: Isolation::default(),
    };
    let response = ask(&mut Connection::greeted(&broker.address()).await, &fetch).await;
    let mut values = Vec::new();
    let mut next = Offset::ZERO;
    for batch in BatchReader::new(response.topics[0].partitions[0].records.clone()) {
        let batch = batch.unwrap();
        batch.verify_checksum().unwrap();
        assert_eq!(batch.header.base_offset, next);
        next = batch.header.next_offset();
        // As the consumer of the first release does.
        if !batch.header.attributes.is_control() {
            let records = batch.records().unwrap();
            values.extend(records.iter().map(|record| record.unwrap().value.unwrap().to_vec()));
        }
    }
    assert_eq!(values, [b"a", b"b"]);
    assert_eq!(next, Offset::new(6), "three records and their markers");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_offsets_make_old_clients_ask_again() {
    let (broker, client) = start().await;
    let _producer = producer(&client).await;
    let described = client.admin().describe_transaction(ID).await.unwrap();
    let topic = client.admin().describe_topic("input").await.unwrap().id;
    client.admin().describe_group("g").await.unwrap_err();
    let group = "g".to_owned();
    let member = String::new();
    let epoch = MemberEpoch::NONE;
    let partitions = vec![CommitPartition {
        partition: FIRST,
        offset: Offset::ZERO,
        leader_epoch: LeaderEpoch::UNCHECKED,
        metadata: String::new(),
    }];
    let pending = CommitOffsetsRequest {
        group: group.clone(),
        member: member.clone(),
        epoch,
        topics: vec![CommitTopic { topic, partitions }],
        transaction: Some(TransactionalWriter {
            transactional_id: ID.to_owned(),
            producer: described.producer,
            epoch: described.epoch,
        }),
    };
    let mut raw = Connection::greeted(&broker.address()).await;
    raw.send(&native_frame(1, &pending)).await;
    let (header, _) = raw.answer::<CommitOffsetsResponse>().await.unwrap();
    assert_eq!(header.error, None);

    let topics = Some(vec![GroupPartitions { topic, partitions: vec![FIRST] }]);
    let response = ask(&mut raw, &FetchOffsetsRequest { group, member, epoch, topics }).await;
    let error = response.topics[0].partitions[0].error.as_ref().unwrap();
    assert_eq!(error.code, ErrorCode::CoordinatorLoading, "{error}");
}
