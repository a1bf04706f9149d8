//! Bounds the texts of clients that the broker remembers.

/// Longer than any valid name, with its prefix.
const TEXT_BYTES_MAX: usize = 600;

/// The text, or its beginning followed by an ellipsis.
pub(crate) fn shortened(text: &str) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text.to_owned();
    }
    let end = (0..=TEXT_BYTES_MAX).rfind(|end| text.is_char_boundary(*end)).unwrap_or_default();
    format!("{}…", &text[..end])
}
