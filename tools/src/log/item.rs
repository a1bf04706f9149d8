//! The items that `thalweg log dump` prints, as text and as JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use thalweg_operations::values::{self, exact};
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{Batch, RecordRef};
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_units::timestamp;

use super::producers::ProducerRow;
use super::segment::BadRange;

/// One item.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum DumpItem {
    File {
        path: String,
        what: &'static str,
        bytes: u64,
    },
    Batch(BatchItem),
    Record(RecordItem),
    Damage {
        position: u64,
        end: u64,
        reason: String,
    },
    OffsetEntry {
        last_offset: i64,
        position: u32,
    },
    TimeEntry {
        timestamp: i64,
        last_offset: i64,
    },
    TransactionEntry {
        producer: i64,
        first_offset: i64,
        last_offset: i64,
        last_stable_offset: i64,
    },
    /// The part of its segment that an aborted index covers.
    AbortedIndex {
        end_offset: i64,
        segment_bytes: u64,
        /// No transaction that is open at `end_offset` begins below this offset.
        open_from: i64,
    },
    Abort {
        producer: i64,
        first_offset: i64,
        marker_offset: i64,
    },
    /// A run of a key index.
    KeyRun {
        position: u64,
        first_offset: i64,
        end_offset: i64,
        entries: u32,
    },
    KeyEntry {
        hash: u32,
        base_offset: i64,
    },
    LeaderEpoch {
        leader_epoch: i32,
        first_offset: i64,
    },
    Producer(ProducerItem),
    Checkpoint {
        partition: String,
        segment: Option<i64>,
        value: i64,
    },
    Metadata {
        position: usize,
        index: u64,
        term: u64,
        records: Vec<String>,
    },
    Line {
        text: String,
    },
}

/// The header of a batch.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[expect(clippy::struct_excessive_bools, reason = "they are fields of the JSON")]
pub(crate) struct BatchItem {
    position: u64,
    bytes: usize,
    base_offset: i64,
    last_offset: i64,
    records: i32,
    leader_epoch: i32,
    producer: i64,
    producer_epoch: i16,
    base_sequence: i32,
    last_sequence: i32,
    codec: String,
    timestamp_type: String,
    transactional: bool,
    control: bool,
    /// Only for the seal of a promoted mirror.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    seal: bool,
    /// `commit` or `abort`.
    marker: Option<&'static str>,
    /// Kafka's markers have the coordinator's epoch here.
    transaction_number: Option<i32>,
    base_timestamp: i64,
    max_timestamp: i64,
    crc: u32,
    /// Always true in the output: a batch with a wrong checksum is printed as damage instead.
    crc_valid: bool,
}

impl BatchItem {
    pub(super) fn new(position: u64, batch: &Batch) -> Self {
        let header = &batch.header;
        let control = ControlRecord::from_batch(batch).ok().flatten();
        let codec = header.attributes.compression();
        Self {
            position,
            bytes: header.total_bytes(),
            base_offset: header.base_offset.get(),
            last_offset: header.last_offset().get(),
            records: header.record_count,
            leader_epoch: header.leader_epoch.get(),
            producer: header.producer.get(),
            producer_epoch: header.producer_epoch.get(),
            base_sequence: header.base_sequence.get(),
            last_sequence: if header.is_idempotent() { header.last_sequence().get() } else { -1 },
            codec: codec.map_or_else(|error| error.to_string(), |codec| codec.to_string()),
            timestamp_type: header.attributes.timestamp_type().to_string(),
            transactional: header.attributes.is_transactional(),
            control: header.attributes.is_control(),
            seal: header.is_seal(),
            marker: control.map(|control| match control.marker {
                Marker::Abort => "abort",
                Marker::Commit => "commit",
            }),
            transaction_number: control.map(|it| it.coordinator_epoch),
            base_timestamp: header.base_timestamp.get(),
            max_timestamp: header.max_timestamp.get(),
            crc: header.crc,
            crc_valid: true,
        }
    }

    fn text(&self) -> String {
        let producer = match self.producer {
            -1 => "no producer id".to_owned(),
            id => format!(
                "producer {id} epoch {} sequences {}–{}",
                self.producer_epoch, self.base_sequence, self.last_sequence
            ),
        };
        let marks = [
            (self.transactional, "  transactional"),
            (self.control, "  control"),
            (self.seal, ": seal"),
        ];
        let mut marks: String = marks.iter().filter(|(on, _)| *on).map(|(_, mark)| *mark).collect();
        if let Some((marker, number)) = self.marker.zip(self.transaction_number) {
            marks = format!("{marks}: {marker} marker of transaction {number}");
        }
        format!(
            "  @{:<10} offsets {}–{}  {} records  leader epoch {}  {producer}  codec {}  {} bytes  \
             crc {:#010x} valid  {} to {}{marks}",
            self.position,
            self.base_offset,
            self.last_offset,
            self.records,
            self.leader_epoch,
            self.codec,
            self.bytes,
            self.crc,
            timestamp::print(TimestampMs::new(self.base_timestamp)),
            timestamp::print(TimestampMs::new(self.max_timestamp)),
        )
    }
}

/// A row of a producer snapshot: a batch, or without records the producer's last marker. Kafka's
/// snapshots can have a row for a producer without a batch since its last transaction, whose
/// sequence and offset are -1.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ProducerItem {
    producer: i64,
    producer_epoch: i16,
    last_sequence: i32,
    last_offset: i64,
    records: i64,
    appended: i64,
    /// The number in its last marker.
    transaction_number: Option<i32>,
    /// The first offset of its open transaction.
    open_from: Option<i64>,
}

