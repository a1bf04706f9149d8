//! Translates Kafka's Fetch to the request of `api/fetch.rs`, and its result back. The connection's
//! fetch session adds its active partitions to the request, and removes the unchanged partitions
//! from the response.
//!
//! A follower never answers `OFFSET_OUT_OF_RANGE`, but `NOT_LEADER_OR_FOLLOWER`. Apart from the
//! consumers of its rack, it answers only `DescribeProducers`, and Fetch and `ListOffsets` with the
//! replica id -2 of `kafka-replica-verification`.
//!
//! One fetch reads any number of partitions from the store. A partition whose records are still
//! being loaded has no records and no error. A store that keeps failing gives
//! `KAFKA_STORAGE_ERROR`, which clients retry, and a damaged or missing object gives
//! `CORRUPT_MESSAGE`. Only leaders read the store.
//!
//! Differences from Kafka:
//!
//! - A fetch before another request on the same connection: It ends as soon as the response to the
//!   later request is ready. Kafka answers in the order of the requests, so that this response
//!   would wait for up to `fetch.max.wait.ms`.
//! - Batches without records: Versions up to 10 get a gap instead.
//! - Overload: An empty fetch response, and a throttle time of 100 ms. Java consumers stop on the
//!   errors that describe an overload.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_partition::Fetched;
use thalweg_protocol::kafka::fetch::{
    AbortedTransaction, DivergingEpoch, FetchRequest, FetchResponse, FetchedPartition, FetchedTopic,
};
use thalweg_protocol::{BrokerId, ErrorCode, Isolation, Offset, TopicId, TopicPartition};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::fetch::{FetchItem, Request, Response, SessionFetch};
use thalweg_service::api::{Failure, Hint, Operation, View};

use super::asked::{AskedTopic, Entries, Refused, RequestedPartitions, Results};
use super::cluster::{LeaderHints, isolation, read_from};
use super::damage_log::DamageLog;
use super::request::{RequestContext, Translate};
use super::session::SessionRequest;
use crate::frontend::{IncomingRequest, LogSlices, Reply};

/// How long clients wait after an overload before they send another request.
const THROTTLE_MS: i32 = 100;

/// Clients with earlier versions get no batch without records. kafka-go panics at two of them in a
/// row, and goes back to offset 1 after a response that has nothing else. rskafka fetches such a
/// response again and again. Later clients need the last one to reach the end of a log.
const FIRST_WITH_EMPTY_BATCHES: i16 = 11;

/// From this version on, requests name topics by id.
const FIRST_WITH_IDS: i16 = 13;

impl Translate for FetchRequest {
    fn translate(mut self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let has_ids = context.version >= FIRST_WITH_IDS;
        let new_id = fastrand::i32(1..);
        let begun = match context.fetch_session.locked().begin(&mut self, has_ids, new_id) {
            Ok(begun) => begun,
            Err(error_code) => {
                // The client then begins a new session.
                let response = FetchResponse { error_code, ..Default::default() };
                return context.respond(Reply::new(vec![ErrorCode::InvalidRequest], response));
            }
        };
        let (request, respond) = translate_begun(self, begun, context);
        context.begin(request, respond)
    }
}

/// The request for `api`, and the function that makes the response from its result.
fn translate_begun(
    mut message: FetchRequest,
    begun: SessionRequest,
    context: &RequestContext<'_, FetchRequest>,
) -> (Request, impl FnOnce(Result<Response, Failure>) -> Reply<FetchResponse> + use<>) {
    let mut request = request_without_items(&mut message, context.version);
    let turns =
        begun.is_incremental().then(|| continue_session(&mut message, &mut request, context));
    let mut turns = turns.into_iter().flatten();
    let mut asked = RequestedPartitions::new(context, Operation::Read).hiding_internal_topics();
    let count = message.topics.iter().map(|topic| topic.partitions.len()).sum();
    request.items.reserve_exact(count);
    for topic in message.topics {
        let id = asked.topic(&context.view, topic.topic, topic.topic_id);
        context.namesake_reader.note_fetch(&context.view, id);
        request.items.extend(topic.partitions.into_iter().map(|partition| FetchItem {
            partition: asked.partition(id, partition.partition),
            leader_epoch: partition.current_leader_epoch,
            last_epoch: partition.last_fetched_epoch,
            offset: partition.fetch_offset,
            bytes_max: size(partition.partition_max_bytes),
            turn: turns.next().unwrap_or_default(),
            preferred_replica: None,
        }));
    }
    let isolation = request.isolation;
    let has_ids = context.version >= FIRST_WITH_IDS;
    let view = context.view.clone();
    let listener = Arc::clone(context.listener);
    let session = Arc::clone(context.fetch_session);
    let damage_log = Arc::clone(context.damage_log);
    let respond = move |mut result: Result<Response, Failure>| {
        let resting = result.as_mut().ok().and_then(|response| response.resting.take());
        let results = result.map(|response| response.items);
        for (topic_partition, _) in results.iter().flatten().skip(count) {
            add_woken(&mut asked, &view, *topic_partition, has_ids);
        }
        log_damage(&results, &damage_log);
        let mut leaders = LeaderHints::default();
        let mut slices = LogSlices::default();
        let mut entries = entries(asked, results, isolation, &mut leaders, &mut slices);
        session.locked().finish(begun, &mut entries.topics, resting.map(|boxed| *boxed));
        let is_overload = |code| matches!(code, ErrorCode::Overloaded | ErrorCode::TimedOut);
        let is_overloaded = entries.error_codes.iter().copied().any(is_overload);
        let response = FetchResponse {
            throttle_time_ms: if is_overloaded { THROTTLE_MS } else { 0 },
            session_id: session.locked().id_after(begun),
            responses: entries.topics,
            node_endpoints: leaders.endpoints(&view, &listener),
            ..Default::default()
        };
        Reply::new(entries.error_codes, response).with_slices(slices)
    };
    (request, respond)
}

