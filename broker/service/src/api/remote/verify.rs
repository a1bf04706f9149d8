//! Checks the objects of one tiered partition in the store, for a short time. The client continues
//! with further requests.
//!
//! If the disk still has the records of a damaged object, the partition is reported to the
//! controller. The leader then keeps these records, and uploads them again.

use thalweg_cluster::request::SuspectObjects;
use thalweg_protocol::native::{DamagedObject, VerifyRemoteRequest, VerifyRemoteResponse};
use thalweg_protocol::{LeaderEpoch, TopicPartition};
use thalweg_safeguards::MutexExt;
use thalweg_tiering::{Chain, Depth, RemoteError};
use tokio::time::Instant;

use super::store::{in_time, objects, step_end, store_failed};
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};

const LOST_RANGE: &str = "no replica had these records at their upload, so they cannot be repaired; this finding ends when \
    they expire or are deleted";

impl Call for VerifyRemoteRequest {
    type Response = VerifyRemoteResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let timeout = context.timeout;
        Started::pending(in_time(timeout, async move {
            let topic_partition = TopicPartition::new(self.topic, self.partition);
            let partition = services.table.get(topic_partition)?;
            partition.check_leads(LeaderEpoch::UNCHECKED)?;
            let mut response =
                VerifyRemoteResponse { next: None, objects: 0, bytes: 0, damaged: Vec::new() };
            let chain = partition.head().and_then(|head| Chain::of(topic_partition, &head));
            let Some(chain) = chain.filter(|it| self.from < it.last.name.end) else {
                return Ok(response);
            };
            let objects = objects(&services)?.uncached_view();
            let chain = Chain { log_start: chain.log_start.max(self.from), ..chain };
            let depth = if self.records { Depth::Records } else { Depth::Trailer };
            let deadline = step_end(timeout);
            let oldest = match objects.oldest(&chain).await {
                Ok(oldest) => oldest.objects,
                // The objects that only a damaged list names cannot be reached.
                Err(error) => {
                    objects.known_damage().note(topic_partition, &error);
                    return add_damage(response, error);
                }
            };
            let mut lost = Vec::new();
            for object in oldest {
                let errors =
                    objects.find_errors(topic_partition, chain.log_start, &object, depth).await;
                if errors.is_empty() && object.is_lost() {
                    lost.push(DamagedObject {
                        key: object.name.key(topic_partition),
                        start: object.name.first.max(chain.log_start),
                        end: object.name.end,
                        problem: LOST_RANGE.to_owned(),
                    });
                }
                for error in errors {
                    objects.known_damage().note(topic_partition, &error);
                    response = add_damage(response, error)?;
                }
                response.objects += 1;
                response.bytes += object.bytes;
                response.next = Some(object.name.end).filter(|end| *end < chain.last.name.end);
                if Instant::now() >= deadline {
                    break;
                }
            }
            let local_start = partition.reader().local_start();
            if response.damaged.iter().any(|damage| damage.end > local_start) {
                let request = SuspectObjects {
                    partitions: vec![topic_partition],
                    reads_records: self.records,
                };
                // The damage is reported anyway.
                drop(services.metadata.execute(request, timeout / 4).await);
            }
            let caveat = services.tiering.locked().damage_caveat(&services.metadata.image());
            if let Some((last, caveat)) = response.damaged.last_mut().zip(caveat) {
                last.problem = format!("{}; {caveat}", last.problem);
            }
            // Lost ranges raise no suspicion, because no disk can mend them.
            response.damaged.extend(lost);
            Ok(response)
        }))
    }
}

/// Fails if the error is that of the store, and not of one object.
fn add_damage(
    mut response: VerifyRemoteResponse,
    error: RemoteError,
) -> Result<VerifyRemoteResponse, Failure> {
    match error {
        RemoteError::Store(error) => Err(store_failed(&error)),
        // The object is intact: it only notes that these records were lost.
        RemoteError::Lost { .. } => Ok(response),
        RemoteError::Damaged { key, offsets, problem } => {
            response.damaged.push(DamagedObject {
                key,
                start: offsets.start,
                end: offsets.end,
                problem,
            });
            Ok(response)
        }
    }
}
