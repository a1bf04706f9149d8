//! Finds the coordinator of a group or a transactional id, and sends requests to it wherever it
//! moves.

use std::sync::Arc;

use thalweg_protocol::native::{ApiError, FindCoordinatorRequest, GroupCoordinator, Request};
use thalweg_protocol::{ErrorCode, Retry, TopicId, TopicName};

use super::attempts::{Attempts, UNKNOWN_TOPIC_GRACE};
use super::{CoordinatorKey, Role, Router, Target, only};
use crate::clock::now;
use crate::error::{AdminError, CallError};
use crate::metadata::address;

/// The state that a caller keeps between its operations at one coordinator.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoordinatorLink {
    /// The address that responded last, which saves a lookup.
    address: Option<Arc<str>>,
    /// The number of requests that may have reached a coordinator.
    pub(crate) requests: u64,
}

impl Router {
    /// Looks up a coordinator, without retries after the last broker.
    pub(crate) async fn find_coordinator(
        &self,
        key: CoordinatorKey<'_>,
    ) -> Result<Arc<str>, CallError> {
        let found = self.coordinator_of(key).await?;
        Ok(address(&found.host, found.port))
    }

    async fn coordinator_of(&self, key: CoordinatorKey<'_>) -> Result<GroupCoordinator, CallError> {
        let (name, transactional) = match key {
            CoordinatorKey::Group(group) => (group, false),
            CoordinatorKey::TransactionalId(id) => (id, true),
        };
        let request = FindCoordinatorRequest { groups: vec![name.to_owned()], transactional };
        let (asked, answer) = self.ask_any(&request).await?;
        let refused = |error| CallError::Refused {
            address: asked.to_string(),
            api: "FindCoordinator",
            error,
        };
        let found = only(answer.coordinators).map_err(refused)?;
        match found.error {
            Some(error) => Err(refused(error)),
            None => Ok(found),
        }
    }

    /// The coordinators of these groups, as far as one broker knows them.
    pub(crate) async fn find_coordinators<S: AsRef<str>>(
        &self,
        groups: &[S],
    ) -> Vec<(String, Arc<str>)> {
        let groups = groups.iter().map(|group| group.as_ref().to_owned()).collect();
        let request = FindCoordinatorRequest { groups, transactional: false };
        let Ok((_, answer)) = self.ask_any(&request).await else {
            return Vec::new();
        };
        let known = answer.coordinators.into_iter().filter(|one| one.error.is_none());
        known.map(|one| (one.group, address(&one.host, one.port))).collect()
    }

    /// Sends a request to one broker, without retries.
    pub(crate) async fn ask_once<R: Request>(
        &self,
        address: &Arc<str>,
        request: &R,
    ) -> Result<R::Response, CallError> {
        self.call_as(Role::Member, address, request, self.options.request_timeout).await
    }

    /// Looks up the group's coordinator, with retries until the API timeout.
    pub(crate) async fn locate_coordinator(
        &self,
        group: &str,
    ) -> Result<GroupCoordinator, AdminError> {
        let operation = format!("find the coordinator of group {group}");
        let mut attempts = self.attempts(&operation);
        loop {
            match attempts.run(self.coordinator_of(CoordinatorKey::Group(group))).await {
                Ok(found) => return Ok(found),
                Err(error) => {
                    let failure = attempts.failed(error)?;
                    attempts.pause(failure).await?;
                }
            }
        }
    }

    /// Sends a request to the group's coordinator until `judge` accepts a response or returns a
    /// final error, or until the API timeout. The second argument of `judge` is true if an earlier
    /// attempt may have succeeded.
    pub(crate) async fn ask_coordinator<R: Request, T>(
        &self,
        operation: &str,
        group: &str,
        request: &R,
        judge: impl FnMut(R::Response, bool) -> Result<T, ApiError>,
    ) -> Result<T, AdminError> {
        let key = CoordinatorKey::Group(group);
        let mut link = CoordinatorLink::default();
        self.ask_coordinator_over(&mut link, operation, key, request, judge).await
    }

