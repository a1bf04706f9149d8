//! Requests to produce and fetch, with the fields that most tests need.

use bytes::Bytes;
use thalweg_protocol::batch::{
    BatchBuilder, BatchError, BatchReader, Compression, NO_HEADERS, Record,
};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic, FetchedPartition};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic, TopicMetadata};
use thalweg_protocol::kafka::produce::{
    ProducePartition, ProduceRequest, ProduceTopic, ProducedPartition,
};
use thalweg_protocol::{Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs};

use crate::kafka::client::KafkaClient;

/// A batch of records without keys.
pub fn batch(values: &[&str]) -> Bytes {
    idempotent_batch(values, ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
}

pub fn idempotent_batch(
    values: &[&str],
    producer: ProducerId,
    epoch: ProducerEpoch,
    sequence: Sequence,
) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for value in values {
        builder.try_append(TimestampMs::new(1), None, Some(value.as_bytes()), NO_HEADERS).unwrap();
    }
    builder.build(producer, epoch, sequence)
}

/// A request with one batch for partition 0 of each topic.
pub fn produce(acks: i16, topics: &[(&str, Bytes)]) -> ProduceRequest {
    let topic = |(name, records): &(&str, Bytes)| ProduceTopic {
        name: (*name).to_owned(),
        partition_data: vec![ProducePartition {
            index: PartitionIndex::new(0),
            records: Some(records.clone()),
        }],
        ..Default::default()
    };
    let topic_data = topics.iter().map(topic).collect();
    ProduceRequest { acks, timeout_ms: 30_000, topic_data, ..Default::default() }
}

/// A fetch from partition 0 that waits until there is a byte.
pub fn fetch(topic: &str, offset: i64, max_wait_ms: i32) -> FetchRequest {
    let partition = FetchPartition {
        fetch_offset: Offset::new(offset),
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let topic =
        FetchTopic { topic: topic.to_owned(), partitions: vec![partition], ..Default::default() };
    FetchRequest { max_wait_ms, min_bytes: 1, topics: vec![topic], ..Default::default() }
}

impl KafkaClient {
    /// Produces to partition 0 in this version.
    pub async fn produce(
        &mut self,
        version: i16,
        topic: &str,
        records: Bytes,
    ) -> ProducedPartition {
        let response = self.call(version, &produce(-1, &[(topic, records)])).await;
        response.responses[0].partition_responses[0].clone()
    }

    /// Fetches from partition 0 in this version.
    pub async fn fetch(&mut self, version: i16, topic: &str, offset: i64) -> FetchedPartition {
        let response = self.call(version, &fetch(topic, offset, 0)).await;
        assert_eq!((response.error_code, response.session_id), (ErrorCode::NONE, 0));
        response.responses[0].partitions[0].clone()
    }

    /// Asks for one topic, and allows its creation.
    pub async fn topic(&mut self, version: i16, name: &str) -> TopicMetadata {
        let topic = MetadataTopic { name: Some(name.to_owned()), ..Default::default() };
        let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
        self.call(version, &request).await.topics.remove(0)
    }
}

/// The values in whole batches.
pub fn fetched_values(partition: &FetchedPartition) -> Vec<String> {
    let records = partition.records.clone().expect("records are never null");
    let value = |record: Result<Record, BatchError>| {
        String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap()
    };
    let batches = BatchReader::new(records).map(|batch| batch.unwrap().records().unwrap());
    batches.flat_map(|records| records.into_iter().map(value)).collect()
}
