//! `thalweg topic alter`: changes settings, the number of partitions and the number of replicas.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::{Admin, DescribedTopic};
use thalweg_command::confirm::consent_to_losses;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::{self, Factor, TopicChange, TopicDone, insync_replicas_min};
use thalweg_operations::values;

use crate::complete;

/// Options of `thalweg topic alter`.
#[derive(Debug, Args)]
pub(crate) struct AlterArgs {
    /// The topic's name; 'payments.*' stands for all topics with this prefix
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// The new number of partitions; it can only grow, and many keys then belong to other
    /// partitions
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..), allow_negative_numbers = true)]
    partitions: Option<i32>,
    /// The new number of replicas of each partition; new ones are copied in the background. With
    /// auto, it grows with the cluster
    #[arg(short, long, value_name = "COUNT", allow_negative_numbers = true)]
    replication_factor: Option<Factor>,
    /// A setting to change, such as retention.ms=7d
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
    /// A setting to reset to its default
    #[arg(long = "reset", value_name = "KEY")]
    resets: Vec<String>,
    /// Only check whether the change is possible
    #[arg(long, visible_alias = "dry-run")]
    validate: bool,
    /// Do not ask for confirmation; needed in scripts if the change deletes records or copies of
    /// them, or moves the keys of a compacted topic or an ordered backlog
    #[arg(short, long, conflicts_with = "validate")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl AlterArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let change = self.change();
        if change.is_empty() {
            return Err(Failure::usage(
                "nothing to change: give --partitions COUNT, --replication-factor COUNT, --config KEY=VALUE or --reset KEY",
            ));
        }
        let admin = self.connect.client()?.admin();
        let names = topics::select(&admin, &self.name).await?;
        topics::refuse_seconds(&change.configs)?;
        if !self.validate {
            // Check all topics first: if one refuses the change, none is changed.
            let trial = TopicChange { validate: true, ..self.change() };
            for name in &names {
                topics::alter(&admin, name, &trial).await?;
            }
        }
        let losses = || topics::losses(&admin, &names, &change);
        consent_to_losses(console, losses, self.yes || self.validate).await?;
        for name in &names {
            self.alter(&admin, name, console).await?;
        }
        Ok(())
    }

    async fn alter(&self, admin: &Admin, name: &str, console: &mut Console) -> Result<(), Failure> {
        let altered = topics::alter(admin, name, &self.change()).await?;
        for warning in &altered.warnings {
            console.note(warning);
        }
        done(console, &altered.result)?;
        if let Some(factor) =
            self.replication_factor.filter(|_| !self.validate && !console.is_json())
        {
            // The change is complete, so ignore errors and leave out details that are not
            // available.
            let described = admin.describe_topic(name).await.ok();
            console.line(&new_factor(name, factor, described.as_ref()))?;
        }
        Ok(())
    }

    fn change(&self) -> TopicChange {
        TopicChange {
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            configs: self.configs.clone(),
            resets: self.resets.clone(),
            validate: self.validate,
        }
    }
}

fn new_factor(name: &str, factor: Factor, topic: Option<&DescribedTopic>) -> String {
    let Factor::Fixed(count) = factor else {
        return "its replication factor grows with the cluster; `thalweg cluster moves` shows the progress".to_owned();
    };
    let is_moving =
        topic.is_some_and(|topic| topic.partitions.iter().any(|it| it.moving.is_some()));
    copies(name, count, is_moving, topic.map(insync_replicas_min))
}

/// Explains the new number of replicas, of which `needed` must be in sync.
fn copies(topic: &str, factor: i16, is_moving: bool, needed: Option<usize>) -> String {
    let next = match (needed, factor) {
        (Some(..=1), 3..) => {
            "\nonce they are in sync, acks=all needs 2 of them, unless min.insync.replicas is set"
        }
        _ => "",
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

/// Confirms the change.
fn done(console: &mut Console, result: &TopicDone) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(result);
    }
    Ok(console.line(&format!("{} topic {}", result.done, result.topic))?)
}

#[cfg(test)]
mod tests {
    use super::copies;

    #[test]
    fn rising_minimum_is_announced() {
        let low = copies("events", 3, false, Some(1));
        assert!(low.starts_with("each partition has 3 replicas"), "{low}");
        assert!(low.contains("acks=all needs 2 of them"), "{low}");
        for (factor, needed) in [(3, Some(2)), (3, None), (1, Some(1)), (2, Some(1))] {
            assert!(
                !copies("events", factor, true, needed).contains("acks=all"),
                "{factor} {needed:?}"
            );
        }
    }
}
