//! Reads one record by its partition and offset.

use thalweg_client::{Client, ConsumeError, ConsumedRecord, Isolation, Offset, StartAt};

use super::bounds::Bounds;
use super::request::{End, ReadRequest};
use crate::{Failure, FailureKind};

/// The record at exactly this offset. If there is none, the failure says why.
pub async fn record(
    client: &Client,
    topic: &str,
    partition: i32,
    offset: i64,
    isolation: Isolation,
) -> Result<ConsumedRecord, Failure> {
    if partition < 0 || offset < 0 {
        return Err(Failure::usage("a partition and an offset are not negative"));
    }
    let end = End::Before(StartAt::Offset(Offset::new(offset.saturating_add(1))));
    let request =
        ReadRequest { partition: Some(partition), end, isolation, ..ReadRequest::new(topic) };
    request.check(client).await?;
    let offset = Offset::new(offset);
    let builder = request.builder(client).assign([(topic, partition, StartAt::Offset(offset))]);
    match builder.build().await?.next().await {
        Some(Ok(record)) if record.offset == offset => return Ok(record),
        None | Some(Ok(_) | Err(ConsumeError::OffsetOutOfRange { .. })) => {}
        Some(Err(error)) => return Err(error.into()),
    }
    let cause = why_missing(client, &request, offset).await?;
    Err(Failure::new(
        FailureKind::NotFound,
        format!("partition {partition} of topic {topic} has no record at offset {offset}: {cause}"),
    ))
}

async fn why_missing(
    client: &Client,
    request: &ReadRequest,
    offset: Offset,
) -> Result<String, Failure> {
    let mut bounds = Bounds::find(client, &request.topic, request.partition).await?;
    for range in bounds.ranges.values() {
        if offset < range.start {
            return Ok(format!("the records before offset {} were deleted", range.start));
        }
        if offset >= range.end {
            return Ok(format!("the partition ends before offset {}", range.end));
        }
    }
    if request.isolation == Isolation::ReadUncommitted {
        return Ok(
            "compaction has removed it, or the offset holds the marker of a transaction".to_owned()
        );
    }
    bounds.end_at_stable(client).await?;
    let cause = if bounds.ranges.values().any(|range| offset >= range.end) {
        "an open transaction holds it back"
    } else {
        "compaction has removed it, its transaction was aborted, or the offset holds the marker of a transaction"
    };
    Ok(cause.to_owned())
}
