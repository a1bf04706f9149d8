//! Turns each row of CSV into a JSON object, whose fields have the names in the heading.
//!
//! Every cell stays text: `007` and `1,5` have no type that could be told from the file. Only a
//! schema gives it a type, later.
//!
//! A first column without a name, as pandas and R write it, is named `column_1`. Empty columns
//! without a name are left out. A repeated heading is skipped with a warning. A heading with a
//! number or a date is refused, unless those are periods or count the columns. Such a heading, a
//! row that begins with `Total`, and a first row that may hold units are used with a warning.

use std::collections::BTreeSet;
use std::io::{self, BufRead};

use thalweg_registry_client::{DecimalMark, ambiguity};
use thalweg_units::timestamp;

use crate::text::{CsvOptions, CsvRow, Rows, invalid, with_hint};
use crate::values;

/// The name of a first column without a name, in which pandas and R number the rows.
const FIRST_COLUMN: &str = "column_1";

const NO_HEADING: &str = "if the table has no heading, name its columns with `--csv-columns`";

const HEADING_HINT: &str = "if it is the heading, repeat its names in `--csv-columns`, and skip it with `--csv-skip-lines`";

const UNITS_WARNING: &str = "has only words where the next row has numbers, and becomes a record, too; \
    if it holds units, remove it";

pub(super) const LAYOUT_HINT: &str = "quote a cell that contains the separator; `--csv-separator` names another separator, \
    and `--csv-skip-lines` skips lines above the table";

/// A row as the value of a record.
#[derive(Debug)]
pub struct JsonRow {
    /// The line in which the row begins, from 1.
    pub line: u64,
    /// One line, without a line end.
    pub json: Vec<u8>,
}

/// The rows below the heading.
pub struct CsvTable<R> {
    rows: Rows<R>,
    /// Empty for a column that must have no cells.
    names: Vec<String>,
    /// The line of the heading; `None` if the options name the columns.
    heading_line: Option<u64>,
    /// Whether the heading had no separator to go by.
    may_have_other_separator: bool,
    has_rows: bool,
    /// The first row if it has only words, until the second row is read.
    row_of_words: Option<CsvRow>,
    /// With a schema, a row of empty cells may be meant as a record of nulls.
    pub(super) has_schema: bool,
    /// The columns of numbers in which a point may group digits.
    ambiguous_columns: Vec<usize>,
    /// The line of the first cell with two readings, and the explanation.
    first_ambiguity: Option<(u64, String)>,
    /// The first line with a number that only a decimal comma explains.
    comma_line: Option<u64>,
    /// The warnings about rows that were given, each only for the first row that it applies to.
    given_warnings: BTreeSet<&'static str>,
    warnings: Vec<String>,
}

impl<R: BufRead> CsvTable<R> {
    /// Reads the heading. Malformed CSV is an error of the kind `InvalidData`, which names the
    /// line.
    pub fn open(input: R, options: &CsvOptions) -> io::Result<Self> {
        let mut rows = Rows::open(input, options)?;
        let heading = if options.columns.is_empty() { rows.read()? } else { None };
        let heading_line = heading.as_ref().map(|row| row.line);
        let names = names(heading.as_ref().map_or(&options.columns, |row| &row.cells));
        let mut warnings: Vec<String> = rows.separator_warning().into_iter().collect();
        if let Some(line) = heading_line {
            if let Some(name) = repeated(&names) {
                let problem = format!("the heading has two columns named {name:?}; {NO_HEADING}");
                return Err(with_hint(invalid(line, &problem), LAYOUT_HINT));
            }
            if let Some(name) = names.iter().find(|name| is_data(name)) {
                if !may_be_heading(&names) {
                    let problem = format!(
                        "the heading has the cell {name:?}, so it seems to be a row; {NO_HEADING}"
                    );
                    return Err(with_hint(invalid(line, &problem), HEADING_HINT));
                }
                warnings.push(format!(
                    "line {line} is taken for the heading, although it has the cell {name:?}; {NO_HEADING}"
                ));
            }
        }
        Ok(Self {
            may_have_other_separator: names.len() == 1 && options.separator.is_none(),
            rows,
            names,
            heading_line,
            has_rows: false,
            row_of_words: None,
            has_schema: false,
            ambiguous_columns: Vec::new(),
            first_ambiguity: None,
            comma_line: None,
            given_warnings: BTreeSet::new(),
            warnings,
        })
    }

