//! Sockets: how they are bound and written to, and why calls to other brokers fail.
//!
//! Knows only bytes and addresses, but no requests or partitions.

mod peer_error;
mod tcp;
mod write;

pub use peer_error::PeerError;
pub use tcp::{bind, prepare};
pub use write::write_some;
