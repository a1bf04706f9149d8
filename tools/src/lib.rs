//! The command line of Thalweg: the broker, and tools for its users and operators.
//!
//! Owns arguments, output, exit codes and log output. The broker is a library that `serve` runs;
//! all other commands except `log`, `completions` and `man` use the client library. Exit codes: 0
//! success, 1 a failed operation, 2 bad usage, 124 the deadline of `consume`.
//!
//! `bench` and `demo` are packages of their own, and `export` is a program of its own. The parts
//! that all commands share are in `thalweg-command`.
//!
//! This is a library only so that it compiles beside the broker: Cargo starts a binary when its
//! dependencies are complete, but a library as soon as their interfaces are known.

mod accept;
mod access;
mod backup;
mod cli;
mod client_command;
mod client_settings;
mod cluster;
mod complete;
mod consume;
mod context_command;
mod erase;
mod export;
mod find;
mod group;
mod habits;
mod help;
mod log;
mod logging;
mod migrate;
mod private_file;
mod produce;
mod program;
mod queue;
mod ready;
mod remote;
mod republish;
mod schema;
mod schema_registry;
mod security;
mod serve;
mod system;
mod top;
mod topic;
mod transaction;
mod trash;
mod web_console;
mod work;

pub use program::run;

#[cfg(test)]
mod reference;
