//! The calls that read subjects and schemas. Lists leave out the subjects that the caller may not read.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Value, json};
use thalweg_protocol::access::Operation;
use thalweg_schema_formats::SchemaFormat;
use uuid::Uuid;

use crate::call::{IdPart, VersionPart, Wanted};
use crate::query::Visible;
use crate::request::Request;
use crate::response::{Code, Error, Response, to_json};
use crate::rights::Need;
use crate::schema::{Content, Version, is_default};
use crate::sources;
use crate::subject::{DEFAULT_CONTEXT, Subject};
use crate::submitted::Submitted;

/// The start of a `subjectPrefix` that applies to all contexts.
const ALL_CONTEXTS: &str = ":*:";

const LIST_BYTES_MAX: usize = 32 * 1024 * 1024;

#[derive(Serialize)]
struct ShownSchema<'a> {
    guid: String,
    #[serde(flatten)]
    content: Cow<'a, Content>,
}

#[derive(Serialize)]
struct ShownVersion<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    #[serde(flatten)]
    schema: ShownSchema<'a>,
    #[serde(skip_serializing_if = "is_default")]
    deleted: bool,
}

impl<'a> ShownSchema<'a> {
    fn stored(version: &'a Version) -> Self {
        let schema = &version.schema;
        Self { guid: schema.guid.to_string(), content: Cow::Borrowed(&schema.content) }
    }

    /// In the format that the call asks for.
    fn of(request: &Request<'_>, version: &'a Version) -> Result<Self, Error> {
        let mut shown = Self::stored(version);
        if request.query.wants_serialized() && shown.content.format == SchemaFormat::Protobuf {
            let definition = sources::parse(request.registry, version.context(), &shown.content)?;
            definition
                .serialized()
                .unwrap_or_default()
                .clone_into(&mut shown.content.to_mut().text);
        }
        Ok(shown)
    }

    fn into_text(self) -> Response {
        Response::raw(self.content.into_owned().text)
    }

    fn in_version(self, version: &'a Version) -> ShownVersion<'a> {
        let Version { key, id, is_deleted, .. } = version;
        let (subject, version) = (key.subject.as_str(), key.number);
        ShownVersion { subject, version, id: *id, schema: self, deleted: *is_deleted }
    }
}

pub(crate) fn show(request: &Request<'_>, version: &Version) -> Result<Response, Error> {
    Ok(Response::json(&ShownSchema::of(request, version)?.in_version(version)))
}

/// The page of `items` that the call asks for.
fn list<T: Serialize>(
    request: &Request<'_>,
    items: impl IntoIterator<Item = T>,
) -> Result<Response, Error> {
    let mut body = vec![b'['];
    for item in request.query.page(items.into_iter())? {
        if body.len() > 1 {
            body.push(b',');
        }
        body.extend_from_slice(&to_json(&item));
        if body.len() > LIST_BYTES_MAX {
            return Err(Code::TooLarge.because(format!(
                "the list has more than {LIST_BYTES_MAX} bytes; ask for parts of it with offset and limit"
            )));
        }
    }
    body.push(b']');
    Ok(Response::raw(body))
}

/// The versions of each readable subject that begins with `subjectPrefix`.
fn selected<'a>(request: &Request<'a>) -> Vec<Vec<&'a Version>> {
    let context = request.subject.context();
    let default = if context == DEFAULT_CONTEXT { ALL_CONTEXTS } else { "" };
    let text = request.query.text("subjectPrefix").unwrap_or(default);
    let (everywhere, prefix) = (text.strip_prefix(ALL_CONTEXTS), Subject::within(context, text));
    let is_selected = |subject: &Subject| match everywhere {
        Some(start) => subject.name().starts_with(start),
        None => subject.context() == prefix.context() && subject.name().starts_with(prefix.name()),
    };
    let versions = request.registry.all_versions().filter(|it| is_selected(&it.key.subject));
    let versions: Vec<_> = versions.collect();
    let subjects = versions.chunk_by(|one, other| one.key.subject == other.key.subject);
    subjects.filter(|it| request.may_read(&it[0].key.subject)).map(<[_]>::to_vec).collect()
}

pub(crate) fn contexts(request: &Request<'_>) -> Result<Response, Error> {
    let subjects = selected(request);
    let contexts = subjects.iter().map(|versions| versions[0].context());
    list(request, contexts.chain([DEFAULT_CONTEXT]).collect::<BTreeSet<_>>())
}

pub(crate) fn subjects(request: &Request<'_>) -> Result<Response, Error> {
    let (mut subjects, visible) = (selected(request), request.query.visible());
    subjects.retain(|versions| visible.includes(versions.iter().all(|it| it.is_deleted)));
    list(request, subjects.iter().map(|versions| versions[0].key.subject.as_str()))
}

pub(crate) fn schemas(request: &Request<'_>) -> Result<Response, Error> {
    let (visible, is_latest_only) = (request.query.visible(), request.query.is_set("latestOnly"));
    let versions = selected(request).into_iter().flat_map(|mut versions| {
        versions.retain(|it| visible.includes(it.is_deleted));
        versions.split_off(if is_latest_only { versions.len().saturating_sub(1) } else { 0 })
    });
    list(request, versions.map(|version| ShownSchema::stored(version).in_version(version)))
}

