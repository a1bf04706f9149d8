//! The first request on a connection: client, purpose and versions.

use super::wire::message;
use super::{Api, ApiRange, Request};
use crate::declare::enumeration;
use crate::{BrokerEpoch, BrokerId, ClusterId};

enumeration! {
    /// The purpose of a connection. Brokers serve control connections separately, so that appends
    /// do not delay them.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Purpose as u8 {
        /// Produce and fetch.
        0 => Data,
        /// Metadata, administration, groups, heartbeats.
        1 => Control,
        /// Calls and probes between brokers, served separately from records.
        2 => Broker,
        /// Replica fetches between brokers.
        3 => Replica,
        /// Calls of a broker that looks for a cluster. Brokers without a cluster answer, too.
        4 => Joining,
    }
}

impl Purpose {
    /// Whether the connection is, or claims to be, from another broker of the cluster.
    pub const fn is_between_brokers(self) -> bool {
        matches!(self, Self::Broker | Self::Replica | Self::Joining)
    }
}

message! {
    /// Opens a connection. It stays at version 0 forever, because it negotiates the other versions.
    pub struct HandshakeRequest {
        /// The client's name, for logs and metrics; at most 255 characters are kept.
        pub client_name: String,
        /// The client library and its version.
        pub client_version: String,
        /// The purpose of the connection.
        pub purpose: Purpose,
        /// Names of optional features that the client has.
        pub features: Vec<String>,
    }

    /// The requests and limits of this connection.
    pub struct HandshakeResponse {
        /// The cluster.
        pub cluster: ClusterId,
        /// The responding broker.
        pub broker: BrokerId,
        /// Increases with every start of the broker.
        pub broker_epoch: BrokerEpoch,
        /// The release that it runs.
        pub broker_version: String,
        /// The requests that a client may send.
        pub apis: Vec<ApiRange>,
        /// Names of optional features that the broker has. Other brokers also get
        /// `metadata-version-N`, with the highest version that it supports.
        pub features: Vec<String>,
        /// The SASL mechanisms, if a login is required; else empty. A required login precedes all
        /// other requests.
        pub mechanisms: Vec<String>,
        /// The maximum length of a request, in bytes.
        pub frame_bytes_max: u32,
        /// The broker stops reading while this number of requests is in flight.
        pub requests_in_flight_max: u32,
        /// The broker stops reading while this number of bytes is in flight.
        pub bytes_in_flight_max: u32,
        /// The broker closes a connection after this time without a request, in milliseconds.
        pub idle_timeout_ms: u32,
    }
}

impl HandshakeResponse {
    /// Precedes a mechanism in `features`. An optional login cannot be offered in `mechanisms`,
    /// because clients from before logins give up when that list has an entry.
    const LOGIN_FEATURE: &str = "login:";

    /// Offers SASL mechanisms.
    pub fn offer_login(&mut self, mechanisms: &[&str], required: bool) {
        let (list, prefix) = if required {
            (&mut self.mechanisms, "")
        } else {
            (&mut self.features, Self::LOGIN_FEATURE)
        };
        list.extend(mechanisms.iter().map(|mechanism| format!("{prefix}{mechanism}")));
    }

    /// The offered SASL mechanisms, whether the login is required or optional.
    pub fn login_mechanisms(&self) -> impl Iterator<Item = &str> {
        let optional =
            self.features.iter().filter_map(|feature| feature.strip_prefix(Self::LOGIN_FEATURE));
        self.mechanisms.iter().map(String::as_str).chain(optional)
    }

    /// Whether the client must log in before its first request.
    pub fn requires_login(&self) -> bool {
        !self.mechanisms.is_empty()
    }
}

impl Request for HandshakeRequest {
    const API: Api = Api::Handshake;
    type Response = HandshakeResponse;
}
