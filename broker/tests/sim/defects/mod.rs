//! Shows that the simulator detects faults in the code: each planted defect breaks a named
//! guarantee in a history that passes without the defect.
//!
//! `moves`, `replication` and `restarts` have scripts, and `seeded` has random histories.
//!
//! Only unit tests plant two defects of replication. `ack-by-old-high-watermark` does harm only if
//! a thread is suspended while others truncate the log and lead again, and a simulated broker has
//! one thread. `shrink-below-minimum` loses no record, and blocks writes only while the controller
//! is down.

mod deletions;
mod guarantees;
mod moves;
mod planted;
mod replication;
mod restarts;
mod seeded;

pub use planted::{DriverDefect, Planted};
