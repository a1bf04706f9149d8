//! Wraps a response or a failure in its frame.

use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::{error_frame, response_frame, response_frame_in};
use thalweg_protocol::native::{self, RequestHeader, ResponseHeader, Wire};

use super::fields::error;
use crate::api::Failure;

/// The response to a request that failed as a whole.
pub(crate) fn encode_failure(correlation: u32, failure: Failure) -> Chunks {
    error_frame(&ResponseHeader::failed(correlation, error(failure)))
}

/// The response to a handshake.
pub(crate) fn encode_handshake(correlation: u32, response: &native::HandshakeResponse) -> Chunks {
    response_frame(&ResponseHeader::ok(correlation), Some(response))
}

/// The frame of a response, in the version of its request.
pub(super) fn frame(header: &RequestHeader, body: &impl Wire) -> Chunks {
    response_frame_in(header.version, &ResponseHeader::ok(header.correlation), Some(body))
}
