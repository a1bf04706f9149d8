//! `thalweg trash list`.

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::{trash, values};

/// Options of `thalweg trash list`.
#[derive(Debug, Args)]
#[command(
    after_help = "The size counts all replicas, and the objects in the store. A disk that fills up purges topics before they expire."
)]
pub(crate) struct TrashListArgs {
    #[command(flatten)]
    connect: Connect,
}

impl TrashListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let entries = trash::list(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&entries);
        }
        if entries.is_empty() {
            console.note("the trash is empty, or has no topic that you may see");
            return Ok(());
        }
        let mut table = Table::new(&["topic", "#?partitions", "#size", "deleted", "expires", "id"]);
        for entry in &entries {
            table.row([
                entry.topic.clone(),
                entry.partitions.to_string(),
                values::size(entry.bytes),
                entry.deleted(),
                entry.expires(),
                entry.topic_id.clone(),
            ]);
        }
        Ok(console.table(&table)?)
    }
}
