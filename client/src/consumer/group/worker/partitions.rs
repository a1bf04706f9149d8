//! Starts to read assigned partitions and stops to read revoked ones.

mod revocation;

use std::collections::BTreeMap;

use thalweg_protocol::native::{FetchOffsetsRequest, FetchOffsetsResponse, PartitionOffset};
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, MemberEpoch, Offset, TopicName, TopicPartition,
};

use super::super::event::{AssignedPartition, GroupEvent};
use super::super::member::Target;
use super::super::partition::GroupPartition;
use super::calls::{Outcome, by_topic, failure};
use super::closing::Closing;
use super::{Failure, Worker};
use crate::clock::{Instant, now};
use crate::consumer::fetch_buffer::{Activity, PartitionStart};
use crate::consumer::options::OnOutOfRange;
use crate::consumer::start::{end, resolve};
use crate::consumer::start_at::StartAt;
use crate::error::{CallError, ConsumeError};
use crate::router::{CoordinatorKey, Role, Router};

/// A partition that the member owns.
pub(super) struct OwnedPartition {
    topic: TopicName,
    /// Distinguishes this assignment from earlier ones, so that late results for those are ignored.
    assignment: u64,
    stage: Stage,
}

/// The state of an owned partition.
enum Stage {
    /// Its committed offset has yet to be fetched.
    New,
    /// The committed offset or the start offset is being looked up.
    LookingUp,
    /// It is in the fetch buffer.
    Read { slot: usize },
    /// It is being revoked, and the application may still work on its records.
    Revoking { slot: usize, until: Instant },
    /// The progress is being committed before the release.
    Committing { until: Instant },
}

impl OwnedPartition {
    const fn slot(&self) -> Option<usize> {
        match self.stage {
            Stage::Read { slot } | Stage::Revoking { slot, .. } => Some(slot),
            Stage::New | Stage::LookingUp | Stage::Committing { .. } => None,
        }
    }

    /// The slot in the fetch buffer, while the partition is being revoked and the application may
    /// still work on it.
    pub(super) const fn revoking_slot(&self) -> Option<usize> {
        match self.stage {
            Stage::Revoking { slot, .. } => Some(slot),
            _ => None,
        }
    }

    /// Whether reading has yet to begin.
    pub(super) const fn is_starting(&self) -> bool {
        matches!(self.stage, Stage::New | Stage::LookingUp)
    }

    fn group_partition(&self, at: TopicPartition) -> GroupPartition {
        GroupPartition { topic: self.topic.clone(), partition: at.partition }
    }
}

impl Worker {
    /// Accepts newly assigned partitions.
    pub(super) fn begin(&mut self, targets: Vec<Target>) {
        for Target { at, topic } in targets {
            self.assignments += 1;
            self.router.metadata().want(&topic);
            self.owned.insert(
                at,
                OwnedPartition { topic, assignment: self.assignments, stage: Stage::New },
            );
        }
    }

    /// Fetches the committed offsets of all new partitions.
    pub(super) fn fetch_offsets(&mut self, now: Instant) {
        if self.is_fetching_offsets
            || !self.owned.values().any(|owned| matches!(owned.stage, Stage::New))
        {
            return;
        }
        let (Some(address), Some(member)) = (self.coordinator.clone(), &self.member) else {
            return;
        };
        if now < self.fetch_offsets_at {
            self.wake_at = self.wake_at.min(self.fetch_offsets_at);
            return;
        }
        let mut asked = Vec::new();
        for (at, owned) in &mut self.owned {
            if matches!(owned.stage, Stage::New) {
                owned.stage = Stage::LookingUp;
                asked.push((*at, owned.assignment));
            }
        }
        let partitions: Vec<_> = asked.iter().map(|(at, _)| *at).collect();
        let request = FetchOffsetsRequest {
            group: self.group.clone(),
            member: member.id().to_owned(),
            epoch: member.epoch(),
            topics: Some(by_topic(&partitions)),
        };
        self.is_fetching_offsets = true;
        let router = self.router.clone();
        let timeout = self.router.options().request_timeout;
        self.outcomes.push(Box::pin(async move {
            let role = Role::Coordinator(CoordinatorKey::Group(&request.group));
            let answer = router.call_as(role, &address, &request, timeout).await;
            Outcome::Offsets { asked, answer }
        }));
    }