fn request_without_items(message: &mut FetchRequest, version: i16) -> Request {
    Request {
        // Each version has only one of the two fields. The other one is -1.
        from: read_from(message.replica_id.min(message.replica_state.replica_id)),
        isolation: isolation(message.isolation_level),
        rack: Some(std::mem::take(&mut message.rack_id)).filter(|rack| !rack.is_empty()),
        accepts_gaps: true,
        accepts_empty_batches: version >= FIRST_WITH_EMPTY_BATCHES,
        at_least_one: true,
        wait_max: Duration::from_millis(u64::try_from(message.max_wait_ms).unwrap_or_default()),
        bytes_min: size(message.min_bytes),
        bytes_max: size(message.max_bytes),
        items: Vec::new(),
        session: None,
    }
}

/// Has `request` cover the resting partitions of the session, or else adds them to `message`.
/// Returns the turn of each partition in `message`.
fn continue_session(
    message: &mut FetchRequest,
    request: &mut Request,
    context: &RequestContext<'_, FetchRequest>,
) -> Vec<u64> {
    let view = &context.view;
    let mut fetch_session = context.fetch_session.locked();
    request.session = SessionFetch::of(request, view, fetch_session.take_resumable());
    if let Some(session) = request.session.as_mut().filter(|session| session.is_resumed()) {
        for topic in &message.forgotten_topics_data {
            let id = view.id_for(Operation::Read, &topic.topic).unwrap_or(topic.topic_id);
            for index in &topic.partitions {
                session.forget(TopicPartition::new(id, *index));
            }
        }
    } else {
        fetch_session.name_all(message);
    }
    fetch_session.turns()
}

/// Adds a woken partition as the client has named it, which it did under the same view.
fn add_woken(
    asked: &mut RequestedPartitions,
    view: &View,
    topic_partition: TopicPartition,
    has_ids: bool,
) {
    if has_ids {
        asked.topic(view, String::new(), topic_partition.topic);
    } else {
        let name = view.name_for(Operation::Read, topic_partition.topic).unwrap_or_default();
        asked.topic(view, name.to_owned(), TopicId::NONE);
    }
    asked.partition(topic_partition.topic, topic_partition.partition);
}

fn log_damage(results: &Results<Fetched>, log: &DamageLog) {
    let failures = results.iter().flatten().filter_map(|(_, result)| result.as_ref().err());
    for failure in failures.filter(|failure| failure.code == ErrorCode::Corrupt) {
        log.log(&failure.message);
    }
}

/// The records for the response: empty instead of null, which some clients cannot read.
fn records_of(fetched: Fetched, slices: &mut LogSlices) -> Option<Bytes> {
    let records = slices.add(fetched.into_records());
    if planted(Defect::NullRecords) {
        return Some(records).filter(|records| !records.is_empty());
    }
    Some(records)
}

/// The transactions whose records the consumer has to skip.
fn aborted(fetched: &Fetched) -> Vec<AbortedTransaction> {
    let entries = fetched.aborted.iter().map(|aborted| AbortedTransaction {
        producer_id: aborted.producer,
        first_offset: aborted.first_offset,
    });
    entries.collect()
}

/// Makes the entries of the response.
fn entries(
    asked: RequestedPartitions,
    results: Results<Fetched>,
    isolation: Isolation,
    leaders: &mut LeaderHints,
    slices: &mut LogSlices,
) -> Entries<FetchedTopic> {
    let partition = |partition_index, result: Result<Fetched, Refused>| match result {
        Ok(fetched) => FetchedPartition {
            partition_index,
            high_watermark: fetched.high_watermark,
            last_stable_offset: fetched.last_stable_offset,
            log_start_offset: fetched.log_start,
            aborted_transactions: (isolation == Isolation::ReadCommitted)
                .then(|| aborted(&fetched)),
            preferred_read_replica: fetched.preferred_replica.unwrap_or(BrokerId::NONE),
            records: records_of(fetched, slices),
            ..Default::default()
        },
        Err(Refused { code, failure }) => FetchedPartition {
            partition_index,
            error_code: code,
            high_watermark: Offset::NONE,
            diverging_epoch: diverging_epoch(failure.hint),
            current_leader: leaders.of(failure.hint),
            records: Some(Bytes::new()),
            ..Default::default()
        },
    };
    let topic = |AskedTopic { name, id, .. }: AskedTopic, partitions| FetchedTopic {
        topic: name,
        topic_id: id,
        partitions,
    };
    asked.respond(results, partition, topic)
}

fn diverging_epoch(hint: Hint) -> DivergingEpoch {
    match hint {
        Hint::Diverging(epoch, end_offset) => DivergingEpoch { epoch, end_offset },
        _ => DivergingEpoch::default(),
    }
}

/// Converts a size in bytes. A negative one means none.
fn size(bytes: i32) -> usize {
    usize::try_from(bytes).unwrap_or_default()
}

#[cfg(test)]
mod tests;
