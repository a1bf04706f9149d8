//! Exports the state of a queue, for a backup or a standby.
//!
//! Each partition has a start offset, and the [entries](thalweg_queues) of the records above it.
//! The entries come from the [saves](thalweg_groups::Save) that the coordinator stores.

use bytes::Bytes;
use thalweg_groups::{ExportedSaves, Request, ShardResponse};
use thalweg_protocol::{BrokerId, ErrorCode, Offset, TopicPartition};
use thalweg_queues::export_saves;
use thalweg_runtime::run_blocking;

use crate::api::groups::{led_shards, refused};
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Started, Wait,
};

/// The size of the entries in a response from which further partitions get only their start
/// offsets.
const ENTRIES_BYTES_MAX: usize = 32 * 1024 * 1024;

#[derive(Debug)]
pub struct ExportQueue {
    pub group: String,
    /// Whether the response can mark outdated partitions. Otherwise they fail the request, unless
    /// they have no leader: the caller awaits the leaders of the topics that it needs.
    pub marks_outdated: bool,
}

#[derive(Debug)]
pub struct Exported {
    pub topic_partition: TopicPartition,
    pub start: Offset,
    /// `None` if they are left out.
    pub entries: Option<Bytes>,
    /// Whether the log may have been replaced since the queue's state was stored.
    pub is_outdated: bool,
}

impl Call for ExportQueue {
    type Response = Vec<Exported>;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    /// Entries have the hashes of keys, so they need the right to read.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Describe, Resource::Group(&self.group))?;
        let view = guard.view();
        Ok(Permit::whole().amended(move |partitions: &mut Self::Response| {
            partitions.retain_mut(|partition| {
                let Some(topic) = view.topic(partition.topic_partition.topic) else { return false };
                partition.entries.take_if(|_| {
                    !view.allows(Operation::Read, Resource::Topic(topic.name.as_str()))
                });
                true
            });
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let Self { group, marks_outdated } = self;
        let request = Request::ExportQueue(group.clone());
        let answer = services.groups.ask_current(&group, request, context.timeout);
        Started::pending(async move {
            match answer.await {
                Ok(ShardResponse::Exported(partitions)) => {
                    let image = services.metadata.image();
                    let is_led = |topic_partition| {
                        image
                            .partition(topic_partition)
                            .is_some_and(|it| it.leader != BrokerId::NONE)
                    };
                    if !marks_outdated
                        && partitions.iter().any(|it| it.is_outdated && is_led(it.topic_partition))
                    {
                        return Err(outdated(&group));
                    }
                    run_blocking(move || export(partitions)).await
                }
                other => Err(refused(other)),
            }
        })
    }
}

/// Clients repeat the request after this failure.
fn outdated(group: &str) -> Failure {
    let message = format!(
        "queue {group:?} is not yet compared with a log that may have been replaced; retry, and \
         see `thalweg cluster check`"
    );
    Failure::new(ErrorCode::CoordinatorLoading, message)
}

fn export(partitions: Vec<ExportedSaves>) -> Result<Vec<Exported>, Failure> {
    let mut bytes = 0;
    let export = |ExportedSaves { topic_partition, start, saves, is_outdated }| {
        let entries = (bytes < ENTRIES_BYTES_MAX).then(|| export_saves(&saves)).transpose();
        let entries = entries.map_err(|error| {
            let message = format!(
                "the saved state of the queue in {topic_partition} cannot be read ({error}); reset the queue"
            );
            Failure::new(ErrorCode::Corrupt, message)
        })?;
        bytes += entries.as_ref().map_or(0, Bytes::len);
        Ok(Exported { topic_partition, start, entries, is_outdated })
    };
    partitions.into_iter().map(export).collect()
}
