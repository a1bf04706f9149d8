//! Group membership of a consumer: events, commits, leaving.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use thalweg_protocol::{ErrorCode, Offset, PartitionIndex, TopicName};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::super::commit::{CommitError, CommitOffset, Committed, GroupPartition};
use super::super::committer::Committer;
use super::super::consumed::ConsumedRecord;
use super::super::fetch_buffer::PartitionState;
use super::super::group::{GroupHandle, GroupStart, GroupTaskCommand, InitialPartitions};
use super::super::group_event::Event;
use super::super::start::{committed_in, consume_error};
use super::super::start_at::StartAt;
use super::Consumer;
use crate::clock::millis;
use crate::error::{AdminError, CallError, ConfigError, ConsumeError};
use crate::record::Partition;

impl Consumer {
    /// Joins the group, or with a manual assignment only prepares for commits.
    pub(super) async fn join(&mut self, mut start: GroupStart) -> Result<(), ConsumeError> {
        let is_member = self.options.group.subscription.is_some();
        if let Some(wanted) = &self.options.group.subscription {
            // Nobody waits for a topic whose end is now.
            for topic in wanted.names.iter().filter(|_| self.options.stop_at_end) {
                let operation = format!("find topic {topic}");
                self.router.topic_id(&operation, topic).await.map_err(consume_error)?;
            }
            if self.options.group.start == StartAt::Latest {
                start.initial_partitions =
                    Some(InitialPartitions::ask(&self.router, wanted).await?);
            }
        }
        let (handle, joined) = start.spawn();
        self.group = Some(handle);
        if !is_member {
            return Ok(());
        }
        let limit = self.router.options().api_timeout;
        match timeout(limit, joined).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => Err(self.not_joined(limit)),
        }
    }

    /// The reason why joining failed after `waited`.
    fn not_joined(&self, waited: Duration) -> ConsumeError {
        let operation = format!("join group {}", self.group_name());
        match self.group.as_ref().and_then(GroupHandle::last_error) {
            // The coordinator answered all the time: another process uses the instance name.
            Some(CallError::Refused { error, .. }) if error.code == ErrorCode::InstanceInUse => {
                ConsumeError::Refused {
                    operation,
                    code: error.code,
                    message: error.message,
                    detail: None,
                }
            }
            last_error => ConsumeError::Unreachable {
                operation,
                waited_ms: u64::from(millis(waited)),
                last: last_error.unwrap_or(CallError::NoCoordinator),
            },
        }
    }

    fn group_name(&self) -> &str {
        self.options.group.group.as_deref().unwrap_or_default()
    }

    /// Waits for the next record or group event. As with records, the next call marks an event as
    /// handled: partitions of a [`GroupEvent::Revoking`](crate::GroupEvent::Revoking) are released
    /// then, so the application has time to finish and commit its work.
    pub async fn next_event(&mut self) -> Option<Result<Event, ConsumeError>> {
        self.want_events();
        std::future::poll_fn(|context| self.poll_event(context)).await
    }

    pub(crate) fn want_events(&self) {
        self.shared.buffer().want_events();
    }

    pub(crate) fn poll_event(
        &mut self,
        context: &Context<'_>,
    ) -> Poll<Option<Result<Event, ConsumeError>>> {
        self.takes_events = true;
        let polled = self.poll_record(context);
        self.takes_events = false;
        if let Some((event, slots)) = self.pending_event.take() {
            self.releasing = slots;
            return Poll::Ready(Some(Ok(Event::Group(*event))));
        }
        polled.map(|outcome| outcome.map(|record| record.map(Event::Record)))
    }

    /// Commits the position of every partition. All returned records count as done, including the
    /// last one, up to the first unfinished [`Work`](crate::Work).
    pub async fn commit(&mut self) -> Result<(), CommitError> {
        let items = {
            let buffer = self.shared.buffer();
            let mut items = Vec::new();
            for (slot, (cursor, state)) in self.cursors.iter().zip(&buffer.partitions).enumerate() {
                // A partition that is being revoked can be committed until it is released.
                let is_gone = cursor.progress.is_over()
                    && buffer.is_released(slot)
                    && !cursor.progress.delays_release(true);
                let offset = cursor.progress.declare_done(cursor.position);
                if !is_gone && offset != cursor.progress.committed() {
                    items.push(cursor.commit_item(state.id, offset));
                }
            }
            items
        };
        self.committer().send(items, None).await?;
        self.shared.buffer().abandoned().map_or(Ok(()), Err)
    }

    /// Commits the given records as done, and with them all earlier records of their partitions.
    ///
    /// ```no_run
    /// # async fn example(mut consumer: thalweg_client::Consumer)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// while let Some(record) = consumer.next().await {
    ///     let record = record?;
    ///     // … process the record …
    ///     consumer.commit_records([&record]).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn commit_records<'a>(
        &self,
        records: impl IntoIterator<Item = &'a ConsumedRecord>,
    ) -> Result<(), CommitError> {
        self.committer().commit_records(records).await
    }

    /// Commits the given offsets with their metadata, as [`Committer::commit_offsets`] does.
    pub async fn commit_offsets(
        &self,
        offsets: impl IntoIterator<Item = CommitOffset>,
    ) -> Result<(), CommitError> {
        self.committer().commit_offsets(offsets).await
    }

    /// Returns a handle that commits from other tasks, also for records that finish out of order.
    pub fn committer(&self) -> Committer {
        Committer {
            router: Arc::clone(&self.router),
            options: Arc::clone(&self.options),
            shared: Arc::clone(&self.shared),
            commands: self.group.as_ref().map(GroupHandle::commands),
        }
    }

    /// Asks the coordinator for the group's committed offset of a partition; `None` if there is
    /// none.
    pub async fn committed(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<Option<Committed>, AdminError> {
        let name = TopicName::new(topic).map_err(ConfigError::from)?;
        self.ask_committed(&name, partition.into().0).await
    }

    async fn ask_committed(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Option<Committed>, AdminError> {
        let Some(group) = self.options.group.group.as_deref() else {
            return Err(ConfigError::NoGroup.into());
        };
        committed_in(&self.router, group, topic, partition).await
    }

    pub(super) async fn committed_offset(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Offset, ConsumeError> {
        let committed = self.ask_committed(topic, partition).await.map_err(consume_error)?;
        let nothing = || ConsumeError::NothingCommitted {
            group: self.group_name().to_owned(),
            topic: topic.to_string(),
            partition,
        };
        committed.map(|committed| committed.offset).ok_or_else(nothing)
    }

    /// The partitions that are read now.
    pub fn assignment(&self) -> Vec<GroupPartition> {
        self.shared.buffer().assigned().map(PartitionState::group_partition).collect()
    }

    /// Waits until the group has given this member partitions, or has none for it, and returns
    /// them. A later rebalance may change them. Returns at once unless the consumer has subscribed.
    pub async fn assigned(&self) -> Vec<GroupPartition> {
        if self.options.group.subscription.is_some() {
            let mut is_assigned = self.shared.is_assigned.subscribe();
            self.shared.released.notify_one();
            // The sender lives as long as this consumer.
            drop(is_assigned.wait_for(|is_assigned| *is_assigned).await);
        }
        self.assignment()
    }

    /// The current member id, as the broker reports it; `None` when the consumer is not a member.
    pub fn member_id(&self) -> Option<String> {
        let is_member = self.options.group.subscription.is_some();
        self.group.as_ref().filter(|_| is_member).map(GroupHandle::member_id)
    }

    /// Closes the consumer. Commits the finished records (unless commits are manual) and leaves
    /// the group at once, so that other members take over within a second. A static member leaves
    /// temporarily: its partitions stay reserved for its session timeout.
    ///
    /// First it waits for open [`Work`](crate::Work), up to the
    /// [close timeout](crate::ConsumerBuilder::close_timeout). So finish or drop the work that the
    /// calling task holds.
    ///
    /// The last returned record is left out, because its work may have failed. If it is done, call
    /// [`Self::commit`] first. Dropping a consumer closes it in the background.
    pub async fn close(self) -> Result<(), CommitError> {
        self.end(false).await
    }

    /// Like [`Self::close`], but a static member gives up its partitions, too.
    ///
    /// If the member has already left because the application stopped asking for records, its
    /// partitions stay reserved until its session expires.
    pub async fn leave(self) -> Result<(), CommitError> {
        self.end(true).await
    }

    async fn end(self, for_good: bool) -> Result<(), CommitError> {
        let Some(group) = &self.group else {
            return Ok(());
        };
        let (reply, outcome) = oneshot::channel();
        if !group.send(GroupTaskCommand::Close { for_good, reply }).await {
            return Err(CommitError::Closed);
        }
        outcome.await.unwrap_or(Err(CommitError::Closed))
    }
}
