//! A connection before its task has started: one request at a time, for handshake and login.

use std::io;

use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::frame::{
    FrameError, FrameReader, HANDSHAKE_BYTES_MAX, decode_body, decode_response_header,
    request_frame,
};
use thalweg_protocol::native::{Request, RequestHeader, ResponseHeader, Tags, Wire};
use thalweg_tls::{Stream, is_tls_record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::error::{CallError, SecurityProblem};
use crate::tls;

/// The correlation id of the handshake and of all logins. No other request has it.
pub(super) const OPENING_CORRELATION: u32 = 0;

/// The length of a frame that starts with `HTTP`: the port belongs to an HTTP server.
const HTTP: usize = 0x4854_5450;

/// A connection during its handshake or login.
pub(super) struct Opening<'a> {
    pub(super) address: &'a str,
    pub(super) stream: Stream,
    pub(super) frames: FrameReader,
}

/// The frame of a handshake or a round of a login. Both have a single version.
pub(super) fn opening_frame<R: Request>(request: &R, timeout_ms: u32) -> Chunks {
    let header = RequestHeader {
        api: R::API.number(),
        version: R::API.range().version_max,
        correlation: OPENING_CORRELATION,
        timeout_ms,
        tags: Tags::default(),
    };
    request_frame(&header, request)
}

impl<'a> Opening<'a> {
    pub(super) fn new(address: &'a str, stream: Stream) -> Self {
        Self { address, stream, frames: FrameReader::new(HANDSHAKE_BYTES_MAX).trusting() }
    }

    /// Sends the bytes of a request, and returns the response.
    pub(super) async fn exchange(
        &mut self,
        request: &[u8],
    ) -> Result<(ResponseHeader, Reader), CallError> {
        let written = async {
            let (_, mut writer) = self.stream.split();
            writer.write_all(request).await?;
            writer.flush().await
        };
        // A broker that has closed the connection may have sent its reason first, so read anyway.
        let written = written.await;
        loop {
            match self.frames.next_frame() {
                Ok(Some(frame)) => {
                    return decode_response_header(frame).map_err(|it| self.failed(it));
                }
                Ok(None) => {}
                Err(FrameError::TooLarge { length: HTTP, .. }) => {
                    let reason =
                        "it speaks HTTP: name the port that clients use, not the one for metrics";
                    return Err(self.failed(reason));
                }
                Err(error) => return Err(self.failed(error)),
            }
            let read = self.stream.split().0.read_buf(self.frames.buffer()).await;
            match (read, &written) {
                (Ok(0), Ok(())) => return Err(self.failed("the broker closed the connection")),
                (Ok(0), Err(error)) => return Err(self.broken(error)),
                (Err(error), _) => return Err(self.broken(&error)),
                (Ok(_), _) if is_tls_record(self.frames.peek()) => return Err(self.tls_required()),
                (Ok(_), _) => {}
            }
        }
    }

    /// Decodes the body of a successful response.
    pub(super) fn decode<T: Wire>(&self, body: Reader) -> Result<T, CallError> {
        decode_body(body).map_err(|error| self.failed(error))
    }

    /// A failure that may pass.
    pub(super) fn failed(&self, reason: impl std::fmt::Display) -> CallError {
        CallError::Handshake { address: self.address.to_owned(), reason: reason.to_string() }
    }

    pub(super) fn tls_required(&self) -> CallError {
        let reason = format!("{} requires TLS", self.address);
        CallError::security(self.address, SecurityProblem::TlsRequired, reason)
    }

    /// With TLS 1.3, a client learns only at its first read that its certificate was refused.
    fn broken(&self, error: &io::Error) -> CallError {
        tls::failure_within(self.address, error).unwrap_or_else(|| self.failed(error))
    }
}
