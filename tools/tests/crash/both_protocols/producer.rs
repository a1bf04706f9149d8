//! An idempotent producer in Kafka's protocol, with five requests in flight. After a lost
//! connection it sends all unacknowledged batches again, in their order.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use thalweg_client::Delivered;
use thalweg_harness::DEADLINE;
use thalweg_harness::raw::Connection;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::{PartitionIndex, Sequence, TimestampMs};
use thalweg_test::history::{Journal, RecordId, Sending};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::pause;
use crate::crash::broker_kill::workload::{LASTING, PADDING_BYTES, TOPIC};

/// The number of this producer in the history.
const PRODUCER: u32 = LASTING + 1;

const PARTITIONS: u32 = 3;
const IN_FLIGHT_MAX: usize = 5;

/// Responses after which clients send the batch again. Those behind it are out of order then.
const RETRIABLE: [ErrorCode; 6] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::LEADER_NOT_AVAILABLE,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::REQUEST_TIMED_OUT,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
];

pub struct KafkaProducer {
    stop: Arc<AtomicBool>,
    task: JoinHandle<u64>,
}

impl KafkaProducer {
    pub fn start(address: &str, journal: &Journal) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let publishing = Publishing {
            address: address.to_owned(),
            stop: Arc::clone(&stop),
            next: 0,
            unacknowledged: VecDeque::new(),
            journal: journal.clone(),
        };
        Self { stop, task: tokio::spawn(publishing.run()) }
    }

    /// Stops sending, and waits for the acknowledgement of every record. Returns the number of
    /// records.
    pub async fn finish(self) -> u64 {
        self.stop.store(true, Ordering::Release);
        timeout(DEADLINE, self.task).await.unwrap().unwrap()
    }
}

struct Publishing {
    address: String,
    stop: Arc<AtomicBool>,
    /// The number of the next record.
    next: u32,
    unacknowledged: VecDeque<Sending>,
    journal: Journal,
}

impl Publishing {
    async fn run(mut self) -> u64 {
        let given = loop {
            match self.identify().await {
                Ok(given) if given.error_code == ErrorCode::NONE => break given,
                _ => pause().await,
            }
        };
        while self.publish(&given).await.is_err() {
            pause().await;
        }
        self.next.into()
    }

    async fn identify(&self) -> io::Result<InitProducerIdResponse> {
        let mut connection = Connection::try_connect(&self.address).await?;
        connection.try_kafka(4, &InitProducerIdRequest::default()).await
    }

    /// Publishes on one connection until the producer is stopped. Fails if records have to be sent
    /// again.
    async fn publish(&mut self, given: &InitProducerIdResponse) -> io::Result<()> {
        let mut connection = Connection::try_connect(&self.address).await?;
        let mut in_flight = 0;
        loop {
            if self.unacknowledged.len() < IN_FLIGHT_MAX && !self.stop.load(Ordering::Acquire) {
                let id = RecordId { producer: PRODUCER, number: self.next };
                let sending = self.journal.send(TOPIC, Some(partition(id).get()), id);
                self.unacknowledged.push_back(sending);
                self.next += 1;
            }
            if let Some(sending) = self.unacknowledged.get(in_flight) {
                connection.send_kafka(9, &request(given, sending.record())).await?;
                in_flight += 1;
                continue;
            }
            let Some(id) = self.unacknowledged.front().map(Sending::record) else { return Ok(()) };
            let response = connection.receive_kafka::<ProduceRequest>(9).await?;
            let produced = &response.responses[0].partition_responses[0];
            if RETRIABLE.contains(&produced.error_code) {
                return Err(io::Error::other("to be sent again"));
            }
            assert_eq!(produced.error_code, ErrorCode::NONE, "record {id}: {produced:?}");
            let partition = produced.index;
            let offset = produced.base_offset;
            let delivered = Delivered { partition, offset, timestamp: TimestampMs::NONE };
            self.unacknowledged.pop_front().unwrap().acknowledge(delivered);
            in_flight -= 1;
        }
    }
}

fn partition(id: RecordId) -> PartitionIndex {
    PartitionIndex::new((id.number % PARTITIONS).cast_signed())
}

/// A request with one record, whose partition and sequence number result from its number.
fn request(given: &InitProducerIdResponse, id: RecordId) -> ProduceRequest {
    let index = partition(id);
    let sequence = Sequence::new((id.number / PARTITIONS).cast_signed());
    let records: Bytes = {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        let value = id.value(PADDING_BYTES);
        builder.try_append(TimestampMs::new(1), None, Some(value.as_bytes()), NO_HEADERS).unwrap();
        builder.build(given.producer_id, given.producer_epoch, sequence)
    };
    let partition_data = vec![ProducePartition { index, records: Some(records) }];
    let topic = ProduceTopic { name: TOPIC.to_owned(), partition_data, ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }
}
