//! The parts that all commands of `thalweg` share: output, signals, the runtime, and connections.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns standard output and standard error. Defines no command: the commands are in the packages
//! `thalweg`, `thalweg-bench`, `thalweg-demo` and `thalweg-export`. Never depends on the broker's
//! package.

pub mod broker;
pub mod confirm;
pub mod connect;
pub mod console;
pub mod context;
pub mod escape;
pub mod exit;
pub mod mounts;
pub mod pipe;
pub mod producer_options;
pub mod reader;
pub mod registry;
pub mod runtime;
pub mod shown_options;
pub mod signals;
pub mod similar_topic;
pub mod stderr;
pub mod store;
mod system;
pub mod table;
pub mod timeout_source;
pub mod wait;
pub mod wrap;
