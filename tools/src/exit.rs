//! Reports the failure of a command: its message and its exit code.

use std::process::ExitCode;

use serde_json::json;
use thalweg_command::console::OutputFormat;
use thalweg_command::stderr::note;
use thalweg_operations::failure::Failure;

/// Prints the message on standard error, and returns the exit code.
///
/// For programs, the codes of a refusal follow as a line of JSON. That line is on standard error,
/// too, because released programs take each document on standard output for a result.
pub(crate) fn report(failure: Failure, format: OutputFormat) -> ExitCode {
    let code = match failure {
        Failure::OutputClosed => return ExitCode::SUCCESS,
        Failure::Logged(code) => return ExitCode::from(code),
        Failure::Failed(..) => 1,
        Failure::Usage(_) => 2,
    };
    let verdict_codes = failure.codes();
    note(&format!("error: {}", failure.into_advised_text()));
    if format == OutputFormat::Json && !verdict_codes.is_empty() {
        note(&json!({ "codes": verdict_codes }).to_string());
    }
    ExitCode::from(code)
}

/// For programs whose log is in JSON: logs the message, so that every line on standard error is
/// JSON.
pub(crate) fn logged(failure: Failure) -> Failure {
    let code = match failure {
        Failure::Failed(..) => 1,
        Failure::Usage(_) => 2,
        Failure::OutputClosed | Failure::Logged(_) => return failure,
    };
    tracing::error!("{}", failure.into_text());
    Failure::Logged(code)
}
