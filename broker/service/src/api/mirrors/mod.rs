//! The requests of copiers: appending to mirrors, promoting them, and copying the offsets of
//! groups.

mod append;
mod offsets;
mod promote;

pub use append::AppendMirrored;
pub(super) use append::committed;
pub use offsets::CopyGroup;
