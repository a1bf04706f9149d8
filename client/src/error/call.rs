//! Errors of a single request to a broker.

use thalweg_protocol::native::ApiError;
use thalweg_protocol::{BrokerId, ErrorCode, Retry};

use super::{ConfigError, RefusalDetail, SecurityProblem};
use crate::attendance::VoterAttendance;

/// The reason why a single request to a broker failed.
///
/// ```
/// use thalweg_client::{ApiError, CallError, ErrorCode};
///
/// fn storage_is_full(error: &CallError) -> bool {
///     matches!(
///         error,
///         CallError::Refused { error: ApiError { code: ErrorCode::StorageFull, .. }, .. }
///     )
/// }
/// # assert!(CallError::NoLeader.is_temporary() && !storage_is_full(&CallError::NoLeader));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The connection could not be opened.
    #[error("{}", no_connection(address, reason))]
    Connect {
        /// The broker's address.
        address: String,
        /// The system's error message.
        reason: String,
    },
    /// The handshake failed.
    #[error("handshake with {address} failed: {reason}")]
    Handshake {
        /// The broker's address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// Client and broker do not agree on TLS or the login. Operations report it as a refusal with
    /// [`ErrorCode::AuthenticationFailed`].
    #[error("{reason}; {}", problem.remedy())]
    Security {
        /// The broker's address.
        address: String,
        /// The kind of problem.
        problem: SecurityProblem,
        /// The cause, as a sentence that names the broker.
        reason: String,
    },
    /// The broker runs a release before 0.6.0. Operations report it as a refusal with
    /// [`ErrorCode::UnsupportedVersion`].
    #[error(
        "the broker at {address} runs release {release}, and this client needs 0.6.0 or later: upgrade the broker, or use a client of its release"
    )]
    BrokerTooOld {
        /// The broker's address.
        address: String,
        /// The release that it runs.
        release: String,
    },
    /// Client and broker support no common version of the request.
    #[error(
        "{address} and this client have no common version of request {api}: update the older one"
    )]
    Unsupported {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
    },
    /// The connection was lost before the response arrived.
    #[error("connection to {address} lost before the response to {api}: {reason}")]
    Lost {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
        /// The cause.
        reason: String,
        /// Whether the request may have reached the broker.
        sent: bool,
    },
    /// The response did not arrive in time.
    #[error("{address} did not respond to {api} within {waited_ms} ms")]
    TimedOut {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
        /// The time since the request was sent, in milliseconds.
        waited_ms: u64,
    },
    /// The broker has failed repeatedly and is not contacted for a while. Displays the last
    /// failure, which names the cause.
    #[error("{last}")]
    Resting {
        /// The broker's address.
        address: String,
        /// The number of consecutive failures.
        failures: u32,
        /// The remaining pause, in milliseconds.
        rest_ms: u64,
        /// The last error.
        last: Box<Self>,
    },
    /// The response is malformed.
    #[error("the response of {address} to {api} cannot be decoded: {reason}")]
    Undecodable {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
        /// The decoding error.
        reason: String,
    },
    /// This program lacks the feature that it needs to read the response.
    #[error(transparent)]
    Config(ConfigError),
    /// The request exceeds the broker's size limit.
    #[error("request {api} has {bytes} bytes, more than the {bytes_max} that {address} accepts")]
    TooLarge {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
        /// The size of the request in bytes.
        bytes: usize,
        /// The broker's limit in bytes.
        bytes_max: usize,
    },
    /// The connection has as many requests in flight as the broker allows.
    #[error("{in_flight} requests are in flight to {address}, which is its limit")]
    Busy {
        /// The broker's address.
        address: String,
        /// The number of requests in flight.
        in_flight: usize,
    },
    /// The broker refused the request as a whole.
    #[error("{address} refused {api}: {error} ({})", error.code)]
    Refused {
        /// The broker's address.
        address: String,
        /// The request.
        api: &'static str,
        /// The broker's error.
        error: ApiError,
    },
    /// Only the controller can execute the request, and it does not respond.
    #[error("the controller, broker {broker} at {address}, does not answer")]
    NoController {
        /// The controller.
        broker: BrokerId,
        /// Its address.
        address: String,
    },
    /// The request needs a majority of the voters, and too few of them respond.
    #[error("no majority: {attendance}")]
    NoMajority {
        /// The voters that respond, and those that do not.
        attendance: VoterAttendance,
    },
    /// The partition's leader is not known.
    #[error("the leader of the partition is not known")]
    NoLeader,
    /// The group's coordinator is not known, or it does not know the member yet.
    #[error("the coordinator of the group is not known")]
    NoCoordinator,
    /// The client, producer or consumer was closed.
    #[error("closed")]
    Closed,
}

/// Describes the most frequent causes without socket terms.
fn no_connection(address: &str, reason: &str) -> String {
    if reason.starts_with("Connection refused") {
        return format!("nobody listens on {address}");
    }
    if reason.starts_with("failed to lookup address") {
        return format!("the host of {address} cannot be found");
    }
    let reason = reason.split(" (os error").next().unwrap_or(reason);
    format!("cannot connect to {address}: {reason}")
}

impl CallError {
    pub(crate) fn security(address: &str, problem: SecurityProblem, reason: String) -> Self {
        Self::Security { address: address.to_owned(), problem, reason }
    }

    /// Whether the same request may succeed later.
    pub fn is_temporary(&self) -> bool {
        self.retry() != Retry::Never
    }

    /// Whether and how to retry.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Connect { .. }
            | Self::Handshake { .. }
            | Self::Resting { .. }
            | Self::NoController { .. }
            | Self::NoMajority { .. }
            | Self::NoLeader
            | Self::NoCoordinator
            | Self::Lost { sent: false, .. } => Retry::AfterRefresh,
            Self::Busy { .. } => Retry::Later,
            Self::Lost { .. } | Self::TimedOut { .. } | Self::Undecodable { .. } => {
                Retry::SameSequence
            }
            Self::Refused { error, .. } => error.code.retry(),
            Self::Security { .. }
            | Self::BrokerTooOld { .. }
            | Self::Unsupported { .. }
            | Self::Config(_)
            | Self::TooLarge { .. }
            | Self::Closed => Retry::Never,
        }
    }

    /// The broker's error code, if a broker refused the request;
    /// [`ErrorCode::AuthenticationFailed`] if TLS or the login failed for good.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { error, .. } => Some(error.code),
            Self::Security { .. } => Some(ErrorCode::AuthenticationFailed),
            Self::BrokerTooOld { .. } => Some(ErrorCode::UnsupportedVersion),
            _ => None,
        }
    }

    /// The kind of problem, if TLS or the login failed for good.
    pub const fn security_problem(&self) -> Option<SecurityProblem> {
        match self {
            Self::Security { problem, .. } => Some(*problem),
            _ => None,
        }
    }

    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        let Self::Security { problem, reason, .. } = self else { return None };
        Some(RefusalDetail::Security { problem: *problem, reason: reason.clone() })
    }

    /// The error as a refusal, if a broker has refused the request or this client for good.
    pub(crate) fn final_refusal(&self) -> Option<ApiError> {
        match self {
            Self::Refused { error, .. } if !error.code.is_retriable() => Some(error.clone()),
            Self::Security { .. } => {
                Some(ApiError::new(ErrorCode::AuthenticationFailed, self.to_string()))
            }
            Self::BrokerTooOld { .. } => {
                Some(ApiError::new(ErrorCode::UnsupportedVersion, self.to_string()))
            }
            _ => None,
        }
    }
}
