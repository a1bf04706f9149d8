//! The command line of Thalweg: the broker, and tools for its users and operators.
//!
//! Owns arguments, output, exit codes and log output. The broker is a library that `serve` runs;
//! all other commands except `log`, `completions` and `man` use the client library. Exit codes: 0
//! success, 1 a failed operation, 2 bad usage, 124 the deadline of `consume`.
//!
//! This is a library only so that it compiles beside the broker: Cargo starts a binary when its
//! dependencies are complete, but a library as soon as their interfaces are known.

mod access;
mod backup;
mod bench;
mod broker;
mod cli;
mod client_settings;
mod cluster;
mod complete;
mod confirm;
mod connect;
mod console;
mod consume;
mod context;
mod demo;
mod escape;
mod exit;
mod find;
mod group;
mod habits;
mod help;
mod log;
mod logging;
mod migrate;
mod mounts;
mod private_file;
mod produce;
mod queue;
mod reader;
mod ready;
mod remote;
mod republish;
mod runtime;
mod schema;
mod schema_registry;
mod security;
mod serve;
mod shown_options;
mod signals;
mod similar_topic;
mod stderr;
mod system;
mod table;
mod timeout_source;
mod top;
mod topic;
mod transaction;
mod trash;
mod wait;
mod web_console;
mod work;
mod wrap;

use std::process::ExitCode;

use crate::cli::Cli;
use crate::console::Console;

/// Runs the command that the arguments of the process name.
#[must_use]
pub fn run() -> ExitCode {
    cli::answer_shell();
    let cli = match Cli::from_arguments() {
        Ok(cli) => cli,
        Err(failure) => return exit::report(&failure),
    };
    let mut console = Console::new(cli.output);
    let result = signals::obey_as_first_process().and_then(|()| cli.run(&mut console));
    let flushed = console.flush().map_err(Into::into);
    match result.and(flushed) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => exit::report(&similar_topic::suggest(failure)),
    }
}

#[cfg(test)]
mod reference;
