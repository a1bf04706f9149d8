//! Producing as clients do it: in every version, with every `acks`, idempotent or not.

use thalweg_client::AlterTopic;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic, DescribedPartition,
};
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::produce::ProduceRequest;
use thalweg_protocol::kafka::{ErrorCode, decode_response, request_frame};
use thalweg_protocol::{Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, read, values, within};

use crate::kafka::client::{KafkaClient, start_connected, start_with_events};
use crate::kafka::data::{batch, idempotent_batch, produce};

#[tokio::test]
async fn every_version_appends() {
    let (fixture, mut client) = start_connected().await;
    let topic = client.topic(12, "events").await;
    for (offset, version) in (0..).zip(3..=12) {
        let value = format!("v{offset}");
        let produced = client.produce(version, "events", batch(&[&value])).await;
        assert_eq!(
            (produced.error_code, produced.base_offset),
            (ErrorCode::NONE, Offset::new(offset))
        );
    }
    let mut by_id = produce(-1, &[("", batch(&["v10"]))]);
    by_id.topic_data[0].topic_id = topic.topic_id;
    let response = client.call(13, &by_id).await.responses.remove(0);
    assert_eq!(response.topic_id, topic.topic_id);
    assert_eq!(response.partition_responses[0].base_offset, Offset::new(10));
    // The native client reads the same records.
    assert_eq!(values(&read(&fixture.client(), "events", 11).await), numbered("v", 11));
}

