//! `thalweg transaction list`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::transactions::{self, ShownTransaction};

use crate::complete;

/// Options of `thalweg transaction list`.
#[derive(Debug, Args)]
#[command(
    after_help = "Readers of committed records wait at the first record of the oldest open transaction in their partition."
)]
pub(crate) struct TransactionListArgs {
    /// Also list the transactional ids that have no transaction at the moment
    #[arg(long)]
    all: bool,
    /// Only transactions that write to this topic
    #[arg(long, value_name = "NAME", conflicts_with = "all", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    #[command(flatten)]
    connect: Connect,
}

impl TransactionListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let listing = transactions::list(&admin, self.all, self.topic.as_deref()).await?;
        if console.is_json() {
            console.json(&listing.items)?;
        } else if !listing.items.is_empty() {
            console.table(&table(&listing.items))?;
        } else if listing.gap.is_none() {
            console.note(&self.nothing_found());
        }
        listing.check()
    }

    fn nothing_found(&self) -> String {
        match &self.topic {
            Some(topic) => format!("no transaction is open in topic {topic}, or none that you may see"),
            None if self.all => "there are no transactional ids yet, or none that you may see".to_owned(),
            None => "no transaction is open, or none that you may see; --all lists every transactional id".to_owned(),
        }
    }
}

fn table(shown: &[ShownTransaction]) -> Table {
    let mut table = Table::new(&["id", "state", "#age", "#?timeout", "#?producer", "~partitions"]);
    for transaction in shown {
        let state = transaction.state.to_owned();
        let producer = transaction.producer.to_string();
        table.row([
            transaction.id(),
            state,
            transaction.age(),
            transaction.timeout(),
            producer,
            transaction.partition_names(),
        ]);
    }
    table
}
