//! The results of a search as text for people.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use thalweg_operations::find::{Gap, GroupPosition, Hit, Reason, Summary};
use thalweg_operations::read::Encoding;
use thalweg_operations::timestamp;
use thalweg_operations::values::{grouped, printable};
use thalweg_schemas::DecodedRecord;

/// The most gaps that an error names.
const GAPS_NAMED_MAX: usize = 10;

/// The first line of a hit: its place and time.
pub(super) fn heading(Hit { record, .. }: &Hit) -> String {
    let time = timestamp::print(record.timestamp);
    format!("{}:{} offset {} at {time}", record.topic, record.partition, record.offset)
}

/// The other lines of a hit, each with its label.
pub(super) fn details(
    hit: &Hit,
    decoded: &DecodedRecord,
    encoding: Encoding,
) -> Vec<(&'static str, String)> {
    let show = |bytes: Option<&[u8]>| match (bytes, encoding) {
        (None, _) => "(none)".to_owned(),
        (Some(bytes), Encoding::Text) => escaped(bytes),
        (Some(bytes), Encoding::Base64) => STANDARD.encode(bytes),
    };
    let key = decoded.key_json().map(str::as_bytes).or(hit.record.key.as_deref());
    let value = decoded.value_json().map(str::as_bytes).or(hit.record.value.as_deref());
    let mut lines = vec![("key", show(key))];
    for header in &hit.record.headers {
        lines.push(("header", format!("{}={}", escaped(header.key), show(header.value))));
    }
    lines.push(("value", show(value)));
    lines.extend(hit.groups.iter().flatten().map(|group| ("group", position(group))));
    lines
}

/// Escapes control characters and bytes that are not UTF-8, so that a record cannot command the terminal.
fn escaped(bytes: &[u8]) -> String {
    let parts = bytes.utf8_chunks();
    parts.flat_map(|it| [printable(it.valid()), it.invalid().escape_ascii().to_string()]).collect()
}

fn position(position: &GroupPosition) -> String {
    let verb = if position.passed { "has passed it" } else { "has not passed it" };
    let committed = position.committed.map_or_else(|| "nothing".to_owned(), |it| it.to_string());
    format!("{} {verb} (committed {committed})", printable(&position.group))
}

/// Says whether the search is complete, and how to continue it.
pub(super) fn summary(summary: &Summary, hits_max: u64, is_interrupted: bool) -> String {
    let verdict = if summary.complete { "complete" } else { "incomplete" };
    let mut lines = vec![format!("{verdict}: {}", summary.progress)];
    if !is_interrupted && summary.gaps.iter().any(|gap| gap.reason == Reason::Limit) {
        let option = if summary.progress.hits < hits_max { "--bytes-max" } else { "--count" };
        lines.push(format!("note: the search has stopped at the limit of {option}"));
    }
    if let Some(cursor) = &summary.cursor {
        lines.push(format!("note: to continue, repeat the command with --resume {cursor}"));
    }
    lines.join("\n")
}

/// Names the gaps that no limit has caused; `None` if there are none.
pub(super) fn failures(topic: &str, gaps: &[Gap]) -> Option<String> {
    let mut failures = gaps.iter().filter_map(|gap| gap.describe(topic));
    let mut lines: Vec<String> = failures.by_ref().take(GAPS_NAMED_MAX).collect();
    if let more @ 1.. = failures.count() {
        lines.push(format!("and {} more, which --output json lists", grouped(more)));
    }
    let heading = "these parts were not searched, and may hold further hits:";
    (!lines.is_empty()).then(|| format!("{heading}\n  {}", lines.join("\n  ")))
}
