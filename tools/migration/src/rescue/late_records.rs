//! Compares the late records of one partition with the committed records that were written here.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use thalweg_client::Offset;
use thalweg_operations::Failure;
use thalweg_operations::schemas::schema_labels;
use thalweg_operations::values::{count, names};
use thalweg_protocol::batch::RecordRef;

use crate::compare::{CommittedBatches, KEYS_MAX, Logs, Place, hash};
use crate::plan::Side;

/// Producers repeat their records soon after a failover, so only this many records of a partition
/// are searched for repetitions, in each cluster.
const COMPARED_MAX: u32 = 100_000;
const KEY_BYTES_SHOWN: usize = 60;
const KEYS_SHOWN: usize = 5;

/// The last late record of a key.
struct LateKey {
    offset: Offset,
    value_hash: u64,
    /// True for a value, until a committed record here shows that no later tombstone has expired.
    may_revive: bool,
}

/// A record here that a late record would replace with another value.
struct Replaced {
    shown_key: String,
    timed_hash: u64,
}

#[derive(Default)]
pub(super) struct LateRecords {
    /// By the hash of the key; only in a compacted topic.
    keys: HashMap<u64, LateKey>,
    replaced: HashMap<u64, Replaced>,
    contents: HashSet<u64>,
    pub(super) bytes: usize,
    /// The number of records in the log, including markers and aborted records.
    pub(super) stored: i64,
}

impl LateRecords {
    pub(super) fn note(&mut self, record: &RecordRef<'_>, is_compacted: bool) {
        if is_compacted && self.keys.len() < KEYS_MAX {
            let last = LateKey {
                offset: record.offset,
                value_hash: value_hash(record),
                may_revive: record.value.is_some(),
            };
            self.keys.insert(hash(&record.key), last);
        }
        if self.contents.len() < COMPARED_MAX as usize {
            self.contents.insert(content_hash(record));
        }
    }

    /// The sentence about late records whose key and value were written here, too.
    pub(super) async fn find_repetitions(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        copied_end: Offset,
    ) -> Result<Option<String>, Failure> {
        let end = logs.end(Side::Mirror, place).await?;
        let end = end.min(copied_end.plus(i64::from(COMPARED_MAX)));
        let mut ours = CommittedBatches::new(Side::Mirror, copied_end..end);
        let mut repeated = 0_u64;
        while !self.contents.is_empty()
            && let Some(batch) = ours.next(logs, place).await?
        {
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                let record = record.map_err(Failure::from_error)?;
                repeated += u64::from(self.contents.remove(&content_hash(&record)));
            }
        }
        Ok((repeated > 0).then(|| {
            format!(
                "{place}: key and value of {} are here already; records that a producer has sent \
                 to both clusters arrive twice",
                count(repeated, "record")
            )
        }))
    }

    /// `handled` are the source's offsets between the copied records and those of this rescue.
    pub(super) async fn key_hazards(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        handled: Range<Offset>,
    ) -> Result<Vec<String>, Failure> {
        let mut hazards = Vec::new();
        if self.keys.len() >= KEYS_MAX {
            hazards.push(format!(
                "{place}: not all keys were compared, so the source's values may replace newer values"
            ));
        }
        let has_gaps = Box::pin(self.find_replaced(logs, place, handled.start)).await?;
        Box::pin(self.forget_rescued(logs, place, handled)).await?;
        if !self.replaced.is_empty() {
            let keys: BTreeSet<_> = self.replaced.values().map(|ours| &ours.shown_key).collect();
            let shown = keys.iter().take(KEYS_SHOWN);
            hazards.push(format!(
                "{place}: the source's values or tombstones replace those here for {}, such \
                 as {}; save the present values, and publish them again afterwards",
                count(self.replaced.len(), "key"),
                names(shown.copied().cloned())
            ));
        }
        if has_gaps && self.keys.values().any(|late| late.may_revive) {
            hazards.push(format!(
                "{place}: records since the promotion have been removed here; a rescued key whose \
                 tombstone was among them comes back, so publish only the keys that are wanted"
            ));
        }
        Ok(hazards)
    }

    /// Reads the records here that may be newer than the late records. Returns whether some of
    /// them have been removed.
    async fn find_replaced(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        copied_end: Offset,
    ) -> Result<bool, Failure> {
        let Some(first) = self.keys.values().map(|late| late.offset).min() else {
            return Ok(false);
        };
        // Copied records may follow the beginning of a transaction that the failover has aborted.
        let start = first.min(copied_end);
        let end = logs.end(Side::Mirror, place).await?;
        let mut ours = CommittedBatches::new(Side::Mirror, start..end);
        while let Some(batch) = ours.next(logs, place).await? {
            let may_be_open = ours.may_be_open(&batch.header);
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                self.compare(&record.map_err(Failure::from_error)?, copied_end, may_be_open);
            }
        }
        Ok(ours.stored < end.since(start))
    }

    /// A transaction that `may_be_open` can add a hazard, but remove none.
    fn compare(&mut self, ours: &RecordRef<'_>, copied_end: Offset, may_be_open: bool) {
        let key_hash = hash(&ours.key);
        let Some(late) = self.keys.get_mut(&key_hash) else { return };
        if ours.offset < late.offset.min(copied_end) {
            return;
        }
        late.may_revive &= may_be_open;
        if value_hash(ours) != late.value_hash {
            let shown_key = show_key(ours.key);
            self.replaced.insert(key_hash, Replaced { shown_key, timed_hash: timed_hash(ours) });
        } else if !may_be_open {
            self.replaced.remove(&key_hash);
        }
    }

    /// A record of an earlier rescue may be replaced. Only its original in the source proves that
    /// no application has written the record here.
    async fn forget_rescued(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        handled: Range<Offset>,
    ) -> Result<(), Failure> {
        let mut theirs = CommittedBatches::new(Side::Source, handled);
        while !self.replaced.is_empty()
            && let Some(batch) = theirs.next(logs, place).await?
        {
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                let record = record.map_err(Failure::from_error)?;
                let key_hash = hash(&record.key);
                let ours = self.replaced.get(&key_hash);
                if ours.is_some_and(|ours| ours.timed_hash == timed_hash(&record)) {
                    self.replaced.remove(&key_hash);
                }
            }
        }
        Ok(())
    }
}

/// The beginning of a key, escaped and quoted for a message.
pub(super) fn show_key(key: Option<&[u8]>) -> String {
    let key = key.unwrap_or_default();
    let beginning = key.get(..KEY_BYTES_SHOWN).unwrap_or(key);
    format!("\"{}\"", beginning.escape_ascii())
}

pub(super) fn content_hash(record: &RecordRef<'_>) -> u64 {
    hash(&(record.key, record.value))
}

pub(super) fn timed_hash(record: &RecordRef<'_>) -> u64 {
    hash(&(record.key, record.value, record.timestamp.get()))
}

/// Includes the schema, which a header may name.
fn value_hash(record: &RecordRef<'_>) -> u64 {
    hash(&(schema_labels(record)[1], record.value))
}
