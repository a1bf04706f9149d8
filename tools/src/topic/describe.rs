//! `thalweg topic describe`: shows partitions with offsets and sizes, and settings with their
//! source, and the topic's writers and readers. For a topic that demands schemas, it also lists the
//! clients with invalid records.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::admin::ConfigSource;
use thalweg_client::{BrokerId, DescribedTopic, PartitionIndex};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::clients::{self, ShownClient};
use thalweg_operations::failure::Failure;
use thalweg_operations::remote::{Tiers, is_tiered};
use thalweg_operations::topics::{
    MINIMUM, TopicDescription, Validation, check_warnings, insync_replicas_min, lagging,
    partition_problems, placement, source_name,
};
use thalweg_operations::values;

use crate::complete;

/// The most writers and readers in the table.
const CLIENTS_MAX: usize = 10;

/// Options of `thalweg topic describe`.
#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// Also show settings that have their default value
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    connect: Connect,
}

impl DescribeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let mut topic = admin.describe_topic(&self.name).await?;
        let insync_replicas_min = insync_replicas_min(&topic);
        let tiers = Tiers::find(&admin, &topic).await;
        let validation = Validation::find(&admin, &topic).await;
        let clients = clients::of_topic(&admin, &self.name).await;
        let limits = Box::pin(admin.topic_limits(&topic.name)).await?;
        if !self.all && !console.is_json() {
            // These decide when a write is acknowledged, so show their defaults, too.
            let is_replicated = topic.replication_factor() > 1;
            let is_vital = |key: &str| key == MINIMUM || (key == "durability" && is_replicated);
            topic
                .configs
                .retain(|config| config.source != ConfigSource::Default || is_vital(&config.key));
        }
        if console.is_json() {
            console.json(&TopicDescription::of(topic, &tiers, validation, clients, limits))
        } else {
            let lagging = lagging(&admin, &topic).await;
            describe_table(topic, &tiers, insync_replicas_min, &lagging, console)?;
            describe_clients(&self.name, &clients.unwrap_or_default(), console)?;
            if !limits.rules.is_empty() {
                console.line(&format!("\nrules of the cluster: {}", limits.rules.join("  ")))?;
            }
            if let Some(stop) = &limits.stop {
                console.line(&format!("\n{} takes no records: {stop}", self.name))?;
            }
            if let Some(validation) = &validation {
                describe_validation(validation, console)?;
            }
            console.flush()?;
            for warning in check_warnings(&admin, &self.name).await {
                console.note(&warning);
            }
            Ok(())
        }
    }
}

fn describe_table(
    topic: DescribedTopic,
    tiers: &Tiers,
    insync_replicas_min: usize,
    lagging: &[(PartitionIndex, BrokerId)],
    console: &mut Console,
) -> Result<(), Failure> {
    console.line(&format!("topic {}   id {}\n", topic.name, topic.id))?;
    let heads = [
        "#partition",
        "#leader",
        "#?epoch",
        "replicas",
        "in sync",
        "?eligible",
        "#log start",
        "#high watermark",
        "#log end",
        "#size",
        "~trouble",
    ];
    let mut table = Table::new(&heads);
    let placement = placement(&topic);
    let tier_table = is_tiered(&topic).then(|| tier_table(&topic, tiers));
    for partition in topic.partitions {
        let problems = partition_problems(&partition, insync_replicas_min, lagging);
        table.row([
            partition.partition.to_string(),
            known(partition.leader.get().into()),
            partition.leader_epoch.to_string(),
            values::brokers(&partition.replicas),
            values::brokers(&partition.isr),
            values::brokers(&partition.eligible),
            known(partition.log_start.get()),
            known(partition.high_watermark.get()),
            known(partition.log_end.get()),
            u64::try_from(partition.log_bytes).map_or_else(|_| "-".to_owned(), values::size),
            problems,
        ]);
    }
    console.table(&table)?;
    if let Some(table) = tier_table {
        console.line("")?;
        console.table(&table)?;
    }
    for line in placement {
        console.line(&format!("\n{line}"))?;
    }
    if !topic.configs.is_empty() {
        let mut table = Table::new(&["setting", "value", "from"]);
        for config in topic.configs {
            let source = source_name(config.source).to_owned();
            let value = console.setting(&config.key, &config.value);
            table.row([config.key, value, source]);
        }
        console.line("")?;
        console.table(&table)?;
    }
    Ok(())
}

fn describe_clients(
    topic: &str,
    clients: &[ShownClient],
    console: &mut Console,
) -> std::io::Result<()> {
    if clients.is_empty() {
        return Ok(());
    }
    let heads = [
        "client id",
        "user",
        "?address",
        "role",
        "#write/s",
        "#read/s",
        "#?written",
        "#?read",
        "~note",
    ];
    let mut table = Table::new(&heads);
    for client in clients.iter().take(CLIENTS_MAX) {
        table.row([
            client.client_id.clone(),
            client.user.clone(),
            client.address.clone(),
            client.role().to_owned(),
            client.written_bytes_per_second.bytes(),
            client.read_bytes_per_second.bytes(),
            values::size(client.written_bytes),
            values::size(client.read_bytes),
            client.absence().unwrap_or_default(),
        ]);
    }
    console.line("")?;
    console.table(&table)?;
    for client in clients.iter().filter(|it| !it.refusals.is_empty()).take(CLIENTS_MAX) {
        let name = values::printable(&client.client_id);
        for refusal in client.refusals.iter().filter(|it| it.topic == topic) {
            console.line(&format!("{name} was {}", refusal.with_reason()))?;
        }
    }
    if clients.len() > CLIENTS_MAX {
        console.line(&format!("and more: `thalweg client list --topic {topic}` lists them"))?;
    }
    Ok(())
}

fn describe_validation(validation: &Validation, console: &mut Console) -> std::io::Result<()> {
    console.line(&format!("\n{}", validation.demands.sentence()))?;
    if let Some(error) = &validation.error {
        console.flush()?;
        console.note(&format!("warning: {error}"));
        return Ok(());
    }
    if validation.clients.is_empty() {
        return console.line("the brokers remember no invalid record");
    }
    let heads =
        ["client", "user", "?host", "#records", "#in batches of", "outcome", "last", "~reason"];
    let mut table = Table::new(&heads);
    for client in &validation.clients {
        table.row([
            client.client_id.clone(),
            client.user.clone(),
            client.host.clone(),
            values::grouped(client.records),
            values::grouped(client.batch_records),
            client.outcome().to_owned(),
            client.last(),
            client.problem(),
        ]);
    }
    console.line("")?;
    console.table(&table)
}

fn tier_table(topic: &DescribedTopic, tiers: &Tiers) -> Table {
    let mut table =
        Table::new(&["#partition", "#local start", "#saved end", "#remote end", "#remote size"]);
    for partition in topic.partitions.iter().map(|it| it.partition) {
        table.row([
            partition.to_string(),
            known(tiers.local_start(partition).unwrap_or(-1)),
            known(tiers.saved_end(partition).unwrap_or(-1)),
            known(tiers.remote_end(partition).unwrap_or(-1)),
            tiers.remote_bytes(partition).map_or_else(|| "-".to_owned(), values::size),
        ]);
    }
    table
}

fn known(number: i64) -> String {
    if number < 0 { "-".to_owned() } else { number.to_string() }
}
