//! Requests and responses without their types.
//!
//! The code that connects, waits and retries is large, and the same for all requests. So it takes a
//! `&dyn AnyRequest` and returns an [`Untyped`], and is compiled once. Only encoding, decoding and
//! a thin shell around each loop know the types.

use std::any::Any;
use std::sync::Arc;

use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::frame::{decode_body, request_frame};
use thalweg_protocol::native::{Api, Request, RequestHeader};

use crate::error::CallError;

/// A [`Request`] of any type.
pub(crate) trait AnyRequest: Send + Sync {
    fn api(&self) -> Api;

    fn frame(&self, header: &RequestHeader) -> Chunks;

    /// The result holds the [`Request::Response`] of this request.
    fn decode_response(&self, body: EncodedResponseBody) -> Result<Untyped, CallError>;
}

impl<R: Request + Sync> AnyRequest for R {
    fn api(&self) -> Api {
        R::API
    }

    fn frame(&self, header: &RequestHeader) -> Chunks {
        request_frame(header, self)
    }

    fn decode_response(&self, body: EncodedResponseBody) -> Result<Untyped, CallError> {
        body.decode::<R>().map(Untyped::new)
    }
}

/// The body of a successful response, not decoded yet.
pub(crate) struct EncodedResponseBody {
    /// Reads in the version of the request.
    pub(super) reader: Reader,
    pub(super) address: Arc<str>,
}

impl EncodedResponseBody {
    /// Decodes the response to a request of type `R`.
    pub(crate) fn decode<R: Request>(self) -> Result<R::Response, CallError> {
        let Self { reader, address } = self;
        decode_body(reader).map_err(|error| CallError::Undecodable {
            address: address.to_string(),
            api: R::API.name(),
            reason: error.to_string(),
        })
    }
}

/// A decoded response, or a value made from it. The function that has erased the type of the
/// request restores the type of this value, so no input can cause a mismatch.
pub(crate) struct Untyped(Box<dyn Any + Send>);

impl Untyped {
    pub(crate) fn new<T: Any + Send>(value: T) -> Self {
        Self(Box::new(value))
    }

    pub(crate) fn into_typed<T: Any>(self) -> T {
        *self.0.downcast::<T>().expect("the caller has erased this type")
    }

    pub(crate) fn as_typed<T: Any>(&self) -> &T {
        self.0.downcast_ref().expect("the caller has erased this type")
    }
}
