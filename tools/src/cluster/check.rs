//! `thalweg cluster check`: whether the cluster is healthy, or can spare a broker, as an exit code.
//!
//! `--unreachable-max` serves the check that Kubernetes runs before it stops a broker. If the whole
//! cluster is being deleted, that check can never pass. So the wait ends when the broker is
//! *alone*: no other broker answers, and none of their DNS names resolves.

use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use serde::Serialize;
use thalweg_client::admin::ClusterOverview;
use thalweg_client::{Admin, BrokerId, ClientBuilder};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::health::{self, Health};
use tokio::net::lookup_host;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The pause between two checks with `--wait`.
const PAUSE: Duration = Duration::from_millis(500);

/// The longest wait for the address of a name.
const LOOKUP_MAX: Duration = Duration::from_secs(5);

/// The variable with the number of the broker that `--stop self` stands for.
const NODE_ID_VARIABLE: &str = "THALWEG_NODE_ID";

/// Options of `thalweg cluster check`.
#[derive(Debug, Args)]
#[command(mut_arg("timeout", |timeout| timeout.default_value_if("wait", "true", "10min")))]
pub(crate) struct CheckArgs {
    /// Check that this broker may be stopped, instead of that nothing is wrong at all; "self" is
    /// the broker in `THALWEG_NODE_ID`
    #[arg(long, value_name = "BROKER", value_parser = broker_or_self)]
    stop: Option<i32>,
    /// Repeat the check until it passes, for 10min or until --timeout
    #[arg(long)]
    wait: bool,
    /// End the wait early if no broker at the given addresses accepts a new connection for this
    /// time, or if the names of all brokers but the one to stop do not resolve for this time
    #[arg(long, value_name = "TIME", requires = "wait", value_parser = thalweg_command::wait::parse)]
    unreachable_max: Option<Duration>,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct CheckJson<'a> {
    /// Whether the check has passed.
    ok: bool,
    /// The broker of `--stop`.
    stop: Option<i32>,
    #[serde(flatten)]
    health: &'a Health,
}

/// The result of one check.
struct Round {
    result: Health,
    /// Whether no other broker's DNS name resolves. Only looked up with `--stop` and
    /// `--unreachable-max`.
    is_alone: bool,
}

/// The source of the client for each check.
enum Admins {
    /// Follows the cluster, also while the given addresses do not answer.
    Same(Admin),
    /// Resolves and connects to the given addresses for each check. An open connection would hide
    /// that their DNS names are gone, and the last brokers of a deleted cluster would wait in vain.
    New(Box<ClientBuilder>),
}

impl Admins {
    fn next(&self) -> Result<Admin, Failure> {
        Ok(match self {
            Self::Same(admin) => admin.clone(),
            Self::New(builder) => ClientBuilder::clone(builder).build()?.admin(),
        })
    }
}

/// Parses the value of `--stop`. Kubernetes replaces no variables in the command that it runs
/// before a stop.
fn broker_or_self(text: &str) -> Result<i32, String> {
    let number = |text: &str| text.trim().parse().ok().filter(|id| *id >= 0);
    if text != "self" {
        return number(text).ok_or_else(|| "expected the number of a broker, or self".to_owned());
    }
    let own = std::env::var(NODE_ID_VARIABLE).ok();
    own.as_deref().and_then(number).ok_or_else(|| {
        format!("the variable {NODE_ID_VARIABLE} does not hold the number of a broker")
    })
}

/// Whether there are other brokers than `stop`, and none of their names resolves.
///
/// That tells a deleted cluster from brokers that are down, which keep their names. The name of
/// `stop` proves nothing, because a container has its own name in `/etc/hosts` until it ends.
async fn is_alone(overview: &ClusterOverview, stop: BrokerId) -> bool {
    let others: Vec<_> = overview.cluster.brokers.iter().filter(|it| it.id != stop).collect();
    if others.is_empty() || others.iter().any(|other| !overview.silent.contains(&other.id)) {
        return false;
    }
    let lookups =
        others.iter().map(|other| timeout(LOOKUP_MAX, lookup_host((&*other.host, other.port))));
    !join_all(lookups).await.iter().any(|lookup| matches!(lookup, Ok(Ok(_))))
}

impl CheckArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admins = self.admins()?;
        let deadline = Instant::now() + self.connect.timeout;
        let mut round = self.check(&admins.next()?).await?;
        let mut told = None;
        let mut alone_since = None;
        while let Some(problem) = round.result.problems.first().filter(|_| self.wait) {
            if !round.is_alone {
                alone_since = None;
            } else if alone_since.is_none() {
                console
                    .note("no other broker's name resolves: the wait ends after --unreachable-max");
                alone_since = Some(Instant::now());
            }
            let alone_for = alone_since.as_ref().map(Instant::elapsed);
            if alone_for.zip(self.unreachable_max).is_some_and(|(time, max)| time >= max) {
                break;
            }
            if told.as_ref() != Some(&problem.code) {
                console.note(&format!("waiting: {}", problem.message));
                told = Some(problem.code.clone());
            }
            let again = async {
                sleep(PAUSE).await;
                self.check(&admins.next()?).await
            };
            let Ok(next) = timeout_at(deadline, again).await else { break };
            round = next?;
        }
        let shown = self.show(&round.result, console);
        // The exit code must say no even if nobody reads the output.
        if round.result.passes() { shown } else { Err(Failure::Logged(1)) }
    }

    fn admins(&self) -> Result<Admins, Failure> {
        Ok(match self.unreachable_max {
            None => Admins::Same(self.connect.client()?.admin()),
            Some(max) => {
                let connect =
                    Connect { timeout: max.min(self.connect.timeout), ..self.connect.clone() };
                Admins::New(Box::new(connect.builder()?))
            }
        })
    }

    async fn check(&self, admin: &Admin) -> Result<Round, Failure> {
        let overview = admin.overview().await?;
        let result = match self.stop.map(BrokerId::new) {
            None => health::find(&overview).await,
            Some(stop) => health::before_stop(&overview, stop).await?,
        };
        if let [only] = result.problems.as_slice()
            && only.code == "unknown-broker"
        {
            return Err(Failure::usage(format!("{}; {}", only.message, only.remedy)));
        }
        let is_alone = match (self.stop, self.unreachable_max) {
            (Some(stop), Some(_)) => is_alone(&overview, BrokerId::new(stop)).await,
            _ => false,
        };
        Ok(Round { result, is_alone })
    }

    fn show(&self, health: &Health, console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            return console.json(&CheckJson { ok: health.passes(), stop: self.stop, health });
        }
        console.line(&match self.stop {
            Some(broker) if health.passes() => format!("broker {broker} can be stopped"),
            Some(broker) => format!("broker {broker} cannot be stopped now"),
            None => health.verdict(),
        })?;
        for text in health.rack_survival.clone().into_iter().chain(health.texts()) {
            console.line(&text)?;
        }
        Ok(())
    }
}
