//! `thalweg topic delete` and `delete-records`. They ask for confirmation; scripts pass `--yes`.

use std::cell::Cell;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::{Admin, Offset, StartAt};
use thalweg_command::confirm::{agree, as_previewed, ask, ask_about, can_ask, confirm};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::FullDisks;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::letter_topic_warnings;
use thalweg_operations::read::KeepFrom;
use thalweg_operations::topics::{
    self, DeletionOptions, DeletionPreview, TopicDeletion, TopicDeletionPreview,
};
use thalweg_operations::{trash, values};

use crate::complete;

/// Options of `thalweg topic delete`.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The topic's name; 'payments.*' stands for all topics with this prefix
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// Bypass the trash: the records go at once, and the deletion is final
    #[arg(long)]
    purge: bool,
    /// Only check whether the topic can be deleted, and until when that could be undone
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg topic delete-records`.
#[derive(Debug, Args)]
pub(crate) struct DeleteRecordsArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// The first record to keep: an offset, a time (2018-02-01T12:30:00Z, @milliseconds), how long
    /// ago (30d), or end to delete all records
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    before: KeepFrom,
    /// The partition (default: all of them)
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,
    /// Do not ask for confirmation; needed in scripts, except with an offset in one partition
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl DeleteArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let names = topics::select(&admin, &self.name).await?;
        topics::refuse_protected(&admin, &names).await?;
        for warning in letter_topic_warnings(&admin, &names).await {
            console.note(&warning);
        }
        if !self.yes && !self.dry_run {
            let preview = || self.preview(&admin, &names);
            let ask = |shown: &Vec<TopicDeletionPreview>| self.confirm(shown, console);
            as_previewed(console, preview().await?, preview, ask).await?;
        }
        let options = DeletionOptions { purge: self.purge, validate: self.dry_run };
        for name in &names {
            self.report(&topics::delete(&admin, name, options).await?, console)?;
        }
        Ok(())
    }

    /// Reports a misspelt name before it asks.
    async fn preview(
        &self,
        admin: &Admin,
        names: &[String],
    ) -> Result<Vec<TopicDeletionPreview>, Failure> {
        let mut previews = Vec::new();
        for name in names {
            previews.push(TopicDeletionPreview::tried(admin, name, self.purge).await?);
        }
        Ok(previews)
    }

    fn confirm(&self, previews: &[TopicDeletionPreview], console: &Console) -> Result<(), Failure> {
        let mut described = Vec::new();
        for TopicDeletionPreview { topic, records, outlook, .. } in previews {
            described.push(format!("This deletes topic {topic} with {records}. {outlook}"));
        }
        if !topics::is_pattern(&self.name) {
            return agree(console, &described.concat(), "topic", &self.name);
        }
        console.note(&described.join("\n"));
        let all =
            format!("The pattern selects the {} above.", values::count(previews.len(), "topic"));
        agree(console, &all, "pattern", &self.name)
    }

    /// The outlook goes to standard error, because scripts may compare the result.
    fn report(&self, deletion: &TopicDeletion, console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            return console.json(deletion);
        }
        let TopicDeletion { topic, done, .. } = deletion;
        console.line(&format!("{done} topic {topic}"))?;
        console.flush()?;
        console.note(&deletion.outlook());
        if deletion.expires_at.is_some() && !self.dry_run {
            console
                .note(&format!("  hint: {}", trash::way_back(topic, deletion.is_restore_denied)));
        }
        Ok(())
    }
}

impl DeleteRecordsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        topics::refuse_protected(&admin, std::slice::from_ref(&self.name)).await?;
        let mut plan = self.plan(&admin).await?;
        if !self.yes && (!self.is_exact(plan.len()) || can_ask(console)) {
            let first = DeletionPreview::of(&admin, &self.name, &plan).await?;
            // Records that arrive during the question stay.
            let shown_plan = Cell::new(Vec::new());
            let ask = |shown: &DeletionPreview| {
                shown_plan.set(shown.plan());
                self.confirm(shown, console)
            };
            as_previewed(console, first, || self.preview(&admin), ask).await?;
            plan = shown_plan.into_inner();
        }
        let full_disks = FullDisks::of_topic(&admin, &self.name).await;
        let starts = topics::delete_records(&admin, &self.name, plan).await?;
        for warning in topics::space_warnings(&admin, full_disks, &starts).await {
            console.note(&warning);
        }
        if console.is_json() {
            return console.json(&starts);
        }
        let mut table = Table::new(&["#partition", "#log start"]);
        for start in starts {
            table.row([start.partition.to_string(), start.log_start.to_string()]);
        }
        Ok(console.table(&table)?)
    }

    async fn plan(&self, admin: &Admin) -> Result<Vec<(i32, Offset)>, Failure> {
        topics::plan_deletion(admin, &self.name, self.partition, self.before.0).await
    }

    async fn preview(&self, admin: &Admin) -> Result<DeletionPreview, Failure> {
        DeletionPreview::of(admin, &self.name, &self.plan(admin).await?).await
    }

    /// In one partition, an offset names exactly the records that go.
    const fn is_exact(&self, partitions: usize) -> bool {
        matches!(self.before.0, StartAt::Offset(_)) && partitions == 1
    }

    fn confirm(&self, preview: &DeletionPreview, console: &Console) -> Result<(), Failure> {
        if let StartAt::Offset(offset) = self.before.0
            && !self.is_exact(preview.ranges.len())
        {
            return ask_about(console, &topics::losses_by_offset(&self.name, offset, preview));
        }
        let records = preview.records;
        let partition = self.partition.map_or_default(|it| format!("partition {it} of "));
        let place = format!("{partition}topic {}", self.name);
        if self.before.0 == StartAt::Latest {
            confirm(console, &format!("everything in {place}: {records}"), "topic", &self.name)
        } else if records.is_zero() {
            Ok(())
        } else {
            ask(console, &format!("Delete {records} of {place}, for good?"))
        }
    }
}
