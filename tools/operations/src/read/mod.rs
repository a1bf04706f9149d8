//! Reads the records of a topic without joining a group: a range, a page of a range, a single
//! record, or new records as they arrive.
//!
//! Owns where reading starts and ends, the account of the offsets that a reader does not get, and
//! the form of a record in JSON. Never commits an offset.

mod column;
mod gap;
mod json;
mod page;
mod path;
mod positions;
mod reader;
mod request;
pub(crate) mod selection;
mod single;
mod start;

pub use column::{ColumnChoice, Columns, ValueColumn};
pub use gap::{Gap, Reason};
pub(crate) use json::JsonHeaders;
pub use json::{Encoding, JsonRecord};
pub use page::{RecordPage, newest, page};
pub(crate) use path::{parse_path, quoted};
pub use positions::Positions;
pub use reader::RangeReader;
pub use request::{End, IsolationName, ReadRequest, Start};
pub use selection::Direction;
pub use single::{RecordAddress, record};
pub use start::{EndBefore, KeepFrom, StartFrom};
