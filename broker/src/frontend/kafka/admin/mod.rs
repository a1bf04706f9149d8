//! Topics, settings, log directories and access control for Kafka's admin clients and tools.

mod access;
mod configs;
mod delete_records;
mod entries;
mod log_dirs;
mod security;
mod settings;
mod topics;
