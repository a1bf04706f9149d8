//! The form of schemas, versions and lists in responses.
//!
//! With `schema_registry.old_clients`, a request over HTTP without the header
//! `Confluent-Accept-Unknown-Properties: true` gets:
//!
//! - only `id` for a registration, and only the level from `/config`;
//! - no `guid` and no `deleted`, and no `subject` or `version` for an id.
//!
//! Metadata and rules are never left out, because a client would then skip rules such as
//! encryption.

use std::borrow::Cow;

use serde::Serialize;
use serde_json::json;
use thalweg_protocol::access::Operation;

use crate::request::Request;
use crate::response::{Code, Error, Response, to_json};
use crate::schema::{SchemaContent, Version, is_default};
use crate::subject::Subject;
use crate::{contract, sources};

const LIST_BYTES_MAX: usize = 32 * 1024 * 1024;

/// A version. Routes remove the members that they do not have.
#[derive(Serialize)]
pub(crate) struct VersionJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a Subject>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<String>,
    #[serde(flatten)]
    content: Cow<'a, SchemaContent>,
    #[serde(skip_serializing_if = "is_default")]
    deleted: bool,
    #[serde(rename = "maxId", skip_serializing_if = "Option::is_none")]
    pub(crate) id_max: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) aliases: Option<&'a [&'a Subject]>,
}

impl<'a> VersionJson<'a> {
    /// With the stored text.
    pub(crate) fn stored(request: &Request<'_>, version: &'a Version) -> Self {
        let is_old = request.is_of_old_client();
        let mut content = Cow::Borrowed(&version.schema.content);
        // The rest of a contract stays. A later client without the header would otherwise skip its
        // rules, such as encryption.
        if is_old && content.metadata.is_some() {
            contract::remove_number(content.to_mut());
        }
        Self {
            subject: Some(&version.key.subject),
            version: Some(version.key.number),
            id: Some(version.id),
            guid: (!is_old).then(|| version.schema.guid.to_string()),
            content,
            deleted: version.is_deleted && !is_old,
            id_max: None,
            aliases: None,
        }
    }

    /// In the formats that the call asks for.
    pub(crate) fn of(request: &Request<'_>, version: &'a Version) -> Result<Self, Error> {
        let mut shown = Self::stored(request, version);
        if let Some(text) = formatted(request, version)? {
            shown.content.to_mut().text = text;
        }
        if request.query.text("referenceFormat") == Some("qualified") {
            for reference in &mut shown.content.to_mut().references {
                let target = reference.target(version.context());
                // Without its prefix, a subject of the default context would mean the context of
                // the schema.
                if target.subject.context() == version.context() {
                    target.subject.as_str().clone_into(&mut reference.subject);
                }
            }
        }
        Ok(shown)
    }

    pub(crate) fn without_id(self) -> Self {
        Self { id: None, ..self }
    }

    pub(crate) fn without_version(self) -> Self {
        Self { subject: None, version: None, deleted: false, ..self }
    }

    pub(crate) fn into_text(self) -> Response {
        Response::raw(self.content.into_owned().text)
    }
}

/// `None` if the stored text is wanted.
fn formatted(request: &Request<'_>, version: &Version) -> Result<Option<String>, Error> {
    let content = &version.schema.content;
    let Some(format) = request.query.format().filter(|name| content.format.has_rendering(name))
    else {
        return Ok(None);
    };
    // Only this format shows the texts of other subjects.
    if format == "resolved" {
        for subject in sources::referenced_subjects(request.registry, version)? {
            let description = format!("a topic to which {} refers", version.key);
            request.require_on(subject, Operation::Describe, &description)?;
        }
    }
    let definition = sources::parse(request.registry, version.context(), content)?;
    definition.formatted(&format).map_err(|problem| {
        Code::InvalidSchema.because(format!("cannot show {} as {format}: {problem}", version.key))
    })
}

pub(crate) fn show(request: &Request<'_>, version: &Version) -> Result<Response, Error> {
    Ok(Response::json(&VersionJson::of(request, version)?))
}

/// The response to a registration.
pub(crate) fn show_registered(request: &Request<'_>, version: &Version) -> Result<Response, Error> {
    let shown = VersionJson::of(request, version)?;
    let has_contract = shown.content.metadata.is_some() || shown.content.rules.is_some();
    if request.is_of_old_client() && !has_contract {
        return Ok(Response::json(&json!({ "id": version.id })));
    }
    Ok(Response::json(&shown))
}

/// The page of `items` that the call asks for.
pub(crate) fn list<T: Serialize>(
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
