//! Connection events for the application, and their counters.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::clock::millis;

/// A connection to a broker was opened or lost. See
/// [`ClientBuilder::on_connection`](crate::ClientBuilder::on_connection).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConnectionEvent {
    /// A connection was opened.
    Opened {
        /// The broker's address.
        address: String,
    },
    /// Follows `Opened` if the broker offers a login, and the client has neither credentials nor a
    /// certificate.
    Anonymous {
        /// The broker's address.
        address: String,
    },
    /// A connection attempt failed. The client retries as long as the connection is needed,
    /// unless TLS or the login has failed for good.
    Failed {
        /// The broker's address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// A connection was lost. The client repeats its requests in flight where that is safe.
    Lost {
        /// The broker's address.
        address: String,
        /// The cause.
        reason: String,
        /// The number of requests in flight.
        in_flight: usize,
    },
}

/// The number of connection events of each type; see [`Client::stats`](crate::Client::stats).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientStats {
    /// Connections that were opened.
    pub connections_opened: u64,
    /// Attempts to open a connection that failed.
    pub connections_failed: u64,
    /// Connections that were lost.
    pub connections_lost: u64,
    /// The time for which brokers have paused connections because of quotas, in milliseconds.
    pub throttled_ms: u64,
}

type Listener = dyn Fn(ConnectionEvent) + Send + Sync;

#[derive(Default)]
struct Counters {
    opened: AtomicU64,
    failed: AtomicU64,
    lost: AtomicU64,
    throttled_ms: AtomicU64,
}

/// Counts the events and calls the application's listener, if any.
#[derive(Clone, Default)]
pub(crate) struct ConnectionEvents {
    listener: Option<Arc<Listener>>,
    counters: Arc<Counters>,
}

impl ConnectionEvents {
    pub(crate) fn to(listener: impl Fn(ConnectionEvent) + Send + Sync + 'static) -> Self {
        Self { listener: Some(Arc::new(listener)), counters: Arc::default() }
    }

    /// The same listener with new counters. A builder can build several clients.
    pub(crate) fn with_new_counters(&self) -> Self {
        Self { listener: self.listener.clone(), counters: Arc::default() }
    }

    pub(crate) fn tell(&self, event: ConnectionEvent) {
        let counter = match event {
            ConnectionEvent::Opened { .. } => Some(&self.counters.opened),
            ConnectionEvent::Anonymous { .. } => None,
            ConnectionEvent::Failed { .. } => Some(&self.counters.failed),
            ConnectionEvent::Lost { .. } => Some(&self.counters.lost),
        };
        if let Some(counter) = counter {
            counter.fetch_add(1, Ordering::Relaxed);
        }
        if let Some(listener) = &self.listener {
            listener(event);
        }
    }

    pub(crate) fn throttled(&self, pause: Duration) {
        self.counters.throttled_ms.fetch_add(millis(pause).into(), Ordering::Relaxed);
    }

    pub(crate) fn stats(&self) -> ClientStats {
        ClientStats {
            connections_opened: self.counters.opened.load(Ordering::Relaxed),
            connections_failed: self.counters.failed.load(Ordering::Relaxed),
            connections_lost: self.counters.lost.load(Ordering::Relaxed),
            throttled_ms: self.counters.throttled_ms.load(Ordering::Relaxed),
        }
    }
}

impl fmt::Debug for ConnectionEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ConnectionEvents").field(&self.listener.is_some()).finish()
    }
}
