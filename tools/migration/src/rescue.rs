//! Appends the records that have reached the source after a promotion to the promoted topic.
//!
//! Each transaction has some records and the new end of the rescued records. So a rescue that is
//! killed, repeated or run twice at once appends each record once.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, Client, Offset, Record, Transaction, TransactionalProducer};
use thalweg_operations::migration::{Change, STATE_TOPIC};
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::ProducerId;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{Batch, BatchHeader};

use crate::audit::refresh_findings;
use crate::inventory::{Inventory, of_source};
use crate::mirrors::partition;
use crate::plan::Side;
use crate::promotions::PromotedTopic;
use crate::source::{Boundary, Source, Topic};
use crate::verify::{Cursor, Logs, Place};

/// A transaction takes batches until they have this size.
const TRANSACTION_BYTES: usize = 4 << 20;

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Rescued {
    pub topic: String,
    /// The partitions with offsets that only the source had.
    pub partitions: Vec<RescuedRange>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct RescuedRange {
    pub partition: i32,
    /// The first offset in the source, and the offset after the last.
    pub start: i64,
    pub end: i64,
    /// The committed records among them.
    pub records: u64,
}

struct Rescue<'a> {
    source: &'a Source,
    topic: &'a Topic,
    promoted: PromotedTopic,
    logs: Logs<'a>,
    /// `None` in a dry run.
    producer: Option<TransactionalProducer>,
}

pub fn rescue<'a>(
    admin: &'a Admin,
    source: &'a Source,
    name: &'a str,
    is_dry_run: bool,
) -> LocalBoxFuture<'a, Result<Rescued, Failure>> {
    Box::pin(rescue_topic(admin, source, name, is_dry_run))
}

async fn rescue_topic(
    admin: &Admin,
    source: &Source,
    name: &str,
    is_dry_run: bool,
) -> Result<Rescued, Failure> {
    let mut producer = None;
    if !is_dry_run {
        // This fences an earlier rescue, before its progress is read.
        let id = format!("thalweg-migrate-rescue-{name}");
        producer = Some(Client::from(admin).producer().transactional(id).await?);
    }
    let mut inventory = Inventory::take(admin, source).await?;
    if !is_dry_run {
        inventory.store_promotions(admin).await?;
    }
    let conflict = |cause| Failure::new(FailureKind::Conflict, format!("topic {name} {cause}"));
    if inventory.is_going_back(name) {
        return Err(conflict(
            "has MirrorMaker's copies in the source, because the way back has begun; a rescue would repeat them",
        ));
    }
    let promoted = inventory.promoted.get(name).filter(|_| inventory.has_promoted_topic(name));
    let promoted = promoted.ok_or_else(|| conflict("is no promoted topic of this source"))?.clone();
    let topic = inventory.sources.get(name).ok_or_else(|| conflict("is not in the source"))?;
    let ours = admin.describe_topic_metadata(name).await?;
    if ours.partitions.len() < topic.partitions.len() {
        return Err(conflict(
            "has more partitions in the source; add them with `thalweg topic alter`",
        ));
    }
    let read_bytes = AtomicU64::new(0);
    let logs = Logs::new(admin, source, &read_bytes);
    let mut rescue = Rescue { source, topic, promoted, logs, producer };
    let mut rescued = Rescued { topic: name.to_owned(), ..Rescued::default() };
    for (index, place) in Place::all(topic, ours.id).enumerate() {
        rescue.partition(index, place, &mut rescued).await?;
    }
    if !is_dry_run {
        let refreshed = refresh_findings(admin, source).await;
        rescued.warnings.extend(refreshed.err().map(Failure::into_text));
    }
    Ok(rescued)
}

