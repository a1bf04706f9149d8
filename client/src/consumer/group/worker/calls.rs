//! Finds the coordinator, sends heartbeats to it, and classifies the failures of calls.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::native::{
    ApiError, AssignedTopic, GroupHeartbeatRequest, GroupHeartbeatResponse, GroupPartitions,
    GroupSubscription,
};
use thalweg_protocol::{ErrorCode, TopicName, TopicPartition};

use super::super::member::{Heartbeat, HeartbeatFailure, HeartbeatResponse, TargetPartition};
use super::{GroupTask, Outcome};
use crate::clock::{Instant, millis, now};
use crate::error::CallError;
use crate::router::{BrokerRole, CoordinatorKey};

/// The timeout of a heartbeat is the session timeout divided by this, so that another one can
/// follow within the session.
const HEARTBEATS_PER_SESSION: u32 = 3;

/// The broker's drain timeout is longer than the application's by this time, which the last commit
/// and the heartbeat that reports the release need.
const DRAIN_SLACK: Duration = Duration::from_secs(5);

impl GroupTask {
    pub(super) fn find_coordinator(&mut self, now: Instant) {
        if !self.needs_coordinator() {
            self.outage = None;
            return;
        }
        if self.coordinator.is_some() || self.is_finding {
            return;
        }
        if now < self.find_at {
            self.wake_at = self.wake_at.min(self.find_at);
            return;
        }
        self.is_finding = true;
        let router = self.router.clone();
        let group = self.group.clone();
        self.outcomes.push(Box::pin(async move {
            Outcome::Found(router.find_coordinator(CoordinatorKey::Group(&group)).await)
        }));
    }

    fn needs_coordinator(&self) -> bool {
        self.member.as_ref().is_some_and(|member| !member.is_out()) || self.commits.is_waiting()
    }

    pub(super) fn coordinator_found(&mut self, found: Result<Arc<str>, CallError>) {
        self.is_finding = false;
        match found {
            Ok(address) => self.coordinator = Some(address),
            Err(error) => {
                tracing::debug!(group = %self.group, %error, "no coordinator");
                self.set_last_error(&error);
                self.find_at = now() + self.find_backoff.soon(fastrand::f64());
                self.commits.note_failure(&error);
                // An invalid group name stays invalid: do not retry.
                if let (HeartbeatFailure::Final(error), Some(member)) =
                    (failure(error), &mut self.member)
                {
                    let mut effects = Vec::new();
                    member.refused(error, &mut effects);
                    self.execute(effects);
                }
            }
        }
    }

    /// Forgets the coordinator's address if it has moved or cannot be reached. The next request
    /// waits for a new lookup.
    pub(super) fn lose_coordinator(&mut self, error: &CallError) {
        let is_still_coordinator = matches!(error, CallError::Refused { error, .. }
            if !matches!(error.code, ErrorCode::NotCoordinator | ErrorCode::LeaderNotAvailable
                | ErrorCode::ShuttingDown | ErrorCode::UnknownTopic));
        if !is_still_coordinator && self.coordinator.take().is_some() {
            self.find_at = now() + self.find_backoff.soon(fastrand::f64());
        }
    }

    /// Ends an outage, and resets the delay of coordinator lookups, after a successful response.
    pub(super) fn coordinator_answered(&mut self) {
        self.outage = None;
        self.find_backoff.reset();
    }

    pub(super) fn send_heartbeat(&mut self, now: Instant) {
        let Some(address) = self.coordinator.clone() else {
            return;
        };
        let Some(heartbeat) = self.member.as_mut().and_then(|member| member.heartbeat(now)) else {
            return;
        };
        let request = self.request(&heartbeat);
        let session = self.options.group.session_timeout;
        let timeout = self.router.options().request_timeout.min(session / HEARTBEATS_PER_SESSION);
        let router = self.router.clone();
        let membership = heartbeat.membership;
        self.outcomes.push(Box::pin(async move {
            let role = BrokerRole::Coordinator(CoordinatorKey::Group(&request.group));
            let answer = router.call_as(role, &address, &request, timeout).await;
            Outcome::Heartbeat { membership, answer }
        }));
    }

