//! Appends record batches.

use std::sync::Arc;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::kafka::produce::{
    ProduceRequest, ProduceResponse, ProducedPartition, ProducedTopic, RecordError,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset};
use thalweg_storage::defects::{Defect, planted};

use super::asked::{AskedTopic, Entries, Refused, RequestedPartitions, Results};
use super::cluster::Leaders;
use super::request::{RequestContext, Translate};
use crate::api::produce::{Acks, Idempotence, Item, Request, Response};
use crate::api::{Failure, Operation};
use crate::frontend::{IncomingRequest, Reply};
use crate::partition::Accepted;

impl Translate for ProduceRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked =
            RequestedPartitions::new(context, Operation::Write).hiding_internal_topics();
        let mut items = Vec::new();
        // The places of partitions with no batch, several, or one of a transaction.
        let mut unusable = Vec::new();
        for topic in self.topic_data {
            let id = asked.topic(&context.view, topic.name, topic.topic_id);
            for partition in topic.partition_data {
                let records = partition.records.unwrap_or_default();
                if !is_storable(&records) {
                    unusable.push(items.len());
                }
                items.push(Item {
                    partition: asked.partition(id, partition.index),
                    leader_epoch: LeaderEpoch::UNCHECKED,
                    records,
                });
            }
        }
        let (view, listener) = (context.view.clone(), Arc::clone(context.listener));
        let respond = move |result: Result<Response, Failure>| {
            let mut results = result.map(|response| response.items);
            for place in unusable {
                if let Ok(items) = &mut results
                    && let Some((_, Err(failure))) = items.get_mut(place)
                    && matches!(failure.code, ErrorCode::CorruptBatch | ErrorCode::InvalidRequest)
                {
                    // Clients would send the same bytes again after a damage on the way.
                    failure.code = ErrorCode::InvalidRecord;
                }
            }
            let mut leaders = Leaders::default();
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
            1 => Acks::Leader,
            -1 => Acks::All,
            other => {
                let message = format!("acks is {other}; expected -1 (all), 0 (none) or 1 (leader)");
                let failure = Failure::new(ErrorCode::MalformedRequest, message);
                return context.respond(respond(Err(failure)));
            }
        };
        let request = Request { acks, idempotence: Idempotence::Lenient, transaction: None, items };
        context.begin(request, respond).within(self.timeout_ms)
    }
}

/// Makes the entries of the response.
fn entries(
    asked: RequestedPartitions,
    results: Results<Accepted>,
    leaders: &mut Leaders,
) -> Entries<ProducedTopic> {
    let partition = |index, result: Result<Accepted, Refused>| match result {
        Ok(accepted) => ProducedPartition {
            index,
            base_offset: accepted.base_offset,
            log_append_time_ms: accepted.log_append_time,
            log_start_offset: accepted.log_start,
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

/// Whether `records` are a single batch outside of transactions. It may be incomplete.
fn is_storable(records: &[u8]) -> bool {
    BatchHeader::decode(records).is_ok_and(|header| {
        header.total_bytes() >= records.len() && !header.attributes.is_transactional()
    })
}

/// The records that caused the rejection of their batch.
fn record_errors(failure: &Failure) -> Vec<RecordError> {
    let error = |&batch_index| RecordError {
        batch_index,
        batch_index_error_message: Some(failure.message.clone()),
    };
    failure.records.iter().map(error).collect()
}
