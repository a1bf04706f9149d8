//! TLS: its options, and the configuration that their files result in.

#[cfg_attr(not(feature = "tls"), path = "missing.rs")]
mod loaded;
mod options;

pub(crate) use loaded::{LoadedTls, failure_within, needs_flush};
pub use options::Tls;
