//! Connections between brokers, in both directions.
//!
//! Owns their authentication, limits and reconnecting. The limits for clients do not apply to them.
//! Calls and records use separate connections.

mod accept;
mod access;
mod announced;
mod announcements;
mod authentication;
mod blank;
mod caller;
mod connection;
mod failed;
mod first_calls;
mod greeting;
mod hello;
mod leaders;
mod link;
mod link_log;
mod links;
mod loss;
mod open;
mod probe;
mod resolver;
mod secret;
mod security;
mod shards;
mod socket;
mod supported;
#[cfg(test)]
mod tests;
mod versions;
mod voters;

pub(super) use accept::accept_broker;
pub(super) use access::{BrokerAccess, Recovered};
pub(super) use announcements::{AnnouncementService, Announcer};
pub(super) use blank::BlankService;
pub(super) use greeting::{REACH_MAX, ask_one, ask_others};
pub(super) use links::{PeerLinks, PeerOptions};
pub use secret::SecretError;
pub(super) use security::PeerSecurity;
pub(super) use supported::{answers_of, metadata_version_of_all};
