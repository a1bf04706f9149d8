//! `thalweg transaction list`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use futures_util::{StreamExt, TryStreamExt, stream};
use thalweg_client::{Admin, AdminError, DescribedTransaction};

use super::shown::ShownTransaction;
use crate::clock::wall_clock;
use crate::complete;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;

/// The number of transactions that are described at a time.
const DESCRIBED_AT_ONCE: usize = 16;

/// Options of `thalweg transaction list`.
#[derive(Debug, Args)]
#[command(
    after_help = "Readers of committed records wait at the first record of the oldest open transaction in their partition."
)]
pub(crate) struct ListArgs {
    /// Also list the transactional ids that have no transaction at the moment
    #[arg(long)]
    all: bool,
    /// Only transactions that write to this topic
    #[arg(long, value_name = "NAME", conflicts_with = "all", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    #[command(flatten)]
    connect: Connect,
}

impl ListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        if let Some(topic) = &self.topic {
            // A misspelt name must not look like a topic without transactions.
            admin.describe_topic(topic).await?;
        }
        let listing = admin.list_transactions(!self.all).await?;
        let described = stream::iter(listing.transactions).map(|it| with_partitions(&admin, it));
        let described: Vec<_> = described.buffered(DESCRIBED_AT_ONCE).try_collect().await?;
        let now = wall_clock();
        let shown = described.into_iter().map(|it| ShownTransaction::new(it, now));
        let mut shown: Vec<_> = shown.filter(|it| self.is_wanted(it)).collect();
        shown.sort_by_key(|it| it.started_at.unwrap_or(i64::MAX));
        if console.is_json() {
            console.json(&shown)?;
        } else if !shown.is_empty() {
            console.table(&table(&shown))?;
        } else if listing.missing.is_empty() {
            console.note(&self.nothing_found());
        }
        if listing.missing.is_empty() {
            return Ok(());
        }
        let why: Vec<&str> = listing.missing.iter().map(|it| it.error.message.as_str()).collect();
        Err(Failure::failed(format!("transactions are missing from the list: {}", why.join("; "))))
    }

    fn is_wanted(&self, shown: &ShownTransaction) -> bool {
        let writes_to = |topic: &String| shown.partitions.iter().any(|it| it.topic == *topic);
        // A listed transaction may have ended before it was described.
        (self.all || shown.started_at.is_some()) && self.topic.as_ref().is_none_or(writes_to)
    }

    fn nothing_found(&self) -> String {
        match &self.topic {
            Some(topic) => format!("no transaction is open in topic {topic}"),
            None if self.all => "there are no transactional ids yet".to_owned(),
            None => "no transaction is open; --all lists every transactional id".to_owned(),
        }
    }
}

/// A listing has no partitions, which keeps its size bounded.
async fn with_partitions(
    admin: &Admin,
    listed: DescribedTransaction,
) -> Result<DescribedTransaction, AdminError> {
    if listed.start_time.is_none() {
        return Ok(listed);
    }
    admin.describe_transaction(&listed.transactional_id).await
}

fn table(shown: &[ShownTransaction]) -> Table {
    let mut table = Table::new(&["id", "state", "#age", "#?timeout", "#?producer", "~partitions"]);
    for it in shown {
        let (state, producer) = (it.state.to_owned(), it.producer.to_string());
        table.row([it.id(), state, it.age(), it.timeout(), producer, it.partition_names()]);
    }
    table
}
