//! The records of the tests of erasure. Those of a person have a *mark* in their key, value and
//! header, and all others are kept in a list.

mod topics;
mod traces;

pub use topics::{MarkedTopics, erase_completely, mark};
pub use traces::{has_trace, traces_below};
