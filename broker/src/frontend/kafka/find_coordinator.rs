//! Finds the coordinators of groups and of transactional ids.

use thalweg_protocol::kafka::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_service::api::groups::{self, CoordinatorAt};
use thalweg_service::api::{Failure, transactions};

use super::error::kafka_error;
use super::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply, all_failed, error_codes};

/// The value of `key_type` for names of groups.
const GROUP: i8 = 0;

/// The value of `key_type` for transactional ids.
const TRANSACTION: i8 = 1;

/// From this version on, a request may have several keys.
const FIRST_WITH_LIST: i16 = 4;

/// The newest version that librdkafka sends.
const LAST_OF_LIBRDKAFKA: i16 = 2;

/// The coordinator of each key.
type Found = Vec<(String, Result<CoordinatorAt, Failure>)>;

impl Translate for FindCoordinatorRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let has_list = context.version >= FIRST_WITH_LIST;
        let may_be_librdkafka =
            self.key_type == TRANSACTION && context.version <= LAST_OF_LIBRDKAFKA;
        let keys = if has_list { self.coordinator_keys } else { vec![self.key] };
        let names = keys.clone();
        let respond = move |result: Result<Found, Failure>| {
            let found = result.unwrap_or_else(|failure| all_failed(names, &failure));
            respond(found, has_list, |failure| error_code(failure, may_be_librdkafka))
        };
        match self.key_type {
            GROUP => context.begin(groups::Find(keys), respond),
            TRANSACTION => context.begin(transactions::Find(keys), respond),
            other => {
                let message =
                    format!("the key type is {other}; expected 0 (group) or 1 (transactional id)");
                context.respond(respond(Err(Failure::new(ErrorCode::InvalidRequest, message))))
            }
        }
    }
}

fn error_code(failure: &Failure, may_be_librdkafka: bool) -> kafka::ErrorCode {
    // If the cluster is not ready for transactions, librdkafka gives up and shows the message only
    // after an authorization error. Newer versions come from clients that show it only after other
    // errors.
    if may_be_librdkafka && failure.code == ErrorCode::InvalidConfig {
        return kafka::ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    kafka_error(ApiKey::FindCoordinator, failure)
}

fn respond(
    found: Found,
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Release 0.1.0 could store `durability=replicated` for the topic of groups.
    #[test]
    fn librdkafka_gives_up_without_synced_transactions() {
        let failure = Failure::new(ErrorCode::InvalidConfig, "not synced");
        let denied = kafka::ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        assert_eq!(error_code(&failure, true), denied);
        assert_ne!(error_code(&failure, false), denied);
    }
}