#[tokio::test]
async fn topic_of_unknown_id_has_its_own_error() {
    let (_fixture, mut client) = start_connected().await;
    let mut request = produce(-1, &[("", batch(&["lost"]))]);
    request.topic_data[0].topic_id = thalweg_protocol::TopicId::random();
    let response = client.call(13, &request).await;
    let error_code = response.responses[0].partition_responses[0].error_code;
    assert_eq!(error_code, ErrorCode::UNKNOWN_TOPIC_ID);
    let produced = client.produce(9, "missing", batch(&["lost"])).await;
    assert_eq!(produced.error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
}

/// A response to a request with `acks` 0 would be taken for that to the next one.
#[tokio::test]
async fn client_expects_no_response_with_acks_0() {
    let (fixture, mut client) = start_with_events().await;
    client.send(7, &produce(0, &[("events", batch(&["silent"]))])).await;
    client.call(0, &ApiVersionsRequest::default()).await;
    assert_eq!(values(&read(&fixture.client(), "events", 1).await), ["silent"]);
    client.send(7, &produce(0, &[("missing", batch(&["lost"]))])).await;
    client.closed().await;
}

#[tokio::test]
async fn valid_batches_are_stored_beside_invalid_ones() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    create(&fixture.client(), "compacted", 1, &[("cleanup.policy", "compact")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let request = produce(1, &[("compacted", batch(&["no key"])), ("events", batch(&["stored"]))]);
    let response = client.call(8, &request).await;
    let refused = &response.responses[0].partition_responses[0];
    assert_eq!(refused.error_code, ErrorCode::INVALID_RECORD);
    assert_eq!(refused.record_errors[0].batch_index, 0);
    for expected in ["no key", "inherited", "cleanup.policy to delete"] {
        assert!(refused.error_message.as_ref().unwrap().contains(expected), "{refused:?}");
    }
    let stored = &response.responses[1].partition_responses[0];
    assert_eq!((stored.error_code, stored.base_offset), (ErrorCode::NONE, Offset::ZERO));
}

/// Clients report these records as invalid, and tell the application that the others were not.
#[tokio::test]
async fn producer_learns_which_records_lack_a_key() {
    let fixture = Fixture::start();
    create(&fixture.client(), "compacted", 1, &[("cleanup.policy", "compact")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for key in [None, Some(&b"key"[..]), None] {
        builder.try_append(TimestampMs::new(1), key, Some(b"value"), NO_HEADERS).unwrap();
    }
    let records = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
    let response = client.call(10, &produce(-1, &[("compacted", records)])).await;
    let refused = &response.responses[0].partition_responses[0];
    let indexes: Vec<i32> = refused.record_errors.iter().map(|error| error.batch_index).collect();
    assert_eq!((refused.error_code, indexes), (ErrorCode::INVALID_RECORD, vec![0, 2]));
}

#[tokio::test]
async fn invalid_batches_are_not_sent_again() {
    let (_fixture, mut client) = start_with_events().await;
    let response = client.call(7, &produce(2, &[("events", batch(&["v"]))])).await;
    let error_code = response.responses[0].partition_responses[0].error_code;
    assert_eq!(error_code, ErrorCode::INVALID_REQUIRED_ACKS);
    let two = [batch(&["one"]), batch(&["two"])].concat();
    for records in [Vec::new(), two] {
        let produced = client.produce(7, "events", records.into()).await;
        assert_eq!(produced.error_code, ErrorCode::INVALID_RECORD);
    }
}

/// The Java producer is idempotent by default, kafkajs sends such batches with `acks` 1, too.
#[tokio::test]
async fn idempotent_producer_repeats_a_batch() {
    let (_fixture, mut client) = start_with_events().await;
    for (acks, base_offset) in [(-1, 0), (1, 1)] {
        let given = client.call(4, &InitProducerIdRequest::default()).await;
        assert_eq!(given.error_code, ErrorCode::NONE);
        let records =
            idempotent_batch(&["once"], given.producer_id, given.producer_epoch, Sequence::FIRST);
        let request = produce(acks, &[("events", records)]);
        for _ in 0..2 {
            let response = client.call(7, &request).await;
            let produced = &response.responses[0].partition_responses[0];
            assert_eq!(produced.error_code, ErrorCode::NONE);
            assert_eq!(produced.base_offset, Offset::new(base_offset));
        }
    }
}

/// The bytes of the stored batch differ from those that were sent, and after a change of the topic
/// also from those that would be stored now.
#[tokio::test]
async fn producer_repeats_a_recompressed_batch() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[("compression.type", "gzip")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let producer = new_id(&mut client).await;
    let epoch = ProducerEpoch::new(0);
    let sent = idempotent_batch(&["a", "b"], producer, epoch, Sequence::FIRST);
    for codec in ["gzip", "gzip", "zstd", "producer"] {
        let change = AlterTopic::new("events").set("compression.type", codec);
        fixture.client().admin().alter_topic(change).await.unwrap();
        let produced = client.produce(9, "events", sent.clone()).await;
        assert_eq!((produced.error_code, produced.base_offset), (ErrorCode::NONE, Offset::ZERO));
    }
    let other = idempotent_batch(&["a", "c"], producer, epoch, Sequence::FIRST);
    let produced = client.produce(9, "events", other).await;
    assert_eq!(produced.error_code, ErrorCode::INVALID_REQUEST);
    assert_eq!(values(&read(&fixture.client(), "events", 2).await), ["a", "b"]);
}

/// The records get the time of the second attempt.
#[tokio::test]
pub async fn kafkajs_encodes_a_repeated_batch_anew() {
    let (_fixture, mut client) = start_with_events().await;
    let given = client.call(4, &InitProducerIdRequest::default()).await;
    let encode = |time, value: &str| {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        let time = TimestampMs::new(time);
        builder.try_append(time, None, Some(value.as_bytes()), NO_HEADERS).unwrap();
        builder.build(given.producer_id, given.producer_epoch, Sequence::FIRST)
    };
    for time in [1, 2] {
        let produced = client.produce(7, "events", encode(time, "once")).await;
        assert_eq!((produced.error_code, produced.base_offset), (ErrorCode::NONE, Offset::ZERO));
    }
    // After a failed request kafkajs uses its sequence numbers again. Other records must not be
    // taken for a duplicate.
    let produced = client.produce(7, "events", encode(2, "else")).await;
    assert_eq!(produced.error_code, ErrorCode::INVALID_REQUEST, "other records are no duplicate");
}

/// Sends one record of a producer, and returns the error.
async fn send_one(client: &mut KafkaClient, producer: ProducerId, sequence: i32) -> ErrorCode {
    let epoch = ProducerEpoch::new(0);
    let sequence = Sequence::new(sequence);
    let records = idempotent_batch(&["v"], producer, epoch, sequence);
    client.produce(9, "events", records).await.error_code
}

/// Requests a new producer id.
async fn new_id(client: &mut KafkaClient) -> ProducerId {
    client.call(4, &InitProducerIdRequest::default()).await.producer_id
}

/// The partition discards the state of an idle producer, which does not know that.
#[tokio::test]
async fn idle_producer_continues_its_sequence() {
    let fixture = Fixture::start_with(|config| {
        config.storage.retention_check_interval_ms = thalweg_units::Millis::new(20);
    });
    create(&fixture.client(), "events", 1, &[("producer.id.expiration.ms", "1")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let older = new_id(&mut client).await;
    let idle = new_id(&mut client).await;
    assert_eq!(send_one(&mut client, idle, 0).await, ErrorCode::NONE);
    // Accepted once the state of the idle one is discarded. No batch is repeated, which would be
    // another reason.
    let mut sequence = 1_000_000;
    let accepted = async {
        while send_one(&mut client, older, sequence).await != ErrorCode::NONE {
            sequence -= 1;
        }
    };
    within(accepted).await;
    assert_eq!(send_one(&mut client, idle, 1).await, ErrorCode::NONE);
}

/// Sends one record again until it is accepted. Clients repeat a batch after the error that this
/// expects.
async fn send_again(client: &mut KafkaClient, producer: ProducerId, sequence: i32) {
    let accepted = async {
        loop {
            match send_one(client, producer, sequence).await {
                ErrorCode::NONE => return,
                refused => assert_eq!(refused, ErrorCode::LEADER_NOT_AVAILABLE),
            }
        }
    };
    within(accepted).await;
}

/// kafkajs never requests a new id.
#[tokio::test]
async fn producer_continues_in_recreated_topic() {
    let (fixture, mut client) = start_with_events().await;
    let producer = new_id(&mut client).await;
    assert_eq!(send_one(&mut client, producer, 0).await, ErrorCode::NONE);
    fixture.client().admin().delete_topic("events").await.unwrap();
    create(&fixture.client(), "events", 1, &[]).await;
    send_again(&mut client, producer, 1).await;
    assert_eq!(send_one(&mut client, producer, 2).await, ErrorCode::NONE);
    let repeated = send_one(&mut client, producer, 1).await;
    assert_eq!(repeated, ErrorCode::NONE);
    assert_eq!(read(&fixture.client(), "events", 2).await.len(), 2);
}

/// The first batch has failed for a moment. If the next one was stored, their order would change.
#[tokio::test]
async fn batch_waits_for_those_before_it() {
    let (_fixture, mut client) = start_with_events().await;
    let producer = new_id(&mut client).await;
    assert_eq!(send_one(&mut client, producer, 1).await, ErrorCode::LEADER_NOT_AVAILABLE);
    for sequence in [0, 1] {
        assert_eq!(send_one(&mut client, producer, sequence).await, ErrorCode::NONE);
    }
}

/// If their ids were assigned again, the records of new producers would be taken for duplicates.
#[tokio::test]
async fn producer_survives_the_deletion_of_all_data() {
    let mut fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let older = new_id(&mut client).await;
    assert_eq!(send_one(&mut client, older, 0).await, ErrorCode::NONE);
    fixture.abandon();
    std::fs::remove_dir_all(fixture.data()).unwrap();
    fixture.restart_with(|_| {});
    create(&fixture.client(), "events", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let newer = new_id(&mut client).await;
    assert!(newer > older, "{newer} {older}");
    send_again(&mut client, older, 1).await;
    assert_eq!(send_one(&mut client, newer, 0).await, ErrorCode::NONE);
    assert_eq!(read(&fixture.client(), "events", 2).await.len(), 2);
}

/// `kafka-transactions describe-producers` finds out who writes to a partition.
#[tokio::test]
async fn tool_describes_the_producers_of_partitions() {
    let (_fixture, mut client) = start_with_events().await;
    let mut ids = Vec::new();
    for _ in 0..2 {
        let id = client.call(4, &InitProducerIdRequest::default()).await.producer_id;
        assert_eq!(send_one(&mut client, id, 0).await, ErrorCode::NONE);
        ids.push(id);
    }
    assert_eq!(send_one(&mut client, ids[1], 1).await, ErrorCode::NONE);
    let mut describe = async |name: &str, partitions: &[i32]| -> Vec<DescribedPartition> {
        let partition_indexes = partitions.iter().copied().map(PartitionIndex::new).collect();
        let topics = vec![DescribeProducersTopic { name: name.to_owned(), partition_indexes }];
        let response = client.call(0, &DescribeProducersRequest { topics }).await;
        response.topics.into_iter().flat_map(|topic| topic.partitions).collect()
    };
    let described = describe("events", &[0, 1, 0]).await;
    let producers = &described[0].active_producers;
    let last = |index: usize| (producers[index].producer_id, producers[index].last_sequence.get());
    assert_eq!((producers.len(), last(0), last(1)), (2, (ids[0], 0), (ids[1], 1)));
    assert_eq!((producers[0].producer_epoch, producers[0].current_txn_start_offset.get()), (0, -1));
    assert!(producers[0].last_timestamp.get() > 1_000_000_000_000, "the time of the append");
    assert_eq!(described[1].error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    assert_eq!(described[2], described[0]);
    let described = describe("none", &[0]).await;
    assert_eq!(described[0].error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
}

/// Without a producer id, kafkajs sends epoch and sequence 0.
#[tokio::test]
async fn kafkajs_sends_sequence_without_producer_id() {
    let (_fixture, mut client) = start_with_events().await;
    for base_offset in 0..2 {
        let epoch = ProducerEpoch::new(0);
        let sequence = Sequence::FIRST;
        let records = idempotent_batch(&["v"], ProducerId::NONE, epoch, sequence);
        let produced = client.produce(7, "events", records).await;
        assert_eq!(produced.base_offset, Offset::new(base_offset));
    }
}

/// librdkafka and the Java producer have up to five requests in flight.
#[tokio::test]
async fn requests_in_flight_are_stored_in_order() {
    let fixture = Fixture::start();
    for compression in ["producer", "zstd"] {
        let configs = [("compression.type", compression)];
        create(&fixture.client(), compression, 1, &configs).await;
        let mut client = KafkaClient::connect(&fixture).await;
        let producer = new_id(&mut client).await;
        let epoch = ProducerEpoch::new(0);
        let mut sent = Vec::new();
        for (place, value) in (0..).zip(numbered("v", 5)) {
            let records = idempotent_batch(&[&value], producer, epoch, Sequence::new(place));
            sent.push((client.send(9, &produce(-1, &[(compression, records)])).await, place));
        }
        for (correlation_id, place) in sent {
            let (received, response) = client.receive::<ProduceRequest>(9).await;
            let produced = &response.responses[0].partition_responses[0];
            assert_eq!(received, correlation_id);
            assert_eq!(produced.base_offset, Offset::new(place.into()));
        }
        let read = read(&fixture.client(), compression, 5).await;
        assert_eq!(values(&read), numbered("v", 5));
    }
}

/// Old releases of librdkafka need these versions in the list, so they can be sent.
#[tokio::test]
async fn old_record_formats_are_refused_with_a_response() {
    let (_fixture, mut client) = start_with_events().await;
    for version in 0..=2 {
        let request = produce(1, &[("events", batch(&["v"]))]);
        let frame = request_frame(3, 1, None, &request).concat();
        // Versions before 3 have no transactional id, which follows the header here: length, API,
        // version, correlation id and a null client id.
        let header_end = 4 + 2 + 2 + 4 + 2;
        let mut old = [&frame[..header_end], &frame[header_end + 2..]].concat();
        let length = u32::try_from(old.len() - 4).unwrap();
        old[..4].copy_from_slice(&length.to_be_bytes());
        old[7] = version;
        client.send_bytes(&vec![old.into()]).await;
        // The response in version 2 has the form of version 3. Before that, some fields at the end
        // are missing.
        let missing = [12, 8, 0][usize::from(version)];
        let response = [&within(client.frame()).await.unwrap()[..], &[0; 12][..missing]].concat();
        let (_, response) = decode_response::<ProduceRequest>(3, response.into()).unwrap();
        let refused = &response.responses[0].partition_responses[0];
        assert_eq!(refused.error_code, ErrorCode::UNSUPPORTED_VERSION, "version {version}");
    }
}
