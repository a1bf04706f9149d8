//! The headers of requests and responses, and whole frames.

use bytes::Bytes;

use super::{ApiKey, Request, Wire};
use crate::codec::{Chunks, DecodeError, Reader, Writer};
use crate::frame::frame;

/// The header of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestHeader {
    /// The number of the API: see [`ApiKey::from_number`].
    pub api_key: i16,
    /// The version of the body, and of the response.
    pub api_version: i16,
    /// Returned in the response.
    pub correlation_id: i32,
    /// The name that the client was given by its user.
    pub client_id: Option<String>,
}

impl RequestHeader {
    /// The API, if its messages are known in this version.
    pub fn api(&self) -> Option<ApiKey> {
        ApiKey::from_number(self.api_key).filter(|api| api.supports(self.api_version))
    }
}

/// Decodes the header of a request. The returned reader is at the body, for [`decode_request`],
/// unless [`RequestHeader::api`] is `None`.
pub fn decode_request_header(frame: Bytes) -> Result<(RequestHeader, Reader), DecodeError> {
    let mut reader = Reader::new(frame);
    let header = RequestHeader {
        api_key: Wire::decode(&mut reader, "RequestHeader.api_key")?,
        api_version: Wire::decode(&mut reader, "RequestHeader.api_version")?,
        correlation_id: Wire::decode(&mut reader, "RequestHeader.correlation_id")?,
        // Its length is not a varint in any version.
        client_id: Wire::decode(&mut reader, "RequestHeader.client_id")?,
    };
    let Some(api) = header.api() else { return Ok((header, reader)) };
    let mut reader = in_version(reader, api, header.api_version);
    if reader.is_flexible() {
        skip_tagged_fields(&mut reader, "RequestHeader")?;
    }
    Ok((header, reader))
}

/// Decodes the body of a request, which must take all remaining bytes, except for
/// [`Request::EXTRA_BYTES_MAX`].
pub fn decode_request<R: Request>(mut reader: Reader) -> Result<R, DecodeError> {
    let what = R::API.name();
    let request = R::decode(&mut reader, what)?;
    if reader.remaining() > R::EXTRA_BYTES_MAX {
        reader.finish(what)?;
    }
    Ok(request)
}

/// Encodes a request. The version is one of [`ApiKey::versions`].
pub fn request_frame<R: Request>(
    version: i16,
    correlation_id: i32,
    client_id: Option<&str>,
    request: &R,
) -> Chunks {
    frame(|writer| {
        R::API.number().encode(writer);
        version.encode(writer);
        correlation_id.encode(writer);
        client_id.map(str::to_owned).encode(writer);
        set_version(writer, R::API, version);
        if writer.is_flexible() {
            writer.varint(0);
        }
        request.encode(writer);
    })
}

/// Encodes the response to a request of this version. Large records are shared, not copied.
pub fn response_frame<R: Request>(
    version: i16,
    correlation_id: i32,
    response: &R::Response,
) -> Chunks {
    frame(|writer| {
        correlation_id.encode(writer);
        set_version(writer, R::API, version);
        if has_tagged_response_header(R::API, version) {
            writer.varint(0);
        }
        response.encode(writer);
    })
}

/// Decodes the response to a request of this version; returns the correlation id, too.
pub fn decode_response<R: Request>(
    version: i16,
    frame: Bytes,
) -> Result<(i32, R::Response), DecodeError> {
    let mut reader = Reader::new(frame);
    let correlation_id = Wire::decode(&mut reader, "ResponseHeader.correlation_id")?;
    let mut reader = in_version(reader, R::API, version);
    if has_tagged_response_header(R::API, version) {
        skip_tagged_fields(&mut reader, "ResponseHeader")?;
    }
    let response = Wire::decode(&mut reader, R::API.name())?;
    reader.finish(R::API.name())?;
    Ok((correlation_id, response))
}

/// A client decodes the response to `ApiVersions` before it knows which versions the broker has, so
/// that its header never changes.
fn has_tagged_response_header(api: ApiKey, version: i16) -> bool {
    api.is_flexible(version) && api != ApiKey::ApiVersions
}

fn in_version(reader: Reader, api: ApiKey, version: i16) -> Reader {
    reader.in_version(version.cast_unsigned()).in_flexible(api.is_flexible(version))
}

fn set_version(writer: &mut Writer, api: ApiKey, version: i16) {
    debug_assert!(api.supports(version), "{api:?} has no version {version}");
    writer.set_version(version.cast_unsigned());
    writer.set_flexible(api.is_flexible(version));
}

fn skip_tagged_fields(reader: &mut Reader, what: &'static str) -> Result<(), DecodeError> {
    super::wire::decode_tagged_fields(reader, what, &mut |_, _| Ok(false))
}
