//! Describes the orders of erasure, and the [leftovers](super::leftovers) that no order covers.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{ErasedCopy, Image};
use thalweg_partition::{ExplainedWait, PartitionTable};
use thalweg_protocol::native::{
    DescribeErasuresRequest, DescribeErasuresResponse, DescribedCopy, DescribedErasure,
    DescribedLeftover, DescribedOrder, ErasureWait,
};
use thalweg_protocol::{BrokerId, ErrorCode, TopicId, TopicPartition};

use super::leftovers;
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Services, Started,
};

impl Call for DescribeErasuresRequest {
    type Response = DescribeErasuresResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        self.topics.sort_unstable();
        self.topics.dedup();
        self.topics.retain(|topic| *topic != TopicId::NONE);
        if self.topics.is_empty() && (self.lists_leftovers || self.lists_store) {
            guard.require(Operation::Describe, Resource::Cluster)?;
        }
        if let Some(view) = guard.view_to_check(Operation::Describe) {
            for topic in &self.topics {
                view.require_by_id(Operation::Describe, *topic)?;
            }
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let image = image_with(&services, self.metadata_index_min, context.timeout).await?;
            let mut found = Vec::new();
            if self.lists_store {
                let listed = leftovers::in_store(&services, &image, &self.topics, context.timeout);
                found = Box::pin(listed).await;
            }
            let pool = services.reads.clone();
            let rights = Arc::clone(&context.rights);
            let respond = move || {
                let table = &*services.table;
                if self.lists_leftovers {
                    found.extend(leftovers::on_disks(&image, table, &self.topics));
                }
                let may_see =
                    |name: &str| rights.allows(&image, Operation::Describe, Resource::Topic(name));
                found.retain(|it| it.former_name.as_deref().is_none_or(may_see));
                response(&image, table, &self.topics, found)
            };
            Ok(pool.run(respond).await)
        })
    }
}

/// An image from this index on. An older one may not know that a topic was purged.
async fn image_with(
    services: &Services,
    index_min: u64,
    timeout: Duration,
) -> Result<Arc<Image>, Failure> {
    let mut images = services.metadata.subscribe();
    let arrival = images.wait_for(|image| image.index().get() >= index_min);
    drop(tokio::time::timeout(timeout / 2, arrival).await);
    let image = Arc::clone(&images.borrow());
    if image.index().get() >= index_min {
        return Ok(image);
    }
    let message = format!("the metadata of broker {} is out of date", services.table.me());
    Err(Failure::new(ErrorCode::TimedOut, message))
}

fn response(
    image: &Image,
    table: &PartitionTable,
    topics: &[TopicId],
    leftovers: Vec<DescribedLeftover>,
) -> DescribeErasuresResponse {
    let topics = topics.iter().filter_map(|id| image.topic(*id));
    let partitions = topics.flat_map(|topic| topic.partition_ids());
    DescribeErasuresResponse {
        broker: table.me(),
        metadata_index: image.changed().get(),
        brokers: image.brokers().map(|broker| broker.id).collect(),
        partitions: partitions.filter_map(|it| describe(image, table, it)).collect(),
        leftovers,
    }
}

fn describe(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
) -> Option<DescribedErasure> {
    let ended = image.erasures().ended(topic_partition);
    let order = image.erasures().order(topic_partition).map(|order| DescribedOrder {
        number: order.number,
        ordered: order.ordered,
        awaited: awaited_copies(image, table, topic_partition),
    });
    (ended.last > 0 || order.is_some()).then_some(DescribedErasure {
        topic: topic_partition.topic,
        partition: topic_partition.partition,
        ended: ended.last,
        ended_with_records: ended.last_with_records,
        order,
    })
}

/// The copies that have not confirmed, with the causes that this broker knows. Never touches a
/// disk.
pub(in crate::api) fn awaited_copies(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
) -> Vec<DescribedCopy> {
    let described = |copy| {
        let (broker, wait) = match copy {
            ErasedCopy::Replica { broker } => {
                (broker, replica_wait(image, table, topic_partition, broker))
            }
            ErasedCopy::Store => {
                let entry = image.partition(topic_partition).filter(|it| it.leader == table.me());
                let partition = entry.and_then(|_| table.get(topic_partition).ok());
                (BrokerId::NONE, partition.and_then(|it| it.erasure().store_wait()))
            }
        };
        let (wait, detail) = wait.unwrap_or((ErasureWait::Unknown, String::new()));
        DescribedCopy { broker, wait, detail }
    };
    image.awaited_copies(topic_partition).into_iter().map(described).collect()
}

fn replica_wait(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
    broker: BrokerId,
) -> Option<ExplainedWait> {
    if image.broker(broker).is_none_or(|known| known.fenced) {
        return Some((ErasureWait::BrokerDown, String::new()));
    }
    if broker != table.me() {
        return None;
    }
    match table.get(topic_partition) {
        Ok(partition) => partition.erasure().replica_wait(),
        Err(error) => Some((ErasureWait::Offline, error.to_string())),
    }
}
