//! `thalweg topic list`: lists topics.

use clap::Args;
use serde::Serialize;
use thalweg_client::TopicId;

use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;

/// Options of `thalweg topic list`.
#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    connect: Connect,
}

/// A topic in the JSON of `create` and `list`.
#[derive(Serialize)]
pub(super) struct Shown {
    #[serde(flatten)]
    topic: TopicNames,
    partitions: i64,
    replication_factor: i64,
}

/// A topic in the JSON of `list`.
#[derive(Serialize)]
struct Listed {
    #[serde(flatten)]
    topic: Shown,
    internal: bool,
}

/// The JSON fields for a topic's name and id: those that all commands share, and those that were released first.
#[derive(Serialize)]
pub(super) struct TopicNames {
    topic: String,
    topic_id: String,
    name: String,
    id: String,
}

impl TopicNames {
    pub(super) fn new(topic: String, id: TopicId) -> Self {
        let topic_id = id.to_string();
        Self { name: topic.clone(), id: topic_id.clone(), topic, topic_id }
    }
}

impl Shown {
    pub(super) fn new(name: String, id: TopicId, partitions: i64, replication_factor: i64) -> Self {
        Self { topic: TopicNames::new(name, id), partitions, replication_factor }
    }
}

impl ListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let topics = self.connect.client()?.admin().list_topics().await?;
        if console.is_json() {
            let count = |count| i64::try_from(count).unwrap_or(i64::MAX);
            let shown = topics.into_iter().map(|it| Listed {
                topic: Shown::new(
                    it.name,
                    it.id,
                    count(it.partitions),
                    count(it.replication_factor),
                ),
                internal: it.internal,
            });
            return console.json(&shown.collect::<Vec<_>>());
        }
        if topics.is_empty() {
            console.note("there are no topics yet; `thalweg topic create NAME` creates one");
            return Ok(());
        }
        let has_internal = topics.iter().any(|it| it.internal);
        let heads = ["topic", "#partitions", "#replicas", "?id"].into_iter();
        let heads: Vec<&str> = heads.chain(has_internal.then_some("~note")).collect();
        let mut table = Table::new(&heads);
        for it in topics {
            let (partitions, replicas) = (it.partitions, it.replication_factor);
            let cells = [it.name, partitions.to_string(), replicas.to_string(), it.id.to_string()];
            let note = if it.internal { "internal" } else { "" };
            table.row(cells.into_iter().chain(has_internal.then(|| note.to_owned())));
        }
        Ok(console.table(&table)?)
    }
}
