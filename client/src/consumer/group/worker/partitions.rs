//! Starts to read assigned partitions and stops to read revoked ones.
//!
//! `owned.rs` lists the stages of a partition. A partition is named by its [buffer
//! slot](crate::consumer::fetch_buffer).
//!
//! A revocation waits for the application, commits, and then releases the partitions. Lost
//! partitions are dropped at once.

use std::collections::BTreeMap;

use thalweg_protocol::native::{FetchOffsetsRequest, FetchOffsetsResponse, PartitionOffset};
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, Offset, TimestampMs, TopicName, TopicPartition,
};

use super::super::member::{HeartbeatFailure, TargetPartition};
use super::calls::{by_topic, failure};
use super::commits::AfterCommit;
use super::owned::{OwnedPartition, Stage};
use super::{GroupTask, Outcome};
use crate::clock::{Instant, now};
use crate::consumer::fetch_buffer::{Activity, PartitionStart};
use crate::consumer::group_event::{AssignedPartition, GroupEvent};
use crate::consumer::options::OnOutOfRange;
use crate::consumer::start::{end, resolve};
use crate::consumer::start_at::StartAt;
use crate::error::{CallError, ConsumeError};
use crate::router::{BrokerRole, CoordinatorKey, Router};

impl GroupTask {
    /// Accepts newly assigned partitions.
    pub(super) fn begin(&mut self, targets: Vec<TargetPartition>) {
        for TargetPartition { topic_partition, topic } in targets {
            self.assignments += 1;
            self.router.metadata().want(&topic);
            self.owned.insert(
                topic_partition,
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
        for (topic_partition, owned) in &mut self.owned {
            if matches!(owned.stage, Stage::New) {
                owned.stage = Stage::LookingUp;
                asked.push((*topic_partition, owned.assignment));
            }
        }
        let partitions: Vec<_> =
            asked.iter().map(|(topic_partition, _)| *topic_partition).collect();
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
            let role = BrokerRole::Coordinator(CoordinatorKey::Group(&request.group));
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
                if matches!(failure(error), HeartbeatFailure::Fenced(_))
                    && let Some(member) = &mut self.member
                {
                    member.heartbeat_now(now());
                }
            }
        }
        let mut has_all_offsets = true;
        for (topic_partition, assignment) in asked {
            let offset = found.remove(topic_partition).filter(|one| one.error.is_none());
            match (offset, self.owned.get(topic_partition)) {
                (_, owned) if owned.is_none_or(|owned| owned.assignment != *assignment) => {}
                (Some(offset), Some(owned)) => {
                    let topic = owned.topic.clone();
                    self.find_start(*topic_partition, *assignment, topic, &offset);
                }
                _ => {
                    has_all_offsets = false;
                    if let Some(owned) = self.owned.get_mut(topic_partition) {
                        owned.stage = Stage::New;
                    }
                }
            }
        }
        if has_all_offsets {
            self.fetch_backoff.reset();
        } else {
            self.fetch_offsets_at = now() + self.fetch_backoff.next(fastrand::f64());
        }
    }

