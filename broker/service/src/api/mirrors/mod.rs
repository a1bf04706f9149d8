//! The requests of copiers: appending to mirrors, promoting them, and copying the offsets of
//! groups.

mod append;
mod offsets;
mod promote;

pub(crate) use append::AppendMirrored;
pub(crate) use offsets::CopyGroup;
