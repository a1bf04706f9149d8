//! Records as CSV.
//!
//! Cells have their values, with two exceptions that each get a note: a cell that a spreadsheet
//! would run as a formula gets an apostrophe in front, and binary data is written in hex.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use serde_json::value::RawValue;
use thalweg_client::ConsumedRecord;
use thalweg_registry_client::DecodedRecord;
use thalweg_units::timestamp;

use super::cell::{is_formula, member_cell, members};
use super::unreadable::{UnreadableValues, address};
use crate::read::{ColumnChoice, ValueColumn};
use crate::values::printable;
use crate::{Failure, binary};

/// The one change of text, for readers that get no notes.
pub const GUARD_RULE: &str =
    "a cell that a spreadsheet would run as a formula has an apostrophe in front";

/// Without this mark, Excel reads UTF-8 in a local code page.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The columns that precede those of the value.
const RECORD_HEADINGS: [&str; 4] = ["partition", "offset", "timestamp", "key"];

/// Values that are maps may have any number of names.
const MEMBERS_MAX: usize = 2_000;

/// The most fields that a refusal lists.
const LISTED_MAX: usize = 30;

/// The columns for a record's value.
#[derive(Clone, Debug)]
enum Layout {
    /// The value and the headers.
    Whole,
    /// Each column, and whether a record has had it.
    Named(Vec<(ValueColumn, bool)>),
    /// All `members`.
    Members,
}

/// The rows of one CSV file of records. [`Self::prepare`] comes first, and [`Self::finish`] last.
#[derive(Clone, Debug)]
pub struct CsvRows {
    layout: Layout,
    separator: u8,
    /// The top-level fields of the examined values and of their schemas, each with its place in the
    /// order of appearance.
    members: BTreeMap<String, usize>,
    /// Those of the `members` that are not null in some value.
    filled: BTreeSet<String>,
    has_seen_value: bool,
    unreadable: UnreadableValues,
    has_guarded: bool,
    has_binary: bool,
    /// The notes that were not taken yet.
    notes: Vec<String>,
}

impl CsvRows {
    /// Without `columns`, a row has the whole value and the headers. The default separator is a
    /// comma.
    pub fn new(columns: Option<ColumnChoice>, separator: Option<u8>) -> Self {
        let layout = match columns {
            Some(ColumnChoice::All) => Layout::Members,
            Some(ColumnChoice::Named(columns)) if !columns.0.is_empty() => {
                Layout::Named(columns.0.into_iter().map(|column| (column, false)).collect())
            }
            _ => Layout::Whole,
        };
        Self {
            layout,
            separator: separator.unwrap_or(b','),
            members: BTreeMap::new(),
            filled: BTreeSet::new(),
            has_seen_value: false,
            unreadable: UnreadableValues::default(),
            has_guarded: false,
            has_binary: false,
            notes: Vec::new(),
        }
    }

    pub const fn wants_all_columns(&self) -> bool {
        matches!(self.layout, Layout::Members)
    }

    pub(super) const fn has_seen_value(&self) -> bool {
        self.has_seen_value
    }

    /// Whether [`Self::examine`] can learn more.
    pub(super) fn needs_examples(&self) -> bool {
        match &self.layout {
            Layout::Whole => false,
            Layout::Named(columns) => columns.iter().any(|(_, is_seen)| !is_seen),
            Layout::Members => self.members.len() <= MEMBERS_MAX,
        }
    }

    /// Learns the fields of a record, before the heading is written.
    pub(super) fn examine(&mut self, record: &ConsumedRecord, decoded: &DecodedRecord) {
        let Some(value) = value_of(record, decoded) else { return };
        self.has_seen_value = true;
        if let Layout::Named(columns) = &mut self.layout {
            for (column, is_seen) in columns.iter_mut().filter(|(_, is_seen)| !is_seen) {
                *is_seen = column.csv_cell(value).is_some();
            }
        }
        for (name, field) in members(value).unwrap_or_default() {
            if field.get() != "null" && self.filled.len() <= MEMBERS_MAX {
                self.filled.insert(name.clone());
            }
            self.add_member(name);
        }
    }

