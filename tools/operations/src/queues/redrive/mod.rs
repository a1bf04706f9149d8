//! Runs the jobs of dead letters again.
//!
//! Reads the letters, keeps one for each record, and sends them to the leaders of their jobs. Never
//! publishes a record. The leaders remember the letters that they have dealt with, so a redrive can
//! be interrupted and repeated.

mod driver;
mod plan;
mod report;

pub use driver::{Redrive, RedriveProgress, RedriveRequest, redrive};
pub use report::{RedriveReport, StrandedLetters};
