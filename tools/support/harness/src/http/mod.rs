//! HTTP without a library that hides the bytes.
//!
//! The demo and the benchmark need only [`get`]. The feature `testing` adds a client for all other
//! requests, and the server behind the stand-ins for stores, registries and issuers of tokens.

#[cfg(feature = "testing")]
mod client;
mod fetch;
#[cfg(feature = "testing")]
mod message;
#[cfg(feature = "testing")]
mod server;

#[cfg(feature = "testing")]
pub use client::{Event, Http, Reply, Streaming};
pub use fetch::{get, get_over};
#[cfg(feature = "testing")]
pub use message::{Request, Response};
#[cfg(feature = "testing")]
pub use server::{Listener, Server};
