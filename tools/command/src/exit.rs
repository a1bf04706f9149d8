//! Reports the failure of a command: its message and its exit code.

use std::process::ExitCode;

use serde_json::json;
use thalweg_operations::failure::Failure;

use crate::console::OutputFormat;
use crate::stderr::note;

/// Prints the message on standard error, and returns the exit code.
///
/// For programs, the codes of a refusal follow as a line of JSON. That line is on standard error,
/// too, because released programs take each document on standard output for a result.
pub fn report(failure: Failure, format: OutputFormat) -> ExitCode {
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
