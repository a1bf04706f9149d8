//! `thalweg topic list`: lists topics.

use std::collections::BTreeMap;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::{self, ListedTopic};
use thalweg_operations::values;

const TERMINAL_HEADS: [&str; 8] =
    ["topic", "#partitions", "#replicas", "#records", "#size", "#in store", "note", "?id"];

/// Scripts count columns, so a pipe has the released columns first.
const PIPE_HEADS: [&str; 8] =
    ["topic", "#partitions", "#replicas", "?id", "note", "#records", "#size", "#in store"];

/// Options of `thalweg topic list`.
#[derive(Debug, Args)]
#[command(
    after_help = "RECORDS counts offsets, so it is an upper bound (≤) for a topic with compaction or \
    transactions. SIZE is that of one replica of each partition. A question mark \
    stands for a figure that a leader has not reported."
)]
pub(crate) struct TopicListArgs {
    #[command(flatten)]
    connect: Connect,
}

impl TopicListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        if console.is_json() {
            return console.json(&topics::list(&admin).await?);
        }
        let topics = topics::list_with_store(&admin).await?;
        if topics.is_empty() {
            console.note("there are no topics yet, or none that you may see; `thalweg topic create NAME` creates one");
            return Ok(());
        }
        let rows: Vec<_> = topics.into_iter().map(cells).collect();
        let mut heads = Vec::from(if console.is_terminal() { TERMINAL_HEADS } else { PIPE_HEADS });
        heads.retain(|head| rows.iter().any(|row| row.contains_key(head)));
        let mut table = Table::new(&heads);
        for mut row in rows {
            table.row(heads.iter().map(|head| row.remove(head).unwrap_or_default()));
        }
        Ok(console.table(&table)?)
    }
}

/// The cells by their heads, without those that say nothing about this topic.
fn cells(topic: ListedTopic) -> BTreeMap<&'static str, String> {
    let ListedTopic { summary, internal, mirror, content } = topic;
    let known = |figure: Option<String>| figure.unwrap_or_else(|| "?".to_owned());
    let mut cells = BTreeMap::from([
        ("topic", summary.names.topic),
        ("#partitions", summary.partitions.to_string()),
        ("#replicas", summary.replication_factor.to_string()),
        ("#records", known(content.records.and_then(topics::RecordCount::figure))),
        ("#size", known(content.log_bytes.map(values::size))),
        ("?id", summary.names.topic_id),
    ]);
    if content.is_tiered {
        cells.insert("#in store", known(content.remote_bytes.map(values::size)));
    }
    if internal || mirror {
        cells.insert("note", if internal { "internal" } else { "mirror" }.to_owned());
    }
    cells
}
