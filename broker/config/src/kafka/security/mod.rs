//! Kafka's settings for TLS, SASL and authorization.
//!
//! Invariant: a client that Kafka would keep out with these settings is kept out. A restriction
//! without a counterpart stops the start.

mod demands;
mod lookup;
mod missing_secret;
mod opening;
mod sasl;
mod ssl;
mod translation;

pub(super) use demands::{counterpart, is_about_security};
pub(crate) use missing_secret::missing_secret;
pub(super) use translation::translate_security;
