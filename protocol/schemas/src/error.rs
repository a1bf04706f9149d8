//! The text of errors.

/// The most characters of a library's message, which may quote a whole schema or value.
const CAUSE_CHARS_MAX: usize = 300;

/// A library's message, shortened.
pub fn cause(error: impl std::fmt::Display) -> String {
    let mut text = error.to_string();
    if let Some((end, _)) = text.char_indices().nth(CAUSE_CHARS_MAX) {
        text.replace_range(end.., "…");
    }
    text
}
