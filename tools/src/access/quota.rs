//! `thalweg quota`: lists, sets and removes the limits of users and client ids.

use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;
use thalweg_client::AccessChange;
use thalweg_client::access::{Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue, WILDCARD};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::change::alter;
use super::resources;
use crate::connect::Connect;
use crate::console::Console;
use crate::runtime::runtime;
use crate::table::Table;

/// The subcommands of `thalweg quota`.
#[derive(Debug, Subcommand)]
#[command(after_help = "Each broker applies a quota separately. The most specific one wins.\n\n\
    Examples:\n  \
    thalweg quota set billing --produce 10MiB --consume 20MiB\n  \
    thalweg quota set '*' --connections 100\n  \
    thalweg quota remove billing --only consume")]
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
    #[arg(value_name = "USER", value_parser = resources::user)]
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

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Limit {
    Produce,
    Consume,
    RequestPercentage,
    Connections,
}

impl Limit {
    const fn key(self) -> QuotaKey {
        match self {
            Self::Produce => QuotaKey::ProducerByteRate,
            Self::Consume => QuotaKey::ConsumerByteRate,
            Self::RequestPercentage => QuotaKey::RequestPercentage,
            Self::Connections => QuotaKey::ConnectionsMax,
        }
    }
}

/// A quota in JSON.
#[derive(Serialize)]
struct ShownQuota<'a> {
    user: Option<&'a str>,
    client_id: Option<&'a str>,
    key: &'static str,
    value: f64,
}

fn byte_rate(text: &str) -> Result<QuotaValue, String> {
    let bytes = values::bytes(text.strip_suffix("/s").unwrap_or(text))?;
    Ok(QuotaValue::from_whole(u64::try_from(bytes).unwrap_or(u64::MAX)))
}

impl QuotaCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        runtime()?.block_on(async {
            match self {
                Self::List(connect) => list(&connect, console).await,
                Self::Set(args) => args.run(console).await,
                Self::Remove(args) => args.run(console).await,
            }
        })
    }
}

impl Clients {
    fn entity(self) -> QuotaEntity {
        let name = |name: String| {
            if name == WILDCARD { QuotaName::Default } else { QuotaName::Named(name) }
        };
        QuotaEntity { user: self.name.map(name), client_id: self.client_id.map(name) }
    }
}

impl SetArgs {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (entity, limits) = (self.clients.entity(), self.limits);
        let given = [
            (Limit::Produce, limits.produce),
            (Limit::Consume, limits.consume),
            (Limit::RequestPercentage, limits.request_percentage.map(QuotaValue::new)),
            (Limit::Connections, limits.connections.map(QuotaValue::from_whole)),
        ];
        let quotas = given.into_iter().filter_map(|(limit, value)| {
            Some(Quota { entity: entity.clone(), key: limit.key(), value: value? })
        });
        let quotas: Vec<Quota> = quotas.collect();
        quotas
            .iter()
            .try_for_each(Quota::check)
            .map_err(|error| Failure::usage(error.to_string()))?;
        let changes = quotas.iter().cloned().map(AccessChange::SetQuota).collect();
        alter(&self.connect.client()?.admin(), changes, console).await?;
        print_changed(console, "set", &quotas)
    }
}

impl RemoveArgs {
    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (entity, admin) = (self.clients.entity(), self.connect.client()?.admin());
        let is_named = |key| self.only.is_empty() || self.only.iter().any(|it| it.key() == key);
        let mut quotas = admin.list_quotas().await?;
        quotas.retain(|quota| quota.entity == entity && is_named(quota.key));
        if quotas.is_empty() {
            return Err(Failure::failed(format!(
                "there is no such quota for {entity}\n  hint: `thalweg quota list` shows what there is"
            )));
        }
        let removal =
            |it: &Quota| AccessChange::RemoveQuota { entity: entity.clone(), key: it.key };
        alter(&admin, quotas.iter().map(removal).collect(), console).await?;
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
        let [user, client_id] =
            [it.user, it.client_id].map(|it| values::printable(it.unwrap_or("")));
        table.row([user, client_id, in_words(quota)]);
    }
    Ok(console.table(&table)?)
}

fn print_changed(console: &mut Console, done: &str, quotas: &[Quota]) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&shown(quotas));
    }
    for quota in quotas {
        console.line(&format!("{done} for {}: {}", quota.entity, in_words(quota)))?;
    }
    Ok(())
}

fn shown(quotas: &[Quota]) -> Vec<ShownQuota<'_>> {
    fn typed(name: &QuotaName) -> &str {
        match name {
            QuotaName::Default => WILDCARD,
            QuotaName::Named(name) => name,
        }
    }
    let shown = quotas.iter().map(|quota| ShownQuota {
        user: quota.entity.user.as_ref().map(typed),
        client_id: quota.entity.client_id.as_ref().map(typed),
        key: quota.key.name(),
        value: quota.value.get(),
    });
    shown.collect()
}

fn in_words(Quota { key, value, .. }: &Quota) -> String {
    match key {
        QuotaKey::ProducerByteRate => format!("produce {}/s", values::size(value.whole())),
        QuotaKey::ConsumerByteRate => format!("consume {}/s", values::size(value.whole())),
        QuotaKey::RequestPercentage => format!("{value} % of a thread"),
        QuotaKey::ConnectionsMax => values::count(value.whole(), "connection"),
    }
}
