//! Publishes chosen records of one topic to another topic, as for dead letters.

use std::borrow::Cow;
use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Client, ConsumedRecord, DELIVER_AT_HEADER, Isolation};
use thalweg_registry_client::Decoder;

use super::check::TopicRules;
use super::draft::{Draft, Meanings};
use super::publisher::Publisher;
use super::schema_check::SchemaCheck;
use super::schemas::CopyCheck;
use super::shape::LineFormat;
use crate::read::{self, Encoding, RecordAddress};
use crate::{Failure, FailureKind, Warned, values};

/// The most records of one request, which are read one by one.
pub(crate) const REPUBLISHED_MAX: usize = 500;

/// The beginning of the names of the headers that a queue adds to a dead letter.
const LETTER_HEADERS: &str = "__dlq.errors.";

/// The meaning of the copies.
#[derive(Clone, Copy, Debug)]
pub enum CopyKind {
    Record,
    /// Dead letters become jobs: in the order of their jobs, without their delays, and without the
    /// headers that the queue has added.
    Job,
}

/// The records to copy.
#[derive(Clone, Copy, Debug)]
pub struct CopyRequest<'a> {
    pub source: &'a str,
    pub places: &'a [RecordAddress],
    pub target: &'a str,
    pub kind: CopyKind,
    /// As in [`LineFormat`].
    pub is_confirmed: bool,
}

impl CopyKind {
    fn draft(self, record: &ConsumedRecord) -> Result<Draft<'_>, Failure> {
        match self {
            Self::Record => draft(record),
            Self::Job => job_draft(record),
        }
    }

    /// Copies are published by rank, and then by position. Letters are in the order in which their
    /// jobs have died, so only the offsets of the jobs give the order of a key.
    fn rank(self, record: &ConsumedRecord) -> Option<i64> {
        let offset = match self {
            Self::Record => return None,
            Self::Job => record.headers.last("__dlq.errors.offset")??,
        };
        str::from_utf8(offset).ok()?.parse().ok()
    }
}

/// A record and its copy.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub struct Republished {
    pub source_partition: i32,
    pub source_offset: i64,
    pub partition: i32,
    pub offset: i64,
}

/// Copies committed records with their bytes, headers and timestamps, each partition in the order
/// of its offsets. A copy keeps its partition if both topics have as many partitions, but a
/// tombstone for a compacted topic goes to all partitions of its key. Checks every record before it
/// publishes the first.
pub fn republish<'a>(
    client: &'a Client,
    publisher: &'a Publisher,
    request: CopyRequest<'a>,
) -> BoxFuture<'a, Result<Warned<Vec<Republished>>, Failure>> {
    Box::pin(copy(client, publisher, request))
}

async fn copy(
    client: &Client,
    publisher: &Publisher,
    request: CopyRequest<'_>,
) -> Result<Warned<Vec<Republished>>, Failure> {
    let CopyRequest { source, places, target, kind, is_confirmed } = request;
    let places: BTreeSet<RecordAddress> = places.iter().copied().collect();
    if !(1..=REPUBLISHED_MAX).contains(&places.len()) {
        return Err(Failure::usage(format!(
            "{} records are chosen; choose 1 to {REPUBLISHED_MAX}, or copy more hits, oldest first, with \
             `thalweg find SOURCE … --count N --format json | tac | thalweg produce TARGET --format json --keep-partitions`",
            values::grouped(places.len())
        )));
    }
    let shape = LineFormat { is_confirmed, ..LineFormat::new(target) };
    let rules = TopicRules::fetch(client, &shape).await?;
    let source_partitions = client.admin().describe_topic_metadata(source).await?.partitions.len();
    let read = |place: RecordAddress| {
        read::record(client, source, place.partition, place.offset, Isolation::ReadCommitted)
    };
    let mut schemas = SchemaCheck::new(client, &shape, rules);
    let decoder = Decoder::of_cluster(client.admin());
    let kept = |record: &ConsumedRecord| {
        let is_routed = rules.is_compacted && record.value.is_none();
        (rules.partitions == source_partitions && !is_routed).then(|| record.partition.get())
    };
    let mut copy_check = CopyCheck::new(client, &shape, rules);
    let mut warnings = Vec::new();
    let mut ranked = BTreeSet::new();
    // Each record is read twice, so that only one record at a time is in memory.
    for &place in &places {
        let check = async {
            let record = read(place).await?;
            let mut draft = kind.draft(&record)?;
            rules.check(&shape, &draft)?;
            if draft.value.is_some() {
                rules.check_override(&shape)?;
            }
            draft.meanings = Meanings::of(&Encoding::Text.decode(&decoder, &record).await);
            for warning in copy_check.warnings(&draft, kept(&record)).await? {
                warnings.push(format!("{place}: {warning}"));
            }
            let of_schemas = schemas.check(&shape, &draft).await?;
            warnings.extend(of_schemas.iter().map(|warning| format!("{place}: {warning}")));
            Ok::<_, Failure>(kind.rank(&record))
        };
        let rank = check.await.map_err(|failure| {
            failure.map_text(|text| format!("nothing was published: {place}: {text}"))
        })?;
        ranked.insert((rank, place));
    }
    let mut copies = Vec::new();
    for (_, place) in ranked {
        let publish = async {
            let record = read(place).await?;
            publisher.publish_one(client, target, kept(&record), &kind.draft(&record)?).await
        };
        let copy = publish.await.map_err(|failure| {
            let done = values::count(copies.len(), "record");
            // A refusal would say that nothing was published, and invite a repetition.
            let failure =
                if copies.is_empty() { failure } else { Failure::failed(failure.into_wording()) };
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
    Ok(Warned { result: copies, warnings })
}

fn job_draft(letter: &ConsumedRecord) -> Result<Draft<'_>, Failure> {
    let mut draft = draft(letter)?;
    draft
        .headers
        .retain(|(name, _)| !name.starts_with(LETTER_HEADERS) && name != DELIVER_AT_HEADER);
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
        is_copy: true,
        ..Draft::default()
    })
}
