//! Topics, settings and log directories for Kafka's admin clients and tools, and errors for the security that this broker
//! does not have.

mod access;
mod configs;
mod delete_records;
mod entries;
mod log_dirs;
mod security;
mod settings;
mod topics;
