//! The life cycle of the process: its arguments, its command and its exit code.

use std::process::ExitCode;

use thalweg_command::console::{Console, OutputFormat};
use thalweg_command::{exit, signals, similar_topic};

use crate::cli::{self, Cli};

/// Runs the command that the arguments of the process name.
pub fn run() -> ExitCode {
    cli::answer_shell();
    let cli = match Cli::from_arguments() {
        Ok(cli) => cli,
        Err(failure) => return exit::report(failure, OutputFormat::Table),
    };
    let format = cli.output;
    let mut console = Console::new(format);
    let result = signals::obey_as_first_process().and_then(|()| cli.run(&mut console));
    let flushed = console.flush().map_err(Into::into);
    match result.and(flushed) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => exit::report(similar_topic::suggest(failure), format),
    }
}
