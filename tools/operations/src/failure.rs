//! The errors of operations and commands, and the hints for the errors of the client library.
//!
//! A [`Failure`] keeps its cause, its subject and its hints apart. The command line, the HTTP API
//! and the console join them to a message, each in its own terms.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io;
use std::time::Duration;

use thalweg_client::{
    AdminError, CallError, CommitError, ConfigError, ConsumeError, ErrorCode, FlushError,
    RefusalDetail, SendError, TransactionError,
};
use thalweg_tls::FileError;

use crate::failure_kind::FailureKind;
use crate::remedy::UNREACHABLE;
use crate::wording::Wording;
use crate::{advertised, remedy, values};

/// Why an operation or a command has failed.
#[derive(Clone, Debug)]
pub enum Failure {
    /// The command line or the request is wrong; exit code 2.
    Usage(Box<FailureDetails>),
    /// The operation failed; exit code 1.
    Failed(FailureKind, Box<FailureDetails>),
    /// The error was logged already; only the exit code is left to report.
    Logged(u8),
    /// The reader of the output is gone, as in `thalweg consume … | head`: no error.
    OutputClosed,
}

/// The parts of a failure's message.
#[derive(Clone, Debug)]
pub struct FailureDetails {
    cause: Wording,
    subject: Option<FailureSubject>,
    /// The remedies, each of which gets a line.
    hints: Vec<Wording>,
    /// The lines below the hints, such as the end of a log.
    postscripts: Vec<String>,
    /// The codes of the verdict that has refused the operation.
    codes: BTreeSet<&'static str>,
}

/// The subjects for which the command line has further advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailureSubject {
    UnknownTopic(String),
    /// An address that the cluster advertises, and that this process has never reached.
    UnreachedAddress(String),
    /// A client without a login, which lacks a right.
    AnonymousUser,
}

impl FailureDetails {
    fn new(cause: Wording) -> Box<Self> {
        let codes = BTreeSet::new();
        Box::new(Self { cause, subject: None, hints: Vec::new(), postscripts: Vec::new(), codes })
    }

    fn into_wording(self) -> Wording {
        let hints = self.hints.into_iter().map(|hint| hint.after("\n  hint: "));
        let postscripts = self.postscripts.into_iter().map(|line| Wording::from(line).after("\n"));
        hints.chain(postscripts).fold(self.cause, |message, line| message.followed_by(&line))
    }
}

impl Failure {
    pub fn new(kind: FailureKind, cause: impl Into<Wording>) -> Self {
        Self::Failed(kind, FailureDetails::new(cause.into()))
    }

    /// A failure whose cause quotes a broker or the client library.
    pub fn quoting(kind: FailureKind, text: &str) -> Self {
        // Such a text has one line, unless a name in it has a line break.
        let text = &*values::printable(text);
        let is_denied = kind == FailureKind::Refused(ErrorCode::NotAuthorized);
        let subject = if is_denied && advertised::has_anonymous_connection() {
            Some(FailureSubject::AnonymousUser)
        } else {
            advertised::unreached_address(text).map(FailureSubject::UnreachedAddress)
        };
        Self::new(kind, text).change(|details| details.subject = subject)
    }

    /// Takes the subject or the remedy from the detail of the client library's error.
    #[must_use]
    pub fn with_detail(self, detail: Option<RefusalDetail>) -> Self {
        match detail {
            // The library's own message has a remedy that names the methods of its builder.
            Some(RefusalDetail::Security { problem, reason, .. }) => {
                Self::new(self.kind(), &*values::printable(&reason))
                    .with_hint(remedy::of_security(problem))
            }
            Some(RefusalDetail::UnknownTopic(name)) => {
                self.about(FailureSubject::UnknownTopic(name))
            }
            Some(RefusalDetail::UnknownQueue) => {
                self.without_hints().with_hint("`thalweg queue list` shows what there is")
            }
            Some(RefusalDetail::Record { key_lacks_schema_id: true, .. }) => {
                self.with_hint("`--key-schema` encodes JSON with a registered schema")
            }
            Some(RefusalDetail::Record { value_lacks_schema_id: true, .. }) => {
                self.with_hint("`--value-schema` encodes JSON with a registered schema")
            }
            _ => self,
        }
    }

