//! The errors of commands: their messages and exit codes.

use std::io;
use std::process::ExitCode;
use std::time::Duration;

use thalweg_client::{
    AdminError, CallError, CommitError, ConfigError, ConsumeError, ErrorCode, FlushError,
    SendError, TransactionError,
};

use crate::stderr::note;
use crate::{advertised, remedy, values};

/// Why a command has failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The command line is wrong; exit code 2.
    Usage(String),
    /// The operation failed; exit code 1.
    Failed(String),
    /// The error was logged already; only the exit code is left to report.
    Logged(u8),
    /// The reader of the output is gone, as in `thalweg consume … | head`: no error.
    OutputClosed,
}

impl Failure {
    pub(crate) fn failed(text: impl Into<String>) -> Self {
        Self::Failed(text.into())
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::Usage(text.into())
    }

    /// Prints the message on standard error, and returns the exit code.
    pub(crate) fn report(&self) -> ExitCode {
        let (text, code) = match self {
            Self::OutputClosed => return ExitCode::SUCCESS,
            Self::Logged(code) => return ExitCode::from(*code),
            Self::Failed(text) => (text, 1),
            Self::Usage(text) => (text, 2),
        };
        note(&format!("error: {}", with_connection_hint(text)));
        ExitCode::from(code)
    }

    /// For programs whose log is in JSON: logs the message, so that every line on standard error is JSON.
    pub(crate) fn logged(self) -> Self {
        let (text, code) = match self {
            Self::Failed(text) => (text, 1),
            Self::Usage(text) => (text, 2),
            other => return other,
        };
        tracing::error!("{text}");
        Self::Logged(code)
    }

    /// The message.
    pub(crate) fn into_text(self) -> String {
        match self {
            Self::Usage(text) | Self::Failed(text) => text,
            Self::Logged(_) => "the log says why".to_owned(),
            Self::OutputClosed => "nobody reads the output any more".to_owned(),
        }
    }

    fn with_hint(text: &str, hint: Option<&str>) -> Self {
        Self::Failed(hint.map_or_else(|| text.to_owned(), |hint| format!("{text}\n  hint: {hint}")))
    }
}

/// Only errors of standard output are converted this way; errors of files have messages with their names.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::OutputClosed,
            _ => Self::Failed(format!("cannot write the output: {error}")),
        }
    }
}

const UNREACHABLE: &str =
    "is a broker running there? `thalweg serve` starts one; --broker HOST:PORT names another";

const OTHER_RELEASE: &str = "`thalweg cluster status` shows the release of each broker";

const NOT_READY: &str =
    "`thalweg cluster status` shows whether the controller and all leaders are there";

const NO_CONTROLLER: &str = "only that broker changes topics and elects leaders: start it again; if its disk is \
     lost, let another one take over with `thalweg cluster recover`";

/// The way out of a lost majority.
pub(crate) const NO_MAJORITY: &str = "start the voters that are down, or mend the network to them; only if their \
     disks are lost, let a remaining broker take over: see `thalweg cluster recover --help`";

/// Advice after a timeout. A broker that has answered is running.
const fn silence(last: &CallError) -> &'static str {
    match last {
        CallError::NoController { .. } => NO_CONTROLLER,
        CallError::NoMajority { .. } => NO_MAJORITY,
        CallError::Refused { .. } | CallError::NoLeader | CallError::NoCoordinator => NOT_READY,
        CallError::Unsupported { .. } => OTHER_RELEASE,
        _ => UNREACHABLE,
    }
}

/// Describes a failed request in one sentence.
pub(crate) fn reason(error: &CallError) -> String {
    match error {
        CallError::Refused { error, .. } if !error.message.is_empty() => error.message.clone(),
        CallError::TimedOut { address, .. } => format!("no answer from {address}"),
        error => error.to_string(),
    }
}

/// Formats an error that a broker returned. Prefixes the operation unless the broker's message names the subject, which is
/// the last word of `operation`.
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
    Failure::with_hint(&text, hint(code))
}

