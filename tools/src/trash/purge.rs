//! `thalweg trash purge`. It asks for confirmation; scripts pass `--yes`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::confirm::{as_previewed, confirm};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::trash::{self, TrashEntry};
use thalweg_operations::values;

use crate::complete;

/// Options of `thalweg trash purge`.
#[derive(Debug, Args)]
pub(crate) struct PurgeArgs {
    /// The topic's former name, or its id; 'payments.*' stands for all topics with this prefix
    #[arg(add = ArgValueCandidates::new(complete::trashed_topics))]
    topic: String,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl PurgeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let select = || trash::select(&admin, &self.topic);
        let mut entries = select().await?;
        if !self.yes {
            let ask = |entries: &Vec<TrashEntry>| self.confirm(entries, console);
            entries = as_previewed(console, entries, select, ask).await?;
        }
        for entry in &entries {
            trash::purge(&admin, entry).await?;
            if console.is_json() {
                console.json(entry)?;
            } else {
                console.line(&format!("purged {}", describe(entry)))?;
            }
        }
        Ok(())
    }

    fn confirm(&self, entries: &[TrashEntry], console: &Console) -> Result<(), Failure> {
        if let [entry] = entries {
            return confirm(console, &describe(entry), "topic", &entry.topic);
        }
        console.note(&entries.iter().map(describe).collect::<Vec<_>>().join("\n"));
        let what = format!("the {} above", values::count(entries.len(), "topic"));
        confirm(console, &what, "pattern", &self.topic)
    }
}

fn describe(entry: &TrashEntry) -> String {
    format!("topic {} ({})", entry.topic, entry.summary())
}
