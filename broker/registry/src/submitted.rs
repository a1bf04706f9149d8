//! The schema in the body of a call, and the search for a version that has the same schema.

use std::cell::OnceCell;

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use thalweg_protocol::access::Operation;
use thalweg_schema_formats::{Definition, IMPORTS_MAX};
use uuid::Uuid;

use crate::request::Request;
use crate::response::{Code, Error, quoted};
use crate::rights::Need;
use crate::schema::{Content, Fields, Object, Reference, Version};
use crate::sources;

/// The version of a reference that stands for the newest.
const LATEST: i32 = -1;

/// Enough for the largest schema with each byte escaped.
const BODY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The limit for the metadata, and for the rules. Parsed JSON can take a hundred times the memory of its text.
const CONTRACT_BYTES_MAX: usize = 256 * 1024;

/// The texts of a data contract, which are measured before they are parsed.
#[derive(Deserialize)]
struct Contract<'a> {
    #[serde(borrow)]
    metadata: Option<&'a RawValue>,
    #[serde(borrow, rename = "ruleSet")]
    rules: Option<&'a RawValue>,
}

pub(crate) struct Submitted<'a> {
    request: &'a Request<'a>,
    /// Missing metadata or rules match any.
    pub(crate) content: Content,
    pub(crate) id: Option<i32>,
    pub(crate) number: Option<i32>,
    pub(crate) guid: Option<Uuid>,
    definition: OnceCell<Result<Definition, Error>>,
}

impl<'a> Submitted<'a> {
    pub(crate) fn read(request: &'a Request<'a>) -> Result<Self, Error> {
        let invalid = |problem: String| Code::InvalidSchema.because(problem);
        check_contract(request)?;
        let mut fields: Fields = request.parse_body(Code::InvalidSchema, BODY_BYTES_MAX)?;
        let mut content = fields.take_content().map_err(invalid)?;
        let count = content.references.len();
        if count > IMPORTS_MAX {
            let message = format!("the schema has {count} references; the limit is {IMPORTS_MAX}");
            return Err(Code::TooLarge.because(message));
        }
        for reference in &mut content.references {
            resolve(request, reference)?;
        }
        let guid = fields.guid.filter(|text| !text.is_empty()).map(|text| {
            Uuid::try_parse(&text)
                .map_err(|_| invalid(format!("the guid {} is no UUID", quoted(&text))))
        });
        Ok(Self {
            request,
            content,
            // Clients send 0 or -1 for none.
            id: fields.id.filter(|id| *id > 0),
            number: fields.version.filter(|number| *number > 0),
            guid: guid.transpose()?,
            definition: OnceCell::new(),
        })
    }

    pub(crate) fn definition(&self) -> Result<&Definition, Error> {
        let Request { registry, subject, .. } = self.request;
        let parse = || sources::parse(registry, subject.context(), &self.content);
        self.definition.get_or_init(parse).as_ref().map_err(Clone::clone)
    }

    /// Refuses references to soft-deleted versions, which may vanish.
    pub(crate) fn check_references(&self) -> Result<(), Error> {
        let Request { registry, subject, .. } = self.request;
        for reference in &self.content.references {
            let target = reference.target(subject.context());
            if registry.version(&target).is_some_and(|version| version.is_deleted) {
                let name = quoted(&reference.name);
                let message = format!("the reference {name} names {target}, which is deleted");
                return Err(Code::InvalidSchema.because(message));
            }
        }
        Ok(())
    }

    /// Takes missing metadata and rules from `previous`. Afterwards they match only equal ones.
    pub(crate) fn inherit(&mut self, previous: Option<&Version>) {
        let previous = previous.map(|version| &version.schema.content);
        let Content { metadata, rules, .. } = &mut self.content;
        metadata
            .get_or_insert_with(|| previous.and_then(|it| it.metadata.clone()).unwrap_or_default());
        rules.get_or_insert_with(|| previous.and_then(|it| it.rules.clone()).unwrap_or_default());
    }

