//! Metrics of moves and of the balancer. Only the controller has values other than 0.

use metrics::Gauge;

use super::names;
use super::registry::Registry;

/// The values of the label `reason`.
const REASONS: [&str; 8] = ["balance", "disk", "drain", "factor", "grow", "heal", "manual", "rack"];

#[derive(Debug)]
pub struct BalanceMetrics {
    moves: [(&'static str, Gauge); REASONS.len()],
    pub waiting: Gauge,
    pub queued: Gauge,
    pub bytes_left: Gauge,
    pub obstacles: Gauge,
    pub replica_skew: Gauge,
    pub leader_skew: Gauge,
}

impl BalanceMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            moves: REASONS.map(|reason| (reason, registry.gauge(names::MOVES, &[reason]))),
            waiting: registry.gauge(names::MOVES_WAITING, &[]),
            queued: registry.gauge(names::MOVES_QUEUED, &[]),
            bytes_left: registry.gauge(names::MOVES_REMAINING, &[]),
            obstacles: registry.gauge(names::BALANCER_OBSTACLES, &[]),
            replica_skew: registry.gauge(names::REPLICA_SKEW, &[]),
            leader_skew: registry.gauge(names::LEADER_SKEW, &[]),
        }
    }

    /// Shows the number of moves with each reason; 0 for a reason that is not listed.
    pub fn set_moves(&self, counts: &[(String, u32)]) {
        debug_assert!(counts.iter().all(|(reason, _)| REASONS.contains(&reason.as_str())));
        for (label, gauge) in &self.moves {
            let listed = counts.iter().find(|(reason, _)| reason == label);
            gauge.set(listed.map_or(0, |(_, count)| *count));
        }
    }
}
