//! Undoes a migration.

mod driver;
mod logs;

pub use driver::{Position, Returned, Returning, WayBack};
