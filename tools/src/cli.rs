//! The commands, and the functions that run them.

use std::path::{Path, PathBuf};

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::CompleteEnv;
use thalweg_bench::BenchCommand;
use thalweg_command::console::{Console, OutputFormat};
use thalweg_demo::DemoArgs;
use thalweg_operations::failure::Failure;

use crate::access::{AclCommand, QuotaCommand, UserCommand};
use crate::backup::BackupCommand;
use crate::client_command::ClientCommand;
use crate::cluster::ClusterCommand;
use crate::complete::{self, Shell};
use crate::consume::ConsumeArgs;
use crate::context_command::ContextCommand;
use crate::erase::EraseArgs;
use crate::export::{self, ExportArgs};
use crate::find::FindArgs;
use crate::group::GroupCommand;
use crate::log::LogCommand;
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
use crate::trash::TrashCommand;
use crate::web_console::ConsoleArgs;
use crate::work::WorkArgs;
use crate::{habits, help, logging};

/// How each shell loads the script.
const INSTALL: &str = "Have your shell load it each time it starts:\n\n  \
    bash\n    echo 'source <(thalweg completions bash)' >> ~/.bashrc\n  \
    zsh, behind `autoload -U compinit; compinit`\n    \
    echo 'source <(thalweg completions zsh)' >> ~/.zshrc\n  \
    fish\n    echo 'thalweg completions fish | source' >> ~/.config/fish/config.fish\n  \
    elvish\n    echo 'eval (thalweg completions elvish | slurp)' >> ~/.elvish/rc.elv\n  \
    powershell, in the file $PROFILE\n    \
    thalweg completions powershell | Out-String | Invoke-Expression";

/// A Kafka-compatible log broker, with queues, schemas and a web console.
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

