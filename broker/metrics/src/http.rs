//! Metrics of the HTTP API and the console.

use metrics::{Counter, Gauge};

use super::names;
use super::registry::Registry;

const STATUS_CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

#[derive(Debug)]
pub struct HttpMetrics {
    /// Includes responses that are still streamed.
    pub requests_in_flight: Gauge,
    responses: [Counter; 4],
}

impl HttpMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            requests_in_flight: registry.gauge(names::HTTP_REQUESTS_IN_FLIGHT, &[]),
            responses: STATUS_CLASSES
                .map(|class| registry.counter(names::HTTP_RESPONSES, &[class])),
        }
    }

    pub fn responded(&self, status: u16) {
        if let Some(counter) = self.responses.get(usize::from(status / 100).saturating_sub(2)) {
            counter.increment(1);
        }
    }
}
