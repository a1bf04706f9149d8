//! The commands of the program, and the life cycle of its process.

use std::process::ExitCode;

use clap::{ArgAction, Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use thalweg_command::connect::Connect;
use thalweg_command::console::{Console, OutputFormat};
use thalweg_command::registry::RegistryArgs;
use thalweg_command::{exit, signals, similar_topic};
use thalweg_operations::Failure;
use tokio::runtime::Builder;

use crate::erase::EraseArgs;
use crate::file;
use crate::run::{READING_ROUNDS_MAX, RunArgs};
use crate::status::StatusArgs;
use crate::verify::VerifyArgs;

/// Write topics to Iceberg tables and Parquet files
#[derive(Debug, Parser)]
#[command(name = "export", bin_name = "thalweg export", display_name = "thalweg-export")]
#[command(version, propagate_version = true, max_term_width = 100)]
struct Cli {
    /// Print results as tables for people, or as JSON, one document per line
    #[arg(long, global = true, env = "THALWEG_OUTPUT", value_enum, default_value = "table")]
    #[arg(help_heading = "Global options")]
    output: OutputFormat,
    /// Print each commit of a run, instead of their sum
    #[arg(short, long, global = true, action = ArgAction::Count, help_heading = "Global options")]
    verbose: u8,
    #[command(flatten, next_help_heading = "Connection")]
    connect: Connect,
    #[command(subcommand)]
    command: ExportCommand,
}

#[derive(Debug, Subcommand)]
enum ExportCommand {
    /// Add the new records of topics to their tables
    ///
    /// Each committed record becomes exactly one row. The next run continues where this one has
    /// ended. The exit code is 1 if a table has stopped, or lacks records that were deleted.
    Run(Box<RunArgs>),
    /// Show the rows, files, lag and gaps of tables
    Status(Box<StatusArgs>),
    /// Compare the rows of tables with their topics
    ///
    /// The exit code is 1 if a row is missing, repeated, extra or changed. The gaps that a table
    /// lists are shown, but are no difference.
    Verify(Box<VerifyArgs>),
    /// Write the records of a topic to one Parquet file
    File(Box<FileArgs>),
    /// Remove the rows of a key from a table, for good
    Erase(Box<EraseArgs>),
}

#[derive(Debug, Args)]
struct FileArgs {
    #[command(flatten)]
    options: file::Options,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// The commands with their options. Those of the connection may stand before or behind a command.
pub fn definition() -> clap::Command {
    Cli::command().mut_args(|option| option.global(true))
}

/// Runs the command that the arguments of the process name.
pub fn run_program() -> ExitCode {
    let cli = Cli::from_arg_matches(&definition().get_matches()).unwrap_or_else(|it| it.exit());
    let format = cli.output;
    let mut console = Console::new(format);
    let result = signals::obey_as_first_process().and_then(|()| {
        // Each reading round keeps a thread busy, and the connections need a further thread.
        let runtime =
            Builder::new_multi_thread().worker_threads(READING_ROUNDS_MAX + 1).enable_all().build();
        let runtime =
            runtime.map_err(|error| Failure::failed(format!("cannot start a thread: {error}")))?;
        let result = runtime.block_on(cli.run(&mut console));
        runtime.shutdown_background();
        result
    });
    let flushed = console.flush().map_err(Into::into);
    match result.and(flushed) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => exit::report(similar_topic::suggest(failure), format),
    }
}

impl Cli {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let connect = &self.connect;
        match self.command {
            ExportCommand::Run(args) => args.run(connect, self.verbose > 0, console).await,
            ExportCommand::Status(args) => args.run(&connect.client()?, console).await,
            ExportCommand::Verify(args) => args.run(&connect.client()?, console).await,
            ExportCommand::File(args) => {
                let client = connect.client()?;
                let decoder = args.registry.decoder(&client)?;
                file::run(&args.options, &client, decoder, connect.timeout, console).await
            }
            ExportCommand::Erase(args) => args.run(&connect.client()?, console).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_options_stand_anywhere() {
        definition().debug_assert();
        for line in ["--timeout 3s status --to lake", "status --to lake --timeout 3s"] {
            let matches =
                definition().get_matches_from(["export"].into_iter().chain(line.split(' ')));
            let connect = Cli::from_arg_matches(&matches).unwrap().connect;
            assert!(connect.timeout.as_secs() == 3 && connect.timeout_source.is_given, "{line}");
        }
    }
}