    fn find_start(
        &self,
        topic_partition: TopicPartition,
        assignment: u64,
        topic: TopicName,
        offset: &PartitionOffset,
    ) {
        // An offset without a time is no commit. The coordinator knows that all records of the
        // partition have arrived after the group began to read its topic.
        let is_found = offset.offset != Offset::NONE;
        let is_committed = is_found && offset.commit_time != TimestampMs::NONE;
        let begin = PartitionStart {
            topic,
            id: topic_partition.topic,
            partition: topic_partition.partition,
            at: offset.offset,
            last_epoch: offset.leader_epoch,
            origin: None,
            stop: None,
            committed: is_committed.then_some(offset.offset),
        };
        let router = self.router.clone();
        let group = self.group.clone();
        let start = self.options.group.start;
        let is_new =
            self.initial_partitions.as_ref().is_some_and(|known| !known.holds(topic_partition));
        let has_only_new_records = is_new || is_found && start == StartAt::Latest;
        let start = if has_only_new_records { StartAt::Earliest } else { start };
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
            Outcome::StartFound { topic_partition, assignment, outcome }
        }));
    }

    pub(super) fn start_found(
        &mut self,
        topic_partition: TopicPartition,
        assignment: u64,
        outcome: Result<PartitionStart, ConsumeError>,
    ) {
        let Some(owned) =
            self.owned.get_mut(&topic_partition).filter(|owned| owned.assignment == assignment)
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
                    id: topic_partition.topic,
                    partition: topic_partition.partition,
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
    /// ends when all owned partitions have reached their ends, or the group has none to give.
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
        let is_assigned =
            if self.owned.is_empty() { self.is_spare() } else { self.owned.values().all(is_read) };
        self.shared.is_assigned.send_replace(is_assigned || member.is_out());
        let ends_with_owned = self.options.stop_at_end && is_assigned;
        let is_open = !member.is_failed() && !self.is_ending() && !ends_with_owned;
        buffer.set_open(is_open);
    }

    /// Starts to revoke partitions: the consumer returns no more of their records, and the
    /// application can finish its work.
    pub(super) fn revoke(&mut self, partitions: &[TopicPartition], until: Instant) {
        let asked = now();
        let mut slots = Vec::new();
        let mut names = Vec::new();
        let mut at_once = Vec::new();
        for topic_partition in partitions {
            let Some(owned) = self.owned.get_mut(topic_partition) else {
                at_once.push(*topic_partition);
                continue;
            };
            names.push(owned.group_partition(*topic_partition));
            if let Some(slot) = owned.slot() {
                owned.stage = Stage::Revoking { slot, until };
                slots.push(slot);
            } else {
                self.owned.remove(topic_partition);
                at_once.push(*topic_partition);
            }
        }
        if !names.is_empty() {
            let event = GroupEvent::Revoking {
                partitions: names,
                within: until.saturating_duration_since(asked),
            };
            self.shared.buffer().revoke(&slots, event.clone());
            self.shared.wake.notify_one();
            self.notify(&event);
        }
        if let Some(member) = &mut self.member {
            member.released(&at_once, asked);
        }
    }

    /// Commits and releases the revoked partitions that the application has finished or that are
    /// overdue.
    pub(super) fn release_finished(&mut self, now: Instant) {
        let mut in_time = Vec::new();
        let mut late = Vec::new();
        {
            let buffer = self.shared.buffer();
            for (topic_partition, owned) in &self.owned {
                if let Stage::Revoking { slot, until, .. } = owned.stage {
                    let is_idle = buffer.is_released(slot);
                    let is_manual = self.commits.are_manual();
                    let state = buffer.partitions.get(slot);
                    let is_delayed = state.is_some_and(|it| it.progress.delays_release(is_manual));
                    if is_idle && !is_delayed {
                        in_time.push((*topic_partition, slot));
                    } else if now >= until {
                        late.push((*topic_partition, slot));
                    } else {
                        self.wake_at = self.wake_at.min(until);
                    }
                }
            }
        }
        for (partitions, in_time) in [(in_time, true), (late, false)] {
            if !partitions.is_empty() {
                self.commit_and_release(&partitions, in_time, now);
            }
        }
        let overdue = |owned: &OwnedPartition| match owned.stage {
            Stage::Committing { until } => now >= until,
            _ => false,
        };
        let overdue: Vec<_> = self
            .owned
            .iter()
            .filter(|(_, owned)| overdue(owned))
            .map(|(topic_partition, _)| *topic_partition)
            .collect();
        if !overdue.is_empty() {
            self.release(&overdue);
        }
    }

    fn commit_and_release(
        &mut self,
        partitions: &[(TopicPartition, usize)],
        in_time: bool,
        now: Instant,
    ) {
        let mut committing = Vec::new();
        let mut names = Vec::new();
        let until = now + self.options.group.close_timeout;
        for (topic_partition, _) in partitions {
            if let Some(owned) = self.owned.get_mut(topic_partition) {
                owned.stage = Stage::Committing { until };
                names.push(owned.group_partition(*topic_partition));
                committing.push(*topic_partition);
            }
        }
        self.wake_at = self.wake_at.min(until);
        let event = GroupEvent::Revoked { partitions: names, in_time };
        let slots: Vec<_> = partitions.iter().map(|(_, slot)| *slot).collect();
        self.shared.buffer().release_partitions(&slots);
        self.shared.buffer().push_event(event.clone(), Vec::new());
        self.notify(&event);
        let items = self.uncommitted(Some(&slots));
        if items.is_empty() || self.commits.are_manual() {
            self.release(&committing);
        } else {
            self.queue_commit(items, AfterCommit::Revoking(committing), until);
        }
    }

    /// Releases these partitions; the next heartbeat reports it and is sent at once.
    pub(super) fn release(&mut self, partitions: &[TopicPartition]) {
        for topic_partition in partitions {
            let done = |owned: &OwnedPartition| matches!(owned.stage, Stage::Committing { .. });
            if self.owned.get(topic_partition).is_some_and(done) {
                self.owned.remove(topic_partition);
            }
        }
        if let Some(member) = &mut self.member {
            member.released(partitions, now());
        }
        self.update_open();
    }

    /// Drops lost partitions: other members may read them already.
    pub(super) fn drop_partitions(&mut self, partitions: &[TopicPartition], reason: String) {
        let mut slots = Vec::new();
        let mut names = Vec::new();
        for topic_partition in partitions {
            if let Some(owned) = self.owned.remove(topic_partition) {
                slots.extend(owned.slot());
                names.push(owned.group_partition(*topic_partition));
            }
        }
        if names.is_empty() {
            return;
        }
        let event = GroupEvent::Lost { partitions: names, reason };
        {
            let mut buffer = self.shared.buffer();
            buffer.drop_partitions(&slots);
            buffer.release_partitions(&slots);
            buffer.push_event(event.clone(), Vec::new());
        }
        self.shared.wake.notify_one();
        self.notify(&event);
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
