//! `thalweg group prune`: deletes many unused groups at once.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};
use thalweg_command::confirm::ask;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{PruneFilter, Pruning, behind};
use thalweg_operations::trash;
use thalweg_operations::values::{self, count};

/// Options of `thalweg group prune`.
#[derive(Debug, Args)]
#[command(
    after_help = "Groups with members, queues, and the groups that a migration has copied always stay.",
    group = ArgGroup::new("selection").required(true).multiple(true).args(["prefix", "unused_for"])
)]
pub(crate) struct PruneArgs {
    /// Only groups whose names begin with this text
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    prefix: Option<String>,
    /// Only groups that have had neither a member nor a commit for this time (with only a
    /// prefix: 1d)
    #[arg(long, value_name = "TIME", value_parser = values::duration_with_unit)]
    unused_for: Option<Duration>,
    /// Only list the groups
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl PruneArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let filter = PruneFilter {
            prefix: self.prefix.unwrap_or_default(),
            unused_for: self.unused_for.unwrap_or(Duration::from_hours(24)),
        };
        let mut pruning = Pruning::plan(&admin, &filter).await?;
        print_plan(&pruning, console)?;
        if pruning.groups.iter().any(|group| group.offsets == 0)
            && let Some(warning) = trash::hidden_offsets_warning(&admin).await
        {
            console.note(&format!("warning: {warning}"));
        }
        let groups = count(pruning.groups.len(), "group");
        if pruning.groups.is_empty() {
            console.note("there is no group to delete");
        } else if self.dry_run {
            console.note(&format!("nothing was changed: leave out --dry-run to delete {groups}"));
        } else {
            if !self.yes {
                ask(console, &format!("This deletes {groups} with all offsets, for good. Go on?"))?;
            }
            let executed = pruning.execute(&admin, &filter).await;
            return executed.and(report(&pruning, console));
        }
        if console.is_json() { console.json(&pruning) } else { Ok(()) }
    }
}

fn print_plan(pruning: &Pruning, console: &mut Console) -> Result<(), Failure> {
    if !console.is_json() && !pruning.groups.is_empty() {
        let mut table = Table::new(&["group", "#unused for", "#offsets", "topics"]);
        for group in &pruning.groups {
            table.row([
                group.group.clone(),
                behind(group.unused_ms.unwrap_or(-1)),
                group.offsets.to_string(),
                values::names(group.topics.iter().cloned()),
            ]);
        }
        console.table(&table)?;
        console.flush()?;
    }
    if pruning.recently_used > 0 {
        let groups = count(pruning.recently_used, "recently used group");
        console.note(&format!("note: this keeps {groups}; a shorter --unused-for selects more"));
    }
    if pruning.unknown > 0 {
        console.note(&format!(
            "note: this keeps {} that you may not describe in full, or whose coordinator does not trust \
             its clock or needs an upgrade",
            count(pruning.unknown, "group")
        ));
    }
    Ok(())
}

/// Prints the result. Fails unless all groups were deleted.
fn report(pruning: &Pruning, console: &mut Console) -> Result<(), Failure> {
    for group in &pruning.groups {
        if let Some(error) = &group.error {
            console.note(&values::printable(&format!("group {}: {error}", group.group)));
        }
    }
    let deleted = pruning.groups.iter().filter(|group| group.deleted).count();
    if console.is_json() {
        console.json(pruning)?;
    } else {
        console.heading(&format!("deleted {}", count(deleted, "group")))?;
    }
    match pruning.groups.len() - deleted {
        0 => Ok(()),
        left => Err(Failure::failed(format!("could not delete {}", count(left, "group")))),
    }
}
