//! Single writes in Kafka's protocol.

use bytes::Bytes;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::{PartitionIndex, TimestampMs};

/// An open batch with one record, which has a key.
pub fn batch_of(value: &str) -> BatchBuilder {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder
        .try_append(TimestampMs::new(1), Some(b"key"), Some(value.as_bytes()), NO_HEADERS)
        .unwrap();
    builder
}

/// Writes the batch to the first partition.
pub fn produce_request(topic: &str, acks: i16, batch: Bytes) -> ProduceRequest {
    let index = PartitionIndex::new(0);
    let partition_data = vec![ProducePartition { index, records: Some(batch) }];
    let topic = ProduceTopic { name: topic.to_owned(), partition_data, ..Default::default() };
    ProduceRequest { acks, timeout_ms: 30_000, topic_data: vec![topic], ..Default::default() }
}

pub fn write_of(topic: &str, acks: i16, value: &str) -> ProduceRequest {
    produce_request(topic, acks, batch_of(value).build_unsequenced())
}
