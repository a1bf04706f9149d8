//! Metrics of client and broker connections.

use std::sync::Arc;

use metrics::{Counter, Gauge};
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Labelled, Registry, UnderWay};

use crate::clients::ClientMetrics;

/// The `reason` of closed connections.
const CLOSE_REASONS: [&str; 22] = [
    "answer_memory",
    "client",
    "connections_max",
    "connections_per_address_max",
    "dropped",
    "handshake_late",
    "handshakes_max",
    "idle",
    "login_failed",
    "login_required",
    "not_accepted",
    "pins_deleted",
    "protocol",
    "session_ended",
    "slow_frame",
    "slow_reader",
    "socket",
    "stopping",
    "tls",
    "turned_away",
    "unanswerable",
    "user_connections_max",
];

/// The protocols that listeners serve.
const PROTOCOLS: [&str; 2] = ["kafka", "native"];

declare_metrics! {
    /// Connections of all listeners of one broker.
    #[derive(Debug)]
    pub struct ConnectionMetrics {
        open: Gauge = "thalweg_connections", Count, [],
            "Connections that are open.";
        pub open_max: Gauge = "thalweg_connections_max", Count, [],
            "Connections that `limits.connections_max` allows.";
        in_handshake: Gauge = "thalweg_connections_in_handshake", Count, [],
            "Connections that have not finished their handshake.";
        accepted: Counter = "thalweg_connections_accepted_total", Count, [],
            "Connections that arrived, those refused included.";
        closed for CLOSE_REASONS: Labelled<Counter> =
            "thalweg_connections_closed_total", Count, ["reason"],
            "Connections that ended or were refused.";
        pub received_bytes: Counter = "thalweg_received_bytes_total", Bytes, [],
            "Bytes of requests, frames included.";
        pub sent_bytes: Counter = "thalweg_sent_bytes_total", Bytes, [],
            "Bytes of answers, frames included.";
        pub sendfile_bytes: Counter = "thalweg_sendfile_bytes_total", Bytes, [],
            "The part of the sent bytes that `sendfile` took from the log without a copy.";
        requests_in_flight: Gauge = "thalweg_requests_in_flight", Count, [],
            "Requests in flight.";
        pub request_memory_bytes: Gauge = "thalweg_request_memory_bytes", Bytes, [],
            "Memory that large requests hold while they arrive; small ones are not counted.";
        pub request_memory_max_bytes: Gauge = "thalweg_request_memory_max_bytes", Bytes, [],
            "What `limits.request_memory_bytes_max` allows requests that arrive, and as much again those that wait.";
        pub request_memory_waits: Counter = "thalweg_request_memory_waits_total", Count, [],
            "Times that a connection waited because other requests held all the memory.";
        pub waiting_memory_bytes: Gauge = "thalweg_waiting_request_memory_bytes", Bytes, [],
            "Memory that requests hold while they wait for their answer, at least 1 KiB each.";
        pub answer_memory_bytes: Gauge = "thalweg_answer_memory_bytes", Bytes, [],
            "Memory of large answers that clients have not read yet, without records.";
        pub answer_memory_max_bytes: Gauge = "thalweg_answer_memory_max_bytes", Bytes, [],
            "What `limits.answer_memory_bytes_max` allows them.";
        malformed for PROTOCOLS: Labelled<Counter> =
            "thalweg_malformed_requests_total", Count, ["protocol"],
            "Requests that could not be read.";
    } with {
        pub clients: Arc<ClientMetrics>,
    }
}

impl ConnectionMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self::register(registry, &[], Arc::new(ClientMetrics::new(registry)))
    }

    /// A connection was accepted. [`ConnectionMetrics::closed`] has to follow.
    pub fn accepted(&self) {
        self.accepted.increment(1);
        self.open.increment(1);
    }

    /// A connection ended or was refused.
    pub fn closed(&self, reason: &'static str) {
        debug_assert!(CLOSE_REASONS.contains(&reason), "{reason} is missing in CLOSE_REASONS");
        // First, so that a connection is never missing in both metrics.
        self.closed.get(&[reason]).increment(1);
        self.open.decrement(1);
    }

    /// A handshake is in progress until the returned guard is dropped.
    pub fn handshake(&self) -> UnderWay {
        UnderWay::new(&self.in_handshake)
    }

    /// A request is in flight until the returned guard is dropped.
    pub fn request(&self) -> UnderWay {
        UnderWay::new(&self.requests_in_flight)
    }

    /// A request could not be decoded.
    pub fn malformed(&self, protocol: &'static str) {
        self.malformed.get(&[protocol]).increment(1);
    }
}
