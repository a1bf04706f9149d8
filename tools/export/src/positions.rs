//! The state of an export, which its table keeps in a property.
//!
//! A *position* is the next offset to export from one partition. The table has exactly the
//! committed records from its start to that offset, except those in its gaps. Rows and positions
//! change in the same commit.
//!
//! ```text
//!     10 11 12 | 13 14 | 15 16 17 18 | 19 20
//!     ^ start     gap          ^ last  ^ next; 18 is a marker
//! ```

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use thalweg_client::RecordRef;
use thalweg_operations::Failure;
use thalweg_operations::values::printable;
use thalweg_verdicts::table::export;
use thalweg_verdicts::{Finding, Subject};

use crate::table::Table;

/// Its value is [`Positions`] as JSON.
const PROPERTY: &str = "thalweg.positions";

/// The version of that JSON.
const FORMAT: u32 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Positions {
    format: u32,
    pub(crate) topic_id: String,
    /// The `_record.history` of new rows. The positions describe only the rows of this history.
    pub(crate) history: i32,
    /// The subject whose schema is applied to plain JSON.
    pub(crate) value_schema: Option<String>,
    /// The URL of the registry whose ids the records have, or `off`. `None` is the cluster's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) schema_registry: Option<String>,
    /// A missing partition is at offset 0.
    pub(crate) partitions: BTreeMap<i32, ExportPosition>,
    /// Those of all histories, in the order of their commits.
    pub(crate) gaps: Vec<TableGap>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExportPosition {
    pub(crate) start: i64,
    pub(crate) next: i64,
    /// `None` if no record was exported since the start or the last gap. It lies below the start if
    /// the partition has continued from an earlier history.
    pub(crate) last: Option<LastRecord>,
}

/// The marks by which an export recognises the history of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastRecord {
    pub(crate) offset: i64,
    pub(crate) epoch: i32,
    pub(crate) checksum: u32,
}

/// Offsets whose records the table lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableGap {
    pub history: i32,
    pub partition: i32,
    pub start: i64,
    /// The offset after the last.
    pub end: i64,
    pub reason: GapCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GapCause {
    Deleted,
    Damaged,
    /// A new history has begun behind these offsets.
    Skipped,
}

impl Positions {
    /// Those of a table without rows. `starts` has the first offset of each partition.
    pub(crate) fn new(topic_id: String, starts: impl IntoIterator<Item = (i32, i64)>) -> Self {
        let position = |start| ExportPosition { start, next: start, last: None };
        let partitions = starts.into_iter().map(|(index, start)| (index, position(start)));
        Self {
            format: FORMAT,
            topic_id,
            history: 0,
            value_schema: None,
            schema_registry: None,
            partitions: partitions.collect(),
            gaps: Vec::new(),
        }
    }

    /// These first positions as those of the history after `earlier`.
    pub(crate) fn after(self, earlier: &Self) -> Self {
        let history = earlier.history + 1;
        Self { topic_id: self.topic_id, partitions: self.partitions, history, ..earlier.clone() }
    }

    /// Moves a position past offsets whose records the table lacks.
    pub(crate) fn add_gap(&mut self, partition: i32, offsets: Range<i64>, reason: GapCause) {
        let Range { start, end } = offsets;
        let position = self.partitions.entry(partition).or_default();
        assert!(position.next == start && start < end, "a gap begins at the position");
        position.next = end;
        position.last = None;
        let history = self.history;
        let gap = TableGap { history, partition, start, end, reason };
        let is_adjacent =
            |it: &&mut TableGap| **it == TableGap { start: it.start, end: start, ..gap };
        match self.gaps.iter_mut().find(is_adjacent) {
            Some(adjacent) => adjacent.end = end,
            None => self.gaps.push(gap),
        }
    }

    /// The parts of the gaps that `earlier` does not have.
    pub(crate) fn gaps_since(&self, earlier: &Self) -> Vec<TableGap> {
        let ends: HashMap<_, _> =
            earlier.gaps.iter().map(|it| ((it.history, it.partition, it.start), it.end)).collect();
        let new_part = |gap: &TableGap| {
            let known_end = ends.get(&(gap.history, gap.partition, gap.start));
            TableGap { start: *known_end.unwrap_or(&gap.start), ..*gap }
        };
        self.gaps.iter().map(new_part).filter(|gap| gap.start < gap.end).collect()
    }

    pub(crate) fn of(table: &Table) -> Result<Self, Failure> {
        Self::parse(table.properties().get(PROPERTY).map_or("", String::as_str)).map_err(|cause| {
            let location = printable(table.location());
            Failure::failed(format!("cannot read the property {PROPERTY} of {location}: {cause}"))
        })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let positions: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if positions.format != FORMAT {
            return Err("a newer release has written it".to_owned());
        }
        positions.are_ordered().then_some(positions).ok_or_else(|| "offsets are unordered".into())
    }

    pub(crate) fn to_properties(&self) -> HashMap<String, String> {
        assert!(self.are_ordered(), "stored positions are ordered: {self:?}");
        let text = serde_json::to_string(self).expect("positions have only numbers and texts");
        HashMap::from([(PROPERTY.to_owned(), text)])
    }