// `--help` lists the commands in this order, under the headings of `help/overview.rs`. A summary
// must fit into its line there; details belong into a second paragraph.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run a broker
    ///
    /// Without options: one node on 127.0.0.1:9092, with its data in ./thalweg-data.
    Serve(Box<ServeArgs>),
    /// Ask the broker on this machine whether it is ready
    ///
    /// The exit code is 1 if it is not.
    Ready(ReadyArgs),
    /// Show, check and upgrade the cluster; move replicas and leaders
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Watch topics, groups, partitions, brokers and clients live
    Top(TopArgs),
    /// List who is connected, and who causes the load
    #[command(subcommand)]
    Client(Box<ClientCommand>),
    /// Serve the web console and the HTTP API on this machine
    ///
    /// This works for any cluster, and with your rights.
    Console(Box<ConsoleArgs>),
    /// Inspect log files without a running broker
    #[command(subcommand)]
    Log(LogCommand),

    /// Create, list, describe, change and delete topics
    #[command(subcommand)]
    Topic(TopicCommand),
    /// List, restore and purge deleted topics
    #[command(subcommand)]
    Trash(TrashCommand),
    /// Publish lines of text or JSON, from standard input or files
    Produce(Box<ProduceArgs>),
    /// Read records, to standard output
    Consume(Box<ConsumeArgs>),
    /// Find records by key, header, field or text
    ///
    /// Each hit names the groups that have passed it.
    Find(Box<FindArgs>),
    /// Remove chosen records from all replicas and the store, for good
    ///
    /// All other records keep their offsets, and applications may go on.
    Erase(Box<EraseArgs>),
    /// Write topics to Parquet files and Iceberg tables
    Export(ExportArgs),
    /// Publish chosen records again to another topic
    Republish(Box<RepublishArgs>),
    /// List, register, check and import the schemas of the registry
    #[command(subcommand)]
    Schema(Box<SchemaCommand>),
    /// List, describe and abort transactions
    #[command(subcommand)]
    Transaction(TransactionCommand),

    /// List, describe, reset and delete consumer groups and queues
    #[command(subcommand)]
    Group(GroupCommand),
    /// Create and pause queues; list, skip and redrive their jobs
    #[command(subcommand)]
    Queue(Box<QueueCommand>),
    /// Run a command for each record of a queue
    Work(Box<WorkArgs>),

    /// Back up a running cluster; verify and restore the backup
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Show, verify and attach the store of tiered topics
    #[command(subcommand)]
    Remote(RemoteCommand),
    /// Copy a Kafka cluster or another Thalweg at the same offsets
    ///
    /// Use it to move here, or to keep a standby.
    Migrate(Box<MigrateArgs>),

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

    /// Publish real events through a broker that is killed meanwhile
    ///
    /// With --console, it runs a cluster to explore instead.
    Demo(DemoArgs),
    /// Measure a broker, and for comparison this machine without one
    #[command(subcommand)]
    Bench(Box<BenchCommand>),
    /// Store connections under names, and choose one for commands
    #[command(subcommand)]
    Context(ContextCommand),
    /// Print a script for completion in your shell
    ///
    /// Your shell then completes commands, topics and groups.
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
    /// The commands, with their synonyms.
    pub(crate) fn definition() -> clap::Command {
        with_synonyms(Self::command())
    }

    /// Parses the arguments of this process. Prints the help or a usage error and exits, if they
    /// ask for that. Fails for an option of another tool that has no clear meaning here.
    /// For `export`, this process becomes the exporter.
    pub(crate) fn from_arguments() -> Result<Self, Failure> {
        let mut command = Self::definition();
        if let Some(arguments) = habits::arguments_of("export", &command, std::env::args_os()) {
            export::become_exporter(&arguments)?;
        }
        let words = habits::translate(&command, std::env::args_os())?;
        let mut matches = command
            .try_get_matches_from_mut(&words)
            .unwrap_or_else(|error| help::explain(Self::definition(), &words, error).exit());
        Ok(Self::from_arg_matches_mut(&mut matches)
            .unwrap_or_else(|error| error.format(&mut command).exit()))
    }

    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        if !matches!(self.command, Command::Serve(_) | Command::Top(_)) {
            logging::for_clients(self.verbose);
        }
        match self.command {
            Command::Serve(args) => args.run(console),
            Command::Ready(args) => args.run(console),
            Command::Topic(command) => command.run(console),
            Command::Trash(command) => command.run(console),
            Command::Produce(args) => args.run(console),
            Command::Consume(args) => args.run(console),
            Command::Find(args) => args.run(console),
            Command::Erase(args) => args.run(console),
            // With an exporter, `from_arguments` would not have returned.
            Command::Export(_) => Err(export::not_installed()),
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
            Command::Client(command) => command.run(console),
            Command::Console(args) => args.run(console),
            Command::Log(command) => command.run(console),
            Command::Bench(command) => command.run(console),
            Command::Demo(args) => args.run(console),
            Command::Context(command) => command.run(console),
            Command::Completions { shell } => complete::print_script(shell, console),
            Command::Man { folder } => {
                write_man_pages(help::with_examples(Self::command()), &folder)
            }
        }
    }
}

/// Prints the candidates and exits, if a shell has started this process to complete a line.
pub(crate) fn answer_shell() {
    CompleteEnv::with_factory(Cli::command).var(complete::VARIABLE).complete();
}

const SYNONYMS: [(&str, &str); 4] =
    [("create", "add"), ("describe", "show"), ("alter", "set"), ("delete", "remove")];

/// Lets commands accept each other's verbs, so that `topic add` and `user create` work, too. The
/// lists of commands do not show these aliases.
fn with_synonyms(top: clap::Command) -> clap::Command {
    top.mut_subcommands(|noun| {
        // `cluster remove` removes a broker, and `cluster delete` would promise something else.
        if noun.get_name() == "cluster" { noun } else { noun.mut_subcommands(with_synonym) }
    })
}

fn with_synonym(verb: clap::Command) -> clap::Command {
    for (first, second) in SYNONYMS {
        if verb.get_name() == first {
            return verb.alias(second);
        }
        if verb.get_name() == second {
            return verb.alias(first);
        }
    }
    verb
}

/// Writes a page for the command and for each of its subcommands, such as `thalweg-topic-create.1`.
fn write_man_pages(command: clap::Command, folder: &Path) -> Result<(), Failure> {
    let written =
        std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(command, folder));
    written.map_err(|error| {
        Failure::failed(format!("cannot write man pages into {}: {error}", folder.display()))
    })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn commands_and_options_do_not_contradict_each_other() {
        with_synonyms(Cli::command()).debug_assert();
    }
}
