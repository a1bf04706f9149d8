//! The arguments that name an existing queue and its cluster.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;

use crate::complete;

#[derive(Debug, Args)]
pub(crate) struct QueueNameArgs {
    /// The name of the queue
    #[arg(value_name = "QUEUE", add = ArgValueCandidates::new(complete::queues))]
    pub(super) group: String,
    #[command(flatten)]
    pub(super) connect: Connect,
}
