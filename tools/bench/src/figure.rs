//! Workloads whose result is a list of figures: their run, their report and its table.

use std::io;

use serde::Serialize;
use thalweg_command::console::{Console, Paint};
use thalweg_command::runtime::runtime;
use thalweg_command::signals::until_interrupted;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::grouped;

use super::latency::Latencies;
use super::machine::{Machine, machine_line};
use super::number::rounded;
use super::progress::BenchProgress;

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct Figure {
    pub(super) what: String,
    pub(super) value: f64,
    pub(super) unit: &'static str,
    /// The project's target: the highest acceptable value.
    pub(super) aim: Option<f64>,
}

impl Figure {
    pub(super) fn new(what: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self { what: what.into(), value: rounded(value, 3), unit, aim: None }
    }

    pub(super) const fn at_most(mut self, aim: f64) -> Self {
        self.aim = Some(aim);
        self
    }

    /// The percentiles as three figures; empty if nothing was measured.
    pub(super) fn latencies(what: &str, latencies: &Latencies) -> Vec<Self> {
        let Some(measured) = latencies.percentiles() else { return Vec::new() };
        let named = |name, value| Self::new(format!("{what}, {name}"), value, "µs");
        vec![named("p50", measured.p50), named("p99", measured.p99), named("longest", measured.max)]
    }

    fn formatted(&self) -> String {
        if self.value.abs() >= 1_000.0 {
            grouped(format!("{:.0}", self.value).parse::<i64>().unwrap_or(i64::MAX))
        } else {
            format!("{}", self.value)
        }
    }
}

/// Prints figures as a table, and the machine on which they were measured.
pub(super) fn show_figures<'a>(
    console: &mut Console,
    figures: impl IntoIterator<Item = &'a Figure>,
    machine: &Machine,
) -> io::Result<()> {
    let mut table = Table::new(&["measured", "#value", "unit"]);
    for figure in figures {
        let aim = figure.aim.map_or_default(|aim| format!(" (aim: {aim})"));
        table.row([figure.what.clone(), figure.formatted(), figure.unit.to_owned() + &aim]);
    }
    console.table(&table)?;
    console.painted_line("", Paint::Dim, &machine_line(machine), "")
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct FigureReport {
    pub(super) workload: &'static str,
    pub(super) figures: Vec<Figure>,
    pub(super) machine: Machine,
}

/// Runs `measure` until it ends or is interrupted, and shows its progress meanwhile.
pub(super) fn run_and_print(
    console: &mut Console,
    measure: impl AsyncFnOnce(&BenchProgress) -> Result<FigureReport, Failure>,
) -> Result<(), Failure> {
    let progress = BenchProgress::new(console.errors_are_terminal());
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
