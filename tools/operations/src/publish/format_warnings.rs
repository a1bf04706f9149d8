//! Notices input that seems to be divided into records in another way than its options say.
//!
//! A guess only gives a warning, and [`check_lines`] refuses what is certain. `--format bytes`
//! states that the input is meant as it is.

use serde::de::IgnoredAny;

use crate::text::{self, CsvOptions, CsvRow, Rows};

/// The number of lines or rows that are looked at.
pub const SAMPLE_LINES: u64 = 8;

/// The part of the input in which a table or a second line must show.
const SAMPLE_BYTES: usize = 64 * 1024;

/// The ends of file names and media types that stand for CSV.
const CSV_LABELS: [&str; 4] = ["csv", "tsv", "-separated-values", "ms-excel"];

const HOW_TO_SILENCE: &str = "`--format bytes` turns this warning off";

/// Fails if the input is JSON, and one of its first values spans several lines.
pub fn check_lines(first_lines: &[u8]) -> Result<(), String> {
    let input = sample(first_lines);
    let mut values = serde_json::Deserializer::from_slice(input).into_iter::<IgnoredAny>();
    for _ in 0..SAMPLE_LINES {
        let rest = input.get(values.byte_offset()..).unwrap_or_default();
        let spans_lines = match values.next() {
            Some(Ok(_)) => {
                let length = values.byte_offset() + rest.len() - input.len();
                filled_lines(rest.get(..length).unwrap_or_default()).nth(1).is_some()
            }
            // Two lines may also be a truncated record and a whole one.
            Some(Err(error)) => error.is_eof() && filled_lines(rest).nth(2).is_some(),
            None => break,
        };
        if spans_lines {
            return Err("the JSON spans several lines, but each line would become a record; \
                convert it with `jq -c . FILE`, or an array with `jq -c '.[]' FILE`; \
                `--format bytes` publishes the lines as they are"
                .to_owned());
        }
    }
    Ok(())
}

/// The warning for input of which each line becomes a record. `label` is its file name or media
/// type.
pub fn warning_about_lines(label: &str, first_lines: &[u8]) -> Option<String> {
    let mut lines = filled_lines(first_lines);
    let first = lines.next()?;
    let is_alone = lines.next().is_none();
    let warning = if is_table(label, first_lines) {
        "the input seems to be CSV, but each line becomes a record as it is, with any heading and quotation marks; \
         `--format csv` publishes a record for each row"
    } else if (0..SAMPLE_LINES).zip(filled_lines(first_lines)).any(|(_, line)| is_unfinished(line))
    {
        "the input seems to be JSON that spans several lines, but each line becomes a record; convert it with \
         `jq -c . FILE`, or an array with `jq -c '.[]' FILE`"
    } else if is_alone && is_envelope(label, first) {
        "the line seems to hold records for a REST proxy, but becomes one record; convert it with \
         `jq -c '.records[]' FILE`, and publish that with `--format json`"
    } else if is_alone && is_array_of_objects(first) {
        "the line seems to hold several records, but becomes one; convert it with `jq -c '.[]' FILE`"
    } else if after_object(first).is_some_and(|rest| rest.starts_with(b"{")) {
        "the line seems to hold several records, but becomes one; convert it with `jq -c . FILE`"
    } else {
        return None;
    };
    Some(format!("{warning}; {HOW_TO_SILENCE}"))
}

/// The warning for a body that becomes one record. `is_json` says that it is known to be one JSON
/// value.
pub(super) fn warning_about_body(media_type: &str, body: &[u8], is_json: bool) -> Option<String> {
    let body = body.trim_ascii();
    let after_first = || after_object(body).filter(|_| !is_json);
    let (content, remedy) = if is_envelope(media_type, body) {
        (
            "records for a REST proxy",
            "convert it with `jq -c '.records[]'`, and send that with `format=json&lines=true`",
        )
    } else if is_array_of_objects(body) {
        ("an array of records", "convert it with `jq -c '.[]'`, and send that with `lines=true`")
    } else if is_json {
        return None;
    } else if is_table(media_type, body) {
        ("rows of CSV", "`--format csv` publishes a record for each row")
    } else if after_first().is_some_and(|rest| rest.starts_with(b"{")) {
        (
            "several JSON values",
            "`lines=true` publishes a record for each line, if the body keeps its line ends, as with `curl --data-binary`",
        )
    } else if has_lines_of_text(body) && !is_document(body) {
        ("several lines", "`lines=true` publishes a record for each line")
    } else {
        return None;
    };
    Some(format!(
        "the body seems to hold {content}, but is stored as one record; {remedy}; {HOW_TO_SILENCE}"
    ))
}

