//! A small client of Kafka's protocol that reads the source of a migration.
//!
//! Owns the connections to the source with their TLS and logins, and the map of its leaders. It has
//! no fetch sessions, joins no group, and starts no task.
//!
//! Invariants: only the requests in `requests.rs` can be sent, and none of them writes; every
//! connection has shown the same cluster id; no message contains a password or a token.

mod access;
mod brokers;
mod client;
mod connection;
mod error;
mod fetcher;
mod groups;
mod offsets;
mod options;
mod requests;
mod retry;
mod session;
mod settings;
#[cfg(test)]
mod tests;
mod topics;
mod views;

pub use access::Described;
pub(crate) use access::{Protection, UNUSED_NAME, Visibility};
pub use client::Source;
pub use error::{SourceError, SourceErrorKind};
pub use fetcher::{Fetch, FetchPosition, Fetched, Fetcher};
pub use groups::{GroupKind, GroupOffset, GroupOffsets, SourceGroup};
pub use offsets::Boundary;
pub use options::{OptionsError, SourceOptions};
pub use settings::Setting;
pub use topics::SourceTopic;
pub use views::{BrokerView, PartitionView, SourceLeader};
