//! Shows names, messages and numbers.

use std::time::Duration;

use maud::{Html, html};
use thalweg_operations::monitor::{MonitoredTopic, Rate};
use thalweg_operations::values::{self, is_invisible};
use thalweg_protocol::TimestampMs;
use thalweg_units::timestamp;

/// Stands for a figure that is not known.
pub(super) const UNKNOWN: &str = "–";

/// A text that a client has chosen. Characters that are invisible, or that reorder their
/// neighbours, are shown as escapes.
pub(crate) fn name(text: &str) -> Html {
    html! {
        @for piece in text.split_inclusive(is_invisible) {
            @match piece.chars().next_back().filter(|last| is_invisible(*last)) {
                Some(last) => {
                    (piece.trim_end_matches(last))
                    span.escape { (last.escape_default().to_string()) }
                }
                None => { (piece) }
            }
        }
    }
}

/// The same as [`name`] for places without markup, such as the title of a tab.
pub(super) fn plain_name(text: &str) -> String {
    let shown = |sign: char| {
        if is_invisible(sign) { sign.escape_default().to_string() } else { sign.into() }
    };
    text.chars().map(shown).collect()
}

/// The words with which a terminal tells the kinds of lines apart. A page has colours and icons.
const TERMINAL_LABELS: [&str; 3] = ["note: ", "hint: ", "warning: "];

/// A part of a message that stands alone, with a capital.
pub(crate) fn capitalised(text: &str) -> String {
    let mut text = text.to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// A message that the command line also prints. Its line breaks stay, its labels go, and parts
/// between backticks are set as code.
pub(crate) fn prose(text: &str) -> Html {
    html! {
        @for (number, line) in text.trim().lines().enumerate() {
            @if number > 0 { br; }
            @let labelled = TERMINAL_LABELS.iter().find_map(|label| line.trim_start().strip_prefix(label));
            @if let Some(rest) = labelled {
                // The style sheet adds the capital, which a command must not get.
                span.sentence[!rest.starts_with('`')] { (with_code(rest)) }
            } @else {
                (with_code(line))
            }
        }
    }
}

fn with_code(line: &str) -> Html {
    if !line.matches('`').count().is_multiple_of(2) {
        return name(line);
    }
    html! {
        @for (index, part) in line.split('`').enumerate() {
            @if index.is_multiple_of(2) { (name(part)) } @else { code { (name(part)) } }
        }
    }
}

pub(crate) fn number(number: Option<i64>) -> String {
    or_unknown(number.map(values::grouped))
}

pub(crate) fn size(bytes: i64) -> String {
    or_unknown(u64::try_from(bytes).ok().map(values::size))
}

/// The size of topics. With tiering, the disks have only a part of the records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizes {
    pub(crate) on_disk: u64,
    pub(crate) is_tiered: bool,
    /// `None` while the size of a tiered topic is not known.
    pub(crate) in_store: Option<u64>,
}

impl Sizes {
    pub(crate) fn of(topics: &[&MonitoredTopic]) -> Self {
        let tiered = || topics.iter().filter(|topic| topic.is_tiered);
        Self {
            on_disk: topics.iter().map(|topic| topic.log_bytes.max(0).unsigned_abs()).sum(),
            is_tiered: tiered().next().is_some(),
            in_store: tiered().map(|topic| topic.remote_bytes).sum(),
        }
    }

    /// For a line of text.
    pub(crate) fn phrase(self) -> Html {
        html! { (values::size(self.on_disk)) @if self.is_tiered { " on disk, " (self.store()) } }
    }

    /// For a column of numbers. The store gets a line of its own, so that the column stays narrow.
    pub(crate) fn cell(self) -> Html {
        html! { (values::size(self.on_disk)) @if self.is_tiered { small.below { (self.store()) } } }
    }

    fn store(self) -> String {
        format!("{} in the store", or_unknown(self.in_store.map(values::size)))
    }
}

pub(crate) fn age(ms: Option<i64>) -> String {
    let ms = ms.and_then(|ms| u64::try_from(ms).ok());
    or_unknown(ms.map(|ms| values::age(Duration::from_millis(ms))))
}

/// Such as `2030-01-31 12:30:00 UTC`.
pub(crate) fn time(time: TimestampMs) -> String {
    let printed = timestamp::print(time).replace('T', " ");
    format!("{} UTC", printed.split('.').next().unwrap_or_default())
}

pub(crate) fn rate(rate: Option<Rate>) -> String {
    or_unknown(rate.map(Rate::records))
}

pub(crate) fn byte_rate(rate: Option<Rate>) -> String {
    or_unknown(rate.map(|rate| format!("{}/s", rate.bytes())))
}

fn or_unknown(text: Option<String>) -> String {
    text.unwrap_or_else(|| UNKNOWN.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_and_invisible_characters_are_text() {
        let escape = |text: &str| format!(r#"<span class="escape">{text}</span>"#);
        assert_eq!(
            name("<b>ä\n\n\u{202e}x").into_string(),
            format!("&lt;b&gt;ä{0}{0}{1}x", escape(r"\n"), escape(r"\u{202e}"))
        );
        assert_eq!(plain_name("ä\t"), r"ä\t");
    }

    #[test]
    fn labels_of_the_terminal_are_left_out() {
        let message = "warning: the disk is full\n  hint: add a note: any";
        let expected = r#"<span class="sentence">the disk is full</span><br><span class="sentence">add a note: any</span>"#;
        assert_eq!(prose(message).into_string(), expected);
    }

    #[test]
    fn commands_in_messages_are_set_as_code() {
        assert_eq!(
            prose("run `a <b>`\nor a`b\n").into_string(),
            "run <code>a &lt;b&gt;</code><br>or a`b"
        );
    }
}
