//! Routes each call of the registry's REST API to its handler, and tells the driver in the broker
//! what to do next. To *replay* is to apply records of `_schemas` to the state. A change takes
//! these steps:
//!
//! ```text
//! replay to the log end -> decide -> append, if the log still ends there
//!     -> replay the commit -> respond
//! ```
//!
//! A call that writes nothing needs only the committed records, so it is answered while a change is
//! on its way.
//!
//! The leader parses one schema at a time, and only lookups, checks, registrations and calls with
//! `format` wait for that.
//!
//! Until the first change has created `_schemas`, reads need a controller, and fail with `TimedOut`
//! or `NoLeader` without one. A broker alone cannot know that no schema was registered meanwhile,
//! and must not call a new id unknown.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::json;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_safeguards::defects::{Defect, planted};

use crate::call::{RegistryRoute, RouteCall};
use crate::handlers::{
    compatibility, configuring, deleting, diagnosing, listing, reading, registering,
};
use crate::record::{RegistryKey, RegistryRecord};
use crate::request::{Facts, HandlerDecision, Request};
use crate::response::{Code, Error, Response};
use crate::rights::RegistryCaller;
use crate::state::Registry;

/// The most bytes that a batch needs for a record besides its key and value.
const RECORD_OVERHEAD_BYTES: usize = 32;

/// The next step of the driver.
#[derive(Debug)]
pub enum HandlerStep {
    Respond(Response),
    /// Replay up to this offset, and handle the call again.
    Replay(Offset),
    Append(RegistryChange),
}

/// A decided change.
#[derive(Debug)]
pub struct RegistryChange {
    /// The decision holds only while the log ends here.
    pub log_end: Offset,
    /// The records must be appended as one batch, and always fit into a batch.
    pub records: Vec<RegistryRecord>,
    /// The change in words.
    pub summary: String,
    /// The topic of its subject.
    pub topic: Option<String>,
    response: Response,
}

impl RegistryChange {
    /// A change that no call has asked for.
    pub(crate) fn unanswered(log_end: Offset, records: Vec<RegistryRecord>, summary: &str) -> Self {
        Self {
            log_end,
            records,
            summary: summary.to_owned(),
            topic: None,
            response: Response::raw("{}"),
        }
    }

    /// The response to an appended change, once `registry` has replayed it in the same leader
    /// epoch.
    pub fn confirmation(&self, registry: &Registry) -> Option<Response> {
        let count = i64::try_from(self.records.len()).unwrap_or(i64::MAX);
        let mut is_committed = registry.end() >= self.log_end.plus(count);
        if planted(Defect::ConfirmSchemaEarly) {
            is_committed = true;
        }
        is_committed.then(|| self.response.clone())
    }
}

/// Handles a call whose caller has the right that it [needs](RouteCall::need). `registry` must have
/// all committed records.
pub fn handle(
    registry: &Registry,
    call: &RouteCall,
    body: &[u8],
    facts: &Facts,
    caller: &dyn RegistryCaller,
) -> HandlerStep {
    let aliased = call.route.follows_alias().then(|| registry.aliased(&call.subject)).flatten();
    let subject = aliased.unwrap_or_else(|| call.subject.clone());
    let request = Request { registry, subject, query: &call.query, body, facts, caller };
    let step = decide(&request, call).and_then(|decision| conclude(&request, decision));
    step.unwrap_or_else(|error| HandlerStep::Respond(error.into()))
}

