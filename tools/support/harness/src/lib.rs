//! Runs brokers from outside: as processes, behind proxies, and observed over HTTP.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! The demo and the benchmark of `thalweg` use these parts, so they return errors and never panic.
//! The features `testing` and `defects` add the support that the tests of all packages share. Never
//! depends on the broker or the client, so that their tests can use it.

pub mod http;
mod metrics;
mod poll;
mod port;
pub mod process;
pub mod proxy;
#[cfg(feature = "testing")]
pub mod s3;
mod system;
#[cfg(feature = "testing")]
mod testing;

pub use metrics::Metrics;
pub use poll::poll;
pub use port::ClosedPort;
#[cfg(feature = "testing")]
pub use testing::*;