/// The versions with one id or guid that the caller may read. There is at least one, which is also returned first.
fn readable<'a, I: Iterator<Item = &'a Version>>(
    request: &'a Request<'a>,
    name: &dyn Fn() -> String,
    versions: I,
) -> Result<(&'a Version, impl Iterator<Item = &'a Version> + use<'a, I>), Error> {
    let mut versions = versions.peekable();
    let Some(any) = versions.peek().copied() else {
        return Err(Code::NoSchema.because(format!("Schema not found: there is no {}", name())));
    };
    let mut readable = versions.filter(move |it| request.may_read(&it.key.subject)).peekable();
    let first = readable.peek().copied();
    if first.is_none() {
        let need = Need::on(&any.key.subject, Operation::Describe);
        request.require(need, &format!("a topic that uses the {}", name()))?;
    }
    Ok((first.unwrap_or(any), readable))
}

pub(crate) fn by_id(request: &Request<'_>, id: i32, part: IdPart) -> Result<Response, Error> {
    let context = request.subject.context();
    let name = || match context {
        DEFAULT_CONTEXT => format!("schema with id {id}"),
        other => format!("schema with id {id} in {}", Subject::within(other, "")),
    };
    let (first, versions) = readable(request, &name, request.registry.with_id(context, id))?;
    let visible = request.query.visible();
    let keys = versions.filter(|it| visible.includes(it.is_deleted)).map(|it| &it.key);
    match part {
        IdPart::Whole => Ok(Response::json(&ShownSchema::of(request, first)?)),
        IdPart::Text => Ok(ShownSchema::of(request, first)?.into_text()),
        IdPart::Subjects => {
            list(request, keys.map(|it| it.subject.as_str()).collect::<BTreeSet<_>>())
        }
        IdPart::Versions => list(
            request,
            keys.map(|it| json!({ "subject": it.subject.as_str(), "version": it.number })),
        ),
    }
}

pub(crate) fn by_guid(request: &Request<'_>, guid: Uuid) -> Result<Response, Error> {
    let name = || format!("schema with guid {guid}");
    let (first, _) = readable(request, &name, request.registry.with_guid(guid))?;
    Ok(Response::json(&ShownSchema::of(request, first)?))
}

pub(crate) fn ids_of_guid(request: &Request<'_>, guid: Uuid) -> Result<Response, Error> {
    let name = || format!("schema with guid {guid}");
    let (_, versions) = readable(request, &name, request.registry.with_guid(guid))?;
    let ids: BTreeSet<_> = versions.map(|it| (it.context(), it.id)).collect();
    list(request, ids.into_iter().map(|(context, id)| json!({ "context": context, "id": id })))
}

pub(crate) fn versions(request: &Request<'_>) -> Result<Response, Error> {
    let visible = request.query.visible();
    request.latest(if visible == Visible::Live { visible } else { Visible::All })?;
    list(request, request.versions(visible).map(|version| version.key.number))
}

pub(crate) fn version(
    request: &Request<'_>,
    wanted: Wanted,
    part: VersionPart,
) -> Result<Response, Error> {
    let visible = request.query.visible();
    let version = request.version(wanted, visible)?;
    match part {
        VersionPart::Whole => show(request, version),
        VersionPart::Text => Ok(ShownSchema::of(request, version)?.into_text()),
        VersionPart::Referrers => {
            let is_shown = |it: &&Version| {
                visible.includes(it.is_deleted) && request.may_read(&it.key.subject)
            };
            let referrers = request.registry.referring_to(&version.key).filter(is_shown);
            list(request, referrers.map(|it| it.id).collect::<BTreeSet<_>>())
        }
    }
}

/// The newest version whose metadata has each `key` of the query as a property with its `value`.
pub(crate) fn latest_with_metadata(request: &Request<'_>) -> Result<Response, Error> {
    let visible = request.query.visible();
    request.latest(visible)?;
    let wanted: Vec<_> = request.query.all("key").zip(request.query.all("value")).collect();
    let has_all = |version: &&Version| {
        let properties =
            version.schema.content.metadata.as_ref().and_then(|it| it.get("properties"));
        let property = |key: &str| properties.and_then(|it| it.get(key)).and_then(Value::as_str);
        wanted.iter().all(|&(key, value)| property(key) == Some(value))
    };
    show(
        request,
        request.versions(visible).rfind(has_all).ok_or_else(|| no_match(request, "metadata"))?,
    )
}

pub(crate) fn look_up(request: &Request<'_>) -> Result<Response, Error> {
    let visible = request.query.visible();
    request.latest(visible)?;
    let found = Submitted::read(request)?.find_in(request.versions(visible).rev())?;
    show(request, found.ok_or_else(|| no_match(request, "schema"))?)
}

fn no_match(request: &Request<'_>, part: &str) -> Error {
    Code::NoSchema
        .because(format!("Schema not found: no version of {} has this {part}", request.subject))
}
