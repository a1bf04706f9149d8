//! Reads text files as people save them: with a byte-order mark, in UTF-16, compressed, or with other line ends.
//!
//! Owns the conversion from bytes to text. For a file that is not text, the error names the cause.

mod decode;
mod encoding;
mod file;
mod utf16;

pub(crate) use decode::decoded;
pub(crate) use encoding::{is_binary, is_odd, problem};
pub(crate) use file::{STANDARD_INPUT, name, read_file, read_properties};
