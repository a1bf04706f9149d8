//! Finding the coordinator, the feature of KIP-890, and the requests of `kafka-transactions`.

use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic,
};
use thalweg_protocol::kafka::describe_transactions::DescribeTransactionsRequest;
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::list_transactions::ListTransactionsRequest;
use thalweg_protocol::kafka::write_txn_markers::{
    TxnMarker, TxnMarkerTopic, WriteTxnMarkersRequest,
};
use thalweg_protocol::{PartitionIndex, ProducerPair, TimestampMs};
use thalweg_units::Millis;

use super::producer::{OK, RawProducer, TV1, TV2};
use crate::kafka::client::{KafkaClient, start_connected};
use crate::kafka::data::batch;
use crate::kafka::groups::start;

const FIRST: PartitionIndex = PartitionIndex::new(0);

/// The supported range and the level of `transaction.version`.
async fn feature(client: &mut KafkaClient) -> Option<(i16, i16, i16)> {
    let client_software_name = "test".to_owned();
    let client_software_version = "1".to_owned();
    let request = ApiVersionsRequest { client_software_name, client_software_version };
    let response = client.call(4, &request).await;
    assert!(response.finalized_features_epoch > 0, "Java ignores the levels otherwise");
    let name = "transaction.version";
    let supported = response.supported_features.iter().find(|it| it.name == name)?;
    let finalized = response.finalized_features.iter().find(|it| it.name == name)?;
    Some((supported.min_version, supported.max_version, finalized.max_version_level))
}

/// The code, the port and the message for a key of this type.
async fn find(client: &mut KafkaClient, version: i16, key_type: i8) -> (ErrorCode, i32, String) {
    let key = "payments".to_owned();
    let request = FindCoordinatorRequest { coordinator_keys: vec![key.clone()], key, key_type };
    let mut response = client.call(version, &request).await;
    match response.coordinators.pop() {
        Some(found) => (found.error_code, found.port, found.error_message.unwrap_or_default()),
        None => (response.error_code, response.port, response.error_message.unwrap_or_default()),
    }
}

#[tokio::test]
async fn producer_finds_feature_and_coordinator() {
    let (fixture, mut client) = start_connected().await;
    assert_eq!(feature(&mut client).await, Some((1, 2, 2)));
    let port = fixture.broker().addresses()[0].port().into();
    for version in 1..=5 {
        assert_eq!(find(&mut client, version, 1).await, (OK, port, String::new()));
        assert_eq!(find(&mut client, version, 2).await.0, ErrorCode::INVALID_REQUEST);
    }
}

/// Each listed id with its state.
async fn list(client: &mut KafkaClient, request: ListTransactionsRequest) -> Vec<String> {
    let response = client.call(2, &request).await;
    assert_eq!(response.error_code, OK);
    let listed = response.transaction_states.into_iter();
    listed.map(|it| format!("{} {}", it.transactional_id, it.transaction_state)).collect()
}

#[tokio::test]
async fn tool_lists_and_filters_transactional_ids() {
    let fixture = start().await;
    let mut done = RawProducer::start(&fixture, "done", TV2).await;
    done.send(1, "v").await;
    assert_eq!(done.commit().await, OK);
    let idle = RawProducer::start(&fixture, "idle", TV2).await;
    RawProducer::start(&fixture, "open", TV2).await.send(0, "v").await;

    let client = &mut done.client;
    let all = ListTransactionsRequest::default;
    until_async("the commit is complete", async || {
        list(client, all()).await == ["done CompleteCommit", "idle Empty", "open Ongoing"]
    })
    .await;
    let in_states = |states: &[&str]| ListTransactionsRequest {
        state_filters: states.iter().copied().map(str::to_owned).collect(),
        ..all()
    };
    let like = |pattern: &str| ListTransactionsRequest {
        transactional_id_pattern: Some(pattern.to_owned()),
        ..all()
    };
    let of_idle = ListTransactionsRequest { producer_id_filters: vec![idle.pair.id], ..all() };
    let old = ListTransactionsRequest { duration_filter: 3_600_000, ..all() };
    let filters: [(_, &[&str]); 6] = [
        (in_states(&["Ongoing", "Dead"]), &["open Ongoing"]),
        (in_states(&["Dead"]), &[]),
        (of_idle, &["idle Empty"]),
        (old, &[]),
        (like("o.*"), &["open Ongoing"]),
        (like("pe"), &[]),
    ];
    for (request, expected) in filters {
        assert_eq!(list(client, request.clone()).await, expected, "{request:?}");
    }
    let response = client.call(0, &in_states(&["Dead", "Asleep"])).await;
    assert_eq!(response.unknown_state_filters, ["Asleep"]);
    assert_eq!(client.call(2, &like("(")).await.error_code, ErrorCode::INVALID_REGULAR_EXPRESSION);
}

