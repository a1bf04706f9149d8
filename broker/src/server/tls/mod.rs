//! TLS on the broker's ports and towards other brokers.
//!
//! Owns the choice between plain and TLS, and the current certificates. Names the setting that
//! fixes each failure.

mod acceptor;
mod channel;
mod connector;
mod files;
mod vetting;

pub(super) use acceptor::TlsAcceptor;
pub(super) use channel::Channel;
pub(super) use connector::TlsConnector;
pub use files::TlsError;
pub(super) use files::{Reloaded, reloaded};
