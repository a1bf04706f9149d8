//! The options and the output of `thalweg export verify`.

use clap::Args;
use indicatif::ProgressBar;
use thalweg_client::Client;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_operations::Failure;
use thalweg_operations::values::{count, grouped};

use super::comparison::{RowDifference, TableComparison, TableVerifier};
use crate::destination::ChosenTables;
use crate::positions::Positions;
use crate::registry::{OFF, other_registry};
use crate::rows::{RowsError, SchemaSource};

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    tables: ChosenTables,
    /// The JSON Schema of plain JSON (default: the one that the table remembers)
    #[arg(long, value_name = "SUBJECT[@VERSION]")]
    value_schema: Option<String>,
    #[command(flatten)]
    registry: RegistryArgs,
}

impl VerifyArgs {
    pub(crate) async fn run(self, client: &Client, console: &mut Console) -> Result<(), Failure> {
        let decoder = self.registry.decoder(client)?;
        let visited = self.tables.visit(async |table| {
            let positions = Positions::of(&table)?;
            let subject = self.value_schema.as_ref().or(positions.value_schema.as_ref());
            let registry = positions.schema_registry.as_deref().filter(|it| *it != OFF);
            if registry.is_some() && !self.registry.is_given() {
                return Err(other_registry(registry));
            }
            let source = match SchemaSource::new(decoder.clone(), subject.map(String::as_str)).await
            {
                // The subject is gone, but each row names its schema.
                Err(RowsError::Failed(Failure::Usage(_))) if self.value_schema.is_none() => {
                    SchemaSource::new(decoder.clone(), None).await?
                }
                source => source?,
            };
            // Each row counts once in the table, and once in the topic.
            let progress = if console.errors_are_terminal() {
                ProgressBar::new(2 * table.totals().rows)
            } else {
                ProgressBar::hidden()
            };
            let found =
                TableVerifier::compare(client, &table, &positions, &source, &progress).await;
            progress.finish_and_clear();
            let found = found?;
            match print(&found, console) {
                // The exit code must tell the result, even if nobody reads the output.
                Ok(()) | Err(Failure::OutputClosed) => conclude(&found),
                Err(failure) => Err(failure),
            }
        });
        visited.await
    }
}

fn print(found: &TableComparison, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        console.json(found)?;
        return Ok(console.flush()?);
    }
    let topic = &found.topic;
    let verb = if found.matching == 1 { "matches" } else { "match" };
    console.heading(&format!("{topic}: {} {verb} the topic", count(found.matching, "row")))?;
    for (number, what) in [
        (found.removed, "rows whose records the topic no longer has"),
        (found.earlier, "rows of earlier histories"),
        (found.lag.unsigned_abs(), "offsets that are not exported yet"),
    ] {
        if number > 0 {
            console.line(&format!("{what}: {}", grouped(number)))?;
        }
    }
    found.gaps.iter().try_for_each(|gap| console.heading(&gap.describe(topic)))?;
    for RowDifference { partition, offset, kind } in &found.differences {
        console.heading(&format!("{kind}: {topic}:{partition} offset {offset}"))?;
    }
    Ok(console.flush()?)
}

fn conclude(found: &TableComparison) -> Result<(), Failure> {
    if found.difference_count() == 0 {
        return Ok(());
    }
    let [missing, repeated, extra, changed] =
        [found.missing, found.repeated, found.extra, found.changed].map(grouped);
    Err(Failure::failed(format!(
        "the table of {} differs from the topic: {missing} missing, {repeated} repeated, {extra} \
         extra and {changed} changed rows",
        found.topic
    )))
}
