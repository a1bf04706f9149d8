//! Metrics of replication: the lag of followers, the ISRs of leaders, and the moves of replicas.

use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_protocol::BrokerId;
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Registry, amount};

declare_metrics! {
    #[derive(Debug)]
    pub struct ReplicationMetrics {
        pub controller_answers: Gauge = "thalweg_controller_answers", Count, [],
            "1 while the controller answers this broker; at 0 elections, ISR changes and changes of topics wait.";
        pub voters: Gauge = "thalweg_voters", Count, [],
            "Brokers that keep the metadata together, as this broker knows: a majority must run for elections and changes of topics.";
        pub live_voters: Gauge = "thalweg_live_voters", Count, [],
            "Voters that are not fenced, as this broker knows.";
        pub leaderless: Gauge = "thalweg_leaderless_partitions", Count, [],
            "Partitions of the cluster without a leader, as this broker knows: they cannot be written or read.";
        pub vital_racks: Gauge = "thalweg_vital_racks", Count, [],
            "Racks whose loss would stop writes to a replicated partition, or leave the voters without a majority, as this broker knows.";
        pub brokers_without_rack: Gauge = "thalweg_brokers_without_rack", Count, [],
            "Brokers that have no rack although others have one, as this broker knows.";
        pub clean_elections for ["clean"],
        pub unclean_elections for ["unclean"]: Counter =
            "thalweg_leader_elections_total", Count, ["kind"],
            "Times that this broker was elected to lead a partition: clean, or unclean when committed records may be lost.";
        pub copied_bytes: Counter = "thalweg_replicated_bytes_total", Bytes, [],
            "Bytes of batches copied from leaders.";
        pub under_replicated: Gauge = "thalweg_under_replicated_partitions", Count, [],
            "Partitions led here with replicas that are not in sync.";
        // Members of the ISR that lag do not count as in sync.
        pub below_min: Gauge = "thalweg_below_min_isr_partitions", Count, [],
            "Partitions led here with fewer in-sync replicas than `min.insync.replicas`: writes with acks=all fail or wait.";
        pub joined for ["joined"],
        pub left for ["left"]: Counter = "thalweg_isr_changes_total", Count, ["change"],
            "Replicas that have joined or left the in-sync replicas of a partition led here.";
        pub contradictions: Counter = "thalweg_contradicting_replicas_total", Count, [],
            "Replicas here that have stopped because their leader holds other bytes: the log names them.";
        pub damaged_replicas: Gauge = "thalweg_damaged_replicas", Count, [],
            "Replicas here with damaged records that are not repaired yet: the log names them, and says why.";
        pub lost_ranges: Counter = "thalweg_lost_ranges_total", Count, [],
            "Ranges of records that replicas here have marked as lost, because no replica could read them any more.";
    } with {
        registry: Registry,
    }
}

impl ReplicationMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self::register(registry, &[], registry.clone())
    }

    pub fn lag_behind(&self, leader: BrokerId) -> LagMetrics {
        LagMetrics::register(&self.registry, &[&leader.to_string()])
    }
}

declare_metrics! {
    /// The lag of the replicas here that follow one leader broker.
    #[derive(Debug)]
    pub struct LagMetrics {
        records: Gauge = "thalweg_replication_lag_records", Count, ["leader"],
            "Committed records that the replica furthest behind lacks, of those here that follow this leader.";
        seconds: Gauge = "thalweg_replication_lag_seconds", Seconds, ["leader"],
            "For how long a replica here that follows this leader has lacked committed records.";
    }
}

impl LagMetrics {
    /// Sets the largest lag of a partition, and the longest time that one has lacked records.
    pub fn show(&self, records: u64, time: Duration) {
        self.records.set(amount(records));
        self.seconds.set(time);
    }
}

/// The values of the label `reason`.
const REASONS: [&str; 8] = ["balance", "disk", "drain", "factor", "grow", "heal", "manual", "rack"];

declare_metrics! {
    /// Moves and the balancer. Only the controller has values other than 0.
    #[derive(Debug)]
    pub struct BalanceMetrics {
        moves for REASONS: [Gauge; REASONS.len()] = "thalweg_moves", Count, ["reason"],
            "Partitions whose replicas are being moved. Like the other figures of the balancer, it is 0 except on the controller.";
        pub waiting: Gauge = "thalweg_moves_waiting", Count, [],
            "Moves that cannot go on; `thalweg cluster moves` says why.";
        pub queued: Gauge = "thalweg_moves_queued", Count, [],
            "Moves and elections that wait for their turn; an estimate.";
        pub bytes_left: Gauge = "thalweg_moves_remaining_bytes", Bytes, [],
            "Bytes that the moves under way have yet to copy.";
        pub blocked_moves: Gauge = "thalweg_balancer_blocked_moves", Count, [],
            "Reasons why the balancer cannot add or replace replicas, drain a broker or relieve a disk; `thalweg cluster status` names them.";
        pub replica_skew: Gauge = "thalweg_replica_skew", Count, [],
            "The most replicas of a broker minus the fewest, once the moves under way have ended, without draining and lost brokers.";
        pub leader_skew: Gauge = "thalweg_leader_skew", Count, [],
            "The most leaderships of a broker minus the fewest, without draining and lost brokers and a controller that leads last.";
    }
}

impl BalanceMetrics {
    /// Shows the number of moves with each reason; 0 for a reason that is not listed.
    pub fn set_moves(&self, counts: &[(String, u32)]) {
        debug_assert!(counts.iter().all(|(reason, _)| REASONS.contains(&reason.as_str())));
        for (label, gauge) in REASONS.iter().zip(&self.moves) {
            let listed = counts.iter().find(|(reason, _)| reason == label);
            gauge.set(listed.map_or(0, |(_, count)| *count));
        }
    }
}