/// The warning for a body that becomes the key of one tombstone.
pub(super) fn warning_about_key(body: &[u8]) -> Option<String> {
    (has_lines_of_text(body) && !is_document(body)).then(|| {
        "the body seems to hold several lines, but is stored as the key of one tombstone; `lines=true` publishes a \
         tombstone for each line"
            .to_owned()
    })
}

/// Whether a line begins a JSON array or object, and does not end it.
fn is_unfinished(line: &[u8]) -> bool {
    matches!(line, [b'[' | b'{', ..])
        && serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
}

fn sample(input: &[u8]) -> &[u8] {
    input.get(..SAMPLE_BYTES).unwrap_or(input)
}

fn filled_lines(input: &[u8]) -> impl Iterator<Item = &[u8]> {
    text::lines(input).map(|line| text::cleaned(line).trim_ascii()).filter(|line| !line.is_empty())
}

fn has_lines_of_text(body: &[u8]) -> bool {
    let mut lines = filled_lines(sample(body));
    lines.next().is_some_and(|line| !text::is_odd(line)) && lines.next().is_some()
}

/// Whether the lines are those of one value of JSON or XML.
fn is_document(body: &[u8]) -> bool {
    body.starts_with(b"<") || serde_json::from_slice::<IgnoredAny>(body).is_ok()
}

fn is_table(label: &str, input: &[u8]) -> bool {
    let label = label.to_ascii_lowercase();
    if CSV_LABELS.iter().any(|end| label.trim_end_matches(".gz").ends_with(end)) {
        return input.trim_ascii().iter().any(|byte| matches!(byte, b'\n' | b'\r'));
    }
    let Ok(mut rows) = Rows::open(sample(input), &CsvOptions::default()) else { return false };
    // The sample may end within a row.
    let rows: Vec<CsvRow> = (0..SAMPLE_LINES).map_while(|_| rows.read().ok().flatten()).collect();
    let [first, second, ..] = rows.as_slice() else { return false };
    let has_line_break = rows.iter().flat_map(|row| &row.cells).any(|cell| cell.contains('\n'));
    first.cells.len() > 1
        && first.cells.len() == second.cells.len()
        && (is_heading(first, second) || has_line_break || input.starts_with(b"\""))
}

/// The first name begins like a word. Names lack the punctuation of sentences, logs and JSON.
fn is_heading(row: &CsvRow, next: &CsvRow) -> bool {
    let mut names = row.cells.iter().zip(&next.cells).filter(|(name, _)| !name.is_empty());
    let Some((first, below)) = names.next() else { return false };
    let stem = |cell: &str| cell.replace(char::is_numeric, "");
    // Keys such as `user-1` differ from row to row only in their digits.
    let is_key = first.contains(char::is_numeric) && stem(first) == stem(below);
    first.starts_with(|char: char| char.is_alphabetic() || "_#@$%".contains(char))
        && !is_key
        && !first.contains(':')
        && !row.cells.iter().any(|name| name.contains(['{', '}', '"', '!', '=', '<', '>']))
}

/// Whether this is the body of Confluent's REST Proxy, Strimzi's bridge or Redpanda's proxy.
fn is_envelope(media_type: &str, json: &[u8]) -> bool {
    let parts: [&[u8]; 5] = [b"{", b"\"records\"", b":", b"[", b"{"];
    let rest =
        parts.into_iter().try_fold(json, |rest, part| rest.trim_ascii_start().strip_prefix(part));
    rest.is_some() || media_type.starts_with("application/vnd.kafka")
}

fn is_array_of_objects(json: &[u8]) -> bool {
    json.strip_prefix(b"[").and_then(after_object).is_some_and(|rest| rest.starts_with(b","))
}

