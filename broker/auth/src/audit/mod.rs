//! The audit log: logins, denials, reloads and administrative changes, one JSON object per line.
//!
//! Owns the format of the lines and their way to `audit.file` or the broker's log. Recording never
//! waits for the file.
//!
//! Invariants: without changing something, clients cannot make the log or its memory grow beyond a
//! bound for each minute. If the file cannot take the line of a change, the broker's log does.

mod event;
mod file;
mod handle;
mod repeats;
#[cfg(test)]
mod tests;

pub use event::{AuditEvent, AuditOutcome};
pub(crate) use file::AuditFile;
pub use handle::{Audit, AuditCapture};
pub use repeats::Counting;