impl Rescue<'_> {
    async fn partition(
        &mut self,
        index: usize,
        mut place: Place,
        rescued: &mut Rescued,
    ) -> Result<(), Failure> {
        let start = self.promoted.left_from(self.topic, index);
        let asked = [(place.name.clone(), place.at.partition)];
        let stable = self.source.offsets(&asked, Boundary::LastStable).await.remove(0);
        let end = stable.map_err(|error| of_source(&error))?;
        let high_watermark = self.logs.end(Side::Source, &place).await?;
        let log_end =
            self.source.leaders_ends(&asked).await.remove(0).map_err(|error| of_source(&error))?;
        if end.max(start) < log_end {
            rescued.warnings.push(format!(
                "{place}: the source's records from offset {end} on are not committed yet; repeat the rescue later"
            ));
        }
        if end <= start {
            return Ok(());
        }
        let markers = self.markers(&mut place, start..high_watermark).await?;
        let mut cursor = Cursor::new(Side::Source, start, end);
        let mut range = RescuedRange {
            partition: place.at.partition.get(),
            start: start.get(),
            end: end.get(),
            records: 0,
        };
        let mut position = start;
        while position < end {
            let (batches, next) = self.next_batches(&mut place, &mut cursor).await?;
            let committed = batches.iter().filter(|batch| is_committed(&batch.header, &markers));
            range.records += self.append(index, committed.collect(), position..next).await?;
            position = next;
        }
        if cursor.start > start {
            let last = cursor.start.plus(-1);
            rescued
                .warnings
                .push(format!("{place}: the source has deleted records up to offset {last}"));
        }
        rescued.partitions.push(range);
        Ok(())
    }

    async fn markers(
        &mut self,
        place: &mut Place,
        range: Range<Offset>,
    ) -> Result<Markers, Failure> {
        let mut cursor = Cursor::new(Side::Source, range.start, range.end);
        let mut markers = Markers::new();
        while let Some(batch) = self.logs.next(place, &mut cursor).await? {
            if batch.header.attributes.is_control()
                && let Some(record) =
                    ControlRecord::from_batch(&batch).map_err(Failure::from_error)?
            {
                markers.insert((batch.header.producer, batch.header.base_offset), record.marker);
            }
        }
        Ok(markers)
    }

    /// The batches for one transaction, and the offset after them.
    async fn next_batches(
        &mut self,
        place: &mut Place,
        cursor: &mut Cursor,
    ) -> Result<(Vec<Batch>, Offset), Failure> {
        let mut batches = Vec::new();
        let mut bytes = 0;
        while let Some(batch) = self.logs.next(place, cursor).await? {
            let next = batch.header.next_offset();
            bytes += batch.bytes().len();
            batches.push(batch);
            if bytes >= TRANSACTION_BYTES {
                return Ok((batches, next.min(cursor.end)));
            }
        }
        Ok((batches, cursor.end))
    }

    /// Appends the records in `offsets`, and returns their number.
    async fn append(
        &mut self,
        index: usize,
        batches: Vec<&Batch>,
        offsets: Range<Offset>,
    ) -> Result<u64, Failure> {
        let mut transaction = match &mut self.producer {
            Some(producer) => Some(producer.begin().await?),
            None => None,
        };
        let mut count = 0;
        for batch in batches {
            count += send(transaction.as_mut(), &self.topic.name, index, batch, &offsets).await?;
        }
        let Some(mut transaction) = transaction else { return Ok(count) };
        self.promoted.note_rescued(self.topic, index, offsets.end);
        let change = Change::set(self.source.cluster_id(), &self.topic.name, &self.promoted);
        let (key, value) = change.encode();
        let value = value.unwrap_or_default();
        transaction.send(Record::to(STATE_TOPIC).partition(0).key(&key).value(&value)).await?;
        transaction.commit().await?;
        Ok(count)
    }
}

type Markers = BTreeMap<(ProducerId, Offset), Marker>;

/// Compaction removes the batches of an aborted transaction before its marker.
fn is_committed(header: &BatchHeader, markers: &Markers) -> bool {
    let next = markers.range((header.producer, header.base_offset)..).next();
    let marker = next.filter(|((producer, _), _)| *producer == header.producer);
    let is_aborted = marker.is_some_and(|(_, marker)| *marker == Marker::Abort);
    !(header.attributes.is_control() || header.attributes.is_transactional() && is_aborted)
}

/// Sends the batch's records in `offsets`, and returns their number. Without a transaction, only
/// counts them.
async fn send(
    mut transaction: Option<&mut Transaction<'_>>,
    topic: &str,
    index: usize,
    batch: &Batch,
    offsets: &Range<Offset>,
) -> Result<u64, Failure> {
    let mut count = 0;
    let records = batch.records().map_err(Failure::from_error)?;
    for theirs in &records {
        let theirs = theirs.map_err(Failure::from_error)?;
        if !offsets.contains(&theirs.offset) {
            continue;
        }
        count += 1;
        let Some(transaction) = &mut transaction else { continue };
        let headers: Vec<_> =
            theirs.headers.into_iter().map(|header| (header.key_text(), header.value)).collect();
        let mut record = Record::to(topic).partition(partition(index)).timestamp(theirs.timestamp);
        if let Some(key) = theirs.key {
            record = record.key(key);
        }
        if let Some(value) = theirs.value {
            record = record.value(value);
        }
        for (name, value) in &headers {
            record = match value {
                Some(value) => record.header(name, value),
                None => record.header_null(name),
            };
        }
        transaction.send(record).await?;
    }
    Ok(count)
}
