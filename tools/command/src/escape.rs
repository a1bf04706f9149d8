//! Keeps the texts of clients from commanding a terminal, in records and in output that has several
//! lines or is JSON.

use std::fmt::Write;

use thalweg_operations::values::{is_invisible, printable};

/// Makes each line [`printable`], and keeps the line ends.
pub fn lines(text: &str) -> String {
    text.split('\n').map(printable).collect::<Vec<_>>().join("\n")
}

/// Escapes invisible characters and bytes that are not UTF-8, and keeps tabs and line ends.
pub fn record(bytes: &[u8]) -> String {
    let mut escaped = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for char in chunk.valid().replace("\r\n", "\n").chars() {
            if is_invisible(char) && !matches!(char, '\n' | '\t') {
                escaped.extend(char.escape_debug());
            } else {
                escaped.push(char);
            }
        }
        escaped.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    escaped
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