/// Describes why a record was not delivered.
pub(crate) fn undelivered(error: &SendError) -> String {
    if let SendError::RecordTooLarge { bytes, bytes_max, .. } = error {
        return format!(
            "a record of {bytes} bytes does not fit in a batch of {bytes_max}; `--batch-bytes` raises that, up to \
             max.message.bytes of the topic"
        );
    }
    // The broker names the right on the cluster that Kafka has for this, but the usual one is that on a topic.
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

/// Adds advice if TLS or the login has failed, or if the message names an advertised address that cannot be reached. A broker
/// runs at the user's address then, so the advice to start one is removed.
pub(crate) fn with_connection_hint(text: &str) -> String {
    let (text, hint) = match (remedy::split(text), advertised::hint(text)) {
        (Some((cause, hint)), _) => (cause, hint.to_owned()),
        (None, Some(hint)) => (text.to_owned(), hint),
        (None, None) => return text.to_owned(),
    };
    format!("{}\n  hint: {hint}", text.replace(&format!("\n  hint: {UNREACHABLE}"), ""))
}

/// The warning about an outage during which the consumer keeps retrying.
pub(crate) fn trying_on(error: ConsumeError) -> String {
    let text = Failure::from(error).into_text();
    with_connection_hint(&format!("{}; trying on", text.lines().next().unwrap_or_default()))
}

/// The error for a request without an answer.
fn unreachable(last: &CallError, waited_ms: u64) -> Failure {
    let tried = values::span(Duration::from_millis(waited_ms));
    Failure::with_hint(&format!("{} (tried for {tried})", reason(last)), Some(silence(last)))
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
        ErrorCode::Corrupt => Some("`thalweg log verify PATH` on the broker's machine says more"),
        _ => None,
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        match &error {
            AdminError::Config(error) => Self::Usage(error.to_string()),
            AdminError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            AdminError::Refused { operation, code, message } => refusal(operation, message, *code),
            _ => Self::with_hint(&error.to_string(), error.code().and_then(hint)),
        }
    }
}

impl From<CommitError> for Failure {
    fn from(error: CommitError) -> Self {
        match &error {
            CommitError::Config(error) => Self::Usage(error.to_string()),
            CommitError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            _ => Self::with_hint(&error.to_string(), error.code().and_then(hint)),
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
            SendError::DeadlinePassed { maybe_stored: true, .. } => {
                Self::with_hint(&undelivered(&error), Some(NOT_READY))
            }
            _ => Self::with_hint(&undelivered(&error), error.code().and_then(hint)),
        }
    }
}

impl From<TransactionError> for Failure {
    fn from(error: TransactionError) -> Self {
        match error {
            TransactionError::Config(error) => error.into(),
            TransactionError::Unknown { id, reason, .. } => Self::with_hint(
                &format!("the transaction of {id} may be committed or not: {reason}"),
                Some(
                    "`thalweg transaction describe ID` shows the outcome, until the id is used again",
                ),
            ),
            // The hint for an unknown transactional id does not fit a producer.
            error => Self::Failed(error.to_string()),
        }
    }
}

impl From<FlushError> for Failure {
    fn from(error: FlushError) -> Self {
        let hint = match &error.first {
            SendError::DeadlinePassed { maybe_stored: true, .. } => Some(NOT_READY),
            first => first.code().and_then(hint),
        };
        Self::with_hint(&error.to_string(), hint)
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
                &error.to_string(),
                Some("`--from beginning` reads from the first record that is still there"),
            ),
            _ => Self::with_hint(&error.to_string(), error.code().and_then(hint)),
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
    fn hint_depends_on_whether_a_broker_answered() {
        let text = |last| {
            let (operation, attempts, waited_ms) = ("list topics".to_owned(), 3, 2000);
            Failure::from(AdminError::Unreachable { operation, attempts, waited_ms, last })
                .into_text()
        };
        let (address, reason) = ("127.0.0.1:1".to_owned(), "Connection refused".to_owned());
        let silent = text(CallError::Connect { address, reason });
        assert!(silent.starts_with("nobody listens on 127.0.0.1:1 (tried for 2 s)\n"), "{silent}");
        assert!(silent.contains("is a broker running there?"), "{silent}");
        let answered = text(CallError::NoLeader);
        assert!(answered.contains("`thalweg cluster status`"), "{answered}");
    }
}
