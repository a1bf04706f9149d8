//! The commands, and the functions that run them.

use std::path::PathBuf;

use clap::{CommandFactory, Parser, Subcommand};
use clap_complete::CompleteEnv;
use thalweg_operations::failure::Failure;

use crate::access::{AclCommand, QuotaCommand, UserCommand};
use crate::backup::BackupCommand;
use crate::bench::BenchCommand;
use crate::cluster::ClusterCommand;
use crate::complete::{self, Shell};
use crate::console::{Console, OutputFormat};
use crate::consume::ConsumeArgs;
use crate::context::ContextCommand;
use crate::demo::DemoArgs;
use crate::find::FindArgs;
use crate::group::GroupCommand;
use crate::log::LogCommand;
use crate::logging;
use crate::man;
use crate::migrate::MigrateArgs;
use crate::produce::ProduceArgs;
use crate::queue::QueueCommand;
use crate::ready::ReadyArgs;
use crate::remote::RemoteCommand;
use crate::republish::RepublishArgs;
use crate::schema::SchemaCommand;
use crate::security::SecurityCommand;
use crate::serve::ServeArgs;
use crate::top::TopArgs;
use crate::topic::TopicCommand;
use crate::transaction::TransactionCommand;
use crate::web_console::ConsoleArgs;
use crate::work::WorkArgs;

/// How each shell loads the script.
const INSTALL: &str = "Have your shell load it each time it starts:\n\n  \
    bash\n    echo 'source <(thalweg completions bash)' >> ~/.bashrc\n  \
    zsh, behind `autoload -U compinit; compinit`\n    \
    echo 'source <(thalweg completions zsh)' >> ~/.zshrc\n  \
    fish\n    echo 'thalweg completions fish | source' >> ~/.config/fish/config.fish\n  \
    elvish\n    echo 'eval (thalweg completions elvish | slurp)' >> ~/.elvish/rc.elv\n  \
    powershell, in the file $PROFILE\n    \
    thalweg completions powershell | Out-String | Invoke-Expression";

/// A log broker that you can trust: publish and subscribe, durably.
#[derive(Debug, Parser)]
#[command(name = "thalweg", version = env!("RELEASE"), propagate_version = true, max_term_width = 100)]
pub(crate) struct Cli {
    /// Print results as tables for people, or as JSON, one document per line
    #[arg(
        long,
        global = true,
        env = "THALWEG_OUTPUT",
        value_enum,
        default_value = "table",
        help_heading = "Global options"
    )]
    pub(crate) output: OutputFormat,

    /// Print more details on standard error; twice for even more
    #[arg(short, long, global = true, action = clap::ArgAction::Count, help_heading = "Global options")]
    verbose: u8,

    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a broker; without options: one node on 127.0.0.1:9092, with its data in ./thalweg-data
    Serve(Box<ServeArgs>),
    /// Ask the broker on this machine whether it is ready; the exit code is 1 if not
    Ready(ReadyArgs),
    /// Create, list, describe, change and delete topics
    #[command(subcommand)]
    Topic(TopicCommand),
    /// Publish lines of text or JSON, from standard input or files
    Produce(Box<ProduceArgs>),
    /// Read records, to standard output
    Consume(Box<ConsumeArgs>),
    /// Find records by key, header, field or text, and the groups that have passed them
    Find(Box<FindArgs>),
    /// Publish chosen records again to another topic, as for dead letters
    Republish(Box<RepublishArgs>),
    /// List, register, check and import the schemas of the cluster's registry
    #[command(subcommand)]
    Schema(Box<SchemaCommand>),
    /// List, describe, reset and delete consumer groups
    #[command(subcommand)]
    Group(GroupCommand),
    /// Create and change queues, whose workers share single records
    #[command(subcommand)]
    Queue(Box<QueueCommand>),
    /// Run a command for each record of a queue
    Work(Box<WorkArgs>),
    /// List, describe and abort transactions
    #[command(subcommand)]
    Transaction(TransactionCommand),
    /// Show the cluster, move leaders, rebuild replicas
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Back up a running cluster, verify the backup, and restore it as a new cluster
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Copy a Kafka cluster or another Thalweg at the same offsets, to move here or to keep a standby
    Migrate(Box<MigrateArgs>),
    /// Show, verify and attach the store of tiered topics
    #[command(subcommand)]
    Remote(RemoteCommand),
    /// Set up TLS and logins for a cluster, and renew its certificates
    #[command(subcommand)]
    Security(SecurityCommand),
    /// Add users, and give them roles
    #[command(subcommand)]
    User(Box<UserCommand>),
    /// List, add and remove single ACLs
    #[command(subcommand)]
    Acl(Box<AclCommand>),
    /// Limit the throughput and connections of users and clients
    #[command(subcommand)]
    Quota(Box<QuotaCommand>),
    /// Watch a live cluster: topics by rate, groups by lag, the slowest partitions, brokers
    Top(TopArgs),
    /// Serve the web console and the HTTP API on this machine, for any cluster and with your rights
    Console(Box<ConsoleArgs>),
    /// Inspect log files without a running broker
    #[command(subcommand)]
    Log(LogCommand),
    /// Measure a broker, and for comparison this machine without one
    #[command(subcommand)]
    Bench(Box<BenchCommand>),
    /// Publish real events through a broker that is killed and restarted; --console runs a cluster to explore
    Demo(DemoArgs),
    /// Store connections under names, and choose the one that commands use
    #[command(subcommand)]
    Context(ContextCommand),
    /// Print a script with which your shell completes commands, topics and groups
    #[command(after_help = INSTALL)]
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Write the man pages, for a package
    #[command(hide = true)]
    Man {
        /// The folder for the pages
        folder: PathBuf,
    },
}

impl Cli {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        if !matches!(self.command, Command::Serve(_) | Command::Top(_)) {
            logging::for_clients(self.verbose);
        }
        match self.command {
            Command::Serve(args) => args.run(console),
            Command::Ready(args) => args.run(console),
            Command::Topic(command) => command.run(console),
            Command::Produce(args) => args.run(console),
            Command::Consume(args) => args.run(console),
            Command::Find(args) => args.run(console),
            Command::Republish(args) => args.run(console),
            Command::Schema(command) => command.run(console),
            Command::Group(command) => command.run(console),
            Command::Queue(command) => command.run(console),
            Command::Work(args) => args.run(console),
            Command::Transaction(command) => command.run(console),
            Command::Cluster(command) => command.run(console),
            Command::Backup(command) => command.run(console),
            Command::Migrate(args) => args.run(console),
            Command::Remote(command) => command.run(console),
            Command::Security(command) => command.run(console),
            Command::User(command) => command.run(console),
            Command::Acl(command) => command.run(console),
            Command::Quota(command) => command.run(console),
            Command::Top(args) => args.run(self.verbose, console),
            Command::Console(args) => args.run(console),
            Command::Log(command) => command.run(console),
            Command::Bench(command) => command.run(console),
            Command::Demo(args) => args.run(console),
            Command::Context(command) => command.run(console),
            Command::Completions { shell } => complete::print_script(shell, console),
            Command::Man { folder } => man::write_pages(Self::command(), &folder),
        }
    }
}

/// Prints the candidates and exits, if a shell has started this process to complete a line.
pub(crate) fn answer_shell() {
    CompleteEnv::with_factory(Cli::command).var(complete::VARIABLE).complete();
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn commands_and_options_do_not_contradict_each_other() {
        Cli::command().debug_assert();
    }
}
