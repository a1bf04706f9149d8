//! Keeps the texts of clients from commanding a terminal, in output that has several lines or is
//! JSON.

use std::fmt::Write;

use thalweg_operations::values::{is_invisible, printable};

/// Makes each line [`printable`], and keeps the line ends.
pub fn lines(text: &str) -> String {
    text.split('\n').map(printable).collect::<Vec<_>>().join("\n")
}

/// Escapes the invisible characters that JSON allows in a string. The document keeps its value.
pub fn json(document: &str) -> String {
    let mut escaped = String::with_capacity(document.len());
    for char in document.chars() {
        if char > '~' && is_invisible(char) {
            // Writing to a string cannot fail.
            _ = write!(escaped, "\\u{:04x}", u32::from(char));
        } else {
            escaped.push(char);
        }
    }
    escaped
}
