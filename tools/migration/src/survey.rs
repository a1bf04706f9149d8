//! Finds the consequences of a rescue before it appends anything. Only reads, in both clusters.
//!
//! A *hazard* is a known way in which the rescue repeats work, replaces data, or lets records be
//! misread or deleted; it needs `--force`. A *warning* names a doubt that the logs cannot settle.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem;
use std::ops::Range;

use thalweg_client::{DescribedTopic, Offset, PartitionIndex};
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::schemas::{SchemaMismatch, schema_labels};
use thalweg_operations::values::{count, names};
use thalweg_protocol::batch::{Batch, RecordRef};
use thalweg_protocol::native::SCHEMAS_TOPIC;

use crate::audit::reach;
use crate::inventory::{Action, Inventory, of_source, source_groups};
use crate::key_encodings::KeyEncodings;
use crate::patience::patiently;
use crate::plan::Side;
use crate::settings::setting;
use crate::source::{GroupKind, Source};
use crate::verify::{Cursor, KEYS_MAX, Logs, Place, read_schemas};

/// Producers repeat their records soon after a failover, so only this many records of a partition
/// are searched for repetitions, in each cluster.
const COMPARED_MAX: u32 = 100_000;
const KEY_BYTES_SHOWN: usize = 60;
const KEYS_SHOWN: usize = 5;

/// A group or queue of the source in one partition.
struct Readership {
    name: String,
    is_queue: bool,
    partition: PartitionIndex,
    /// The offset below which it has finished all records.
    start: Offset,
    /// The offset from which it has got no record.
    end: Offset,
}

/// The late records that a group or queue has got.
#[derive(Default)]
struct Delivered {
    records: u64,
    last_offsets: BTreeMap<PartitionIndex, Offset>,
}

/// The late records of the current partition.
#[derive(Default)]
struct LateRecords {
    /// In a compacted topic, the time and [`value_hash`] of the last record by the hash of its key.
    keys: HashMap<u64, (i64, u64)>,
    /// The hashes of key and value.
    contents: HashSet<u64>,
    bytes: usize,
    /// The number of records in the log, including markers and aborted records.
    stored: i64,
}

