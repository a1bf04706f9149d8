//! Searches a topic for the records that match a filter, one bounded request after another.
//!
//! Owns the order of the partitions, the limits, and the account of the offsets that were not
//! searched. The leaders test the records; only hits cross the network.
//!
//! Invariant: every offset of the requested range is either searched, with its hit returned once,
//! or lies in a gap.

mod builder;
mod cursor;
mod handle;
mod outcome;
mod plan;
mod request;

pub use builder::SearchBuilder;
pub use cursor::SearchCursor;
pub use handle::Search;
pub use outcome::{GapReason, SearchGap, SearchPage, SearchProgress};
