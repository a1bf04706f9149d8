//! Finds the differences between one version of a table and its topic.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use indicatif::ProgressBar;
use serde::Serialize;
use thalweg_client::{
    Client, ConsumeError, ConsumedBatch, Isolation, Offset, OnCorrupt, OnOutOfRange,
    PartitionRange, RecordRef, StartAt,
};
use thalweg_operations::Failure;

use super::windows::{RowDigest, RowWindows, windows};
use crate::columns::Columns;
use crate::maintenance::ERASED_AT;
use crate::positions::{Positions, TableGap};
use crate::rows::{ExpectedRow, Rows, SchemaSource, stored_rows};
use crate::run::{ends_early, partition_ranges, refusal};
use crate::table::{Table, TableError};

/// Further differences are only counted.
const LISTED_MAX: usize = 20;

const PREFETCH_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default, Serialize)]
pub(super) struct TableComparison {
    pub(super) topic: String,
    pub(super) matching: u64,
    pub(super) missing: u64,
    pub(super) repeated: u64,
    pub(super) extra: u64,
    pub(super) changed: u64,
    /// The rows whose records retention, compaction or an erasure has removed from the topic.
    pub(super) removed: u64,
    /// The rows of earlier histories.
    pub(super) earlier: u64,
    /// The offsets of the topic that are not exported yet.
    pub(super) lag: i64,
    pub(super) differences: Vec<RowDifference>,
    pub(super) gaps: Vec<TableGap>,
}

#[derive(Debug, Serialize)]
pub(super) struct RowDifference {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) kind: &'static str,
}

#[derive(Clone, Copy)]
enum DifferenceKind {
    /// A committed record has no row.
    Missing,
    Repeated,
    /// A row lies outside the positions or in a gap, or its record was aborted.
    Extra,
    Changed,
}

impl TableComparison {
    pub(super) const fn difference_count(&self) -> u64 {
        self.missing + self.repeated + self.extra + self.changed
    }

    fn add(&mut self, kind: DifferenceKind, partition: i32, offset: i64) {
        let (count, kind) = match kind {
            DifferenceKind::Missing => (&mut self.missing, "missing"),
            DifferenceKind::Repeated => (&mut self.repeated, "repeated"),
            DifferenceKind::Extra => (&mut self.extra, "extra"),
            DifferenceKind::Changed => (&mut self.changed, "changed"),
        };
        *count += 1;
        if self.differences.len() < LISTED_MAX {
            self.differences.push(RowDifference { partition, offset, kind });
        }
    }
}

pub(super) struct TableVerifier<'a> {
    client: &'a Client,
    progress: &'a ProgressBar,
    expected: Rows,
    /// An erasure removes the row of a key's tombstone, which the topic keeps.
    may_lack_tombstones: bool,
    found: TableComparison,
}

impl<'a> TableVerifier<'a> {
    pub(super) async fn compare(
        client: &'a Client,
        table: &Table,
        positions: &Positions,
        source: &SchemaSource,
        progress: &'a ProgressBar,
    ) -> Result<TableComparison, Failure> {
        let topic = table.name();
        let described = client.admin().describe_topic_metadata(topic).await?;
        let logs = partition_ranges(client, &described, StartAt::Earliest).await?;
        let ends: BTreeMap<_, _> =
            logs.iter().map(|log| (log.partition.get(), log.log.end.get())).collect();
        if let Some(finding) = ends_early(topic, &described.id.to_string(), positions, &ends) {
            return Err(refusal([finding]));
        }
        let lag = ends.iter().map(|(&partition, end)| end - positions.position(partition).next);
        let mut verifier = Self {
            client,
            progress,
            expected: Rows::new(topic, Columns::of_table(table.metadata())?, source),
            may_lack_tombstones: table.properties().contains_key(ERASED_AT),
            found: TableComparison {
                topic: topic.to_owned(),
                lag: lag.sum(),
                gaps: positions.gaps.clone(),
                ..TableComparison::default()
            },
        };
        let mut stored = verifier.sort_rows(table, positions).await?;
        for log in &logs {
            let partition = log.partition.get();
            for offsets in positions.covered(partition).into_iter().flat_map(windows) {
                let rows = stored.rows(partition, &offsets).map_err(|it| temporary_failure(&it))?;
                verifier.compare_window(log, offsets, rows).await?;
            }
        }
        Ok(verifier.found)
    }

