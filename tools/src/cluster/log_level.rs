//! `thalweg cluster log-level`: shows the log levels of brokers, or changes them for a time.

use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use futures_util::future::join_all;
use serde::Serialize;
use thalweg_client::admin::{BrokerLogLevel, DescribedBroker};
use thalweg_client::{Admin, AdminError};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::{FailureKind, values};
use thalweg_runtime::log_levels::LogLevels;

use crate::complete;

/// Options of `thalweg cluster log-level`.
#[derive(Debug, Args)]
pub(crate) struct LogLevelArgs {
    /// A level such as debug, or levels by module such as `thalweg_partition=trace`, separated by
    /// commas; without any, the command shows the levels
    #[arg(value_name = "LEVELS", value_parser = levels)]
    levels: Option<String>,
    /// How long the levels apply; at most 24h
    #[arg(long = "for", value_name = "TIME", default_value = "15min", requires = "levels", value_parser = duration)]
    duration: Duration,
    /// Return to the brokers' `log.level` now
    #[arg(long, conflicts_with = "levels")]
    reset: bool,
    /// Only this broker (default: all)
    #[arg(long = "broker-id", value_name = "BROKER", value_delimiter = ',', add = ArgValueCandidates::new(complete::brokers))]
    brokers: Vec<i32>,
    #[command(flatten)]
    connect: Connect,
}

/// The log level of a broker as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ShownLogLevel {
    broker: i32,
    /// The setting `log.level`.
    configured: String,
    /// The levels that apply on top of it for a time.
    temporary: Option<String>,
    /// The time until those end.
    remaining_ms: Option<u64>,
}

fn levels(text: &str) -> Result<String, String> {
    match LogLevels::parse(text) {
        Ok(levels) if levels.is_empty() => Err("name a level, such as debug".to_owned()),
        Ok(levels) => Ok(levels.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

fn duration(text: &str) -> Result<Duration, String> {
    let duration = values::duration_with_unit(text)?;
    LogLevels::check_duration(duration).map_err(|error| error.to_string())?;
    Ok(duration)
}

impl LogLevelArgs {
    /// A broker that fails does not keep the others from changing.
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let brokers = self.chosen(admin.describe_cluster().await?.brokers)?;
        let results = join_all(brokers.iter().map(|broker| self.ask(&admin, broker))).await;
        let mut levels = Vec::new();
        let mut failures = Vec::new();
        for (broker, result) in brokers.iter().zip(results) {
            match result {
                Ok(level) => levels.push(shown(broker, level)),
                Err(error) => failures.push(failure(error)),
            }
        }
        if !levels.is_empty() {
            print(&levels, console)?;
        }
        let last = failures.pop();
        for failure in failures {
            console.note(&format!("error: {}", failure.into_text()));
        }
        last.map_or(Ok(()), Err)
    }

    fn chosen(&self, mut all: Vec<DescribedBroker>) -> Result<Vec<DescribedBroker>, Failure> {
        let is_known = |id: &&i32| all.iter().any(|broker| broker.id.get() == **id);
        if let Some(id) = self.brokers.iter().find(|id| !is_known(id)) {
            let text =
                format!("there is no broker {id}; `thalweg cluster status` lists the brokers");
            return Err(Failure::new(FailureKind::NotFound, text));
        }
        all.retain(|broker| self.brokers.is_empty() || self.brokers.contains(&broker.id.get()));
        Ok(all)
    }

    async fn ask(
        &self,
        admin: &Admin,
        broker: &DescribedBroker,
    ) -> Result<BrokerLogLevel, AdminError> {
        match self.levels.as_deref().or(self.reset.then_some("")) {
            Some(levels) => admin.set_log_level(broker, levels, self.duration).await,
            None => admin.log_level(broker).await,
        }
    }
}

/// The usual text for a missing connection would advise to choose another broker.
fn failure(error: AdminError) -> Failure {
    match &error {
        AdminError::Unreachable { operation, last, .. } => {
            Failure::quoting(FailureKind::of_call(last), &format!("{operation}: {last}"))
                .with_detail(last.detail())
        }
        _ => error.into(),
    }
}

fn shown(broker: &DescribedBroker, level: BrokerLogLevel) -> ShownLogLevel {
    ShownLogLevel {
        broker: broker.id.get(),
        configured: level.configured,
        remaining_ms: level.temporary.is_some().then(|| values::ms(level.remaining)),
        temporary: level.temporary,
    }
}

fn print(levels: &[ShownLogLevel], console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&levels);
    }
    let mut table = Table::new(&["#broker", "configured", "temporary", "ends in"]);
    for level in levels {
        // Rounded up, or a level that was just set for 15 minutes would end in 14.
        let seconds = level.remaining_ms.map(|ms| Duration::from_secs(ms.div_ceil(1_000)));
        table.row([
            level.broker.to_string(),
            level.configured.clone(),
            level.temporary.clone().unwrap_or_else(|| "-".to_owned()),
            seconds.map_or_else(|| "-".to_owned(), values::age),
        ]);
    }
    Ok(console.table(&table)?)
}
