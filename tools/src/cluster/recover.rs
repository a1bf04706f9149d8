//! `thalweg cluster recover`: inspects the metadata copy of a stopped broker, and can make that
//! broker the controller of its cluster, or of a new cluster.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use thalweg_broker::{CopiedMetadata, NewCluster, StoppedBroker};
use thalweg_client::TimestampMs;
use thalweg_command::confirm::ask;
use thalweg_command::console::Console;
use thalweg_config::BrokerConfig;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, count, grouped};
use thalweg_units::timestamp;

use crate::serve;

const KEEPS_ID: &str = "warning: --unsafe-alone keeps the cluster's id. If the other brokers still run anywhere, they stop as soon \
    as this broker reaches them, and do not start again. For a backup, or another copy of a cluster that still exists, use \
    --new-cluster instead";

const LEAVES_CLUSTER: &str =
    "With --new-cluster this folder can never join its former cluster again. Is it a copy?";

/// Options of `thalweg cluster recover`.
#[derive(Debug, Args)]
#[command(after_help = "Without an option it only shows how far the metadata goes.\n\
    When a majority of the voters is lost for good: compare the remaining brokers, each stopped, and use --unsafe-alone on \
    the one whose metadata goes furthest.\n\
    To start a backup or a snapshot of a broker's disks beside the original cluster, use --new-cluster.")]
#[expect(clippy::struct_excessive_bools, reason = "each is an option")]
pub(crate) struct RecoverArgs {
    /// The first data folder of the stopped broker; with --new-cluster, repeat the option for its
    /// other folders
    #[arg(long = "data-dir", value_name = "FOLDER", required = true)]
    data_dirs: Vec<PathBuf>,
    /// Continue with this broker alone; changes that are missing in its copy of the metadata are
    /// lost, and the cluster's other brokers stop if they still run
    #[arg(long)]
    unsafe_alone: bool,
    /// Make a copy of a broker's folders a cluster of its own, with a new id, which never disturbs
    /// the original
    #[arg(long, conflicts_with = "forget_metadata")]
    new_cluster: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    /// Move the metadata out of the way, for a broker that did not take part when the cluster was
    /// recovered
    #[arg(long, conflicts_with = "unsafe_alone")]
    forget_metadata: bool,
    /// A file with the secret that the brokers share, to ask the other brokers whether they still
    /// reach the controller
    #[arg(long, value_name = "FILE")]
    cluster_secret_file: Option<PathBuf>,
    /// The broker's configuration file, to ask the other brokers with its secret and its settings
    /// for TLS
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct RecoveryJson {
    cluster: String,
    broker: i32,
    /// The controller in the metadata that was found.
    controller: i32,
    /// The last entry of that metadata.
    last_entry: u64,
    last_entry_at: Option<i64>,
    /// How often the cluster was recovered.
    recovery: u32,
    topics: usize,
    partitions: usize,
    partitions_with_controller_only: usize,
    /// Whether this broker became the controller.
    recovered: bool,
    /// The folder to which the metadata was moved.
    forgotten: Option<PathBuf>,
    /// The cluster that the folder has left for a new cluster.
    former_cluster: Option<String>,
    /// The number of partitions that begin empty in the new cluster.
    partitions_emptied: usize,
}

impl RecoverArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Some((first, further)) = self.data_dirs.split_first() else {
            return Err(Failure::usage("name the broker's data folder with --data-dir"));
        };
        if !further.is_empty() && !self.new_cluster {
            return Err(Failure::usage("only --new-cluster takes several folders: name the first"));
        }
        let mut stopped =
            StoppedBroker::open_with(first, &self.broker_config()?).map_err(Failure::from_error)?;
        if self.new_cluster {
            self.confirm(console, LEAVES_CLUSTER)?;
            return form_new_cluster(&mut stopped, further, console);
        }
        let mut found = stopped.describe();
        let losses = losses(&found);
        if self.unsafe_alone {
            if !found.keeps_metadata_alone {
                console.note(KEEPS_ID);
                self.confirm(console, "Is the majority of the voters lost for good?")?;
            }
            stopped.recover_alone().await.map_err(Failure::from_error)?;
            found = stopped.describe();
        }
        let forgotten = if self.forget_metadata {
            Some(stopped.forget_metadata().await.map_err(Failure::from_error)?)
        } else {
            None
        };
        let shown = RecoveryJson::of(&found, self.unsafe_alone, forgotten);
        if console.is_json() {
            return console.json(&shown);
        }
        Ok(console.line(&text(&found, &shown, &losses))?)
    }

    fn broker_config(&self) -> Result<BrokerConfig, Failure> {
        let secret = self.cluster_secret_file.clone();
        let Some(file) = &self.config else {
            return Ok(BrokerConfig { cluster_secret_file: secret, ..BrokerConfig::default() });
        };
        let mut sources = serve::sources_of(Some(file))?;
        if let Some(secret) = secret {
            let secret = secret.display().to_string();
            sources = sources.flag("--cluster-secret-file", "cluster_secret_file", secret);
        }
        BrokerConfig::load(&sources).map_err(|errors| Failure::usage(errors.to_string()))
    }

    fn confirm(&self, console: &Console, question: &str) -> Result<(), Failure> {
        if self.yes { Ok(()) } else { ask(console, question) }
    }
}

