//! Runs a workload whose result is a list of figures, and prints its report.

use serde::Serialize;
use thalweg_operations::failure::Failure;

use super::figure::{Figure, show_figures};
use super::machine::Machine;
use super::progress::Progress;
use crate::console::Console;
use crate::runtime::runtime;
use crate::signals::until_interrupted;

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Report {
    pub(super) workload: &'static str,
    pub(super) figures: Vec<Figure>,
    pub(super) machine: Machine,
}

/// Runs `measure` until it ends or is interrupted, and shows its progress meanwhile.
pub(super) fn run_and_print(
    console: &mut Console,
    measure: impl AsyncFnOnce(&Progress) -> Result<Report, Failure>,
) -> Result<(), Failure> {
    let progress = Progress::new(console.errors_are_terminal());
    let runtime = runtime()?;
    let result = runtime.block_on(until_interrupted(Box::pin(measure(&progress))));
    progress.finish();
    runtime.shutdown_background();
    let report = result?;
    if console.is_json() {
        console.json(&report)
    } else {
        Ok(show_figures(console, &report.figures, &report.machine)?)
    }
}
