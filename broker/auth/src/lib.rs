//! Logins, rights, quotas and the audit log of a broker.

mod identity;

pub use identity::{Identity, Principal};
