//! `thalweg export`: replaces this process with the exporter.
//!
//! The exporter is a program of its own, so that the broker is built without the libraries for
//! Parquet and Iceberg. It declares its options itself; this file only passes them on.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::os::unix::process::CommandExt;
use std::process::Command;

use clap::Args;
use thalweg_operations::failure::Failure;

const EXPORTER: &str = "thalweg-export";

const INSTALL: &str = "the packages and the image have it; in a clone of the repository, install \
    it with `cargo install --locked --path tools/export`";

/// Options of `thalweg export`, for its help and for a machine without the exporter.
#[derive(Debug, Args)]
#[command(after_help = "The program thalweg-export does the work. It must lie beside thalweg, \
    or on PATH. Then `thalweg export --help` lists its commands.")]
pub(crate) struct ExportArgs {
    /// A command of the exporter with its options: file, run, status, verify or erase
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    _words: Vec<OsString>,
}

/// Becomes the exporter, so that signals reach it and its exit code is ours. Returns `Ok` only if
/// it is not installed.
pub(crate) fn become_exporter(arguments: &[OsString]) -> Result<(), Failure> {
    let beside = std::env::current_exe().map(|own| own.with_file_name(EXPORTER));
    let program = beside.ok().filter(|path| path.is_file()).unwrap_or_else(|| EXPORTER.into());
    let error = Command::new(&program).args(arguments).exec();
    if error.kind() == ErrorKind::NotFound && !program.is_absolute() {
        return Ok(());
    }
    Err(Failure::failed(format!("cannot start {}: {error}", program.display())).with_hint(INSTALL))
}

pub(crate) fn not_installed() -> Failure {
    Failure::failed(format!("the program {EXPORTER} is neither beside this program nor on PATH"))
        .with_hint(INSTALL)
}
