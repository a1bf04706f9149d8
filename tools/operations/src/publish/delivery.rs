//! Sends the records of a checked body, and reports the outcome of each in the form for JSON.

use std::collections::{BTreeMap, VecDeque};

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Delivered, Producer, Receipt, SendError};

use super::body::{Body, BodyParts};
use super::check::YieldPace;
use super::refusal::own_refusal;
use super::schemas::CopyCheck;
use super::shape::LineFormat;
use super::tombstones::TombstoneRouter;
use crate::clock::Started;
use crate::wording::Wording;
use crate::{Failure, FailureKind, values};

/// The most records that wait for their acknowledgement. Sending pauses at this number.
const WAITING_MAX: usize = 64 * 1024;

/// Whether other requests send with the same producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProducerUse {
    Alone,
    Shared,
}

/// The result of [`deliver`].
#[derive(Debug)]
pub(super) struct BodyDelivery {
    pub(super) publication: Publication,
    /// Whether a record was not stored because its batch of several records was refused.
    pub(super) has_refused_batch: bool,
    /// Whether a record has failed by anything other than the final refusal of its batch.
    pub(super) has_send_fault: bool,
}

/// Sends all records and waits for their outcomes. After a failure no further record is sent, so
/// that a body does not wait for one delivery timeout after the other.
#[expect(clippy::too_many_lines, reason = "one pass over the body, which shares its tallies")]
pub(super) async fn deliver(
    producer: &Producer,
    producer_use: ProducerUse,
    shape: &LineFormat,
    body: &Body,
    mut parts: BodyParts<'_>,
    mut copy_check: CopyCheck,
    mut router: TombstoneRouter,
) -> BodyDelivery {
    let started = Started::now();
    let before = producer.stats();
    let mut tally = Tally::default();
    let mut pace = YieldPace::default();
    let mut bytes = 0;
    let mut waiting: VecDeque<(u32, Receipt)> = VecDeque::new();
    let mut unsent = Vec::new();
    let mut copy_warnings = Vec::new();
    while let Ok(Some((line, part))) = parts.read() {
        if pace.is_due(part.len()) {
            tokio::task::yield_now().await;
        }
        let Ok(Some(draft)) = body.draft(shape, &part) else { continue };
        let Ok(kept) = shape.kept_partition(&part) else { continue };
        while waiting.len() >= WAITING_MAX
            && let Some((line, receipt)) = waiting.pop_front()
        {
            tally.settle(line, receipt).await;
        }
        if !tally.failed.is_empty() {
            unsent.push(line);
            continue;
        }
        let checked = async {
            copy_check.check_override(shape, &part, &draft)?;
            for warning in copy_check.warnings(&draft, kept).await? {
                copy_warnings.push(format!("{}: {warning}", body.name(line)));
            }
            let Some(key) = router.key_of(&draft) else { return Ok(vec![kept]) };
            Ok(router.partitions(key).await?.into_iter().map(Some).collect())
        };
        let partitions = checked.await.unwrap_or_else(|failure| {
            tally.add_failed(line, failure);
            Vec::new()
        });
        bytes += part.len() as u64;
        for partition in partitions {
            match producer.send(shape.record(&draft, partition)).await {
                Ok(receipt) => waiting.push_back((line, receipt)),
                Err(error) => tally.add(line, Err(error)),
            }
        }
    }
    // A flush would wait for the records of other requests. The receipts contain its errors.
    if producer_use == ProducerUse::Alone {
        drop(producer.flush().await);
    }
    for (line, receipt) in waiting {
        tally.settle(line, receipt).await;
    }
    tally.add_unsent(unsent);
    let offsets: Vec<StoredRecords> = tally.stored.into_values().collect();
    let records = offsets.iter().map(|it| it.records).sum();
    let time = started.elapsed();
    let after = producer.stats();
    let totals = Published {
        topic: shape.topic.clone(),
        records,
        bytes,
        seconds: time.as_secs_f64(),
        records_per_second: values::rate(records, time),
        batches: after.batches - before.batches,
        sent_bytes: after.bytes - before.bytes,
        retries: after.retries - before.retries,
    };
    let warnings = [copy_warnings, parts.take_warnings()].concat();
    BodyDelivery {
        publication: Publication { totals, offsets, failed: tally.failed, warnings },
        has_refused_batch: tally.has_refused_batch,
        has_send_fault: tally.has_send_fault,
    }
}

