//! Creates queues, and resets and deletes their start offsets.

use std::sync::Arc;

use thalweg_groups::{
    Commit, DeleteOffsets, GroupError, GroupKind, QueueStart, Request, ShardResponse,
};
use thalweg_protocol::ErrorCode;

use super::copies::check_start;
use super::defaults::{
    NameUse, QueueCreator, adopt_queue, has_safe_defaults, name_use, prepare_queue,
};
use super::start_epochs::add_epochs;
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::groups::{EachPartition, OffsetChange, ask, audit_offsets, done, refused};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, begin_checked,
};

/// Sets start offsets, by a commit without a member.
#[derive(Debug)]
pub struct StartQueue(pub Commit, pub QueueStart);

/// Like [`DeleteOffsets`], but only in a queue without members, as Kafka has it.
#[derive(Debug)]
pub struct DeleteQueueOffsets(pub DeleteOffsets);

impl Call for StartQueue {
    type Response = EachPartition<()>;

    /// A forbidden topic refuses the whole request, which would otherwise still create the queue.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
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
            self.prepare(&services, &context).await?;
            self.store(&services, &context).await
        })
    }
}

impl StartQueue {
    /// Gives the queue its defaults, if this request creates it.
    async fn prepare(&self, services: &Arc<Services>, context: &Context) -> Result<(), Failure> {
        let Self(Commit { group, .. }, start) = self;
        if *start == QueueStart::Reset || !has_safe_defaults(services) {
            return Ok(());
        }
        match (name_use(services, context, group).await?, start) {
            (NameUse::Free, _) | (NameUse::IdleGroup, QueueStart::Create) => {
                prepare_queue(services, context, group, QueueCreator::Administrator).await
            }
            (NameUse::Queue, QueueStart::Create) => adopt_queue(services, context, group).await,
            _ => Ok(()),
        }
    }

    /// The caller has checked the rights on the group and on the topics.
    pub(super) async fn store(
        mut self,
        services: &Services,
        context: &Context,
    ) -> Result<EachPartition<()>, Failure> {
        check_start(services, context, &self.0, self.1).await?;
        add_epochs(services, context, &mut self.0).await;
        self.carry_out(services, context).response().await
    }

    fn carry_out(self, services: &Services, context: &Context) -> Started<EachPartition<()>> {
        let Self(commit, start) = self;
        let begin = |commit| ask(services, Request::StartQueue(commit, start), context, done);
        let group = commit.group.clone();
        if start != QueueStart::Create {
            let offsets = commit.items.iter().map(|item| (item.partition, item.offset)).collect();
            return audit_offsets(
                services,
                context,
                OffsetChange::QueueReset,
                group,
                offsets,
                || begin(commit),
            );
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
            audited.conclude([if is_made {
                AuditedEffect::Stored
            } else {
                AuditedEffect::Nothing
            }]);
            Ok(results)
        })
    }
}

impl Call for DeleteQueueOffsets {
    type Response = EachPartition<()>;

    /// The deletion becomes a request of its own, whose rule checks the topics.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Delete, Resource::Group(&self.0.group))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let group = self.0.group.clone();
        let described = services.groups.ask(Request::Describe(group.clone()), context.timeout);
        Started::pending(async move {
            match described.await {
                Ok(ShardResponse::Described(it)) if it.kind != GroupKind::Queue => {
                    Err(GroupError::NotQueue { group }.into())
                }
                Ok(ShardResponse::Described(it)) if !it.members.is_empty() => {
                    let message = format!("queue {group:?} has members; stop them first");
                    Err(Failure::new(ErrorCode::GroupNotEmpty, message))
                }
                Ok(ShardResponse::Described(_)) => {
                    begin_checked(self.0, services, context).response().await
                }
                other => Err(refused(other)),
            }
        })
    }
}