    /// A failure without a known cause, which the HTTP API reports as an error of the server.
    pub fn failed(text: impl Into<Wording>) -> Self {
        Self::new(FailureKind::Other, text)
    }

    pub fn usage(text: impl Into<Wording>) -> Self {
        Self::Usage(FailureDetails::new(text.into()))
    }

    /// A failure with the message of `error`, and without a known cause.
    pub fn from_error(error: impl Display) -> Self {
        Self::failed(error.to_string())
    }

    /// The error for a partition that is not among the `count` partitions of a topic.
    pub fn no_partition(topic: &str, partition: impl Display, count: usize) -> Self {
        let existing = match count.saturating_sub(1) {
            0 => "partition 0".to_owned(),
            last => format!("0 to {last}"),
        };
        let text = format!("topic {topic} has no partition {partition}, only {existing}");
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

    pub fn subject(&self) -> Option<&FailureSubject> {
        self.details()?.subject.as_ref()
    }

    /// The codes of the verdict that has refused the operation.
    pub fn codes(&self) -> BTreeSet<&'static str> {
        self.details().map_or_default(|details| details.codes.clone())
    }

    /// Changes the cause of an operation that has failed, and keeps the hints.
    #[must_use]
    pub fn map_text(mut self, change: impl Fn(String) -> String) -> Self {
        if let Self::Failed(_, details) = &mut self {
            details.cause = details.cause.clone().map(change);
        }
        self
    }

    #[must_use]
    pub fn about(self, subject: FailureSubject) -> Self {
        self.change(|details| details.subject = Some(subject))
    }

    #[must_use]
    pub fn with_codes(self, codes: BTreeSet<&'static str>) -> Self {
        self.change(|details| details.codes = codes)
    }

    #[must_use]
    pub fn with_hint(self, hint: impl Into<Wording>) -> Self {
        self.with_hints([hint])
    }

    #[must_use]
    pub fn with_hints(self, hints: impl IntoIterator<Item = impl Into<Wording>>) -> Self {
        self.change(|details| details.hints.extend(hints.into_iter().map(Into::into)))
    }

    /// Adds a hint that is more likely to help than the others.
    #[must_use]
    pub fn with_first_hint(self, hint: impl Into<Wording>) -> Self {
        self.change(|details| details.hints.insert(0, hint.into()))
    }

    #[must_use]
    pub fn without_hints(self) -> Self {
        self.change(|details| details.hints.clear())
    }

    /// Adds lines below the hints.
    #[must_use]
    pub fn with_postscript(self, lines: impl Into<String>) -> Self {
        self.change(|details| details.postscripts.push(lines.into()))
    }

    /// Adds the advice of the command line for a missing login, and for an advertised address that
    /// cannot be reached. A broker runs at the user's address then, so the advice to start one
    /// goes.
    #[must_use]
    pub fn with_connection_hint(self) -> Self {
        let hint = match self.subject() {
            Some(FailureSubject::UnreachedAddress(address)) => advertised::hint(address),
            Some(FailureSubject::AnonymousUser) => remedy::LOG_IN.to_owned(),
            Some(FailureSubject::UnknownTopic(_)) | None => return self,
        };
        self.change(|details| details.hints.retain(|hint| *hint != UNREACHABLE)).with_hint(hint)
    }

    /// The whole message, in both forms.
    pub fn into_wording(self) -> Wording {
        match self {
            Self::Usage(details) | Self::Failed(_, details) => details.into_wording(),
            Self::Logged(_) => "the log says why".into(),
            Self::OutputClosed => "nobody reads the output any more".into(),
        }
    }

    /// The whole message for the command line.
    pub fn into_text(self) -> String {
        self.into_wording().to_string()
    }

    /// The whole message for the command line, with the [advice](Self::with_connection_hint) about
    /// its connection.
    pub fn into_advised_text(self) -> String {
        self.with_connection_hint().into_text()
    }

    fn details(&self) -> Option<&FailureDetails> {
        match self {
            Self::Usage(details) | Self::Failed(_, details) => Some(details),
            Self::Logged(_) | Self::OutputClosed => None,
        }
    }