pub(crate) struct Survey {
    ours: DescribedTopic,
    readers: Vec<Readership>,
    /// By whether it is a queue, and by name, the late records that a reader has got.
    delivered: BTreeMap<(bool, String), Delivered>,
    /// By label, or the reason for which the schemas are not compared.
    mismatches: Result<BTreeMap<Vec<u8>, SchemaMismatch>, String>,
    /// The labels among the mismatches that late records have.
    labels: BTreeSet<Vec<u8>>,
    /// The names of the missing schemas whose labels may be just the beginnings of numbers.
    doubtful: BTreeSet<String>,
    /// By label, the names of the key schemas in whose place producers get other ids here.
    superseded: BTreeMap<Vec<u8>, String>,
    /// The names among those that late keys have.
    superseded_used: BTreeSet<String>,
    encodings: KeyEncodings,
    /// By partition, the offset of the last committed record that is left out.
    last_skipped: BTreeMap<PartitionIndex, Offset>,
    late: LateRecords,
    /// The time before which records have outlived the topic's retention.
    expiry_ms: i64,
    expired: u64,
    keyed: u64,
    labelled: u64,
    transactional: u64,
    pub(crate) hazards: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl Survey {
    pub(crate) async fn begin(
        logs: &mut Logs<'_>,
        source: &Source,
        inventory: &Inventory,
        ours: DescribedTopic,
    ) -> Self {
        let mut hazards = Vec::new();
        let readers = patiently(async || find_readers(source, &ours.name).await).await;
        let readers = readers.unwrap_or_else(|failure| {
            hazards.push(format!("not compared: the groups: {}", failure.into_text()));
            Vec::new()
        });
        let schemas = Box::pin(read_schemas(logs, inventory)).await.map_err(Failure::into_text);
        let superseded = match &schemas {
            Ok([there, here]) if has_policy(&ours, "compact") => {
                there.superseded_keys(here, &ours.name)
            }
            _ => BTreeMap::new(),
        };
        let encodings =
            schemas.as_ref().map(|both| KeyEncodings::new(both, &ours.name)).unwrap_or_default();
        let mismatches = schemas.map(|[there, here]| there.mismatches(&here, &ours.name));
        let keeps_times =
            setting(&ours, "message.timestamp.type").is_none_or(|kind| kind != "LogAppendTime");
        let expiry_ms = retention(&ours, "retention.ms")
            .filter(|_| keeps_times)
            .map_or(0, |ms| wall_clock().get() - ms);
        Self {
            ours,
            readers,
            delivered: BTreeMap::new(),
            mismatches,
            labels: BTreeSet::new(),
            doubtful: BTreeSet::new(),
            superseded,
            superseded_used: BTreeSet::new(),
            encodings,
            last_skipped: BTreeMap::new(),
            late: LateRecords::default(),
            expiry_ms,
            expired: 0,
            keyed: 0,
            labelled: 0,
            transactional: 0,
            hazards,
            warnings: Vec::new(),
        }
    }

    /// Takes each late batch, whether it is rescued or not.
    pub(crate) fn count_stored(&mut self, batch: &Batch) {
        self.late.stored += i64::from(batch.header.record_count);
    }

    /// Takes the batch's records in `offsets`, which the rescue would append.
    pub(crate) fn feed(
        &mut self,
        place: &Place,
        batch: &Batch,
        offsets: &Range<Offset>,
    ) -> Result<(), Failure> {
        let is_compacted = has_policy(&self.ours, "compact");
        self.late.bytes += batch.bytes().len();
        let mut taken = Vec::new();
        let records = batch.records().map_err(Failure::from_error)?;
        for record in &records {
            let record = record.map_err(Failure::from_error)?;
            if record.offset < offsets.start {
                self.last_skipped.insert(place.at.partition, record.offset);
            }
            if !offsets.contains(&record.offset) {
                continue;
            }
            taken.push(record.offset);
            self.expired += u64::from((0..self.expiry_ms).contains(&record.timestamp.get()));
            self.keyed += u64::from(record.key.is_some());
            self.transactional += u64::from(batch.header.attributes.is_transactional());
            if is_compacted && self.late.keys.len() < KEYS_MAX {
                let last = (record.timestamp.get(), value_hash(&record));
                self.late.keys.insert(hash(record.key, None), last);
            }
            if self.late.contents.len() < COMPARED_MAX as usize {
                self.late.contents.insert(hash(record.key, record.value));
            }
            if is_compacted {
                self.encodings.note(record.key, schema_labels(&record)[0]);
            }
            self.note_labels(&record);
        }
        for reader in self.readers.iter().filter(|reader| reader.partition == place.at.partition) {
            if let got @ 1.. = taken.partition_point(|offset| *offset < reader.end) {
                let key = (reader.is_queue, reader.name.clone());
                let delivered = self.delivered.entry(key).or_default();
                delivered.records += got as u64;
                delivered.last_offsets.insert(reader.partition, taken[got - 1]);
            }
        }
        Ok(())
    }

    /// Names the readers that have not finished the `skipped` records, once all batches are fed.
    /// `ours` are the readers of the promoted topic.
    pub(crate) fn judge_skip(&mut self, place: &Place, skipped: &Range<Offset>, ours: Vec<String>) {
        let partition = place.at.partition;
        let last = self.last_skipped.get(&partition).copied();
        let Some(last) = last.filter(|last| skipped.contains(last)) else { return };
        let all: BTreeSet<String> =
            self.readers.iter().map(|it| it.name.clone()).chain(ours).collect();
        for name in all {
            let reader = self
                .readers
                .iter()
                .find(|reader| reader.name == name && reader.partition == partition);
            let first = reader.map_or(skipped.start, |it| it.start.max(skipped.start));
            if first <= last {
                self.hazards.push(format!(
                    "{place}: group or queue {name} has not finished all skipped records from \
                     offset {first} to {last}, and would never get them here; finish them in the \
                     source, or copy them"
                ));
            }
        }
    }

    /// Takes the keys that were written here from `start` on, once all partitions are fed. A key in
    /// another encoding may lie in a partition without late records.
    pub(crate) async fn read_own_keys(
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

    fn note_labels(&mut self, record: &RecordRef<'_>) {
        let labels = schema_labels(record);
        let in_key = labels[0].filter(|label| record.key.is_some_and(|key| key.starts_with(label)));
        self.superseded_used.extend(in_key.and_then(|label| self.superseded.get(label)).cloned());
        for (label, bytes) in labels.into_iter().zip([record.key, record.value]) {
            let Some(label) = label else { continue };
            self.labelled += 1;
            let mismatch = self.mismatches.as_ref().ok().and_then(|all| all.get(label));
            let Some(mismatch) = mismatch else { continue };
            let may_be_number = bytes
                .is_some_and(|bytes| bytes.len() == size_of::<i64>() && bytes.starts_with(label));
            // A missing schema can still be brought afterwards.
            if may_be_number && !mismatch.is_of_topic && !mismatch.is_taken {
                self.doubtful.insert(mismatch.name.clone());
            } else {
                self.labels.insert(label.to_vec());
            }
        }
    }

    /// Compares the late records at the source's `offsets` with the records that the promoted topic
    /// has from `copied_end` on.
    pub(crate) async fn end_partition(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        offsets: Range<Offset>,
        copied_end: Offset,
    ) -> Result<(), Failure> {
        let late = mem::take(&mut self.late);
        if has_policy(&self.ours, "compact") && late.stored < offsets.end.since(offsets.start) {
            self.warnings.push(format!(
                "{place}: the source has compacted its late records; a key whose tombstone has \
                 expired there keeps its value here"
            ));
        }
        if late.keys.len() >= KEYS_MAX {
            self.hazards.push(format!(
                "{place}: not all keys were compared, so the source's values may replace newer values"
            ));
        }
        let limit = retention(&self.ours, "retention.bytes");
        if limit.and_then(|it| usize::try_from(it).ok()).is_some_and(|limit| late.bytes > limit) {
            self.hazards.push(format!(
                "{place}: the records exceed retention.bytes, so unread records may be deleted; \
                 raise that setting first"
            ));
        }
        if late.contents.is_empty() {
            return Ok(());
        }
        Box::pin(self.compare(logs, place, late, copied_end, offsets.start > copied_end)).await
    }

    async fn compare(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        mut late: LateRecords,
        start: Offset,
        is_resumed: bool,
    ) -> Result<(), Failure> {
        let mut end = logs.end(Side::Mirror, place).await?;
        let keys = late.keys.len();
        if keys == 0 {
            end = end.min(start.plus(i64::from(COMPARED_MAX)));
        }
        let mut cursor = Cursor::new(Side::Mirror, start, end);
        let mut stored = 0;
        let mut repeated = 0;
        let mut replaced = BTreeSet::new();
        while let Some(batch) = logs.next(place, &mut cursor).await? {
            stored += i64::from(batch.header.record_count);
            if batch.header.attributes.is_control() {
                continue;
            }
            let is_transactional = batch.header.attributes.is_transactional();
            let may_be_rescued = is_resumed && is_transactional;
            let records = batch.records().map_err(Failure::from_error)?;
            for ours in &records {
                let ours = ours.map_err(Failure::from_error)?;
                repeated += u64::from(late.contents.remove(&hash(ours.key, ours.value)));
                let key_hash = hash(ours.key, None);
                let Some(&(time, value)) = late.keys.get(&key_hash) else { continue };
                if may_be_rescued && ours.timestamp.get() <= time {
                    continue;
                }
                let key = ours.key.unwrap_or_default();
                let entry = (key.get(..KEY_BYTES_SHOWN).unwrap_or(key).to_vec(), key_hash);
                if value_hash(&ours) != value {
                    replaced.insert(entry);
                } else if !is_transactional {
                    // After an aborted transaction, the earlier value would still apply.
                    replaced.remove(&entry);
                }
            }
        }
        if !replaced.is_empty() {
            let shown = replaced.iter().take(KEYS_SHOWN);
            self.hazards.push(format!(
                "{place}: the source's values or tombstones replace those written here for {}, such \
                 as {}; save the present values, and publish them again afterwards",
                count(replaced.len(), "key"),
                names(shown.map(|(key, _)| format!("\"{}\"", key.escape_ascii())))
            ));
        }
        if replaced.len() < keys && stored < end.since(start) {
            self.warnings.push(format!(
                "{place}: records since the promotion have been removed here; a rescued key whose \
                 tombstone was among them comes back"
            ));
        }
        if repeated > 0 {
            self.warnings.push(format!(
                "{place}: key and value of {} are here already; records that a producer has sent \
                 to both clusters arrive twice",
                count(repeated, "record")
            ));
        }
        Ok(())
    }

    /// Adds the results about the whole topic, which has this many `partitions` in the source.
    pub(crate) fn finish(&mut self, inventory: &Inventory, partitions: usize) {
        self.judge_schemas(inventory);
        self.hazards.extend(self.encodings.hazard());
        for ((is_queue, name), Delivered { records, last_offsets }) in &self.delivered {
            let kind = if *is_queue { "queue" } else { "group" };
            let offsets: Vec<_> = last_offsets
                .iter()
                .map(|(partition, offset)| format!("offset {offset} of partition {partition}"))
                .collect();
            self.hazards.push(format!(
                "{kind} {name} has processed up to {} of this rescue in the source, and would \
                 repeat that here; it has got none of them after {}",
                count(*records, "record"),
                offsets.join(", ")
            ));
        }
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

    fn judge_schemas(&mut self, inventory: &Inventory) {
        if self.labelled == 0 {
            return;
        }
        if !inventory.sources.contains_key(SCHEMAS_TOPIC) {
            self.warnings.push(format!(
                "records seem to have schema ids, but the source lists no {SCHEMAS_TOPIC}; if the \
                 clusters use different registries, run `thalweg schema import` first"
            ));
        }
        let all = match &self.mismatches {
            Ok(all) => all,
            Err(cause) => return self.hazards.push(format!("not compared: the schemas: {cause}")),
        };
        let [taken, missing] = [true, false].map(|is_taken| {
            let used = self.labels.iter().filter_map(|label| all.get(label));
            names(used.filter(|it| it.is_taken == is_taken).map(|it| it.name.clone()))
        });
        if !taken.is_empty() {
            self.hazards.push(format!(
                "records would be misread, because their ids have other schemas here: {taken}; \
                 instead, register their schemas here, and publish their JSON with those"
            ));
        }
        let remedy = match inventory.action(SCHEMAS_TOPIC) {
            Action::Promoted => "migrate rescue _schemas",
            Action::Create | Action::Follow(_) => "migrate --once --topic _schemas",
            Action::Leave(_) => "schema import",
        };
        if !self.superseded_used.is_empty() {
            self.hazards.push(format!(
                "deleted or replaced values would come back, because producers here write keys with \
                 other schema ids than {}; instead, publish their JSON with this cluster's key schema",
                names(self.superseded_used.iter().cloned())
            ));
        }
        if !self.doubtful.is_empty() {
            self.warnings.push(format!(
                "keys or values of 8 bytes are taken for numbers; if they have the schemas with {}, \
                 run `thalweg {remedy}`, too",
                names(self.doubtful.iter().cloned())
            ));
        }
        if !missing.is_empty() {
            self.hazards.push(format!(
                "records would be undecodable, because their schemas are missing here: {missing}; \
                 run `thalweg {remedy}` first"
            ));
        }
    }
}

async fn find_readers(source: &Source, topic: &str) -> Result<Vec<Readership>, Failure> {
    let groups = source_groups(source).await.map_err(|error| of_source(&error))?;
    let mut readers = Vec::new();
    for (group, read) in groups.iter().zip(source.group_offsets(&groups).await) {
        let read = read.map_err(|error| of_source(&error))?;
        let is_queue = group.kind == GroupKind::Share;
        let reader = |partition, start, end| Readership {
            name: group.name.clone(),
            is_queue,
            partition,
            start,
            end,
        };
        for stored in read.offsets.iter().filter(|it| it.topic == topic) {
            let end = stored.entries.as_ref().and_then(|entries| reach(stored.offset, entries));
            readers.push(reader(stored.partition, stored.offset, end.unwrap_or(stored.offset)));
        }
        // An open transaction hides the offset, so the group may have read everything or nothing.
        for (_, partition) in read.unstable.iter().filter(|(name, _)| name == topic) {
            readers.push(reader(*partition, Offset::ZERO, Offset::new(i64::MAX)));
        }
    }
    Ok(readers)
}

fn has_policy(topic: &DescribedTopic, policy: &str) -> bool {
    setting(topic, "cleanup.policy").is_some_and(|value| value.contains(policy))
}

/// `None` if this limit deletes nothing.
fn retention(topic: &DescribedTopic, key: &str) -> Option<i64> {
    let limit: i64 = setting(topic, key)?.parse().ok()?;
    (limit >= 0 && has_policy(topic, "delete")).then_some(limit)
}

/// Includes the schema, which a header may name.
fn value_hash(record: &RecordRef<'_>) -> u64 {
    hash(schema_labels(record)[1], record.value)
}

fn hash(key: Option<&[u8]>, value: Option<&[u8]>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (key, value).hash(&mut hasher);
    hasher.finish()
}
