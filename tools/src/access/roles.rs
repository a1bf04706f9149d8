//! The options that name roles.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_operations::access::{Roles, topic_pattern};

use crate::complete;

const HEADING: &str = "Roles";

/// The roles on the command line.
#[derive(Clone, Debug, Args)]
pub(super) struct RoleOptions {
    /// Write to a topic, and create it; 'payments.*' stands for all with this prefix and '*' for
    /// all, without the right to create
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = HEADING, add = ArgValueCandidates::new(complete::topics))]
    write: Vec<String>,
    /// Read a topic, in the groups NAME and NAME.* or those of --group
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = HEADING, add = ArgValueCandidates::new(complete::topics))]
    read: Vec<String>,
    /// Read in this consumer group, or in all with a prefix
    #[arg(long, value_name = "GROUP", help_heading = HEADING, add = ArgValueCandidates::new(complete::groups))]
    group: Vec<String>,
    /// Do everything with a topic: create, change, delete, write and read it
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = HEADING, add = ArgValueCandidates::new(complete::topics))]
    manage: Vec<String>,
    /// See all topics, groups, settings and metrics, but no records
    #[arg(long, help_heading = HEADING)]
    monitor: bool,
    /// Do everything, including changes to users and rights
    #[arg(long, help_heading = HEADING)]
    admin: bool,
}

impl RoleOptions {
    pub(super) fn named(&self) -> Roles {
        let Self { write, read, group, manage, monitor, admin } = self.clone();
        Roles { write, read, group, manage, monitor, admin }
    }
}
