//! Acknowledges and acquires records of a queue, at the leader of their partitions.
//!
//! Acquired records are locked for the caller, and delivered. A fetch may also add its topics to
//! the queue, with two exceptions: the queue's own dead-letter topic, and any topic if its records
//! would be copied to a dead-letter topic that the caller may not write (`copies.rs`).

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_groups::check_queue_name;
use thalweg_protocol::native::Verdict;
use thalweg_protocol::{ErrorCode, TopicName, TopicPartition};
use thalweg_queues::{Acknowledgement, Delivery, Fetch, QueueError, Request, Response};

use super::copies::{forbidden_copies, own_letters};
use crate::api::groups::EachPartition;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Hint, Operation, Resource, Services,
    Started, Wait,
};
use crate::queues::Acquired;

/// The time for saving the queue's state after the wait for records. A client learns in time that
/// its acknowledgements are unconfirmed.
const SAVE_MAX: Duration = Duration::from_secs(10);

/// A response with so few bytes of records needs no share of the memory for responses.
const BYTES_MIN: usize = 32 * 1024;

#[derive(Debug)]
pub struct Receive {
    pub group: String,
    /// The handler sets its timeout.
    pub request: Request,
}

#[derive(Debug, Default)]
pub struct Received {
    /// The results of the acknowledgements, in their order.
    pub acknowledged: EachPartition<()>,
    /// The partitions with records or an error.
    pub partitions: EachPartition<Delivery>,
    /// The remaining time of the acquired and the renewed locks.
    pub lock: Duration,
    pub is_ready: bool,
    pub needs_idle_worker: bool,
    /// Returns the records if the response cannot be sent.
    pub acquired: Option<Acquired>,
}

impl Call for Receive {
    type Response = Received;
    const WAIT: Wait<Self> = Wait::ForRecords;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Received> {
        guard.require(Operation::Read, Resource::Group(&self.group))?;
        let acknowledgements = &mut self.request.acknowledgements;
        let permit = guard.partitions(
            Operation::Read,
            acknowledgements,
            |it| it.0,
            |it: &mut Received| &mut it.acknowledged,
        );
        let (Some(fetch), Some(view)) =
            (&mut self.request.fetch, guard.view_to_check(Operation::Read))
        else {
            return Ok(permit);
        };
        let mut denied = Vec::new();
        for topic in fetch.partitions.chunk_by(|a, b| a.topic == b.topic) {
            if let Err(failure) = view.require_by_id(Operation::Read, topic[0].topic) {
                denied.extend(
                    topic.iter().map(|topic_partition| (*topic_partition, Err(failure.clone()))),
                );
            }
        }
        if denied.is_empty() {
            return Ok(permit);
        }
        let topics: BTreeSet<_> =
            denied.iter().map(|(topic_partition, _)| topic_partition.topic).collect();
        fetch.partitions.retain(|topic_partition| !topics.contains(&topic_partition.topic));
        // Like any other failure of a partition, a refusal ends the wait.
        fetch.wait = Duration::ZERO;
        Ok(permit.amended(|received| received.partitions.extend(denied)))
    }

    fn begin(self, Checked { services, mut context, .. }: Checked<Self>) -> Started<Received> {
        let Self { group, mut request } = self;
        if let Err(error) = check_queue_name(&group) {
            return Started::Ready(Err(error.into()));
        }
        limit(&mut request, &services, &context);
        let mut refused = Vec::new();
        let mut forbidden = None;
        if let Some(fetch) = request.fetch.as_mut().filter(|fetch| fetch.may_add_topics) {
            refused = refuse_own_letters(fetch, &services, &group);
            forbidden = forbidden_copies(&services, &context, &group);
            fetch.may_add_topics = forbidden.is_none();
        }
        let late_releases = refuse_late_releases(&mut request, &services);
        let acknowledged: Vec<_> =
            request.acknowledgements.iter().map(|(topic_partition, _)| *topic_partition).collect();
        let begun = match services.queues.begin(&group, request) {
            Ok(begun) => begun,
            Err(error) => return Started::Ready(Err(error.into())),
        };
        // Without a token, this never ends.
        let early_end = context.early_end.take().unwrap_or_default();
        Started::pending(async move {
            let early_end = async {
                tokio::select! {
                    () = early_end.cancelled() => {}
                    () = services.stop.cancelled() => {}
                }
            };
            let (response, acquired) = begun.response(early_end).await?;
            let mut received =
                Received { acquired, ..received(response, acknowledged, &services, &context) };
            if let Some(letters) = forbidden {
                name_missing_right(&mut received, &letters, &services, &context);
            }
            count_deliveries(&received, &services, &context);
            received.partitions.extend(refused);
            for (index, topic_partition, failure) in late_releases {
                received.acknowledged.insert(index, (topic_partition, Err(failure)));
            }
            Ok(received)
        })
    }
}

/// Counts the records for their topics and for the worker. A record counts in each delivery.
fn count_deliveries(received: &Received, services: &Services, context: &Context) {
    for (partition, result) in &received.partitions {
        let Ok(delivery) = result else { continue };
        let Ok(replica) = services.table.get(*partition) else { continue };
        let bytes = delivery.records.len() as u64;
        let ranges = delivery.acquired.iter();
        let records = ranges.map(|range| range.last.get().abs_diff(range.first.get()) + 1).sum();
        replica.count_delivered(bytes, records);
        context.meter.read([(partition.topic, bytes)]);
    }
}