    /// Like [`Self::ask_coordinator`], for any key, and beginning at the address in `link`.
    pub(crate) async fn ask_coordinator_over<R: Request, T>(
        &self,
        link: &mut CoordinatorLink,
        operation: &str,
        key: CoordinatorKey<'_>,
        request: &R,
        mut judge: impl FnMut(R::Response, bool) -> Result<T, ApiError>,
    ) -> Result<T, AdminError> {
        let mut attempts = self.attempts(operation);
        loop {
            let coordinator = match link.address.take() {
                Some(address) => Ok(address),
                None => attempts.run(self.find_coordinator(key)).await,
            };
            let failure = match coordinator {
                Ok(address) => {
                    let timeout = attempts.timeout();
                    link.requests += 1;
                    let call = self.call_as(Role::Coordinator(key), &address, request, timeout);
                    let failure = match attempts.run(call).await {
                        Ok(answer) => match judge(answer, attempts.maybe_done) {
                            Ok(done) => {
                                link.address = Some(address);
                                return Ok(done);
                            }
                            Err(error) => attempts.refused(&address, R::API.name(), error)?,
                        },
                        Err(error) => attempts.failed(error)?,
                    };
                    // After a temporary error, ask the same coordinator again; otherwise look it
                    // up.
                    if failure.retry() == Retry::Later {
                        link.address = Some(address);
                    }
                    failure
                }
                Err(error) => attempts.failed(error)?,
            };
            attempts.pause(failure).await?;
        }
    }

    /// The id of a topic, with retries until the API timeout.
    pub(crate) async fn topic_id(
        &self,
        operation: &str,
        name: &TopicName,
    ) -> Result<TopicId, AdminError> {
        let started_at = now();
        let deadline = started_at + self.options.api_timeout;
        match self.topic(name, deadline, UNKNOWN_TOPIC_GRACE).await {
            Ok(Some(topic)) => Ok(topic.id),
            Ok(None) => Err(AdminError::Refused {
                operation: operation.to_owned(),
                code: ErrorCode::UnknownTopic,
                message: format!("topic {name} does not exist"),
            }),
            Err(last) => Err(AdminError::after(operation, 1, now() - started_at, last)),
        }
    }

    /// Sends a request to every live broker in `target` and retries until the API timeout. `lacks`
    /// returns the error of an incomplete response, which is requested again; at the deadline,
    /// incomplete responses are accepted.
    pub(crate) async fn ask_every_broker<R: Request>(
        &self,
        operation: &str,
        target: Target<'_>,
        request: &R,
        lacks: impl Fn(&R::Response) -> Option<ApiError>,
    ) -> Result<Vec<R::Response>, AdminError> {
        let mut attempts = self.attempts(operation);
        let mut incomplete = None;
        loop {
            let seen = self.image().version;
            let failure = match attempts.run(self.refresh(seen)).await {
                Ok(()) => match self.ask_all(&mut attempts, target, request).await {
                    Ok(answers) => {
                        let (addresses, answers): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
                        let mut each = addresses.iter().zip(&answers);
                        let lack = each.find_map(|(at, answer)| Some((at, lacks(answer)?)));
                        let Some((address, error)) = lack else { return Ok(answers) };
                        let failure = attempts.refused(address, R::API.name(), error)?;
                        incomplete = Some(answers);
                        failure
                    }
                    Err(error) => attempts.failed(error)?,
                },
                Err(error) => attempts.failed(error)?,
            };
            if let Err(error) = attempts.pause(failure).await {
                return incomplete.ok_or(error);
            }
        }
    }

    async fn ask_all<R: Request>(
        &self,
        attempts: &mut Attempts<'_>,
        target: Target<'_>,
        request: &R,
    ) -> Result<Vec<(Arc<str>, R::Response)>, CallError> {
        let image = self.image();
        let mut answers = Vec::new();
        for address in image.brokers.values().filter(|address| target.includes(address)) {
            let timeout = attempts.timeout();
            let call = self.call_as(Role::Member, address, request, timeout);
            answers.push((Arc::clone(address), attempts.run(call).await?));
        }
        if answers.is_empty() {
            return Err(CallError::NoLeader);
        }
        Ok(answers)
    }
}
