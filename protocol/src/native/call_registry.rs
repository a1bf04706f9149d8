//! A call of the schema registry's REST API.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, Request};

/// The topic that holds the state of the schema registry.
pub const SCHEMAS_TOPIC: &str = "_schemas";

message! {
    /// Carries one call of the schema registry's REST API. Send it to any broker, and again to the
    /// `leader` of `_schemas` that the response names.
    pub struct CallRegistryRequest {
        /// The method of HTTP, in capitals.
        pub method: String,
        /// The percent-encoded path, with its query.
        pub path: String,
        /// JSON, or empty.
        pub body: Bytes,
    }

    /// The response as HTTP would carry it. It has a status and a body even with an `error`.
    pub struct CallRegistryResponse {
        /// The status of HTTP.
        pub status: u16,
        /// JSON, or the text of a schema.
        pub body: Bytes,
        /// The cause, if the broker and not the registry has refused the call.
        pub error: Option<ApiError>,
        /// The broker to ask instead.
        pub leader: Option<RegistryLeader>,
    }

    /// The address of the leader of `_schemas`.
    pub struct RegistryLeader {
        /// The host name or address to connect to.
        pub host: String,
        /// The port to connect to.
        pub port: u16,
    }
}

impl CallRegistryRequest {
    /// Whether a call may change the registry. Lookups and checks only read, although they have a
    /// body.
    pub fn may_change(method: &str, path: &str) -> bool {
        let path = path.split_once('?').map_or(path, |(path, _query)| path);
        let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        let (["contexts", _, route @ ..] | route) = segments.as_slice();
        !matches!((method, route), ("GET", _) | ("POST", ["subjects", _] | ["compatibility", ..]))
    }
}

impl Request for CallRegistryRequest {
    const API: Api = Api::CallRegistry;
    type Response = CallRegistryResponse;
}
