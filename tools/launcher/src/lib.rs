//! Runs brokers from outside: as processes, behind proxies, and observed over HTTP.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! The demo and the benchmarks use these parts, so they return errors. The package
//! `thalweg-harness` builds the support of tests on them. Never depends on the broker or the
//! client, so that their tests can use it.

pub mod http;
mod metrics;
mod poll;
mod port;
pub mod process;
pub mod proxy;
mod system;

pub use metrics::Metrics;
pub use poll::{pause_after, poll};
pub use port::ClosedPort;
