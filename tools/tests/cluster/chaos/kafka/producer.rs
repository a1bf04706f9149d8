//! A producer with `acks=1` and without idempotence, as sarama is by default.

use std::io;
use std::time::Duration;

use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::{PartitionIndex, TimestampMs};
use tokio::time::sleep;

use super::progress::{PlacedRecord, SharedProgress, TOPIC};
use super::router::{BACKOFF, Router, check};

/// Makes at most 50 records per second.
const PAUSE: Duration = Duration::from_millis(20);

/// Below the router's timeout, so that brokers can report their own.
const TIMEOUT_MS: i32 = 2_000;

/// Writes to the busy partitions in turn, until the run ends. A failed record is not sent again.
pub async fn produce(mut router: Router, progress: SharedProgress) {
    let mut partition = 0;
    for number in 0.. {
        if progress.borrow().is_ending && progress.borrow().has_written_everywhere() {
            return;
        }
        partition = (partition + 1) % progress.borrow().busy_partitions;
        if let Ok(offset) = write(&mut router, partition, number).await {
            let record = PlacedRecord { partition, offset, number };
            progress.send_modify(|progress| progress.acknowledged.extend([record]));
            sleep(PAUSE).await;
        } else {
            sleep(BACKOFF).await;
            drop(router.refresh_metadata().await);
        }
    }
}

/// Returns the acknowledged offset.
async fn write(router: &mut Router, partition: i32, number: u64) -> io::Result<i64> {
    let records = {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 10);
        let value = number.to_string();
        builder.try_append(TimestampMs::NONE, None, Some(value.as_bytes()), NO_HEADERS).unwrap();
        builder.build_unsequenced()
    };
    let index = PartitionIndex::new(partition);
    let partition_data = vec![ProducePartition { index, records: Some(records) }];
    let topic = ProduceTopic { name: TOPIC.to_owned(), partition_data, ..Default::default() };
    let topic_data = vec![topic];
    let request =
        ProduceRequest { acks: 1, timeout_ms: TIMEOUT_MS, topic_data, ..Default::default() };
    let response = router.call_leader(partition, 7, &request).await?;
    let produced = &response.responses[0].partition_responses[0];
    check(produced.error_code)?;
    Ok(produced.base_offset.get())
}
