//! Publishes chosen records of one topic to another topic, as for dead letters.

use std::borrow::Cow;
use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Client, ConsumedRecord, Isolation};

use super::check::TopicRules;
use super::draft::Draft;
use super::publisher::Publisher;
use super::shape::Shape;
use crate::read::{self, Place};
use crate::{Failure, FailureKind, values};

/// The most records of one request, which are read one by one.
pub(crate) const REPUBLISHED_MAX: usize = 500;

/// The beginning of the names of the headers that a queue adds to a dead letter.
const LETTER_HEADERS: &str = "__dlq.errors.";

/// A record and its copy.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub struct Republished {
    pub source_partition: i32,
    pub source_offset: i64,
    pub partition: i32,
    pub offset: i64,
}

/// Copies committed records with their bytes, headers and timestamps, each partition in the order
/// of its offsets. A copy keeps its partition if both topics have as many partitions. Checks every
/// record before it publishes the first.
pub fn republish<'a>(
    client: &'a Client,
    publisher: &'a Publisher,
    source: &'a str,
    places: &'a [Place],
    target: &'a str,
) -> BoxFuture<'a, Result<Vec<Republished>, Failure>> {
    Box::pin(copy(client, publisher, source, places, target, draft))
}

/// Like [`republish`], without the headers that a queue has added to its dead letters.
pub fn republish_as_jobs<'a>(
    client: &'a Client,
    publisher: &'a Publisher,
    source: &'a str,
    places: &'a [Place],
    target: &'a str,
) -> BoxFuture<'a, Result<Vec<Republished>, Failure>> {
    Box::pin(copy(client, publisher, source, places, target, job_draft))
}

async fn copy(
    client: &Client,
    publisher: &Publisher,
    source: &str,
    places: &[Place],
    target: &str,
    draft: fn(&ConsumedRecord) -> Result<Draft<'_>, Failure>,
) -> Result<Vec<Republished>, Failure> {
    let places: BTreeSet<Place> = places.iter().copied().collect();
    if !(1..=REPUBLISHED_MAX).contains(&places.len()) {
        return Err(Failure::usage(format!(
            "{} records are chosen; choose 1 to {REPUBLISHED_MAX}, or copy more hits, oldest first, with \
             `thalweg find SOURCE … --count N --format json | tac | thalweg produce TARGET --format json --keep-partitions`",
            values::grouped(places.len())
        )));
    }
    let shape = Shape::new(target);
    let rules = TopicRules::fetch(client, &shape).await?;
    let source_partitions = client.admin().describe_topic_metadata(source).await?.partitions.len();
    let read = |place: Place| {
        read::record(client, source, place.partition, place.offset, Isolation::ReadCommitted)
    };
    // Each record is read twice, so that only one record at a time is in memory.
    for &place in &places {
        let check = async { rules.check(&shape, &draft(&read(place).await?)?) };
        check.await.map_err(|failure| {
            failure.map_text(|text| format!("nothing was published: {place}: {text}"))
        })?;
    }
    let mut copies = Vec::new();
    for &place in &places {
        let partition = (rules.partitions == source_partitions).then_some(place.partition);
        let publish = async {
            publisher.publish_one(client, target, partition, &draft(&read(place).await?)?).await
        };
        let copy = publish.await.map_err(|failure| {
            let done = values::count(copies.len(), "record");
            failure
                .map_text(|text| format!("stopped at {place}, after the {done} before it: {text}"))
        })?;
        copies.push(Republished {
            source_partition: place.partition,
            source_offset: place.offset,
            partition: copy.partition.get(),
            offset: copy.offset.get(),
        });
    }
    Ok(copies)
}

fn job_draft(letter: &ConsumedRecord) -> Result<Draft<'_>, Failure> {
    let mut draft = draft(letter)?;
    draft.headers.retain(|(name, _)| !name.starts_with(LETTER_HEADERS));
    Ok(draft)
}

fn draft(record: &ConsumedRecord) -> Result<Draft<'_>, Failure> {
    let mut headers = Vec::new();
    for header in &record.headers {
        let name = str::from_utf8(header.key).map_err(|_| {
            Failure::new(
                FailureKind::Invalid,
                "the name of a header is not UTF-8, so it cannot be copied",
            )
        })?;
        headers.push((Cow::from(name), header.value.map(Cow::from)));
    }
    Ok(Draft {
        key: record.key.as_deref().map(Cow::from),
        value: record.value.as_deref().map(Cow::from),
        // The producer gives the current time to a record without a timestamp.
        timestamp: (record.timestamp.get() >= 0).then_some(record.timestamp),
        headers,
    })
}
