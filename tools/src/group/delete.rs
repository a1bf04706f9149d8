//! `thalweg group delete` and `delete-offsets`. They ask for confirmation; scripts pass `--yes`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::confirm::{as_previewed, confirm};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{GroupDeletion, OffsetDeletion, QueueSettings, TopicScope};
use thalweg_operations::trash;
use thalweg_operations::values::{count, printable};

use super::kinds::Kinds;
use crate::complete;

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
        let plan = || GroupDeletion::plan(&admin, &self.group);
        let mut deletion = plan().await?;
        if !self.yes {
            if deletion.offsets == 0
                && let Some(warning) = trash::hidden_offsets_warning(&admin).await
            {
                console.note(&format!("warning: {warning}"));
            }
            let ask = |deletion: &GroupDeletion| {
                deletion.check_idle()?;
                confirm(console, &deletion.subject(), kinds.noun(), &self.group)
            };
            deletion = as_previewed(console, deletion, plan, ask).await?;
        }
        let is_queue = deletion.unfinished_jobs.is_some();
        let done = deletion.execute(&admin).await?;
        if let Some(topics) = done.hidden_topics {
            console.note(&format!(
                "note: this has also deleted its progress in {} that this user may not describe",
                count(topics, "topic")
            ));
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

impl DeleteOffsetsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let plan = || OffsetDeletion::plan(&admin, &self.group, &self.topics);
        let subject = |deletion: &OffsetDeletion| {
            format!("{} of group {}", count(deletion.offsets, "offset"), printable(&self.group))
        };
        let mut deletion = plan().await?;
        if !self.yes {
            let ask = |it: &OffsetDeletion| confirm(console, &subject(it), "group", &self.group);
            deletion = as_previewed(console, deletion, plan, ask).await?;
        }
        let what = subject(&deletion);
        let done = deletion.execute(&admin).await?;
        if console.is_json() {
            return console.json(&done);
        }
        Ok(console.heading(&format!("deleted {what}"))?)
    }
}
