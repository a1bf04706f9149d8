//! The calls that read one schema: by its id, its guid, its version, its metadata or its text.
//!
//! Ids are unique only within a context. A subject without a context also stands for its
//! *namesakes*, the subjects with the same name in other contexts. They belong to the same topic,
//! and so need the same rights.
//!
//! An id is sought in the given subject, then in its namesakes, then in any subject of the default
//! context. If the subject names a context, only that is searched. A version or a text is sought in
//! the subject and then in its namesakes, unless the id that was found would lead to another
//! schema.

use std::collections::BTreeSet;

use serde_json::json;
use thalweg_protocol::access::Operation;
use uuid::Uuid;

use super::showing::{VersionJson, list, show};
use super::submitted::{SubmissionPurpose, Submitted};
use crate::call::{IdPart, VersionPart, WantedVersion};
use crate::contract::property;
use crate::query::Visible;
use crate::request::Request;
use crate::response::{Code, Error, Response};
use crate::schema::Version;
use crate::sources::PARSED_BYTES_MAX;
use crate::subject::{DEFAULT_CONTEXT, Subject};

/// The first of the versions with one id or guid that the caller may read.
fn first_readable<'a>(
    request: &Request<'_>,
    name: &dyn Fn() -> String,
    versions: impl Iterator<Item = &'a Version>,
) -> Result<&'a Version, Error> {
    let mut versions = versions.peekable();
    let Some(any) = versions.peek().copied() else {
        return Err(Code::NoSchema.because(format!("Schema not found: there is no {}", name())));
    };
    if let Some(readable) = versions.find(|version| request.may_read(&version.key.subject)) {
        return Ok(readable);
    }
    let description = format!("a topic that uses the {}", name());
    request.require_on(&any.key.subject, Operation::Describe, &description)?;
    Ok(any)
}

/// The versions with this id in the subject of the call, or else in the first namesake that has
/// any. The newest is first.
fn uses_in_subject<'a>(request: &Request<'a>, id: i32) -> Vec<&'a Version> {
    let registry = request.registry;
    let asked = registry.aliased(&request.subject).unwrap_or_else(|| request.subject.clone());
    let subjects = [asked.clone()].into_iter().chain(registry.namesakes(&asked));
    let mut uses =
        subjects.map(|subject| registry.with_id_in(&subject, id).rev().collect::<Vec<_>>());
    uses.find(|versions| !versions.is_empty()).unwrap_or_default()
}

/// One of the `candidates`, if they all have the same schema. Deleted versions count only if all
/// are deleted.
fn unanimous<'a>(candidates: &[&'a Version]) -> Option<&'a Version> {
    let are_all_deleted = candidates.iter().all(|version| version.is_deleted);
    let mut deciding = candidates.iter().filter(|version| are_all_deleted || !version.is_deleted);
    let first = deciding.next()?;
    deciding.all(|version| version.reads_like(first)).then_some(first)
}

pub(crate) fn by_id(request: &Request<'_>, id: i32, part: IdPart) -> Result<Response, Error> {
    let registry = request.registry;
    let name = || match request.subject.context() {
        DEFAULT_CONTEXT => format!("schema with id {id}"),
        other => format!("schema with id {id} in {}", Subject::within(other, "")),
    };
    // Rights never choose the schema, because the caller would then decode its records with another
    // schema.
    let own = uses_in_subject(request, id);
    let context = own.first().map_or(request.subject.context(), |version| version.context());
    let all = || own.iter().copied().chain(registry.with_id(context, id));
    let mut found = first_readable(request, &name, all())?;
    if matches!(part, IdPart::Subjects | IdPart::Versions) {
        return uses_of_id(request, found, part);
    }
    if registry.is_ambiguous(found) {
        let candidates = if own.is_empty() { all().collect() } else { own.clone() };
        let meant = unanimous(&candidates).ok_or_else(|| {
            Code::OtherId.because(format!(
                "there is more than one {}; send the parameter subject, or soft-delete the versions with the wrong \
                 schema, which `thalweg schema list` names",
                name()
            ))
        })?;
        found = first_readable(request, &name, all().filter(|it| it.reads_like(meant)))?;
    }
    if request.subject.context() == DEFAULT_CONTEXT {
        let owner = own.first().map(|version| version.key.subject.name());
        let remark = "a reader gets the former, unless its URL ends with /contexts/.NAME";
        request.warn_of_rival(found, owner, remark);
    }
    let mut shown = VersionJson::of(request, found)?.without_id();
    if part == IdPart::Text {
        return Ok(shown.into_text());
    }
    if request.is_of_old_client() {
        shown = shown.without_version();
    }
    shown.id_max = request.query.is_set("fetchMaxId").then(|| registry.ids().highest().of(context));
    Ok(Response::json(&shown))
}