/// The outcomes so far.
#[derive(Debug, Default)]
struct Tally {
    stored: BTreeMap<i32, StoredRecords>,
    failed: Vec<FailedLines>,
    has_refused_batch: bool,
    has_send_fault: bool,
}

impl Tally {
    async fn settle(&mut self, line: u32, mut receipt: Receipt) {
        self.add(line, (&mut receipt).await);
        if let Some(error) = own_refusal(&receipt) {
            self.name_invalid_line(line, error.into());
        }
    }

    /// Lets the entry of a failed line tell of this line, unless an earlier line is invalid, too.
    fn name_invalid_line(&mut self, line: u32, failure: Failure) {
        let entry = self.failed.iter_mut().find(|it| it.kind == failure.kind());
        if let Some(entry) = entry.filter(|it| it.invalid_line.is_none()) {
            entry.invalid_line = Some(line);
            entry.message = failure.into_wording();
        }
    }

    fn add(&mut self, line: u32, outcome: Result<Delivered, SendError>) {
        match outcome {
            Ok(delivered) => {
                let partition = delivered.partition.get();
                let offset = delivered.offset.get();
                let first = StoredRecords { partition, offset, last_offset: offset, records: 0 };
                let stored = self.stored.entry(partition).or_insert(first);
                stored.last_offset = offset;
                stored.records += 1;
            }
            Err(error) => {
                match error {
                    SendError::Refused { records, .. } if !error.maybe_stored() => {
                        self.has_refused_batch |= records > 1;
                    }
                    _ => self.has_send_fault = true,
                }
                self.add_failed(line, error.into());
            }
        }
    }

    fn add_failed(&mut self, line: u32, failure: Failure) {
        let kind = failure.kind();
        if let Some(same) = self.failed.iter_mut().find(|it| it.kind == kind) {
            return same.lines.push(line);
        }
        let error = kind.name();
        let message = failure.into_wording();
        self.failed.push(FailedLines {
            kind,
            error,
            message,
            invalid_line: None,
            lines: vec![line],
        });
    }

    fn add_unsent(&mut self, lines: Vec<u32>) {
        for failed in &mut self.failed {
            failed.lines.sort_unstable();
            // A tombstone may have failed in several partitions.
            failed.lines.dedup();
        }
        if let Some(first) = self.failed.first()
            && !lines.is_empty()
        {
            let message = "not sent, because an earlier record has failed".into();
            let kind = first.kind;
            let error = "not_sent".to_owned();
            self.failed.push(FailedLines { kind, error, message, invalid_line: None, lines });
        }
    }
}

/// The totals of the records that were acknowledged.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Published {
    pub topic: String,
    pub records: u64,
    /// The size of the lines that were read.
    pub bytes: u64,
    pub seconds: f64,
    pub records_per_second: u64,
    pub batches: u64,
    /// The size of all batches as they were sent, after compression.
    pub sent_bytes: u64,
    /// The number of retries of batches. Over HTTP, a single record also counts those of the same
    /// user's other records for this topic.
    pub retries: u64,
}

/// The outcome of every record of a body.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Publication {
    #[serde(flatten)]
    pub totals: Published,
    /// The partitions that have stored records.
    pub offsets: Vec<StoredRecords>,
    /// The records without an acknowledgement, by cause; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<FailedLines>,
    /// Signs that the body was meant as other records than those that were stored; absent if there
    /// are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The records that one partition has stored. Records of other producers may lie between them.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub struct StoredRecords {
    pub partition: i32,
    /// The offset of the first record.
    pub offset: i64,
    pub last_offset: i64,
    pub records: u64,
}

/// Records that have failed with the same error.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FailedLines {
    #[serde(skip)]
    pub kind: FailureKind,
    /// The name of the error. With `outcome_unknown` or `not_enough_replicas_after_append` the
    /// records may be stored.
    pub error: String,
    /// The message for `invalid_line`, or else for the first of the records.
    #[schemars(with = "String")]
    pub message: Wording,
    /// The first line for which a broker has refused a whole batch; absent if no line is named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invalid_line: Option<u32>,
    /// The numbers of their lines, from 1.
    pub lines: Vec<u32>,
}