/// Removes the releases whose delay a topic's retention does not allow. Returns each with its index
/// among the acknowledgements.
fn refuse_late_releases(
    request: &mut Request,
    services: &Services,
) -> Vec<(usize, TopicPartition, Failure)> {
    let refusal = |topic_partition, acknowledgement: &Acknowledgement| {
        let Acknowledgement::Receipt(_, decision) = acknowledgement else { return None };
        let delay = decision.delay.filter(|_| decision.verdict == Verdict::Release)?;
        let delay_ms = i64::try_from(delay.as_millis()).unwrap_or(i64::MAX);
        let partition = services.table.get(topic_partition).ok()?;
        let delay_ms_max = partition.settings().delay_ms_max().filter(|max| delay_ms > *max)?;
        let message = format!(
            "{partition}: the topic's retention.ms would delete the job during a delay of \
             {delay_ms} ms; release it with at most {delay_ms_max} ms, or raise or reset retention.ms"
        );
        Some(Failure::new(ErrorCode::InvalidRequest, message))
    };
    let mut refused = Vec::new();
    let mut index = 0;
    request.acknowledgements.retain(|(topic_partition, acknowledgement)| {
        let failure = refusal(*topic_partition, acknowledgement);
        let is_allowed = failure.is_none();
        refused.extend(failure.map(|failure| (index, *topic_partition, failure)));
        index += 1;
        is_allowed
    });
    refused
}

/// Removes the partitions of the queue's own dead-letter topic from a fetch, which would add that
/// topic to the queue.
fn refuse_own_letters(
    fetch: &mut Fetch,
    services: &Services,
    group: &str,
) -> EachPartition<Delivery> {
    let Some((letters, message)) = own_letters(services, group) else { return Vec::new() };
    // Kafka's clients show their application no other error with such a cause.
    let failure = Failure::new(ErrorCode::NotAuthorized, message);
    let refused =
        fetch.partitions.extract_if(.., |topic_partition| topic_partition.topic == letters);
    let refused: Vec<_> =
        refused.map(|topic_partition| (topic_partition, Err(failure.clone()))).collect();
    if !refused.is_empty() {
        fetch.wait = Duration::ZERO;
    }
    refused
}

/// Replaces `UnknownTopic` for a topic that exists with the real cause: the queue has not added the
/// topic, because the caller may not write to the dead-letter topic `letters`.
fn name_missing_right(
    received: &mut Received,
    letters: &TopicName,
    services: &Services,
    context: &Context,
) {
    let image = services.metadata.image();
    for (topic_partition, result) in &mut received.partitions {
        if let Err(failure) = result
            && failure.code == ErrorCode::UnknownTopic
            && image.partition(*topic_partition).is_some()
            && let Err(denial) = Guard::new(services, context)
                .view()
                .require(Operation::Write, Resource::Topic(letters.as_str()))
        {
            *failure = denial;
        }
    }
}

/// Applies the client's quota, and the broker's limits on size and time.
fn limit(request: &mut Request, services: &Services, context: &Context) {
    let within = context.timeout.saturating_sub(context.timeout / 10);
    let bytes_max =
        usize::try_from(services.config.limits.fetch_bytes_max.bytes()).unwrap_or(usize::MAX);
    let bytes_max = bytes_max.min(context.fetch_allowance.unwrap_or(usize::MAX));
    // A response that does not fit is dropped, and its records are returned. Other responses need
    // room meanwhile.
    let bytes_max = bytes_max.min((context.response_room / 8).max(BYTES_MIN));
    request.fetch.take_if(|fetch| fetch.records_max == 0 || bytes_max == 0);
    let mut wait = Duration::ZERO;
    if let Some(fetch) = &mut request.fetch {
        wait = fetch.wait.min(within);
        fetch.bytes_max = fetch.bytes_max.min(bytes_max);
        fetch.wait = wait;
    }
    request.timeout = within.min(wait + SAVE_MAX);
}

/// Checks the rights again, because records may have arrived after a revocation. Their locks then
/// expire.
fn received(
    response: Response,
    acknowledged: Vec<TopicPartition>,
    services: &Services,
    context: &Context,
) -> Received {
    let view = Guard::new(services, context).view_to_check_again();
    let permitted =
        |(topic_partition, delivery): (TopicPartition, Result<Delivery, QueueError>)| {
            let checked = view
                .as_ref()
                .map_or(Ok(()), |view| view.require_by_id(Operation::Read, topic_partition.topic));
            (
                topic_partition,
                checked.and(delivery.map_err(|error| failure(&error, topic_partition, services))),
            )
        };
    let results = acknowledged.into_iter().zip(response.acknowledged);
    Received {
        acknowledged: results
            .map(|(topic_partition, result)| {
                (
                    topic_partition,
                    result.map_err(|error| failure(&error, topic_partition, services)),
                )
            })
            .collect(),
        partitions: response.partitions.into_iter().map(permitted).collect(),
        lock: response.lock,
        is_ready: response.is_ready,
        needs_idle_worker: response.needs_idle_worker,
        acquired: None,
    }
}

pub(super) fn failure(
    error: &QueueError,
    topic_partition: TopicPartition,
    services: &Services,
) -> Failure {
    let failure = Failure::new(error.code(), error.to_string());
    if failure.code != ErrorCode::NotLeader {
        return failure;
    }
    let image = services.metadata.image();
    let entry =
        image.partition(topic_partition).filter(|entry| entry.leader != services.table.me());
    failure
        .with(entry.map_or(Hint::Nothing, |entry| Hint::Leader(entry.leader, entry.leader_epoch)))
}
