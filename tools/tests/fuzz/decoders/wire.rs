//! Decoders for data from sockets: the preface, frames, and every message of the native protocol in
//! both directions.

use bytes::Bytes;
use thalweg_protocol::frame::{
    FrameReader, HANDSHAKE_BYTES_MAX, WireProtocol, decode_body, decode_request_header,
    decode_response_header,
};
use thalweg_protocol::native::{Api, Request};
use thalweg_protocol::with_native_request;

use super::{Decoder, golden};

pub(super) fn all() -> Vec<Decoder> {
    let bodies = |end| golden::vectors(end).into_iter().map(|frame| frame[4..].to_vec()).collect();
    let responses = golden::vectors("_response.hex").into_iter();
    // Responses do not name their request, so the input starts with the number of the request.
    let responses = responses.flat_map(|frame| {
        (0..Api::ALL.len())
            .map(move |place| [&[u8::try_from(place).unwrap()], &frame[4..]].concat())
    });
    vec![
        Decoder::quick("preface and frames", golden::vectors(".hex"), |_| {}, frames),
        Decoder::quick("requests", bodies("_request.hex"), |_| {}, request),
        Decoder::quick("responses", responses.collect(), |_| {}, response),
    ]
}

/// Reads a connection like the server: the preface, then frames within the limit that applies
/// before the handshake.
fn frames(bytes: &[u8]) -> bool {
    let protocol = WireProtocol::detect(bytes);
    let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
    let mut whole = 0;
    // Pieces of different sizes, as from a socket.
    for piece in bytes.chunks(1 + bytes.len() % 97) {
        reader.buffer().extend_from_slice(piece);
        loop {
            match reader.next_frame() {
                Ok(Some(frame)) => {
                    assert!(frame.len() <= HANDSHAKE_BYTES_MAX);
                    whole += 1;
                }
                Ok(None) => break,
                Err(_) => return false,
            }
        }
        reader.release();
    }
    whole > 0 || matches!(protocol, WireProtocol::Native { .. })
}

fn request(bytes: &[u8]) -> bool {
    let Ok((header, body)) = decode_request_header(Bytes::copy_from_slice(bytes)) else {
        return false;
    };
    let Some(api) = Api::from_number(header.api) else { return false };
    with_native_request!(api, R => decodes_request::<R>(body))
}

fn decodes_request<R: Request>(body: thalweg_protocol::codec::Reader) -> bool {
    decode_body::<R>(body).is_ok()
}

/// Decodes a response like the client, which must not trust the broker either.
fn response(bytes: &[u8]) -> bool {
    let Some((place, frame)) = bytes.split_first() else { return false };
    let Ok((header, body)) = decode_response_header(Bytes::copy_from_slice(frame)) else {
        return false;
    };
    if header.error.is_some() {
        return true;
    }
    let api = Api::ALL[usize::from(*place) % Api::ALL.len()];
    with_native_request!(api, R => decodes_response::<R>(body))
}

fn decodes_response<R: Request>(body: thalweg_protocol::codec::Reader) -> bool {
    decode_body::<R::Response>(body).is_ok()
}
