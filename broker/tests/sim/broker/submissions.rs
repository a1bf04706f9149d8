//! The requests to the controller that are under way, each with its purpose and its deadline.

use std::time::Duration;

use thalweg_cluster::{
    ControllerRequest, Image, RequestId, RequestResult, Submission, Submitted, Unfencing,
};
use thalweg_protocol::BrokerId;
use thalweg_runtime::Monotonic;
use thalweg_service::replication::IsrBatch;

use super::calls::{CallEnding, CallingTask, Calls};

/// The purpose of a request. At most one request is open at a time for each of `Unfence`,
/// `AssignDirectories` and `ChangeIsr`.
#[derive(Clone, Debug, PartialEq)]
pub enum RequestPurpose {
    Unfence,
    AfterRestart,
    AssignDirectories,
    ReserveProducerIds,
    Balance,
    HandOver,
    ChangeIsr(IsrBatch),
    /// Commits objects, or raises a log start for an operator.
    Heads,
    Retention,
    Purge,
    Erasure,
    Catalog,
    Schemas,
    /// Reports missing objects, or their return.
    Suspicions,
}

impl RequestPurpose {
    fn timeout(&self) -> Duration {
        match self {
            Self::Unfence => Unfencing::TIMEOUT,
            Self::AfterRestart | Self::ReserveProducerIds => Duration::from_secs(10),
            Self::AssignDirectories => Duration::from_secs(30),
            Self::ChangeIsr(_)
            | Self::Balance
            | Self::HandOver
            | Self::Heads
            | Self::Retention
            | Self::Purge
            | Self::Erasure
            | Self::Schemas
            | Self::Suspicions
            | Self::Catalog => Duration::from_secs(2),
        }
    }
}

#[derive(Debug)]
struct Open {
    purpose: RequestPurpose,
    submission: Submission,
    caller: CallingTask,
    deadline: Monotonic,
    submitted: Option<Submitted>,
}

#[derive(Debug)]
pub struct Submissions {
    last_id: RequestId,
    open: Vec<Open>,
}

impl Submissions {
    pub fn new(broker: BrokerId, incarnation: u64) -> Self {
        Self { last_id: RequestId { broker, incarnation, sequence: 0 }, open: Vec::new() }
    }

    pub fn next_id(&mut self) -> RequestId {
        self.last_id.sequence += 1;
        self.last_id
    }

    pub fn submit(
        &mut self,
        purpose: RequestPurpose,
        request: &ControllerRequest,
        image: &Image,
        now: Monotonic,
    ) {
        let submission = Submission::new(self.next_id(), request, image, None);
        let caller = CallingTask::default();
        let deadline = now.plus(purpose.timeout());
        self.open.push(Open { purpose, submission, caller, deadline, submitted: None });
    }

    pub fn is_under_way(&self, is_it: impl Fn(&RequestPurpose) -> bool) -> bool {
        self.open.iter().any(|open| is_it(&open.purpose))
    }

    /// The purpose of the request that this call carries.
    pub fn purpose_of(&self, call: u64) -> Option<&RequestPurpose> {
        let is_it = |it: &&Open| it.caller.call.is_some_and(|(number, _)| number == call);
        self.open.iter().find(is_it).map(|open| &open.purpose)
    }

    pub fn call(&mut self, image: &Image, calls: &mut Calls, now: Monotonic) {
        for open in self.open.iter_mut().filter(|open| open.submitted.is_none()) {
            if open.caller.is_due(now) || open.submission.is_misdirected(image) {
                open.caller.call(open.submission.call(image), calls, now);
            }
        }
    }

    /// Handles the calls that the event ends.
    pub fn end_calls(&mut self, ending: CallEnding<'_>, now: Monotonic) {
        for open in &mut self.open {
            if let Some(answer) = open.caller.answer(ending, now) {
                open.submitted = open.submission.answered(answer);
                open.caller.paused_until = now.plus(Submission::PAUSE);
            }
        }
    }

    /// The requests that have failed, timed out, or taken effect in the local image.
    pub fn take_done(
        &mut self,
        image: &Image,
        now: Monotonic,
    ) -> Vec<(RequestPurpose, RequestId, RequestResult)> {
        let is_applied = |(_, index): &Submitted| *index <= image.index();
        let is_done =
            |it: &mut Open| it.deadline <= now || it.submitted.as_ref().is_some_and(is_applied);
        let done = self.open.extract_if(.., is_done).map(|open| {
            let timed_out = || Err(open.submission.timed_out(open.purpose.timeout()));
            let result = open.submitted.filter(is_applied).map_or_else(timed_out, |it| it.0);
            (open.purpose, open.submission.id, result)
        });
        done.collect()
    }
}
