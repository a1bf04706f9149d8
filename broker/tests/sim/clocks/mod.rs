//! Wrong wall clocks. Each broker runs the product's `GuardedClock`; `watch` compares the clocks,
//! and `checks` knows the true time.
//!
//! | invariant | checked for |
//! |---|---|
//! | No record is deleted by age before it has been in the log for `retention.ms` of true time. | tiered topics in all histories; the topics of `defects` |
//! | Once the clocks are right, every record expires. | `defects` |
//!
//! A history is excused if all clocks are set wrong alike, or if a broker starts behind and meets
//! no right clock.

mod checks;
mod defects;
mod watch;

pub use checks::TrueAges;
pub use watch::ClockWatch;