    /// The first of `versions` with the same schema; the exact text wins. An exact text needs no parser, so it also finds a
    /// schema that only another registry could parse.
    pub(crate) fn find_in<'v>(
        &self,
        versions: impl Iterator<Item = &'v Version>,
    ) -> Result<Option<&'v Version>, Error> {
        let matches = self.matcher_besides_text();
        let similar: Vec<_> = versions.filter(|it| matches(&it.schema.content)).collect();
        let with_text =
            |text: &str| similar.iter().copied().find(|it| it.schema.content.text == text);
        if let Some(found) = with_text(&self.content.text) {
            return Ok(Some(found));
        }
        let definition = self.definition()?;
        let is_same = |version: &&Version| {
            sources::identity(self.request.registry, version) == Some(definition.identity())
        };
        Ok(with_text(definition.text()).or_else(|| similar.iter().copied().find(is_same)))
    }

    /// A version of any subject in the context with the same schema.
    pub(crate) fn find_in_context(&self) -> Result<Option<&'a Version>, Error> {
        let (registry, context) = (self.request.registry, self.request.subject.context());
        let identity = self.definition()?.identity();
        self.find_in(sources::with_identity(registry, context, &self.content, identity).into_iter())
    }

    /// The content of a new schema.
    pub(crate) fn to_stored(&self) -> Result<Content, Error> {
        let Content { format, references, metadata, rules, .. } = &self.content;
        Ok(Content {
            format: *format,
            references: references.clone(),
            metadata: metadata.clone().filter(|it| !it.is_empty()),
            rules: rules.clone().filter(|it| !it.is_empty()),
            text: self.definition()?.text().to_owned(),
        })
    }

    fn matcher_besides_text(&self) -> impl Fn(&Content) -> bool {
        let own = &self.content;
        let (metadata, rules) =
            (own.metadata.as_ref().map(essence), own.rules.as_ref().map(essence));
        let matches = |own: Option<&Object>, stored: Option<&Object>| {
            own.is_none_or(|own| *own == stored.map(essence).unwrap_or_default())
        };
        move |stored: &Content| {
            own.format == stored.format
                && own.references.iter().all(|it| stored.references.contains(it))
                && stored.references.iter().all(|it| own.references.contains(it))
                && matches(metadata.as_ref(), stored.metadata.as_ref())
                && matches(rules.as_ref(), stored.rules.as_ref())
        }
    }
}

fn check_contract(request: &Request<'_>) -> Result<(), Error> {
    let Contract { metadata, rules } = request.parse_body(Code::InvalidSchema, BODY_BYTES_MAX)?;
    for (field, text) in [("metadata", metadata), ("ruleSet", rules)] {
        let bytes = text.map_or(0, |it| it.get().len());
        if bytes > CONTRACT_BYTES_MAX {
            let message =
                format!("the field {field} has {bytes} bytes; the limit is {CONTRACT_BYTES_MAX}");
            return Err(Code::TooLarge.because(message));
        }
    }
    Ok(())
}

/// Checks the right to read the target, and fixes the number of the latest version.
fn resolve(request: &Request<'_>, reference: &mut Reference) -> Result<(), Error> {
    let target = reference.target(request.subject.context()).subject;
    request.require(Need::on(&target, Operation::Describe), &format!("the topic of {target}"))?;
    if reference.version == LATEST
        && let Some(latest) = request.registry.versions_of(&target).rfind(|it| !it.is_deleted)
    {
        reference.version = latest.key.number;
    }
    Ok(())
}

/// The object without the fields that have their defaults, which one client writes and another leaves out.
fn essence(object: &Object) -> Object {
    let entries = object.iter().map(|(key, value)| (key.clone(), essence_of(value)));
    entries.filter(|(_, value)| !value.is_null()).collect()
}

fn essence_of(value: &Value) -> Value {
    match value {
        Value::Bool(false) => Value::Null,
        Value::Array(items) if items.is_empty() => Value::Null,
        Value::Array(items) => items.iter().map(essence_of).collect(),
        Value::Object(object) => Some(essence(object)).filter(|it| !it.is_empty()).into(),
        other => other.clone(),
    }
}
