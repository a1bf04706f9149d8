//! Runs a test again with a planted defect, in a process of its own, so that the defect reaches all threads of a broker.

use std::fmt::Display;

use crate::process::command;

/// The variable in which the product looks for planted defects.
pub(super) const VARIABLE: &str = "THALWEG_DEFECT";

/// Whether a defect is planted in this whole process.
pub fn has_defect() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Runs the test of this program with this full name and with the defect, and returns what it has printed.
fn run_with(defect: &impl Display, test: &str) -> String {
    let mut command = command(&std::env::current_exe().unwrap());
    command.args(["--include-ignored", "--exact", test]).env(VARIABLE, defect.to_string());
    String::from_utf8_lossy(&command.output().unwrap().stdout).into_owned()
}

/// Checks that the test of this program with this full name passes with the defect.
pub fn assert_passes_with(defect: impl Display, test: &str) {
    let printed = run_with(&defect, test);
    assert!(printed.contains("1 passed; 0 failed"), "{test} fails with {defect}:\n{printed}");
}

/// Checks that the test of this program with this full name fails with the defect. Returns the first line of the failure.
pub fn assert_fails_with(defect: impl Display, test: &str) -> String {
    let printed = run_with(&defect, test);
    assert!(printed.contains("0 passed; 1 failed"), "{test} does not catch {defect}:\n{printed}");
    let reason = printed.lines().skip_while(|line| !line.contains("panicked at")).nth(1);
    let reason = reason.unwrap_or_default().to_owned();
    eprintln!("{defect}: caught: {reason}");
    reason
}
