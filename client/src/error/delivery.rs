//! The causes behind a record that is late, or whose outcome is unknown.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::ApiError;

use super::{CallError, RefusalDetail};

/// The reason why an attempt to deliver a batch has failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeliveryError {
    /// A broker has refused the batch, or the request for a producer id.
    #[error("{error} ({})", error.code)]
    Refused {
        /// The broker's error.
        error: ApiError,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// A request has failed as a whole.
    #[error(transparent)]
    Call(CallError),
    /// The partition has no leader.
    #[error(
        "{}the partition has no leader, and `thalweg cluster check` says why",
        last.as_ref().map_or_default(|last| format!("{last}; "))
    )]
    NoLeader {
        /// The error before that, if there is one.
        last: Option<Box<Self>>,
    },
    /// The batch was sent, and the leader has not acknowledged it.
    #[error("no acknowledgement yet; the leader may be waiting for in-sync replicas")]
    NoAcknowledgement,
    /// The batch was not sent, because no broker has responded.
    #[error("no response from any broker yet")]
    NoResponse,
    /// An earlier batch of the partition was given up without a response.
    #[error("an earlier batch was given up, and it is not known which batches were stored")]
    EarlierBatchLost,
    /// The broker expects another sequence number, after an attempt without a response.
    #[error(
        "its sequence contradicts the broker's state of this producer, and an earlier attempt had no response"
    )]
    OutOfSequence,
    /// The producer ended while the batch was in flight.
    #[error("the producer ended before the response came")]
    ProducerEnded,
}

impl DeliveryError {
    /// Whether another attempt may succeed.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Refused { error, .. } => error.is_temporary(),
            Self::Call(error) => error.is_temporary(),
            _ => true,
        }
    }

    /// The broker's error code, if a broker has refused the attempt.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { error, .. } => Some(error.code),
            Self::Call(error) => error.code(),
            _ => None,
        }
    }

    pub(crate) const fn refused(error: ApiError) -> Self {
        Self::Refused { error, detail: None }
    }

    /// The error as the refusal of a batch.
    pub(crate) fn to_refusal(&self) -> (ApiError, Option<RefusalDetail>) {
        let (code, detail) = match self {
            Self::Refused { error, detail } => return (error.clone(), detail.clone()),
            Self::Call(CallError::TooLarge { .. }) => (Some(ErrorCode::BatchTooLarge), None),
            Self::Call(CallError::Unsupported { .. }) => {
                (Some(ErrorCode::UnsupportedVersion), None)
            }
            Self::Call(error) => (error.code(), error.detail()),
            _ => (None, None),
        };
        (ApiError::new(code.unwrap_or(ErrorCode::OutcomeUnknown), self.to_string()), detail)
    }
}
