//! `thalweg security status`: the modes of each broker, and the clients that stricter modes would
//! lock out.

use clap::Args;
use serde::Serialize;
use thalweg_client::admin::{BrokerSecurity, SecurityStatus};
use thalweg_client::{Admin, AdminError, TimestampMs};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::FailureKind;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::{self, Failure};
use thalweg_operations::values::printable;
use thalweg_problems::ProblemKind;
use thalweg_units::timestamp;

/// A certificate that ends within this time is worth advice: 30 days, as for the alert.
const EXPIRY_WARNING_MS: i64 = 30 * 24 * 3600 * 1000;

/// Options of `thalweg security status`.
#[derive(Debug, Args)]
pub(crate) struct SecurityStatusArgs {
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct SecurityReport<'a> {
    brokers: Vec<BrokerReport<'a>>,
    /// The steps that remain, for people.
    advice: &'a [String],
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct BrokerReport<'a> {
    broker: i32,
    address: &'a str,
    /// The reason why `status` is null.
    error: Option<String>,
    status: Option<Modes<'a>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Modes<'a> {
    /// The user of this command.
    caller: &'a str,
    /// `open`, `report` or `enforce`.
    access_mode: &'a str,
    /// The mode between brokers and on HTTP.
    tls_mode: &'a str,
    has_secret: bool,
    has_previous_secret: bool,
    /// Whether the broker has seen more clients or denials than it keeps.
    incomplete: bool,
    listeners: Vec<Listener<'a>>,
    /// The clients without TLS or without a login.
    clients: Vec<LaxClient<'a>>,
    /// The requests that were allowed only because of the mode `report`.
    denials: Vec<Denial<'a>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Listener<'a> {
    #[serde(rename = "listener")]
    name: &'a str,
    address: &'a str,
    tls_mode: &'a str,
    logins: &'a [String],
    certificate_expires_at: Option<i64>,
}

/// A client without TLS or without a login.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct LaxClient<'a> {
    user: &'a str,
    host: &'a str,
    client: &'a str,
    tls: bool,
    connections: u64,
    last_seen_at: i64,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Denial<'a> {
    user: &'a str,
    operation: &'a str,
    resource: &'a str,
    count: u64,
    last_seen_at: i64,
}

impl<'a> From<&'a SecurityStatus> for Modes<'a> {
    fn from(status: &'a SecurityStatus) -> Self {
        let listeners = status.listeners.iter().map(|listener| Listener {
            name: &listener.name,
            address: &listener.address,
            tls_mode: &listener.tls_mode,
            logins: &listener.logins,
            certificate_expires_at: listener.certificate_expires.map(TimestampMs::get),
        });
        let clients = status.clients.iter().map(|client| LaxClient {
            user: &client.user,
            host: &client.host,
            client: &client.client_name,
            tls: client.tls,
            connections: client.connections,
            last_seen_at: client.last_seen.get(),
        });
        let denials = status.denials.iter().map(|denial| Denial {
            user: &denial.user,
            operation: &denial.operation,
            resource: &denial.resource,
            count: denial.count,
            last_seen_at: denial.last_seen.get(),
        });
        Self {
            caller: &status.caller,
            access_mode: &status.access_mode,
            tls_mode: &status.tls_mode,
            has_secret: status.has_secret,
            has_previous_secret: status.has_previous_secret,
            incomplete: status.is_incomplete,
            listeners: listeners.collect(),
            clients: clients.collect(),
            denials: denials.collect(),
        }
    }
}

impl SecurityStatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let brokers = admin.security_status().await?;
        let statuses: Vec<&SecurityStatus> = brokers.iter().flat_map(|it| &it.status).collect();
        let first_error = brokers.iter().find_map(|it| it.status.as_ref().err());
        if let Some(error) = first_error.filter(|_| statuses.is_empty()) {
            return Err(Failure::quoting(FailureKind::of_call(error), &failure::reason(error))
                .with_detail(error.detail()));
        }
        let mut advice = advice(&statuses, first_error.is_none(), wall_clock());
        // A check would wait for the silent broker again, of which the advice warns already.
        if first_error.is_none() {
            advice.extend(failed_reloads(&admin).await.unwrap_or_default());
        }
        if console.is_json() {
            let brokers = brokers.iter().map(|answer| BrokerReport {
                broker: answer.broker.get(),
                address: &answer.address,
                error: answer.status.as_ref().err().map(failure::reason),
                status: answer.status.as_ref().ok().map(Modes::from),
            });
            return console.json(&SecurityReport { brokers: brokers.collect(), advice: &advice });
        }
        console.table(&broker_table(&brokers))?;
        console.line("")?;
        console.table(&listener_table(&statuses))?;
        if statuses.iter().any(|it| !it.clients.is_empty()) {
            console.line("\nClients without TLS or without a login:")?;
            console.table(&client_table(&statuses))?;
        }
        if statuses.iter().any(|it| !it.denials.is_empty()) {
            console.line("\nRequests that `enforce` would have denied:")?;
            console.table(&denial_table(&statuses))?;
        }
        console.line("")?;
        Ok(advice.iter().try_for_each(|line| console.line(line))?)
    }
}

