//! The errors of operations and commands, with advice in their messages.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use thalweg_client::access::ANONYMOUS;
use thalweg_client::{
    AdminError, CallError, CommitError, ConfigError, ConsumeError, ErrorCode, FlushError,
    SendError, TransactionError,
};
use thalweg_tls::FileError;

use crate::failure_kind::FailureKind;
use crate::wording::{FROM_BEGINNING, UNREACHABLE};
use crate::{advertised, remedy, values};

/// Why an operation or a command has failed.
#[derive(Debug)]
pub enum Failure {
    /// The command line or the request is wrong; exit code 2.
    Usage(String),
    /// The operation failed; exit code 1.
    Failed(FailureKind, String),
    /// The error was logged already; only the exit code is left to report.
    Logged(u8),
    /// The reader of the output is gone, as in `thalweg consume … | head`: no error.
    OutputClosed,
}

impl Failure {
    pub fn new(kind: FailureKind, text: impl Into<String>) -> Self {
        Self::Failed(kind, text.into())
    }

    /// A failure without a known cause, which the HTTP API reports as an error of the server.
    pub fn failed(text: impl Into<String>) -> Self {
        Self::new(FailureKind::Other, text)
    }

    pub fn usage(text: impl Into<String>) -> Self {
        Self::Usage(text.into())
    }

    /// A failure with the message of `error`, and without a known cause.
    pub fn from_error(error: impl Display) -> Self {
        Self::failed(error.to_string())
    }

    /// The error for a partition that is not among the `count` partitions of a topic.
    pub fn no_partition(topic: &str, partition: impl Display, count: usize) -> Self {
        let last = count.saturating_sub(1);
        let text = format!("topic {topic} has no partition {partition}, only 0 to {last}");
        Self::new(FailureKind::Refused(ErrorCode::UnknownPartition), text)
    }

    /// The cause.
    pub const fn kind(&self) -> FailureKind {
        match self {
            Self::Usage(_) => FailureKind::Invalid,
            Self::Failed(kind, _) => *kind,
            Self::Logged(_) | Self::OutputClosed => FailureKind::Other,
        }
    }

    /// Changes the message of an operation that has failed.
    #[must_use]
    pub fn map_text(self, change: impl FnOnce(String) -> String) -> Self {
        match self {
            Self::Failed(kind, text) => Self::Failed(kind, change(text)),
            other => other,
        }
    }

    /// The message.
    pub fn into_text(self) -> String {
        match self {
            Self::Usage(text) | Self::Failed(_, text) => text,
            Self::Logged(_) => "the log says why".to_owned(),
            Self::OutputClosed => "nobody reads the output any more".to_owned(),
        }
    }

    fn with_hint(kind: FailureKind, text: &str, hint: Option<&str>) -> Self {
        let text = hint.map_or_else(|| text.to_owned(), |hint| format!("{text}\n  hint: {hint}"));
        Self::Failed(kind, text)
    }

    fn with_code(text: &str, code: Option<ErrorCode>) -> Self {
        let advice = match code {
            // A missing queue has the same code as a missing consumer group.
            Some(ErrorCode::UnknownGroup) if text.contains("`thalweg queue create`") => {
                Some("`thalweg queue list` shows what there is")
            }
            _ => code.and_then(hint),
        };
        Self::with_hint(FailureKind::of_code(code), text, advice)
    }

    /// `text` describes `error`, which is the first error if several records have failed.
    fn not_sent(text: &str, error: &SendError) -> Self {
        let kind = match error {
            _ if error.maybe_stored() => FailureKind::OutcomeUnknown,
            SendError::RecordTooLarge { .. } => FailureKind::Refused(ErrorCode::BatchTooLarge),
            SendError::DeadlinePassed { .. } => FailureKind::Unavailable,
            SendError::NoMetadata { last, .. } | SendError::NoProducerId { last, .. } => {
                FailureKind::of_call(last)
            }
            _ => FailureKind::of_code(error.code()),
        };
        let hint = match error {
            SendError::DeadlinePassed { maybe_stored: true, .. } => Some(NOT_READY),
            _ => error.code().and_then(hint),
        };
        Self::with_hint(kind, text, hint)
    }
}

/// Only errors of standard output are converted this way; errors of files have messages with their
/// names.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::OutputClosed,
            _ => Self::failed(format!("cannot write the output: {error}")),
        }
    }
}

const OTHER_RELEASE: &str = "`thalweg cluster status` shows the release of each broker";

const NOT_READY: &str =
    "`thalweg cluster status` shows whether the controller and all leaders are there";

const NO_STORAGE: &str = "`thalweg cluster status` shows the disks, and `thalweg remote status` the store of tiered topics";

const NO_CONTROLLER: &str = "only that broker changes topics and elects leaders: start it again; if its disk is \
     lost, let another one take over with `thalweg cluster recover`";

