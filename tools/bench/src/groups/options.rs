//! The options of `thalweg bench groups`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

#[derive(Debug, Args)]
pub struct GroupsArgs {
    /// The measurements to run
    #[arg(long, value_enum, value_delimiter = ',', value_name = "QUESTION,…",
        default_values_t = [Question::Commits, Question::Heartbeats, Question::Join, Question::Stall, Question::Load])]
    pub(super) only: Vec<Question>,

    /// Number of groups that commit, and of groups that send heartbeats
    #[arg(long, value_name = "COUNT", default_value = "100", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(super) groups: u16,

    /// Number of members that send heartbeats, over all groups; also the size of the largest group
    /// that is formed
    #[arg(long, value_name = "COUNT", default_value = "1000", value_parser = clap::value_parser!(u16).range(1..=2_000))]
    pub(super) members: u16,

    /// Partitions of the topic that is read while members join and leave
    #[arg(short, long, value_name = "COUNT", default_value = "24", value_parser = clap::value_parser!(i32).range(1..=1_000))]
    pub(super) partitions: i32,

    /// Number of committed offsets that are loaded after a restart
    #[arg(long, value_name = "COUNT", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub(super) offsets: u32,

    /// How long to measure commits, heartbeats (2 s at least) and stalls
    #[arg(short, long, value_name = "TIME", default_value = "10s", value_parser = thalweg_command::wait::parse)]
    pub(super) duration: Duration,

    /// Where to create the temporary folders (default: on the disk of the current folder)
    #[arg(long, value_name = "FOLDER")]
    pub(super) data_dir: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Question {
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
