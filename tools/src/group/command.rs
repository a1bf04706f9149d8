//! The commands of `thalweg group`.

use clap::Subcommand;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_operations::failure::Failure;

use super::alter::GroupAlterArgs;
use super::delete::{DeleteArgs, DeleteOffsetsArgs};
use super::describe::DescribeArgs;
use super::kinds::Kinds;
use super::list::GroupListArgs;
use super::prune::PruneArgs;
use super::reset::ResetArgs;

/// The subcommands of `thalweg group`.
#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// List the groups in use, with their status and lag
    List(GroupListArgs),
    /// Show members, their partitions, the lag of the group in records and in seconds, and its
    /// cause
    Describe(DescribeArgs),
    /// Change a group's committed offsets; without --execute it only shows the changes
    Reset(Box<ResetArgs>),
    /// Change the settings of a consumer group
    Alter(GroupAlterArgs),
    /// Delete a group with all its committed offsets
    Delete(DeleteArgs),
    /// Delete a group's committed offsets of some partitions
    DeleteOffsets(DeleteOffsetsArgs),
    /// Delete many unused groups at once; --dry-run only lists them
    Prune(PruneArgs),
}

impl GroupCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        match self {
            Self::List(args) => runtime.block_on(args.run(Kinds::All, console)),
            Self::Describe(args) => runtime.block_on(args.run(Kinds::All, console)),
            Self::Reset(args) => runtime.block_on(args.run(console)),
            Self::Alter(args) => runtime.block_on(args.run(console)),
            Self::Delete(args) => runtime.block_on(args.run(Kinds::All, console)),
            Self::DeleteOffsets(args) => runtime.block_on(args.run(console)),
            Self::Prune(args) => runtime.block_on(args.run(console)),
        }
    }
}
