//! `thalweg client list`: who is connected, and who causes the load.

use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_command::table::Table;
use thalweg_operations::clients::{self, ClientOrder, ClientSelection, Grouping, ShownClient};
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, printable};

use crate::complete;

/// The rows of a table without `--limit`.
const ROWS_MAX: usize = 50;

/// The subcommands of `thalweg client`.
#[derive(Debug, Subcommand)]
pub(crate) enum ClientCommand {
    /// List the clients with their connections and traffic, the heaviest first
    ///
    /// Rates are those of about the last ten seconds. A broker remembers a client for an hour after
    /// its last connection, but not across a restart.
    List(ClientListArgs),
}

/// Options of `thalweg client list`.
#[derive(Debug, Args)]
pub(crate) struct ClientListArgs {
    /// Only the clients of this user
    #[arg(value_name = "USER")]
    name: Option<String>,
    /// Only the clients that use this topic or were refused it, with their bytes in it
    #[arg(long, value_name = "NAME", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    /// Only the clients that still use a former password
    #[arg(long)]
    former_password: bool,
    /// The clients that one row sums
    #[arg(long, value_enum, default_value = "client")]
    by: Grouping,
    /// The figure that puts a row first
    #[arg(long, value_enum, default_value = "load")]
    sort: ClientOrder,
    /// The most rows (default: 50 in a table, and all in JSON)
    #[arg(long, value_name = "COUNT", value_parser = values::whole::<usize>)]
    limit: Option<usize>,
    #[command(flatten)]
    connect: Connect,
}

impl ClientCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self::List(args) = self;
        runtime()?.block_on(args.run(console))
    }
}

impl ClientListArgs {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { name: user, topic, former_password, by, sort, limit, connect } = self;
        let selection = ClientSelection { user, topic, former_password, by, sort };
        let admin = connect.client()?.admin();
        let mut list = clients::list(&admin, &selection).await?;
        let count = list.clients.len();
        list.clients.truncate(limit.unwrap_or(if console.is_json() { count } else { ROWS_MAX }));
        if console.is_json() {
            console.json(&list.clients)?;
        } else if count > 0 {
            console.table(&table(&list.clients, by))?;
            for client in &list.clients {
                let names = [&client.client_id, &client.user, &client.address, &client.library];
                let name = names.into_iter().find(|name| !name.is_empty());
                for refusal in &client.refusals {
                    let name = printable(name.map_or("a client", String::as_str));
                    console.line(&format!("{name} was {}", refusal.with_reason()))?;
                }
            }
            console.flush()?;
            if list.clients.len() < count {
                let rest = values::count(count - list.clients.len(), "further row");
                console.note(&format!("{rest} left out; --limit {count} shows all"));
            }
        } else if list.gap.is_none() {
            console.note("the brokers remember no such client");
        }
        list.check()
    }
}

fn table(clients: &[ShownClient], by: Grouping) -> Table {
    let name_heads = [
        (Grouping::User, "user"),
        (Grouping::ClientId, "client id"),
        (Grouping::Address, if by == Grouping::Address { "address" } else { "?address" }),
        (Grouping::Library, if by == Grouping::Library { "library" } else { "?library" }),
    ];
    let shown = name_heads.iter().filter(|(name, _)| by.shows(*name));
    let mut heads: Vec<_> = shown.map(|(_, head)| *head).collect();
    heads.extend(["#open", "#req/s", "#write/s", "#read/s", "#?written", "#?read"]);
    heads.extend(["#?throttled", "~note"]);
    let mut table = Table::new(&heads);
    for client in clients {
        let names = [&client.user, &client.client_id, &client.address, &client.library];
        let names = name_heads.iter().zip(names).filter(|((name, _), _)| by.shows(*name));
        let mut remarks = client.remarks();
        if !client.topics.is_empty() {
            remarks.push(format!("uses {}", values::names(client.topics.iter().cloned())));
        }
        table.row(names.map(|(_, name)| name.clone()).chain([
            values::grouped(client.connections),
            client.requests_per_second.records(),
            client.written_bytes_per_second.bytes(),
            client.read_bytes_per_second.bytes(),
            values::size(client.written_bytes),
            values::size(client.read_bytes),
            client.throttled(),
            remarks.join("; "),
        ]));
    }
    table
}
