//! The failures of requests to the source.

use std::fmt::Display;

use thalweg_protocol::kafka::ErrorCode;

/// A request to the source has failed. The message has the cause and the next step.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SourceError {
    pub kind: SourceErrorKind,
    pub message: String,
}

/// The cause of a [`SourceError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceErrorKind {
    /// A broker is unreachable, has closed the connection, or has not responded in time.
    Connection,
    /// A leader or a coordinator has changed, or is not ready.
    Unavailable,
    /// The offset of a fetch is outside of the log.
    OutOfRange,
    /// After a fetch, this may also mean that the partition has moved to other brokers.
    UnknownTopic,
    /// The source cannot read its own batch.
    Corrupt,
    /// The user lacks a right.
    Denied,
    /// TLS or the login has failed.
    Login,
    /// A connection has shown another cluster id than the first connection.
    OtherCluster,
    /// The source lacks a request.
    Unsupported,
    /// Any other error code, or a response that cannot be decoded.
    Unexpected,
}

impl SourceError {
    pub fn new(kind: SourceErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// Whether the same request may succeed later without anybody's help.
    pub const fn is_retriable(&self) -> bool {
        matches!(self.kind, SourceErrorKind::Connection | SourceErrorKind::Unavailable)
    }

    /// The error for an entry that a response has left out.
    pub(super) fn unanswered(action: impl Display) -> Self {
        let message = format!("cannot {action} at the source: the response leaves it out");
        Self::new(SourceErrorKind::Unavailable, message)
    }

    /// Appends advice to the failure of a connection, if the advice applies.
    pub(super) fn if_broken(mut self, applies: bool, advice: &str) -> Self {
        if applies && self.kind == SourceErrorKind::Connection {
            self.message = format!("{}; {advice}", self.message);
        }
        self
    }

    /// Appends the explanation that a response has brought, if there is any.
    pub(super) fn explained(mut self, explanation: Option<&str>) -> Self {
        if let Some(text) = explanation.filter(|text| !text.is_empty()) {
            self.message = format!("{} ({})", self.message, text.replace(char::is_control, " "));
        }
        self
    }
}

/// Turns an error code into an error. `action` completes "cannot", and needs the `right`.
pub(super) fn check(code: ErrorCode, action: impl Display, right: &str) -> Result<(), SourceError> {
    let name = || code.name().map_or_else(|| format!("error {code}"), str::to_owned);
    let (kind, cause) = match code {
        ErrorCode::NONE => return Ok(()),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::GROUP_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
            (SourceErrorKind::Denied, format!("the user lacks the right {right}; allow it there"))
        }
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID | INCONSISTENT_ID => {
            (SourceErrorKind::UnknownTopic, "it does not exist".to_owned())
        }
        ErrorCode::OFFSET_OUT_OF_RANGE => {
            (SourceErrorKind::OutOfRange, "the offset is outside of the log".to_owned())
        }
        ErrorCode::CORRUPT_MESSAGE => {
            let cause = "the leader's log is damaged; let another replica lead there";
            (SourceErrorKind::Corrupt, cause.to_owned())
        }
        ErrorCode::LEADER_NOT_AVAILABLE
        | ErrorCode::NOT_LEADER_OR_FOLLOWER
        | ErrorCode::REQUEST_TIMED_OUT
        | ErrorCode::REPLICA_NOT_AVAILABLE
        | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        | ErrorCode::COORDINATOR_NOT_AVAILABLE
        | ErrorCode::NOT_COORDINATOR
        | ErrorCode::KAFKA_STORAGE_ERROR
        | ErrorCode::FENCED_LEADER_EPOCH
        | ErrorCode::UNKNOWN_LEADER_EPOCH
        | ErrorCode::OFFSET_NOT_AVAILABLE
        | ErrorCode::REBOOTSTRAP_REQUIRED => {
            (SourceErrorKind::Unavailable, format!("it is unavailable for now ({})", name()))
        }
        ErrorCode::UNSUPPORTED_VERSION | ErrorCode::UNSUPPORTED_COMPRESSION_TYPE => {
            (SourceErrorKind::Unsupported, format!("the broker does not support it ({})", name()))
        }
        _ => (SourceErrorKind::Unexpected, format!("{}; see the broker's log", name())),
    };
    Err(SourceError::new(kind, format!("cannot {action} at the source: {cause}")))
}

/// Kafka's `INCONSISTENT_TOPIC_ID`: the topic of this name has another id.
const INCONSISTENT_ID: ErrorCode = ErrorCode::new(103);
