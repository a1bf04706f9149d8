//! `thalweg topic create`: creates topics.

use clap::Args;
use serde::Serialize;
use thalweg_client::{Admin, AdminError, CreatedTopic, DescribedTopic, ErrorCode, NewTopic};

use super::describe::{insync_replicas_min, note_minimum};
use super::list::Shown;
use super::seconds::note_seconds;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::values;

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
    /// Succeed even if a topic exists already; it is not changed
    #[arg(long)]
    if_not_exists: bool,
    /// Only check whether the topics could be created
    #[arg(long, visible_alias = "dry-run")]
    validate: bool,
    #[command(flatten)]
    connect: Connect,
}

/// A topic in JSON.
#[derive(Serialize)]
struct Outcome {
    #[serde(flatten)]
    topic: Shown,
    /// False if the topic existed already.
    created: bool,
}

/// The reason why a partition has no usable disk, if there is such a partition.
fn offline(topic: &DescribedTopic) -> Option<&str> {
    let mut errors = topic.partitions.iter().filter_map(|it| it.error.as_ref());
    errors.find(|it| it.code == ErrorCode::StorageOffline).map(|it| it.message.as_str())
}

impl CreateArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        note_seconds(self.configs.iter().map(|(key, value)| (key, value)), console);
        let admin = self.connect.client()?.admin();
        // Check several topics first: if one cannot be created, none is.
        if self.names.len() > 1 && !self.validate {
            for name in &self.names {
                self.ignoring_existing(admin.validate_topic(self.topic(name)).await)?;
            }
        }
        for name in &self.names {
            let topic = self.topic(name);
            let created = if self.validate {
                admin.validate_topic(topic).await
            } else {
                admin.create_topic(topic).await
            };
            match self.ignoring_existing(created)? {
                Some(created) => self.show_created(created, &admin, console).await?,
                None => self.show_existing(name, &admin, console).await?,
            }
        }
        Ok(())
    }

    fn topic(&self, name: &str) -> NewTopic {
        let mut topic = NewTopic::new(name);
        if let Some(count) = self.partitions {
            topic = topic.partitions(count);
        }
        if let Some(count) = self.replication_factor {
            topic = topic.replication_factor(count);
        }
        self.configs.iter().fold(topic, |topic, (key, value)| topic.config(key, value))
    }

    /// Returns `None` if the topic exists already and `--if-not-exists` allows that.
    fn ignoring_existing(
        &self,
        created: Result<CreatedTopic, AdminError>,
    ) -> Result<Option<CreatedTopic>, Failure> {
        match created {
            Ok(created) => Ok(Some(created)),
            Err(error) if self.if_not_exists && error.code() == Some(ErrorCode::TopicExists) => {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn show_created(
        &self,
        created: CreatedTopic,
        admin: &Admin,
        console: &mut Console,
    ) -> Result<(), Failure> {
        // The topic is created, so ignore errors and leave out details that are not available.
        let described =
            if self.validate { None } else { admin.describe_topic(&created.name).await.ok() };
        if let Some(error) = described.as_ref().and_then(offline) {
            console.note(&format!(
                "warning: nothing can be written to topic {}: {error}; `thalweg cluster status` shows the disks",
                created.name
            ));
        }
        if let Some(topic) = &described {
            note_minimum(topic, console);
        }
        if console.is_json() {
            let CreatedTopic { name, id, partitions, replication_factor } = created;
            let topic = Shown::new(name, id, partitions.into(), replication_factor.into());
            return console.json(&Outcome { topic, created: !self.validate });
        }
        let done = if self.validate { "could create" } else { "created" };
        let needed = described.as_ref().map(insync_replicas_min);
        let replicas = match (created.replication_factor, needed) {
            (..=1, _) => String::new(),
            (count, None) => format!(", each on {count} brokers"),
            (count, Some(needed)) => {
                format!(", each on {count} brokers: acks=all needs {needed} of them in sync")
            }
        };
        let (name, partitions) = (created.name, values::count(created.partitions, "partition"));
        Ok(console.line(&format!("{done} topic {name} with {partitions}{replicas}"))?)
    }

    /// Prints a note if an existing topic differs from the requested one.
    async fn show_existing(
        &self,
        name: &str,
        admin: &Admin,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let topic = admin.describe_topic(name).await?;
        let partitions = i64::try_from(topic.partitions.len()).unwrap_or(i64::MAX);
        if console.is_json() {
            let replication_factor = i64::try_from(topic.replication_factor()).unwrap_or(i64::MAX);
            let topic = Shown::new(topic.name, topic.id, partitions, replication_factor);
            return console.json(&Outcome { topic, created: false });
        }
        let counted = values::count(partitions, "partition");
        console.line(&format!("topic {name} exists already, with {counted}"))?;
        if let Some(wanted) = self.partitions.filter(|wanted| i64::from(*wanted) > partitions) {
            console.flush()?;
            console.note(&format!(
                "note: `thalweg topic alter {name} --partitions {wanted}` adds those that it lacks"
            ));
        }
        Ok(())
    }
}
