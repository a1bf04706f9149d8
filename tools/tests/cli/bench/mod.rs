//! Tests the reports of `thalweg bench`, the faults that `--verify` finds, and rejected options.
//!
//! Checks the counts and fields of short runs, but never a speed.

mod curves;
mod faults;
mod queue;
mod reports;
mod usage;

use tempfile::TempDir;
use thalweg_harness::{Ran, run, thalweg};

/// Runs a workload with an embedded broker. Also returns the folder in which its temporary files
/// were created.
pub fn embedded(workload: &str, options: &[&str]) -> (TempDir, Ran) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = thalweg();
    command
        .args(["bench", workload, "--embedded", "--output", "json", "--warm-up", "50ms"])
        .arg("--data-dir")
        .arg(folder.path())
        .args(options);
    let ran = run(&mut command, b"");
    (folder, ran)
}
