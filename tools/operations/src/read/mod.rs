//! Reads the records of a topic without joining a group: a range, the newest records, a single record, or new records as they
//! arrive.
//!
//! Owns where reading starts and ends, and the JSON form of a record. Never commits an offset.

mod bounds;
mod json;
mod newest;
mod positions;
mod reader;
mod request;
mod single;
mod start;

pub use bounds::Bounds;
pub use json::{Encoding, JsonRecord};
pub use newest::{Newest, newest};
pub use positions::Positions;
pub use reader::Reader;
pub use request::{End, IsolationName, ReadRequest, Start};
pub use single::record;
pub use start::{EndBefore, StartFrom};
