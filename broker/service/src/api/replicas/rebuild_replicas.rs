//! Has this broker copy its lost replicas again.

use std::sync::Arc;

use thalweg_cluster::request::Rebuild;
use thalweg_cluster::{Partition, Refusal, Topic};
use thalweg_protocol::native::{RebuildReplicasRequest, RebuildReplicasResponse};
use thalweg_protocol::{ErrorCode, TopicPartition};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, partition_name};
use crate::api::native_fields::count;
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};
use crate::replication::lost_replicas;

impl Call for RebuildReplicasRequest {
    type Response = RebuildReplicasResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let broker = self.broker;
            let image = services.metadata.image();
            if image.broker(broker).is_none() {
                return Err(Refusal::UnknownBroker { broker }.into());
            }
            if broker != services.table.me() {
                let message = format!(
                    "only broker {broker} knows which replicas it has lost, and it does not answer: start it, then try again"
                );
                return Err(Failure::new(ErrorCode::LeaderNotAvailable, message));
            }
            // The operator gives the missing disks up, so no empty folder is their mount point.
            for directory in services.table.directories() {
                directory.set_unconfirmed(false);
            }
            let topic_partition = |(topic, entry): (&Arc<Topic>, &Arc<Partition>)| {
                TopicPartition::new(topic.id, entry.index)
            };
            let lost: Vec<_> =
                lost_replicas(&image, &services.table).map(topic_partition).collect();
            if lost.is_empty() {
                return Ok(RebuildReplicasResponse { replicas: 0, without_copy: 0 });
            }
            let intents = lost.iter().map(|topic_partition| {
                Intent::on_cluster(format!(
                    "rebuild the replica of {} on broker {broker}",
                    partition_name(&image, *topic_partition)
                ))
            });
            let mut audited = AuditedChanges::begin(&context, false, intents);
            let order = Rebuild { broker, partitions: lost };
            let partitions =
                audited.check(services.metadata.execute(order, context.timeout).await)?;
            audited.conclude(
                partitions
                    .iter()
                    .map(|result| AuditedEffect::of(result, |_| AuditedEffect::Stored)),
            );
            let replicas = partitions.iter().filter(|one| one.is_ok()).count();
            let without_copy = count(partitions.len() - replicas);
            Ok(RebuildReplicasResponse { replicas: count(replicas), without_copy })
        })
    }
}
