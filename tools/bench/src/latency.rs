//! A histogram of latencies with three digits of precision, and its percentiles.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use super::number::{float, nanos, rounded};

/// Longer latencies are recorded as this one.
const LATENCY_MAX: Duration = Duration::from_hours(1);

#[derive(Clone, Debug)]
pub(super) struct Latencies(Option<Histogram<u64>>);

impl Latencies {
    pub(super) fn new() -> Self {
        Self(Histogram::new_with_bounds(1, nanos(LATENCY_MAX), 3).ok())
    }

    pub(super) fn record(&mut self, latency: Duration) {
        self.record_many(latency, 1);
    }

    /// Adds the same latency `count` times.
    pub(super) fn record_many(&mut self, latency: Duration, count: u64) {
        if let Some(histogram) = &mut self.0 {
            histogram.saturating_record_n(nanos(latency), count);
        }
    }

    /// Adds the latencies of requests that arrive at `interval` during a gap, and all wait for its
    /// end.
    pub(super) fn record_gap(&mut self, gap: Duration, interval: Duration) {
        if let Some(histogram) = &mut self.0 {
            // Fails only above `LATENCY_MAX`.
            _ = histogram.record_correct(nanos(gap), nanos(interval));
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        if let (Some(ours), Some(theirs)) = (&mut self.0, &other.0) {
            // Cannot fail: both have the same bounds.
            _ = ours.add(theirs);
        }
    }

    /// `None` if nothing was measured.
    pub(super) fn percentiles(&self) -> Option<Percentiles> {
        let histogram = self.0.as_ref().filter(|histogram| !histogram.is_empty())?;
        let at = |quantile| micros(histogram.value_at_quantile(quantile));
        Some(Percentiles {
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p999: at(0.999),
            p9999: at(0.9999),
            max: micros(histogram.max()),
            samples: histogram.len(),
        })
    }
}

fn micros(nanos: u64) -> f64 {
    rounded(float(nanos) / 1_000.0, 1)
}

/// Latencies in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct Percentiles {
    pub(super) p50: f64,
    pub(super) p90: f64,
    pub(super) p99: f64,
    pub(super) p999: f64,
    pub(super) p9999: f64,
    pub(super) max: f64,
    pub(super) samples: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_in_microseconds() {
        let mut latencies = Latencies::new();
        assert_eq!(latencies.percentiles(), None);
        for micros in 1..=1_000 {
            latencies.record(Duration::from_micros(micros));
        }
        let found = latencies.percentiles().unwrap();
        assert!((found.p50 - 500.0).abs() < 1.0 && (found.p99 - 990.0).abs() < 2.0, "{found:?}");
        assert!((found.max - 1_000.0).abs() < 2.0 && found.samples == 1_000, "{found:?}");
    }

    #[test]
    fn histograms_are_added() {
        let mut one = Latencies::new();
        let mut other = Latencies::new();
        one.record(Duration::from_micros(10));
        other.record(Duration::from_millis(10));
        one.add(&other);
        let found = one.percentiles().unwrap();
        assert!(found.samples == 2 && found.p50 < 11.0 && found.max > 9_990.0, "{found:?}");
    }
}
