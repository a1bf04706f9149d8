//! A decoded request of either protocol, with the encoder of its response.

use std::time::Duration;

use thalweg_protocol::frame::LENGTH_BYTES;
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::native::Api;
use thalweg_service::api::Failure;

use super::native::ErrorEncoder;
use super::{EncodedResponse, Exchange};

/// The protocols that this broker serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Frontend {
    Native,
    Kafka,
}

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Native(Api),
    Kafka(ApiKey),
}

/// A received request.
pub(crate) struct IncomingRequest {
    /// `None` if it is unknown.
    pub(crate) kind: Option<RequestKind>,
    /// The version of a request in Kafka's protocol.
    pub(crate) version: Option<i16>,
    /// The client's software, if the request names it.
    pub(crate) software: Option<Box<Software>>,
    /// How long the client waits for the response, if it says so.
    pub(crate) timeout: Option<Duration>,
    /// Whether it has to be complete before the next request of its connection begins.
    pub(crate) is_exclusive: bool,
    pub(crate) work: Work,
}

/// The library with which a client is written.
pub(crate) struct Software {
    pub(crate) name: String,
    pub(crate) version: String,
}

/// How to get the response to a request.
pub(crate) enum Work {
    /// Its handler carries it out. An error replaces a response that is too large, except in
    /// Kafka's protocol, which has no errors for whole requests.
    Begin(Exchange, Option<ErrorEncoder>),
    /// It cannot be carried out.
    Refuse(Failure, ErrorEncoder),
    /// The protocol alone determines the response.
    Respond(EncodedResponse),
}

impl Frontend {
    /// The protocol's name in the metrics.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Native => "native",
            Self::Kafka => "kafka",
        }
    }
}

impl RequestKind {
    pub(crate) const COUNT: usize = Api::ALL.len() + ApiKey::ALL.len();

    /// The kind of a frame of which these bytes, from its length on, have arrived. The headers of
    /// both protocols begin with the number of the request.
    pub(crate) fn of_partial_frame(frontend: Frontend, received: &[u8]) -> Option<Self> {
        let number = *received.get(LENGTH_BYTES..)?.first_chunk()?;
        match frontend {
            Frontend::Native => Api::from_number(u16::from_be_bytes(number)).map(Self::Native),
            Frontend::Kafka => ApiKey::from_number(i16::from_be_bytes(number)).map(Self::Kafka),
        }
    }

    pub(crate) const fn is_produce(self) -> bool {
        matches!(self, Self::Native(Api::Produce) | Self::Kafka(ApiKey::Produce))
    }

    /// Its place among all kinds.
    pub(crate) const fn index(self) -> usize {
        match self {
            Self::Native(api) => api as usize,
            Self::Kafka(api) => Api::ALL.len() + api as usize,
        }
    }

    /// Its name in the metrics.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Native(api) => api.name(),
            Self::Kafka(api) => api.name(),
        }
    }

    pub(crate) const fn frontend(self) -> Frontend {
        match self {
            Self::Native(_) => Frontend::Native,
            Self::Kafka(_) => Frontend::Kafka,
        }
    }
}
