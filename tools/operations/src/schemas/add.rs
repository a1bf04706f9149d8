//! Registers a schema together with its imports, or only checks them.
//!
//! An import is registered first, under its path as its subject and in the same context, as
//! Confluent's serializers do. An import without a file refers to the latest version of its
//! subject.
//!
//! `check` registers nothing. So it checks a changed import against that import's own subject, and
//! the file with the import's registered version. A file with a new import passes only if its
//! subject is new.

use std::collections::HashMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_registry_client::{
    Document, Reference, Registry, RegistryError, SchemaFormat, Version, VersionName, escaped,
};

use super::topic::ambiguous_id;
use crate::values::mentions;
use crate::{Failure, FailureKind};

/// A format as the value of an option or of a form's field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum FormatName {
    #[default]
    Avro,
    Protobuf,
    /// JSON Schema
    Json,
}

impl From<FormatName> for SchemaFormat {
    fn from(name: FormatName) -> Self {
        match name {
            FormatName::Avro => Self::Avro,
            FormatName::Protobuf => Self::Protobuf,
            FormatName::Json => Self::Json,
        }
    }
}

#[derive(Clone, Debug)]
pub struct NewSchema {
    pub subject: String,
    pub format: SchemaFormat,
    pub text: String,
    /// By their names in the text. Without a number, the version is that of an earlier schema of
    /// the list, or else the latest.
    pub references: Vec<(String, VersionName)>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Added {
    pub subject: String,
    pub version: i32,
    pub id: u32,
    /// False if the subject had the schema already.
    pub created: bool,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CompatibilityReport {
    pub subject: String,
    pub compatible: bool,
    /// The reasons against it, or the limits of the check.
    pub messages: Vec<String>,
    #[serde(skip)]
    pub basis: CheckBasis,
}

/// The facts on which a [`CompatibilityReport`] rests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckBasis {
    /// The registry has applied the subject's level.
    Versions,
    /// The subject has no version to compare with.
    NewSubject,
    /// The version with this number has the schema already.
    Registered(i32),
}

/// Parses `NAME=SUBJECT[@VERSION]`. A name, such as a URL, may contain `=`.
pub fn reference(text: &str) -> Result<(String, VersionName), String> {
    let expected =
        "expected NAME=SUBJECT or NAME=SUBJECT@VERSION, such as shop.Customer=customer@2";
    let (name, target) = text.rsplit_once('=').filter(|it| !it.0.is_empty()).ok_or(expected)?;
    Ok((name.trim().to_owned(), target.trim().parse()?))
}

/// The versions of the earlier schemas of a list, by their subjects.
type Earlier<'a> = HashMap<&'a str, i32>;

/// Registers the schemas in their order, and tells `on_added` of each. Only a new version needs the
/// right to register.
pub async fn add(
    registry: &Registry,
    schemas: &[NewSchema],
    mut on_added: impl FnMut(Added),
) -> Result<(), Failure> {
    let mut earlier = Earlier::new();
    for schema in schemas {
        let document =
            resolve(registry, schema, &earlier).await?.map_err(|it| missing_reference(&it))?;
        let known = look_up(registry, &schema.subject, &document).await?;
        let created = known.is_none();
        let Version { subject, version, id, .. } = if let Some(known) = known {
            known
        } else {
            let path = format!("/subjects/{}/versions", escaped(&schema.subject));
            registry.send("POST", &path, &document).await.map_err(|it| about(schema, it))?
        };
        earlier.insert(&schema.subject, version);
        on_added(Added { subject, version, id, created });
    }
    Ok(())
}

/// Says for each schema whether its subject would take it, and registers nothing.
///
/// A reference needs a registered version. So where an import has changed, the schemas that use it
/// are checked with its latest version, and the verdict says so.
pub fn check<'a>(
    registry: &'a Registry,
    schemas: &'a [NewSchema],
) -> BoxFuture<'a, Result<Vec<CompatibilityReport>, Failure>> {
    Box::pin(async move {
        let mut earlier = Earlier::new();
        let mut verdicts = Vec::<CompatibilityReport>::new();
        for schema in schemas {
            let is_listed = |subject: &str| verdicts.iter().any(|it| it.subject == subject);
            let mut verdict = CompatibilityReport {
                subject: schema.subject.clone(),
                compatible: true,
                messages: Vec::new(),
                basis: CheckBasis::Versions,
            };
            match resolve(registry, schema, &earlier).await? {
                Ok(document) => {
                    if let Some(known) = look_up(registry, &schema.subject, &document).await? {
                        earlier.insert(&schema.subject, known.version);
                        verdict.basis = CheckBasis::Registered(known.version);
                    } else {
                        verdict = ask(registry, schema, &document).await?;
                    }
                    let changed = document
                        .references()
                        .iter()
                        .map(|reference| reference.target().seen_from(&schema.subject).subject);
                    let changed = changed.filter(|subject| {
                        is_listed(subject) && !earlier.contains_key(subject.as_str())
                    });
                    verdict.messages.extend(changed.map(|subject| {
                        format!(
                            "checked with the registered version of {subject}, not with its file"
                        )
                    }));
                }
                Err(target) if is_listed(&target.subject) => {
                    let latest = VersionName::new(&schema.subject, None);
                    verdict.compatible = registry.version(&latest, false).await?.is_none();
                    verdict
                        .messages
                        .push(format!("cannot be checked until {target} is registered"));
                }
                Err(target) => return Err(missing_reference(&target)),
            }
            verdicts.push(verdict);
        }
        Ok(verdicts)
    })
}

