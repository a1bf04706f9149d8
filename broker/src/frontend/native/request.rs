//! The translation of one message: what `api` has to do, and how its response becomes a message.
//!
//! [`decode`] finds the translation of a frame by its header.

use std::marker::PhantomData;

use thalweg_protocol::codec::{DecodeError, Reader};
use thalweg_protocol::native::{self, Api, Request, RequestHeader};
use thalweg_protocol::{ErrorCode, with_native_request};
use thalweg_service::api::{Call, Failure, Hint, Limit};

use super::frames::{Encoder, RequestEffect};
use crate::frontend::{Exchange, Reply};

/// A decoded request.
pub(crate) enum Decoded {
    /// The first request on a connection.
    Handshake(native::HandshakeRequest),
    /// A round of authentication.
    Authenticate(native::AuthenticateRequest),
    /// Asks for the broker's incarnation.
    Probe,
    /// A request for a handler.
    Request(Exchange),
}

/// A message that this broker serves.
pub(super) trait Translate: Request {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded;
}

/// The header of a message `R`.
pub(super) struct RequestContext<'a, R> {
    pub(super) header: &'a RequestHeader,
    pub(super) message: PhantomData<R>,
}

/// Makes the message that answers `R` from the response `T` of its handler.
type Respond<R, T> = fn(T) -> Reply<<R as Request>::Response>;

impl<R: Request> RequestContext<'_, R> {
    /// Has `call` carried out, which only reads.
    pub(super) fn read<C: Call>(&self, call: C, respond: Respond<R, C::Response>) -> Decoded {
        Decoded::Request(Exchange::new(call, self.encoder(RequestEffect::Read, respond)))
    }

    /// Has `call` carried out, which may change something.
    pub(super) fn change<C: Call>(&self, call: C, respond: Respond<R, C::Response>) -> Decoded {
        Decoded::Request(Exchange::new(call, self.encoder(RequestEffect::Change, respond)))
    }

    pub(super) fn encoder<T>(
        &self,
        effect: RequestEffect,
        respond: Respond<R, T>,
    ) -> Encoder<T, R::Response> {
        let RequestHeader { version, correlation, .. } = *self.header;
        Encoder { version, correlation, effect, respond }
    }
}

impl Translate for native::HandshakeRequest {
    fn translate(self, _: &RequestContext<'_, Self>) -> Decoded {
        Decoded::Handshake(self)
    }
}

impl Translate for native::AuthenticateRequest {
    fn translate(self, _: &RequestContext<'_, Self>) -> Decoded {
        Decoded::Authenticate(self)
    }
}

impl Translate for native::ProbeRequest {
    fn translate(self, _: &RequestContext<'_, Self>) -> Decoded {
        Decoded::Probe
    }
}

type Translator = fn(&RequestHeader, Reader) -> Result<Decoded, DecodeError>;

/// Decodes a request on a connection whose handshake is done.
pub(crate) fn decode_request(header: &RequestHeader, body: Reader) -> Result<Exchange, Failure> {
    match decode(header, body)? {
        Decoded::Request(exchange) => Ok(exchange),
        Decoded::Handshake(_) => Err(Failure::new(
            ErrorCode::InvalidRequest,
            "the handshake of this connection is done; open another connection for another one",
        )),
        Decoded::Authenticate(request) => Err(Failure::new(
            ErrorCode::AuthenticationFailed,
            format!("mechanism {:?}: this broker asks for no authentication", request.mechanism),
        )),
        Decoded::Probe => Err(Failure::new(
            ErrorCode::NotAuthorized,
            "a probe is answered on a connection for brokers, before its authentication",
        )),
    }
}

/// Decodes the body of the request with this `header`.
pub(crate) fn decode(header: &RequestHeader, body: Reader) -> Result<Decoded, Failure> {
    let Some(api) = Api::from_number(header.api) else {
        return Err(Failure::new(
            ErrorCode::UnsupportedVersion,
            format!("request number {} is unknown to this broker", header.api),
        ));
    };
    let range = api.range();
    if !(range.version_min..=range.version_max).contains(&header.version) {
        return Err(Failure::new(
            ErrorCode::UnsupportedVersion,
            format!(
                "{} version {} is unknown to this broker, which speaks {} to {}: upgrade the {}",
                api.name(),
                header.version,
                range.version_min,
                range.version_max,
                if header.version < range.version_min { "client" } else { "broker" }
            ),
        ));
    }
    let translate: Translator = with_native_request!(api, R => translate::<R>);
    translate(header, body).map_err(|error| {
        let message = format!("{} request: {error}", api.name());
        match error {
            // The request is well-formed, but exceeds a limit of this broker.
            DecodeError::Elements { .. } => {
                let limit = Limit::RequestElements;
                let message = format!("{message} ({})", limit.setting());
                Failure::new(ErrorCode::InvalidRequest, message).with(Hint::Limit(limit))
            }
            _ => Failure::new(ErrorCode::MalformedRequest, message),
        }
    })
}

/// Decodes a body, which must end where the frame does, and translates it.
fn translate<R: Translate>(
    header: &RequestHeader,
    mut body: Reader,
) -> Result<Decoded, DecodeError> {
    let message = R::decode(&mut body, R::API.name())?;
    body.finish(R::API.name())?;
    Ok(message.translate(&RequestContext { header, message: PhantomData }))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use thalweg_protocol::TopicId;
    use thalweg_protocol::frame::{LENGTH_BYTES, decode_request_header, request_frame};
    use thalweg_protocol::native::Tags;

    use super::*;

    /// Why a broker that allows one element refuses the request.
    fn refusal<R: Request>(request: &R) -> (ErrorCode, Hint) {
        let header = RequestHeader {
            api: R::API.number(),
            version: R::API.range().version_max,
            correlation: 1,
            timeout_ms: 0,
            tags: Tags::default(),
        };
        let chunks = request_frame(&header, request);
        let without_length: Bytes = chunks.iter().flatten().copied().skip(LENGTH_BYTES).collect();
        let (header, body) = decode_request_header(without_length).unwrap();
        let Err(failure) = decode_request(&header, body.with_elements_max(1)) else {
            panic!("the request is accepted")
        };
        (failure.code, failure.hint)
    }

    #[test]
    fn only_an_exceeded_limit_is_named() {
        let large = native::MetadataRequest { names: None, ids: vec![TopicId::NONE; 2] };
        let limit = Hint::Limit(Limit::RequestElements);
        assert_eq!(refusal(&large), (ErrorCode::InvalidRequest, limit));
        let second_handshake = native::HandshakeRequest {
            client_name: String::new(),
            client_version: String::new(),
            purpose: native::Purpose::Data,
            features: Vec::new(),
        };
        assert_eq!(refusal(&second_handshake), (ErrorCode::InvalidRequest, Hint::Nothing));
    }
}
