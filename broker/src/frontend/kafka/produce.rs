//! Translates Kafka's Produce to the request of `api/produce.rs`, and its result back.
//!
//! Differences from Kafka:
//!
//! - In a `synced` topic, `acks=1` waits like `acks=all`.
//! - An idempotent producer that continues in a topic that was deleted and created again, or after
//!   all data was deleted: Its first batch gets `LEADER_NOT_AVAILABLE` until it was sent three
//!   times. All clients do that by themselves. The batch before it may still be on its way. Kafka
//!   would store both in the wrong order.

use std::sync::Arc;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::kafka::produce::{
    ProduceRequest, ProduceResponse, ProducedPartition, ProducedTopic, RecordError,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::produce::{
    Acks, AppendedBatch, Idempotence, ProduceItem, ProduceTransaction, Request, Response,
};
use thalweg_service::api::{Failure, Operation};

use super::asked::{AskedTopic, Entries, Refused, RequestedPartitions, Results};
use super::cluster::LeaderHints;
use super::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// From this version on, the first batch adds its partition to the transaction (KIP-890).
const FIRST_THAT_ENLISTS: i16 = 12;

impl Translate for ProduceRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked =
            RequestedPartitions::new(context, Operation::Write).hiding_internal_topics();
        let batch_count = self.topic_data.iter().map(|topic| topic.partition_data.len()).sum();
        let mut items = Vec::with_capacity(batch_count);
        // The places of partitions with no batch, several, or a transactional one without a
        // transactional id.
        let mut unusable = Vec::new();
        let mut has_transactional_batch = false;
        for topic in self.topic_data {
            let id = asked.topic(&context.view, topic.name, topic.topic_id);
            for partition in topic.partition_data {
                let records = partition.records.unwrap_or_default();
                let header = single_batch(&records);
                let is_transactional =
                    header.is_some_and(|header| header.attributes.is_transactional());
                has_transactional_batch |= is_transactional;
                if header.is_none() || (is_transactional && self.transactional_id.is_none()) {
                    unusable.push(items.len());
                }
                items.push(ProduceItem {
                    partition: asked.partition(id, partition.index),
                    leader_epoch: LeaderEpoch::UNCHECKED,
                    records,
                });
            }
        }
        let view = context.view.clone();
        let listener = Arc::clone(context.listener);
        let respond = move |result: Result<Response, Failure>| {
            let mut results = result.map(|response| response.items);
            for place in unusable {
                if let Ok(items) = &mut results
                    && let Some((_, Err(failure))) = items.get_mut(place)
                    && matches!(failure.code, ErrorCode::CorruptBatch | ErrorCode::InvalidRequest)
                {
                    // Make the error final. Clients take a corrupt batch for damage in transit, and
                    // would send the same bytes again.
                    failure.code = ErrorCode::InvalidRecord;
                }
            }
            let mut leaders = LeaderHints::default();
            let Entries { topics, error_codes } = entries(asked, results, &mut leaders);
            let node_endpoints = leaders.endpoints(&view, &listener);
            let response =
                ProduceResponse { responses: topics, node_endpoints, ..Default::default() };
            Reply::new(error_codes, response)
        };
        let mut acks = self.acks;
        if planted(Defect::RespondWithoutAcks) {
            acks = if acks == 0 { 1 } else { acks };
        }
        let acks = match acks {
            0 => Acks::None,
            1 => Acks::ByDurability,
            -1 => Acks::All,
            other => {
                let message = format!("acks is {other}; expected -1 (all), 0 (none) or 1 (leader)");
                let failure = Failure::new(ErrorCode::MalformedRequest, message);
                return context.respond(respond(Err(failure)));
            }
        };
        // As in Kafka, other batches need no right on the transactional id.
        let id = self.transactional_id.filter(|_| has_transactional_batch);
        let enlists = context.version >= FIRST_THAT_ENLISTS;
        let transaction = id.map(|id| ProduceTransaction { id, enlists });
        let request = Request { acks, idempotence: Idempotence::Lenient, transaction, items };
        context.begin(request, respond).within(self.timeout_ms)
    }
}

/// Makes the entries of the response.
fn entries(
    asked: RequestedPartitions,
    results: Results<AppendedBatch>,
    leaders: &mut LeaderHints,
) -> Entries<ProducedTopic> {
    let partition = |index, result: Result<AppendedBatch, Refused>| match result {
        Ok(stored) => ProducedPartition {
            index,
            base_offset: stored.base_offset,
            log_append_time_ms: stored.log_append_time,
            log_start_offset: stored.log_start,
            ..Default::default()
        },
        Err(Refused { code, failure }) => ProducedPartition {
            index,
            error_code: code,
            base_offset: Offset::NONE,
            record_errors: record_errors(&failure),
            current_leader: leaders.of(failure.hint),
            error_message: Some(failure.message),
            ..Default::default()
        },
    };
    let topic = |AskedTopic { name, id, .. }: AskedTopic, partition_responses| ProducedTopic {
        name,
        topic_id: id,
        partition_responses,
    };
    asked.respond(results, partition, topic)
}

/// The header of `records`, if they are a single batch. It may be incomplete.
fn single_batch(records: &[u8]) -> Option<BatchHeader> {
    BatchHeader::decode(records).ok().filter(|header| header.total_bytes() >= records.len())
}

/// The records that caused the rejection of their batch.
fn record_errors(failure: &Failure) -> Vec<RecordError> {
    let error = |&batch_index| RecordError {
        batch_index,
        batch_index_error_message: Some(failure.message.clone()),
    };
    failure.records.iter().map(error).collect()
}