async fn ask(
    registry: &Registry,
    schema: &NewSchema,
    document: &Document,
) -> Result<CompatibilityReport, Failure> {
    #[derive(Deserialize)]
    struct Compatibility {
        is_compatible: bool,
        #[serde(default)]
        messages: Vec<String>,
        #[serde(default)]
        warnings: Vec<String>,
    }
    let path = format!(
        "/compatibility/subjects/{}/versions?verbose=true&warnings=true",
        escaped(&schema.subject)
    );
    let mut response: Compatibility =
        registry.send("POST", &path, document).await.map_err(|error| about(schema, error))?;
    let latest = VersionName::new(&schema.subject, None);
    let mut basis = CheckBasis::Versions;
    if response.is_compatible && matches!(registry.version(&latest, false).await, Ok(None)) {
        response.messages.push("the subject is new, so nothing was compared".to_owned());
        basis = CheckBasis::NewSubject;
    }
    response.messages.append(&mut response.warnings);
    let Compatibility { is_compatible: compatible, messages, .. } = response;
    Ok(CompatibilityReport { subject: schema.subject.clone(), compatible, messages, basis })
}

/// The schema with a number for each reference, or else the first reference whose subject does not
/// exist.
async fn resolve(
    registry: &Registry,
    schema: &NewSchema,
    earlier: &Earlier<'_>,
) -> Result<Result<Document, VersionName>, Failure> {
    let mut references = Vec::new();
    for (name, target) in &schema.references {
        let meant = target.seen_from(&schema.subject);
        let version = match target.version.or(earlier.get(meant.subject.as_str()).copied()) {
            Some(version) => version,
            None => match registry.version(&meant, false).await? {
                Some(latest) => latest.version,
                None => return Ok(Err(meant)),
            },
        };
        references.push(Reference { name: name.clone(), subject: target.subject.clone(), version });
    }
    Ok(Ok(Document {
        schema: schema.text.clone(),
        schema_type: Some(schema.format),
        references: Some(references),
        ..Document::default()
    }))
}

/// Ignores a version whose id has two schemas, because a registration gives it a new id.
async fn look_up(
    registry: &Registry,
    subject: &str,
    document: &Document,
) -> Result<Option<Version>, Failure> {
    let path = format!("/subjects/{}", escaped(subject));
    let found = RegistryError::optional(registry.send::<Version>("POST", &path, document).await)?;
    let Some(version) = found.filter(|it| !it.is_substitute_for(subject)) else { return Ok(None) };
    Ok(ambiguous_id(registry, &version).await?.is_none().then_some(version))
}

fn missing_reference(target: &VersionName) -> Failure {
    let text =
        format!("the schema refers to subject {target}, which has no version: register it first");
    Failure::new(FailureKind::Invalid, text)
}

/// Names the subject, because a list has several.
fn about(schema: &NewSchema, error: RegistryError) -> Failure {
    let is_incompatible_json = error.status() == Some(409) && schema.format == SchemaFormat::Json;
    let hint = is_incompatible_json.then_some(
        "if the schema only adds or removes optional properties, \
         `thalweg schema set SUBJECT --json-policy lenient` allows it",
    );
    Failure::from(error).with_hints(hint).map_text(|text| {
        if mentions(&text, &schema.subject) { text } else { format!("{}: {text}", schema.subject) }
    })
}
