//! `thalweg group delete` and `delete-offsets`. They ask for confirmation; scripts pass `--yes`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{self, OffsetDeletion, QueueSettings, TopicScope};
use thalweg_operations::trash;
use thalweg_operations::values::{count, printable};

use super::kinds::Kinds;
use crate::complete;
use crate::confirm::confirm;
use crate::connect::Connect;

/// Options of `thalweg group delete`.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The group; it must have no members
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg group delete-offsets`.
#[derive(Debug, Args)]
pub(crate) struct DeleteOffsetsArgs {
    /// The group
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,
    /// The topic, or some of its partitions: events, events:0,3; no member may be subscribed to the
    /// topic
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION,…]", required = true)]
    topics: Vec<TopicScope>,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl DeleteArgs {
    pub(crate) async fn run(self, kinds: Kinds, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        kinds.check(&admin, &self.group).await?;
        let is_queue = groups::is_queue(&admin, &self.group).await?;
        if !self.yes {
            // Report a misspelt name before asking for confirmation.
            let details = admin.describe_group(&self.group).await?;
            let shown = groups::committed(&details.group).len();
            if shown == 0
                && let Some(warning) = trash::hidden_offsets_warning(&admin).await
            {
                console.note(&format!("warning: {warning}"));
            }
            let mut offsets = count(shown, "offset");
            if details.hidden_topics > 0 {
                offsets = format!("{offsets} and {}", hidden_offsets(details.hidden_topics));
            }
            if is_queue {
                offsets += " (retention then deletes its unfinished jobs, too)";
            }
            let noun = if is_queue { "queue" } else { "group" };
            let what = format!("{noun} {} with its {offsets}", printable(&self.group));
            confirm(console, &what, kinds.noun(), &self.group)?;
        }
        let done = groups::delete(&admin, &self.group).await?;
        if let Some(topics) = done.hidden_topics {
            console.note(&format!("note: this has also deleted {}", hidden_offsets(topics)));
        }
        if is_queue
            && let Ok(settings) = QueueSettings::find(&admin, &self.group).await
            && settings.changed().next().is_some()
        {
            console.note(if settings.dead_letter_topic().is_some() {
                "note: the dead-letter topic stays, and the settings apply to a new queue of this name"
            } else {
                "note: the settings stay, and apply to a new queue of this name"
            });
        }
        if console.is_json() {
            return console.json(&done);
        }
        Ok(console.heading(&format!("deleted {} {}", kinds.noun(), self.group))?)
    }
}

fn hidden_offsets(topics: u32) -> String {
    format!("its progress in {} that this user may not describe", count(topics, "topic"))
}

impl DeleteOffsetsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let deletion = OffsetDeletion::plan(&admin, &self.group, &self.topics).await?;
        let offsets = count(deletion.offsets, "offset");
        let what = format!("{offsets} of group {}", printable(&self.group));
        if !self.yes {
            confirm(console, &what, "group", &self.group)?;
        }
        let done = deletion.execute(&admin).await?;
        if console.is_json() {
            return console.json(&done);
        }
        Ok(console.heading(&format!("deleted {what}"))?)
    }
}
