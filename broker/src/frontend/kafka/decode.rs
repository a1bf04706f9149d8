//! Finds the translation of a request by its API and version.

use thalweg_protocol::codec::{DecodeError, Reader};
use thalweg_protocol::kafka::{ApiKey, RequestHeader, decode_request};
use thalweg_protocol::with_kafka_request;

use super::request::{RequestContext, Translate};
use crate::frontend::IncomingRequest;

/// Decodes the body of a request and translates it.
pub(super) type Translator =
    fn(RequestContext<'_, ()>, Reader) -> Result<IncomingRequest, DecodeError>;

/// The translator for a request with this `header`, or the reason why there is none.
pub(super) fn translator_for(header: &RequestHeader) -> Result<Translator, String> {
    let RequestHeader { api_key, api_version, client_id, .. } = header;
    let client = client_id.as_deref().unwrap_or_default();
    let Some(api) = ApiKey::from_number(*api_key) else {
        return Err(format!(
            "client {client:?} sent API {api_key} version {api_version}, which this broker does not serve"
        ));
    };
    let versions = api.versions();
    if !versions.contains(api_version) {
        return Err(format!(
            "client {client:?} sent {} version {api_version}; this broker serves {} to {}",
            api.name(),
            versions.start(),
            versions.end()
        ));
    }
    Ok(with_kafka_request!(api, R => translate::<R>))
}

fn translate<R: Translate>(
    context: RequestContext<'_, ()>,
    body: Reader,
) -> Result<IncomingRequest, DecodeError> {
    Ok(decode_request::<R>(body)?.translate(&context.of()))
}
