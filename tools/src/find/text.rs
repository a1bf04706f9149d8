//! The results of a search as text for people.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use thalweg_operations::binary;
use thalweg_operations::find::{FindSummary, GroupPosition, Hit};
use thalweg_operations::read::{Encoding, Gap, Reason};
use thalweg_operations::values::{self, printable};
use thalweg_registry_client::{Decoded, DecodedRecord};
use thalweg_units::timestamp;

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
    let show = |bytes: Option<&[u8]>, as_text: fn(&[u8]) -> String| match (bytes, encoding) {
        (None, _) => "(none)".to_owned(),
        (Some(bytes), Encoding::Text | Encoding::Readable) => as_text(bytes),
        (Some(bytes), Encoding::Base64) => STANDARD.encode(bytes),
    };
    let key = decoded.key_json().map(str::as_bytes).or(hit.record.key.as_deref());
    let value = decoded.value_json().map(str::as_bytes).or(hit.record.value.as_deref());
    let mut lines = vec![("key", show(key, binary::readable))];
    for header in &hit.record.headers {
        let value = show(header.value, binary::readable);
        lines.push(("header", format!("{}={value}", escaped(header.key))));
    }
    if let Some(Decoded { annotations, .. }) = &decoded.value {
        lines.extend(annotations.type_name.iter().map(|name| ("type", printable(name))));
        for branch in annotations.inner_records() {
            lines.push(("type", printable(&format!("{} at {}", branch.type_name, branch.path))));
        }
    }
    // In a long binary value, the text between the other bytes says more than hex.
    let is_integer = value.and_then(binary::integer).is_some();
    lines.push(("value", show(value, if is_integer { binary::readable } else { escaped })));
    lines.extend(hit.groups.iter().flatten().map(|group| ("group", position(group))));
    lines
}

/// Escapes control characters and bytes that are not UTF-8, so that a record cannot command the
/// terminal.
fn escaped(bytes: &[u8]) -> String {
    let parts = bytes.utf8_chunks();
    parts
        .flat_map(|chunk| [printable(chunk.valid()), chunk.invalid().escape_ascii().to_string()])
        .collect()
}

fn position(position: &GroupPosition) -> String {
    let verb = match position {
        GroupPosition { passed: true, .. } => "has passed it",
        GroupPosition { may_have_passed: true, .. } => "may have passed it",
        _ => "has not passed it",
    };
    let committed = position.committed.map_or_else(|| "nothing".to_owned(), |it| it.to_string());
    format!("{} {verb} (committed {committed})", printable(&position.group))
}

/// Says whether the search is complete, and how to continue it.
pub(super) fn summary(
    topic: &str,
    summary: &FindSummary,
    hits_max: u64,
    is_interrupted: bool,
) -> String {
    let verdict = if summary.complete { "complete" } else { "incomplete" };
    let mut lines = vec![format!("{verdict}: {}", summary.progress)];
    let ordinary = summary.gaps.iter().filter(|gap| !gap.reason.is_failure());
    let gaps =
        Gap::describe_all(topic, ordinary).into_iter().map(|it| format!("not searched: {it}"));
    let undecoded = summary.undecoded.iter().filter(|it| !it.is_failure).map(ToString::to_string);
    let notes = gaps.chain(undecoded).chain(summary.hints.iter().cloned());
    lines.extend(notes.map(|note| format!("note: {}", printable(&note))));
    if !is_interrupted && summary.gaps.iter().any(|gap| gap.reason == Reason::Limit) {
        let option = if summary.progress.hits < hits_max { "--bytes-max" } else { "--count" };
        lines.push(format!("note: the search has stopped at the limit of {option}"));
    }
    if let Some(cursor) = &summary.cursor {
        lines.push(format!("note: to continue, repeat the command with --resume {cursor}"));
    }
    lines.join("\n")
}

/// Says whether the search in several topics is complete, and names those in which it is not.
pub(super) fn total(summaries: &[(String, FindSummary)], total: &FindSummary) -> String {
    let verdict = if total.complete { "complete" } else { "incomplete" };
    let topics = values::count(summaries.len(), "topic");
    let mut lines = vec![format!("{verdict}: {}, in {topics}", total.progress)];
    let incomplete = summaries.iter().filter(|(_, summary)| !summary.complete);
    let incomplete = values::names(incomplete.map(|(topic, _)| topic.clone()));
    if !incomplete.is_empty() {
        lines.push(format!("note: a search in one topic says what is missing: {incomplete}"));
    }
    lines.extend(total.hints.iter().map(|hint| format!("note: {}", printable(hint))));
    lines.join("\n")
}

/// Names the gaps that a fault has caused; `None` if there are none.
pub(super) fn failures(topic: &str, gaps: &[Gap]) -> Option<String> {
    let lines = Gap::describe_all(topic, gaps.iter().filter(|gap| gap.reason.is_failure()));
    let heading = "these parts were not searched, and may hold further hits:";
    (!lines.is_empty()).then(|| format!("{heading}\n  {}", lines.join("\n  ")))
}
