//! Decides a registration: finds the version that has the schema already, or gives the schema a version and an id.

use std::sync::Arc;

use thalweg_protocol::access::Operation;
use uuid::Uuid;

use crate::compatibility::require_compatible;
use crate::guid::{guid_of, next_guid};
use crate::query::Visible;
use crate::reading::show;
use crate::record::{Key, Record};
use crate::request::{Decision, Request};
use crate::response::{Code, Error};
use crate::rights::Need;
use crate::schema::{Content, Schema, Version};
use crate::settings::Mode;
use crate::subject::VersionKey;
use crate::submitted::Submitted;

/// Each new id writes the highest ids of all contexts.
const CONTEXTS_MAX: usize = 1_000;

/// A context keeps its highest id for ever. So the right on one topic must not suffice to use up all contexts.
const UNRESERVED_CONTEXTS: usize = 100;

pub(crate) fn register(request: &Request<'_>) -> Result<Decision, Error> {
    let submitted = Submitted::read(request)?;
    if let Some(id) = submitted.id
        && request.registry.mode(&request.subject) == Mode::Import
    {
        return import(request, submitted, id);
    }
    // Producers register at each start, so this succeeds in every mode.
    let Some(found) = submitted.find_in(request.versions(Visible::Live).rev())? else {
        return add(request, submitted);
    };
    if let Some(id) = submitted.id.filter(|id| *id != found.id) {
        let message = format!("the schema is {} with the id {}, not {id}", found.key, found.id);
        return Err(Code::OtherId.because(message));
    }
    show(request, found).map(Decision::from)
}

fn add(request: &Request<'_>, mut submitted: Submitted<'_>) -> Result<Decision, Error> {
    let subject = &request.subject;
    if request.writable_mode()? == Mode::Import {
        let message =
            format!("{subject} is in the mode IMPORT, in which a new version needs an id");
        return Err(Code::NotPermitted.because(message));
    }
    if submitted.id.is_some() {
        let message =
            format!("{subject} is not in the mode IMPORT, so the registry chooses the id");
        return Err(Code::NotPermitted.because(message));
    }
    let key = next_version(request)?;
    if let Some(number) = submitted.number.filter(|number| *number != key.number) {
        let message = format!("the request is for version {number}, but the next is {key}");
        return Err(Code::InvalidSchema.because(message));
    }
    submitted.check_references()?;
    require_compatible(request, submitted.definition()?)?;
    submitted.inherit(request.versions(Visible::Live).next_back());
    submitted.guid = None;
    let (id, schema) = if let Some(same) = submitted.find_in_context()? {
        (same.id, Arc::clone(&same.schema))
    } else {
        let id =
            request.next_mark().highest.of(subject.context()).checked_add(1).ok_or_else(|| {
                Code::NotPermitted
                    .because(format!("the context of {subject} has no ids left; use another"))
            })?;
        (id, new_schema(request, &submitted)?)
    };
    store(request, &Version { key, id, schema, is_deleted: false }, "register")
}

/// Takes id, version and guid as they are given, unless they have another schema.
fn import(request: &Request<'_>, mut submitted: Submitted<'_>, id: i32) -> Result<Decision, Error> {
    request.require_on_registry(Operation::Write)?;
    submitted.inherit(None);
    let (registry, subject) = (request.registry, &request.subject);
    let in_use = |what: String| {
        Code::NotPermitted.because(format!(
            "cannot import into {subject}: {what}; import into another context, or delete that version permanently"
        ))
    };
    let holder = registry.with_id(subject.context(), id).next();
    if holder.is_some() && submitted.find_in(holder.into_iter())?.is_none() {
        return Err(in_use(format!("the id {id} has another schema")));
    }
    let existing = match submitted.number {
        Some(number) => registry.version(&VersionKey::new(subject, number)),
        None => request.versions(Visible::All).rfind(|version| version.id == id),
    };
    if let Some(existing) = existing {
        if existing.id != id {
            return Err(in_use(format!(
                "version {} has the id {}",
                existing.key.number, existing.id
            )));
        }
        return show(request, existing).map(Decision::from);
    }
    let schema =
        holder.map_or_else(|| new_schema(request, &submitted), |it| Ok(Arc::clone(&it.schema)))?;
    let namesake = registry.with_guid(schema.guid).next();
    if namesake.is_some_and(|it| it.schema.content.text != schema.content.text)
        && submitted.find_in(namesake.into_iter())?.is_none()
    {
        return Err(in_use(format!("the guid {} has another schema", schema.guid)));
    }
    let given = submitted.number.map(|number| VersionKey::new(subject, number));
    let key = given.map_or_else(|| next_version(request), Ok)?;
    store(request, &Version { key, id, schema, is_deleted: false }, "import")
}

fn new_schema(request: &Request<'_>, submitted: &Submitted<'_>) -> Result<Arc<Schema>, Error> {
    let content = submitted.to_stored()?;
    let guid = submitted.guid.unwrap_or_else(|| free_guid(request, &content));
    Ok(Schema::new(content, guid))
}

/// Different schemas can have the same hash: it leaves out the format, the context of references, and the borders between the
/// parts of a contract.
fn free_guid(request: &Request<'_>, content: &Content) -> Uuid {
    let targets = || content.references.iter().map(|it| it.target(request.subject.context()));
    let is_other = |it: &Version| it.schema.content != *content || !it.targets().eq(targets());
    let mut guid = guid_of(content);
    while request.registry.with_guid(guid).next().is_some_and(is_other) {
        guid = next_guid(guid);
    }
    guid
}

/// Soft-deleted versions keep their numbers.
fn next_version(request: &Request<'_>) -> Result<VersionKey, Error> {
    let last = request.versions(Visible::All).next_back().map_or(0, |it| it.key.number);
    let number = last.checked_add(1).ok_or_else(|| {
        Code::InvalidVersion.because(format!("{} has no version numbers left", request.subject))
    })?;
    Ok(VersionKey::new(&request.subject, number))
}

fn store(request: &Request<'_>, version: &Version, verb: &str) -> Result<Decision, Error> {
    let Version { key, id, .. } = version;
    key.subject.check()?;
    request.check_room(version.bytes())?;
    let mut records = vec![Record::of_version(version)];
    if request.registry.with_id(version.context(), *id).next().is_none() {
        let mut mark = request.next_mark();
        let contexts = mark.highest.contexts();
        mark.highest.raise(version.context(), *id);
        if mark.highest.contexts() > contexts {
            check_new_context(request, contexts)?;
        }
        records.push(Key::Mark.record(&mark));
    }
    Ok(Decision {
        records,
        summary: format!("{verb} {key} with id {id}"),
        response: show(request, version)?,
    })
}

fn check_new_context(request: &Request<'_>, contexts: usize) -> Result<(), Error> {
    let refusal =
        format!("cannot add the context of {}: the registry has {contexts}", request.subject);
    if contexts >= CONTEXTS_MAX {
        return Err(Code::TooLarge.because(format!("{refusal}, and takes no more")));
    }
    if contexts < UNRESERVED_CONTEXTS {
        return Ok(());
    }
    let allowed = request.caller.require(Need::on_registry(Operation::Write), "the topic _schemas");
    allowed.map_err(|denial| {
        Code::Forbidden.because(format!("{refusal}, so more need Write on _schemas: {denial}"))
    })
}
