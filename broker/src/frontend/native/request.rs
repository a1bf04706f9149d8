//! The translation of one message: what `api` has to do, and how its response becomes a message.

use std::marker::PhantomData;

use thalweg_protocol::native::{self, Request, RequestHeader};

use super::frames::{Effect, Encoder};
use crate::api::Call;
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
        Decoded::Request(Exchange::new(call, self.encoder(Effect::Read, respond)))
    }

    /// Has `call` carried out, which may change something.
    pub(super) fn change<C: Call>(&self, call: C, respond: Respond<R, C::Response>) -> Decoded {
        Decoded::Request(Exchange::new(call, self.encoder(Effect::Change, respond)))
    }

    pub(super) fn encoder<T>(
        &self,
        effect: Effect,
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
