//! Sends commits one at a time. Retries after temporary errors, as long as the membership that made
//! the commit lasts.

use std::sync::Arc;

use thalweg_protocol::native::{
    CommitOffsetsRequest, CommitOffsetsResponse, CommitPartition, CommitTopic,
};
use thalweg_protocol::{ErrorCode, TopicPartition};

use super::super::Worker;
use super::super::calls::{Outcome, failure};
use super::super::partitions::OwnedPartition;
use super::{CommitItem, PendingCommit};
use crate::clock::{Instant, millis, now};
use crate::consumer::commit::{CommitError, FailedCommit};
use crate::consumer::group::member::{Failure, Member};
use crate::consumer::group::partition::GroupPartition;
use crate::error::CallError;
use crate::router::{CoordinatorKey, Role};

impl Worker {
    pub(super) fn send_commit(&mut self, now: Instant) {
        if self.commits.in_flight {
            return;
        }
        while let Some((first, outcome)) = self.take_settled(now) {
            self.finish(first, outcome);
        }
        let Some(first) = self.commits.queue.front() else {
            return;
        };
        self.wake_at = self.wake_at.min(first.deadline);
        if let Some(retry_at) = self.commits.retry_at.filter(|at| *at > now) {
            self.wake_at = self.wake_at.min(retry_at);
            return;
        }
        let (Some(address), Some((member, epoch))) =
            (self.coordinator.clone(), self.commit_identity())
        else {
            return;
        };
        if self.commits.needs_epoch {
            return;
        }
        let Some(sent) = self.commits.queue.pop_front() else {
            return;
        };
        self.commits.in_flight = true;
        let request = CommitOffsetsRequest {
            group: self.group.clone(),
            member,
            epoch,
            topics: topics(&sent.items),
            transaction: sent.transaction().cloned(),
        };
        let router = self.router.clone();
        let deadline = sent.deadline;
        let timeout = self.router.options().request_timeout.min(deadline - now);
        self.outcomes.push(Box::pin(async move {
            let role = Role::Coordinator(CoordinatorKey::Group(&request.group));
            let answer = router.call_as(role, &address, &request, timeout).await;
            Outcome::Committed { sent, answer }
        }));
    }

    /// Takes the first queued commit if it has nothing to send, its membership or one of its
    /// assignments has ended, or its deadline has passed.
    fn take_settled(&mut self, now: Instant) -> Option<(PendingCommit, Result<(), CommitError>)> {
        let membership = self.membership();
        let first = self.commits.queue.pop_front()?;
        let group = self.group.clone();
        let outcome = if first.items.is_empty() {
            Ok(())
        } else if first.membership != membership {
            let message = "the membership ended while the commit was queued".to_owned();
            Err(CommitError::NotMember { group, message })
        } else if self.member.as_ref().is_some_and(Member::is_out) {
            let message = "the member has left until the application asks for records".to_owned();
            Err(CommitError::NotMember { group, message })
        } else if let Some(item) = first.items.iter().find(|item| self.is_outdated(&first, item)) {
            let message = format!(
                "the offset in partition {} of topic {} was read before the member lost that partition",
                item.at.partition, item.topic
            );
            Err(CommitError::NotMember { group, message })
        } else if now >= first.deadline {
            let waited_ms = u64::from(millis(now - first.started_at));
            Err(CommitError::Unreachable { group, waited_ms, last: first.last.clone() })
        } else {
            self.commits.queue.push_front(first);
            return None;
        };
        Some((first, outcome))
    }

    /// Whether the partition was assigned again after the offset was read. The coordinator would
    /// accept that offset, although other members may have committed higher ones in between. A
    /// transaction also needs the partition to be owned still, because others repeat its work.
    fn is_outdated(&self, commit: &PendingCommit, item: &CommitItem) -> bool {
        let Some(progress) = item.progress.as_ref().filter(|progress| progress.is_over()) else {
            return false;
        };
        let buffer = self.shared.buffer();
        let slot = buffer.find(item.topic.as_str(), item.at.partition);
        let state = slot.and_then(|slot| buffer.partitions.get(slot));
        state.is_some_and(|state| !Arc::ptr_eq(&state.progress, progress))
            || self
                .owned
                .get(&item.at)
                .map_or(commit.transaction().is_some(), OwnedPartition::is_starting)
    }

