//! Finds the coordinator of a group or a transactional id, and sends requests to it wherever it
//! moves.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{ApiError, FindCoordinatorRequest, GroupCoordinator, Request};
use thalweg_protocol::{ErrorCode, Retry, TopicId, TopicName};

use super::attempts::{Attempts, Judge, UNKNOWN_TOPIC_GRACE, untyped_judge};
use super::{BrokerCall, BrokerRole, CoordinatorKey, Router, TargetBroker, only};
use crate::clock::now;
use crate::connection::{AnyRequest, Untyped};
use crate::error::{AdminError, CallError, RefusalDetail};
use crate::metadata::address;

/// The state that a caller keeps between its operations at one coordinator.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoordinatorLink {
    /// The address that responded last, which saves a lookup.
    address: Option<Arc<str>>,
    /// The number of requests that may have reached a coordinator.
    pub(crate) requests: u64,
}

/// Returns the error of an incomplete response.
type Lacks<'a> = Box<dyn Fn(&Untyped) -> Option<ApiError> + Send + 'a>;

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
    pub(crate) async fn find_coordinators(&self, groups: &[String]) -> Vec<(String, Arc<str>)> {
        let request = FindCoordinatorRequest { groups: groups.to_vec(), transactional: false };
        let Ok((_, answer)) = self.ask_any(&request).await else {
            return Vec::new();
        };
        let known = answer.coordinators.into_iter().filter(|one| one.error.is_none());
        known.map(|one| (one.group, address(&one.host, one.port))).collect()
    }

    /// Sends a request to one broker, without retries.
    pub(crate) async fn ask_once<R: Request + Sync>(
        &self,
        address: &Arc<str>,
        request: &R,
    ) -> Result<R::Response, CallError> {
        self.call_as(BrokerRole::Member, address, request, self.options.request_timeout).await
    }

    /// Looks up the group's coordinator, with retries until the API timeout.
    pub(crate) fn locate_coordinator<'a>(
        &'a self,
        group: &'a str,
    ) -> BoxFuture<'a, Result<GroupCoordinator, AdminError>> {
        Box::pin(async move {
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
        })
    }

    /// Sends a request to the group's coordinator until `judge` accepts a response or returns a
    /// final error, or until the API timeout. The second argument of `judge` is true if an earlier
    /// attempt may have succeeded.
    pub(crate) async fn ask_coordinator<R: Request + Sync, T: Send + 'static>(
        &self,
        operation: &str,
        group: &str,
        request: &R,
        judge: impl FnMut(R::Response, bool) -> Result<T, ApiError> + Send,
    ) -> Result<T, AdminError> {
        let key = CoordinatorKey::Group(group);
        let mut link = CoordinatorLink::default();
        self.ask_coordinator_over(&mut link, operation, key, request, judge).await
    }

    /// Like [`Self::ask_coordinator`], for any key, and beginning at the address in `link`.
    pub(crate) async fn ask_coordinator_over<R: Request + Sync, T: Send + 'static>(
        &self,
        link: &mut CoordinatorLink,
        operation: &str,
        key: CoordinatorKey<'_>,
        request: &R,
        judge: impl FnMut(R::Response, bool) -> Result<T, ApiError> + Send,
    ) -> Result<T, AdminError> {
        let asked = self.retry_at_coordinator(link, operation, key, request, untyped_judge(judge));
        asked.await.map(Untyped::into_typed)
    }

    fn retry_at_coordinator<'a>(
        &'a self,
        link: &'a mut CoordinatorLink,
        operation: &'a str,
        key: CoordinatorKey<'a>,
        request: &'a dyn AnyRequest,
        mut judge: Judge<'a>,
    ) -> BoxFuture<'a, Result<Untyped, AdminError>> {
        Box::pin(async move {
            let mut attempts = self.attempts(operation);
            loop {
                let coordinator = match link.address.take() {
                    Some(address) => Ok(address),
                    None => attempts.run(self.find_coordinator(key)).await,
                };
                let failure = match coordinator {
                    Ok(address) => {
                        link.requests += 1;
                        let call = BrokerCall::control(
                            BrokerRole::Coordinator(key),
                            &address,
                            attempts.timeout(),
                        );
                        let answer = attempts.run(self.call_untyped(call, request)).await;
                        let failure = match answer {
                            Ok(answer) => match judge(answer, attempts.maybe_done) {
                                Ok(done) => {
                                    link.address = Some(address);
                                    return Ok(done);
                                }
                                Err(error) => {
                                    attempts.refused(&address, request.api().name(), error)?
                                }
                            },
                            Err(error) => attempts.failed(error)?,
                        };
                        // Only a temporary error spares the next attempt a new lookup.
                        if failure.retry() == Retry::Later {
                            link.address = Some(address);
                        }
                        failure
                    }
                    Err(error) => attempts.failed(error)?,
                };
                attempts.pause(failure).await?;
            }
        })
    }

    /// The id of a topic, with retries until the API timeout.
    pub(crate) fn topic_id<'a>(
        &'a self,
        operation: &'a str,
        name: &'a TopicName,
    ) -> BoxFuture<'a, Result<TopicId, AdminError>> {
        Box::pin(async move {
            let started_at = now();
            let deadline = started_at + self.options.api_timeout;
            match self.topic(name, deadline, UNKNOWN_TOPIC_GRACE).await {
                Ok(Some(topic)) => Ok(topic.id),
                Ok(None) => Err(AdminError::Refused {
                    operation: operation.to_owned(),
                    code: ErrorCode::UnknownTopic,
                    message: format!("topic {name} does not exist"),
                    detail: Some(RefusalDetail::UnknownTopic(name.to_string())),
                }),
                Err(last) => Err(AdminError::after(operation, 1, now() - started_at, last)),
            }
        })
    }

    /// Sends a request to every live broker in `target` and retries until the API timeout. `lacks`
    /// returns the error of an incomplete response, which is requested again; at the deadline,
    /// incomplete responses are accepted.
    pub(crate) async fn ask_every_broker<R: Request + Sync>(
        &self,
        operation: &str,
        target: TargetBroker<'_>,
        request: &R,
        lacks: impl Fn(&R::Response) -> Option<ApiError> + Send,
    ) -> Result<Vec<R::Response>, AdminError> {
        let lacks = move |answer: &Untyped| lacks(answer.as_typed::<R::Response>());
        let asked = self.retry_at_every_broker(operation, target, request, Box::new(lacks));
        Ok(asked.await?.into_iter().map(Untyped::into_typed).collect())
    }

    fn retry_at_every_broker<'a>(
        &'a self,
        operation: &'a str,
        target: TargetBroker<'a>,
        request: &'a dyn AnyRequest,
        lacks: Lacks<'a>,
    ) -> BoxFuture<'a, Result<Vec<Untyped>, AdminError>> {
        Box::pin(async move {
            let mut attempts = self.attempts(operation);
            let mut incomplete = None;
            loop {
                let seen = self.image().version;
                let failure = match attempts.run(self.refresh(seen)).await {
                    Ok(()) => match self.ask_all(&mut attempts, target, request).await {
                        Ok(answers) => {
                            let (addresses, answers): (Vec<_>, Vec<_>) =
                                answers.into_iter().unzip();
                            let mut each = addresses.iter().zip(&answers);
                            let lack = each.find_map(|(at, answer)| Some((at, lacks(answer)?)));
                            let Some((address, error)) = lack else { return Ok(answers) };
                            let failure = attempts.refused(address, request.api().name(), error)?;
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
        })
    }

    async fn ask_all(
        &self,
        attempts: &mut Attempts<'_>,
        target: TargetBroker<'_>,
        request: &dyn AnyRequest,
    ) -> Result<Vec<(Arc<str>, Untyped)>, CallError> {
        let image = self.image();
        let mut answers = Vec::new();
        for address in image.brokers.values().filter(|address| target.includes(address)) {
            let call = BrokerCall::control(BrokerRole::Member, address, attempts.timeout());
            let answer = attempts.run(self.call_untyped(call, request)).await?;
            answers.push((Arc::clone(address), answer));
        }
        if answers.is_empty() {
            return Err(CallError::NoLeader);
        }
        Ok(answers)
    }
}
