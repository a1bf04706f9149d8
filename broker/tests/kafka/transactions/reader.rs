//! Reads the topic `t` as Kafka's consumers do with `read_committed`.

use std::collections::HashSet;

use thalweg_harness::until_async;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::kafka::fetch::{FetchRequest, FetchedPartition};

use super::producer::OK;
use crate::kafka::client::KafkaClient;
use crate::kafka::data::fetch;

pub fn fetch_committed(partition: i32, offset: i64, max_wait_ms: i32) -> FetchRequest {
    let mut request = FetchRequest { isolation_level: 1, ..fetch("t", offset, max_wait_ms) };
    request.topics[0].partitions[0].partition = PartitionIndex::new(partition);
    request
}

impl KafkaClient {
    /// Fetches from the beginning, without waiting.
    pub async fn fetch_committed(&mut self, partition: i32) -> FetchedPartition {
        let mut response = self.call(12, &fetch_committed(partition, 0, 0)).await;
        let fetched = response.responses.remove(0).partitions.remove(0);
        assert_eq!(fetched.error_code, OK);
        fetched
    }

    /// Waits until all transactions in the partition have their markers, and returns the committed
    /// values.
    pub async fn read_committed(&mut self, partition: i32) -> Vec<String> {
        let fetched = until_async("no transaction is open", async || {
            let fetched = self.fetch_committed(partition).await;
            (fetched.last_stable_offset == fetched.high_watermark).then_some(fetched)
        });
        committed_values(&fetched.await)
    }
}

/// Skips markers and aborted batches. Like kafkajs, it relies on the order of the aborted
/// transactions.
pub fn committed_values(fetched: &FetchedPartition) -> Vec<String> {
    let mut aborted = fetched.aborted_transactions.as_ref().unwrap().iter().peekable();
    let mut skipped = HashSet::new();
    let mut values = Vec::new();
    for batch in BatchReader::new(fetched.records.clone().unwrap()) {
        let batch = batch.unwrap();
        let header = batch.header;
        while let Some(next) = aborted.next_if(|next| next.first_offset <= header.last_offset()) {
            skipped.insert(next.producer_id);
        }
        if header.attributes.is_control() {
            skipped.remove(&header.producer);
        } else if !skipped.contains(&header.producer) {
            for record in batch.records().unwrap() {
                values.push(String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap());
            }
        }
    }
    values
}
