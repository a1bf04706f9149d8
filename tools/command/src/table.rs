//! Tables with aligned columns that fit the terminal.
//!
//! Owns the text of a table; `layout` chooses columns and widths. Output to a pipe has every
//! column at its full width.

mod layout;

use std::io::{self, Write};

use thalweg_operations::values::printable;

use self::layout::{ColumnKind, ColumnShape, ColumnSlot, TableLayout};
use crate::wrap;

/// A table with a header. Columns are as wide as their widest cell if the terminal is wide enough.
#[derive(Debug, Default)]
pub struct Table {
    heads: Vec<Head>,
    rows: Vec<Vec<Cell>>,
}

#[derive(Clone, Copy, Debug)]
struct Head {
    name: &'static str,
    kind: ColumnKind,
    is_optional: bool,
}

#[derive(Debug)]
struct Cell {
    text: String,
    /// A shorter text for narrow terminals.
    short: Option<String>,
}

impl Cell {
    fn text(&self, is_short: bool) -> &str {
        self.short.as_deref().filter(|_| is_short).unwrap_or(&self.text)
    }
}

impl Table {
    /// A table with these columns. Characters before a name set its properties: `#` for numbers;
    /// `~` for remarks, which may be printed below their row; then `?` for a column that may be
    /// omitted on narrow terminals.
    pub fn new(heads: &[&'static str]) -> Self {
        let head = |text: &&'static str| {
            let (kind, rest) = match text.as_bytes().first() {
                Some(b'#') => (ColumnKind::Number, text.trim_start_matches('#')),
                Some(b'~') => (ColumnKind::Remark, text.trim_start_matches('~')),
                _ => (ColumnKind::Text, *text),
            };
            let name = rest.trim_start_matches('?');
            Head { name, kind, is_optional: name.len() < rest.len() }
        };
        Self { heads: heads.iter().map(head).collect(), rows: Vec::new() }
    }

    /// A table with these columns; the second value says whether a column has numbers.
    pub fn aligned_as(heads: &[(&'static str, bool)]) -> Self {
        let head = |&(name, is_number): &(&'static str, bool)| {
            let kind = if is_number { ColumnKind::Number } else { ColumnKind::Text };
            Head { name, kind, is_optional: false }
        };
        Self { heads: heads.iter().map(head).collect(), rows: Vec::new() }
    }

    /// Adds a row. Control and bidirectional characters are escaped, because any cell may come from
    /// a client.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(
            cells.into_iter().map(|text| Cell { text: printable(&text), short: None }).collect(),
        );
    }

    /// Gives the last row a shorter text for this column, for narrow terminals.
    pub fn shorten(&mut self, column: &str, short: &str) {
        let at = self.heads.iter().position(|head| head.name == column);
        let cell = at.and_then(|at| self.rows.last_mut()?.get_mut(at));
        debug_assert!(cell.is_some(), "there is no column {column}");
        if let Some(cell) = cell {
            cell.short = Some(printable(short));
        }
    }

    /// Writes header and rows with `indent` before each line, in lines of at most `width`
    /// characters. With `colour` the header is bold.
    pub(crate) fn write(
        &self,
        out: &mut dyn Write,
        indent: &str,
        colour: bool,
        width: Option<usize>,
    ) -> io::Result<()> {
        let width = width.map(|width| width.saturating_sub(indent.len()));
        let columns: Vec<ColumnShape<'_>> =
            (0..self.heads.len()).map(|at| self.column(at)).collect();
        let Some(layout) = TableLayout::of(&columns, width) else {
            return self.write_stacked(out, indent, width.unwrap_or(usize::MAX));
        };
        for line in self.headline(&layout) {
            if colour {
                writeln!(out, "{indent}\x1b[1m{line}\x1b[0m")?;
            } else {
                writeln!(out, "{indent}{line}")?;
            }
        }
        for row in &self.rows {
            let cells = layout.columns.iter().map(|&ColumnSlot { index, width }| {
                let text = row.get(index).map_or("", |cell| cell.text(layout.is_narrow));
                wrap::cell(text, width)
            });
            for line in self.side_by_side(&layout, &cells.collect::<Vec<_>>()) {
                writeln!(out, "{indent}{line}")?;
            }
            let below = layout.below.iter().filter_map(|at| row.get(*at));
            for remark in below.filter(|cell| !layout::is_blank(&cell.text)) {
                let width = width.map_or(usize::MAX, |width| width.saturating_sub(BELOW.len()));
                for line in wrap::cell(&remark.text, width) {
                    writeln!(out, "{indent}{BELOW}{line}")?;
                }
            }
        }
        if !layout.left_out.is_empty() {
            let names = layout.left_out.iter().filter_map(|at| self.heads.get(*at));
            let names: Vec<String> = names.map(|head| head.name.to_uppercase()).collect();
            writeln!(out, "{indent}(a wider terminal also shows {})", names.join(", "))?;
        }
        Ok(())
    }

