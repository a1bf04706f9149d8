//! Finds the consequences of a rescue before it appends anything. Only reads, in both clusters.

use std::collections::BTreeSet;
use std::mem;
use std::ops::Range;

use thalweg_client::{DescribedTopic, Offset};
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::schemas::schema_labels;
use thalweg_operations::values::count;
use thalweg_protocol::batch::Batch;

use super::key_encodings::KeyEncodings;
use super::late_records::LateRecords;
use super::readers::Readers;
use super::schemas::UsedSchemas;
use crate::compare::{Cursor, Logs, Place};
use crate::inventory::Inventory;
use crate::patience::patiently;
use crate::plan::Side;
use crate::settings::{has_policy, setting};
use crate::source::Source;
use crate::verify::read_schemas;

pub(super) struct Survey {
    ours: DescribedTopic,
    readers: Readers,
    schemas: UsedSchemas,
    pub(super) encodings: KeyEncodings,
    /// Of the current partition.
    late: LateRecords,
    /// The time before which records have outlived the topic's retention.
    expiry_ms: i64,
    expired: u64,
    keyed: u64,
    transactional: u64,
    pub(super) hazards: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl Survey {
    pub(super) async fn begin(
        logs: &mut Logs<'_>,
        source: &Source,
        inventory: &Inventory,
        ours: DescribedTopic,
    ) -> Self {
        let mut hazards = Vec::new();
        let readers = patiently(async || Readers::find(source, &ours.name).await).await;
        let readers = readers.unwrap_or_else(|failure| {
            hazards.push(format!("not compared: the groups: {}", failure.into_text()));
            Readers::default()
        });
        let schemas = Box::pin(read_schemas(logs, inventory)).await.map_err(Failure::into_text);
        let encodings =
            schemas.as_ref().map(|both| KeyEncodings::new(both, &ours.name)).unwrap_or_default();
        let schemas = UsedSchemas::new(schemas, &ours);
        let keeps_times =
            setting(&ours, "message.timestamp.type").is_none_or(|kind| kind != "LogAppendTime");
        let expiry_ms = retention(&ours, "retention.ms")
            .filter(|_| keeps_times)
            .map_or(0, |ms| wall_clock().get() - ms);
        Self {
            ours,
            readers,
            schemas,
            encodings,
            late: LateRecords::default(),
            expiry_ms,
            expired: 0,
            keyed: 0,
            transactional: 0,
            hazards,
            warnings: Vec::new(),
        }
    }

    /// Takes each late batch, whether it is rescued or not.
    pub(super) fn count_stored(&mut self, batch: &Batch) {
        self.late.stored += i64::from(batch.header.record_count);
    }

    /// Takes the batch's records that the rescue would append: in `offsets`, and not `superseded`.
    pub(super) fn feed(
        &mut self,
        place: &Place,
        batch: &Batch,
        offsets: &Range<Offset>,
        superseded: &BTreeSet<Offset>,
    ) -> Result<(), Failure> {
        let is_compacted = has_policy(&self.ours, "compact");
        self.late.bytes += batch.bytes().len();
        let mut taken = Vec::new();
        let records = batch.records().map_err(Failure::from_error)?;
        for record in &records {
            let record = record.map_err(Failure::from_error)?;
            if record.offset < offsets.start {
                self.readers.note_skipped(place, record.offset, record.key);
            }
            if !offsets.contains(&record.offset) || superseded.contains(&record.offset) {
                continue;
            }
            taken.push(record.offset);
            self.expired += u64::from((0..self.expiry_ms).contains(&record.timestamp.get()));
            self.keyed += u64::from(record.key.is_some());
            self.transactional += u64::from(batch.header.attributes.is_transactional());
            self.late.note(&record, is_compacted);
            if is_compacted {
                self.encodings.note(record.key, schema_labels(&record)[0]);
            }
            self.schemas.note(&record);
        }
        self.readers.note_taken(place, &taken);
        Ok(())
    }

    pub(super) fn judge_skip(&mut self, place: &Place, skipped: &Range<Offset>, ours: Vec<String>) {
        self.readers.judge_skip(place, skipped, ours, &mut self.hazards);
    }

    /// Takes the keys that were written here from `start` on, once all partitions are fed. A key in
    /// another encoding may lie in a partition without late records.
    pub(super) async fn read_own_keys(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        start: Offset,
    ) -> Result<(), Failure> {
        if self.keyed == 0 || !has_policy(&self.ours, "compact") {
            return Ok(());
        }
        let mut cursor = Cursor::new(Side::Mirror, start, logs.end(Side::Mirror, place).await?);
        while let Some(batch) = logs.next(place, &mut cursor).await? {
            if batch.header.attributes.is_control() {
                continue;
            }
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                let record = record.map_err(Failure::from_error)?;
                self.encodings.note(record.key, schema_labels(&record)[0]);
            }
        }
        Ok(())
    }

    /// Compares the late records at the source's `offsets` with the records that the promoted topic
    /// has from `copied_end` on.
    pub(super) async fn end_partition(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        offsets: Range<Offset>,
        copied_end: Offset,
    ) -> Result<(), Failure> {
        let mut late = mem::take(&mut self.late);
        let is_compacted = has_policy(&self.ours, "compact");
        if is_compacted && late.stored < offsets.end.since(offsets.start) {
            self.hazards.push(format!(
                "{place}: the source has compacted its late records; a key whose tombstone has \
                 expired there keeps its value here, so compare the keys and delete it here"
            ));
        }
        let limit = retention(&self.ours, "retention.bytes");
        if limit.and_then(|it| usize::try_from(it).ok()).is_some_and(|limit| late.bytes > limit) {
            self.hazards.push(format!(
                "{place}: the records exceed retention.bytes, so unread records may be deleted; \
                 raise that setting first"
            ));
        }
        self.hazards.extend(late.key_hazards(logs, place, copied_end..offsets.start).await?);
        let repetitions = Box::pin(late.find_repetitions(logs, place, copied_end)).await?;
        // In a compacted topic, the same value changes nothing.
        let notes = if is_compacted { &mut self.warnings } else { &mut self.hazards };
        notes.extend(repetitions);
        Ok(())
    }

    /// Adds the results about the whole topic, which has this many `partitions` in the source.
    pub(super) fn finish(&mut self, inventory: &Inventory, partitions: usize) {
        self.schemas.judge(inventory, &mut self.hazards, &mut self.warnings);
        self.hazards.extend(self.encodings.hazard());
        self.readers.judge(&mut self.hazards);
        if self.expired > 0 {
            self.hazards.push(format!(
                "retention.ms has passed for {}, which may be deleted unread; raise that setting \
                 first",
                count(self.expired, "record")
            ));
        }
        if self.keyed > 0 && self.ours.partitions.len() > partitions {
            self.hazards.push(format!(
                "the topic has more partitions here, so the keys of {} may belong to other \
                 partitions now, where neither their order nor their compaction applies",
                count(self.keyed, "record")
            ));
        }
        if self.transactional > 0 {
            self.warnings.push(format!(
                "the transactions of {} become visible in parts, and without their groups' offsets; \
                 rescue their other topics, too, unless the application has repeated them here",
                count(self.transactional, "record")
            ));
        }
    }
}

/// `None` if this limit deletes nothing.
fn retention(topic: &DescribedTopic, key: &str) -> Option<i64> {
    let limit: i64 = setting(topic, key)?.parse().ok()?;
    (limit >= 0 && has_policy(topic, "delete")).then_some(limit)
}
