//! Runs the measurements of `thalweg bench groups`, and prints its report.

use serde::Serialize;
use thalweg_operations::failure::Failure;

use super::super::figure::{Figure, show_figures};
use super::super::folder::folder;
use super::super::machine::Machine;
use super::super::plan::Durability;
use super::super::progress::Progress;
use super::options::{GroupsArgs, Question};
use super::{commits, heartbeats, joining, loading, stall};
use crate::console::Console;
use crate::runtime::runtime;
use crate::signals::until_interrupted;

#[derive(Debug, Serialize)]
struct Report {
    workload: &'static str,
    figures: Vec<Figure>,
    machine: Machine,
}

impl GroupsArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let progress = Progress::new(console.errors_are_terminal());
        let runtime = runtime()?;
        let result = runtime.block_on(until_interrupted(self.measure(&progress)));
        progress.finish();
        runtime.shutdown_background();
        let report = result?;
        if console.is_json() {
            console.json(&report)
        } else {
            Ok(show_figures(console, &report.figures, &report.machine)?)
        }
    }

    async fn measure(&self, progress: &Progress) -> Result<Report, Failure> {
        let mut figures = Vec::new();
        let mut machine = None;
        for question in &self.only {
            let folder = folder(self.data_dir.as_deref())?;
            let path = folder.path();
            machine.get_or_insert_with(|| Machine::describe(path, Some(Durability::Synced)));
            figures.extend(match question {
                Question::Commits => {
                    progress.phase("committing");
                    commits::measure(self, path).await?
                }
                Question::Heartbeats => {
                    progress.phase("sending heartbeats");
                    heartbeats::measure(self, path).await?
                }
                Question::Join => {
                    progress.phase("joining");
                    joining::measure(self, path).await?
                }
                Question::Stall => {
                    progress.phase("joining and leaving beside readers");
                    stall::measure(self, path).await?
                }
                Question::Load => {
                    progress.phase("loading");
                    loading::measure(self, path).await?
                }
            });
            folder.close().map_err(|error| {
                Failure::failed(format!("cannot remove a temporary folder: {error}"))
            })?;
        }
        let machine = machine.ok_or_else(|| Failure::usage("--only: nothing to measure"))?;
        Ok(Report { workload: "groups", figures, machine })
    }
}
