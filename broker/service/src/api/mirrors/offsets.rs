//! Commits the offsets that a group has in another cluster, with the rights of an ordinary commit.
//!
//! For a queue, the copier also sends the [entries](thalweg_queues) of the records above the
//! offset. They become the queue's [save](thalweg_groups::Save).

use std::collections::HashMap;

use bytes::Bytes;
use thalweg_groups::{CopyOffsets, QueueStart, Request};
use thalweg_protocol::{ErrorCode, Offset, TopicPartition};
use thalweg_queues::import_save;
use thalweg_runtime::run_blocking;

use crate::api::groups::{EachPartition, OffsetChange, ask, audit_offsets, done};
use crate::api::queues::check_start;
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};

#[derive(Debug)]
pub struct CopyGroup {
    pub copy: CopyOffsets,
    /// The exported entries of a queue, each with the offset up to which they count.
    pub entries: HashMap<TopicPartition, (Bytes, Offset)>,
}

impl Call for CopyGroup {
    type Response = EachPartition<()>;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Read, Resource::Group(&self.copy.group))?;
        Ok(guard.partitions(
            Operation::Read,
            &mut self.copy.items,
            |item| item.partition,
            |each| each,
        ))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let copy = if self.entries.is_empty() {
                self.copy
            } else {
                run_blocking(|| self.with_saves()).await?
            };
            if copy.is_queue {
                check_start(&services, &context, &copy.as_commit(), QueueStart::ResetOrCreate)
                    .await?;
            }
            let start = |copy| ask(&services, Request::CopyOffsets(copy), &context, done);
            let offsets = copy.items.iter().map(|item| (item.partition, item.offset)).collect();
            let group = copy.group.clone();
            let started =
                audit_offsets(&services, &context, OffsetChange::Commit, group, offsets, || {
                    start(copy)
                });
            started.response().await
        })
    }
}

impl CopyGroup {
    fn with_saves(mut self) -> Result<CopyOffsets, Failure> {
        for item in &mut self.copy.items {
            let Some((entries, end)) = self.entries.remove(&item.partition) else { continue };
            item.save = Some(import_save(&entries, end).map_err(|error| {
                let message =
                    format!("the entries for partition {} cannot be read: {error}", item.partition);
                Failure::new(ErrorCode::InvalidRequest, message)
            })?);
        }
        Ok(self.copy)
    }
}