    pub(super) fn offsets_fetched(
        &mut self,
        asked: &[(TopicPartition, u64)],
        answer: Result<FetchOffsetsResponse, CallError>,
    ) {
        self.is_fetching_offsets = false;
        let mut found = BTreeMap::new();
        match answer {
            Ok(answer) => {
                for topic in answer.topics {
                    found.extend(
                        topic
                            .partitions
                            .into_iter()
                            .map(|one| (TopicPartition::new(topic.topic, one.partition), one)),
                    );
                }
            }
            Err(error) => {
                tracing::debug!(group = %self.group, %error, "committed offsets not known yet");
                self.lose_coordinator(&error);
                // The next heartbeat will show that the membership has ended, so send it now.
                if matches!(failure(error), Failure::Fenced(_))
                    && let Some(member) = &mut self.member
                {
                    member.heartbeat_now(now());
                }
            }
        }
        let mut is_good = true;
        for (at, assignment) in asked {
            let offset = found.remove(at).filter(|one| one.error.is_none());
            match (offset, self.owned.get(at)) {
                (_, owned) if owned.is_none_or(|owned| owned.assignment != *assignment) => {}
                (Some(offset), Some(owned)) => {
                    let topic = owned.topic.clone();
                    self.find_start(*at, *assignment, topic, &offset);
                }
                _ => {
                    is_good = false;
                    if let Some(owned) = self.owned.get_mut(at) {
                        owned.stage = Stage::New;
                    }
                }
            }
        }
        if is_good {
            self.fetch_backoff.reset();
        } else {
            self.fetch_offsets_at = now() + self.fetch_backoff.next(fastrand::f64());
        }
    }

    fn find_start(
        &self,
        at: TopicPartition,
        assignment: u64,
        topic: TopicName,
        offset: &PartitionOffset,
    ) {
        let begin = PartitionStart {
            topic,
            id: at.topic,
            partition: at.partition,
            at: offset.offset,
            last_epoch: offset.leader_epoch,
            origin: None,
            stop: None,
            committed: (offset.offset != Offset::NONE).then_some(offset.offset),
        };
        let router = self.router.clone();
        let group = self.group.clone();
        let start = self.options.group.start;
        let is_new = self.initial_partitions.as_ref().is_some_and(|known| !known.holds(at));
        let start = if is_new { StartAt::Earliest } else { start };
        let stop = self.options.stop_at_end.then_some(self.options.stop_before);
        let isolation = self.options.isolation;
        let is_nearest = self.options.on_out_of_range() == OnOutOfRange::Nearest;
        self.outcomes.push(Box::pin(async move {
            let outcome = async {
                let mut begin = start_offset(&router, group, begin, start, stop, isolation).await?;
                if is_nearest && matches!(begin.origin, Some(StartAt::Offset(_))) {
                    // Partitions may be shorter than the offset to start at. With `stop_at_end`
                    // no fetch would correct it, and brokers refuse to commit beyond the log end.
                    // An open transaction does not shorten a partition.
                    let latest = StartAt::Latest;
                    let isolation = Isolation::ReadUncommitted;
                    let log_end =
                        resolve(&router, &begin.topic, begin.partition, latest, isolation).await?;
                    begin.at = begin.at.min(log_end);
                }
                Ok(begin)
            };
            let outcome = outcome.await;
            Outcome::StartFound { at, assignment, outcome }
        }));
    }

