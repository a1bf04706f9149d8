//! Looks at the records of an export before its heading is written: to find all columns, and to
//! refuse a column that no record has while nothing is written or committed.
//!
//! Named columns usually need only the newest records of the topic. All columns need a pass over
//! the export's records, which may have several versions of a schema.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, ConsumedRecord};
use thalweg_registry_client::{DecodeError, Decoder, SchemaKey};
use tokio::time::timeout;

use super::csv::CsvRows;
use crate::Failure;
use crate::find::{FindRequest, Finder};
use crate::read::{Encoding, End, RangeReader, ReadRequest, newest};

/// The number of the topic's newest records that are examined.
const SAMPLE_RECORDS: usize = 20;

/// The export may not need the partition for which the sample waits.
const SAMPLE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The records that an export will have.
#[derive(Clone, Copy, Debug)]
pub enum ExportedRecords<'a> {
    Range { request: &'a ReadRequest, count_max: u64 },
    Hits(&'a FindRequest),
}

impl CsvRows {
    /// Finds or checks the columns. Errors of reading are left to the export itself.
    pub fn prepare<'a>(
        &'a mut self,
        client: &'a Client,
        records: ExportedRecords<'a>,
        decoder: &'a Decoder,
        encoding: Encoding,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let wants_all = self.wants_all_columns();
            let mut scan = ColumnScan {
                rows: self,
                client,
                decoder,
                encoding,
                examined: 0,
                types: BTreeSet::new(),
            };
            if !wants_all {
                scan.sample(records).await;
            }
            let sampled = scan.examined;
            let is_complete = scan.pass(records).await.is_ok();
            let follows = matches!(records, ExportedRecords::Range { request, .. } if request.end == End::Never);
            // A rare field need not be in the sample.
            if !wants_all && is_complete && !follows && scan.examined == sampled {
                scan.rows.expect_no_rows();
            }
            if wants_all && !scan.rows.has_seen_value() {
                scan.sample(records).await;
            }
            if is_complete { self.check_columns() } else { Ok(()) }
        })
    }
}

struct ColumnScan<'a> {
    rows: &'a mut CsvRows,
    client: &'a Client,
    decoder: &'a Decoder,
    encoding: Encoding,
    /// The number of examined records.
    examined: u64,
    /// The schemas and types whose fields are known.
    types: BTreeSet<(SchemaKey, Option<String>)>,
}

impl ColumnScan<'_> {
    async fn sample(&mut self, records: ExportedRecords<'_>) {
        if !self.rows.needs_examples() {
            return;
        }
        let (topic, partition) = match records {
            ExportedRecords::Range { request, .. } => (&request.topic, request.partition),
            ExportedRecords::Hits(request) => (&request.topic, request.partition),
        };
        let request = ReadRequest { partition, ..ReadRequest::new(topic) };
        let page = timeout(SAMPLE_WAIT_MAX, newest(self.client, &request, SAMPLE_RECORDS)).await;
        for record in page.into_iter().flatten().flat_map(|page| page.records) {
            if self.examine(&record).await.is_err() {
                return;
            }
        }
    }

    /// Examines the export's records until the columns are known.
    async fn pass(&mut self, records: ExportedRecords<'_>) -> Result<(), Failure> {
        match records {
            _ if !self.rows.needs_examples() => {}
            ExportedRecords::Range { request, count_max } => {
                let end = if request.end == End::Never { End::Now } else { request.end };
                // Partitions have no order, so any record may be among the first of the export.
                let is_ordered = request.partition.is_some();
                let mut remaining = if is_ordered { count_max } else { u64::MAX };
                let request = ReadRequest { end, ..request.clone() };
                let mut reader = RangeReader::open(self.client, &request).await?;
                while remaining > 0
                    && self.rows.needs_examples()
                    && let Some(record) = reader.next().await
                {
                    self.examine(&record?).await?;
                    remaining -= 1;
                }
            }
            ExportedRecords::Hits(request) => {
                let request = FindRequest { hits_max: u64::MAX, ..request.clone() };
                let mut finder = Finder::start(self.client, &request).await?;
                while self.rows.needs_examples()
                    && let Some(hits) = finder.next().await?
                {
                    for hit in hits {
                        self.examine(&hit.record).await?;
                    }
                }
            }
        }
        Ok(())
    }

    async fn examine(&mut self, record: &ConsumedRecord) -> Result<(), Failure> {
        let decoded = self.encoding.decode(self.decoder, record).await;
        if let Some(error @ DecodeError::Unavailable { .. }) = decoded.error() {
            return Err(Failure::failed(error.to_string()));
        }
        self.rows.examine(record, &decoded);
        self.examined += 1;
        if let Some(value) = decoded.value.as_ref().filter(|value| value.json.is_ok())
            && self.types.insert((value.schema, value.annotations.type_name.clone()))
        {
            for name in self.decoder.declared_fields(value).await {
                self.rows.add_member(name);
            }
        }
        Ok(())
    }
}
