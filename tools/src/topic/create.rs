//! `thalweg topic create`: creates topics.

use std::collections::BTreeSet;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::Warned;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::{self, CreationOptions, TopicCreation};
use thalweg_operations::values;

/// Options of `thalweg topic create`.
#[derive(Debug, Args)]
pub(crate) struct CreateArgs {
    /// The topics' names: letters, digits, '.', '_' and '-'
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// The number of partitions (default: the broker's `default_partitions`)
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..), allow_negative_numbers = true)]
    partitions: Option<i32>,
    /// The number of replicas of each partition (default: one on each broker, but at most three)
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..), allow_negative_numbers = true)]
    replication_factor: Option<i16>,
    /// A setting that differs from the default, such as retention.ms=86400000
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
    /// Succeed if a topic exists already, unless it keeps less than requested, or lacks the
    /// requested compaction, protection or validation; it is not changed
    #[arg(long)]
    if_not_exists: bool,
    /// Only check whether the topics could be created
    #[arg(long, visible_alias = "dry-run")]
    validate: bool,
    #[command(flatten)]
    connect: Connect,
}

impl CreateArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let mut seen = BTreeSet::new();
        let names: Vec<_> = self.names.iter().filter(|name| seen.insert(*name)).cloned().collect();
        // Check several topics first: if one cannot be created, none is.
        if names.len() > 1 && !self.validate {
            let check = CreationOptions { validate: true, ..self.options() };
            for checked in topics::create_all(&admin, &names, check).await? {
                checked?;
            }
        }
        let creations = topics::create_all(&admin, &names, self.options()).await?;
        let mut told = BTreeSet::new();
        let mut first_failure = None;
        for (name, creation) in names.iter().zip(creations) {
            // The topics after a failure may be created, so they are still shown.
            let Warned { result, warnings } = match creation {
                Ok(creation) => creation,
                Err(failure) => {
                    first_failure.get_or_insert(failure);
                    continue;
                }
            };
            for warning in warnings.into_iter().filter(|it| told.insert(it.clone())) {
                console.note(&warning);
            }
            if console.is_json() {
                console.json(&result)?;
            } else if result.existed {
                self.show_existing(name, result.summary.partitions, console)?;
            } else {
                console.line(&created(name, &result))?;
            }
        }
        first_failure.map_or(Ok(()), Err)
    }

    fn options(&self) -> CreationOptions<'_> {
        CreationOptions {
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            configs: &self.configs,
            if_not_exists: self.if_not_exists,
            validate: self.validate,
        }
    }

    /// Prints a note if an existing topic differs from the requested one.
    fn show_existing(
        &self,
        topic: &str,
        partitions: i64,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let counted = values::count(partitions, "partition");
        console.line(&format!("topic {topic} exists already, with {counted}"))?;
        if let Some(wanted) = self.partitions.filter(|wanted| i64::from(*wanted) > partitions) {
            console.flush()?;
            console.note(&format!(
                "note: `thalweg topic alter {topic} --partitions {wanted}` adds those that it lacks"
            ));
        }
        Ok(())
    }
}

fn created(name: &str, topic: &TopicCreation) -> String {
    let done = if topic.created { "created" } else { "could create" };
    let replicas = match (topic.summary.replication_factor, topic.insync_replicas_min) {
        (..=1, _) => String::new(),
        (count, None) => format!(", each on {count} brokers"),
        (count, Some(needed)) => {
            format!(", each on {count} brokers: acks=all needs {needed} of them in sync")
        }
    };
    let partitions = values::count(topic.summary.partitions, "partition");
    format!("{done} topic {name} with {partitions}{replicas}")
}