    pub(super) fn add_member(&mut self, name: String) {
        let place = self.members.len();
        if place <= MEMBERS_MAX {
            self.members.entry(name).or_insert(place);
        }
    }

    /// Lets any column pass, because the export has no row.
    pub(super) const fn expect_no_rows(&mut self) {
        self.has_seen_value = false;
    }

    /// Whether the column lies in a known field that no value has filled.
    fn is_in_empty_field(&self, column: &ValueColumn) -> bool {
        let field = column.heading.trim_start_matches('.').split(['.', '[']).next();
        field.is_some_and(|field| self.members.contains_key(field) && !self.filled.contains(field))
    }

    /// Refuses columns that the values so far cannot fill.
    pub(super) fn check_columns(&self) -> Result<(), Failure> {
        let problem = match &self.layout {
            _ if !self.has_seen_value => return Ok(()),
            Layout::Members if self.members.is_empty() => {
                "no value is a JSON object, so there are no columns".to_owned()
            }
            Layout::Members if self.members.len() > MEMBERS_MAX => {
                format!("the values have more than {MEMBERS_MAX} fields; name the columns")
            }
            Layout::Named(columns) => {
                let missing =
                    columns.iter().filter(|(it, is_seen)| !is_seen && !self.is_in_empty_field(it));
                let missing: Vec<_> = missing.map(|(column, _)| column.heading.as_str()).collect();
                if missing.is_empty() {
                    return Ok(());
                }
                format!("no record has the column {}", missing.join(", or the column "))
            }
            _ => return Ok(()),
        };
        let hint = match self.member_names().as_slice() {
            [] => "columns need values that are JSON, or whose schema the registry has".to_owned(),
            names => {
                let listed = names.get(..LISTED_MAX).unwrap_or(names).join(", ");
                format!("the values have fields such as {}", printable(&listed))
            }
        };
        Err(Failure::usage(problem).with_hint(hint))
    }

    fn member_names(&self) -> Vec<&str> {
        let by_place: BTreeMap<_, _> =
            self.members.iter().map(|(name, place)| (place, name.as_str())).collect();
        by_place.into_values().collect()
    }

    /// Begins the file. A field of the value keeps its name, so a column of the record gives way:
    /// `key` becomes `record_key`.
    pub fn write_heading(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let of_value: Vec<&str> = match &self.layout {
            Layout::Whole => vec!["value", "headers"],
            Layout::Named(columns) => columns.iter().map(|(it, _)| it.heading.as_str()).collect(),
            Layout::Members => self.member_names(),
        };
        // Databases and spreadsheets ignore the case of a heading.
        let taken: BTreeSet<_> = of_value.iter().map(|name| name.to_lowercase()).collect();
        let unique = |heading: &str| {
            let mut heading = heading.to_owned();
            while taken.contains(&heading) {
                heading.insert_str(0, "record_");
            }
            heading
        };
        let mut cells = Vec::from(RECORD_HEADINGS.map(unique));
        cells.extend(of_value.into_iter().map(str::to_owned));
        self.note_formulas(&cells, || "the heading".to_owned());
        out.write_all(BYTE_ORDER_MARK)?;
        self.write_cells(out, &cells)
    }

