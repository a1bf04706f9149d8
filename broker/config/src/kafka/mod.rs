//! The settings of a Kafka broker, from a `server.properties` or from the variables of a container.
//!
//! Owns Kafka's names and notations, and their translation to Thalweg's settings, which are then
//! checked like any others. `described.rs` translates in the other direction. Opens no file and no
//! socket.
//!
//! Invariant: the value of a setting without a counterpart appears in no message, because it may be
//! a secret.

mod counterparts;
mod described;
mod given;
mod hints;
mod listeners;
mod properties;
mod quorum;
mod security;
mod topics;
mod translation;
mod variables;

pub use counterparts::counterparts_table;
pub use described::KafkaSetting;
pub(super) use given::KafkaSettings;
pub use given::Property;
pub(super) use hints::hint;
pub use listeners::HostFacts;
pub(super) use properties::is_properties;
pub use properties::{is_named_properties, parse_properties};
pub(super) use security::missing_secret;
pub(super) use translation::translate;
pub(super) use variables::{read_variables, unused_variables};
