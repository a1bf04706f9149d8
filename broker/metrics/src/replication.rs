//! Metrics of replication: the lag of followers, and the ISRs of leaders.

use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_protocol::BrokerId;

use super::names;
use super::registry::{Registry, amount};

#[derive(Debug)]
pub struct ReplicationMetrics {
    registry: Registry,
    /// Batches copied from leaders.
    pub copied_bytes: Counter,
    /// Replicas that have stopped because their leader has other bytes at the same offsets.
    pub contradictions: Counter,
    /// Ranges that replicas here have marked as lost, because no replica could read them.
    pub lost_ranges: Counter,
    /// Replicas here with known damage.
    pub damaged_replicas: Gauge,
    /// Replicas that have joined the ISR of a partition led here.
    pub joined: Counter,
    /// Replicas that have left the ISR of a partition led here.
    pub left: Counter,
    /// 0 or 1.
    pub controller_answers: Gauge,
    /// Brokers that keep the metadata.
    pub voters: Gauge,
    /// Voters that are not fenced.
    pub live_voters: Gauge,
    /// Partitions of the cluster without a leader.
    pub leaderless: Gauge,
    /// Elections of this broker that lose no committed record.
    pub clean_elections: Counter,
    /// Elections of this broker that may lose committed records.
    pub unclean_elections: Counter,
    /// Partitions led here with replicas that are outside of the ISR or lag.
    pub under_replicated: Gauge,
    /// Partitions led here whose ISR without lagging members is smaller than `min.insync.replicas`.
    pub below_min: Gauge,
}

impl ReplicationMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            copied_bytes: registry.counter(names::COPIED_BYTES, &[]),
            contradictions: registry.counter(names::CONTRADICTIONS, &[]),
            lost_ranges: registry.counter(names::LOST_RANGES, &[]),
            damaged_replicas: registry.gauge(names::DAMAGED_REPLICAS, &[]),
            joined: registry.counter(names::ISR_CHANGES, &["joined"]),
            left: registry.counter(names::ISR_CHANGES, &["left"]),
            controller_answers: registry.gauge(names::CONTROLLER_ANSWERS, &[]),
            voters: registry.gauge(names::VOTERS, &[]),
            live_voters: registry.gauge(names::LIVE_VOTERS, &[]),
            leaderless: registry.gauge(names::LEADERLESS, &[]),
            clean_elections: registry.counter(names::ELECTIONS, &["clean"]),
            unclean_elections: registry.counter(names::ELECTIONS, &["unclean"]),
            under_replicated: registry.gauge(names::UNDER_REPLICATED, &[]),
            below_min: registry.gauge(names::BELOW_MIN_ISR, &[]),
            registry: registry.clone(),
        }
    }

    pub fn lag_behind(&self, leader: BrokerId) -> LagMetrics {
        let leader = leader.to_string();
        let gauge = |metric| self.registry.gauge(metric, &[&leader]);
        LagMetrics {
            records: gauge(names::REPLICATION_LAG),
            seconds: gauge(names::REPLICATION_LAG_SECONDS),
        }
    }
}

/// The lag of the replicas here that follow one leader broker.
#[derive(Debug)]
pub struct LagMetrics {
    records: Gauge,
    seconds: Gauge,
}

impl LagMetrics {
    /// Sets the largest lag of a partition, and the longest time that one has lacked records.
    pub fn show(&self, records: u64, time: Duration) {
        self.records.set(amount(records));
        self.seconds.set(time);
    }
}
