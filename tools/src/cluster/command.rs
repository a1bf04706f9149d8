//! The commands of `thalweg cluster`.

use clap::Subcommand;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_operations::failure::Failure;

use super::broker::BrokerArgs;
use super::check::CheckArgs;
use super::disks::DisksArgs;
use super::elect::ElectArgs;
use super::log_level::LogLevelArgs;
use super::moves::{
    DiskMovesArgs, DrainArgs, DrainDiskArgs, MoveArgs, MoveDiskArgs, MovesArgs, RetireArgs,
};
use super::rebuild::RebuildArgs;
use super::recover::RecoverArgs;
use super::remove::RemoveArgs;
use super::report::ReportArgs;
use super::resume_expiry::ResumeExpiryArgs;
use super::set::SetArgs;
use super::status::ClusterStatusArgs;
use super::stray::StrayArgs;
use super::upgrade::UpgradeArgs;
use super::voters::VotersArgs;

/// The subcommands of `thalweg cluster`.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show brokers, their log directories, lagging replicas, and problems
    Status(ClusterStatusArgs),
    /// Show one broker with its log directories and its settings
    Broker(BrokerArgs),
    /// Show which topics fill each disk, by size or by growth
    ///
    /// The fullest disk comes first. The last two columns are the growth of the records in the last
    /// 2 and 30 minutes.
    Disks(DisksArgs),
    /// Check that the cluster is healthy, or that a broker may be stopped; the exit code is 1 if
    /// not
    Check(CheckArgs),
    /// Write what the report of a bug needs into one file, without records and secrets
    ///
    /// The file has the releases, settings, status, problems, topics, groups, disks and metrics,
    /// and lists what could not be collected.
    Report(ReportArgs),
    /// Show or change the settings of the whole cluster: the balancer, healing, the speed of moves
    Set(SetArgs),
    /// Show the log level of the brokers, or change it for a time without a restart
    LogLevel(LogLevelArgs),
    /// Move the replicas of partitions to other brokers, or cancel such moves
    ///
    /// No move starts if one of the partitions is refused. Cancelling the moves of a new
    /// replication factor restores the former number as a fixed factor.
    Move(MoveArgs),
    /// Show the moves of replicas with their progress, or wait for their end
    Moves(MovesArgs),
    /// Move all replicas away from a broker that is to be retired
    Drain(DrainArgs),
    /// Move replicas to another disk of their broker
    MoveDisk(MoveDiskArgs),
    /// Move all replicas off a disk that is to be removed, onto the other disks of its broker
    DrainDisk(DrainDiskArgs),
    /// Show the moves between the disks of each broker with their progress, or wait for their end
    DiskMoves(DiskMovesArgs),
    /// Move the leadership of a partition, or choose a leader for a partition without one
    Elect(ElectArgs),
    /// Copy the replicas of a broker again whose disk, folder or log is lost
    Rebuild(RebuildArgs),
    /// Remove a drained broker, or one that never comes back and whose replicas others take over
    Remove(RemoveArgs),
    /// Drain brokers, wait until they are empty, and remove them
    Retire(RetireArgs),
    /// Show or choose the voters: the brokers that keep the metadata together
    Voters(VotersArgs),
    /// Raise the metadata version once all brokers run a new release; no broker can be downgraded
    /// afterwards
    Upgrade(UpgradeArgs),
    /// Show how recent the metadata of a stopped broker is, or continue with it alone if a majority
    /// of the voters is lost, or make a new cluster of a backup
    Recover(RecoverArgs),
    /// List or delete the files and folders that brokers set aside
    Stray(StrayArgs),
    /// Confirm the clock of a broker that holds back its expiry by age after a jump
    ResumeExpiry(ResumeExpiryArgs),
}

impl ClusterCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        match self {
            Self::Status(args) => runtime.block_on(args.run(console)),
            Self::Broker(args) => runtime.block_on(args.run(console)),
            Self::Disks(args) => runtime.block_on(args.run(console)),
            Self::Check(args) => runtime.block_on(args.run(console)),
            Self::Report(args) => runtime.block_on(args.run(console)),
            Self::Set(args) => runtime.block_on(args.run(console)),
            Self::LogLevel(args) => runtime.block_on(args.run(console)),
            Self::Move(args) => runtime.block_on(args.run(console)),
            Self::Moves(args) => runtime.block_on(args.run(console)),
            Self::Drain(args) => runtime.block_on(args.run(console)),
            Self::MoveDisk(args) => runtime.block_on(args.run(console)),
            Self::DrainDisk(args) => runtime.block_on(args.run(console)),
            Self::DiskMoves(args) => runtime.block_on(args.run(console)),
            Self::Elect(args) => runtime.block_on(args.run(console)),
            Self::Rebuild(args) => runtime.block_on(args.run(console)),
            Self::Remove(args) => runtime.block_on(args.run(console)),
            Self::Retire(args) => runtime.block_on(args.run(console)),
            Self::Voters(args) => runtime.block_on(args.run(console)),
            Self::Upgrade(args) => runtime.block_on(args.run(console)),
            Self::Recover(args) => runtime.block_on(args.run(console)),
            Self::Stray(args) => runtime.block_on(args.run(console)),
            Self::ResumeExpiry(args) => runtime.block_on(args.run(console)),
        }
    }
}
