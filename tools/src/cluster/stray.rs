//! `thalweg cluster stray`: lists or deletes what brokers have set aside: partition folders that
//! the cluster does not know, truncated ends of logs, and damaged journals.

use std::collections::BTreeSet;
use std::path::Path;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::{StrayId, StrayReplica, TopicListing};
use thalweg_client::{Admin, BrokerId, TopicId};
use thalweg_command::confirm::{as_previewed, confirm};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::{Fingerprint, Preview, values};

use crate::complete;

/// Options of `thalweg cluster stray`.
#[derive(Debug, Args)]
pub(crate) struct StrayArgs {
    /// Only those that may have records of this topic, which a damaged journal always may
    #[arg(long, value_name = "NAME", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    /// Delete these folders and files with all their records
    #[arg(long)]
    remove: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long, requires = "remove")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct StrayJson<'a> {
    broker: i32,
    topic: &'a str,
    topic_id: String,
    partition: i32,
    path: &'a str,
    bytes: u64,
    removed: bool,
    error: Option<String>,
}

/// The stray folders of all brokers.
#[derive(Default)]
struct StrayListing {
    strays: Vec<(BrokerId, StrayReplica)>,
    answered: Vec<BrokerId>,
    silent: Vec<BrokerId>,
}

impl StrayListing {
    async fn of(admin: &Admin, topic: Option<&str>) -> Result<Self, Failure> {
        let mut listing = Self::default();
        for (broker, found) in admin.stray_replicas().await? {
            if found.is_some() {
                listing.answered.push(broker);
            } else {
                listing.silent.push(broker);
            }
            listing.strays.extend(found.into_iter().flatten().map(|it| (broker, it)));
        }
        if let Some(topic) = topic {
            listing.strays.retain(|(_, stray)| stray.name == topic || stray.topic == TopicId::NONE);
        }
        Ok(listing)
    }

    fn confirm_removal(&self, console: &Console) -> Result<(), Failure> {
        if self.strays.is_empty() {
            return Ok(());
        }
        let what = format!("{} stray folders and files", self.strays.len());
        confirm(console, &what, "word", "stray")
    }
}

/// A removal names partitions, so it would also hit the folders of a broker that has returned.
impl Preview for StrayListing {
    fn fingerprint(&self) -> Fingerprint {
        let folders = self.strays.iter().map(|(broker, stray)| (broker, &stray.path));
        Fingerprint::of(&folders.collect::<BTreeSet<_>>())
    }
}

impl StrayArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let again = || StrayListing::of(&admin, self.topic.as_deref());
        let mut listing = again().await?;
        if self.remove && !self.yes {
            listing =
                as_previewed(console, listing, again, |it| it.confirm_removal(console)).await?;
        }
        let StrayListing { mut strays, answered, silent } = listing;
        if self.remove && !strays.is_empty() {
            let id = |(_, stray): &(BrokerId, StrayReplica)| StrayId {
                topic: stray.topic,
                partition: stray.partition,
            };
            strays = admin.remove_stray_replicas(strays.iter().map(id).collect()).await?;
            // The brokers also return those that were not named.
            strays.retain(|(_, stray)| {
                self.topic.is_none() || stray.removed || stray.error.is_some()
            });
        }
        show(&strays, &answered, console)?;
        let topics = if strays.is_empty() { Vec::new() } else { admin.list_topics().await? };
        let folders = strays.iter().filter(|(_, stray)| !stray.removed && !is_cut_file(stray));
        let again = folders.filter(|(_, stray)| exists(&topics, stray)).count();
        if again > 0 {
            console.note(&format!(
                "{again} of these partitions exist. A folder that a move or a rebuild has left is an older copy of its \
                 partition. After a loss of metadata, it may have further records; docs/operating/restoring.md says how to publish them"
            ));
        }
        if !silent.is_empty() {
            console.note(&format!("no answer from {}", brokers(&silent)));
        }
        match strays.iter().filter(|(_, it)| it.error.is_some()).count() {
            0 => Ok(()),
            failed => Err(Failure::failed(format!("{failed} folders or files were not removed"))),
        }
    }
}

fn is_cut_file(stray: &StrayReplica) -> bool {
    Path::new(&stray.path).extension().is_some_and(|extension| extension == "cut")
}

/// Whether the partition of a folder exists.
fn exists(topics: &[TopicListing], stray: &StrayReplica) -> bool {
    let topic = topics.iter().find(|topic| topic.id == stray.topic);
    let partition = usize::try_from(stray.partition.get()).ok();
    topic.zip(partition).is_some_and(|(topic, partition)| partition < topic.partitions)
}

/// Formats a list such as `brokers 2, 3`.
fn brokers(ids: &[BrokerId]) -> String {
    let numbers: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("broker{} {}", if ids.len() == 1 { "" } else { "s" }, numbers.join(", "))
}

fn show(
    strays: &[(BrokerId, StrayReplica)],
    answered: &[BrokerId],
    console: &mut Console,
) -> Result<(), Failure> {
    if console.is_json() {
        let shown: Vec<_> = strays.iter().map(|(broker, it)| shown(*broker, it)).collect();
        return console.json(&shown);
    }
    if strays.is_empty() {
        console.note(&format!("no stray folders on {}", brokers(answered)));
        return Ok(());
    }
    let mut table = Table::new(&["#broker", "topic", "#partition", "#size", "path", "state"]);
    for (broker, stray) in strays {
        let state = match (&stray.error, stray.removed) {
            (Some(error), _) => error.to_string(),
            (None, true) => "removed".to_owned(),
            (None, false) => "set aside".to_owned(),
        };
        let name = stray.name.clone();
        let is_journal = stray.topic == TopicId::NONE;
        let partition = if is_journal { String::new() } else { stray.partition.to_string() };
        let size = values::size(stray.bytes);
        table.row([broker.to_string(), name, partition, size, stray.path.clone(), state]);
    }
    Ok(console.table(&table)?)
}

fn shown(broker: BrokerId, stray: &StrayReplica) -> StrayJson<'_> {
    StrayJson {
        broker: broker.get(),
        topic: &stray.name,
        topic_id: stray.topic.to_string(),
        partition: stray.partition.get(),
        path: &stray.path,
        bytes: stray.bytes,
        removed: stray.removed,
        error: stray.error.as_ref().map(ToString::to_string),
    }
}