fn form_new_cluster(
    stopped: &mut StoppedBroker,
    further_dirs: &[PathBuf],
    console: &mut Console,
) -> Result<(), Failure> {
    let former = stopped.describe().cluster;
    let NewCluster { emptied, offline } =
        stopped.form_new_cluster(further_dirs).map_err(Failure::from_error)?;
    let found = stopped.describe();
    if offline > 0 {
        console.note(&format!(
            "warning: other data folders of this broker hold {}, offline until you repeat the command with --data-dir for \
             each folder",
            count(offline, "partition")
        ));
    }
    if console.is_json() {
        let former_cluster = Some(former.to_string());
        let partitions_emptied = emptied.len();
        let shown = RecoveryJson {
            former_cluster,
            partitions_emptied,
            ..RecoveryJson::of(&found, true, None)
        };
        return console.json(&shown);
    }
    console.line(&head(&found))?;
    if !emptied.is_empty() {
        let names =
            values::partitions(emptied.iter().map(|(topic, it)| (topic.as_str(), it.get())));
        console.line(&format!("empty, because this broker had no replica: {names}"))?;
    }
    Ok(console.line(&format!(
        "\nBroker {} has left cluster {former}, and is alone in a new cluster; each partition has one replica.\n\
         Start it without `join` and `cluster_id`, at an address that the former cluster does not use.",
        found.broker
    ))?)
}

impl RecoveryJson {
    fn of(found: &CopiedMetadata, recovered: bool, forgotten: Option<PathBuf>) -> Self {
        Self {
            cluster: found.cluster.to_string(),
            broker: found.broker.get(),
            controller: found.controller.get(),
            last_entry: found.last_entry,
            last_entry_at: found.last_time.map(TimestampMs::get),
            recovery: found.recovery,
            topics: found.topics,
            partitions: found.partitions,
            partitions_with_controller_only: found.partitions_with_controller_only,
            recovered,
            forgotten,
            former_cluster: None,
            partitions_emptied: 0,
        }
    }
}

/// Describes what is lost if only the metadata in `found` remains.
fn losses(found: &CopiedMetadata) -> String {
    let entry = grouped(found.last_entry);
    let only = match found.partitions_with_controller_only {
        0 => String::new(),
        only => format!("\n- partitions without a replica elsewhere: {}", grouped(only)),
    };
    let access =
        if found.has_access_rules { ", so removed users and rights may return" } else { "" };
    format!(
        "If the disks of the other voters are lost, so are:\n- changes of the metadata after entry {entry}{access}\n\
         - records that only they had{only}"
    )
}

fn head(found: &CopiedMetadata) -> String {
    let CopiedMetadata { cluster, broker, controller, .. } = found;
    let time = found.last_time.map_or_default(|at| format!(" ({})", timestamp::print(at)));
    let entry = grouped(found.last_entry);
    let topics = grouped(found.topics);
    let partitions = grouped(found.partitions);
    format!(
        "cluster {cluster}   broker {broker}   controller {controller}\n\
         metadata up to entry {entry}{time}: {topics} topics, {partitions} partitions"
    )
}

fn text(found: &CopiedMetadata, shown: &RecoveryJson, losses: &str) -> String {
    let head = head(found);
    let broker = found.broker;
    let others: Vec<&str> = found.others.iter().map(|(_, address)| address.as_str()).collect();
    let next = if let Some(aside) = &shown.forgotten {
        format!(
            "put aside as {}. Start the broker with `--join {join}`: it copies the cluster's",
            aside.display(),
            join = others.join(",")
        )
    } else if shown.recovered {
        format!(
            "{losses}\n\nBroker {broker} is the controller now: start it, and the others follow.\n\
             A partition is led again once its other replicas have answered. For those that will not come back: \
             `thalweg cluster elect TOPIC:PARTITION --unclean`"
        )
    } else if found.keeps_metadata_alone {
        "this broker keeps the metadata alone: start it".to_owned()
    } else {
        format!(
            "{losses}\n\nIf a majority of the voters will not come back, the broker whose metadata goes furthest takes over with \
             --unsafe-alone. If this folder is a copy and the original cluster still exists, use --new-cluster"
        )
    };
    format!("{head}\n\n{next}")
}
