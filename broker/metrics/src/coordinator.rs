//! Metrics of the coordinator of groups and transactions as a whole.

use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Histogram, Labelled, Registry, amount};

use crate::buckets::LATENCIES;

declare_metrics! {
    /// A shard is one partition of `__consumer_offsets`.
    #[derive(Debug)]
    pub struct CoordinatorMetrics {
        loads: Counter = "thalweg_group_shard_loads_total", Count, [],
            "Partitions of `__consumer_offsets` that were loaded.";
        pub load_failures: Counter = "thalweg_group_shard_load_failures_total", Count, [],
            "Failed attempts to load a partition of `__consumer_offsets`; each is repeated.";
        pub reloads: Counter = "thalweg_group_shard_reloads_total", Count, [],
            "Partitions of `__consumer_offsets` that were loaded again because of a failed write.";
        load_records: Counter = "thalweg_group_shard_load_records_total", Count, [],
            "Records read while partitions of `__consumer_offsets` were loaded.";
        load_seconds: Gauge = "thalweg_group_shard_load_seconds", Seconds, [],
            "Duration of the last load of a partition of `__consumer_offsets`.";
        pub fenced: Counter = "thalweg_group_fenced_members_total", Count, [],
            "Members that were removed: their session expired, their client joined anew, or they did not release a partition in time.";
        pub missed_offsets: Counter = "thalweg_group_missed_offsets_total", Count, [],
            "Offsets that members have passed over, because they were deleted before their group committed them. The log names the groups.";
        pub evicted: Counter = "thalweg_group_evictions_total", Count, [],
            "Unused groups that were deleted to make room for new groups, at `groups.groups_max`.";
    } with {
        pub transactions: TransactionMetrics,
        pub queues: QueueMetrics,
    }
}

declare_metrics! {
    /// The work of all queues in the partitions that this broker leads.
    #[derive(Debug)]
    pub struct QueueMetrics {
        pub accepted for ["accepted"],
        pub released for ["released"],
        pub rejected for ["rejected"],
        pub expired for ["expired"],
        pub returned for ["returned"]: Counter = "thalweg_queue_outcomes_total", Count, ["outcome"],
            "Deliveries of queues that have ended: accepted, released, rejected, expired or returned.";
        pub dead: Counter = "thalweg_queue_dead_records_total", Count, [],
            "Records that were finished as rejected or out of attempts, with or without a dead letter.";
        pub letter_failures: Counter = "thalweg_queue_dead_letter_failures_total", Count, [],
            "Failed attempts to write dead letters; each is repeated.";
        pub expired_locks: Labelled<Counter> = "thalweg_queue_expired_locks_total", Count, ["group"],
            "Locks that have expired. A queue has a series from its first lost lock on; at most 500 queues have one.";
        pub late_acknowledgements: Labelled<Counter> = "thalweg_queue_late_acknowledgements_total", Count, ["group"],
            "Jobs whose acknowledgement or renewal was refused, because their lock had ended. The same queues have a series.";
        pub unreadable_delays: Counter = "thalweg_queue_unreadable_delays_total", Count, [],
            "Jobs that got no delay, because their header `thalweg.deliver.at` is no moment.";
        pub lost: Counter = "thalweg_queue_lost_records_total", Count, [],
            "Offsets that retention deleted before a queue had finished them.";
        pub held_bytes: Labelled<Gauge> = "thalweg_queue_held_bytes", Bytes, ["group"],
            "Records that only the queue keeps from the default retention or from compaction; an estimate in tiered topics. No series without such records; at most 500 queues have one.";
        pub hold_ends: Labelled<Gauge> = "thalweg_queue_hold_ends_seconds", Seconds, ["group"],
            "The time until retention stops waiting for the jobs and dead letters of a queue that a share consumer has created. A series only in the last four days; at most 500 queues have one.";
        pub rescanned_bytes: Counter = "thalweg_queue_rescanned_bytes_total", Bytes, [],
            "Bytes that queues read again to find the next record of a key.";
        pub paused_scans: Counter = "thalweg_queue_paused_scans_total", Count, [],
            "Times that a queue stopped looking for further records in a partition, because it had too many unfinished ones.";
    }
}

declare_metrics! {
    /// The transactions that this broker coordinates.
    #[derive(Debug)]
    pub struct TransactionMetrics {
        pub committed for ["committed"],
        pub aborted for ["aborted"],
        pub timed_out for ["timed_out"],
        pub fenced for ["fenced"]: Counter = "thalweg_transactions_total", Count, ["outcome"],
            "Transactions that this broker has decided as their coordinator: committed, aborted by their producer, timed out, or fenced by an init of their id.";
        pub commit_time: Histogram = "thalweg_transaction_commit_seconds", Seconds in LATENCIES, [],
            "Time from the request to commit a transaction until the decision is durable.";
        ids: Gauge = "thalweg_transactional_ids", Count, [],
            "Transactional ids whose coordinator this broker is.";
        pub displaced_ids: Counter = "thalweg_transactional_ids_expired_early_total", Count, [],
            "Idle transactional ids that have expired early because of the limit of their broker.";
        open: Gauge = "thalweg_open_transactions", Count, [],
            "Open transactions whose coordinator this broker is.";
        oldest: Gauge = "thalweg_oldest_transaction_seconds", Seconds, [],
            "Age of this coordinator's oldest transaction that is open or lacks a marker; 0 if there is none.";
        pub orphans: Counter = "thalweg_group_aborted_orphans_total", Count, [],
            "Transactions whose pending offsets were discarded because no coordinator knew them.";
    }
}

impl CoordinatorMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let transactions = TransactionMetrics::register(registry, &[]);
        let queues = QueueMetrics::register(registry, &[]);
        Self::register(registry, &[], transactions, queues)
    }

    /// A shard was loaded.
    pub fn loaded(&self, records: u64, took: Duration) {
        self.loads.increment(1);
        self.load_records.increment(records);
        self.load_seconds.set(took);
    }
}

impl TransactionMetrics {
    /// Sets the gauges to the figures of all shards.
    pub fn show(&self, ids: usize, open: usize, oldest: Duration) {
        self.ids.set(amount(ids as u64));
        self.open.set(amount(open as u64));
        self.oldest.set(oldest);
    }
}
