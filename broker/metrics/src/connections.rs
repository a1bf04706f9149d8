//! Metrics of client and broker connections.

use std::sync::Arc;

use metrics::{Counter, Gauge};

use super::clients::ClientMetrics;
use super::names;
use super::registry::Registry;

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

/// The protocols that listeners serve, by the released label `door`.
const DOORS: [&str; 2] = ["kafka", "native"];

/// Connections of all listeners of one broker.
#[derive(Debug)]
pub struct ConnectionMetrics {
    registry: Registry,
    pub clients: Arc<ClientMetrics>,
    open: Gauge,
    accepted: Counter,
    in_handshake: Gauge,
    /// Includes frames.
    pub received_bytes: Counter,
    /// Includes frames.
    pub sent_bytes: Counter,
    requests_in_flight: Gauge,
    pub open_max: Gauge,
    /// Held by large requests while they arrive.
    pub request_memory_bytes: Gauge,
    /// The limit of arriving requests; waiting requests have the same limit of their own.
    pub request_memory_max_bytes: Gauge,
    /// How often a connection waited for memory.
    pub request_memory_waits: Counter,
    /// Held by requests that wait for their response.
    pub waiting_memory_bytes: Gauge,
    /// Held by large responses that clients have not read yet.
    pub answer_memory_bytes: Gauge,
    pub answer_memory_max_bytes: Gauge,
}

/// Increments a gauge until it is dropped.
#[derive(Debug)]
pub struct UnderWay(Gauge);

impl UnderWay {
    pub fn new(gauge: &Gauge) -> Self {
        gauge.increment(1);
        Self(gauge.clone())
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}

impl ConnectionMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        // Created now, because `rate` misses the first event if that creates the series.
        for reason in CLOSE_REASONS {
            registry.counter(names::CONNECTIONS_CLOSED, &[reason]).increment(0);
        }
        for door in DOORS {
            registry.counter(names::MALFORMED, &[door]).increment(0);
        }
        Self {
            registry: registry.clone(),
            clients: Arc::new(ClientMetrics::new(registry)),
            open: registry.gauge(names::CONNECTIONS, &[]),
            open_max: registry.gauge(names::CONNECTIONS_MAX, &[]),
            accepted: registry.counter(names::CONNECTIONS_ACCEPTED, &[]),
            in_handshake: registry.gauge(names::HANDSHAKES, &[]),
            received_bytes: registry.counter(names::RECEIVED_BYTES, &[]),
            sent_bytes: registry.counter(names::SENT_BYTES, &[]),
            requests_in_flight: registry.gauge(names::REQUESTS_IN_FLIGHT, &[]),
            request_memory_bytes: registry.gauge(names::REQUEST_MEMORY, &[]),
            request_memory_max_bytes: registry.gauge(names::REQUEST_MEMORY_MAX, &[]),
            request_memory_waits: registry.counter(names::REQUEST_MEMORY_WAITS, &[]),
            waiting_memory_bytes: registry.gauge(names::WAITING_MEMORY, &[]),
            answer_memory_bytes: registry.gauge(names::ANSWER_MEMORY, &[]),
            answer_memory_max_bytes: registry.gauge(names::ANSWER_MEMORY_MAX, &[]),
        }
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
        self.registry.counter(names::CONNECTIONS_CLOSED, &[reason]).increment(1);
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
    pub fn malformed(&self, door: &'static str) {
        self.registry.counter(names::MALFORMED, &[door]).increment(1);
    }
}
