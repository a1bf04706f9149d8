//! Refuses SASL requests on a connection that offers no login mechanism. On other connections,
//! these requests go to `frontend/login.rs` instead.

use thalweg_protocol::ErrorCode::AuthenticationFailed;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use thalweg_protocol::kafka::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

const NO_AUTHENTICATION: &str =
    "this broker asks for no authentication: set security.protocol=PLAINTEXT";

impl Translate for SaslHandshakeRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        // The response has no place for a message.
        tracing::debug!(mechanism = self.mechanism, "{NO_AUTHENTICATION}");
        let error_code = ErrorCode::ILLEGAL_SASL_STATE;
        let response = SaslHandshakeResponse { error_code, ..Default::default() };
        context.respond(Reply::new(vec![AuthenticationFailed], response))
    }
}

impl Translate for SaslAuthenticateRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let response = SaslAuthenticateResponse {
            error_code: ErrorCode::ILLEGAL_SASL_STATE,
            error_message: Some(NO_AUTHENTICATION.to_owned()),
            ..Default::default()
        };
        context.respond(Reply::new(vec![AuthenticationFailed], response))
    }
}
