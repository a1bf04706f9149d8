//! Parses a schema together with the versions to which it refers. Nothing is ever fetched from elsewhere.

use std::collections::BTreeSet;

use thalweg_schema_formats::{Definition, IMPORTS_MAX, Identity, Import, SOURCE_BYTES_MAX, Source};

use crate::identities::Family;
use crate::response::{Code, Error, quoted};
use crate::schema::{Content, Reference, Version};
use crate::state::Registry;

/// Parses a schema of this context. Its references may be soft-deleted.
pub(crate) fn parse(
    registry: &Registry,
    context: &str,
    content: &Content,
) -> Result<Definition, Error> {
    parse_source(&source(registry, context, content)?)
}

/// `None` if the schema does not parse.
pub(crate) fn identity(registry: &Registry, version: &Version) -> Option<Identity> {
    let schema = &version.schema;
    if let Some(known) = schema.identity.get() {
        return *known;
    }
    // A missing reference may still be imported, so that failure is not kept.
    let source = source(registry, version.context(), &schema.content).ok()?;
    *schema.identity.get_or_init(|| parse_source(&source).ok().map(|it| it.identity()))
}

/// The versions of a context that may have the same schema as `content`, whose identity is `wanted`. Parses the versions of
/// its family that no earlier search has met.
pub(crate) fn with_identity<'a>(
    registry: &'a Registry,
    context: &str,
    content: &Content,
    wanted: Identity,
) -> Vec<&'a Version> {
    let (index, family) = (registry.identities(), Family::of(context, content));
    let versions = |identity: Option<Identity>| {
        index.find(family, identity).into_iter().filter_map(|key| registry.version(&key))
    };
    for version in versions(None).filter(|it| identity(registry, it).is_some()) {
        index.update(version);
    }
    versions(Some(wanted)).filter(|it| it.context() == context).collect()
}

/// The size of the texts that are parsed for a version. Without its references, it counts as the largest source.
pub(crate) fn bytes(registry: &Registry, version: &Version) -> usize {
    let source = source(registry, version.context(), &version.schema.content);
    source.map_or(SOURCE_BYTES_MAX, |it| it.bytes())
}

fn parse_source(source: &Source) -> Result<Definition, Error> {
    source.check_size().map_err(|problem| Code::TooLarge.because(problem))?;
    Definition::parse(source).map_err(|problem| {
        Code::InvalidSchema.because(format!("Invalid {} schema: {problem}", source.format))
    })
}

fn source(registry: &Registry, context: &str, content: &Content) -> Result<Source, Error> {
    let mut imports = Imports { registry, names: BTreeSet::new(), found: Vec::new(), bytes: 0 };
    imports.add(context, &content.references)?;
    Ok(Source { format: content.format, text: content.text.clone(), imports: imports.found })
}

struct Imports<'a> {
    registry: &'a Registry,
    /// Also those that are still being visited, which ends the cycles that another registry may have stored.
    names: BTreeSet<&'a str>,
    /// Each comes after those to which it refers.
    found: Vec<Import>,
    bytes: usize,
}

impl<'a> Imports<'a> {
    fn add(&mut self, context: &str, references: &'a [Reference]) -> Result<(), Error> {
        for reference in references {
            if !self.names.insert(&reference.name) {
                continue;
            }
            let (name, target) = (quoted(&reference.name), reference.target(context));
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
            self.found.push(Import { name: reference.name.clone(), text: content.text.clone() });
        }
        Ok(())
    }
}
