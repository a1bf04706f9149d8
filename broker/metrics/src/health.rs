//! Metrics of a broker's own health.

use metrics::Gauge;

use super::names;
use super::registry::Registry;

/// The values of the label `cause`.
const CAUSES: [&str; 8] = [
    "cut_off",
    "flapping",
    "hanging_disk",
    "packet_loss",
    "quarantine",
    "slow_disk",
    "stuck_metadata",
    "unreachable",
];

#[derive(Debug)]
pub struct HealthMetrics {
    sick: [(&'static str, Gauge); CAUSES.len()],
    /// From the controller's clock, in either direction.
    pub clock_difference: Gauge,
    pub expiry_paused: Gauge,
}

impl HealthMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            sick: CAUSES.map(|cause| (cause, registry.gauge(names::SICK, &[cause]))),
            clock_difference: registry.gauge(names::CLOCK_DIFFERENCE, &[]),
            expiry_paused: registry.gauge(names::EXPIRY_PAUSED, &[]),
        }
    }

    /// Shows why the broker is sick; `None` if it is well.
    pub fn set_cause(&self, cause: Option<&str>) {
        debug_assert!(cause.is_none_or(|cause| CAUSES.contains(&cause)), "{cause:?} has a series");
        for (label, gauge) in &self.sick {
            gauge.set(u32::from(cause == Some(*label)));
        }
    }
}