    pub(in super::super) fn committed(
        &mut self,
        mut sent: PendingCommit,
        answer: Result<CommitOffsetsResponse, CallError>,
    ) {
        self.commits.in_flight = false;
        let now = now();
        match answer {
            Ok(answer) => {
                self.coordinator_answered();
                self.commits.backoff.reset();
                let outcome = self.outcome(&sent, answer);
                self.finish(sent, outcome);
            }
            Err(error) => {
                self.lose_coordinator(&error);
                if error.code() == Some(ErrorCode::StaleMemberEpoch)
                    && let Some(member) = &mut self.member
                {
                    self.commits.needs_epoch = true;
                    member.heartbeat_now(now);
                }
                sent.last = error.clone();
                match failure(error) {
                    Failure::Fenced(message) => self.fenced_by_commit(sent, message, now),
                    Failure::Final(error) => {
                        let group = self.group.clone();
                        let code = error.code;
                        let message = error.message;
                        self.finish(sent, Err(CommitError::Refused { group, code, message }));
                    }
                    _ => {
                        let pause = self.commits.backoff.soon(fastrand::f64());
                        self.commits.retry_at = Some(now + pause);
                        self.commits.queue.push_front(sent);
                    }
                }
            }
        }
    }

    fn fenced_by_commit(&mut self, sent: PendingCommit, message: String, now: Instant) {
        let mut effects = Vec::new();
        if let (Some(member), Some(membership)) = (&mut self.member, sent.membership) {
            member.fenced(membership, &message, now, &mut effects);
        }
        let group = self.group.clone();
        self.finish(sent, Err(CommitError::NotMember { group, message }));
        self.execute(effects);
    }

    /// Applies the response to each offset.
    fn outcome(
        &self,
        sent: &PendingCommit,
        answer: CommitOffsetsResponse,
    ) -> Result<(), CommitError> {
        let items = &sent.items;
        let mut failed = Vec::new();
        let mut answers = answer.topics.into_iter().flat_map(|topic| {
            let id = topic.topic;
            topic.partitions.into_iter().map(move |one| (id, one))
        });
        for item in items {
            let answered = answers
                .next()
                .filter(|(topic, one)| TopicPartition::new(*topic, one.partition) == item.at);
            let error = match answered {
                Some((_, one)) => one.error.map(|error| (error.code, error.message)),
                None => Some((ErrorCode::Internal, "missing in the response".to_owned())),
            };
            match error {
                None if sent.transaction().is_some() => {}
                None => {
                    if let Some(progress) = &item.progress {
                        progress.commit(item.offset);
                    }
                }
                Some((code, message)) => failed.push(FailedCommit {
                    partition: GroupPartition {
                        topic: item.topic.clone(),
                        partition: item.at.partition,
                    },
                    code,
                    message,
                }),
            }
        }
        if failed.is_empty() {
            return Ok(());
        }
        Err(CommitError::Partitions { group: self.group.clone(), failed, of: items.len() })
    }
}

fn topics(items: &[CommitItem]) -> Vec<CommitTopic> {
    let mut topics: Vec<CommitTopic> = Vec::new();
    for item in items {
        let partition = CommitPartition {
            partition: item.at.partition,
            offset: item.offset,
            leader_epoch: item.leader_epoch,
            metadata: item.metadata.clone(),
        };
        match topics.last_mut() {
            Some(last) if last.topic == item.at.topic => last.partitions.push(partition),
            _ => topics.push(CommitTopic { topic: item.at.topic, partitions: vec![partition] }),
        }
    }
    topics
}