    pub(super) fn start_found(
        &mut self,
        at: TopicPartition,
        assignment: u64,
        outcome: Result<PartitionStart, ConsumeError>,
    ) {
        let Some(owned) = self.owned.get_mut(&at).filter(|owned| owned.assignment == assignment)
        else {
            return;
        };
        let mut buffer = self.shared.buffer();
        match outcome {
            Ok(begin) => {
                let slot = buffer.begin(&begin);
                owned.stage = Stage::Read { slot };
                let event = GroupEvent::Assigned {
                    partitions: vec![AssignedPartition {
                        topic: begin.topic,
                        partition: begin.partition,
                        offset: begin.at,
                        committed: begin.committed.is_some(),
                    }],
                };
                buffer.push_event(event.clone(), Vec::new());
                drop(buffer);
                // Commit the start at once, so that the next owner does not start at a later log
                // end.
                if begin.origin.is_some_and(|start| start != StartAt::Earliest) {
                    self.commits.commit_soon(now());
                }
                self.notify(&event);
            }
            // The leaders cannot be reached, or the topic is being deleted. Retry as long as the
            // partition is owned.
            Err(error)
                if error.code().is_none_or(ErrorCode::is_retriable)
                    && !matches!(error, ConsumeError::NothingCommitted { .. }) =>
            {
                drop(buffer);
                owned.stage = Stage::New;
                tracing::debug!(group = %self.group, %error, "start offset not known yet");
                self.fetch_offsets_at = now() + self.fetch_backoff.next(fastrand::f64());
            }
            Err(error) => {
                // The partition is stopped until a seek.
                let begin = PartitionStart {
                    topic: owned.topic.clone(),
                    id: at.topic,
                    partition: at.partition,
                    at: Offset::ZERO,
                    last_epoch: LeaderEpoch::UNCHECKED,
                    origin: None,
                    stop: None,
                    committed: None,
                };
                let slot = buffer.begin(&begin);
                buffer.fail(slot, error, true);
                drop(buffer);
                owned.stage = Stage::Read { slot };
            }
        }
        self.shared.wake.notify_one();
        self.update_open();
    }

    /// Keeps the stream open while the group may assign partitions. With `stop_at_end`, the stream
    /// ends when all owned partitions have reached their ends.
    pub(super) fn update_open(&self) {
        let Some(member) = &self.member else {
            return;
        };
        let mut buffer = self.shared.buffer();
        let is_read = |owned: &OwnedPartition| match owned.stage {
            Stage::Read { slot } => buffer
                .partitions
                .get(slot)
                .is_some_and(|state| !matches!(state.activity, Activity::Gone)),
            _ => false,
        };
        let has_its_end =
            self.options.stop_at_end && !self.owned.is_empty() && self.owned.values().all(is_read);
        let is_closing = self.closing.as_ref().is_some_and(Closing::is_last);
        let is_open = !member.is_failed() && !is_closing && !has_its_end;
        buffer.set_open(is_open);
    }

    /// Member id and epoch for requests to the coordinator; `None` if the member has not joined.
    pub(super) fn commit_identity(&self) -> Option<(String, MemberEpoch)> {
        match &self.member {
            None => Some((String::new(), MemberEpoch::NONE)),
            Some(member) => member.is_joined().then(|| (member.id().to_owned(), member.epoch())),
        }
    }
}

/// Finds the start offset: the group's committed offset, or else the one of the start policy.
async fn start_offset(
    router: &Router,
    group: String,
    mut begin: PartitionStart,
    start: StartAt,
    stop: Option<StartAt>,
    isolation: Isolation,
) -> Result<PartitionStart, ConsumeError> {
    if begin.committed.is_none() {
        if start == StartAt::Committed {
            let topic = begin.topic.to_string();
            let partition = begin.partition;
            return Err(ConsumeError::NothingCommitted { group, topic, partition });
        }
        begin.at = resolve(router, &begin.topic, begin.partition, start, isolation).await?;
        begin.origin = Some(start);
        begin.last_epoch = LeaderEpoch::UNCHECKED;
    }
    if let Some(stop) = stop {
        let end = end(router, &begin.topic, begin.partition, stop, isolation).await?;
        begin.stop = Some(end);
    }
    Ok(begin)
}

/// Whether the partition no longer exists.
pub(super) fn is_gone(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::UnknownTopic | ErrorCode::UnknownPartition)
}
