//! Decodes the body of a request to its wire type.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::codec::{DecodeError, Reader};
use thalweg_protocol::native::{Api, Wire};

use crate::api::Failure;

/// Decodes a body, which must end where the frame does.
pub(super) fn whole<T: Wire>(api: Api, mut body: Reader) -> Result<T, Failure> {
    let value = T::decode(&mut body, api.name()).and_then(|value| {
        body.finish(api.name())?;
        Ok(value)
    });
    value.map_err(|error| {
        let code = match error {
            // The request is well-formed, but exceeds a limit of this broker.
            DecodeError::Elements { .. } => ErrorCode::InvalidRequest,
            _ => ErrorCode::MalformedRequest,
        };
        Failure::new(code, format!("{} request: {error}", api.name()))
    })
}
