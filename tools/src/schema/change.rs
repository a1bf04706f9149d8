//! `thalweg schema set` and `delete`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap_complete::ArgValueCandidates;
use thalweg_command::confirm::{agree, as_previewed};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::{
    self, CompatibilitySetting, JsonPolicy, Mode, SchemaDeletion, SettingChanges, Switch,
};
use thalweg_operations::values::count;
use thalweg_registry_client::{Registry, VersionName};

use crate::complete;

/// Options of `thalweg schema set`.
#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// The subject (default: the whole registry, whose settings apply to subjects without their
    /// own)
    #[arg(value_parser = NonEmptyStringValueParser::new(), add = ArgValueCandidates::new(complete::subjects))]
    subject: Option<String>,
    /// The check of each new version
    #[arg(long, value_enum, value_name = "LEVEL", ignore_case = true)]
    compatibility: Option<CompatibilitySetting>,
    /// The rules of that check for JSON Schema
    #[arg(long, value_enum, value_name = "POLICY", ignore_case = true)]
    json_policy: Option<JsonPolicy>,
    /// Normalize the schemas that are registered or looked up, as normalize.schemas of a serializer
    /// does
    #[arg(long, value_enum, value_name = "SWITCH", ignore_case = true)]
    normalize: Option<Switch>,
    /// Refuse a new Avro schema with a default that does not fit its field
    #[arg(long, value_enum, value_name = "SWITCH", ignore_case = true)]
    check_defaults: Option<Switch>,
    /// The changes that are allowed
    #[arg(long, value_enum, ignore_case = true)]
    mode: Option<Mode>,
    /// Allow the mode import although there are schemas
    #[arg(long, requires = "mode")]
    force: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg schema delete`.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The subject, and the number of a version (default: all versions)
    #[arg(value_name = "SUBJECT[@VERSION]", value_parser = numbered, add = ArgValueCandidates::new(complete::subjects))]
    name: VersionName,
    /// Also remove the schemas, so that their records can no longer be decoded
    #[arg(long)]
    permanent: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Refuses `@latest`, which would otherwise stand for the whole subject.
fn numbered(text: &str) -> Result<VersionName, String> {
    if text.ends_with("@latest") {
        return Err(
            "expected the number of the version; `thalweg schema show` prints it".to_owned()
        );
    }
    text.parse()
}

impl SetArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let registry = Registry::of_cluster(self.connect.client()?.admin());
        let subject = self.subject.as_deref();
        let Self { compatibility: level, json_policy, normalize, check_defaults, mode, .. } = self;
        let changes = SettingChanges { level, json_policy, normalize, check_defaults, mode };
        let changed = schemas::set(&registry, subject, changes, self.force).await?;
        for warning in &changed.warnings {
            console.note(&format!("warning: {warning}"));
        }
        let settings = changed.result;
        if console.is_json() {
            return console.json(&settings);
        }
        let owner = subject.map_or_else(|| "the registry".to_owned(), |it| format!("subject {it}"));
        Ok(console.heading(&format!("{owner}: {settings}"))?)
    }
}

impl DeleteArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let name = &self.name;
        let registry = Registry::of_cluster(self.connect.client()?.admin());
        let real = schemas::real_name(&registry, name).await?;
        if real != *name {
            console.note(&format!("warning: {} is an alias for {}", name.subject, real.subject));
        }
        if !self.yes {
            let preview = || SchemaDeletion::preview(&registry, name, Some(self.permanent));
            let ask = |deletion: &SchemaDeletion| {
                agree(console, &deletion.effect(), "subject", &deletion.name.subject)
            };
            as_previewed(console, preview().await?, preview, ask).await?;
        }
        let deleted = schemas::delete(&registry, name, self.permanent).await?;
        if console.is_json() {
            return console.json(&deleted);
        }
        let versions = count(deleted.versions.len(), "version");
        let how = if self.permanent { "permanently deleted" } else { "soft-deleted" };
        Ok(console.heading(&format!("{how} {versions} of subject {}", deleted.subject))?)
    }
}