fn uses_of_id(request: &Request<'_>, any: &Version, part: IdPart) -> Result<Response, Error> {
    let versions = request.registry.with_id(any.context(), any.id);
    let keys = versions.filter(|version| is_listed(request, version)).map(|version| &version.key);
    if part == IdPart::Subjects {
        return list(request, keys.map(|key| &key.subject).collect::<BTreeSet<_>>());
    }
    list(request, keys.map(|key| json!({ "subject": key.subject, "version": key.number })))
}

fn is_listed(request: &Request<'_>, version: &Version) -> bool {
    request.query.visible().includes(version.is_deleted) && request.may_read(&version.key.subject)
}

pub(crate) fn by_guid(request: &Request<'_>, guid: Uuid) -> Result<Response, Error> {
    let name = || format!("schema with guid {guid}");
    let found = first_readable(request, &name, request.registry.with_guid(guid))?;
    Ok(Response::json(&VersionJson::of(request, found)?.without_id().without_version()))
}

pub(crate) fn ids_of_guid(request: &Request<'_>, guid: Uuid) -> Result<Response, Error> {
    let name = || format!("schema with guid {guid}");
    first_readable(request, &name, request.registry.with_guid(guid))?;
    let versions =
        request.registry.with_guid(guid).filter(|version| request.may_read(&version.key.subject));
    let ids: BTreeSet<_> = versions.map(|version| (version.context(), version.id)).collect();
    list(request, ids.into_iter().map(|(context, id)| json!({ "context": context, "id": id })))
}

/// Searches the subject, and then its namesakes. The error is that of the subject itself.
fn across_contexts<'a>(
    request: &Request<'a>,
    find: impl Fn(&Request<'a>) -> Result<&'a Version, Error>,
) -> Result<&'a Version, Error> {
    // A producer writes only the id, and its consumers look that up with the same subject. So
    // accept a namesake's version only if that lookup gives the same schema.
    let is_read_back = |found: &&Version| {
        unanimous(&uses_in_subject(request, found.id)).is_some_and(|read| read.reads_like(found))
    };
    find(request).or_else(|error| {
        let namesakes = request.registry.namesakes(&request.subject);
        // The body is parsed for each context, because its references mean other versions there.
        let namesakes = namesakes.take(PARSED_BYTES_MAX / request.body.len().max(1));
        let mut found = namesakes.filter_map(|subject| find(&Request { subject, ..*request }).ok());
        found.find(is_read_back).ok_or(error)
    })
}

pub(crate) fn version(
    request: &Request<'_>,
    wanted: WantedVersion,
    part: VersionPart,
) -> Result<Response, Error> {
    let visible =
        if part == VersionPart::Referrers { Visible::All } else { request.query.visible() };
    let version = across_contexts(request, |request| match request.version(wanted, visible)? {
        // Clients resolve a reference to the latest version with deleted=true.
        found if found.is_deleted && visible == Visible::All => {
            Ok(request.version(wanted, Visible::Live).unwrap_or(found))
        }
        found => Ok(found),
    })?;
    match part {
        VersionPart::Whole => show(request, version),
        VersionPart::Text => Ok(VersionJson::of(request, version)?.into_text()),
        VersionPart::Referrers => {
            let referrers = request.registry.referring_to(&version.key);
            let ids = referrers.filter(|it| is_listed(request, it)).map(|it| it.id);
            list(request, ids.collect::<BTreeSet<_>>())
        }
    }
}

/// The newest version whose metadata has each `key` of the query as a property with its `value`.
pub(crate) fn latest_with_metadata(request: &Request<'_>) -> Result<Response, Error> {
    let visible = request.query.visible();
    request.latest(visible)?;
    let wanted: Vec<_> = request.query.all("key").zip(request.query.all("value")).collect();
    let has_all = |version: &&Version| {
        wanted.iter().all(|&(key, value)| property(&version.schema.content, key) == Some(value))
    };
    let found = request.versions(visible).rfind(has_all);
    show(request, found.ok_or_else(|| no_match(request, "metadata"))?)
}

pub(crate) fn look_up(request: &Request<'_>) -> Result<Response, Error> {
    let visible = request.query.visible();
    let found = across_contexts(request, |request| {
        request.latest(visible)?;
        let submitted = Submitted::read(request, SubmissionPurpose::Lookup)?;
        let part = if submitted.is_left_unnormalized {
            "schema; the setting normalize would change the indexes of its messages, so set normalize.schemas=true in \
             the serializer"
        } else {
            "schema"
        };
        let versions: Vec<_> = request.versions(visible).rev().collect();
        submitted.find_closest(&versions)?.ok_or_else(|| no_match(request, part))
    })?;
    show(request, found)
}

fn no_match(request: &Request<'_>, part: &str) -> Error {
    Code::NoSchema
        .because(format!("Schema not found: no version of {} has this {part}", request.subject))
}
