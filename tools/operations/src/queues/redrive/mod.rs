//! Runs the jobs of dead letters again, at their own offsets. Never publishes a record.
//!
//! The driver reads the letters, and sends one for each record to the leader of its job. The ledger
//! collects the outcomes, the verdict judges them, and the report shows both. The leaders remember
//! the letters that they have dealt with, so a redrive can be interrupted and repeated.

mod driver;
mod ledger;
mod plan;
mod report;
mod verdict;

pub use driver::{Redrive, RedriveProgress, RedriveRequest, redrive};
pub use report::{RedriveReport, StrandedLetters};
