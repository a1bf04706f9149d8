//! Creates queues, and resets and deletes their start offsets.

use std::time::Duration;

use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset};
use tokio::time::timeout;

use super::copies::check_start;
use crate::api::audit::{AuditedChanges, Effect, Intent, partition_name};
use crate::api::groups::{EachPartition, ask, audit_offsets, done, refused};
use crate::api::{
    Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services, Started,
    Verdict, begin_checked,
};
use crate::coordinator::{
    Answer, Commit, CoordinatorError, DeleteOffsets, GroupError, GroupKind, QueueStart, Request,
};

/// The longest wait for the controller, and then for the leaders of the partitions.
const CONFIRMATION_MAX: Duration = Duration::from_secs(2);

/// Sets start offsets, by a commit without a member.
#[derive(Debug)]
pub(crate) struct StartQueue(pub(crate) Commit, pub(crate) QueueStart);

/// Like [`DeleteOffsets`], but only in a queue without members, as Kafka has it.
#[derive(Debug)]
pub(crate) struct DeleteQueueOffsets(pub(crate) DeleteOffsets);

impl Call for StartQueue {
    type Response = EachPartition<()>;

    /// A forbidden topic refuses the whole request, which would otherwise still create the queue.
    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Self::Response> {
        guard.require(Operation::Read, Resource::Group(&self.0.group))?;
        if let Some(view) = guard.view_to_check(Operation::Read) {
            for topic in self.0.items.chunk_by(|a, b| a.partition.topic == b.partition.topic) {
                view.require_by_id(Operation::Read, topic[0].partition.topic)?;
            }
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            check_start(&services, &context, &self.0, self.1).await?;
            self.confirm_epochs(&services, &context).await?;
            self.carry_out(&services, &context).response().await
        })
    }
}

impl StartQueue {
    /// The coordinator stores the partition's leader epoch with a start offset. With an outdated
    /// epoch, the queue would deliver the newest records below its start.
    async fn confirm_epochs(&self, services: &Services, context: &Context) -> Result<(), Failure> {
        let without_epoch = self.0.items.iter().filter(|it| it.leader_epoch < LeaderEpoch::FIRST);
        let starts = without_epoch.map(|item| (item.partition, item.offset));
        let mut starts: Vec<_> = starts.filter(|(_, start)| *start > Offset::ZERO).collect();
        let wait_max = CONFIRMATION_MAX.min(context.timeout / 3);
        if starts.is_empty() || timeout(wait_max, services.lease.refreshed()).await.is_ok() {
            return Ok(());
        }
        // The coordinator stores no epoch of its own for a mirror.
        let image = services.metadata.image();
        starts.retain(|(at, _)| image.topic(at.topic).is_none_or(|topic| !topic.is_mirror()));
        let unconfirmed = services.groups.start_epochs().first_unconfirmed(&starts, wait_max).await;
        let Some(at) = unconfirmed else { return Ok(()) };
        // After a timeout, the client would retry on this broker.
        let described = services.groups.ask(Request::Describe(self.0.group.clone()), wait_max);
        if let Err(error @ CoordinatorError::NotCoordinator { .. }) = described.await {
            return Err(error.into());
        }
        let message = format!(
            "the queue's start was not set: the coordinator's metadata may be outdated, and the \
             leader of {} has not confirmed that the offset exists; run `thalweg cluster check`, \
             and retry",
            partition_name(&image, at)
        );
        // Kafka's clients retry without showing the message.
        tracing::warn!(queue = self.0.group, "{message}");
        Err(Failure::new(ErrorCode::TimedOut, message))
    }

    fn carry_out(self, services: &Services, context: &Context) -> Started<EachPartition<()>> {
        let Self(commit, start) = self;
        let begin = |commit| ask(services, Request::StartQueue(commit, start), context, done);
        if !context.rights.audits_changes() {
            return begin(commit);
        }
        let group = commit.group.clone();
        if start != QueueStart::Create {
            let offsets = commit.items.iter().map(|item| (item.partition, item.offset)).collect();
            return audit_offsets(services, context, Operation::Read, group, offsets, || {
                begin(commit)
            });
        }
        let intent = Intent::new(
            Operation::Read,
            Resource::Group(&group),
            "make the group a queue".to_owned(),
        );
        let mut audited = AuditedChanges::frequent(context, intent);
        let started = begin(commit);
        Started::pending(async move {
            let results = audited.check(started.response().await)?;
            let is_made = results.is_empty() || results.iter().any(|(_, result)| result.is_ok());
            audited.conclude([if is_made { Effect::Stored } else { Effect::Nothing }]);
            Ok(results)
        })
    }
}

impl Call for DeleteQueueOffsets {
    type Response = EachPartition<()>;

    /// The deletion becomes a request of its own, whose rule checks the topics.
    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Self::Response> {
        guard.whole(Operation::Delete, Resource::Group(&self.0.group))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let group = self.0.group.clone();
        let described = services.groups.ask(Request::Describe(group.clone()), context.timeout);
        Started::pending(async move {
            match described.await {
                Ok(Answer::Described(it)) if it.kind != GroupKind::Queue => {
                    Err(GroupError::NotQueue { group }.into())
                }
                Ok(Answer::Described(it)) if !it.members.is_empty() => {
                    let message = format!("queue {group:?} has members; stop them first");
                    Err(Failure::new(ErrorCode::GroupNotEmpty, message))
                }
                Ok(Answer::Described(_)) => {
                    begin_checked(self.0, services, context).response().await
                }
                other => Err(refused(other)),
            }
        })
    }
}
