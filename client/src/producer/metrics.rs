//! The handle from which another task reads the figures of a producer.

use std::fmt;
use std::sync::{Arc, Weak};

use super::accumulator::Accumulator;
use super::stats::{Counters, ProducerStats};

/// The figures of a [`Producer`](crate::Producer). Cheap to clone. It does not keep the producer
/// running, and has its final figures afterwards.
#[derive(Clone)]
#[non_exhaustive]
pub struct ProducerMetrics {
    client_name: Arc<str>,
    counters: Arc<Counters>,
    accumulator: Weak<Accumulator>,
}

impl ProducerMetrics {
    pub(super) fn new(client_name: &str, accumulator: &Arc<Accumulator>) -> Self {
        Self {
            client_name: client_name.into(),
            counters: Arc::clone(&accumulator.counters),
            accumulator: Arc::downgrade(accumulator),
        }
    }

    /// The [name](crate::ClientBuilder::client_name) of the producer's client.
    pub fn client_name(&self) -> &str {
        &self.client_name
    }

    /// The current figures.
    pub fn stats(&self) -> ProducerStats {
        let accumulator = self.accumulator.upgrade();
        self.counters.read(accumulator.map_or(0, |accumulator| accumulator.memory.used()))
    }

    /// Whether the producer and its clones are gone, and all their records are stored or failed.
    pub fn is_closed(&self) -> bool {
        self.accumulator.strong_count() == 0
    }
}

impl fmt::Debug for ProducerMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ProducerMetrics").field(&self.stats()).finish()
    }
}
