//! `thalweg schema list` and `show`.

use std::io;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::escape;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::{self, ShownVersion, SubjectSummary};
use thalweg_operations::values::printable;
use thalweg_registry_client::{Registry, SchemaKey, VersionName};

use crate::complete;

/// Options of `thalweg schema list`.
#[derive(Debug, Args)]
pub(crate) struct SchemaListArgs {
    /// Only the subjects that begin with this text
    prefix: Option<String>,
    /// Also list the subjects that are soft-deleted
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg schema show`.
#[derive(Debug, Args)]
pub(crate) struct ShowArgs {
    /// The subject, and its version (default: the latest)
    #[arg(value_name = "SUBJECT[@VERSION]", required_unless_present = "id", add = ArgValueCandidates::new(complete::subjects))]
    name: Option<VersionName>,
    /// Show the schema with this id or guid, as records name it
    #[arg(long, value_name = "ID", conflicts_with = "name", value_parser = schemas::schema_key)]
    id: Option<SchemaKey>,
    /// Print only the schema's text, as it is stored
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    connect: Connect,
}

impl SchemaListArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let registry = Registry::of_cluster(admin.clone());
        let prefix = self.prefix.as_deref().unwrap_or_default();
        let subjects = schemas::subjects(&registry, prefix, self.deleted).await?;
        let summaries = schemas::summaries(&registry, &subjects).await?;
        for warning in schemas::fault_warnings(&admin).await {
            console.note(&format!("warning: {}", printable(&warning)));
        }
        if console.is_json() {
            return console.json(&summaries);
        }
        if summaries.is_empty() {
            console.note(if prefix.is_empty() {
                "there are no subjects yet, or none that you may see; `thalweg schema add SUBJECT FILE` registers a schema"
            } else {
                "no subject begins with this text"
            });
            return Ok(());
        }
        let mut table = Table::new(&["subject", "format", "#version", "#id"]);
        for SubjectSummary { subject, format, version, id, deleted } in summaries {
            let subject = if deleted { format!("{subject} (deleted)") } else { subject };
            table.row([subject, format.to_string(), version.to_string(), id.to_string()]);
        }
        Ok(console.table(&table)?)
    }
}

impl ShowArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let registry = Registry::of_cluster(self.connect.client()?.admin());
        let name = match (self.name, self.id) {
            (_, Some(id)) => schemas::version_of(&registry, id, None).await?,
            (name, None) => name.ok_or_else(|| Failure::usage("name a subject, or --id"))?,
        };
        let shown = schemas::show(&registry, &name).await?;
        if self.raw {
            return Ok(console.bytes(format!("{}\n", shown.schema.trim_end()).as_bytes())?);
        }
        if console.is_json() { console.json(&shown) } else { Ok(print(&shown, console)?) }
    }
}

fn print(shown: &ShownVersion, console: &mut Console) -> io::Result<()> {
    let ShownVersion { subject, version, id, format, settings, .. } = shown;
    let state = if shown.deleted_versions.contains(version) { ", deleted" } else { "" };
    console.heading(&format!("subject {subject}, version {version}{state}: {format}, id {id}"))?;
    console.heading(&settings.to_string())?;
    for (label, versions) in
        [("versions", &shown.versions), ("deleted versions", &shown.deleted_versions)]
    {
        if !versions.is_empty() {
            let numbers: Vec<_> = versions.iter().map(i32::to_string).collect();
            console.line(&format!("{label}: {}", numbers.join(", ")))?;
        }
    }
    for reference in &shown.references {
        console.heading(&format!("reference {}: {}", reference.name, reference.target()))?;
    }
    // The lines of a schema must not be wrapped as prose is.
    writeln!(console.out(), "\n{}", escape::lines(&schemas::readable(*format, &shown.schema)))
}
