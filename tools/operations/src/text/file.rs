//! Whole files as text.

use std::io::{self, Read};
use std::path::Path;

use super::decode::decoded;
use super::encoding::{is_binary, is_odd, problem};
use crate::failure::Failure;

pub const STANDARD_INPUT: &str = "standard input";

/// The name of a file in messages; `-` is standard input.
pub fn name(path: &Path) -> String {
    if path == Path::new("-") { STANDARD_INPUT.to_owned() } else { path.display().to_string() }
}

/// Reads a whole file, or standard input for `-`.
pub fn read_file(path: &Path) -> Result<String, Failure> {
    read_with(path, |bytes| bytes)
}

/// Like [`read_file`], but takes lines that are not UTF-8 for Latin-1, the encoding of Java's
/// properties.
pub fn read_properties(path: &Path) -> Result<String, Failure> {
    let convert = |line: &[u8]| {
        if is_odd(line) && !is_binary(line) {
            line.iter().copied().map(char::from).collect::<String>().into_bytes()
        } else {
            line.to_vec()
        }
    };
    read_with(path, |bytes| {
        bytes.split_inclusive(|byte| *byte == b'\n').flat_map(convert).collect()
    })
}

fn read_with(path: &Path, to_utf8: impl Fn(Vec<u8>) -> Vec<u8>) -> Result<String, Failure> {
    let read = || -> io::Result<String> {
        let bytes: Box<dyn Read + Send> = if path == Path::new("-") {
            Box::new(io::stdin())
        } else {
            Box::new(std::fs::File::open(path)?)
        };
        let mut text = Vec::new();
        decoded(bytes, path)?.read_to_end(&mut text)?;
        let text = to_utf8(text);
        if is_odd(&text) {
            return Err(not_text(&text));
        }
        let text = String::from_utf8_lossy(&text).into_owned();
        // A file without any LF uses CR, as old Macs did.
        let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
        // Concatenated files may have a byte-order mark at the start of each.
        Ok(text.replace("\n\u{FEFF}", "\n"))
    };
    read().map_err(|error| Failure::failed(format!("cannot read {}: {error}", name(path))))
}

/// Names the first line that is not text.
fn not_text(bytes: &[u8]) -> io::Error {
    let lines = bytes.split(|byte| *byte == b'\n');
    let odd = (1..).zip(lines).find(|(_, line)| is_odd(line));
    let (number, line) = odd.unwrap_or((1, bytes));
    io::Error::new(io::ErrorKind::InvalidData, format!("line {number} is {}", problem(line)))
}
