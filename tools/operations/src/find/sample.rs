//! Finds out from a sample whether the keys of a topic have a schema.
//!
//! The key index knows only stored bytes, so it would rule out such keys unseen. A topic whose
//! producers have changed their serializer has them at only one end of its logs.
//!
//! The sample has 16 offsets at both ends of the eight longest partitions.

use std::cmp::Reverse;
use std::time::Duration;

use thalweg_client::{Client, Isolation, PartitionRange};
use thalweg_registry_client::{KEY_SCHEMA_HEADER, schema_id};
use tokio::time::timeout;

use super::request::FindRequest;
use crate::Failure;
use crate::read::{End, ReadRequest, Start};
use crate::sorting::sort_by_key;

/// The sample has this number of offsets at both ends of the longest partitions.
const OFFSETS: i64 = 16;
const PARTITIONS_MAX: usize = 8;

const FETCH_BYTES_MAX: usize = 64 * 1024;

/// `None` if the sample has failed, or has taken longer than `time_max`.
pub(super) async fn has_framed_keys(
    client: Client,
    request: FindRequest,
    time_max: Duration,
) -> Option<bool> {
    let request = ReadRequest {
        partition: request.partition,
        start: Start::At(request.from),
        end: End::Before(request.until),
        isolation: Isolation::ReadUncommitted,
        prefetch_bytes_max: Some(FETCH_BYTES_MAX),
        ..ReadRequest::new(&request.topic)
    };
    timeout(time_max, sample(&client, &request)).await.ok()?.ok()
}

async fn sample(client: &Client, request: &ReadRequest) -> Result<bool, Failure> {
    let length = |range: &PartitionRange| range.offsets.end.since(range.offsets.start);
    let mut newest = request.ranges(client).await?;
    if newest.iter().all(|range| length(range) <= 0) {
        return Ok(false);
    }
    sort_by_key(&mut newest, |range| Reverse(length(range)));
    newest.truncate(PARTITIONS_MAX);
    let mut oldest = newest.clone();
    for (newest, oldest) in newest.iter_mut().zip(&mut oldest) {
        let offsets = length(newest).min(OFFSETS);
        newest.offsets.start = newest.offsets.end.plus(-offsets);
        oldest.offsets.end = oldest.offsets.start.plus(offsets);
    }
    for ends in [newest, oldest] {
        let mut consumer = request.builder(client).ranges(&ends).build().await?;
        while let Some(record) = consumer.next().await {
            let record = record?;
            let is_framed = record.key.as_deref().and_then(schema_id).is_some();
            if is_framed || record.headers.last(KEY_SCHEMA_HEADER).is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