/// The changed certificates, secrets and passwords that brokers cannot use.
async fn failed_reloads(admin: &Admin) -> Result<Vec<String>, AdminError> {
    let found = admin.overview().await?.problems(None).await?;
    let failed =
        found.problems.iter().filter(|problem| problem.code == ProblemKind::ReloadFails.code());
    Ok(failed
        .map(|problem| {
            format!("Correct this before the next restart: {}", printable(&problem.message))
        })
        .collect())
}

fn broker_table(brokers: &[BrokerSecurity]) -> Table {
    let mut table = Table::new(&["#broker", "address", "access", "TLS", "~cluster secret"]);
    for answer in brokers {
        let cells = match &answer.status {
            Ok(status) => {
                let secret = match (status.has_secret, status.has_previous_secret) {
                    (false, _) => "none",
                    (true, false) => "set",
                    (true, true) => "set, with a previous one",
                };
                [status.access_mode.clone(), status.tls_mode.clone(), secret.to_owned()]
            }
            Err(error) => {
                ["?".to_owned(), "?".to_owned(), format!("? ({})", failure::reason(error))]
            }
        };
        table.row([answer.broker.to_string(), answer.address.clone()].into_iter().chain(cells));
    }
    table
}

fn listener_table(statuses: &[&SecurityStatus]) -> Table {
    let mut table =
        Table::new(&["#broker", "?listener", "address", "TLS", "certificate until", "~logins"]);
    for status in statuses {
        for listener in &status.listeners {
            let until = listener.certificate_expires.map_or_default(timestamp::print);
            let day = until.split(['T', ' ']).next().unwrap_or_default();
            let cells: [&str; 6] = [
                &status.broker.to_string(),
                &listener.name,
                &listener.address,
                &listener.tls_mode,
                day,
                &listener.logins.join(", "),
            ];
            table.row(cells.map(str::to_owned));
        }
    }
    table
}

fn client_table(statuses: &[&SecurityStatus]) -> Table {
    let mut table =
        Table::new(&["#broker", "host", "client", "user", "TLS", "#connections", "?last seen"]);
    for status in statuses {
        for client in &status.clients {
            table.row([
                status.broker.to_string(),
                client.host.clone(),
                client.client_name.clone(),
                client.user.clone(),
                if client.tls { "yes" } else { "no" }.to_owned(),
                client.connections.to_string(),
                timestamp::print(client.last_seen),
            ]);
        }
    }
    table
}

fn denial_table(statuses: &[&SecurityStatus]) -> Table {
    let mut table =
        Table::new(&["#broker", "user", "operation", "resource", "#times", "?last seen"]);
    for status in statuses {
        for denial in &status.denials {
            table.row([
                status.broker.to_string(),
                denial.user.clone(),
                denial.operation.clone(),
                denial.resource.clone(),
                denial.count.to_string(),
                timestamp::print(denial.last_seen),
            ]);
        }
    }
    table
}

/// The steps that remain until the cluster is secure, in their order.
fn advice(statuses: &[&SecurityStatus], is_complete: bool, now: TimestampMs) -> Vec<String> {
    let any = |test: &dyn Fn(&SecurityStatus) -> bool| statuses.iter().any(|it| test(it));
    let allows_plain = |mode: &str| !matches!(mode, "required" | "mutual");
    let is_lax = |status: &SecurityStatus| {
        allows_plain(&status.tls_mode)
            || status.listeners.iter().any(|it| allows_plain(&it.tls_mode))
    };
    let ends_soon = |status: &SecurityStatus| {
        let mut ends = status.listeners.iter().filter_map(|it| it.certificate_expires);
        ends.any(|end| end.get().saturating_sub(now.get()) < EXPIRY_WARNING_MS)
    };
    let is_open = any(&|it| it.access_mode == "open");
    let is_reporting = any(&|it| it.access_mode == "report");
    let steps = [
        (!is_complete, "Some brokers do not answer, so their modes and clients are unknown."),
        (
            any(&|it| it.is_incomplete),
            "The lists are incomplete: a broker has seen more than it keeps.",
        ),
        (
            any(&ends_soon),
            "A certificate ends within 30 days: renew it with `thalweg security cert`.",
        ),
        (
            is_open,
            "Everybody who reaches an open broker may do everything. `thalweg security init --migrate` begins the move to \
             TLS and logins.",
        ),
        (
            is_reporting && any(&|status| status.clients.iter().any(|it| it.connections > 0)),
            "Give the connected clients above TLS and a user: `thalweg user add` prints their settings.",
        ),
        (
            any(&|it| !it.denials.is_empty()),
            "Grant the rights above that are needed: `thalweg user grant`. `thalweg user can` checks one.",
        ),
        (
            is_reporting,
            "Rights are not enforced yet: when the clients are ready, restart each broker with access.mode=enforce.",
        ),
        (
            !is_open && any(&is_lax),
            "Connections without TLS are accepted: tls.mode=required refuses them.",
        ),
        (
            any(&|it| it.has_previous_secret),
            "A previous cluster secret is still accepted: remove `cluster_secret_previous_file` once all brokers have the new one.",
        ),
    ];
    let steps: Vec<String> = steps.iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect();
    if steps.is_empty() {
        vec!["All brokers require TLS and enforce rights.".to_owned()]
    } else {
        steps
    }
}
