//! Assigns ids to idempotent producers.

use thalweg_protocol::kafka::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerId};

use super::error::kafka_error;
use super::request::{RequestContext, Translate};
use crate::api::init_producer::{Request, Response};
use crate::frontend::{IncomingRequest, Reply};

impl Translate for InitProducerIdRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        if self.transactional_id.is_some() {
            // Not retriable, so that clients fail at once.
            let error_code = kafka::ErrorCode::INVALID_REQUEST;
            let response = InitProducerIdResponse { error_code, ..Default::default() };
            return context.respond(Reply::new(vec![ErrorCode::InvalidRequest], response));
        }
        // A client may name its old id. Without a transactional id it always gets another one.
        let request = Request {
            transactional_id: None,
            transaction_timeout_ms: 0,
            producer: ProducerId::NONE,
            epoch: ProducerEpoch::NONE,
        };
        context.begin(request, |result| match result {
            Ok(Response { producer, epoch }) => {
                let response = InitProducerIdResponse {
                    producer_id: producer,
                    producer_epoch: epoch,
                    ..Default::default()
                };
                Reply::new(Vec::new(), response)
            }
            Err(failure) => {
                let error_code = kafka_error(ApiKey::InitProducerId, &failure);
                let response = InitProducerIdResponse { error_code, ..Default::default() };
                Reply::new(vec![failure.code], response)
            }
        })
    }
}
