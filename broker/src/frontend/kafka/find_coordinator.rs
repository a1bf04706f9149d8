//! Finds the coordinators of groups.

use thalweg_protocol::kafka::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{BrokerId, ErrorCode};

use super::error::kafka_error;
use super::request::{RequestContext, Translate};
use crate::api::Failure;
use crate::api::groups::{self, CoordinatorAt};
use crate::frontend::{IncomingRequest, Reply, all_failed, error_codes};

/// The value of `key_type` for names of groups.
const GROUP: i8 = 0;

/// From this version on, a request may name several groups.
const FIRST_WITH_LIST: i16 = 4;

/// The newest version that librdkafka sends.
const LAST_OF_LIBRDKAFKA: i16 = 2;

impl Translate for FindCoordinatorRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let has_list = context.version >= FIRST_WITH_LIST;
        let keys = if has_list { self.coordinator_keys } else { vec![self.key] };
        if self.key_type != GROUP {
            let message =
                "this broker serves no transactions; use a producer without a transactional id";
            let failure = Failure::new(ErrorCode::InvalidRequest, message);
            let found = all_failed(keys, &failure);
            // librdkafka gives up and shows the message only after an authorization error. Newer versions come from clients
            // that show it only after other errors.
            let error_code = if context.version <= LAST_OF_LIBRDKAFKA {
                kafka::ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            } else {
                kafka::ErrorCode::INVALID_REQUEST
            };
            return context.respond(respond(found, has_list, |_| error_code));
        }
        let names = keys.clone();
        context.begin(groups::Find(keys), move |result| {
            let found = result.unwrap_or_else(|failure| all_failed(names, &failure));
            respond(found, has_list, |failure| kafka_error(ApiKey::FindCoordinator, failure))
        })
    }
}

fn respond(
    found: Vec<(String, Result<CoordinatorAt, Failure>)>,
    has_list: bool,
    error_code: impl Fn(&Failure) -> kafka::ErrorCode,
) -> Reply<FindCoordinatorResponse> {
    let error_codes = error_codes(&found);
    let coordinator = |(key, result)| coordinator(key, result, &error_code);
    let mut coordinators: Vec<Coordinator> = found.into_iter().map(coordinator).collect();
    if has_list {
        let response = FindCoordinatorResponse { coordinators, ..Default::default() };
        return Reply::new(error_codes, response);
    }
    let Coordinator { node_id, host, port, error_code, error_message, .. } =
        coordinators.pop().unwrap_or_default();
    let response = FindCoordinatorResponse {
        error_code,
        error_message,
        node_id,
        host,
        port,
        ..Default::default()
    };
    Reply::new(error_codes, response)
}

fn coordinator(
    key: String,
    result: Result<CoordinatorAt, Failure>,
    error_code: impl Fn(&Failure) -> kafka::ErrorCode,
) -> Coordinator {
    match result {
        Ok(CoordinatorAt { broker, host, port, .. }) => {
            Coordinator { key, node_id: broker, host, port: port.into(), ..Default::default() }
        }
        Err(failure) => Coordinator {
            key,
            node_id: BrokerId::NONE,
            port: -1,
            error_code: error_code(&failure),
            error_message: Some(failure.message),
            ..Default::default()
        },
    }
}
