//! Sockets: how they are bound, and why calls to other brokers fail.
//!
//! Knows only bytes and addresses, but no requests or partitions.

mod host;
mod low_watermark;
mod peer_error;
mod port_listener;
mod tcp;

pub use host::host_of;
pub use low_watermark::LowWatermark;
pub use peer_error::PeerError;
pub use port_listener::PortListener;
pub use tcp::{bind, end_when_cut, is_closed_by_peer, prepare, write_before_more};
