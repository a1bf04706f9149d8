//! `thalweg context`: stores connections under names.

use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::Client;
use thalweg_command::connect::context_candidates;
use thalweg_command::console::Console;
use thalweg_command::context::{Context, Contexts, CredentialOptions};
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::shell_word;

/// The subcommands of `thalweg context`.
#[derive(Debug, Subcommand)]
#[command(
    after_help = "--broker, --context and the variables THALWEG_BROKER and THALWEG_CONTEXT win over the \
    context in use, in this order. A context's credentials are never sent to an address from --broker or \
    THALWEG_BROKER."
)]
pub(crate) enum ContextCommand {
    /// Store a connection under a name, or replace an existing one
    Add(Box<AddArgs>),
    /// Make a connection the default
    Use(NameArgs),
    /// List all connections
    List,
    /// Delete a stored connection
    Remove(NameArgs),
}

/// Options of `thalweg context add`.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// The name
    name: String,
    /// Broker addresses, separated by commas; one that answers is enough
    #[arg(long, value_name = "HOST:PORT[,…]")]
    broker: String,
    #[command(flatten)]
    credentials: CredentialOptions,
}

/// The name of a connection.
#[derive(Debug, Args)]
pub(crate) struct NameArgs {
    /// The name
    #[arg(add = ArgValueCandidates::new(context_candidates))]
    name: String,
}

/// A context in JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ContextJson<'a> {
    context: &'a str,
    address: &'a str,
    in_use: bool,
    tls: bool,
    user: Option<&'a str>,
}

impl ContextCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let mut contexts = Contexts::load()?;
        let done = match self {
            Self::Add(args) => add(&mut contexts, *args)?,
            Self::Use(NameArgs { name }) => {
                let context = contexts.get(&name)?;
                let done =
                    format!("commands connect to {} now, as context {name} says", context.broker);
                contexts.current = Some(name);
                done
            }
            Self::List => return list(&contexts, console),
            Self::Remove(NameArgs { name }) => {
                contexts.get(&name)?;
                contexts.contexts.remove(&name);
                contexts.current.take_if(|current| *current == name);
                format!("removed context {name}")
            }
        };
        contexts.save()?;
        if console.is_json() {
            return list(&contexts, console);
        }
        Ok(console.line(&done)?)
    }
}

fn add(contexts: &mut Contexts, args: AddArgs) -> Result<String, Failure> {
    let AddArgs { name, broker, credentials } = args;
    // Reports an invalid address or file before it is stored.
    credentials.check(Client::builder().bootstrap(&broker))?;
    let is_used = contexts.current.as_ref() == Some(&name);
    let is_plain = credentials == CredentialOptions::default();
    let before = contexts.insert(&name, Context { broker: broker.clone(), credentials })?;
    Ok(match before {
        Some(before) if is_plain && before.credentials != CredentialOptions::default() => {
            format!(
                "context {name} is {broker} now, without TLS and login; it was {}",
                before.broker
            )
        }
        Some(before) => format!("context {name} is {broker} now; it was {}", before.broker),
        None if is_used => format!("added context {name}"),
        None => {
            let word = shell_word(&name);
            format!("added context {name}; `thalweg context use {word}` makes it the default")
        }
    })
}

fn list(contexts: &Contexts, console: &mut Console) -> Result<(), Failure> {
    let shown = contexts.contexts.iter().map(|(name, context)| ContextJson {
        context: name,
        address: &context.broker,
        in_use: contexts.current.as_ref() == Some(name),
        tls: context.credentials.uses_tls(),
        user: context.credentials.user.as_deref(),
    });
    let shown: Vec<ContextJson<'_>> = shown.collect();
    if console.is_json() {
        return console.json(&shown);
    }
    if shown.is_empty() {
        console.note(
            "there are no contexts yet; `thalweg context add NAME --broker HOST:PORT` creates one",
        );
        return Ok(());
    }
    let columns =
        if shown.iter().any(|context| context.tls || context.user.is_some()) { 5 } else { 3 };
    let mut table = Table::new(&["context", "broker", "in use", "TLS", "user"][..columns]);
    let yes = |is_so| if is_so { "yes" } else { "" };
    for context in shown {
        let cells = [
            context.context,
            context.address,
            yes(context.in_use),
            yes(context.tls),
            context.user.unwrap_or(""),
        ];
        table.row(cells.into_iter().take(columns).map(str::to_owned));
    }
    Ok(console.table(&table)?)
}
