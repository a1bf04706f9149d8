//! The controller without its thread: plans requests, commits them to the log, and remembers the
//! results.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

use thalweg_protocol::{BrokerId, TimestampMs};
use thalweg_safeguards::invariants::Violation;

use crate::controller::{ControllerPlan, Refusal, Rules};
use crate::log::metadata_log::{
    MetadataLog, MetadataLogError, MetadataPart, MetadataPosition, Proposal,
};
use crate::metadata::entry_id::{EntryId, MetadataIndex, Term};
use crate::metadata::image::Image;
use crate::metadata::record::{MetadataRecord, RequestsAnswered};
use crate::metadata::replay_error::ReplayError;
use crate::metadata::request_id::{AnsweredRequest, RequestId};
use crate::metadata_error::{MetadataError, RequestResult};
use crate::request::{ControllerRequest, ControllerResponse};
use crate::usage::{BrokerFullness, BrokerUsage};

/// The number of results that are remembered. A broker repeats a request within seconds.
const RESULTS_MAX: usize = 1_024;

/// The controller of the cluster, based on its metadata log. Synchronous: blocks during syncs of
/// the log. Does not read a clock.
pub struct ControllerCore {
    rules: Rules,
    log: Box<dyn MetadataLog>,
    random: Box<dyn FnMut() -> u128 + Send>,
    /// The results of recent requests. Includes refusals and responses to requests that changed
    /// nothing; the image stores only the others.
    results: BTreeMap<RequestId, RequestResult>,
    /// The term of the image when they were remembered.
    term: Term,
    /// The remembered requests, the oldest first.
    order: VecDeque<RequestId>,
    /// The last failure, with the entry before it. Brokers repeat their failed requests.
    logged_failure: Option<(MetadataIndex, String)>,
}

impl ControllerCore {
    /// Creates the controller that owns `log`. New ids come from `random`.
    pub fn new(
        log: impl MetadataLog,
        rules: Rules,
        random: impl FnMut() -> u128 + Send + 'static,
    ) -> Self {
        let results = BTreeMap::new();
        let order = VecDeque::new();
        let log = Box::new(log);
        let random = Box::new(random);
        Self { rules, log, random, results, term: Term::default(), order, logged_failure: None }
    }

    /// The image as of the last committed entry.
    pub fn image(&self) -> Arc<Image> {
        self.log.image()
    }

    pub fn last(&self) -> EntryId {
        self.log.last()
    }

    /// Replaces [`Rules::fullness`].
    pub(crate) fn set_fullness(&mut self, fullness: BTreeMap<BrokerId, BrokerFullness>) {
        self.rules.fullness = fullness;
    }

    /// Replaces one report in [`Rules::usage`].
    pub(crate) fn set_usage(&mut self, usage: BrokerUsage) {
        self.rules.usage.insert(usage);
    }

    /// Plans a request and commits its changes. A repeated request gets the result of the first
    /// one.
    pub fn execute(
        &mut self,
        id: RequestId,
        request: &ControllerRequest,
        now: TimestampMs,
    ) -> RequestResult {
        let result = self.execute_all(&[(id, request)], now).pop();
        result.unwrap_or(Err(MetadataError::Stopped { what: request.name() }))
    }

    /// Plans each request on the result of the previous ones, and commits all with one entry.
    pub fn execute_all(
        &mut self,
        requests: &[(RequestId, &ControllerRequest)],
        now: TimestampMs,
    ) -> Vec<RequestResult> {
        if requests.is_empty() {
            return Vec::new();
        }
        loop {
            let image = self.log.image();
            let (results, records) = self.plan_all(requests, &image);
            let planned_on = image.changed();
            let proposed = if records.is_empty() {
                self.log.confirm(planned_on)
            } else {
                self.log.propose(Proposal { planned_on, time: now, records: &records }).map(drop)
            };
            match proposed {
                Ok(()) => {
                    self.term = self.log.image().term();
                    let answered = requests.iter().zip(&results);
                    answered.for_each(|((id, _), result)| self.remember(*id, result));
                    return results;
                }
                // Another entry has changed the image meanwhile, so plan again.
                Err(MetadataLogError::Superseded) => {}
                Err(error) => {
                    self.log_failure(&error);
                    let error = MetadataError::Log(Arc::new(error));
                    return requests.iter().map(|_| Err(error.clone())).collect();
                }
            }
        }
    }

