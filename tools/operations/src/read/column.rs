//! Chosen fields of JSON values, as the columns of a table.

use std::collections::BTreeSet;
use std::str::FromStr;

use thalweg_protocol::filter::fields_at;

use super::path::parse_path;

/// Each column costs one pass over each value.
const COLUMNS_MAX: usize = 32;

/// One field of the values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueColumn {
    /// The path as it was typed.
    pub heading: String,
    path: String,
}

impl ValueColumn {
    /// Like [`Self::cell`], but empty for null, which CSV could not tell from the string "null".
    pub(crate) fn csv_cell(&self, document: &[u8]) -> Option<String> {
        let cell = self.cell(document)?;
        let is_null = cell == "null" && fields_at(document, &self.path).concat() == b"null";
        Some(if is_null { String::new() } else { cell })
    }

    /// The field of a JSON document: the content of a string, or else its JSON. Several fields
    /// become a JSON list.
    pub fn cell(&self, document: &[u8]) -> Option<String> {
        let fields = fields_at(document, &self.path);
        let json = |field: &[u8]| String::from_utf8_lossy(field).into_owned();
        match fields[..] {
            [] => None,
            [field] => Some(serde_json::from_slice(field).unwrap_or_else(|_| json(field))),
            _ => Some(format!("[{}]", json(&fields.join(&b',')))),
        }
    }
}

/// Paths with commas between them. Without columns, a table shows the whole value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns(pub Vec<ValueColumn>);

impl FromStr for Columns {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut depth = 0_usize;
        let is_separator = |character| {
            depth =
                depth.saturating_sub(usize::from(character == ']')) + usize::from(character == '[');
            character == ',' && depth == 0
        };
        let headings = text.split(is_separator).map(str::trim).filter(|it| !it.is_empty());
        let column = |heading: &str| {
            parse_path(heading).map(|path| ValueColumn { heading: heading.to_owned(), path })
        };
        let columns: Vec<_> = headings.map(column).collect::<Result<_, _>>()?;
        if columns.len() > COLUMNS_MAX {
            return Err(format!(
                "these are {} columns; choose at most {COLUMNS_MAX}",
                columns.len()
            ));
        }
        Ok(Self(columns))
    }
}

/// The columns that a user has asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnChoice {
    Named(Columns),
    /// A column for each top-level field of the values. Written as `all`.
    All,
}

impl FromStr for ColumnChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim() == "all" {
            return Ok(Self::All);
        }
        let columns: Columns = text.parse()?;
        let mut headings = BTreeSet::new();
        match columns.0.iter().find(|column| !headings.insert(&column.heading)) {
            Some(column) => {
                Err(format!("{} is named twice; name each column once", column.heading))
            }
            None => Ok(Self::Named(columns)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_keep_digits_and_decode_strings() {
        let document =
            br#"{"id":9007199254740993,"a,b":"M\u00fcller","items":[{"n":1.50},{"n":"x"}]}"#;
        let Columns(columns) = r#"id, ["a,b"], items[].n, items[0], missing,"#.parse().unwrap();
        let cells: Vec<_> =
            columns.iter().map(|column| column.cell(document).unwrap_or_default()).collect();
        assert_eq!(cells, ["9007199254740993", "Müller", r#"[1.50,"x"]"#, r#"{"n":1.50}"#, ""]);
    }
}
