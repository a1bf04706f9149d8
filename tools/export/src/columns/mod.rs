//! The columns of a table, and how the schemas of its records add to them.
//!
//! The table's schema is the only state: a restart finds the same column for each field again.
//! Never removes or renames a column, and never uses an id twice.

mod evolution;
mod index;
mod record;
mod table;
#[cfg(test)]
mod tests;

pub(crate) use index::index_of;
pub use record::RECORD;
pub use table::Columns;
