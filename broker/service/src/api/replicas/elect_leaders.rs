//! Holds elections that an operator requests.

use std::time::Duration;

use thalweg_cluster::request::{Elect, ElectLeaders};
use thalweg_cluster::{Each, Image, MetadataError, MetadataHandle, Partition};
use thalweg_protocol::{BrokerId, ErrorCode, LeaderEpoch, TopicPartition};
use tokio::time::Instant;

use super::audit;
use crate::api::audit::{AuditedChanges, AuditedEffect};
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};

/// Elections; each succeeds or fails on its own.
#[derive(Debug)]
pub struct Request {
    pub elections: Vec<Election>,
}

#[derive(Debug)]
pub struct Election {
    pub partition: TopicPartition,
    /// The broker to elect; [`BrokerId::NONE`] elects the best replica.
    pub leader: BrokerId,
    /// Accept a leader that may lack committed records.
    pub unclean: bool,
}

/// The new leaders and their epochs, in the order of the request.
#[derive(Debug)]
pub struct Elected {
    pub items: Vec<(TopicPartition, Result<LeaderAndEpoch, Failure>)>,
}

pub type LeaderAndEpoch = (BrokerId, LeaderEpoch);

impl Call for Request {
    type Response = Elected;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Elected> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    /// Has the controller hold the elections one after the other.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Elected> {
        Started::pending(async move {
            let deadline = Instant::now() + context.timeout;
            let mut items = Vec::with_capacity(self.elections.len());
            for election in self.elections {
                let topic_partition = election.partition;
                let image = services.metadata.image();
                if skips_comparison(&image, &election) {
                    items.push((topic_partition, Err(no_leader(&image, topic_partition))));
                    continue;
                }
                let left = deadline.saturating_duration_since(Instant::now());
                let intent = audit::election(&image, topic_partition, election.unclean);
                let mut audited = AuditedChanges::begin(&context, false, [intent]);
                let elected =
                    audited.check(elect(&services.metadata, &election, left).await)?.pop();
                audited.conclude(elected.iter().map(|result| {
                    AuditedEffect::of(result, |leader| {
                        audit::elected(&image, topic_partition, election.unclean, *leader)
                    })
                }));
                let image = services.metadata.image();
                let epoch = image
                    .partition(topic_partition)
                    .map_or(LeaderEpoch::UNCHECKED, |it| it.leader_epoch);
                let elected = match elected.unwrap_or(Ok(BrokerId::NONE)) {
                    Ok(BrokerId::NONE) => Err(no_leader(&image, topic_partition)),
                    Ok(leader) => Ok((leader, epoch)),
                    Err(refusal) => Err(refusal.into()),
                };
                items.push((topic_partition, elected));
            }
            Ok(Elected { items })
        })
    }
}

/// Pins a partition whose leader the operator has chosen freely: otherwise the balancer would undo
/// the election.
async fn elect(
    metadata: &MetadataHandle,
    election: &Election,
    timeout: Duration,
) -> Result<Each<BrokerId>, MetadataError> {
    let Election { partition, leader, unclean } = *election;
    if leader != BrokerId::NONE && !unclean {
        let leaders = vec![(partition, leader)];
        return metadata.execute(ElectLeaders { leaders, unclean, pin: true }, timeout).await;
    }
    metadata.execute(Elect { partitions: vec![partition], leader, unclean }, timeout).await
}

/// Whether a replica would lead whose disk may have lost records, without the operator's consent to
/// a loss. The controller accepts that, because a broker sends the same request for a log that it
/// knows to be intact.
fn skips_comparison(image: &Image, election: &Election) -> bool {
    let is_waiting = |entry: &Partition| {
        entry.awaits_comparison() && entry.recovering.contains(&election.leader)
    };
    !election.unclean && image.partition(election.partition).is_some_and(|entry| is_waiting(entry))
}

/// The error if the partition still has no leader after its election.
fn no_leader(image: &Image, topic_partition: TopicPartition) -> Failure {
    let replicas = image.partition(topic_partition).map_or_else(String::new, |it| replicas(it));
    let problem = if image.partition(topic_partition).is_some_and(|it| it.awaits_comparison()) {
        "its replicas have restarted, and too few of them are back to compare their logs"
    } else {
        "no live replica has all committed records"
    };
    let message = format!("{problem}; replicas are on {replicas}");
    Failure::new(ErrorCode::LeaderNotAvailable, message)
}

fn replicas(partition: &Partition) -> String {
    let brokers = partition.replicas.iter().map(|replica| replica.broker.to_string());
    brokers.collect::<Vec<_>>().join(", ")
}
