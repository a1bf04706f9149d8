//! `thalweg cluster set`: shows or changes the settings that apply to the whole cluster.

use clap::Args;
use clap_complete::ArgValueCandidates;
use clap_complete::engine::CompletionCandidate;
use serde::Serialize;
use thalweg_client::admin::{AlterCluster, ClusterSetting};
use thalweg_command::confirm::consent_to_losses;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_config::Defaults;
use thalweg_operations::failure::Failure;
use thalweg_operations::{topics, values};

/// The names for completion. Only the controller decides which names and values are valid.
const KEYS: [&str; 4] =
    ["balance", "heal_after_ms", "replica_catch_up_bytes_per_second_max", "share_disks"];

/// Options of `thalweg cluster set`.
#[derive(Debug, Args)]
#[command(after_help = "Settings:\n  \
    balance=on        the balancer does all its work\n  \
    balance=heal      it only adds or replaces replicas, and frees full disks\n  \
    balance=off       it only drains brokers\n  \
    heal_after_ms     how long a broker is down until its replicas are replaced\n  \
    replica_catch_up_bytes_per_second_max\n                    \
    how fast a broker copies old records, such as 50MiB\n  \
    share_disks       whether runaway topics are stopped, and bytes are evened out\n  \
    auto_create_topics\n                    \
    whether a Kafka client creates a topic by using it\n  \
    topic_defaults.KEY\n                    \
    a default for all topics, such as topic_defaults.retention.ms=30d\n\n\
    Rules, where TOPICS is a name, a prefix such as team-a.*, or * (quote it for the shell):\n  \
    space_limit.TOPICS      their bytes on each disk, such as 200GiB or 30%\n  \
    partitions.max.TOPICS   their partitions in all\n  \
    replicas.min.TOPICS     the fewest replicas of each\n  \
    KEY.max.TOPICS, KEY.min.TOPICS\n                          \
    a bound for a topic setting, such as retention.ms.max.team-a.*=7d")]
pub(crate) struct SetArgs {
    /// Settings to change, such as balance=off; without any, the command shows the settings
    #[arg(value_name = "KEY=VALUE", value_parser = values::pair, add = ArgValueCandidates::new(assignments))]
    settings: Vec<(String, String)>,
    /// A setting to reset to its default, or to the value in the brokers' configurations
    #[arg(long = "reset", value_name = "KEY", add = ArgValueCandidates::new(keys))]
    resets: Vec<String>,
    /// Do not ask for confirmation; needed in scripts if a default for topics deletes records
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

fn keys() -> Vec<CompletionCandidate> {
    let names = KEYS.map(str::to_owned).into_iter().chain(Defaults::names());
    names.map(CompletionCandidate::new).collect()
}

fn assignments() -> Vec<CompletionCandidate> {
    let [balance, others @ ..] = KEYS;
    let modes = ["on", "heal", "off"].map(|mode| format!("{balance}={mode}"));
    let others = others.map(str::to_owned).into_iter().chain(Defaults::names());
    let others = others.map(|key| format!("{key}="));
    modes.into_iter().chain(others).map(CompletionCandidate::new).collect()
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ShownSetting<'a> {
    key: &'a str,
    /// Null if each broker's own configuration applies.
    value: Option<&'a str>,
    /// `cluster`, `default` or `broker`.
    source: &'static str,
}

impl SetArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let settings = if self.settings.is_empty() && self.resets.is_empty() {
            admin.cluster_settings().await?
        } else {
            let change = self.change()?;
            let losses = || topics::losses_by_defaults(&admin, &self.settings, &self.resets);
            consent_to_losses(console, losses, self.yes).await?;
            admin.alter_cluster(change).await?
        };
        let settings: Vec<_> = settings.iter().map(shown).collect();
        if console.is_json() {
            return console.json(&settings);
        }
        let mut table = Table::new(&["setting", "value", "from"]);
        for ShownSetting { key, value, source } in settings {
            let value = console.setting(key, value.unwrap_or("-"));
            table.row([key.to_owned(), value, source.to_owned()]);
        }
        Ok(console.table(&table)?)
    }

    fn change(&self) -> Result<AlterCluster, Failure> {
        if let Some((key, _)) = self.settings.iter().find(|(key, _)| self.resets.contains(key)) {
            return Err(Failure::usage(format!("{key:?} is both set and reset; choose one")));
        }
        topics::refuse_seconds(&self.settings)?;
        let change = self.resets.iter().fold(AlterCluster::new(), AlterCluster::reset);
        Ok(self.settings.iter().fold(change, |change, (key, value)| change.set(key, value)))
    }
}

fn shown(setting: &ClusterSetting) -> ShownSetting<'_> {
    let source = match (setting.is_default, &setting.value) {
        (false, _) => "cluster",
        (true, Some(_)) => "default",
        (true, None) => "broker",
    };
    ShownSetting { key: &setting.key, value: setting.value.as_deref(), source }
}
