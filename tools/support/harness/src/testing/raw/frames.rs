//! Encodes the requests of raw connections, and decodes their responses.

use bytes::Bytes;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::{decode_body, decode_response_header, request_frame};
use thalweg_protocol::kafka;
use thalweg_protocol::native::{
    ApiError, HandshakeRequest, PREFACE, Purpose, Request, RequestHeader, Tags,
};

const CLIENT_NAME: &str = "test";

/// The correlation id is the number of the API, so that a response shows its kind.
pub fn kafka_frame<R: kafka::Request>(version: i16, request: &R) -> Chunks {
    kafka::request_frame(version, i32::from(R::API.number()), Some(CLIENT_NAME), request)
}

/// Decodes the response to a [`kafka_frame`].
pub(super) fn kafka_response<R: kafka::Request>(version: i16, frame: Bytes) -> R::Response {
    let (correlation, response) = kafka::decode_response::<R>(version, frame).unwrap();
    assert_eq!(correlation, i32::from(R::API.number()), "a response to another request");
    response
}

/// A header without a deadline of the client.
pub fn native_header(api: u16, version: u16, correlation: u32) -> RequestHeader {
    RequestHeader { api, version, correlation, timeout_ms: 0, tags: Tags::default() }
}

pub fn native_frame<R: Request>(version: u16, request: &R) -> Chunks {
    request_frame(&native_header(R::API.number(), version, 1), request)
}

/// Like [`native_frame`], in the newest version.
pub fn newest_frame<R: Request>(request: &R) -> Chunks {
    native_frame(R::API.range().version_max, request)
}

pub fn native_response<R: Request>(version: u16, frame: Bytes) -> Result<R::Response, ApiError> {
    let (header, body) = decode_response_header(frame).unwrap();
    header.error.map_or_else(|| Ok(decode_body(body.in_version(version)).unwrap()), Err)
}

pub fn handshake(purpose: Purpose) -> HandshakeRequest {
    HandshakeRequest {
        client_name: CLIENT_NAME.to_owned(),
        client_version: "0".to_owned(),
        purpose,
        features: Vec::new(),
    }
}

/// The first bytes of a native client: the preface, and a handshake in version 0.
pub fn greeting() -> Vec<u8> {
    [PREFACE.to_vec(), native_frame(0, &handshake(Purpose::Data)).concat()].concat()
}
