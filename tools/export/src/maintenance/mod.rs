//! Keeps one of our own tables small, and erases rows from it.
//!
//! ```text
//!     plan.rs        decides what is merged, what expires, and what is deleted
//!     periodic.rs    merges and expires in one commit, after every tenth append
//!     erasure.rs     rewrites the files that have matching rows
//!     rewrite.rs     copies rows into a new file, with the table's current columns
//!     sweep.rs       deletes the files that no kept snapshot names
//! ```
//!
//! Every change is an ordinary commit, so a kill or a second exporter leaves only files without a
//! reference. Never changes a position, and never touches a table in a foreign catalog.

mod erasure;
mod periodic;
mod plan;
mod rewrite;
mod sweep;
#[cfg(test)]
mod tests;

pub use erasure::{ERASED_AT, RowAddress, RowCondition, RowEraser};
pub(crate) use periodic::is_due;
pub use periodic::maintain;
