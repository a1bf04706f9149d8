//! Commits the offsets that a group has in another cluster, with the rights of an ordinary commit.

use crate::api::groups::{EachPartition, ask, audit_offsets, done};
use crate::api::queues::check_start;
use crate::api::{Call, Checked, Guard, Operation, Resource, Started, Verdict};
use crate::coordinator::{CopyOffsets, QueueStart, Request};

impl Call for CopyOffsets {
    type Response = EachPartition<()>;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Self::Response> {
        guard.require(Operation::Read, Resource::Group(&self.group))?;
        Ok(guard.partitions(Operation::Read, &mut self.items, |item| item.partition, |each| each))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            if self.is_queue {
                check_start(&services, &context, &self.as_commit(), QueueStart::ResetOrCreate)
                    .await?;
            }
            let start = |copy| ask(&services, Request::CopyOffsets(copy), &context, done);
            let started = if context.rights.audits_changes() {
                let offsets = self.items.iter().map(|item| (item.partition, item.offset)).collect();
                let group = self.group.clone();
                audit_offsets(&services, &context, Operation::Read, group, offsets, || start(self))
            } else {
                start(self)
            };
            started.response().await
        })
    }
}
