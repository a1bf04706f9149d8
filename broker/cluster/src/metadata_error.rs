//! The reasons why a request to the metadata fails, with the codes on which clients act.

use std::sync::Arc;

use thalweg_protocol::ErrorCode;

use crate::controller::Refusal;
use crate::log::metadata_log::MetadataLogError;
use crate::request::ControllerResponse;

pub type RequestResult = Result<ControllerResponse, MetadataError>;

/// Why a request to the metadata failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum MetadataError {
    /// The controller refused the request; nothing has changed.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The deadline passed while the request was queued. Nothing has changed, and nothing will.
    #[error("{what}: not started within {timeout_ms} ms; nothing was changed")]
    TimedOut {
        what: &'static str,
        /// The timeout of the request, in milliseconds.
        timeout_ms: u128,
    },
    /// The deadline passed while the request was being processed. It may take effect.
    #[error("{what}: not completed within {timeout_ms} ms; it may still take effect")]
    OutcomeUnknown {
        what: &'static str,
        /// The timeout of the request, in milliseconds.
        timeout_ms: u128,
    },
    /// The queue is full; nothing has changed.
    #[error("{what}: the metadata queue is full with {waiting} requests; retry later")]
    Overloaded { what: &'static str, waiting: usize },
    /// The broker is shutting down; nothing has changed.
    #[error("{what}: the broker is stopping")]
    Stopped { what: &'static str },
    /// The metadata log could not store the change.
    #[error(transparent)]
    Log(#[from] Arc<MetadataLogError>),
}

impl MetadataError {
    /// Whether this broker's copy of the metadata and the controller's log have different
    /// histories.
    pub fn is_diverged(&self) -> bool {
        matches!(self, Self::Log(error) if matches!(**error, MetadataLogError::Diverged { .. }))
    }

    /// Whether another broker may be the controller by now. The same request can be sent there.
    pub fn is_lost_lead(&self) -> bool {
        use MetadataLogError::{NotLeader, Unconfirmed};
        matches!(self, Self::Log(error) if matches!(**error, NotLeader | Unconfirmed))
    }

    /// The error code, on which clients act.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Refused(refusal) => refusal.code(),
            Self::TimedOut { .. } => ErrorCode::TimedOut,
            Self::OutcomeUnknown { .. } => ErrorCode::OutcomeUnknown,
            Self::Overloaded { .. } => ErrorCode::Overloaded,
            Self::Stopped { .. } => ErrorCode::ShuttingDown,
            Self::Log(error) => match **error {
                MetadataLogError::Full { .. } => ErrorCode::StorageFull,
                MetadataLogError::TooLarge { .. } => ErrorCode::InvalidRequest,
                MetadataLogError::Replay { .. } => ErrorCode::Internal,
                MetadataLogError::NotLeader => ErrorCode::TimedOut,
                MetadataLogError::Unconfirmed => ErrorCode::OutcomeUnknown,
                _ => ErrorCode::StorageOffline,
            },
        }
    }
}
