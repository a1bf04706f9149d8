//! Requests to the controller. Each is repeated with the same id until it is answered, and is complete once the local
//! metadata image includes its effect.

use std::time::Duration;

use bytes::Bytes;
use thalweg_broker::base::Monotonic;
use thalweg_broker::cluster::{
    ClusterCall, ClusterReply, ControllerRequest, ControllerResponse, METADATA_VERSION,
    MetadataIndex, RequestId,
};
use thalweg_broker::replication::IsrBatch;
use thalweg_protocol::{BrokerId, Retry};

const PAUSE: Duration = Duration::from_millis(50);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The purpose of a request. Except for reservations and those after a restart, at most one request of each kind is open at a time.
#[derive(Clone, Debug, PartialEq)]
pub enum Purpose {
    Register,
    Unfence,
    AfterRestart,
    AssignDirectories,
    ReserveProducerIds,
    ChangeIsr(IsrBatch),
}

impl Purpose {
    fn timeout(&self) -> Duration {
        Duration::from_secs(match self {
            Self::Register | Self::Unfence | Self::AfterRestart | Self::ReserveProducerIds => 10,
            Self::AssignDirectories => 30,
            Self::ChangeIsr(_) => 2,
        })
    }
}

/// A completed request. The response is `None` if the controller refused the request or did not answer in time.
pub type Done = (Purpose, Option<ControllerResponse>);

#[derive(Debug)]
struct Submission {
    purpose: Purpose,
    id: RequestId,
    request: Bytes,
    /// The call in flight: its number and its deadline.
    call: Option<(u64, Monotonic)>,
    retry_at: Monotonic,
    deadline: Monotonic,
    /// The response, and the metadata entry that the local image must include before it takes effect.
    answer: Option<(ControllerResponse, MetadataIndex)>,
}

#[derive(Debug)]
pub struct Submissions {
    broker: BrokerId,
    incarnation: u64,
    sequence: u64,
    open: Vec<Submission>,
    done: Vec<Done>,
}

impl Submissions {
    pub fn new(broker: BrokerId, incarnation: u64) -> Self {
        Self { broker, incarnation, sequence: 0, open: Vec::new(), done: Vec::new() }
    }

    pub fn next_id(&mut self) -> RequestId {
        self.sequence += 1;
        let (broker, incarnation, sequence) = (self.broker, self.incarnation, self.sequence);
        RequestId { broker, incarnation, sequence }
    }

    pub fn submit(&mut self, purpose: Purpose, request: &ControllerRequest, now: Monotonic) {
        let id = self.next_id();
        self.open.push(Submission {
            id,
            request: request.encode(METADATA_VERSION),
            call: None,
            retry_at: now,
            deadline: now.plus(purpose.timeout()),
            answer: None,
            purpose,
        });
    }

    pub fn is_under_way(&self, is_it: impl Fn(&Purpose) -> bool) -> bool {
        self.open.iter().any(|submission| is_it(&submission.purpose))
    }

    /// The ISR proposals carried by this call, if it is a `ChangeIsr` request.
    pub fn proposals(&self, call: u64) -> Option<&IsrBatch> {
        let is_it = |it: &&Submission| it.call.is_some_and(|(number, _)| number == call);
        match &self.open.iter().find(is_it)?.purpose {
            Purpose::ChangeIsr(batch) => Some(batch),
            _ => None,
        }
    }

    /// The calls that are due. `number` returns a new call number.
    pub fn due(
        &mut self,
        now: Monotonic,
        mut number: impl FnMut() -> u64,
    ) -> Vec<(u64, ClusterCall)> {
        let mut due = Vec::new();
        for submission in &mut self.open {
            if submission.call.is_some_and(|(_, until)| until <= now) {
                submission.call = None;
            }
            if submission.call.is_none()
                && submission.answer.is_none()
                && submission.retry_at <= now
            {
                let call = number();
                submission.call = Some((call, now.plus(CALL_TIMEOUT)));
                let request = submission.request.clone();
                due.push((call, ClusterCall::Submit { id: submission.id, request }));
            }
        }
        due
    }

    /// Handles a broken connection to the controller: schedules all calls in flight again.
    pub fn disconnected(&mut self, now: Monotonic) {
        for submission in self.open.iter_mut().filter(|it| it.call.is_some()) {
            (submission.call, submission.retry_at) = (None, now.plus(PAUSE));
        }
    }

    /// Returns false if the call belongs to none of these requests.
    pub fn answered(&mut self, call: u64, reply: &ClusterReply, now: Monotonic) -> bool {
        let is_it = |it: &Submission| it.call.is_some_and(|(number, _)| number == call);
        let Some(position) = self.open.iter().position(is_it) else { return false };
        let submission = &mut self.open[position];
        submission.call = None;
        match reply {
            ClusterReply::Submitted { result: Ok(response), index } => {
                let response = ControllerResponse::decode(response.clone()).unwrap();
                submission.answer = Some((response, *index));
            }
            ClusterReply::Submitted { result: Err(_), .. } => {
                let refused = self.open.remove(position);
                self.done.push((refused.purpose, None));
            }
            ClusterReply::Failed(failure) if failure.code.retry() == Retry::Never => {
                let refused = self.open.remove(position);
                self.done.push((refused.purpose, None));
            }
            _ => submission.retry_at = now.plus(PAUSE),
        }
        true
    }

    /// The requests that have failed, timed out, or taken effect in a local image that ends at entry `applied`.
    pub fn take_done(&mut self, applied: MetadataIndex, now: Monotonic) -> Vec<Done> {
        let mut open = Vec::new();
        for submission in self.open.drain(..) {
            match submission.answer {
                Some((response, index)) if index <= applied => {
                    self.done.push((submission.purpose, Some(response)));
                }
                _ if submission.deadline <= now => self.done.push((submission.purpose, None)),
                _ => open.push(submission),
            }
        }
        self.open = open;
        std::mem::take(&mut self.done)
    }
}
