//! The sub-commands of `thalweg bench`.

use clap::Subcommand;
use thalweg_operations::failure::Failure;

use super::groups::GroupsArgs;
use super::machine::MachineArgs;
use super::options::WorkloadArgs;
use super::plan::Workload;
use super::progress::Progress;
use super::run::run;
use super::show::show;
use super::transactions::TransactionsArgs;
use crate::console::Console;
use crate::runtime::runtime;
use crate::signals::until_interrupted;

#[derive(Debug, Subcommand)]
pub(crate) enum BenchCommand {
    /// Memory, disk, loopback and a bare produce loop of this machine, without a broker
    Machine(MachineArgs),
    /// Producers: records per second, and the time until each is acknowledged
    Produce(WorkloadArgs),
    /// Consumers of records that were written before the measurement
    Consume(WorkloadArgs),
    /// The time from sending a record until a consumer has it
    EndToEnd(WorkloadArgs),
    /// Producers and consumers at the same time
    Mixed(WorkloadArgs),
    /// Consumer groups: commits, heartbeats, joining, stalls, loading
    Groups(GroupsArgs),
    /// Transactions: one after another, and the cost of regular commits at full speed
    Transactions(TransactionsArgs),
}

impl BenchCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        if cfg!(debug_assertions) {
            console.note("warning: this is a debug build, which is many times slower: measure with the one of `make release`");
        }
        let (workload, args) = match self {
            Self::Machine(args) => return args.run(console),
            Self::Groups(args) => return args.run(console),
            Self::Transactions(args) => return args.run(console),
            Self::Produce(args) => (Workload::Produce, args),
            Self::Consume(args) => (Workload::Consume, args),
            Self::EndToEnd(args) => (Workload::EndToEnd, args),
            Self::Mixed(args) => (Workload::Mixed, args),
        };
        let plan = args.plan(workload)?;
        let progress = Progress::new(console.errors_are_terminal());
        let runtime = runtime()?;
        let result = runtime.block_on(until_interrupted(run(&args, plan, &progress)));
        progress.finish();
        // After an interrupt, a control may still run on a thread of the runtime: do not wait for it.
        runtime.shutdown_background();
        let report = result?;
        if console.is_json() {
            console.json(&report)?;
        } else {
            show(console, &report)?;
        }
        if report.is_intact == Some(false) {
            return Err(Failure::failed("records are missing, duplicated, reordered or changed"));
        }
        Ok(())
    }
}
