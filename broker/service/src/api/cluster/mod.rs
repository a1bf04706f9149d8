//! Requests that describe or change the cluster as a whole, its brokers and its voters.

pub(crate) mod check_cluster;
mod cluster_settings;
pub(crate) mod describe_cluster;
pub(crate) mod describe_quorum;
mod drain_broker;
pub(crate) mod log_dirs;
pub(crate) mod own_problems;
pub(crate) mod remove_broker;
mod resume_expiry;
pub(crate) mod upgrade_cluster;
mod voters;
