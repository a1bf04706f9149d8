//! Protocols: wire types to the broker's own request types and back, nothing else.

mod codec;
mod encoded_response;
mod incoming;
pub(crate) mod kafka;
pub(crate) mod native;

pub(crate) use codec::ConnectionCodec;
use encoded_response::error_codes;
pub(crate) use encoded_response::{EncodedResponse, LogSlices};
pub(crate) use incoming::{Frontend, IncomingRequest, RequestKind, ResponseEncoder, Work};