fn decide(request: &Request<'_>, call: &RouteCall) -> Result<HandlerDecision, Error> {
    if call.reads_importable() {
        request.require_reading(&call.subject)?;
    }
    if request.subject != call.subject {
        let description = format!("the topic for which {} is an alias", call.subject);
        request.require_on(&request.subject, call.operation(), &description)?;
    }
    let response = match call.route {
        RegistryRoute::Root => Response::raw("{}"),
        RegistryRoute::ClusterId => {
            // As Kafka's protocol shows it.
            let id = BASE64_URL_SAFE_NO_PAD.encode(request.facts.cluster.as_bytes());
            let clusters = json!({ "kafka-cluster": id, "schema-registry-cluster": "thalweg" });
            Response::json(&json!({ "id": id, "scope": { "path": [], "clusters": clusters } }))
        }
        RegistryRoute::Release => {
            Response::json(&json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "" }))
        }
        RegistryRoute::Deployment => Response::json(&json!({ "attributes": [] })),
        RegistryRoute::Faults => diagnosing::faults(request)?,
        RegistryRoute::Formats => Response::json(&["AVRO", "JSON", "PROTOBUF"]),
        RegistryRoute::Associations => Response::raw("[]"),
        RegistryRoute::Contexts => listing::contexts(request)?,
        RegistryRoute::Subjects => listing::subjects(request)?,
        RegistryRoute::Schemas => listing::schemas(request)?,
        RegistryRoute::Id(id, part) => reading::by_id(request, id, part)?,
        RegistryRoute::Guid(guid) => reading::by_guid(request, guid)?,
        RegistryRoute::IdsOfGuid(guid) => reading::ids_of_guid(request, guid)?,
        RegistryRoute::Versions => listing::versions(request)?,
        RegistryRoute::Version(wanted, part) => reading::version(request, wanted, part)?,
        RegistryRoute::LatestWithMetadata => reading::latest_with_metadata(request)?,
        RegistryRoute::Lookup => reading::look_up(request)?,
        RegistryRoute::Check(wanted) => compatibility::check(request, wanted)?,
        RegistryRoute::Register => return registering::register(request),
        RegistryRoute::DeleteContext => deleting::delete_context(request)?,
        RegistryRoute::DeleteSubject => return deleting::delete_subject(request),
        RegistryRoute::DeleteVersion(wanted) => return deleting::delete_version(request, wanted),
        RegistryRoute::Config(action) => return configuring::config(request, action),
        RegistryRoute::Mode(action) => return configuring::mode(request, action),
    };
    Ok(response.into())
}

fn conclude(request: &Request<'_>, decision: HandlerDecision) -> Result<HandlerStep, Error> {
    let HandlerDecision { mut records, summary, response } = decision;
    let Facts { log_end, is_mirror, batch_bytes_max, .. } = *request.facts;
    if records.is_empty() {
        return Ok(HandlerStep::Respond(response));
    }
    if is_mirror {
        return Err(Code::NotPermitted.because(format!(
            "cannot {summary}: _schemas is a mirror; make the change at its source, or promote the topic with \
             `thalweg migrate promote`"
        )));
    }
    let mut is_behind = request.registry.end() < log_end;
    if planted(Defect::DecideOnIncompleteReplay) {
        is_behind = false;
    }
    if is_behind {
        return Ok(HandlerStep::Replay(log_end));
    }
    // The first change in a log needs a mark, our record of the highest ids, even without a new id.
    // Otherwise a deletion could remove the last trace of another registry's id, and a
    // compatibility level that is set first would make our own log look like another registry's.
    if !request.registry.ids().has_mark()
        && records.iter().all(|record| record.key != RegistryKey::Mark.encode())
    {
        records.push(RegistryKey::Mark.record(&request.next_mark()));
    }
    let bytes = HEADER_BYTES + records.iter().map(bytes_in_batch).sum::<usize>();
    if bytes > batch_bytes_max {
        return Err(Code::TooLarge.because(format!(
            "cannot {summary}: that takes {bytes} bytes, and a batch of _schemas has at most {batch_bytes_max}; raise its \
             max.message.bytes"
        )));
    }
    // The tombstones come first, because the change may give one of their keys a new value.
    records.splice(..0, missing_tombstones(request.registry, batch_bytes_max - bytes));
    let topic = request.subject.topic().map(str::to_owned);
    Ok(HandlerStep::Append(RegistryChange { log_end, records, summary, topic, response }))
}

/// The tombstones that complete the deletions of another registry, as far as they fit into
/// `bytes_max`.
fn missing_tombstones(
    registry: &Registry,
    bytes_max: usize,
) -> impl Iterator<Item = RegistryRecord> {
    let keys = registry.spellings().unfinished().iter();
    keys.flat_map(|key| registry.tombstones(key)).scan(bytes_max, |room, record| {
        *room = room.checked_sub(bytes_in_batch(&record))?;
        Some(record)
    })
}

pub(crate) fn bytes_in_batch(record: &RegistryRecord) -> usize {
    RECORD_OVERHEAD_BYTES + record.key.len() + record.value.as_ref().map_or(0, bytes::Bytes::len)
}
