//! Committed offsets as CSV: a header, then one line per partition: `topic,partition,offset`.
//!
//! The header is optional, and names may be quoted, so Thalweg and Kafka's own tool can read each
//! other's files.

use std::fmt::Write as _;

use thalweg_client::{Offset, PartitionIndex, TopicName};

use super::offsets::Offsets;
use crate::values;

const HEADLINE: &str = "topic,partition,offset";

/// More lines than any group has partitions.
const LINES_MAX: usize = 1_000_000;

pub fn print_offsets(offsets: &Offsets) -> String {
    let mut text = format!("{HEADLINE}\n");
    for ((topic, partition), offset) in offsets {
        // Topic names contain no comma and no quote.
        _ = writeln!(text, "{topic},{partition},{offset}");
    }
    text
}

/// The error names the line and its problem.
pub fn parse_offsets(text: &str) -> Result<Offsets, String> {
    if text.lines().nth(LINES_MAX).is_some() {
        return Err(format!("has more than {}; split the file", values::count(LINES_MAX, "line")));
    }
    let mut offsets = Offsets::new();
    let mut columns = None;
    let headline_index =
        text.lines().position(|line| headline(&cells(line)).is_some()).unwrap_or(0);
    for (index, line) in text.lines().enumerate() {
        let cells = cells(line);
        let line = line.trim();
        // Spreadsheets may end tables with empty rows, and begin files with a line that names the
        // separator.
        if cells.iter().all(|cell| cell.is_empty()) || line.starts_with("sep=") {
            continue;
        }
        // Skip lines above the header, such as a title or the date of the export.
        if index < headline_index && row(line, &cells, None).is_err() {
            continue;
        }
        if let Some(found) = headline(&cells) {
            columns = Some(found);
            continue;
        }
        let number = index + 1;
        let ((topic, partition), offset) =
            row(line, &cells, columns).map_err(|problem| format!("line {number}: {problem}"))?;
        let named = format!("partition {partition} of topic {topic}");
        if offsets.insert((topic, partition), offset).is_some() {
            return Err(format!("line {number}: {named} stands in an earlier line already"));
        }
    }
    if offsets.is_empty() {
        return Err(format!("holds no offset; write {HEADLINE} and a line such as events,0,4711"));
    }
    Ok(offsets)
}

/// Splits a line into cells. In some countries spreadsheets separate cells by semicolons or tabs.
/// Then a comma is part of a cell, as it is in quotes: `"1,234"` must not be read as 1.
fn cells(line: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let is_outside = |char: char| {
        is_quoted ^= char == '"';
        !is_quoted
    };
    let outside: Vec<(usize, char)> = line
        .char_indices()
        .zip(line.chars().map(is_outside))
        .filter_map(|(at, is)| is.then_some(at))
        .collect();
    let is_there = |separator: &char| outside.iter().any(|(_, char)| char == separator);
    let separator = ['\t', ';'].into_iter().find(is_there).unwrap_or(',');
    let ends = outside.iter().filter(|(_, char)| *char == separator).map(|(at, _)| *at);
    let mut start = 0;
    let mut cells = Vec::new();
    for end in ends.chain([line.len()]) {
        let cell = line.get(start..end).unwrap_or_default();
        cells.push(cell.trim().trim_matches('"').trim());
        start = end + 1;
    }
    cells
}

/// Parses a non-negative whole number. Accepts `7.0`, which programs write that only have
/// floating-point numbers, but not `1.000`, which may mean a thousand.
fn whole(cell: &str) -> Option<i64> {
    let digits = cell.strip_suffix(".0").unwrap_or(cell);
    digits.parse().ok().or_else(|| scientific(cell)).filter(|number| *number >= 0)
}

/// Parses `0E+00` or `4.711E+03`, but not `1.23E+05`, whose last digits a spreadsheet has dropped.
fn scientific(cell: &str) -> Option<i64> {
    let (mantissa, exponent) = cell.split_once(['E', 'e'])?;
    let (first, fraction) = mantissa.split_once(['.', ',']).unwrap_or((mantissa, ""));
    let (digits, rest) = fraction.split_at_checked(exponent.parse().ok()?)?;
    let is_whole = first.len() == 1 && rest.bytes().all(|digit| digit == b'0');
    format!("{first}{digits}").parse().ok().filter(|_| is_whole)
}

/// The positions of topic, partition and offset, if these cells are the header.
fn headline(cells: &[&str]) -> Option<[usize; 3]> {
    let place = |name: &str| cells.iter().position(|cell| cell.eq_ignore_ascii_case(name));
    Some([place("topic")?, place("partition")?, place("offset")?])
}

