//! The deliberate differences between Kafka's responses and ours. The manual is their only list.

use std::path::Path;

const PAGE: &str = "../docs/reference/kafka-compatibility.md";

/// The patterns in the comments `<!-- allows: PATTERN -->`, which follow their explanation.
pub fn patterns() -> Vec<String> {
    let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(PAGE)).unwrap();
    let comments = text.lines().filter_map(|line| line.trim().strip_prefix("<!-- allows: "));
    comments.map(|comment| comment.strip_suffix(" -->").expect(comment).to_owned()).collect()
}

/// Whether `text` has the form of `pattern`, in which `*` stands for any text.
pub fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(text) = text.strip_prefix(start) else { return false };
    text.char_indices().any(|(at, _)| matches(rest, &text[at..])) || matches(rest, "")
}