    fn log_failure(&mut self, error: &MetadataLogError) {
        match error {
            MetadataLogError::NotLeader => {}
            // The normal state of a controller that is replaced. If it is cut off, its links warn.
            MetadataLogError::Unconfirmed => {
                tracing::debug!(%error, "a metadata change is not committed yet");
            }
            _ => {
                let failure = (self.log.image().index(), error.to_string());
                let is_new = self.logged_failure.replace(failure) != self.logged_failure;
                thalweg_runtime::error_or_debug!(is_new, %error, "a metadata change failed");
            }
        }
    }

    /// The results of the requests if the records are committed.
    fn plan_all(
        &mut self,
        requests: &[(RequestId, &ControllerRequest)],
        image: &Image,
    ) -> (Vec<RequestResult>, Vec<MetadataRecord>) {
        if std::mem::replace(&mut self.term, image.term()) != image.term() {
            // Another controller may have executed requests that were refused here. The image has
            // its responses.
            self.results.clear();
            self.order.clear();
        }
        let mut plan = ControllerPlan::on(image);
        let mut answers = Vec::new();
        let mut results: Vec<RequestResult> = Vec::with_capacity(requests.len());
        for (id, request) in requests {
            let mut earlier = requests.iter().zip(&results);
            let same = earlier.find(|((other, _), _)| other == id).map(|(_, result)| result);
            let known = same.or_else(|| self.results.get(id)).cloned();
            let result = known.or_else(|| former_response(image, *id)).unwrap_or_else(|| {
                let result = self.plan(request, &mut plan);
                answers.extend(result.as_ref().ok().map(|response| (*id, response.clone())));
                result
            });
            results.push(result);
        }
        (results, with_answers(plan, answers))
    }

    /// The data that an observer at `position` lacks.
    pub fn read_after(&mut self, position: MetadataPosition, bytes_max: usize) -> MetadataPart {
        self.log.read_after(position, bytes_max)
    }

    /// Stores a part of the controller's log, if this log is a copy, and returns the new position.
    /// Without a part, only returns the position.
    pub fn take_over(
        &mut self,
        part: Option<MetadataPart>,
    ) -> Result<MetadataPosition, MetadataError> {
        if let Some(part) = part {
            self.log.take_over(part).map_err(Arc::new)?;
        }
        Ok(self.log.position())
    }

    /// The error after which the log accepts no more entries, if there was one.
    pub fn failure(&self) -> Option<String> {
        self.log.failure()
    }

    fn plan(&mut self, request: &ControllerRequest, plan: &mut ControllerPlan) -> RequestResult {
        tracing::debug!(request = request.name(), "metadata request");
        let planned = request.plan(plan.image(), &self.rules, &mut self.random);
        let added =
            planned.and_then(|(records, response)| plan.add_request(records).map(|()| response));
        if let Err(Refusal::Planned(error)) = &added {
            let violation = match error {
                ReplayError::Invariant(violation) => violation.clone(),
                error => Violation::new("planned records fit the image", error.to_string()),
            };
            tracing::error!(
                request = request.name(),
                "a metadata change is refused: {violation}; report this bug with the broker's log"
            );
        }
        Ok(added?)
    }

    fn remember(&mut self, id: RequestId, result: &RequestResult) {
        if self.results.insert(id, result.clone()).is_none() {
            self.order.push_back(id);
        }
        while self.order.len() > RESULTS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.results.remove(&oldest);
        }
    }
}

/// The response to a request that was executed before this start, or by another controller.
fn former_response(image: &Image, id: RequestId) -> Option<RequestResult> {
    // This release can decode the response, because it was encoded by this release or an older one.
    let response = ControllerResponse::decode(image.response_to(id)?.clone()).ok()?;
    Some(Ok(response))
}

/// The planned records, and a record of the responses.
fn with_answers(
    plan: ControllerPlan,
    answers: Vec<(RequestId, ControllerResponse)>,
) -> Vec<MetadataRecord> {
    let version = plan.image().metadata_version();
    let mut records = plan.into_records();
    if !records.is_empty() {
        let answer = |(id, response): (_, ControllerResponse)| AnsweredRequest {
            id,
            response: response.encode(version),
        };
        let answers = answers.into_iter().map(answer).collect();
        records.push(RequestsAnswered { answers }.into());
    }
    records
}

impl fmt::Debug for ControllerCore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControllerCore")
            .field("index", &self.log.image().index())
            .field("results", &self.results.len())
            .finish_non_exhaustive()
    }
}