    /// Chooses the columns that `check_decimal_marks` checks: those whose names pass `has_numbers`.
    /// For input whose decimal mark no option gives.
    pub(super) fn mark_points_ambiguous(&mut self, has_numbers: impl Fn(&str) -> bool) {
        let indexes = 0..self.names.len();
        self.ambiguous_columns = indexes.filter(|index| has_numbers(&self.names[*index])).collect();
    }

    /// A cell such as `1.234` is a fraction, or a thousand with grouped digits. It is accepted only
    /// if commas separate the cells and no number has a decimal comma: countries with a decimal
    /// comma mostly use other separators.
    fn check_decimal_marks(&mut self, row: &CsvRow) -> io::Result<()> {
        for index in &self.ambiguous_columns {
            let cell = &row.cells[*index];
            if !DecimalMark::Point.fits(cell) && DecimalMark::Comma.fits(cell) {
                self.comma_line = self.comma_line.or(Some(row.line));
            } else if self.first_ambiguity.is_none() {
                let name = &self.names[*index];
                self.first_ambiguity =
                    ambiguity(cell).map(|reason| (row.line, format!("column {name:?}: {reason}")));
            }
        }
        let Some((line, reason)) = &self.first_ambiguity else { return Ok(()) };
        if self.rows.separator() != ',' {
            return Err(invalid(*line, reason));
        }
        let Some(comma_line) = self.comma_line else { return Ok(()) };
        let problem = format!(
            "line {comma_line} needs a decimal comma, so line {line} is ambiguous: {reason}"
        );
        Err(invalid(row.line, &problem))
    }

    /// Warns if the first row has no number or date, but a word above a number of the second row.
    /// Without a schema, nothing tells units from a record with such words as `unknown`.
    fn check_units(&mut self, row: CsvRow) {
        if let Some(words) = self.row_of_words.take() {
            let mut columns = words.cells.iter().zip(&row.cells);
            if columns.any(|(word, cell)| !word.trim().is_empty() && is_number(cell)) {
                self.warn_once(words.line, UNITS_WARNING);
            }
        } else if !self.has_rows && !self.has_schema && !row.cells.iter().any(|it| is_data(it)) {
            self.row_of_words = Some(row);
        }
    }

    /// The next row; `None` at the end.
    pub fn read(&mut self) -> io::Result<Option<JsonRow>> {
        while let Some(row) = self.rows.read_any()? {
            let line = row.line;
            // Programs write the empty cell of a single column as `""`, to keep its row.
            let is_kept = self.names.len() == 1 && self.rows.is_quoted();
            if row.is_blank() && !is_kept {
                if self.has_schema {
                    self.warn_once(line, "has only empty cells; such rows are skipped");
                }
                continue;
            }
            if self.is_heading(&row) {
                self.warn_once(line, "repeats the heading; such lines are skipped");
                continue;
            }
            self.check(&row).map_err(|problem| with_hint(invalid(line, &problem), LAYOUT_HINT))?;
            self.check_decimal_marks(&row)?;
            if is_total(&row) {
                self.warn_once(line, "seems to hold totals, and becomes a record, too");
            }
            let json = self.json(&row)?;
            self.check_units(row);
            self.has_rows = true;
            return Ok(Some(JsonRow { line, json }));
        }
        if !self.has_rows {
            self.warnings.push("the table has no rows below its heading".to_owned());
        }
        Ok(None)
    }

    /// The bytes that were read of the current row.
    pub const fn row_bytes(&self) -> usize {
        self.rows.row_bytes()
    }

