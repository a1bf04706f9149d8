//! Shell completion of commands and options, and of the names of topics, groups, brokers and
//! contexts.
//!
//! Names from a broker are left out if it does not answer at once.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use clap_complete::engine::CompletionCandidate;
use clap_complete::env::{Bash, Elvish, EnvCompleter, Fish, Powershell, Zsh};
use thalweg_client::{Admin, Client};
use thalweg_command::console::Console;
use thalweg_command::context::{self, CredentialOptions, Prompt};
use thalweg_command::runtime::runtime;
use thalweg_operations::clients::CLI_CLIENT_ID;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas;
use thalweg_registry_client::Registry;

/// Set by the scripts that shells load.
pub(crate) const VARIABLE: &str = "THALWEG_COMPLETE";

/// The time limit for completing a line.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Shells that can complete commands.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Shell {
    Bash,
    Elvish,
    Fish,
    Powershell,
    Zsh,
}

/// Prints the script that makes a shell call this program for completion.
pub(crate) fn print_script(shell: Shell, console: &mut Console) -> Result<(), Failure> {
    let shell: &dyn EnvCompleter = match shell {
        Shell::Bash => &Bash,
        Shell::Elvish => &Elvish,
        Shell::Fish => &Fish,
        Shell::Powershell => &Powershell,
        Shell::Zsh => &Zsh,
    };
    let name = "thalweg";
    Ok(shell.write_registration(VARIABLE, name, name, name, console.out())?)
}

/// The names of all topics except internal ones.
pub(crate) fn topics() -> Vec<CompletionCandidate> {
    let names = ask(async |admin| {
        let topics = admin.list_topics().await.unwrap_or_default();
        topics.into_iter().filter(|it| !it.internal).map(|it| it.name).collect()
    });
    candidates(names)
}

/// The former names of the topics in the trash.
pub(crate) fn trashed_topics() -> Vec<CompletionCandidate> {
    candidates(ask(async |admin| {
        admin.list_trash().await.unwrap_or_default().into_iter().map(|topic| topic.name).collect()
    }))
}

/// The transactional ids that have a transaction.
pub(crate) fn transactions() -> Vec<CompletionCandidate> {
    let ids = ask(async |admin| {
        let listed = admin.list_transactions(true).await.map(|it| it.transactions);
        listed.unwrap_or_default().into_iter().map(|it| it.transactional_id).collect()
    });
    candidates(ids)
}

/// The names of all groups.
pub(crate) fn groups() -> Vec<CompletionCandidate> {
    let names = ask(async |admin| {
        let groups = admin.list_groups(&[]).await.map_or_default(|it| it.groups);
        groups.into_iter().map(|it| it.group).collect()
    });
    candidates(names)
}

/// The names of all queues.
pub(crate) fn queues() -> Vec<CompletionCandidate> {
    candidates(ask(async |admin| {
        admin.list_groups(&[]).await.map_or_default(|listing| listing.queues())
    }))
}

/// The subjects of the cluster's registry.
pub(crate) fn subjects() -> Vec<CompletionCandidate> {
    candidates(ask(async |admin| {
        schemas::subjects(&Registry::of_cluster(admin), "", false).await.unwrap_or_default()
    }))
}

/// The ids of all brokers.
pub(crate) fn brokers() -> Vec<CompletionCandidate> {
    let ids = ask(async |admin| {
        let brokers = admin.describe_cluster().await.map_or_default(|it| it.brokers);
        brokers.iter().map(|it| it.id.to_string()).collect()
    });
    candidates(ids)
}

fn candidates(names: Vec<String>) -> Vec<CompletionCandidate> {
    names.into_iter().map(CompletionCandidate::new).collect()
}

/// Sends requests to the broker that the command line names, or else to the default one.
fn ask(question: impl AsyncFnOnce(Admin) -> Vec<String>) -> Vec<String> {
    match (client(), runtime()) {
        (Ok(client), Ok(runtime)) => runtime.block_on(question(client.admin())),
        _ => Vec::new(),
    }
}

fn client() -> Result<Client, Failure> {
    let file = |option| typed(option).map(PathBuf::from);
    let credentials = CredentialOptions {
        tls: std::env::args_os().any(|arg| arg == "--tls"),
        ca_file: file("--ca-file"),
        cert_file: file("--cert-file"),
        key_file: file("--key-file"),
        key_password_file: file("--key-password-file"),
        user: typed("--user"),
        password_file: file("--password-file"),
        mechanism: typed("--mechanism").and_then(|name| ValueEnum::from_str(&name, true).ok()),
        token_file: file("--token-file"),
        allow_cleartext: false,
    };
    let broker = typed("--broker");
    let context = typed("--context");
    let used = context::in_use(broker.as_deref(), context.as_deref(), credentials)?;
    let builder = Client::builder().bootstrap(&used.broker).client_name(CLI_CLIENT_ID);
    let builder = used.credentials.apply(builder, Prompt::Never)?;
    Ok(builder.connect_timeout(TIMEOUT).api_timeout(TIMEOUT).build()?)
}

/// The value of an option on the command line to complete.
fn typed(option: &str) -> Option<String> {
    let mut args = std::env::args_os();
    while let Some(arg) = args.next() {
        if arg == OsStr::new(option) {
            return args.next()?.into_string().ok();
        }
        let value = arg.to_str().and_then(|arg| arg.strip_prefix(option)?.strip_prefix('='));
        if let Some(value) = value {
            return Some(value.to_owned());
        }
    }
    None
}