    fn change(mut self, change: impl FnOnce(&mut FailureDetails)) -> Self {
        if let Self::Usage(details) | Self::Failed(_, details) = &mut self {
            change(details);
        }
        self
    }

    fn with_code(text: &str, code: Option<ErrorCode>) -> Self {
        Self::quoting(FailureKind::of_code(code), text).with_hints(code.and_then(hint))
    }
}

fn kind_of_send(error: &SendError) -> FailureKind {
    match error {
        _ if error.maybe_stored() => FailureKind::OutcomeUnknown,
        SendError::RecordTooLarge { .. } => FailureKind::Refused(ErrorCode::BatchTooLarge),
        SendError::DeadlinePassed { .. } => FailureKind::Unavailable,
        SendError::NoMetadata { last, .. } | SendError::NoProducerId { last, .. } => {
            FailureKind::of_call(last)
        }
        _ => FailureKind::of_code(error.code()),
    }
}

fn hint_for_send(error: &SendError) -> Option<&'static str> {
    match error {
        SendError::DeadlinePassed { maybe_stored: true, .. } => Some(NOT_READY),
        _ => error.code().and_then(hint),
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

const FROM_BEGINNING: &str = "`--from beginning` reads from the first record that is still there";

pub(crate) const LIST_GROUPS: &str = "`thalweg group list` shows what there is";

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
fn hint_after_timeout(last: &CallError) -> Wording {
    let hint = match last {
        CallError::NoController { .. } => NO_CONTROLLER,
        CallError::NoMajority { .. } => NO_MAJORITY,
        CallError::Refused { error, .. } if matches!(error.code, ErrorCode::StorageOffline) => {
            NO_STORAGE
        }
        CallError::Refused { .. } | CallError::NoLeader | CallError::NoCoordinator => NOT_READY,
        CallError::Unsupported { .. } => OTHER_RELEASE,
        _ => return UNREACHABLE,
    };
    hint.into()
}

/// Describes a failed request in one sentence.
pub fn reason(error: &CallError) -> String {
    match error {
        CallError::Refused { error, .. } if !error.message.is_empty() => error.message.clone(),
        CallError::Security { reason, .. } => reason.clone(),
        CallError::TimedOut { address, .. } => format!("no answer from {address}"),
        error => error.to_string(),
    }
}

/// Formats an error that a broker returned. Prefixes the operation unless the broker's message
/// names the subject, which is the last word of `operation`.
fn refusal(operation: &str, message: &str, code: ErrorCode) -> Failure {
    let names_subject =
        operation.rsplit(' ').next().is_some_and(|it| values::mentions(message, it));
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

/// The failure of a record that was not delivered, without the general hint for its error code.
pub fn undelivered(error: &SendError) -> Failure {
    Failure::quoting(kind_of_send(error), &why_undelivered(error)).with_detail(error.detail())
}

fn why_undelivered(error: &SendError) -> String {
    if let SendError::RecordTooLarge { topic, bytes, .. } = error {
        return format!(
            "a record of {bytes} bytes is too large for topic {topic}; its max.message.bytes raises the limit, up to 64 MiB"
        );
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

/// The warning about an outage during which the consumer keeps retrying.
pub fn trying_on(error: ConsumeError) -> String {
    let failure = Failure::from(error);
    // Only a refused login needs the user; the other hints are for a command that has ended.
    let is_refused = failure.kind() == FailureKind::Refused(ErrorCode::AuthenticationFailed);
    let failure = if is_refused { failure } else { failure.without_hints() };
    failure.map_text(|cause| format!("{cause}; trying on")).into_advised_text()
}

/// The error for a request without an answer.
fn unreachable(last: &CallError, waited_ms: u64) -> Failure {
    let tried = values::span(Duration::from_millis(waited_ms));
    let text = format!("{} (tried for {tried})", reason(last));
    let failure = Failure::quoting(FailureKind::of_call(last), &text).with_detail(last.detail());
    let has_remedy = failure.details().is_some_and(|details| !details.hints.is_empty());
    if has_remedy { failure } else { failure.with_hint(hint_after_timeout(last)) }
}

/// Advice for an error code.
fn hint(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::UnknownTopic => Some(
            "`thalweg topic list` shows what there is, `thalweg topic create NAME` creates one",
        ),
        ErrorCode::TopicExists => Some("`thalweg topic describe NAME` shows it"),
        ErrorCode::UnknownGroup => Some(LIST_GROUPS),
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
            AdminError::Config(error) => Self::usage(error.to_string()),
            AdminError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            AdminError::Refused { operation, code, message, .. } => {
                refusal(operation, message, *code).with_detail(error.detail())
            }
            _ => Self::with_code(&error.to_string(), error.code()).with_detail(error.detail()),
        }
    }
}

impl From<CommitError> for Failure {
    fn from(error: CommitError) -> Self {
        match &error {
            CommitError::Config(error) => Self::usage(error.to_string()),
            CommitError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            _ => Self::with_code(&error.to_string(), error.code()).with_detail(error.detail()),
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        match error {
            ConfigError::KeyPassword { reason } => Self::usage(reason)
                .with_hint("--key-password-file FILE names a file with the password"),
            error => Self::usage(error.to_string()),
        }
    }
}

impl From<SendError> for Failure {
    fn from(error: SendError) -> Self {
        match &error {
            SendError::Config(error) => Self::usage(error.to_string()),
            _ => undelivered(&error).with_hints(hint_for_send(&error)),
        }
    }
}

impl From<TransactionError> for Failure {
    fn from(error: TransactionError) -> Self {
        match error {
            TransactionError::Config(error) => error.into(),
            TransactionError::Unknown { id, reason, .. } => Self::quoting(
                FailureKind::OutcomeUnknown,
                &format!("the transaction of {id} may be committed or not: {reason}"),
            )
            .with_hint(
                "`thalweg transaction describe ID` shows the outcome, until the id is used again",
            ),
            // The hint for an unknown transactional id does not fit a producer.
            error => Self::quoting(FailureKind::of_code(error.code()), &error.to_string())
                .with_detail(error.detail()),
        }
    }
}

impl From<FlushError> for Failure {
    fn from(error: FlushError) -> Self {
        Self::quoting(kind_of_send(&error.first), &error.to_string())
            .with_detail(error.first.detail())
            .with_hints(hint_for_send(&error.first))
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
            ConsumeError::Config(error) => Self::usage(error.to_string()),
            ConsumeError::Unreachable { last, waited_ms, .. } => unreachable(last, *waited_ms),
            ConsumeError::Refused { operation, code, message, .. } => {
                refusal(operation, message, *code).with_detail(error.detail())
            }
            ConsumeError::OffsetOutOfRange { .. } => {
                Self::new(FailureKind::Refused(ErrorCode::OffsetOutOfRange), error.to_string())
                    .with_hint(FROM_BEGINNING)
            }
            _ => Self::with_code(&error.to_string(), error.code()).with_detail(error.detail()),
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::SecurityProblem;

    use super::*;

    #[test]
    fn no_remedy_of_the_library_reaches_the_user() {
        for &problem in SecurityProblem::ALL {
            let address = "a:1".to_owned();
            let reason = "the cause".to_owned();
            let last = CallError::Security { address, problem, reason };
            let error = SendError::NoProducerId { waited_ms: 0, last };
            let message = Failure::from(error).into_wording();
            for form in [message.to_string(), message.for_http()] {
                assert!(form.starts_with("the cause\n  hint: "), "{form}");
                assert!(!form.contains("::"), "{form}");
            }
        }
    }

    #[test]
    fn subject_and_hints_survive_a_change_of_the_cause() {
        let subject = FailureSubject::UnknownTopic("a".to_owned());
        let failure = Failure::failed("lost").about(subject.clone()).with_hint(UNREACHABLE);
        let failure = failure.with_postscript("the end").map_text(|cause| format!("a is {cause}"));
        assert_eq!(failure.subject(), Some(&subject));
        assert_eq!(
            failure.with_first_hint("wait").into_wording().for_http(),
            "a is lost\n  hint: wait\n  hint: is a broker running there?\nthe end"
        );
    }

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