    pub(crate) fn position(&self, partition: i32) -> ExportPosition {
        self.partitions.get(&partition).copied().unwrap_or_default()
    }

    /// The offsets of a partition whose records the table has, in order. A range may be empty.
    pub(crate) fn covered(&self, partition: i32) -> Vec<Range<i64>> {
        let ExportPosition { mut start, next, .. } = self.position(partition);
        let mut ranges = Vec::new();
        for gap in &self.gaps {
            if gap.history == self.history && gap.partition == partition {
                ranges.push(start..gap.start);
                start = gap.end;
            }
        }
        ranges.push(start..next);
        ranges
    }

    /// Whether start, gaps, last record and next offset of each partition follow each other.
    fn are_ordered(&self) -> bool {
        self.partitions.iter().all(|(&partition, position)| {
            let covered = self.covered(partition);
            let is_newest = |last: LastRecord| {
                covered[covered.len() - 1].contains(&last.offset)
                    || (covered.len() == 1 && (0..position.start).contains(&last.offset))
            };
            covered.iter().all(|range| 0 <= range.start && range.start <= range.end)
                && position.last.is_none_or(is_newest)
        })
    }
}

impl LastRecord {
    /// The checksum covers the record itself, and not its batch, which compaction rewrites.
    pub(crate) fn of(record: &RecordRef<'_>, epoch: i32) -> Self {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&record.timestamp.get().to_be_bytes());
        let headers = record.headers.into_iter().flat_map(|it| [Some(it.key), it.value]);
        for part in [record.key, record.value].into_iter().chain(headers) {
            hasher.update(&part.map_or(u64::MAX, |bytes| bytes.len() as u64).to_be_bytes());
            hasher.update(part.unwrap_or_default());
        }
        Self { offset: record.offset.get(), epoch, checksum: hasher.finalize() }
    }
}

impl TableGap {
    /// `None` for skipped offsets, which the user has named.
    pub(crate) fn finding(&self, topic: &str) -> Option<Finding> {
        let code = match self.reason {
            GapCause::Deleted => export::DELETED_RECORDS,
            GapCause::Damaged => export::SKIPPED_DAMAGE,
            GapCause::Skipped => return None,
        };
        Some(Finding::new(code, self.subject(topic)))
    }

    fn subject(&self, topic: &str) -> Subject {
        let partition = self.partition.cast_unsigned();
        Subject::Records { topic: topic.to_owned(), partition, offsets: self.start..self.end }
    }

    /// A line for the list of a table's gaps.
    pub(crate) fn describe(&self, topic: &str) -> String {
        let cause = match self.reason {
            GapCause::Deleted => "deleted before their export",
            GapCause::Damaged => "damaged",
            GapCause::Skipped => "skipped by --from",
        };
        let history = match self.history {
            0 => String::new(),
            history => format!(" in history {history}"),
        };
        format!("gap: {}{history}: {cause}", self.subject(topic))
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::{Headers, Offset, TimestampMs};

    use super::*;

    /// Every later release must read this text.
    const FIRST_FORMAT: &str = concat!(
        r#"{"format":1,"topic_id":"id","history":1,"value_schema":"orders-value","partitions":"#,
        r#"{"0":{"start":10,"next":19,"last":{"offset":17,"epoch":2,"checksum":7}}},"gaps":["#,
        r#"{"history":0,"partition":0,"start":1,"end":99,"reason":"damaged"},"#,
        r#"{"history":1,"partition":0,"start":13,"end":15,"reason":"deleted"}]}"#
    );

    #[test]
    fn stored_form_is_pinned() {
        let positions = Positions::parse(FIRST_FORMAT).unwrap();
        assert_eq!(positions.to_properties()[PROPERTY], FIRST_FORMAT);
        assert_eq!(positions.covered(0), [10..13, 15..19]);
    }

    #[test]
    fn foreign_positions_are_refused() {
        for (ours, foreign) in [(":1,\"topic", ":2,\"topic"), (":19", ":17"), (":10", ":14")] {
            assert!(Positions::parse(&FIRST_FORMAT.replace(ours, foreign)).is_err(), "{foreign}");
        }
    }

    #[test]
    fn adjacent_gaps_are_joined() {
        let mut positions = Positions::new("id".to_owned(), [(0, 5)]);
        positions.add_gap(0, 5..7, GapCause::Deleted);
        let earlier = positions.clone();
        positions.add_gap(0, 7..9, GapCause::Deleted);
        positions.add_gap(0, 9..10, GapCause::Damaged);
        let offsets =
            |gaps: &[TableGap]| gaps.iter().map(|it| it.start..it.end).collect::<Vec<_>>();
        assert_eq!(offsets(&positions.gaps), [5..9, 9..10]);
        assert_eq!(offsets(&positions.gaps_since(&earlier)), [7..9, 9..10]);
    }

    #[test]
    fn checksum_is_pinned() {
        let headers = Headers::default();
        let record = RecordRef {
            offset: Offset::new(3),
            timestamp: TimestampMs::new(5),
            key: None,
            value: Some(b"a"),
            headers: headers.borrow(),
        };
        assert_eq!(LastRecord::of(&record, 0).checksum, 3_892_361_432);
    }
}
