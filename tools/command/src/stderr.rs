//! Messages on standard error, also for code that has no console.

use std::io::{self, Write};

use crate::{escape, wrap};

/// Writes a line to standard error, wrapped at the terminal's width. Escapes all control characters
/// but line ends.
pub fn note(text: &str) {
    let width = wrap::terminal_width(&io::stderr());
    let mut text = escape::lines(text);
    if let Some(width) = width {
        text = wrap::prose(&text, width);
    }
    // Write text and line end in one call, so that input echoed by the terminal cannot get between
    // them. Ignore errors: if standard error is closed, there is no place to report them.
    drop(io::stderr().write_all(format!("{text}\n").as_bytes()));
}
