//! Errors, one enum per family of operations.
//!
//! Each message says what was tried, where, with which values, and what to do. All errors are cheap
//! to clone, because all records of a failed batch share one.

mod admin;
mod call;
mod config;
mod consume;
mod delivery;
mod detail;
mod security;
mod send;

pub use admin::AdminError;
pub use call::CallError;
pub use config::ConfigError;
pub use consume::ConsumeError;
pub use delivery::DeliveryError;
pub use detail::RefusalDetail;
pub use security::SecurityProblem;
pub use send::{FlushError, SendError};