    /// Reads the table, and counts the rows that the positions do not cover.
    async fn sort_rows(
        &mut self,
        table: &Table,
        positions: &Positions,
    ) -> Result<RowWindows, Failure> {
        let covered: BTreeMap<_, _> =
            positions.partitions.keys().map(|&index| (index, positions.covered(index))).collect();
        let mut stored = RowWindows::new().map_err(|it| temporary_failure(&it))?;
        for file in table.files().await? {
            for batch in table.rows(&file).await? {
                for row in stored_rows(&batch.map_err(TableError::from)?)? {
                    let mut ranges = covered.get(&row.partition).into_iter().flatten();
                    let is_covered = ranges.any(|range| range.contains(&row.offset));
                    if row.history < positions.history {
                        self.found.earlier += 1;
                    } else if is_covered && row.history == positions.history {
                        stored.add(row).map_err(|it| temporary_failure(&it))?;
                    } else {
                        self.found.add(DifferenceKind::Extra, row.partition, row.offset);
                    }
                }
            }
            self.progress.inc(file.data.record_count());
        }
        Ok(stored)
    }

    async fn compare_window(
        &mut self,
        log: &PartitionRange,
        offsets: Range<i64>,
        mut rows: Vec<RowDigest>,
    ) -> Result<(), Failure> {
        let partition = log.partition.get();
        let row_count = rows.len() as u64;
        rows.dedup_by(|row, previous| {
            let is_repeated = row.0 == previous.0;
            if is_repeated {
                self.found.add(DifferenceKind::Repeated, partition, row.0);
            }
            is_repeated
        });
        let stored_id = |offset| rows[rows.binary_search_by_key(&offset, |row| row.0).ok()?].2;
        let mut rows = rows.iter().copied().peekable();
        let mut without_record = Vec::new();
        let client = self.client;
        read(client, log, offsets, Isolation::ReadCommitted, async |records| {
            let expected = self.expected.expected(log.partition, records, stored_id).await?;
            for (record, expected) in records.iter().zip(expected) {
                let offset = record.offset.get();
                while let Some((earlier, ..)) = rows.next_if(|row| row.0 < offset) {
                    without_record.push(earlier);
                }
                let digest = rows.next_if(|row| row.0 == offset).map(|row| row.1);
                self.compare_record(partition, record, expected, digest);
            }
            Ok(())
        })
        .await?;
        without_record.extend(rows.map(|row| row.0));
        self.classify(log, &without_record).await?;
        self.progress.inc(row_count);
        Ok(())
    }

    fn compare_record(
        &mut self,
        partition: i32,
        record: &RecordRef<'_>,
        expected: ExpectedRow,
        digest: Option<u64>,
    ) {
        let offset = record.offset.get();
        match digest {
            Some(digest) if expected.matches(digest) => self.found.matching += 1,
            Some(_) => self.found.add(DifferenceKind::Changed, partition, offset),
            None if self.may_lack_tombstones && record.value.is_none() => {}
            None => self.found.add(DifferenceKind::Missing, partition, offset),
        }
    }

    /// Tells the rows of aborted records from those whose records the topic no longer has.
    async fn classify(&mut self, log: &PartitionRange, offsets: &[i64]) -> Result<(), Failure> {
        let Some((first, last)) = offsets.first().zip(offsets.last()) else { return Ok(()) };
        let found = &mut self.found;
        found.removed += offsets.len() as u64;
        read(self.client, log, *first..last + 1, Isolation::ReadUncommitted, async |records| {
            for offset in records.iter().map(|record| record.offset.get()) {
                if offsets.binary_search(&offset).is_ok() {
                    found.removed -= 1;
                    found.add(DifferenceKind::Extra, log.partition.get(), offset);
                }
            }
            Ok(())
        })
        .await
    }
}

/// Calls `visit` with the records of each batch that the log still has within these offsets.
async fn read(
    client: &Client,
    log: &PartitionRange,
    offsets: Range<i64>,
    isolation: Isolation,
    mut visit: impl AsyncFnMut(&[RecordRef<'_>]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut range = log.clone();
    range.start_at(Offset::new(offsets.start));
    range.stop_before(Offset::new(offsets.end));
    if range.offsets.is_empty() {
        return Ok(());
    }
    let builder = client.consumer().ranges([&range]).isolation(isolation);
    let builder = builder.on_out_of_range(OnOutOfRange::Fail).on_corrupt(OnCorrupt::Fail);
    let mut consumer = builder.prefetch_bytes_max(PREFETCH_BYTES_MAX).build().await?;
    while let Some(batch) = consumer.next_batch().await {
        match batch.as_ref().map_err(ConsumeError::clone).and_then(ConsumedBatch::records) {
            Err(ConsumeError::OffsetOutOfRange { offset, log_start, .. }) if offset < log_start => {
                consumer
                    .seek(log.topic.as_str(), log.partition, StartAt::Offset(log_start))
                    .await?;
            }
            records => visit(&records?.iter().collect::<Result<Vec<_>, _>>()?).await?,
        }
    }
    Ok(())
}

fn temporary_failure(error: &io::Error) -> Failure {
    Failure::failed(format!("cannot sort the rows in a temporary file: {error}"))
        .with_hint("TMPDIR names its folder, which needs 24 bytes for each row")
}
