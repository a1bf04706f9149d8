//! `thalweg quota`: lists, sets and removes the limits of users and client ids.

use clap::{Args, Subcommand};
use thalweg_client::access::{Quota, QuotaEntity, QuotaKey, QuotaValue};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_command::table::Table;
use thalweg_operations::access::{self, Limit, ShownQuota, byte_rate, quota_in_words};
use thalweg_operations::failure::Failure;

use super::change::noted;

/// The subcommands of `thalweg quota`.
#[derive(Debug, Subcommand)]
#[command(after_help = "Each broker applies a quota separately. The most specific one wins.")]
pub(crate) enum QuotaCommand {
    /// List all quotas
    List(Connect),
    /// Set limits for a user, a client id, or both together; other limits stay
    Set(SetArgs),
    /// Remove limits
    Remove(RemoveArgs),
}

/// The clients that a quota is for.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Clients {
    /// The user; '*' stands for each user without a quota of its own
    #[arg(value_name = "USER", value_parser = access::user_name)]
    name: Option<String>,
    /// The client id; '*' stands for each client id without a quota of its own
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Limits {
    /// The bytes that may be written each second, such as 10MiB
    #[arg(long, value_name = "SIZE", value_parser = byte_rate)]
    produce: Option<QuotaValue>,
    /// The bytes that may be read each second
    #[arg(long, value_name = "SIZE", value_parser = byte_rate)]
    consume: Option<QuotaValue>,
    /// The time for handling requests, in percent of one thread
    #[arg(long, value_name = "NUMBER")]
    request_percentage: Option<f64>,
    /// The number of a user's connections
    #[arg(long, value_name = "COUNT")]
    connections: Option<u64>,
}

/// Options of `thalweg quota set`.
#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    clients: Clients,
    #[command(flatten)]
    limits: Limits,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg quota remove`.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    #[command(flatten)]
    clients: Clients,
    /// The limits to remove, separated by commas (default: all)
    #[arg(long, value_name = "LIMIT", value_delimiter = ',')]
    only: Vec<Limit>,
    #[command(flatten)]
    connect: Connect,
}

impl QuotaCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        match self {
            Self::List(connect) => runtime.block_on(list(&connect, console)),
            Self::Set(args) => runtime.block_on(args.run(console)),
            Self::Remove(args) => runtime.block_on(args.run(console)),
        }
    }
}

impl Clients {
    fn entity(self) -> QuotaEntity {
        access::quota_entity(self.name, self.client_id)
    }
}

impl SetArgs {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let entity = self.clients.entity();
        let limits = self.limits;
        let given = [
            (QuotaKey::ProducerByteRate, limits.produce),
            (QuotaKey::ConsumerByteRate, limits.consume),
            (QuotaKey::RequestPercentage, limits.request_percentage.map(QuotaValue::new)),
            (QuotaKey::ConnectionsMax, limits.connections.map(QuotaValue::from_whole)),
        ];
        let admin = self.connect.client()?.admin();
        let quotas = noted(access::set_quotas(&admin, &entity, &given).await?, console);
        print_changed(console, "set", &quotas)
    }
}

impl RemoveArgs {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let entity = self.clients.entity();
        let admin = self.connect.client()?.admin();
        let quotas = noted(access::remove_quotas(&admin, &entity, &self.only).await?, console);
        print_changed(console, "removed", &quotas)
    }
}

async fn list(connect: &Connect, console: &mut Console) -> Result<(), Failure> {
    let quotas = connect.client()?.admin().list_quotas().await?;
    if console.is_json() {
        return console.json(&shown(&quotas));
    }
    if quotas.is_empty() {
        console.note("there are no quotas; `thalweg quota set` sets one");
        return Ok(());
    }
    let mut table = Table::new(&["user", "client id", "limit"]);
    for (quota, it) in quotas.iter().zip(shown(&quotas)) {
        let [user, client_id] = [it.user, it.client_id].map(|it| it.unwrap_or("").to_owned());
        table.row([user, client_id, quota_in_words(quota)]);
    }
    Ok(console.table(&table)?)
}

fn print_changed(console: &mut Console, done: &str, quotas: &[Quota]) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&shown(quotas));
    }
    for quota in quotas {
        console.heading(&format!("{done} for {}: {}", quota.entity, quota_in_words(quota)))?;
    }
    Ok(())
}

fn shown(quotas: &[Quota]) -> Vec<ShownQuota<'_>> {
    quotas.iter().map(ShownQuota::from).collect()
}
