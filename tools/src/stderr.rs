//! Messages on standard error, also for code that has no console.

use std::io::{self, Write};

use crate::wrap;

/// Writes a line to standard error, wrapped at the terminal's width.
pub(crate) fn note(text: &str) {
    let width = wrap::terminal_width(&io::stderr());
    let text = width.map_or_else(|| text.to_owned(), |width| wrap::prose(text, width));
    // Write text and line end in one call, so that input echoed by the terminal cannot get between them. Ignore errors: if
    // standard error is closed, there is no place to report them.
    drop(io::stderr().write_all(format!("{text}\n").as_bytes()));
}
