//! Parses a schema together with the versions to which it refers. Nothing is ever fetched from
//! elsewhere.
//!
//! A *schema source* is a schema's text with the texts of all these versions. A *family* is the
//! versions with the same context, format and references.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use thalweg_schema_formats::{
    Definition, IMPORTS_MAX, Import, SOURCE_BYTES_MAX, SchemaIdentity, SchemaWithReferences,
};

use crate::identities::Family;
use crate::response::{Code, Error, quoted};
use crate::schema::{Reference, SchemaContent, Version};
use crate::state::Registry;
use crate::subject::Subject;

/// The most text that a transitive check, or a lookup across contexts, parses. All registrations
/// wait for it.
pub(crate) const PARSED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Parses a schema of this context. Its references may be soft-deleted.
pub(crate) fn parse(
    registry: &Registry,
    context: &str,
    content: &SchemaContent,
) -> Result<Definition, Error> {
    parse_source(&source(registry, context, content)?)
}

/// The same for a stored version, which later calls probably need again.
pub(crate) fn parse_version(
    registry: &Registry,
    version: &Version,
) -> Result<Arc<Definition>, Error> {
    let source = source(registry, version.context(), &version.schema.content)?;
    registry.definitions().get_or_parse(source, parse_source)
}

/// Completes a replay: parses the different texts that share an id, because some registries store
/// each spelling of a schema. Until then, such an id counts as ambiguous. Needs the stack of a
/// [parsing](crate::Cost::Parsing) call.
pub fn compare_schemas(registry: &mut Registry) {
    registry.compare_ids(|registry, version| {
        identity(registry, version);
    });
}

/// `None` if the schema does not parse.
pub(crate) fn identity(registry: &Registry, version: &Version) -> Option<SchemaIdentity> {
    cached(&version.schema.identity, registry, version, Definition::identity)
}

/// The identity of the same schema in a request without references.
pub(crate) fn resolved_identity(registry: &Registry, version: &Version) -> Option<SchemaIdentity> {
    cached(&version.schema.resolved_identity, registry, version, Definition::resolved_identity)
}

fn cached(
    cache: &OnceLock<Option<SchemaIdentity>>,
    registry: &Registry,
    version: &Version,
    compute: fn(&Definition) -> SchemaIdentity,
) -> Option<SchemaIdentity> {
    if let Some(known) = cache.get() {
        return *known;
    }
    // A missing reference may still be imported, so that failure is not kept.
    let source = source(registry, version.context(), &version.schema.content).ok()?;
    *cache.get_or_init(|| parse_source(&source).ok().as_ref().map(compute))
}

/// The subjects to which a version refers, directly or not.
pub(crate) fn referenced_subjects<'a>(
    registry: &'a Registry,
    version: &'a Version,
) -> Result<Vec<&'a Subject>, Error> {
    let imports = Imports::of(registry, version.context(), &version.schema.content)?;
    Ok(imports.found.into_iter().map(|(_, target)| &target.key.subject).collect())
}

/// The versions of a context that may have the same schema as `content`, whose identity is
/// `wanted`. Parses the versions of its family that no earlier search has met.
pub(crate) fn with_identity<'a>(
    registry: &'a Registry,
    context: &str,
    content: &SchemaContent,
    wanted: SchemaIdentity,
) -> Vec<&'a Version> {
    let index = registry.identities();
    let family = Family::of(context, content);
    let versions = |identity: Option<SchemaIdentity>| {
        index.find(family, identity).into_iter().filter_map(|key| registry.version(&key))
    };
    for version in versions(None).filter(|version| identity(registry, version).is_some()) {
        index.update(version);
    }
    versions(Some(wanted)).filter(|it| it.context() == context).collect()
}

/// The size of the texts that are parsed for a version. If its references cannot be resolved, the
/// size is the limit for a source.
pub(crate) fn bytes(registry: &Registry, version: &Version) -> usize {
    let source = source(registry, version.context(), &version.schema.content);
    source.map_or(SOURCE_BYTES_MAX, |it| it.bytes())
}

fn parse_source(source: &SchemaWithReferences) -> Result<Definition, Error> {
    source.check_size().map_err(|problem| Code::TooLarge.because(problem))?;
    Definition::parse(source).map_err(|problem| {
        Code::InvalidSchema.because(format!("Invalid {} schema: {problem}", source.format))
    })
}

fn source(
    registry: &Registry,
    context: &str,
    content: &SchemaContent,
) -> Result<SchemaWithReferences, Error> {
    let import = |(name, version): (&str, &Version)| Import {
        name: name.to_owned(),
        text: version.schema.content.text.clone(),
    };
    let imports = Imports::of(registry, context, content)?.found.into_iter().map(import).collect();
    Ok(SchemaWithReferences { format: content.format, text: content.text.clone(), imports })
}

struct Imports<'a> {
    registry: &'a Registry,
    /// Also those that are still being visited, which ends the cycles that another registry may
    /// have stored.
    names: BTreeSet<&'a str>,
    /// Each comes after those to which it refers.
    found: Vec<(&'a str, &'a Version)>,
    bytes: usize,
}

impl<'a> Imports<'a> {
    fn of(
        registry: &'a Registry,
        context: &str,
        content: &'a SchemaContent,
    ) -> Result<Self, Error> {
        let mut imports = Self { registry, names: BTreeSet::new(), found: Vec::new(), bytes: 0 };
        imports.add(context, &content.references)?;
        Ok(imports)
    }

    fn add(&mut self, context: &str, references: &'a [Reference]) -> Result<(), Error> {
        for reference in references {
            if !self.names.insert(&reference.name) {
                continue;
            }
            let name = quoted(&reference.name);
            let target = reference.target(context);
            let version = self.registry.version(&target).ok_or_else(|| {
                Code::InvalidSchema.because(format!(
                    "the reference {name} names {target}, which does not exist; register that schema first"
                ))
            })?;
            let content = &version.schema.content;
            self.bytes += content.text.len();
            if self.names.len() > IMPORTS_MAX || self.bytes > SOURCE_BYTES_MAX {
                return Err(Code::TooLarge.because(format!(
                    "at the reference {name}: a schema may refer to at most {IMPORTS_MAX} others with {SOURCE_BYTES_MAX} \
                     bytes, directly or not"
                )));
            }
            self.add(version.context(), &content.references)?;
            self.found.push((&reference.name, version));
        }
        Ok(())
    }
}
