//! An operator lengthens a retention and switches compaction off, while brokers are paused or cut
//! off.
//!
//! Invariant: no broker removes a record by retention or compaction once the topic has kept all its
//! records for `SETTINGS_AGE_MAX`.

mod defects;
mod operator;

pub use operator::Corrections;
