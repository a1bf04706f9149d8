//! Requests about users, ACLs and quotas, and about the security of this broker.
//!
//! Each is allowed or denied as a whole. All but [`status`] need a login in every mode.

pub mod alter;
mod audit;
pub mod describe;
mod explain;
mod export;
pub mod status;