/// The way out of a lost majority.
pub const NO_MAJORITY: &str = "start the voters that are down, or mend the network to them; only if their \
     disks are lost, let a remaining broker take over: see `thalweg cluster recover --help`";

/// Advice after a timeout, by the error of the last attempt. Suggests starting a broker only if
/// none has answered.
const fn hint_after_timeout(last: &CallError) -> &'static str {
    match last {
        CallError::NoController { .. } => NO_CONTROLLER,
        CallError::NoMajority { .. } => NO_MAJORITY,
        CallError::Refused { error, .. } if matches!(error.code, ErrorCode::StorageOffline) => {
            NO_STORAGE
        }
        CallError::Refused { .. } | CallError::NoLeader | CallError::NoCoordinator => NOT_READY,
        CallError::Unsupported { .. } => OTHER_RELEASE,
        _ => UNREACHABLE,
    }
}

/// Describes a failed request in one sentence.
pub fn reason(error: &CallError) -> String {
    match error {
        CallError::Refused { error, .. } if !error.message.is_empty() => error.message.clone(),
        CallError::TimedOut { address, .. } => format!("no answer from {address}"),
        error => error.to_string(),
    }
}

/// Formats an error that a broker returned. Prefixes the operation unless the broker's message
/// names the subject, which is the last word of `operation`.
fn refusal(operation: &str, message: &str, code: ErrorCode) -> Failure {
    let is_part = |char: char| char.is_alphanumeric() || matches!(char, '.' | '_' | '-');
    let subject = operation.rsplit(' ').next().unwrap_or_default();
    let names_subject = message.split(|char| !is_part(char)).any(|word| word == subject);
    let is_about_user = matches!(
        code,
        ErrorCode::AuthenticationFailed | ErrorCode::UnknownUser | ErrorCode::UserExists
    );
    let text = match message {
        "" => format!("{operation}: {code}"),
        _ if names_subject || is_about_user => message.to_owned(),
        _ => format!("{operation}: {message}"),
    };
    Failure::with_code(&text, Some(code))
}

/// Describes why a record was not delivered.
pub fn undelivered(error: &SendError) -> String {
    if let SendError::RecordTooLarge { topic, bytes, .. } = error {
        return format!(
            "a record of {bytes} bytes is too large for topic {topic}; its max.message.bytes raises the limit, up to 64 MiB"
        );
    }
    if let SendError::Refused { code: ErrorCode::InvalidRecord, message, .. } = error
        && let Some(part) = ["key", "value"]
            .into_iter()
            .find(|part| message.contains(&format!("the {part} has no schema id")))
    {
        return format!("{error}\n  hint: `--{part}-schema` encodes JSON with a registered schema");
    }
    // The broker names the right on the cluster that Kafka has for this, but the usual one is that
    // on a topic.
    if matches!(error, SendError::NoProducerId { .. })
        && error.code() == Some(ErrorCode::NotAuthorized)
    {
        return "this user may write to no topic; an admin allows it with `thalweg user grant NAME --write TOPIC`".to_owned();
    }
    let SendError::DeadlinePassed { topic, partition, waited_ms, maybe_stored, last, .. } = error
    else {
        return error.to_string();
    };
    let tried = values::span(Duration::from_millis(*waited_ms));
    let stored = if *maybe_stored {
        "it may be stored or not: read before you send it again"
    } else {
        "it is not stored"
    };
    format!(
        "not delivered to partition {partition} of topic {topic}: {last} (tried for {tried}); {stored}"
    )
}

/// Adds advice if TLS has failed, if the login has failed or is missing, or if the message names an
/// advertised address that cannot be reached. A broker runs at the user's address then, so the
/// advice to start one is removed.
pub fn with_connection_hint(text: &str) -> String {
    let (text, hint) = match (remedy::split(text), advertised::hint(text)) {
        (Some((cause, hint)), _) => (cause, hint.to_owned()),
        (None, Some(hint)) => (text.to_owned(), hint),
        (None, None) if text.contains(&format!("{ANONYMOUS} lacks the right")) => {
            (text.to_owned(), remedy::LOG_IN.to_owned())
        }
        (None, None) => return text.to_owned(),
    };
    format!("{}\n  hint: {hint}", text.replace(&format!("\n  hint: {UNREACHABLE}"), ""))
}

/// The warning about an outage during which the consumer keeps retrying.
pub fn trying_on(error: ConsumeError) -> String {
    let text = Failure::from(error).into_text();
    with_connection_hint(&format!("{}; trying on", text.lines().next().unwrap_or_default()))
}

/// The error for a request without an answer.
fn unreachable(last: &CallError, waited_ms: u64) -> Failure {
    let tried = values::span(Duration::from_millis(waited_ms));
    let text = format!("{} (tried for {tried})", reason(last));
    Failure::with_hint(FailureKind::of_call(last), &text, Some(hint_after_timeout(last)))
}