    fn request(&self, heartbeat: &Heartbeat) -> GroupHeartbeatRequest {
        let group = &self.options.group;
        let subscription = group.subscription.as_ref().filter(|_| heartbeat.is_full);
        GroupHeartbeatRequest {
            group: self.group.clone(),
            member: heartbeat.member.clone(),
            instance: group.instance.clone(),
            epoch: heartbeat.epoch,
            session_timeout_ms: millis(group.session_timeout),
            drain_timeout_ms: millis(group.drain_timeout + DRAIN_SLACK),
            subscription: subscription.map(|wanted| GroupSubscription {
                names: wanted.names.iter().map(ToString::to_string).collect(),
                pattern: wanted.pattern.clone(),
            }),
            assignor: group.assignor.clone().filter(|_| heartbeat.is_full),
            owned: heartbeat.owned.as_ref().map(|owned| by_topic(owned)),
        }
    }

    pub(super) fn heartbeat_ended(
        &mut self,
        membership: u64,
        answer: Result<GroupHeartbeatResponse, CallError>,
    ) {
        let now = now();
        match &answer {
            Ok(_) => self.coordinator_answered(),
            Err(error) => {
                tracing::debug!(group = %self.group, %error, "heartbeat failed");
                self.set_last_error(error);
                self.lose_coordinator(error);
            }
        }
        let Some(member) = &mut self.member else {
            return;
        };
        let mut effects = Vec::new();
        match answer {
            Ok(answer) => {
                let answer = HeartbeatResponse {
                    epoch: answer.epoch,
                    interval: Duration::from_millis(u64::from(answer.heartbeat_interval_ms.max(1))),
                    target: answer.target.map(targets),
                };
                member.answered(membership, answer, now, &mut effects);
                self.commits.epoch_may_have_changed();
            }
            Err(error) => member.failed(membership, failure(error), now, &mut effects),
        }
        self.execute(effects);
        self.update_status();
    }
}

/// Groups partitions by topic for a request.
pub(super) fn by_topic(partitions: &[TopicPartition]) -> Vec<GroupPartitions> {
    let mut topics: Vec<GroupPartitions> = Vec::new();
    for topic_partition in partitions {
        match topics.last_mut() {
            Some(last) if last.topic == topic_partition.topic => {
                last.partitions.push(topic_partition.partition);
            }
            _ => {
                topics.push(GroupPartitions {
                    topic: topic_partition.topic,
                    partitions: vec![topic_partition.partition],
                });
            }
        }
    }
    topics
}

/// All assigned partitions. A topic without a name is being deleted, or the user has lost the right
/// to describe it.
fn targets(topics: Vec<AssignedTopic>) -> Vec<TargetPartition> {
    let mut targets = Vec::new();
    for topic in topics {
        let Ok(name) = TopicName::new(&topic.name) else {
            tracing::warn!(
                topic_id = %topic.topic,
                "not reading an assigned topic: it is being deleted, or this user may no longer describe it"
            );
            continue;
        };
        targets.extend(topic.partitions.into_iter().map(|partition| TargetPartition {
            topic_partition: TopicPartition::new(topic.topic, partition),
            topic: name.clone(),
        }));
    }
    targets
}

/// Classifies a failed call for the member.
pub(super) fn failure(error: CallError) -> HeartbeatFailure {
    match error {
        CallError::Refused { error, .. } => match error.code {
            ErrorCode::UnknownMember | ErrorCode::FencedMemberEpoch => {
                HeartbeatFailure::Fenced(error.message)
            }
            ErrorCode::CoordinatorLoading => HeartbeatFailure::Loading,
            ErrorCode::InstanceInUse => HeartbeatFailure::InUse(error),
            code if code.is_retriable() || code == ErrorCode::StaleMemberEpoch => {
                HeartbeatFailure::NoAnswer
            }
            _ => HeartbeatFailure::Final(error),
        },
        CallError::Security { .. } => HeartbeatFailure::Final(ApiError::new(
            ErrorCode::AuthenticationFailed,
            error.to_string(),
        )),
        CallError::BrokerTooOld { .. } | CallError::Unsupported { .. } => {
            HeartbeatFailure::Final(ApiError::new(ErrorCode::UnsupportedVersion, error.to_string()))
        }
        CallError::TooLarge { .. } => {
            HeartbeatFailure::Final(ApiError::new(ErrorCode::InvalidRequest, error.to_string()))
        }
        _ => HeartbeatFailure::NoAnswer,
    }
}
