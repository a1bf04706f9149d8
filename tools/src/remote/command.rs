//! The commands of `thalweg remote`.

use clap::Subcommand;
use thalweg_operations::failure::Failure;

use super::attach::AttachArgs;
use super::catalogs::CatalogsArgs;
use super::status::StatusArgs;
use super::verify::VerifyArgs;
use crate::console::Console;
use crate::runtime::runtime;

/// The subcommands of `thalweg remote`.
#[derive(Debug, Subcommand)]
pub(crate) enum RemoteCommand {
    /// Show the store, the age of its catalog, and the size and backlog of each tiered topic
    Status(StatusArgs),
    /// Check the objects and the catalogs in the store; the exit code is 1 if any is damaged,
    /// missing or not checked
    Verify(VerifyArgs),
    /// List the catalogs in the store, from which an attach can continue
    Catalogs(CatalogsArgs),
    /// Continue the tiered topics from the store: after a recovery or a restore, or in a new
    /// cluster
    Attach(AttachArgs),
}

impl RemoteCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        runtime()?.block_on(async {
            match self {
                Self::Status(args) => args.run(console).await,
                Self::Verify(args) => args.run(console).await,
                Self::Catalogs(args) => args.run(console).await,
                Self::Attach(args) => args.run(console).await,
            }
        })
    }
}
