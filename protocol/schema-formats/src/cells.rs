//! Turns the cells of a table into JSON, with the types that a schema gives to their columns.
//!
//! A cell that has two readings is refused. The JSON is then encoded like any other, which checks
//! ranges, symbols and missing fields.
//!
//! These cells have two readings: `1,234`; `1.234` for an integer, or if a decimal comma is likely;
//! `01/02/2030`; a bare number that would be a date from 2052 on, or a timestamp within three years
//! of 1970, as the day numbers of spreadsheets would. Other numbers count in the unit of their Avro
//! field.
//!
//! The same readers take the times and decimals in the strings of JSON, and in searches.
//!
//! An integer has no exponent, in which spreadsheets lose digits. A boolean is `true`, `t`, `yes`,
//! `y`, `1`, `WAHR`, `VRAI` or `VERDADERO`, or their opposites, in any case.

mod number;
mod time;

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

pub use self::number::{DecimalMark, ambiguity};
pub(crate) use self::number::{read_decimal, split_money};
pub use self::time::TimeReader;
pub(crate) use self::time::{
    DURATION_SECONDS_MAX, NANOS_PER_SECOND, TIMESTAMP_SECONDS, TimeUnit, duration_nanos,
    is_below_nanos,
};
use crate::error::{DocumentError, cause, short};
use crate::json::quoted;
use crate::value::Json;

/// The most alternatives of a schema that are tried for a row.
pub(crate) const ROW_TYPES_MAX: usize = 64;

/// The quotation marks, the colon and the comma of a member of JSON.
const SIGNS_PER_CELL: usize = 6;

/// Spreadsheets save a truth value in the language of their user.
const TRUE: [&str; 8] = ["true", "t", "yes", "y", "1", "wahr", "vrai", "verdadero"];
const FALSE: [&str; 8] = ["false", "f", "no", "n", "0", "falsch", "faux", "falso"];

/// Databases and R write these words for a missing value.
const NULL: [&str; 4] = ["null", r"\N", "NA", "N/A"];

/// The way in which a table spells numbers and times.
#[derive(Clone, Copy)]
pub(crate) struct Notation {
    /// Without it, each number has to show its mark, and `1.234` has a decimal point.
    pub(crate) decimal_mark: Option<DecimalMark>,
    pub(crate) time_reader: TimeReader,
}

/// The types of the cells for one schema.
pub(crate) struct CellTypes {
    /// The alternatives for a row.
    pub(crate) rows: Vec<Columns>,
    /// The type of a cell that is a whole key.
    pub(crate) whole: Option<CellColumn>,
}

/// The fields of a record, message or object.
pub(crate) struct Columns {
    named: HashMap<String, CellColumn>,
    /// The names by their [`folded`] forms; `None` if several names have that form.
    similar: HashMap<String, Option<String>>,
    others: Option<CellColumn>,
    /// The headings of the latest row. All rows of a table have the same headings.
    latest: Mutex<Arc<[ResolvedHeading]>>,
}

/// A heading, and the field that it means in its table.
struct ResolvedHeading {
    heading: String,
    field: String,
    /// The field as a string of JSON.
    quoted_field: String,
    column: Option<CellColumn>,
}

/// The meaning of a cell.
pub(crate) enum CellValue<'a> {
    /// The content of a string.
    Text(Cow<'a, str>),
    Json(Cow<'a, str>),
}

impl CellValue<'_> {
    const NULL: Self = Self::Json(Cow::Borrowed("null"));

    pub(crate) fn into_json(self) -> String {
        match self {
            Self::Text(text) => quoted(&text),
            Self::Json(json) => json.into_owned(),
        }
    }
}

#[derive(Clone)]
pub(crate) struct CellColumn {
    pub(crate) kinds: BTreeSet<CellKind>,
    pub(crate) empty: EmptyCell,
}

/// A cell has the first of its column's kinds that it fits, in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CellKind {
    /// Any string, so that `007` keeps its zeros wherever the schema allows that.
    Text,
    Number,
    Integer,
    /// A date or a time, which becomes a number.
    Time(TimeUnit),
    /// A date or a time, which stays a string.
    TimeText(TimeUnit),
    Money,
    Boolean,
    /// An array or an object.
    Json,
    /// A string with a fixed form, such as a symbol, without the spaces around it.
    Word,
}

/// The meaning of an empty cell.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EmptyCell {
    Null,
    Text,
    /// The field is left out, and so has its default.
    Absent,
    Refused,
}

impl Columns {
    pub(crate) fn new(
        named: impl IntoIterator<Item = (String, CellColumn)>,
        others: Option<CellColumn>,
    ) -> Self {
        let named: HashMap<_, _> = named.into_iter().collect();
        let mut similar = HashMap::new();
        for name in named.keys() {
            let entry = similar.entry(folded(name)).and_modify(|rival| *rival = None);
            entry.or_insert_with(|| Some(name.clone()));
        }
        Self { named, similar, others, latest: Mutex::default() }
    }

    pub(crate) fn are_similar(first: &str, second: &str) -> bool {
        folded(first) == folded(second)
    }

    /// The name of the field that a heading means: `Order ID` may stand for `order_id`.
    fn field<'a>(&'a self, heading: &'a str) -> &'a str {
        if self.named.contains_key(heading) {
            return heading;
        }
        self.similar.get(&folded(heading)).and_then(Option::as_deref).unwrap_or(heading)
    }

    fn column(&self, field: &str) -> Option<&CellColumn> {
        self.named.get(field).or(self.others.as_ref())
    }

