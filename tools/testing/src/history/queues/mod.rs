//! Judges a queue: each record is delivered until it is finished, never afterwards, and in the
//! order of its key.

mod anomaly;
mod attempt;
mod check;
mod fate;
mod history;
mod record;
#[cfg(test)]
mod tests;

pub use anomaly::QueueAnomaly;
pub use attempt::{Attempt, SentVerdict};
pub use check::check_queue;
pub use history::{DeadLetter, QueueHistory};
pub use record::{QueuedRecord, RecordAt, RecordState};
