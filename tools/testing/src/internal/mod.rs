//! The fixtures of Thalweg's own tests. They expose the broker's types, so any release may change
//! them.
#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

pub mod cluster;
mod config;
pub mod one_broker;
pub mod security;

pub use crate::node::Node;
pub use config::config;
