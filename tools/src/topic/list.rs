//! `thalweg topic list`: lists topics.

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::{self, TopicSummary};

use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

/// Options of `thalweg topic list`.
#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    connect: Connect,
}

impl ListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let topics = topics::list(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&topics);
        }
        if topics.is_empty() {
            console.note("there are no topics yet, or none that you may see; `thalweg topic create NAME` creates one");
            return Ok(());
        }
        let has_notes = topics.iter().any(|topic| topic.internal || topic.mirror);
        let heads = ["topic", "#partitions", "#replicas", "?id"].into_iter();
        let heads: Vec<&str> = heads.chain(has_notes.then_some("~note")).collect();
        let mut table = Table::new(&heads);
        for topic in topics {
            let TopicSummary { names, partitions, replication_factor: replicas } = topic.summary;
            let cells = [names.topic, partitions.to_string(), replicas.to_string(), names.topic_id];
            let note = if topic.internal {
                "internal"
            } else if topic.mirror {
                "mirror"
            } else {
                ""
            };
            table.row(cells.into_iter().chain(has_notes.then(|| note.to_owned())));
        }
        Ok(console.table(&table)?)
    }
}
