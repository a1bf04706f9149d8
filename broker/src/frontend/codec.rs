//! The protocol of one connection: frames to requests for `api`, results to frames.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_auth::Rights;
use thalweg_protocol::frame::decode_request_header;
use thalweg_protocol::native::Api;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::{ClientMeter, Services};

use super::incoming::{Frontend, IncomingRequest, RequestKind, Work};
use super::{kafka, native};

/// Translates between the frames of one connection and `api`.
pub(crate) enum ConnectionCodec {
    Native,
    Kafka(Box<kafka::Codec>),
}

impl ConnectionCodec {
    /// For a Kafka client of this listener.
    pub(crate) fn kafka(
        services: &Services,
        share_sessions: &Arc<kafka::ShareSessions>,
        listener: Arc<str>,
    ) -> Self {
        Self::Kafka(Box::new(kafka::Codec::new(services, share_sessions, listener)))
    }

    pub(crate) const fn frontend(&self) -> Frontend {
        match self {
            Self::Native => Frontend::Native,
            Self::Kafka(_) => Frontend::Kafka,
        }
    }

    /// Whether the client expects the responses in the order of its requests.
    pub(crate) fn keeps_order(&self) -> bool {
        if planted(Defect::RespondOutOfOrder) {
            return false;
        }
        matches!(self, Self::Kafka(_))
    }

    /// Whether the client reads from its socket only while the application asks for records.
    /// Kafka's Java client works like that, and the application may take minutes for the records
    /// that it has.
    pub(crate) const fn reads_when_asked(&self) -> bool {
        matches!(self, Self::Kafka(_))
    }

    /// Decodes a request with at most `elements_max` elements in all its lists. After an error,
    /// which is the reason, the connection has to be closed.
    pub(crate) fn decode(
        &mut self,
        frame: Bytes,
        elements_max: usize,
        rights: &Arc<Rights>,
        meter: &ClientMeter,
    ) -> Result<IncomingRequest, String> {
        match self {
            Self::Native => decode_native(frame, elements_max),
            Self::Kafka(codec) => codec.decode(frame, elements_max, rights, meter),
        }
    }
}

fn decode_native(frame: Bytes, elements_max: usize) -> Result<IncomingRequest, String> {
    let (header, body) = decode_request_header(frame).map_err(|error| error.to_string())?;
    let decoded = native::decode_request(&header, body.with_elements_max(elements_max));
    let timeout = Duration::from_millis(u64::from(header.timeout_ms));
    let kind = Api::from_number(header.api).map(RequestKind::Native);
    let errors = native::ErrorEncoder { correlation: header.correlation };
    Ok(IncomingRequest {
        kind,
        version: None,
        software: None,
        timeout: (!timeout.is_zero()).then_some(timeout),
        is_exclusive: false,
        work: match decoded {
            Ok(exchange) => Work::Begin(exchange, Some(errors)),
            Err(failure) => Work::Refuse(failure, errors),
        },
    })
}
