//! Has this broker copy its lost replicas again.

use std::sync::Arc;

use thalweg_protocol::{BrokerId, ErrorCode, TopicPartition};

use crate::api::{
    Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services, Started,
    Verdict, Wait,
};
use crate::cluster::request::Rebuild;
use crate::cluster::{Partition, Refusal, Topic};
use crate::replication::lost_replicas;

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) broker: BrokerId,
}

/// The number of replicas that are rebuilt.
#[derive(Debug)]
pub(crate) struct Rebuilding {
    pub(crate) replicas: usize,
    /// Replicas without another copy, which are left as they are.
    pub(crate) without_copy: usize,
}

impl Call for Request {
    type Response = Rebuilding;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Rebuilding> {
        guard.require(Operation::Alter, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Rebuilding> {
        Started::pending(async move {
            let (broker, image) = (self.broker, services.metadata.image());
            if image.broker(broker).is_none() {
                return Err(Refusal::UnknownBroker { broker }.into());
            }
            if broker != services.table.me() {
                let message = format!(
                    "only broker {broker} knows which replicas it has lost, and it does not answer: start it, then try again"
                );
                return Err(Failure::new(ErrorCode::LeaderNotAvailable, message));
            }
            let at = |(topic, it): (&Arc<Topic>, &Arc<Partition>)| {
                TopicPartition::new(topic.id, it.index)
            };
            let lost: Vec<_> = lost_replicas(&image, &services.table).map(at).collect();
            if lost.is_empty() {
                return Ok(Rebuilding { replicas: 0, without_copy: 0 });
            }
            let order = Rebuild { broker, partitions: lost };
            let partitions = services.metadata.execute(order, context.timeout).await?;
            let replicas = partitions.iter().filter(|one| one.is_ok()).count();
            let without_copy = partitions.len() - replicas;
            Ok(Rebuilding { replicas, without_copy })
        })
    }
}
