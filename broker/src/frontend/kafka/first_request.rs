//! The check of a connection's first bytes. Kafka's protocol has no handshake: the first frame is a
//! request, of any kind and size.

use bytes::Bytes;
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::frame::{HANDSHAKE_BYTES_MAX, LENGTH_BYTES};
use thalweg_protocol::kafka::decode_request_header;

use super::api_versions::is_unknown_version;
use super::old_produce::is_old_produce;
use super::request::translator_for;

/// The client id in the header of a connection's first request, or `None` if more bytes are needed.
/// Fails if the header is invalid or too long: only a client with a valid one may use more memory
/// than before a handshake.
pub(crate) fn first_client_id(received: &[u8]) -> Result<Option<String>, String> {
    let Some((length, rest)) = received.split_first_chunk::<LENGTH_BYTES>() else {
        return Ok(None);
    };
    let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
    let frame = rest.get(..length).unwrap_or(rest);
    let may_grow = frame.len() < length && received.len() < HANDSHAKE_BYTES_MAX;
    let header = match decode_request_header(Bytes::copy_from_slice(frame)) {
        Ok((header, _)) => header,
        Err(DecodeError::Short { .. } | DecodeError::Count { .. }) if may_grow => {
            return Ok(None);
        }
        Err(error) => return Err(error.to_string()),
    };
    if !is_unknown_version(&header) && !is_old_produce(&header) {
        translator_for(&header)?;
    }
    Ok(Some(header.client_id.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
    use thalweg_protocol::kafka::request_frame;

    use super::*;

    fn frame(client_id: &str) -> Vec<u8> {
        request_frame(3, 1, Some(client_id), &ApiVersionsRequest::default()).concat()
    }

    #[test]
    fn header_is_checked_as_soon_as_it_is_complete() {
        let mut frame = frame("kcat");
        // Length, API, version, correlation id, client id, and no tagged fields.
        let header_end = 4 + 2 + 2 + 4 + (2 + 4) + 1;
        for end in 0..header_end {
            assert_eq!(first_client_id(&frame[..end]), Ok(None), "{end} bytes");
        }
        assert_eq!(first_client_id(&frame[..header_end]), Ok(Some("kcat".to_owned())));
        frame[5] = 0x7f;
        assert!(first_client_id(&frame).unwrap_err().contains("API 127"));
        frame[3] = 5;
        assert!(
            first_client_id(&frame).unwrap_err().contains("correlation_id"),
            "the frame is too short"
        );
    }

    #[test]
    fn long_client_id_is_refused_before_a_handshake() {
        let frame = frame(&"x".repeat(HANDSHAKE_BYTES_MAX));
        assert_eq!(first_client_id(&frame[..HANDSHAKE_BYTES_MAX - 1]), Ok(None));
        assert!(first_client_id(&frame[..HANDSHAKE_BYTES_MAX]).is_err());
    }

    #[test]
    fn unknown_version_is_refused_except_for_api_versions() {
        let mut frame = frame("kcat");
        frame[7] = 99;
        assert_eq!(first_client_id(&frame), Ok(Some("kcat".to_owned())));
        // Produce
        frame[5] = 0;
        let error = first_client_id(&frame).unwrap_err();
        assert!(error.contains("\"kcat\" sent Produce version 99"), "{error}");
    }
}