    fn column(&self, at: usize) -> ColumnShape<'_> {
        let widest = |is_short: bool| {
            let cells = self.rows.iter().filter_map(|row| row.get(at));
            cells.map(|cell| wrap::width(cell.text(is_short))).max().unwrap_or(0)
        };
        let says_nothing =
            |row: &Vec<Cell>| row.get(at).is_none_or(|it| layout::is_blank(&it.text));
        let head = self.heads.get(at);
        ColumnShape {
            head: head.map_or("", |head| head.name),
            kind: head.map_or(ColumnKind::Text, |head| head.kind),
            is_optional: head.is_some_and(|head| head.is_optional),
            widest: widest(false),
            widest_short: widest(true),
            is_blank: !self.rows.is_empty() && self.rows.iter().all(says_nothing),
        }
    }

    /// The names of the columns, on several lines if necessary.
    fn headline(&self, layout: &TableLayout) -> Vec<String> {
        let heads = layout.columns.iter().map(|&ColumnSlot { index, width }| {
            let name = self.heads.get(index).map(|head| head.name.to_uppercase());
            let name = name.unwrap_or_default();
            if layout.is_narrow { wrap::cell(&name, width) } else { vec![name] }
        });
        let mut heads: Vec<Vec<String>> = heads.collect();
        let lines = heads.iter().map(Vec::len).max().unwrap_or(1);
        for head in &mut heads {
            // Align the last lines of all names.
            let count = head.len();
            head.resize(lines, String::new());
            head.rotate_right(lines - count);
        }
        self.side_by_side(layout, &heads)
    }

    /// Joins the lines of the cells of one row.
    fn side_by_side(&self, layout: &TableLayout, cells: &[Vec<String>]) -> Vec<String> {
        let lines = cells.iter().map(Vec::len).max().unwrap_or(0);
        let gap = " ".repeat(layout.gap);
        let line = |number: usize| {
            let mut line = String::new();
            for (cell, &ColumnSlot { index, width }) in cells.iter().zip(&layout.columns) {
                let text = cell.get(number).map_or("", String::as_str);
                let blank = " ".repeat(width.saturating_sub(wrap::width(text)));
                let is_number =
                    self.heads.get(index).is_some_and(|head| head.kind == ColumnKind::Number);
                let (before, behind) = if is_number { (&*blank, "") } else { ("", &*blank) };
                line.extend([before, text, behind, &gap]);
            }
            line.trim_end().to_owned()
        };
        (0..lines).map(line).collect()
    }

    /// Writes each cell on a separate line, after the name of its column.
    fn write_stacked(&self, out: &mut dyn Write, indent: &str, width: usize) -> io::Result<()> {
        let name_width = self.heads.iter().map(|head| wrap::width(head.name)).max().unwrap_or(0);
        let room = width.saturating_sub(name_width + 2).max(1);
        for (place, row) in self.rows.iter().enumerate() {
            if place > 0 {
                writeln!(out)?;
            }
            for (head, cell) in self.heads.iter().zip(row).filter(|(_, cell)| !cell.text.is_empty())
            {
                let mut name = head.name.to_uppercase();
                for line in wrap::cell(cell.text(true), room) {
                    writeln!(out, "{indent}{name:name_width$}  {line}")?;
                    name.clear();
                }
            }
        }
        Ok(())
    }
}

/// The indentation of remarks below their row.
const BELOW: &str = "    ";

#[cfg(test)]
mod tests {
    use super::*;

    fn written(table: &Table, width: Option<usize>) -> String {
        let mut out = Vec::new();
        table.write(&mut out, "", false, width).unwrap();
        String::from_utf8(out).unwrap()
    }

    fn row(table: &mut Table, cells: &[&str]) {
        table.row(cells.iter().map(ToString::to_string));
    }

    #[test]
    fn words_stand_to_the_left_and_numbers_to_the_right() {
        let mut table = Table::new(&["topic", "#records"]);
        row(&mut table, &["events", "7"]);
        row(&mut table, &["é", "1234567890"]);
        let expected = "TOPIC       RECORDS\nevents            7\né        1234567890\n";
        assert_eq!(written(&table, None), expected);
        assert_eq!(written(&table, Some(80)), expected);
    }

    #[test]
    fn names_are_broken_when_the_terminal_is_narrow() {
        let mut table = Table::new(&["topic", "#log start", "#?epoch", "~problem"]);
        row(&mut table, &["orders.eu-west", "12", "3", "not in sync: 2"]);
        row(&mut table, &["a", "0", "4", ""]);
        let narrow = "                  LOG\nTOPIC           START  EPOCH\norders.eu-west     12      3\n    \
            not in sync: 2\na                   0      4\n";
        assert_eq!(written(&table, Some(30)), narrow);
        let narrower = "              LOG\nTOPIC       START\norders.eu-     12\nwest\n    not in sync:\n    2\n\
            a               0\n(a wider terminal also shows EPOCH)\n";
        assert_eq!(written(&table, Some(17)), narrower);
        let stacked = "TOPIC      ord\n           ers\n";
        assert!(written(&table, Some(14)).starts_with(stacked), "{}", written(&table, Some(14)));
    }

    #[test]
    fn short_texts_stand_where_long_ones_do_not_fit() {
        let mut table = Table::new(&["group", "committed at"]);
        row(&mut table, &["alerts", "2018-02-07T00:00:00.000Z"]);
        table.shorten("committed at", "3 s ago");
        assert!(written(&table, Some(40)).contains("2018-02-07T00:00:00.000Z"));
        assert_eq!(written(&table, Some(20)), "        COMMITTED\nGROUP   AT\nalerts  3 s ago\n");
    }
}
