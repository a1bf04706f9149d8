//! Finds late records that MirrorMaker or a restore has brought to the source from here.
//!
//! Such a copy has the key and the value of its original, and its time unless the source sets
//! another. Every late record is looked up.

use std::collections::HashSet;
use std::ops::Range;

use thalweg_client::{Admin, DescribedTopic, Offset, OffsetQuery, TimestampMs};
use thalweg_operations::Failure;
use thalweg_protocol::batch::{Batch, TimestampType};

use super::late_records::{content_hash, timed_hash};
use crate::compare::{CommittedBatches, KEYS_MAX, Logs, Place};
use crate::inventory::Inventory;
use crate::plan::Side;
use crate::settings::has_policy;

/// The late records that are looked up in one reading of the promoted topic.
struct Candidates {
    hashes: HashSet<u64>,
    /// No original is older. Not positive if that is unknown.
    time_ms_min: i64,
}

impl Candidates {
    fn add(&mut self, batch: &Batch, offsets: &Range<Offset>) -> Result<(), Failure> {
        let keeps_times = batch.header.attributes.timestamp_type() == TimestampType::CreateTime;
        let records = batch.records().map_err(Failure::from_error)?;
        for record in &records {
            let record = record.map_err(Failure::from_error)?;
            if !offsets.contains(&record.offset) {
                continue;
            }
            if keeps_times {
                self.hashes.insert(timed_hash(&record));
                self.time_ms_min = self.time_ms_min.min(record.timestamp.get());
            } else {
                self.hashes.insert(content_hash(&record));
                self.time_ms_min = 0;
            }
        }
        Ok(())
    }
}

pub(super) struct ReturnSearch<'a> {
    admin: &'a Admin,
    /// Whether the source has the topic that MirrorMaker keeps in the cluster to which it writes.
    has_mirror_maker: bool,
    is_compacted: bool,
}

impl<'a> ReturnSearch<'a> {
    pub(super) fn new(admin: &'a Admin, inventory: &Inventory, ours: &DescribedTopic) -> Self {
        let has_mirror_maker =
            inventory.sources.keys().any(|name| name.starts_with("mm2-offsets."));
        Self { admin, has_mirror_maker, is_compacted: has_policy(ours, "compact") }
    }

    /// `None` if the source's `late` records are no copies.
    pub(super) async fn hazard(
        &self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        late: Range<Offset>,
    ) -> Result<Option<String>, Failure> {
        let mut theirs = CommittedBatches::new(Side::Source, late.clone());
        loop {
            let mut candidates = Candidates { hashes: HashSet::new(), time_ms_min: i64::MAX };
            while candidates.hashes.len() < KEYS_MAX
                && let Some(batch) = theirs.next(logs, place).await?
            {
                candidates.add(&batch, &late)?;
            }
            if candidates.hashes.is_empty() {
                return Ok(None);
            }
            if let Some(cause) = Box::pin(self.look_up(logs, place, &candidates)).await? {
                return Ok(Some(format!(
                    "{place}: {cause}; if MirrorMaker or a restore has brought the late records to \
                     the source, a rescue repeats them"
                )));
            }
        }
    }

    /// The reason to take one of the candidates for a copy.
    async fn look_up(
        &self,
        logs: &mut Logs<'_>,
        place: &mut Place,
        candidates: &Candidates,
    ) -> Result<Option<&'static str>, Failure> {
        let log_start = logs.start(Side::Mirror, place).await?;
        let end = logs.end(Side::Mirror, place).await?;
        let mut start = log_start;
        if candidates.time_ms_min > 0 {
            let query = OffsetQuery::AtOrAfter(TimestampMs::new(candidates.time_ms_min));
            let found = self.admin.list_offset(&place.name, place.at.partition, query).await?;
            start = if found.offset == Offset::NONE { end } else { found.offset };
        }
        let mut ours = CommittedBatches::new(Side::Mirror, start..end);
        while let Some(batch) = ours.next(logs, place).await? {
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                let record = record.map_err(Failure::from_error)?;
                if candidates.hashes.contains(&timed_hash(&record)) {
                    return Ok(Some("records with the same time, key and value are here already"));
                }
                if candidates.hashes.contains(&content_hash(&record)) {
                    return Ok(Some("records with the same key and value are here already"));
                }
            }
        }
        let may_lack_originals = self.is_compacted || log_start > Offset::ZERO;
        let cause = "the source has MirrorMaker's offsets, and the originals may be removed here";
        Ok((self.has_mirror_maker && may_lack_originals).then_some(cause))
    }
}
