//! Writes and reads the file with a group's committed offsets.

use std::io::{self, Write};
use std::path::Path;

use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{Offsets, parse_offsets, print_offsets};
use thalweg_operations::{text, values};

use crate::console::Console;

/// Writes the file, and says so; `-` is standard output.
pub(super) fn export(path: &Path, offsets: &Offsets, console: &Console) -> Result<(), Failure> {
    let text = print_offsets(offsets);
    let name = path.display();
    if path == Path::new("-") {
        io::stdout().write_all(text.as_bytes())?;
    } else {
        std::fs::write(path, text)
            .map_err(|error| Failure::failed(format!("cannot write {name}: {error}")))?;
    }
    console.note(&format!("wrote {} to {name}", values::count(offsets.len(), "offset")));
    Ok(())
}

/// Reads the file; `-` is standard input.
pub(super) fn read(path: &Path) -> Result<Offsets, Failure> {
    parse_offsets(&text::read_file(path)?)
        .map_err(|problem| Failure::failed(format!("{}: {problem}", text::name(path))))
}
