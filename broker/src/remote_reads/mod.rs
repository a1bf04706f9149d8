//! Continues in the store where a read of a tiered partition ends on the disk: for records, offsets by time, and searches.
//!
//! ```text
//!     0             40              80
//!     ^ log start   ^ local start   ^ remote end
//!     |-- store ----|-- disk, or the store after local damage --|
//! ```
//!
//! Each read tries the disk first and takes the head afterwards. Local retention deletes only records that the head has, so
//! a read that loses a race with that deletion finds its records in the store. Never waits in the read pool.

mod offsets;
mod records;
mod search;

pub(crate) use offsets::{find_offset, records_end};
pub(crate) use records::{fill, fill_waiting};
pub(crate) use search::pieces_below;
