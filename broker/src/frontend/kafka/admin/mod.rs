//! Topics, settings, log directories, access control and the operation of the cluster, for Kafka's
//! admin clients and tools.

mod access;
mod configs;
mod delete_records;
mod entries;
mod log_dirs;
mod missing_features;
mod operations;
mod security;
mod settings;
mod topics;

pub(super) use operations::with_features;
