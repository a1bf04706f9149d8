//! `thalweg topic alter`: changes settings, the number of partitions and the number of replicas.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::{Admin, AdminError, AlterTopic, DescribedTopic, ErrorCode};

use super::describe::{MINIMUM, insync_replicas_min, note_minimum};
use super::seconds::note_seconds;
use crate::complete;
use crate::confirm::{ask, can_ask};
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::values;

/// Options of `thalweg topic alter`.
#[derive(Debug, Args)]
pub(crate) struct AlterArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// The new number of partitions; it can only grow, and many keys then belong to other partitions
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..), allow_negative_numbers = true)]
    partitions: Option<i32>,
    /// The new number of replicas of each partition; new ones are copied in the background. With auto, it grows with the cluster
    #[arg(short, long, value_name = "COUNT", value_parser = factor, allow_negative_numbers = true)]
    replication_factor: Option<Factor>,
    /// A setting to change, such as retention.ms=86400000
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
    /// A setting to reset to its default
    #[arg(long = "reset", value_name = "KEY")]
    resets: Vec<String>,
    /// Only check whether the change is possible
    #[arg(long, visible_alias = "dry-run")]
    validate: bool,
    /// Do not ask for confirmation on a terminal if the replication factor falls
    #[arg(short, long, conflicts_with = "validate")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Clone, Copy, Debug)]
enum Factor {
    Fixed(i16),
    Automatic,
}

fn factor(text: &str) -> Result<Factor, String> {
    match text.parse::<i16>() {
        Ok(count @ 1..) => Ok(Factor::Fixed(count)),
        _ if text == "auto" => Ok(Factor::Automatic),
        _ => Err(format!("expected a number from 1 to {}, or auto", i16::MAX)),
    }
}

impl AlterArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let has_counts = self.partitions.is_some() || self.replication_factor.is_some();
        if !has_counts && self.configs.is_empty() && self.resets.is_empty() {
            return Err(Failure::usage(
                "nothing to change: give --partitions COUNT, --replication-factor COUNT, --config KEY=VALUE or --reset KEY",
            ));
        }
        note_seconds(self.configs.iter().map(|(key, value)| (key, value)), console);
        let sets_minimum = self.configs.iter().any(|(key, _)| key == MINIMUM);
        let admin = self.connect.client()?.admin();
        let altered = if self.validate {
            admin.validate_alter(self.change()).await
        } else {
            self.confirm_lower_factor(&admin, console).await?;
            admin.alter_topic(self.change()).await
        };
        altered.map_err(|error| self.failure(error))?;
        if self.partitions.is_some() {
            note_moved_keys(&self.name, console);
        }
        if self.validate {
            return done(console, &self.name, "could alter");
        }
        done(console, &self.name, "altered")?;
        if !sets_minimum && self.replication_factor.is_none() {
            return Ok(());
        }
        // The change is complete, so ignore errors and leave out details that are not available.
        let described = admin.describe_topic(&self.name).await.ok();
        if let Some(topic) = &described {
            note_minimum(topic, console);
        }
        if let Some(factor) = self.replication_factor.filter(|_| !console.is_json()) {
            console.line(&new_factor(&self.name, factor, described.as_ref()))?;
        }
        Ok(())
    }

    fn change(&self) -> AlterTopic {
        let mut change = AlterTopic::new(&self.name);
        if let Some(count) = self.partitions {
            change = change.partitions(count);
        }
        change = match self.replication_factor {
            Some(Factor::Fixed(count)) => change.replication_factor(count),
            Some(Factor::Automatic) => change.automatic_replication_factor(),
            None => change,
        };
        change = self.configs.iter().fold(change, |change, (key, value)| change.set(key, value));
        self.resets.iter().fold(change, AlterTopic::reset)
    }

    /// Asks people before copies are deleted. Scripts go on, and need no right to describe the topic.
    async fn confirm_lower_factor(&self, admin: &Admin, console: &Console) -> Result<(), Failure> {
        let Some(Factor::Fixed(count)) = self.replication_factor else { return Ok(()) };
        if self.yes || !can_ask(console) {
            return Ok(());
        }
        let former = admin.describe_topic(&self.name).await?.replication_factor();
        if usize::from(count.unsigned_abs()) >= former {
            return Ok(());
        }
        admin.validate_alter(self.change()).await?;
        let question = format!(
            "Lower the replication factor of topic {} from {former} to {count}? This deletes copies of its records.",
            self.name
        );
        ask(console, &question)
    }

    /// A broker of an earlier release takes an automatic factor for a wrong number.
    fn failure(&self, error: AdminError) -> Failure {
        match (self.replication_factor, error.code()) {
            (Some(Factor::Automatic), Some(ErrorCode::InvalidReplicationFactor)) => {
                Failure::failed(
                    "the broker runs a release without automatic replication factors; upgrade the cluster, or name a number",
                )
            }
            _ => error.into(),
        }
    }
}

/// Warns that the order and the compaction of a key's records hold only within a partition.
pub(super) fn note_moved_keys(topic: &str, console: &Console) {
    console.note(&format!(
        "note: with more partitions, new records of a key in topic {topic} may go to another partition than its older ones"
    ));
}

fn new_factor(name: &str, factor: Factor, topic: Option<&DescribedTopic>) -> String {
    let Factor::Fixed(count) = factor else {
        return "its replication factor grows with the cluster; `thalweg cluster moves` shows the progress".to_owned();
    };
    let is_moving = topic.is_some_and(|it| it.partitions.iter().any(|it| it.moving.is_some()));
    copies(name, count, is_moving, topic.map(insync_replicas_min))
}

/// Explains the new number of replicas, of which `needed` must be in sync.
fn copies(topic: &str, factor: i16, is_moving: bool, needed: Option<usize>) -> String {
    let next = match (needed, factor) {
        (Some(needed @ ..=1), 3..) => format!(
            "\nacks=all still needs only {needed} of them in sync: `thalweg topic alter {topic} --config min.insync.replicas=2` asks for 2"
        ),
        _ => String::new(),
    };
    let replicas = values::count(factor, "replica");
    if is_moving {
        return format!(
            "each partition gets {replicas}; `thalweg cluster moves` shows the progress{next}"
        );
    }
    format!(
        "each partition has {replicas} now; `thalweg topic describe {topic}` shows when new ones are in sync{next}"
    )
}

/// The result as JSON.
#[derive(Serialize)]
struct Done<'a> {
    topic: &'a str,
    done: &'a str,
}

/// Confirms the change.
pub(super) fn done(console: &mut Console, topic: &str, done: &str) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&Done { topic, done });
    }
    Ok(console.line(&format!("{done} topic {topic}"))?)
}

#[cfg(test)]
mod tests {
    use super::copies;

    #[test]
    fn low_minimum_is_said_with_its_command() {
        let low = copies("events", 3, false, Some(1));
        assert!(low.starts_with("each partition has 3 replicas"), "{low}");
        assert!(low.contains("topic alter events --config min.insync.replicas=2"), "{low}");
        for (factor, needed) in [(3, Some(2)), (3, None), (1, Some(1)), (2, Some(1))] {
            assert!(
                !copies("events", factor, true, needed).contains("acks=all"),
                "{factor} {needed:?}"
            );
        }
    }
}
