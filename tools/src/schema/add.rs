//! `thalweg schema add` and `check`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::{self, Added, CompatibilityReport};
use thalweg_registry_client::Registry;

use super::files::SchemaFiles;
use crate::complete;

/// Options of `thalweg schema add` and `check`.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// The subject; serializers use TOPIC-value and TOPIC-key
    #[arg(value_parser = NonEmptyStringValueParser::new(), add = ArgValueCandidates::new(complete::subjects))]
    subject: String,
    #[command(flatten)]
    files: SchemaFiles,
    #[command(flatten)]
    connect: Connect,
}

impl AddArgs {
    pub(super) async fn add(self, console: &mut Console) -> Result<(), Failure> {
        let files = self.files.read(&self.subject).await?;
        let registry = Registry::of_cluster(self.connect.client()?.admin());
        let mut all = Vec::new();
        let result = schemas::add(&registry, &files, |added| all.push(added)).await;
        // The imports stay registered even if the file itself is refused.
        for added in &all {
            let Added { subject, version, id, created } = added;
            if console.is_json() {
                console.json(added)?;
            } else if *created {
                console.heading(&format!("registered {subject}@{version} with id {id}"))?;
            } else {
                console.heading(&format!(
                    "{subject}@{version} has this schema already, with id {id}"
                ))?;
            }
        }
        console.flush()?;
        result
    }

    pub(super) async fn check(self, console: &mut Console) -> Result<(), Failure> {
        let files = self.files.read(&self.subject).await?;
        let registry = Registry::of_cluster(self.connect.client()?.admin());
        let verdicts = schemas::check(&registry, &files).await?;
        for verdict in &verdicts {
            let CompatibilityReport { subject, compatible, messages, .. } = verdict;
            if console.is_json() {
                console.json(verdict)?;
                continue;
            }
            let word = if *compatible { "compatible" } else { "incompatible" };
            console.heading(&format!("{subject}: {word}"))?;
            messages.iter().try_for_each(|message| console.heading(&format!("  {message}")))?;
        }
        console.flush()?;
        verdicts.iter().find(|it| !it.compatible).map_or(
            Ok(()),
            |CompatibilityReport { subject, .. }| {
                Err(Failure::failed(format!("subject {subject} would refuse its schema")))
            },
        )
    }
}