/// Advice for an error code.
fn hint(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::UnknownTopic => Some(
            "`thalweg topic list` shows what there is, `thalweg topic create NAME` creates one",
        ),
        ErrorCode::TopicExists => Some("`thalweg topic describe NAME` shows it"),
        ErrorCode::UnknownGroup => Some("`thalweg group list` shows what there is"),
        ErrorCode::UnknownTransactionalId => {
            Some("`thalweg transaction list --all` shows what there is")
        }
        ErrorCode::GroupNotEmpty => Some("`thalweg group describe GROUP` shows its members"),
        ErrorCode::InstanceInUse => {
            Some("end the other one, or give this one another name (`--instance`)")
        }
        ErrorCode::Corrupt => Some(
            "`thalweg log verify PATH` on the broker's machine says more, or for a tiered topic `thalweg remote verify --records`",
        ),
        _ => None,
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        match &error {
            AdminError::Config(error) => Self::Usage(error.to_string()),
            AdminError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            AdminError::Refused { operation, code, message } => refusal(operation, message, *code),
            _ => Self::with_code(&error.to_string(), error.code()),
        }
    }
}

impl From<CommitError> for Failure {
    fn from(error: CommitError) -> Self {
        match &error {
            CommitError::Config(error) => Self::Usage(error.to_string()),
            CommitError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            _ => Self::with_code(&error.to_string(), error.code()),
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::Usage(match error {
            ConfigError::KeyPassword { reason } => {
                format!("{reason}\n  hint: --key-password-file FILE names a file with the password")
            }
            error => error.to_string(),
        })
    }
}

impl From<SendError> for Failure {
    fn from(error: SendError) -> Self {
        match &error {
            SendError::Config(error) => Self::Usage(error.to_string()),
            _ => Self::not_sent(&undelivered(&error), &error),
        }
    }
}

impl From<TransactionError> for Failure {
    fn from(error: TransactionError) -> Self {
        match error {
            TransactionError::Config(error) => error.into(),
            TransactionError::Unknown { id, reason, .. } => Self::with_hint(
                FailureKind::OutcomeUnknown,
                &format!("the transaction of {id} may be committed or not: {reason}"),
                Some(
                    "`thalweg transaction describe ID` shows the outcome, until the id is used again",
                ),
            ),
            // The hint for an unknown transactional id does not fit a producer.
            error => Self::new(FailureKind::of_code(error.code()), error.to_string()),
        }
    }
}

impl From<FlushError> for Failure {
    fn from(error: FlushError) -> Self {
        Self::not_sent(&error.to_string(), &error.first)
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        Self::from_error(error)
    }
}

impl From<ConsumeError> for Failure {
    fn from(error: ConsumeError) -> Self {
        match &error {
            ConsumeError::Config(error) => Self::Usage(error.to_string()),
            ConsumeError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            ConsumeError::Refused { operation, code, message } => {
                refusal(operation, message, *code)
            }
            ConsumeError::OffsetOutOfRange { .. } => Self::with_hint(
                FailureKind::Refused(ErrorCode::OffsetOutOfRange),
                &error.to_string(),
                Some(FROM_BEGINNING),
            ),
            _ => Self::with_code(&error.to_string(), error.code()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_name_their_subject_once() {
        let text =
            |operation, message| refusal(operation, message, ErrorCode::InvalidRequest).into_text();
        assert_eq!(text("describe topic a", "there is no topic \"a\""), "there is no topic \"a\"");
        let elected = text("elect a leader of topic a", "broker 9 has no replica");
        assert_eq!(elected, "elect a leader of topic a: broker 9 has no replica");
        assert!(text("list topics", "").starts_with("list topics: "));
    }

    #[test]
    fn refusal_without_a_login_says_what_bypasses_contexts() {
        let hinted =
            |user| with_connection_hint(&format!("{user} lacks the right read on topic a"));
        assert!(hinted(ANONYMOUS).contains("THALWEG_BROKER"));
        assert!(!hinted("billing").contains("hint"));
    }

    #[test]
    fn hint_depends_on_whether_a_broker_answered() {
        let text = |last| {
            let operation = "list topics".to_owned();
            let attempts = 3;
            let waited_ms = 2000;
            Failure::from(AdminError::Unreachable { operation, attempts, waited_ms, last })
                .into_text()
        };
        let address = "127.0.0.1:1".to_owned();
        let reason = "Connection refused".to_owned();
        let silent = text(CallError::Connect { address, reason });
        assert!(silent.starts_with("nobody listens on 127.0.0.1:1 (tried for 2 s)\n"), "{silent}");
        assert!(silent.contains("is a broker running there?"), "{silent}");
        let answered = text(CallError::NoLeader);
        assert!(answered.contains("`thalweg cluster status`"), "{answered}");
    }
}