/// The text after the JSON object with which the input begins.
fn after_object(json: &[u8]) -> Option<&[u8]> {
    let json = Some(json.trim_ascii_start()).filter(|json| json.starts_with(b"{"))?;
    let mut values = serde_json::Deserializer::from_slice(json).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    json.get(values.byte_offset()..).map(<[u8]>::trim_ascii_start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(warning: Option<&str>, expected: &str, input: &str) {
        assert_eq!(warning.is_none(), expected.is_empty(), "{input:?}: {warning:?}");
        assert!(warning.unwrap_or_default().contains(expected), "{input:?}: {warning:?}");
    }

    #[test]
    fn lines_that_are_no_records_name_the_remedy() {
        for (label, input, expected) in [
            ("", "id,name\n1,Ann\n", "--format csv"),
            ("", "name;city\r\nAnn;Leeds\r\n", "--format csv"),
            ("", "\"1\",\"Ann\"\n\"2\",\"Bob\"\n", "--format csv"),
            ("", "1,\"Mill Lane\nLeeds\"\n2,York\n", "--format csv"),
            ("export.CSV.gz", "Report\n1\n", "--format csv"),
            ("", "[\n  {\"a\": 1}\n]\n", "spans several lines"),
            ("", "[{\"a\":1},\n{\"a\":2}]\n", "spans several lines"),
            ("", "[ {\n  \"a\" : 1\n} ]", "spans several lines"),
            ("", "{\"a\": 1,\n\"b\": 2}\n", "spans several lines"),
            ("", "{}\n{\"a\":\n2}\n", "spans several lines"),
            ("", "_id,name\n1,Ann\n", "--format csv"),
            ("", "col1,col2\na,b\n", "--format csv"),
            ("", "country,2023,2024\nUK,1,2\n", "--format csv"),
            ("", "id,Price ($)\n1,2\n", "--format csv"),
            ("", "Artikel;Preis €\nTee;2,50\n", "--format csv"),
            ("", "[INFO] started\n[2020-01-01] ready\n", ""),
            ("", "Hello, Ann!\nBye, Bob!\n", ""),
            ("", "a=1,b=2\na=3,b=4\n", ""),
            ("", "[{\"a\":1}, {\"a\":2}]", "jq -c '.[]'"),
            ("", "{\"a\":1}{\"a\":2}\n", "jq -c . FILE"),
            ("", "{\"records\": [{\"value\":1}]}", "--format json"),
            ("", "{\"a\":1,\"b\":2}\n{\"a\":3,\"b\":4}\n", ""),
            ("", "[{},{}]\n[{},{}]\n", ""),
            ("", "user-1,paid\nuser-2,open\n", ""),
            ("", "12:30:00,123 INFO started\n12:30:01,456 INFO ready\n", ""),
            ("", "one\ntwo\n", ""),
            ("", "", ""),
        ] {
            check(warning_about_lines(label, input.as_bytes()).as_deref(), expected, input);
        }
    }

    #[test]
    fn only_certain_json_of_several_lines_is_refused() {
        for input in ["{\n\"a\": 1\n}\n", "{}\n{\"a\":\n2}\n", "[\r\n{},\r\n{},\r\n"] {
            assert!(check_lines(input.as_bytes()).is_err(), "{input:?}");
        }
        for input in [
            "{}\n\n[1]\n2\n",
            "{\n",
            "{\"a\":\n{}\n",
            "{\"a\":\n{}\n{}\n",
            "log\n{\n}\n",
            "{\na\nb\n",
        ] {
            assert_eq!(check_lines(input.as_bytes()), Ok(()), "{input:?}");
        }
    }

    #[test]
    fn body_with_several_records_names_the_remedy() {
        for (media_type, body, expected) in [
            ("application/vnd.kafka.avro.v2+json", "{\"value_schema_id\":1}", "format=json"),
            ("application/ndjson", "{\"n\":1}\n{\"n\":2}\n", "lines=true"),
            ("application/jsonlines", "1\n2\n", "lines=true"),
            ("", "{\"n\":1}{\"n\":2}", "--data-binary"),
            ("", "[\n{\"n\":1},\n{\"n\":2}]", "jq -c '.[]'"),
            ("text/csv", "1,a\n2,b\n", "--format csv"),
            ("text/plain", "id\tname\n1\tAnn\n", "--format csv"),
            ("text/plain", "one\ntwo", "lines=true"),
            ("text/plain", "one\n", ""),
            ("text/csv", "1,a\n", ""),
            ("", "{\n\"a\": 1,\n\"b\": 2\n}", ""),
            ("", "[1,2]", ""),
            ("", "<a>\n</a>", ""),
            ("", "\0\n\x01\n", ""),
        ] {
            check(
                warning_about_body(media_type, body.as_bytes(), false).as_deref(),
                expected,
                body,
            );
        }
    }
}
