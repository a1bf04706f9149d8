//! Raw connections to a broker, which send any bytes, or single requests of either protocol.
//!
//! Unlike a client, they never retry, reconnect or negotiate a version.

mod blocking;
mod connection;
mod frames;

pub use blocking::BlockingConnection;
pub use connection::Connection;
pub use frames::{
    greeting, handshake, kafka_frame, native_frame, native_header, native_response, newest_frame,
};
