//! Describes the idempotent producers of partitions that this broker leads.

use std::collections::HashSet;
use std::sync::Arc;

use thalweg_protocol::{ErrorCode, TopicPartition};

use super::in_pool::answer_all;
use super::{Call, Context, Failure, Services, Started, Wait};
use crate::partition::ActiveProducer;

/// The maximum number of producers in a response. A partition may have thousands.
const PRODUCERS_MAX: usize = 100_000;

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) partitions: Vec<TopicPartition>,
}

#[derive(Debug)]
pub(crate) struct Response {
    /// One result for each partition, in the order of the request.
    pub(crate) items: Vec<(TopicPartition, Result<Vec<ActiveProducer>, Failure>)>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// Runs in the read pool, because it waits for appends.
    fn begin(self, services: Arc<Services>, _: Context) -> Started<Response> {
        answer_all(services, usize::MAX, move |services| {
            let mut seen = HashSet::new();
            let mut room = PRODUCERS_MAX;
            let mut describe = |at: TopicPartition| {
                if !seen.insert(at) {
                    return Err(invalid(
                        "the partition is named twice; it is described once".to_owned(),
                    ));
                }
                let producers = services.table.ask(at, |partition| partition.active_producers())?;
                room = room.checked_sub(producers.len()).ok_or_else(|| {
                    invalid(format!(
                        "the partitions have more than {PRODUCERS_MAX} producers; name fewer at a time"
                    ))
                })?;
                Ok(producers)
            };
            Ok(Response { items: self.partitions.iter().map(|at| (*at, describe(*at))).collect() })
        })
    }
}

fn invalid(message: String) -> Failure {
    Failure::new(ErrorCode::InvalidRequest, message)
}