#[tokio::test]
async fn tool_describes_an_open_transaction() {
    let fixture = start().await;
    let mut producer = RawProducer::start(&fixture, "p", TV1).await;
    producer.send(0, "committed").await;
    assert_eq!(producer.commit().await, OK);
    producer.send(0, "open").await;

    let transactional_ids = vec!["p".to_owned(), "absent".to_owned()];
    let request = DescribeTransactionsRequest { transactional_ids };
    let described = producer.client.call(0, &request).await.transaction_states;
    let open = &described[0];
    assert_eq!((open.error_code, open.transaction_state.as_str()), (OK, "Ongoing"));
    assert_eq!((open.producer_id, open.producer_epoch), (producer.pair.id, producer.pair.epoch));
    assert_eq!(open.transaction_timeout_ms, producer.timeout_ms);
    assert_ne!(open.transaction_start_time_ms, TimestampMs::NONE);
    let topics: Vec<_> = open.topics.iter().map(|it| (&*it.topic, &*it.partitions)).collect();
    assert_eq!(topics, [("t", &[FIRST][..])]);
    assert_eq!(described[1].error_code, ErrorCode::TRANSACTIONAL_ID_NOT_FOUND);

    let topic = DescribeProducersTopic { name: "t".to_owned(), partition_indexes: vec![FIRST] };
    let response = producer.client.call(0, &DescribeProducersRequest { topics: vec![topic] }).await;
    let state = &response.topics[0].partitions[0].active_producers[0];
    assert_eq!((state.coordinator_epoch, state.current_txn_start_offset.get()), (1, 2));
}

/// The marker that aborts the transaction of `pair` in these partitions.
fn abort_marker(pair: ProducerPair, partitions: &[i32]) -> TxnMarker {
    let partition_indexes = partitions.iter().copied().map(PartitionIndex::new).collect();
    TxnMarker {
        producer_id: pair.id,
        producer_epoch: pair.epoch,
        topics: vec![TxnMarkerTopic { name: "t".to_owned(), partition_indexes }],
        ..Default::default()
    }
}

/// The code of each partition of each marker.
async fn write_markers(client: &mut KafkaClient, markers: Vec<TxnMarker>) -> Vec<i16> {
    let markers = client.call(1, &WriteTxnMarkersRequest { markers }).await.markers;
    let results = markers.iter().flat_map(|marker| &marker.topics[0].partitions);
    results.map(|partition| partition.error_code.get()).collect()
}

/// A marker in one partition would tear the transaction.
#[tokio::test]
async fn tool_cannot_end_a_known_transaction() {
    let fixture = start().await;
    let mut producer = RawProducer::start(&fixture, "p", TV2).await;
    producer.send(0, "v").await;
    let abort = abort_marker(producer.pair, &[0, 2]);
    let commit = TxnMarker { transaction_result: true, ..abort.clone() };
    for (marker, expected) in [(abort, [48, 3]), (commit, [42, 42])] {
        assert_eq!(write_markers(&mut producer.client, vec![marker; 2]).await, expected.repeat(2));
    }
    assert_eq!(producer.commit().await, OK);
    assert_eq!(producer.client.read_committed(0).await, ["v"]);
}

#[tokio::test]
async fn tool_aborts_the_transaction_of_a_lost_shard() {
    let mut fixture = start().await;
    let mut lost = RawProducer::start(&fixture, "lost", TV2).await;
    lost.send(0, "orphan").await;
    lost.send(1, "orphan").await;
    lost.client.produce(7, "t", batch(&["plain"])).await;
    assert!(fixture.stop());
    for folder in std::fs::read_dir(fixture.data()).unwrap().map(|entry| entry.unwrap().path()) {
        let metadata = std::fs::read_to_string(folder.join("partition.metadata"));
        if metadata.is_ok_and(|text| text.contains("__consumer_offsets")) {
            std::fs::remove_dir_all(folder).unwrap();
        }
    }
    fixture.restart_with(|config| {
        config.groups.skip_damage = true;
        config.transactions.orphan_check_interval_ms = Millis::new(600_000);
    });
    let mut client = KafkaClient::connect(&fixture).await;
    let marker = abort_marker(lost.pair, &[0]);
    until_async("the shard has loaded, and the orphan is aborted", async || {
        write_markers(&mut client, vec![marker.clone()]).await == [0]
    })
    .await;
    assert_eq!(client.read_committed(0).await, ["plain"]);
    assert_eq!(write_markers(&mut client, vec![marker]).await, [48], "nothing is open any more");
    let other = client.fetch_committed(1).await;
    assert_eq!((other.last_stable_offset.get(), other.high_watermark.get()), (0, 1));
}
