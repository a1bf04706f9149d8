//! The options of `thalweg bench groups`, and its report.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;

use super::super::command::until_interrupted;
use super::super::figure::{Figure, show_figures};
use super::super::folder::folder;
use super::super::machine::Machine;
use super::super::plan::Durability;
use super::super::progress::Progress;
use super::{commits, heartbeats, joining, loading, stall};
use crate::console::Console;
use crate::failure::Failure;
use crate::runtime::runtime;

#[derive(Debug, Args)]
pub(crate) struct GroupsArgs {
    /// The measurements to run
    #[arg(long, value_enum, value_delimiter = ',', value_name = "QUESTION,…",
        default_values_t = [Question::Commits, Question::Heartbeats, Question::Join, Question::Stall, Question::Load])]
    only: Vec<Question>,

    /// Number of groups that commit, and of groups that send heartbeats
    #[arg(long, value_name = "COUNT", default_value = "100", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(super) groups: u16,

    /// Number of members that send heartbeats, over all groups; also the size of the largest group that is formed
    #[arg(long, value_name = "COUNT", default_value = "1000", value_parser = clap::value_parser!(u16).range(1..=2_000))]
    pub(super) members: u16,

    /// Partitions of the topic that is read while members join and leave
    #[arg(short, long, value_name = "COUNT", default_value = "24", value_parser = clap::value_parser!(i32).range(1..=1_000))]
    pub(super) partitions: i32,

    /// Number of committed offsets that are loaded after a restart
    #[arg(long, value_name = "COUNT", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub(super) offsets: u32,

    /// How long to measure commits, heartbeats (2 s at least) and stalls
    #[arg(short, long, value_name = "TIME", default_value = "10s", value_parser = crate::values::wait)]
    pub(super) duration: Duration,

    /// Where to create the temporary folders (default: on the disk of the current folder)
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Question {
    /// Commits per second, and their latency
    Commits,
    /// CPU time of a heartbeat
    Heartbeats,
    /// Time until a new group is stable
    Join,
    /// Gaps in reading a partition while other members join and leave
    Stall,
    /// Time to load committed offsets after a restart
    Load,
}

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
