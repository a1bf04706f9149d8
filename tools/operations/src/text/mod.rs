//! Reads text files as people save them: with a byte-order mark, in UTF-16, compressed, or with
//! other line ends.
//!
//! Owns the conversion from bytes to text, lines and rows of CSV. For a file that is not text, the
//! error names the cause.

mod decode;
mod encoding;
mod file;
mod hinted_error;
mod lines;
mod rows;
mod separator;
mod time;

pub use decode::{decoded, decoded_bytes};
pub use encoding::{is_odd, problem};
pub use file::{STANDARD_INPUT, name, read_file, read_properties};
pub use hinted_error::{hint_of, with_hint};
pub use lines::{cleaned, lines};
pub use rows::{CsvOptions, cell_separator};
pub(crate) use rows::{CsvRow, Rows, invalid};
pub(crate) use time::read_time;