impl ProducerItem {
    pub(super) fn new(row: &ProducerRow) -> Self {
        Self {
            producer: row.producer,
            producer_epoch: row.epoch,
            last_sequence: row.last_sequence,
            last_offset: row.last_offset,
            records: row.records(),
            appended: row.appended,
            transaction_number: row.transaction_number,
            open_from: row.open_from,
        }
    }

    fn text(&self) -> String {
        let Self { producer, producer_epoch, last_sequence, last_offset, records, .. } = *self;
        let appended = timestamp::print(TimestampMs::new(self.appended));
        let content = match self.transaction_number {
            _ if records > 0 => format!(
                "sequences up to {last_sequence} at offset {last_offset}, {records} records, appended {appended}"
            ),
            Some(number) if last_offset >= 0 => {
                format!(
                    "marker of transaction {number} at offset {last_offset}, appended {appended}"
                )
            }
            _ => format!("no batch is remembered, last seen {appended}"),
        };
        let open = self.open_from.map(|first| format!(", transaction open from offset {first}"));
        format!(
            "  producer {producer} epoch {producer_epoch}: {content}{}",
            open.unwrap_or_default()
        )
    }
}

/// A record.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct RecordItem {
    offset: i64,
    timestamp: i64,
    key: Option<String>,
    value: Option<String>,
    headers: Vec<HeaderItem>,
    /// The exact bytes of fields that are not text, as `consume` prints them.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers_base64: Option<Vec<HeaderItem>>,
}

/// A header's name and value.
type HeaderItem = (String, Option<String>);

impl RecordItem {
    pub(super) fn new(record: &RecordRef<'_>) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers = |show: &dyn Fn(&[u8]) -> String| -> Vec<HeaderItem> {
            let headers = record.headers.iter();
            headers.map(|header| (header.key_text().into_owned(), header.value.map(show))).collect()
        };
        let has_exact_headers = record.headers.iter().any(|it| exact(it.value).is_some());
        Self {
            offset: record.offset.get(),
            timestamp: record.timestamp.get(),
            key: record.key.map(text),
            value: record.value.map(text),
            headers: headers(&text),
            key_base64: exact(record.key),
            value_base64: exact(record.value),
            headers_base64: has_exact_headers.then(|| headers(&|bytes| STANDARD.encode(bytes))),
        }
    }

    fn text(&self) -> String {
        let shown = |text: &Option<String>| {
            text.as_ref().map_or_else(|| "null".to_owned(), |text| format!("{text:?}"))
        };
        let headers: Vec<String> =
            self.headers.iter().map(|(name, value)| format!("{name}={}", shown(value))).collect();
        let headers = if headers.is_empty() {
            String::new()
        } else {
            format!("  headers {}", headers.join(","))
        };
        format!(
            "      offset {}  {}  key {}  value {}{headers}",
            self.offset,
            timestamp::print(TimestampMs::new(self.timestamp)),
            shown(&self.key),
            shown(&self.value),
        )
    }
}

impl DumpItem {
    pub(super) fn damage(range: &BadRange) -> Self {
        Self::Damage { position: range.from, end: range.to, reason: range.reason.clone() }
    }

    /// Formats the item for people.
    pub(super) fn text(&self) -> String {
        match self {
            Self::File { path, what, bytes } => format!("{path}: {what}, {}", values::size(*bytes)),
            Self::Batch(batch) => batch.text(),
            Self::Record(record) => record.text(),
            Self::Damage { position, end, reason } => {
                format!("  @{position:<10} DAMAGED up to byte {end}: {reason}")
            }
            Self::OffsetEntry { last_offset, position } => {
                format!("  up to offset {last_offset} at byte {position}")
            }
            Self::TimeEntry { timestamp, last_offset } => {
                format!(
                    "  {} up to offset {last_offset}",
                    timestamp::print(TimestampMs::new(*timestamp))
                )
            }
            Self::TransactionEntry { producer, first_offset, last_offset, last_stable_offset } => {
                format!(
                    "  producer {producer} aborted offsets {first_offset}–{last_offset}, last stable {last_stable_offset}"
                )
            }
            Self::AbortedIndex { end_offset, segment_bytes, open_from } => {
                format!(
                    "  covers {segment_bytes} bytes, up to offset {end_offset}; all transactions below offset {open_from} have ended"
                )
            }
            Self::Abort { producer, first_offset, marker_offset } => {
                format!("  producer {producer} aborted offsets {first_offset}–{marker_offset}")
            }
            Self::KeyRun { position, first_offset, end_offset, entries } => {
                let last_offset = end_offset - 1;
                format!("  @{position:<10} offsets {first_offset}–{last_offset}  {entries} entries")
            }
            Self::KeyEntry { hash, base_offset } => {
                format!("    key hash {hash:08x} in the batch at offset {base_offset}")
            }
            Self::LeaderEpoch { leader_epoch, first_offset } => {
                format!("  leader epoch {leader_epoch} from offset {first_offset}")
            }
            Self::Producer(producer) => producer.text(),
            Self::Checkpoint { partition, segment, value } => {
                let segment =
                    segment.map_or_default(|base| format!(" segment {}", Offset::new(base)));
                format!("  {partition}{segment}: {value}")
            }
            Self::Metadata { position, index, term, records } => {
                format!("  @{position:<10} index {index}  term {term}  {}", records.join(", "))
            }
            Self::Line { text } => format!("  {text}"),
        }
    }
}
