//! Requests about users, ACLs and quotas, and about the security of this broker.
//!
//! Each is allowed or denied as a whole. All but [`status`] need a login in every mode.

pub(crate) mod alter;
mod audit;
pub(crate) mod describe;
mod explain;
mod export;
pub(crate) mod status;