/// Parses a line with the columns of the header. Without a header, the line must have exactly the
/// three cells.
fn row(
    line: &str,
    cells: &[&str],
    columns: Option<[usize; 3]>,
) -> Result<((String, PartitionIndex), Offset), String> {
    let used = cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1);
    let found = columns.unwrap_or([0, 1, 2]).map(|column| cells.get(column).copied());
    let ([Some(topic), Some(partition), Some(offset)], true) =
        (found, columns.is_some() || used <= 3)
    else {
        let count = values::count(cells.len(), "cell");
        return Err(format!("{line:?} has {count} instead of {HEADLINE}"));
    };
    if topic.is_empty() {
        return Err(format!("{line:?} names no topic"));
    }
    TopicName::new(topic).map_err(|error| error.to_string())?;
    let partition = match whole(partition).map(i32::try_from) {
        Some(Ok(number)) => PartitionIndex::new(number),
        _ => {
            return Err(format!(
                "{partition:?} is no partition: expected a non-negative partition number"
            ));
        }
    };
    let offset = match whole(offset) {
        Some(number) => Offset::new(number),
        None => {
            return Err(format!(
                "{offset:?} is no offset: expected a non-negative offset; use --to-earliest or --to-latest for the ends"
            ));
        }
    };
    Ok(((topic.to_owned(), partition), offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_file_reads_back_without_header_and_with_quotes() {
        let at = |topic: &str, partition| (topic.to_owned(), PartitionIndex::new(partition));
        let offsets = Offsets::from([
            (at("a.b-c_d", 0), Offset::new(7)),
            (at("a.b-c_d", 11), Offset::new(0)),
            (at("z", 2), Offset::new(i64::MAX)),
        ]);
        let text = print_offsets(&offsets);
        assert_eq!(parse_offsets(&text), Ok(offsets.clone()));
        let bare = text.replace(HEADLINE, "").replace("z,", "\"z\",");
        assert_eq!(parse_offsets(&bare), Ok(offsets.clone()));
        let by_spreadsheet = text
            .replace(HEADLINE, "\"Topic\",Partition,OFFSET")
            .replace(',', ";")
            .replace('\n', "\r\n\r\n");
        assert_eq!(parse_offsets(&by_spreadsheet), Ok(offsets));
    }

    #[test]
    fn columns_are_found_by_their_names() {
        let expected = Offsets::from([(("a".to_owned(), PartitionIndex::new(2)), Offset::new(7))]);
        for text in [
            "sep=;\nOffset;Lag;Topic;Partition\n7;0;a;2\n;;;\n",
            "topic,partition,offset,\na,2,7,\n",
            "a,2,7,,\n",
            "Offsets of g\nexported 2018-02-01,12:30\n\ntopic,partition,offset\na,2,7\n",
            "topic;partition;offset\na;2.0;7.0\n",
            "a;2E+00;7,00E+00\n",
        ] {
            assert_eq!(parse_offsets(text), Ok(expected.clone()), "{text:?}");
        }
        assert_eq!(parse_offsets("a,0E+00,4.711E+03"), parse_offsets("a,0,4711"));
        assert!(parse_offsets("a,2,7,8").unwrap_err().contains("has 4 cells"));
    }

    #[test]
    fn a_bad_line_is_named() {
        for (text, expected) in [
            ("", "holds no offset"),
            ("topic,partition,offset\n", "holds no offset"),
            ("topic,partition,offset\na,0", "line 2: \"a,0\" has 2 cells"),
            ("a,0,1\na,0,2", "line 2: partition 0 of topic a stands in an earlier line"),
            ("a,-1,1", "line 1: \"-1\" is no partition"),
            ("a,0,latest", "line 1: \"latest\" is no offset"),
            (",0,1", "line 1: \",0,1\" names no topic"),
            ("a,0,1\ngröße,0,1", "line 2: topic name \"größe\""),
            ("a,0,\"1,234\"", "line 1: \"1,234\" is no offset"),
            ("a;0;1,234", "line 1: \"1,234\" is no offset"),
            ("a,0E+00,1.23E+05", "line 1: \"1.23E+05\" is no offset"),
            ("a,0E+00,1.25E+01", "line 1: \"1.25E+01\" is no offset"),
            ("a,0,1.000", "line 1: \"1.000\" is no offset"),
            ("title\ntopic,partition,offset\na,0,x", "line 3: \"x\" is no offset"),
        ] {
            let error = parse_offsets(text).unwrap_err();
            assert!(error.starts_with(expected), "{text:?}: {error}");
        }
    }

    #[test]
    fn lines_beyond_the_limit_are_refused() {
        let text = format!("a,0,1{}a,1,1", "\n".repeat(LINES_MAX));
        assert!(parse_offsets(&text).unwrap_err().starts_with("has more than"));
    }
}