    pub fn write(
        &mut self,
        out: &mut dyn Write,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> Result<(), Failure> {
        let key = decoded.key_json().map(str::as_bytes).or(record.key.as_deref());
        let mut cells = vec![
            record.partition.to_string(),
            record.offset.to_string(),
            timestamp::print(record.timestamp),
            self.text(record, key).into_owned(),
        ];
        cells.extend(self.value_cells(record, decoded)?);
        self.note_formulas(&cells, || address(record));
        Ok(self.write_cells(out, &cells)?)
    }

    fn value_cells(
        &mut self,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> Result<Vec<String>, Failure> {
        let value = value_of(record, decoded);
        self.has_seen_value |= value.is_some();
        let value = value.unwrap_or_default();
        let (cells, is_readable) = match &mut self.layout {
            Layout::Whole => {
                return Ok(vec![self.text(record, Some(value)).into(), self.headers(record)]);
            }
            Layout::Named(columns) => {
                let cell = |(column, is_seen): &mut (ValueColumn, bool)| {
                    let cell = column.csv_cell(value);
                    *is_seen |= cell.is_some();
                    cell.unwrap_or_default()
                };
                let is_json = serde_json::from_slice::<&RawValue>(value).is_ok();
                (columns.iter_mut().map(cell).collect(), is_json)
            }
            Layout::Members => {
                let fields = members(value);
                let is_object = fields.is_some();
                (self.member_cells(record, fields.unwrap_or_default())?, is_object)
            }
        };
        if !is_readable && !value.is_empty() {
            let error = decoded.value.as_ref().and_then(|value| value.json.as_ref().err());
            let reason =
                error.map_or_else(|| "it is no JSON object".to_owned(), ToString::to_string);
            self.unreadable.add(record, &reason);
        }
        Ok(cells)
    }

    /// Fails for a field that has appeared since the heading was written.
    fn member_cells(
        &self,
        record: &ConsumedRecord,
        fields: Vec<(String, &RawValue)>,
    ) -> Result<Vec<String>, Failure> {
        let mut cells = vec![String::new(); self.members.len()];
        for (name, field) in fields {
            let Some(&place) = self.members.get(&name) else {
                return Err(Failure::failed(format!(
                    "the record at {} has the new field {}, for which the heading has no column; export again",
                    address(record),
                    printable(&name)
                )));
            };
            cells[place] = member_cell(field);
        }
        Ok(cells)
    }

    fn headers(&mut self, record: &ConsumedRecord) -> String {
        let mut lines = Vec::new();
        for header in &record.headers {
            let name = self.text(record, Some(header.key));
            lines.push(format!("{name}={}", self.text(record, header.value)));
        }
        lines.join("\n")
    }

    /// Text as it is, and binary data as a number or in hex.
    fn text<'a>(&mut self, record: &ConsumedRecord, bytes: Option<&'a [u8]>) -> Cow<'a, str> {
        let bytes = bytes.unwrap_or_default();
        if let Some(text) = binary::text(bytes) {
            return text.into();
        }
        if !std::mem::replace(&mut self.has_binary, true) {
            let first = address(record);
            self.notes.push(format!("binary data is written in hex, first at {first}"));
        }
        binary::readable(bytes).into()
    }

    fn note_formulas(&mut self, cells: &[String], place: impl FnOnce() -> String) {
        if !self.has_guarded && cells.iter().any(|cell| is_formula(cell)) {
            self.has_guarded = true;
            self.notes.push(format!("{GUARD_RULE}, first in {}", place()));
        }
    }

    /// Writes one row of any cells.
    pub fn write_cells(&self, out: &mut dyn Write, cells: &[String]) -> io::Result<()> {
        let mut builder = csv::WriterBuilder::new();
        // With quotes around all text, a spreadsheet that splits at another sign begins no new cell
        // inside of a text. Numbers need quotes only if they may contain the separator.
        let quotes_all = b".+-".contains(&self.separator);
        let style = if quotes_all { csv::QuoteStyle::Always } else { csv::QuoteStyle::NonNumeric };
        builder.terminator(csv::Terminator::CRLF).delimiter(self.separator).quote_style(style);
        // A flush of the library's writer would flush `out` for each row.
        let mut row = builder.buffer_capacity(256).from_writer(Vec::new());
        for cell in cells {
            if is_formula(cell) {
                row.write_field(format!("'{cell}"))?;
            } else {
                row.write_field(cell)?;
            }
        }
        row.write_record(None::<&[u8]>)?;
        out.write_all(&row.into_inner().map_err(csv::IntoInnerError::into_error)?)
    }

    /// The kinds of changes that have first occurred since the last call.
    pub fn take_notes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notes)
    }

    /// Fails if a value has filled no cell.
    pub fn check_values(&self) -> Result<(), Failure> {
        self.unreadable.check("its row has empty cells")
    }

    /// Fails if the rows lack values.
    pub fn finish(&self) -> Result<(), Failure> {
        self.check_values()?;
        self.check_columns()
    }
}

fn value_of<'a>(record: &'a ConsumedRecord, decoded: &'a DecodedRecord) -> Option<&'a [u8]> {
    decoded.value_json().map(str::as_bytes).or(record.value.as_deref())
}
