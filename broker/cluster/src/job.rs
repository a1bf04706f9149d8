//! The entries of the queue from the handles to the metadata thread.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use thalweg_protocol::BrokerId;
use tokio::sync::oneshot;

use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::request_id::RequestId;
use crate::metadata_error::MetadataError;
use crate::request::{ControllerRequest, ControllerResponse};
use crate::usage::{BrokerFullness, BrokerUsage};

/// The channel for the result of a job.
pub(crate) type JobResultSender<T> = oneshot::Sender<Result<T, MetadataError>>;

/// Work for the metadata thread.
#[derive(Debug)]
pub(crate) struct MetadataJob {
    /// Starts the job, unless the caller has given up.
    pub(crate) state: Arc<JobState>,
    pub(crate) work: Work,
}

pub(crate) enum Work {
    /// Changes the metadata.
    Request {
        id: RequestId,
        request: ControllerRequest,
        answer: JobResultSender<ControllerResponse>,
    },
    /// Reads the data that an observer lacks.
    Read { position: MetadataPosition, bytes_max: usize, answer: JobResultSender<MetadataPart> },
    /// Stores data that the controller has sent.
    TakeOver { part: Option<MetadataPart>, answer: JobResultSender<MetadataPosition> },
    /// Replaces the fullness of the brokers, which later placements weigh.
    Fullness(BTreeMap<BrokerId, BrokerFullness>),
    /// Replaces the sizes of one broker, against which later copies are checked.
    Usage(BrokerUsage),
}

impl fmt::Debug for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Request { request, .. } => request.name(),
            Self::Read { .. } => "Read",
            Self::TakeOver { .. } => "TakeOver",
            Self::Fullness(_) => "Fullness",
            Self::Usage(_) => "Usage",
        })
    }
}

/// Decides whether a request was started or abandoned. Exactly one of the two happens, so that the
/// message "nothing was changed" is always true.
#[derive(Debug, Default)]
pub(crate) struct JobState(AtomicU8);

impl JobState {
    const WAITING: u8 = 0;
    const STARTED: u8 = 1;
    const ABANDONED: u8 = 2;

    /// Starts the request, unless it was abandoned.
    pub(crate) fn start(&self) -> bool {
        self.leave_waiting(Self::STARTED)
    }

    /// Abandons the request, unless it was started.
    pub(crate) fn abandon(&self) -> bool {
        self.leave_waiting(Self::ABANDONED)
    }

    fn leave_waiting(&self, to: u8) -> bool {
        self.0.compare_exchange(Self::WAITING, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}