    pub(crate) fn has_numbers(&self, heading: &str) -> bool {
        self.column(self.field(heading)).is_some_and(CellColumn::has_numbers)
    }

    fn resolve(&self, cells: &[[Cow<'_, str>; 2]]) -> Arc<[ResolvedHeading]> {
        let headings = || cells.iter().map(|[heading, _]| &**heading);
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        if !latest.iter().map(|resolved| resolved.heading.as_str()).eq(headings()) {
            let taken: HashSet<_> = headings().collect();
            let resolve = |heading| {
                let field = Some(self.field(heading)).filter(|field| !taken.contains(field));
                let field = field.unwrap_or(heading);
                ResolvedHeading {
                    heading: heading.to_owned(),
                    field: field.to_owned(),
                    quoted_field: quoted(field),
                    column: self.column(field).cloned(),
                }
            };
            *latest = headings().map(resolve).collect();
        }
        Arc::clone(&latest)
    }

    /// An object with the members in the order of the cells, which each follow their heading. A
    /// cell without a field stays text.
    pub(crate) fn json(
        &self,
        cells: &[[Cow<'_, str>; 2]],
        notation: Notation,
    ) -> Result<Vec<u8>, String> {
        let bytes = cells.iter().map(|[heading, cell]| heading.len() + cell.len() + SIGNS_PER_CELL);
        let mut json = Vec::with_capacity(bytes.sum::<usize>() + 1);
        json.push(b'{');
        for (resolved, [_, cell]) in self.resolve(cells).iter().zip(cells) {
            let value = match &resolved.column {
                Some(column) => column.value(cell, notation),
                None => Ok(Some(CellValue::Text(Cow::Borrowed(cell)))),
            };
            let in_field = |reason| DocumentError::new(reason).in_member(&resolved.field);
            let Some(value) = value.map_err(in_field)? else { continue };
            if json.len() > 1 {
                json.push(b',');
            }
            json.extend_from_slice(resolved.quoted_field.as_bytes());
            json.push(b':');
            match value {
                CellValue::Text(text) => serde_json::to_writer(&mut json, &text).map_err(cause)?,
                CellValue::Json(text) => json.extend_from_slice(text.as_bytes()),
            }
        }
        json.push(b'}');
        Ok(json)
    }
}

impl CellColumn {
    pub(crate) fn has_numbers(&self) -> bool {
        matches!(self.kinds.first(), Some(CellKind::Number | CellKind::Integer))
    }

    pub(crate) fn has_text(&self) -> bool {
        self.kinds.contains(&CellKind::Text)
    }

    /// `None` if the field is left out.
    pub(crate) fn value<'a>(
        &self,
        cell: &'a str,
        notation: Notation,
    ) -> Result<Option<CellValue<'a>>, String> {
        let cell = if self.has_text() { cell } else { cell.trim() };
        if cell.is_empty() {
            return match self.empty {
                EmptyCell::Null => Ok(Some(CellValue::NULL)),
                EmptyCell::Text => Ok(Some(CellValue::Text(cell.into()))),
                EmptyCell::Absent => Ok(None),
                EmptyCell::Refused => {
                    Err("the cell is empty, but the field needs a value".to_owned())
                }
            };
        }
        let mut first_reason = None;
        for kind in &self.kinds {
            match kind.value(cell, notation) {
                Ok(value) => return Ok(Some(value)),
                // A column that takes both integers and times explains the form of its times.
                Err(reason)
                    if matches!(kind, CellKind::Time(_)) && !DecimalMark::Point.fits(cell) =>
                {
                    first_reason = Some(reason);
                }
                Err(reason) => first_reason = first_reason.or(Some(reason)),
            }
        }
        if self.empty == EmptyCell::Null && is_one_of(&NULL, cell) {
            return Ok(Some(CellValue::NULL));
        }
        first_reason.map_or(Ok(Some(CellValue::Text(cell.into()))), Err)
    }
}

impl CellKind {
    fn value(self, cell: &str, notation: Notation) -> Result<CellValue<'_>, String> {
        let Notation { decimal_mark, time_reader } = notation;
        let text = CellValue::Text(cell.into());
        Ok(match self {
            Self::Text | Self::Word => text,
            Self::Number => CellValue::Json(number::number(cell, decimal_mark)?),
            Self::Integer => CellValue::Json(number::integer(cell, decimal_mark)?),
            Self::Time(unit) => CellValue::Json(unit.json(cell, time_reader)?.into()),
            Self::TimeText(unit) => unit.count(cell, time_reader).map(|_| text)?,
            Self::Money => CellValue::Text(number::money(cell, decimal_mark)?.into()),
            Self::Boolean if is_one_of(&TRUE, cell) => CellValue::Json("true".into()),
            Self::Boolean if is_one_of(&FALSE, cell) => CellValue::Json("false".into()),
            Self::Boolean => return Err(expected("true or false", cell)),
            Self::Json if cell.starts_with(['[', '{']) => {
                Json::parse_value(cell)?;
                CellValue::Json(cell.into())
            }
            Self::Json => return Err(expected("an array or an object in JSON", cell)),
        })
    }
}

fn expected(what: &str, cell: &str) -> String {
    format!("expected {what}, found {:?}", short(cell))
}

fn is_one_of(words: &[&str], cell: &str) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(cell))
}

/// The name in lower case, without the signs that separate its words.
fn folded(name: &str) -> String {
    name.replace([' ', '_', '-'], "").to_lowercase()
}
