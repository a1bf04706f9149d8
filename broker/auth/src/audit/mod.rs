//! The audit log: logins, denials, reloads and administrative changes, one JSON object per line.
//!
//! Owns the format of the lines and their way to `audit.file` or the broker's log. Recording never waits for the file.
//!
//! Invariants: clients cannot make the log or its memory grow beyond a bound for each minute. A change is never dropped: if
//! the file cannot take it, the broker's log does.

mod event;
mod file;
mod handle;
mod repeats;
#[cfg(test)]
mod tests;

pub use event::{AuditEvent, AuditOutcome};
pub use handle::{Audit, AuditCapture};
