//! `thalweg topic alter`: changes settings, the number of partitions and the number of replicas.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::AlterTopic;

use super::describe::{MINIMUM, insync_replicas_min, note_minimum};
use super::seconds::note_seconds;
use crate::complete;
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
    /// The new number of replicas of each partition; new ones are copied in the background
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..), allow_negative_numbers = true)]
    replication_factor: Option<i16>,
    /// A setting to change, such as retention.ms=86400000
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
    /// A setting to reset to its default
    #[arg(long = "reset", value_name = "KEY")]
    resets: Vec<String>,
    /// Only check whether the change is possible
    #[arg(long, visible_alias = "dry-run")]
    validate: bool,
    #[command(flatten)]
    connect: Connect,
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
        let mut change = AlterTopic::new(&self.name);
        if let Some(count) = self.partitions {
            change = change.partitions(count);
        }
        if let Some(count) = self.replication_factor {
            change = change.replication_factor(count);
        }
        for (key, value) in self.configs {
            change = change.set(key, value);
        }
        for key in self.resets {
            change = change.reset(key);
        }
        if self.validate {
            admin.validate_alter(change).await?;
        } else {
            admin.alter_topic(change).await?;
        }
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
            let needed = described.as_ref().map(insync_replicas_min);
            console.line(&copies(&self.name, factor, needed))?;
        }
        Ok(())
    }
}

/// Warns that the order and the compaction of a key's records hold only within a partition.
pub(super) fn note_moved_keys(topic: &str, console: &Console) {
    console.note(&format!(
        "note: with more partitions, new records of a key in topic {topic} may go to another partition than its older ones"
    ));
}

/// Explains the new number of replicas, of which `needed` must be in sync.
fn copies(topic: &str, factor: i16, needed: Option<usize>) -> String {
    let next = match (needed, factor) {
        (Some(needed @ ..=1), 3..) => format!(
            "\nacks=all still needs only {needed} of them in sync: `thalweg topic alter {topic} --config min.insync.replicas=2` asks for 2"
        ),
        _ => String::new(),
    };
    let replicas = values::count(factor, "replica");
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
        let low = copies("events", 3, Some(1));
        assert!(low.starts_with("each partition has 3 replicas"), "{low}");
        assert!(low.contains("topic alter events --config min.insync.replicas=2"), "{low}");
        for (factor, needed) in [(3, Some(2)), (3, None), (1, Some(1)), (2, Some(1))] {
            assert!(!copies("events", factor, needed).contains("acks=all"), "{factor} {needed:?}");
        }
    }
}
