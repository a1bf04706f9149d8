//! The events of the audit log, and their lines.

use std::fmt::Write;
use std::net::IpAddr;

use serde::Serialize;
use thalweg_protocol::TimestampMs;
use thalweg_units::timestamp;

use crate::text::shortened;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum AuditOutcome {
    LoggedIn,
    LoginFailed,
    /// The broker has closed a connection whose credential has ended.
    SessionEnded,
    Denied,
    /// The request was carried out, but `access.mode = "enforce"` would have refused it.
    WouldDeny,
    /// An administrative request was admitted. It may still have failed, or changed nothing.
    Allowed,
    /// A change was stored.
    Changed,
    Reloaded,
    ReloadFailed,
}

impl AuditOutcome {
    /// Whether the event is a change or a reload. Clients can cause the other events at any rate.
    pub(super) const fn is_change(self) -> bool {
        matches!(self, Self::Changed | Self::Reloaded | Self::ReloadFailed)
    }
}

/// Empty texts are left out of the line. No text may contain a secret.
#[derive(Clone, Copy, Debug)]
pub struct AuditEvent<'a> {
    pub outcome: AuditOutcome,
    /// Such as `User:alice`. Empty for an unknown name, which may be a password in the wrong field.
    pub principal: &'a str,
    pub address: Option<IpAddr>,
    pub client_id: &'a str,
    /// The name of the request, or the mechanism of a login.
    pub request: &'a str,
    pub operation: &'a str,
    pub resource: &'a str,
    /// The cause of a failure, or the content of a change.
    pub detail: &'a str,
}

impl AuditEvent<'_> {
    /// Whether the event has replaced or deleted something.
    pub(super) fn has_former_values(&self) -> bool {
        self.outcome == AuditOutcome::Changed && self.operation != "create"
    }

    /// An event whose other fields are empty.
    pub const fn new(outcome: AuditOutcome) -> Self {
        Self {
            outcome,
            principal: "",
            address: None,
            client_id: "",
            request: "",
            operation: "",
            resource: "",
            detail: "",
        }
    }
}

/// An event that owns its texts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct AuditEntry {
    pub(super) outcome: AuditOutcome,
    #[serde(skip_serializing_if = "String::is_empty")]
    principal: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<IpAddr>,
    #[serde(skip_serializing_if = "String::is_empty")]
    client_id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    request: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    operation: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    resource: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    detail: String,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    #[serde(flatten)]
    entry: &'a AuditEntry,
    #[serde(skip_serializing_if = "Option::is_none")]
    repeats: Option<u64>,
}

impl AuditEntry {
    pub(super) fn of(event: &AuditEvent<'_>) -> Self {
        Self {
            outcome: event.outcome,
            principal: shortened(event.principal),
            address: event.address,
            client_id: shortened(event.client_id),
            request: shortened(event.request),
            operation: shortened(event.operation),
            resource: shortened(event.resource),
            detail: shortened(event.detail),
        }
    }

    /// The entry with this text as its whole detail.
    pub(super) fn with_detail(self, detail: &str) -> Self {
        Self { detail: detail.to_owned(), ..self }
    }

    /// The key of one client's similar events on one resource.
    pub(super) fn client_key(&self) -> Self {
        self.clone().with_detail("")
    }

    /// The key under which similar events on one resource are counted. It has no client id, because
    /// each start of a job may have another client id.
    pub(super) fn resource_key(&self) -> Self {
        Self { client_id: String::new(), ..self.client_key() }
    }

    /// The key under which a principal's events are counted. It has no field that a client can vary
    /// at will.
    pub(super) fn principal_key(&self) -> Self {
        let principal = &self.principal;
        let request = &self.request;
        Self::of(&AuditEvent { principal, request, ..AuditEvent::new(self.outcome) })
    }

    /// The line without its end. With `repeats`, it stands for so many events after the first.
    pub(super) fn line(&self, time: TimestampMs, repeats: Option<u64>) -> String {
        let line = Line { time: timestamp::print(time), entry: self, repeats };
        escape_for_terminals(
            &serde_json::to_string(&line).expect("texts and numbers are valid JSON"),
        )
    }
}

/// JSON allows characters that end a line in some viewers, command a terminal, or reverse the text
/// around them.
fn escape_for_terminals(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for char in json.chars() {
        let is_mark = matches!(char, '\u{61C}' | '\u{200E}' | '\u{200F}');
        if char.is_control()
            || is_mark
            || matches!(char, '\u{2028}'..='\u{202E}' | '\u{2066}'..='\u{2069}')
        {
            // Writing to a string cannot fail.
            _ = write!(escaped, "\\u{:04x}", u32::from(char));
        } else {
            escaped.push(char);
        }
    }
    escaped
}