    /// The warnings since the last call.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    fn warn_once(&mut self, line: u64, warning: &'static str) {
        if self.given_warnings.insert(warning) {
            self.warnings.push(format!("line {line} {warning}"));
        }
    }

    /// In a single column, a cell may well equal the column's name.
    fn is_heading(&self, row: &CsvRow) -> bool {
        let is_equal = |(name, cell): (&String, &String)| name == cell.trim();
        self.names.len() > 1
            && row.cells.len() >= self.names.len()
            && self.names.iter().zip(&row.cells).all(is_equal)
    }

    fn check(&self, row: &CsvRow) -> Result<(), String> {
        let source = || match self.heading_line {
            Some(line) => format!("the heading in line {line}"),
            None => "`--csv-columns`".to_owned(),
        };
        let is_unnamed = |index: usize| self.names.get(index).is_none_or(String::is_empty);
        let mut cells = row.cells.iter().enumerate();
        let problem = if row.cells.len() < self.names.len() {
            let cells = values::count(row.cells.len(), "cell");
            let columns = self.names.len();
            format!("the row has {cells}, but {} has {columns} columns", source())
        } else if let Some((index, _)) =
            cells.find(|(at, cell)| is_unnamed(*at) && !cell.is_empty())
        {
            format!(
                "the row has a cell in column {}, for which {} has no name",
                index + 1,
                source()
            )
        } else if self.may_have_other_separator
            && !self.has_rows
            && row.cells.iter().any(|cell| cell.contains([';', '\t']))
        {
            format!("the row seems to have several cells, but {} has one column", source())
        } else {
            return Ok(());
        };
        Err(format!("{problem} (with the separator {:?})", self.rows.separator()))
    }

    /// Keeps the order of the columns.
    fn json(&self, row: &CsvRow) -> serde_json::Result<Vec<u8>> {
        let fields = self.names.iter().zip(&row.cells).filter(|(name, _)| !name.is_empty());
        let mut json = Vec::new();
        serde::Serializer::collect_map(&mut serde_json::Serializer::new(&mut json), fields)?;
        Ok(json)
    }
}

/// The names without the empty cells at the end.
fn names(heading: &[String]) -> Vec<String> {
    let mut names: Vec<String> = heading.iter().map(|cell| cell.trim().to_owned()).collect();
    while names.pop_if(|name| name.is_empty()).is_some() {}
    if let [first, others @ ..] = names.as_mut_slice()
        && first.is_empty()
        && !others.iter().any(String::is_empty)
    {
        FIRST_COLUMN.clone_into(first);
    }
    names
}

/// A name that occurs twice.
pub(super) fn repeated(names: &[String]) -> Option<&str> {
    let mut seen = BTreeSet::new();
    names.iter().map(|name| name.trim()).find(|name| !name.is_empty() && !seen.insert(*name))
}

/// Whether the numbers and dates in a row are those of a pivot table, or count the columns as
/// pandas does.
fn may_be_heading(names: &[String]) -> bool {
    let data: Vec<&String> = names.iter().filter(|name| is_data(name)).collect();
    let is_series = data.len() > 1;
    let counts_from = |first: usize| {
        is_series
            && data.iter().zip(first..).all(|(cell, number)| cell.parse::<usize>() == Ok(number))
    };
    let is_year = |cell: &str| cell.parse().is_ok_and(|year: u16| (1900..2200).contains(&year));
    let has_years = data.iter().all(|cell| is_year(cell));
    let has_dates = is_series && !data.iter().any(|cell| is_number(cell));
    let has_label = names.first().is_some_and(|name| !is_data(name));
    counts_from(0) || (has_label && (has_years || has_dates || counts_from(1)))
}

fn is_data(cell: &str) -> bool {
    is_number(cell) || timestamp::parse(cell).is_some()
}

fn is_number(cell: &str) -> bool {
    cell.contains(|char: char| char.is_ascii_digit())
        && cell.replace(',', ".").parse::<f64>().is_ok()
}

fn is_total(row: &CsvRow) -> bool {
    const LABELS: [&str; 5] = ["total", "totals", "subtotal", "grand total", "sum"];
    let label = row.cells.first().map_or("", |cell| cell.trim_end_matches(':'));
    LABELS.iter().any(|known| label.eq_ignore_ascii_case(known))
}

#[cfg(test)]
mod tests;
