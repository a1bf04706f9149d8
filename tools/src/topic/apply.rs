//! `thalweg topic apply`: creates and changes topics to match a file. Shows the differences first,
//! and asks for confirmation.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::{self, moved_keys_note, seconds_warnings};
use thalweg_operations::values;

use super::difference::{Change, Difference};
use super::wanted::{self, WantedTopic};
use crate::confirm::{ask, note_losses};
use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

/// Options of `thalweg topic apply`.
#[derive(Debug, Args)]
#[command(
    after_help = "What the file does not name stays as it is: topics, and settings of its topics. \
    No topic is deleted, and no partition removed.\n\n\
    Such a file:\n  \
    [[topic]]\n  \
    name = \"orders\"\n  \
    partitions = 12\n  \
    replication_factor = 3\n  \
    config.retention.ms = \"7d\"\n  \
    config.cleanup.policy = \"compact\""
)]
pub(crate) struct ApplyArgs {
    /// A TOML file that describes the topics; - is standard input
    #[arg(value_hint = ValueHint::FilePath)]
    file: PathBuf,
    /// Only show what would change
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Shown<'a> {
    applied: bool,
    topics: &'a [Difference],
}

impl ApplyArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let wanted = wanted::read(&self.file)?;
        for topic in &wanted {
            for warning in seconds_warnings(&topic.configs) {
                console.note(&warning);
            }
        }
        let admin = self.connect.client()?.admin();
        let differences = compare(&admin, &wanted).await?;
        let changed: Vec<&Difference> = differences.iter().filter(|it| it.is_change()).collect();
        // Check all changes first: if one is impossible, none is made.
        for difference in &changed {
            match difference.change() {
                Change::Create(topic) => drop(admin.validate_topic(topic).await?),
                Change::Alter(topic) => admin.validate_alter(topic).await?,
            }
        }
        if !console.is_json() {
            show(&differences, console)?;
        }
        note_moved_keys(&admin, &changed, console).await;
        console.flush()?;
        for difference in changed.iter().filter(|it| !it.is_new) {
            let names = std::slice::from_ref(&difference.topic);
            note_losses(console, &topics::losses(&admin, names, &difference.new_settings()).await?);
        }
        let is_applied = !self.dry_run && !changed.is_empty();
        if is_applied {
            if !self.yes {
                ask(console, "Make these changes?")?;
            }
            for difference in &changed {
                let done = match difference.change() {
                    Change::Create(topic) => admin.create_topic(topic).await.map(|_| "created"),
                    Change::Alter(topic) => admin.alter_topic(topic).await.map(|()| "altered"),
                }?;
                if !console.is_json() {
                    console.line(&format!("{done} topic {}", difference.topic))?;
                }
            }
        } else if !changed.is_empty() {
            console.note("nothing was changed: leave out --dry-run to make these changes");
        }
        if console.is_json() {
            console.json(&Shown { applied: is_applied, topics: &differences })?;
        }
        Ok(())
    }
}

async fn note_moved_keys(admin: &Admin, changed: &[&Difference], console: &Console) {
    let growing = changed.iter().filter(|difference| difference.adds_partitions());
    let names: Vec<_> = growing.map(|difference| difference.topic.clone()).collect();
    if names.is_empty() {
        return;
    }
    let notes = names.iter().map(|name| moved_keys_note(name));
    for text in notes.chain(topics::overtaking_warnings(admin, &names).await) {
        console.note(&text);
    }
}

/// Compares the cluster's topics with those in the file. The error lists every impossible change.
async fn compare(admin: &Admin, wanted: &[WantedTopic]) -> Result<Vec<Difference>, Failure> {
    let known = admin.list_topics().await?;
    let mut differences = Vec::new();
    let mut refusals = Vec::new();
    for topic in wanted {
        let found = if known.iter().any(|it| it.name == topic.name) {
            Some(admin.describe_topic(&topic.name).await?)
        } else {
            None
        };
        match Difference::of(topic, found.as_ref()) {
            Ok(difference) => differences.push(difference),
            Err(refusal) => refusals.push(refusal),
        }
    }
    if refusals.is_empty() {
        return Ok(differences);
    }
    refusals.push("nothing was changed".to_owned());
    Err(Failure::failed(refusals.join("\n")))
}

fn show(differences: &[Difference], console: &mut Console) -> Result<(), Failure> {
    let mut table = Table::new(&["topic", "setting", "before", "after"]);
    for difference in differences {
        for one in &difference.settings {
            let before = one.before.clone().unwrap_or_else(|| "-".to_owned());
            table.row([difference.topic.clone(), one.key.clone(), before, one.after.clone()]);
        }
    }
    let count = |is_counted: fn(&Difference) -> bool| {
        differences.iter().filter(|it| is_counted(it)).count()
    };
    let new = count(|it| it.is_new);
    let same = count(|it| !it.is_change());
    if same == differences.len() {
        let topics = values::count(same, "topic");
        return Ok(console.line(&format!("{topics} as the file says: nothing to change"))?);
    }
    console.table(&table)?;
    let changed = differences.len() - new - same;
    let summary = format!("\n{new} to create, {changed} to change, {same} as the file says");
    Ok(console.line(&summary)?)
}
