//! The declarations of all metrics.
//!
//! Names follow the conventions of Prometheus: snake case, ending in the unit, and counters in
//! `_total`.

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    Counter,
    Gauge,
    /// The ascending bounds of the buckets; those of times are in nanoseconds.
    Histogram(&'static [u64]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Count,
    Bytes,
    Seconds,
}

#[derive(Debug, PartialEq)]
pub struct Metric {
    pub name: &'static str,
    pub kind: Kind,
    pub unit: Unit,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

const US: u64 = 1_000;
const MS: u64 = 1_000 * US;
const S: u64 = 1_000 * MS;

/// From 50 µs, a fast append, to 10 s, a timeout.
const LATENCIES: &[u64] = &[
    50 * US,
    100 * US,
    250 * US,
    500 * US,
    MS,
    2_500 * US,
    5 * MS,
    10 * MS,
    25 * MS,
    50 * MS,
    100 * MS,
    250 * MS,
    500 * MS,
    S,
    2_500 * MS,
    5 * S,
    10 * S,
];

/// Of the phases of a request. Coarser, since each kind of request has four such histograms.
const PARTS: &[u64] =
    &[10 * US, 50 * US, 250 * US, MS, 2_500 * US, 10 * MS, 50 * MS, 250 * MS, S, 5 * S];

/// Logs in one group commit.
const GROUP_SIZES: &[u64] = &[1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 4_096, 16_384];

/// Of compaction runs.
const RUN_TIMES: &[u64] = &[
    10 * MS,
    50 * MS,
    100 * MS,
    500 * MS,
    S,
    5 * S,
    10 * S,
    30 * S,
    60 * S,
    300 * S,
    600 * S,
    1_800 * S,
    3_600 * S,
];

/// Declares a constant for each metric, and the list of all.
macro_rules! metrics {
    ($($name:ident = $kind:expr, $text:literal, $unit:ident, [$($label:literal),*], $help:literal;)*) => {
        $(
            #[doc = $help]
            pub(super) const $name: &Metric = &Metric {
                name: $text,
                kind: $kind,
                unit: Unit::$unit,
                labels: &[$($label),*],
                help: $help,
            };
        )*

        pub const ALL: &[&Metric] = &[$($name),*];
    };
}

use Kind::{Counter, Gauge, Histogram};

metrics! {
    // the broker
    BUILD_INFO = Gauge, "thalweg_build_info", Count, ["version"],
        "Always 1; the label names the release.";
    READY = Gauge, "thalweg_ready", Count, [],
        "1 when the broker is ready, 0 when /readyz gives reasons why not.";
    TASK_PANICS = Counter, "thalweg_task_panics_total", Count, [],
        "Tasks and threads that ended by a panic: each one is a defect.";
    INVARIANT_VIOLATIONS = Counter, "thalweg_invariant_violations_total", Count, [],
        "Violated invariants of replicas, logs, groups and metadata: each one is a defect, and the log names it.";
    TOPICS = Gauge, "thalweg_topics", Count, [], "Topics in the cluster.";
    PARTITIONS = Gauge, "thalweg_partitions", Count, ["state"],
        "Replicas on this broker, each in one state; those that are read-only may lead, too.";
    UNCLEAN_STARTS = Counter, "thalweg_unclean_sole_leader_starts_total", Count, [],
        "Partitions that lead again after an unclean start because no other replica was there.";
    PARTITIONS_WITHOUT_SERIES = Gauge, "thalweg_partitions_without_series", Count, [],
        "Replicas beyond `metrics.partition_series_max`: their logs count only in the directory's sums.";
    METADATA_QUEUE = Gauge, "thalweg_metadata_queue_requests", Count, [],
        "Changes of the metadata that wait to be made.";
    METADATA_LOST = Gauge, "thalweg_metadata_lost", Count, [],
        "1 while retention and compaction are off because the metadata has lost changes.";
    METADATA_MISFITS = Counter, "thalweg_metadata_misfits_total", Count, [],
        "Metadata entries that all brokers have skipped because they did not fit: each one is a defect.";
    DEFAULTS_DIFFERING = Gauge, "thalweg_differing_defaults", Count, [],
        "Defaults for topics in which the brokers differ; `thalweg cluster check` names them.";
    COLD_READS = Gauge, "thalweg_cold_reads", Count, [],
        "Reads from disk that are running or waiting.";
    PACED_REQUESTS = Counter, "thalweg_paced_requests_total", Count, [],
        "Small produce requests that have waited for a shared round, because the cores were busy.";
    RECENT_BATCHES = Gauge, "thalweg_recent_batches_bytes", Bytes, [],
        "Memory for copies of the newest small batches of all logs.";
    SCRUB_LAST_PASS = Gauge, "thalweg_scrub_last_pass_timestamp_seconds", Seconds, [],
        "When the scrub last finished checking all logs, in seconds since 1970; 0 if never.";
    OPEN_FILES = Gauge, "thalweg_open_log_files", Count, [],
        "Log files held open, mapped or not, in all log directories.";

    // replication
    CONTROLLER_ANSWERS = Gauge, "thalweg_controller_answers", Count, [],
        "1 while the controller answers this broker; at 0 elections, ISR changes and changes of topics wait.";
    SICK = Gauge, "thalweg_sick", Count, ["cause"],
        "1 for the cause for which this broker is sick and not ready.";
    CLOCK_DIFFERENCE = Gauge, "thalweg_clock_difference_seconds", Seconds, [],
        "How far this broker's wall clock differs from the controller's, in either direction.";
    EXPIRY_PAUSED = Gauge, "thalweg_expiry_paused", Count, [],
        "1 while nothing expires by age on this broker, because its clock may be wrong.";
    VOTERS = Gauge, "thalweg_voters", Count, [],
        "Brokers that keep the metadata together, as this broker knows: a majority must run for elections and changes of topics.";
    LIVE_VOTERS = Gauge, "thalweg_live_voters", Count, [],
        "Voters that are not fenced, as this broker knows.";
    MOVES = Gauge, "thalweg_moves", Count, ["reason"],
        "Partitions whose replicas are being moved. Like the other figures of the balancer, it is 0 except on the controller.";
    MOVES_WAITING = Gauge, "thalweg_moves_waiting", Count, [],
        "Moves that cannot go on; `thalweg cluster moves` says why.";
    MOVES_QUEUED = Gauge, "thalweg_moves_queued", Count, [],
        "Moves and elections that wait for their turn; an estimate.";
    MOVES_REMAINING = Gauge, "thalweg_moves_remaining_bytes", Bytes, [],
        "Bytes that the moves under way have yet to copy.";
    BALANCER_OBSTACLES = Gauge, "thalweg_balancer_obstacles", Count, [],
        "Reasons why the balancer cannot add or replace replicas, drain a broker or relieve a disk; `thalweg cluster status` names them.";
    REPLICA_SKEW = Gauge, "thalweg_replica_skew", Count, [],
        "The most replicas of a broker minus the fewest, once the moves under way have ended, without draining and lost brokers.";
    LEADER_SKEW = Gauge, "thalweg_leader_skew", Count, [],
        "The most leaderships of a broker minus the fewest, without draining and lost brokers and a controller that leads last.";
    LEADERLESS = Gauge, "thalweg_leaderless_partitions", Count, [],
        "Partitions of the cluster without a leader, as this broker knows: they cannot be written or read.";
    ELECTIONS = Counter, "thalweg_leader_elections_total", Count, ["kind"],
        "Times that this broker was elected to lead a partition: clean, or unclean when committed records may be lost.";
    REPLICATION_LAG = Gauge, "thalweg_replication_lag_records", Count, ["leader"],
        "Committed records that the replica furthest behind lacks, of those here that follow this leader.";
    REPLICATION_LAG_SECONDS = Gauge, "thalweg_replication_lag_seconds", Seconds, ["leader"],
        "For how long a replica here that follows this leader has lacked committed records.";
    COPIED_BYTES = Counter, "thalweg_replicated_bytes_total", Bytes, [],
        "Bytes of batches copied from leaders.";
    UNDER_REPLICATED = Gauge, "thalweg_under_replicated_partitions", Count, [],
        "Partitions led here with replicas that are not in sync.";
    BELOW_MIN_ISR = Gauge, "thalweg_below_min_isr_partitions", Count, [],
        "Partitions led here with fewer in-sync replicas than `min.insync.replicas`: writes with acks=all fail or wait.";
    ISR_CHANGES = Counter, "thalweg_isr_changes_total", Count, ["change"],
        "Replicas that have joined or left the in-sync replicas of a partition led here.";
    CONTRADICTIONS = Counter, "thalweg_contradicting_replicas_total", Count, [],
        "Replicas here that have stopped because their leader holds other bytes: the log names them.";
    DAMAGED_REPLICAS = Gauge, "thalweg_damaged_replicas", Count, [],
        "Replicas here with damaged records that are not repaired yet: the log names them, and says why.";
    LOST_RANGES = Counter, "thalweg_lost_ranges_total", Count, [],
        "Ranges of records that replicas here have marked as lost, because no replica could read them any more.";

    // the process
    PROCESS_CPU = Counter, "process_cpu_seconds_total", Seconds, [],
        "CPU time of this process, user and system.";
    PROCESS_MEMORY = Gauge, "process_resident_memory_bytes", Bytes, [],
        "Memory of this process in RAM, mapped log files included.";
    PROCESS_ANONYMOUS = Gauge, "thalweg_process_anonymous_memory_bytes", Bytes, [],
        "Memory of this process in RAM without mapped files.";
    PROCESS_VIRTUAL = Gauge, "process_virtual_memory_bytes", Bytes, [],
        "Address space of this process: mapped log files, whether in RAM or not, are most of it.";
    PROCESS_FILES = Gauge, "process_open_fds", Count, [], "File descriptors that are open.";
    PROCESS_FILES_MAX = Gauge, "process_max_fds", Count, [],
        "File descriptors that the system allows.";
    PROCESS_START = Gauge, "process_start_time_seconds", Seconds, [],
        "When the broker started, since 1970.";
    PROCESS_THREADS = Gauge, "thalweg_process_threads", Count, [], "Threads of this process.";

    // connections
    CONNECTIONS = Gauge, "thalweg_connections", Count, [], "Connections that are open.";
    CONNECTIONS_MAX = Gauge, "thalweg_connections_max", Count, [],
        "Connections that `limits.connections_max` allows.";
    HANDSHAKES = Gauge, "thalweg_connections_in_handshake", Count, [],
        "Connections that have not finished their handshake.";
    CONNECTIONS_ACCEPTED = Counter, "thalweg_connections_accepted_total", Count, [],
        "Connections that arrived, those refused included.";
    CONNECTIONS_CLOSED = Counter, "thalweg_connections_closed_total", Count, ["reason"],
        "Connections that ended or were refused.";
    CLIENT_CONNECTIONS = Gauge, "thalweg_client_connections", Count, ["door"],
        "Open connections of clients, by protocol.";
    RECEIVED_BYTES = Counter, "thalweg_received_bytes_total", Bytes, [],
        "Bytes of requests, frames included.";
    SENT_BYTES = Counter, "thalweg_sent_bytes_total", Bytes, [],
        "Bytes of answers, frames included.";

    // requests
    REQUESTS = Counter, "thalweg_requests_total", Count, ["door", "request"],
        "Requests that were answered, or completed for a client that wants no answer.";
    REQUEST_ERRORS = Counter, "thalweg_request_errors_total", Count, ["door", "request", "code"],
        "Errors in answers, one for each partition or topic that failed.";
    REQUEST_SECONDS = Histogram(LATENCIES), "thalweg_request_seconds", Seconds, ["door", "request"],
        "From the whole request read to the last byte of its answer handed to the socket.";
    REQUEST_PHASE_SECONDS = Histogram(PARTS), "thalweg_request_phase_seconds", Seconds,
        ["door", "request", "phase"],
        "The time of requests by phase: queue, handling, waiting, sending.";
    REQUESTS_IN_FLIGHT = Gauge, "thalweg_requests_in_flight", Count, [], "Requests in flight.";
    REQUESTS_WAITING = Gauge, "thalweg_requests_waiting", Count, ["door", "request"],
        "Requests in flight that wait for a commit, for records, for a disk or for the metadata.";
    REQUEST_MEMORY = Gauge, "thalweg_request_memory_bytes", Bytes, [],
        "Memory that large requests hold while they arrive; small ones are not counted.";
    REQUEST_MEMORY_MAX = Gauge, "thalweg_request_memory_max_bytes", Bytes, [],
        "What `limits.request_memory_bytes_max` allows requests that arrive, and as much again those that wait.";
    REQUEST_MEMORY_WAITS = Counter, "thalweg_request_memory_waits_total", Count, [],
        "Times that a connection waited because other requests held all the memory.";
    WAITING_MEMORY = Gauge, "thalweg_waiting_request_memory_bytes", Bytes, [],
        "Memory that requests hold while they wait for their answer, at least 1 KiB each.";
    ANSWER_MEMORY = Gauge, "thalweg_answer_memory_bytes", Bytes, [],
        "Memory of large answers that clients have not read yet, without records.";
    ANSWER_MEMORY_MAX = Gauge, "thalweg_answer_memory_max_bytes", Bytes, [],
        "What `limits.answer_memory_bytes_max` allows them.";
    KAFKA_REQUESTS = Counter, "thalweg_kafka_requests_total", Count, ["request", "version", "software"],
        "Requests in Kafka's protocol, by version and by the name of the client's software.";
    MALFORMED = Counter, "thalweg_malformed_requests_total", Count, ["door"],
        "Requests that could not be read.";
    HTTP_REQUESTS_IN_FLIGHT = Gauge, "thalweg_http_requests_in_flight", Count, [],
        "Requests to the HTTP API and the console that are being served, with streams.";
    HTTP_RESPONSES = Counter, "thalweg_http_responses_total", Count, ["status"],
        "Responses of the HTTP API and the console, by the class of their status.";

    // topics
    PRODUCED_BYTES = Counter, "thalweg_produced_bytes_total", Bytes, ["topic"],
        "Bytes of batches appended, as stored.";
    PRODUCED_RECORDS = Counter, "thalweg_produced_records_total", Count, ["topic"],
        "Records appended.";
    PRODUCED_BATCHES = Counter, "thalweg_produced_batches_total", Count, ["topic"],
        "Batches appended.";
    ACKNOWLEDGED_BATCHES = Counter, "thalweg_acknowledged_batches_total", Count, ["topic"],
        "Batches acknowledged as their producer asked.";
    DUPLICATE_BATCHES = Counter, "thalweg_duplicate_batches_total", Count, ["topic"],
        "Repeated batches, which were not stored again.";
    ABORTED_ORPHANS = Counter, "thalweg_aborted_orphans_total", Count, ["topic"],
        "Open transactions that a leader has aborted because no coordinator knew them.";
    DISPLACED_PRODUCERS = Counter, "thalweg_producers_expired_early_total", Count, ["topic"],
        "Producers that a replica has forgotten early because of the limit of its partition.";
    FETCHED_BYTES = Counter, "thalweg_fetched_bytes_total", Bytes, ["topic"],
        "Bytes of batches sent to readers.";
    FETCHED_RECORDS = Counter, "thalweg_fetched_records_total", Count, ["topic"],
        "Records in batches sent to readers, counted by offset: those removed by compaction are included.";
    COLD_FETCHED_BYTES = Counter, "thalweg_cold_fetched_bytes_total", Bytes, ["topic"],
        "Bytes of batches that had to be read from the disk before they were sent.";
    FOLLOWER_FETCHED_BYTES = Counter, "thalweg_follower_fetched_bytes_total", Bytes, ["topic"],
        "Bytes of batches that this broker sent as a follower, to readers in its rack.";

    // partitions
    LOG_START = Gauge, "thalweg_partition_log_start_offset", Count, ["topic", "partition"],
        "The first offset that can be read.";
    LAST_STABLE = Gauge, "thalweg_partition_last_stable_offset", Count, ["topic", "partition"],
        "Consumers of committed transactions read below this offset. An open transaction holds it below the high watermark.";
    HIGH_WATERMARK = Gauge, "thalweg_partition_high_watermark_offset", Count, ["topic", "partition"],
        "Consumers read below this offset.";
    LOG_END = Gauge, "thalweg_partition_log_end_offset", Count, ["topic", "partition"],
        "The offset of the next record.";
    LOG_BYTES = Gauge, "thalweg_partition_log_bytes", Bytes, ["topic", "partition"],
        "Size of the log without preallocated blocks.";

    // log directories
    DIRECTORY_FREE = Gauge, "thalweg_log_directory_free_bytes", Bytes, ["directory"],
        "Free space on its disk.";
    DIRECTORY_SIZE = Gauge, "thalweg_log_directory_size_bytes", Bytes, ["directory"],
        "The size of its disk.";
    DIRECTORY_FREE_MIN = Gauge, "thalweg_log_directory_free_min_bytes", Bytes, ["directory"],
        "With less free space it takes no writes: `storage.free_bytes_min`.";
    DIRECTORY_LOGS = Gauge, "thalweg_log_directory_log_bytes", Bytes, ["directory"],
        "Size of its logs without preallocated blocks.";
    DIRECTORY_STATE = Gauge, "thalweg_log_directory_state", Count, ["directory", "state"],
        "1 for the state that it is in, 0 for the others.";
    SYNCS = Counter, "thalweg_syncs_total", Count, ["directory"],
        "Group commits: logs synced to disk together.";
    SYNC_FAILURES = Counter, "thalweg_sync_failures_total", Count, ["directory"],
        "Syncs that failed; the first one takes the directory offline.";
    SYNC_SECONDS = Histogram(LATENCIES), "thalweg_sync_seconds", Seconds, ["directory"],
        "Duration of a group commit.";
    SYNC_LOGS = Histogram(GROUP_SIZES), "thalweg_sync_logs", Count, ["directory"],
        "Logs in one group commit.";
    SYNC_QUEUE = Gauge, "thalweg_sync_queue_logs", Count, ["directory"],
        "Logs with bytes that wait for a sync or are being synced.";
    JOURNAL_SIZE = Gauge, "thalweg_journal_size_bytes", Bytes, ["directory"],
        "Size of the journal's files.";
    JOURNAL_USED = Gauge, "thalweg_journal_used_bytes", Bytes, ["directory"],
        "Size of the journal's files that cannot be reused yet.";
    JOURNAL_WAITING = Gauge, "thalweg_journal_waiting_logs", Count, ["directory"],
        "Logs with records in the journal that wait for a sync of their own files.";
    JOURNAL_WRITTEN = Counter, "thalweg_journal_written_bytes_total", Bytes, ["directory"],
        "Bytes written to the journal.";
    JOURNAL_OVERFLOWS = Counter, "thalweg_journal_overflows_total", Count, ["directory"],
        "Group commits that found no space in the journal, and synced each log by itself.";
    SHARED_SYNCS = Counter, "thalweg_shared_syncs_total", Count, ["directory"],
        "Syncs of the whole file system that many logs have shared while they were created or recovered.";
    JOURNAL_REPLAYED = Gauge, "thalweg_journal_replayed_bytes", Bytes, ["directory"],
        "Bytes that the last start found in the journal and wrote to their logs.";
    REMOVED_SEGMENTS = Counter, "thalweg_removed_segments_total", Count, ["directory"],
        "Segments removed by retention or by deleting records.";
    PINNED_BYTES = Gauge, "thalweg_pinned_deleted_bytes", Bytes, ["directory"],
        "Bytes of deleted segments that are still being sent to readers; the disk space is free afterwards.";
    SCRUBBED_BYTES = Counter, "thalweg_scrubbed_bytes_total", Bytes, ["directory"],
        "Bytes that the scrub has read and checked.";
    MADE_IN_APPEND = Counter, "thalweg_made_in_append_total", Count, ["directory"],
        "Appends that had to preallocate blocks or create a segment themselves; many mean that preallocation is too slow.";

    // recovery
    RECOVERED_LOGS = Counter, "thalweg_recovered_logs_total", Count, ["directory"],
        "Logs opened after an unclean stop.";
    RECOVERY_SECONDS = Gauge, "thalweg_recovery_seconds", Seconds, ["directory"],
        "How long the last opening of all logs took.";
    CUT_BYTES = Counter, "thalweg_recovery_cut_bytes_total", Bytes, ["directory"],
        "Bytes above the recovery point that were truncated and set aside.";
    CORRUPT_RANGES = Counter, "thalweg_corrupt_ranges_total", Count, ["directory"],
        "Damaged ranges found in synced data, at a start, by a read or by the scrub.";

    // compaction
    COMPACTION_RUNS = Counter, "thalweg_compaction_runs_total", Count, [],
        "Successful runs, including those that had nothing to change.";
    COMPACTION_FAILURES = Counter, "thalweg_compaction_failures_total", Count, [],
        "Failed runs; their logs are unchanged and are tried again later.";
    COMPACTION_SECONDS = Histogram(RUN_TIMES), "thalweg_compaction_seconds", Seconds, [],
        "Duration of successful runs, including throttling.";
    COMPACTION_READ_BYTES = Counter, "thalweg_compaction_read_bytes_total", Bytes, [],
        "Bytes of batches read to be rewritten, in all passes.";
    COMPACTION_BEFORE_BYTES = Counter, "thalweg_compaction_before_bytes_total", Bytes, [],
        "Bytes of segments that were replaced by compacted ones.";
    COMPACTION_AFTER_BYTES = Counter, "thalweg_compaction_after_bytes_total", Bytes, [],
        "Bytes of the compacted segments that replaced them.";
    COMPACTION_REMOVED_RECORDS = Counter, "thalweg_compaction_removed_records_total", Count, [],
        "Records removed: older ones of a key, and expired tombstones.";
    DIRTY_RATIO = Gauge, "thalweg_partition_dirty_ratio", Count, ["topic", "partition"],
        "The share of a compacted log's closed segments that is not compacted yet.";
    COMPACTION_FAILED = Gauge, "thalweg_partition_compaction_failed", Count, ["topic", "partition"],
        "1 when the last compaction run of this log failed; topic compact --status says why.";

    // search
    SEARCHES = Gauge, "thalweg_searches", Count, [],
        "Requests to find records that are running or waiting.";
    SEARCH_READ_BYTES = Counter, "thalweg_search_read_bytes_total", Bytes, [],
        "Bytes of logs and key indexes that searches have read.";
    SEARCH_SKIPPED_OFFSETS = Counter, "thalweg_search_skipped_offsets_total", Count, [],
        "Offsets that searches did not have to read, because a key index ruled them out.";
    KEY_INDEX_READ_BYTES = Counter, "thalweg_key_index_read_bytes_total", Bytes, ["directory"],
        "Bytes read to build key indexes.";
    KEY_INDEX_FAILURES = Counter, "thalweg_key_index_failures_total", Count, ["directory"],
        "Failed attempts to build a key index; searches scan these records until a later attempt succeeds.";

    // the schema registry
    REGISTRY_VERSIONS = Gauge, "thalweg_registry_versions", Count, [],
        "Versions of schemas, including the soft-deleted, once the leader of _schemas has loaded them; 0 on other brokers.";
    REGISTRY_MEMORY_BYTES = Gauge, "thalweg_registry_memory_bytes", Bytes, [],
        "The estimated memory of the schema registry, which takes nothing new at its limit.";
    REGISTRY_LOAD_FAILED = Gauge, "thalweg_registry_load_failed", Count, [],
        "1 while this broker leads _schemas and cannot read it; `thalweg cluster check` says why.";
    REGISTRY_FAULTS = Gauge, "thalweg_registry_faults", Count, [],
        "Faults that _schemas has from another registry; `thalweg schema list` names them.";
    REGISTRY_CHANGES = Counter, "thalweg_registry_changes_total", Count, [],
        "Confirmed registrations, deletions, and changes of levels and modes.";
    REGISTRY_SKIPPED_RECORDS = Counter, "thalweg_registry_skipped_records_total", Count, [],
        "Unknown or unreadable records in _schemas; each load counts them again.";

    // the store of tiered topics
    STORE_REQUEST_TIME = Histogram(RUN_TIMES), "thalweg_store_request_seconds", Seconds, ["operation"],
        "Time of a request to the store; each attempt counts.";
    STORE_ERRORS = Counter, "thalweg_store_errors_total", Count, ["operation"],
        "Failed attempts at a request to the store.";
    STORE_WRITTEN_BYTES = Counter, "thalweg_store_written_bytes_total", Bytes, [],
        "Bytes of objects and catalogs written to the store.";
    STORE_READ_BYTES = Counter, "thalweg_store_read_bytes_total", Bytes, [],
        "Bytes read from the store.";
    STORE_QUEUE_READ_BYTES = Counter, "thalweg_store_queue_read_bytes_total", Bytes, [],
        "Bytes read from the store for queues, where a retry may load a whole block for one record.";
    STORE_DAMAGED_READS = Counter, "thalweg_store_damaged_reads_total", Count, [],
        "Reads of records that found an object damaged or missing; the log names the object.";
    STORE_CACHE_BYTES = Gauge, "thalweg_store_cache_bytes", Bytes, [],
        "Memory of the blocks from the store that are cached or being loaded.";
    STORE_CACHE_HITS = Counter, "thalweg_store_cache_hits_total", Count, [],
        "Reads of remote records that the cache has served.";
    STORE_CACHE_MISSES = Counter, "thalweg_store_cache_misses_total", Count, [],
        "Reads of remote records that had to wait for the store.";

    // groups
    SHARD_LOADS = Counter, "thalweg_group_shard_loads_total", Count, [],
        "Partitions of `__consumer_offsets` that were loaded.";
    SHARD_LOAD_FAILURES = Counter, "thalweg_group_shard_load_failures_total", Count, [],
        "Failed attempts to load a partition of `__consumer_offsets`; each is repeated.";
    SHARD_RELOADS = Counter, "thalweg_group_shard_reloads_total", Count, [],
        "Partitions of `__consumer_offsets` that were loaded again because of a failed write.";
    SHARD_LOAD_RECORDS = Counter, "thalweg_group_shard_load_records_total", Count, [],
        "Records read while partitions of `__consumer_offsets` were loaded.";
    SHARD_LOAD_SECONDS = Gauge, "thalweg_group_shard_load_seconds", Seconds, [],
        "Duration of the last load of a partition of `__consumer_offsets`.";
    FENCED_MEMBERS = Counter, "thalweg_group_fenced_members_total", Count, [],
        "Members that were removed: their session expired, their client joined anew, or they did not release a partition in time.";
    GROUPS = Gauge, "thalweg_groups", Count, [], "Groups whose coordinator this broker is.";
    GROUP_LEFT_OUT = Gauge, "thalweg_group_series_left_out", Count, [],
        "Groups and partitions of groups without series, because there are too many.";
    GROUP_MEMBERS = Gauge, "thalweg_group_members", Count, ["group"], "Members of the group.";
    GROUP_STATE = Gauge, "thalweg_group_state", Count, ["group", "state"],
        "1 for the group's state, 0 for the others.";
    GROUP_REBALANCES = Counter, "thalweg_group_rebalances_total", Count, ["group"],
        "Rebalances of the group.";
    GROUP_STALL = Gauge, "thalweg_group_stall_seconds", Seconds, ["group"],
        "The summed time that partitions had no owner although the group had members, since this broker took over the group.";
    GROUP_COMMITS = Counter, "thalweg_group_committed_offsets_total", Count, ["group"],
        "Offsets that the group has committed.";
    GROUP_LAG_UNKNOWN = Gauge, "thalweg_group_lag_unknown_partitions", Count, ["group"],
        "Partitions that the group reads and whose lag is unknown: their leader does not answer.";
    GROUP_DELETED = Gauge, "thalweg_group_deleted_unread_records", Count, ["group"],
        "Offsets that were deleted before the group read them, until it commits newer offsets.";
    GROUP_BEYOND_END = Gauge, "thalweg_group_beyond_end_partitions", Count, ["group"],
        "Partitions in which the group's committed offset is beyond the end of the log.";
    GROUP_HELD = Gauge, "thalweg_group_held_records", Count, ["group"],
        "The group's lag in the partitions where it has read up to an open transaction.";
    GROUP_LAG = Gauge, "thalweg_group_lag_records", Count, ["group", "topic", "partition"],
        "Records that the group has still to read, by its committed offset.";
    GROUP_LAG_SECONDS = Gauge, "thalweg_group_lag_seconds", Seconds, ["group", "topic", "partition"],
        "Age of the next record that the group will read; 0 at the end. No series while that record cannot be read.";

    // queues
    QUEUE_RECORDS = Gauge, "thalweg_queue_records", Count, ["group", "state"],
        "Unfinished records of the queue: ready, locked, delayed, waiting or dead.";
    QUEUE_LIMITED = Gauge, "thalweg_queue_limited_records", Count, ["group", "limit"],
        "Those of the waiting records that a limit or a pause holds up; no series without such records.";
    QUEUE_UNEXAMINED = Gauge, "thalweg_queue_unexamined_records", Count, ["group"],
        "Those of the ready records of a long backlog that may turn out to be delayed or waiting.";
    QUEUE_DEAD_JOBS = Gauge, "thalweg_queue_dead_jobs", Count, ["group"],
        "Jobs that were finished as dead and not redriven, since the queue's last reset.";
    QUEUE_LOST_JOBS = Gauge, "thalweg_queue_lost_jobs", Count, ["group"],
        "Unfinished jobs that retention has deleted, since the queue's last reset.";
    QUEUE_OLDEST_DUE = Gauge, "thalweg_queue_oldest_due_seconds", Seconds, ["group"],
        "The time for which the oldest due job has waited for a worker; 0 without such a job.";
    QUEUE_OUTCOMES = Counter, "thalweg_queue_outcomes_total", Count, ["outcome"],
        "Deliveries of queues that have ended: accepted, released, rejected, expired or returned.";
    QUEUE_DEAD = Counter, "thalweg_queue_dead_records_total", Count, [],
        "Records that were finished as rejected or out of attempts, with or without a dead letter.";
    QUEUE_LETTER_FAILURES = Counter, "thalweg_queue_dead_letter_failures_total", Count, [],
        "Failed attempts to write dead letters; each is repeated.";
    QUEUE_LOST = Counter, "thalweg_queue_lost_records_total", Count, [],
        "Offsets that retention deleted before a queue had finished them.";
    QUEUE_RESCANNED = Counter, "thalweg_queue_rescanned_bytes_total", Bytes, [],
        "Bytes that queues read again to find the next record of a key.";
    QUEUE_PAUSED_SCANS = Counter, "thalweg_queue_paused_scans_total", Count, [],
        "Times that a queue stopped looking for further records in a partition, because it had too many unfinished ones.";

    // transactions
    TRANSACTIONS = Counter, "thalweg_transactions_total", Count, ["outcome"],
        "Transactions that this broker has decided as their coordinator: committed, aborted by their producer, timed out, or fenced by an init of their id.";
    TRANSACTION_COMMIT = Histogram(LATENCIES), "thalweg_transaction_commit_seconds", Seconds, [],
        "Time from the request to commit a transaction until the decision is durable.";
    TRANSACTIONAL_IDS = Gauge, "thalweg_transactional_ids", Count, [],
        "Transactional ids whose coordinator this broker is.";
    DISPLACED_IDS = Counter, "thalweg_transactional_ids_expired_early_total", Count, [],
        "Idle transactional ids that have expired early because of the limit of their broker.";
    OPEN_TRANSACTIONS = Gauge, "thalweg_open_transactions", Count, [],
        "Open transactions whose coordinator this broker is.";
    OLDEST_TRANSACTION = Gauge, "thalweg_oldest_transaction_seconds", Seconds, [],
        "Age of this coordinator's oldest transaction that is open or lacks a marker; 0 if there is none.";
    ORPHANED_OFFSETS = Counter, "thalweg_group_aborted_orphans_total", Count, [],
        "Transactions whose pending offsets were discarded because no coordinator knew them.";

    // security
    TLS_CONNECTIONS = Gauge, "thalweg_tls_connections", Count, [],
        "Open connections that use TLS.";
    TLS_FAILURES = Counter, "thalweg_tls_failures_total", Count, ["cause"],
        "Connections that were closed because of TLS: `plain_client`, `tls_client` on a plain port, `certificate` or `handshake`.";
    CERTIFICATE_EXPIRY = Gauge, "thalweg_certificate_expiry_timestamp_seconds", Seconds, ["file"],
        "When the server certificate that is in use expires, in seconds since 1970.";
    RELOADS = Counter, "thalweg_reloads_total", Count, [],
        "Changed certificates, secrets, passwords and token keys that came into use without a restart.";
    RELOADS_FAILING = Gauge, "thalweg_reloads_failing", Count, [],
        "Changed certificates, secrets, passwords and token keys that cannot be used; the earlier ones stay in use.";
    LOGINS = Counter, "thalweg_logins_total", Count, ["mechanism", "outcome"],
        "Logins that `succeeded`, `failed` or were `abandoned`.";
    LOGINS_DELAYED = Counter, "thalweg_logins_delayed_total", Count, [],
        "Logins that had to wait because many from their address have failed.";
    PASSWORD_CHECKS = Gauge, "thalweg_password_checks", Count, [],
        "Checks of passwords that run or wait.";
    OIDC_REFRESHES = Counter, "thalweg_oidc_key_refreshes_total", Count, ["outcome"],
        "Attempts to fetch the keys of the OIDC provider.";
    DENIALS = Counter, "thalweg_access_denials_total", Count, ["mode"],
        "Missing rights: refused in the mode `enforce`, only logged in the mode `report`.";
    USERS = Gauge, "thalweg_users", Count, [],
        "Users with a password in the cluster.";
    ACLS = Gauge, "thalweg_acls", Count, [],
        "ACLs in the cluster.";
    QUOTAS = Gauge, "thalweg_quotas", Count, [],
        "Quotas in the cluster: each limit of a user or client id counts.";
    THROTTLED = Counter, "thalweg_throttled_responses_total", Count, ["quota"],
        "Responses with a throttle time.";
    THROTTLED_SECONDS = Counter, "thalweg_throttled_seconds_total", Seconds, ["quota"],
        "The sum of the throttle times of responses.";
    AUDIT_DROPPED = Counter, "thalweg_audit_dropped_total", Count, [],
        "Logins and denials that are missing in the audit log because there were too many.";
    AUDIT_WRITE_FAILURES = Counter, "thalweg_audit_write_failures_total", Count, [],
        "Lines that went to the broker's log because `audit.file` could not be written.";
    // tiered storage
    TIERING_UPLOADED_OBJECTS = Counter, "thalweg_tiering_uploaded_objects_total", Count, [],
        "Objects that the store has confirmed.";
    TIERING_UPLOADED_BYTES = Counter, "thalweg_tiering_uploaded_bytes_total", Bytes, [],
        "The size of the objects that the store has confirmed.";
    TIERING_UPLOAD_FAILURES = Counter, "thalweg_tiering_upload_failures_total", Count, [],
        "Uploads that have failed, and are repeated.";
    TIERING_LOST_OFFSETS = Counter, "thalweg_tiering_lost_offsets_total", Count, [],
        "Offsets that were uploaded as lost, because no replica had their records.";
    TIERING_BACKLOG_BYTES = Gauge, "thalweg_tiering_backlog_bytes", Bytes, [],
        "Records above the remote end, in the tiered partitions that this broker leads.";
    TIERING_BACKLOG_SECONDS = Gauge, "thalweg_tiering_backlog_seconds", Seconds, [],
        "How long the oldest record of the backlog has waited at this leader.";
    TIERING_UPLOAD_DELAY = Gauge, "thalweg_tiering_upload_delay_seconds", Seconds, [],
        "The setting `tiering.upload_delay_ms`, up to which a backlog is normal.";
    TIERING_REMOTE_BYTES = Gauge, "thalweg_tiering_remote_bytes", Bytes, [],
        "Records in the store, of the tiered partitions that this broker leads.";
    TIERING_STORE_UNUSABLE = Gauge, "thalweg_tiering_store_unusable", Count, [],
        "1 while there are tiered topics and this broker cannot upload to the store.";
    TIERING_UNKNOWN_CATALOG = Gauge, "thalweg_tiering_unknown_catalog", Count, [],
        "1 while the newest catalog in the store is unknown, so that the cluster only reads the store.";
    TIERING_AWAITING_TOPICS = Gauge, "thalweg_tiering_awaiting_topics", Count, [],
        "Tiered topics that get no leaders until the store is attached.";
    TIERING_CATALOG_AGE = Gauge, "thalweg_tiering_catalog_age_seconds", Seconds, [],
        "The age of the cluster's newest catalog. It also grows while nothing changes.";
    TIERING_CATALOGS = Counter, "thalweg_tiering_catalogs_total", Count, [],
        "Catalogs that this broker has stored as the controller.";
    TIERING_CATALOG_FAILURES = Counter, "thalweg_tiering_catalog_failures_total", Count, [],
        "Catalogs that could not be stored.";
    TIERING_SWEEPS = Counter, "thalweg_tiering_sweeps_total", Count, [],
        "Sweeps that this broker has run as the controller.";
    TIERING_SWEEP_FAILURES = Counter, "thalweg_tiering_sweep_failures_total", Count, [],
        "Sweeps that have ended early or skipped a partition.";
    TIERING_SWEPT_OBJECTS = Counter, "thalweg_tiering_swept_objects_total", Count, [],
        "Objects and old catalogs that sweeps have deleted.";
    TIERING_MENDED_OBJECTS = Counter, "thalweg_tiering_mended_objects_total", Count, [],
        "Missing or damaged objects that were stored again from the disk.";
    TIERING_MISSING_OBJECTS = Gauge, "thalweg_tiering_missing_objects", Count, [],
        "Objects that the catalog of the last sweep lists, and that the store lacks.";
    TIERING_UNKNOWN_FOLDERS = Gauge, "thalweg_tiering_unknown_folders", Count, [],
        "Folders in the store that belong to no known topic, as of the last sweep.";
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn names_are_unique_and_in_snake_case() {
        let mut seen = HashSet::new();
        for metric in ALL {
            assert!(seen.insert(metric.name), "{} is declared twice", metric.name);
            let snake = |text: &str| {
                text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
                    && text.starts_with(|c: char| c.is_ascii_lowercase())
                    && !text.contains("__")
                    && !text.ends_with('_')
            };
            assert!(snake(metric.name), "{}", metric.name);
            assert!(metric.labels.iter().all(|label| snake(label)), "{:?}", metric.labels);
            let ours = ["thalweg_", "process_"].iter().any(|start| metric.name.starts_with(start));
            assert!(ours, "{} needs the prefix thalweg_", metric.name);
        }
    }

    #[test]
    fn names_end_in_unit_and_total() {
        for metric in ALL {
            let name = metric.name;
            let is_counter = metric.kind == Counter;
            assert_eq!(name.ends_with("_total"), is_counter, "{name}: only counters end in _total");
            let bare = name.strip_suffix("_total").unwrap_or(name);
            assert_eq!(bare.ends_with("_bytes"), metric.unit == Unit::Bytes, "{name}: unit");
            assert_eq!(bare.ends_with("_seconds"), metric.unit == Unit::Seconds, "{name}: unit");
            for reserved in ["_count", "_sum", "_bucket", "_info_total"] {
                assert!(!name.ends_with(reserved), "{name}: {reserved} belongs to histograms");
            }
            assert!(!metric.labels.contains(&"le"), "{name}: le belongs to histograms");
        }
    }

    #[test]
    fn help_is_a_sentence() {
        for metric in ALL {
            assert!(metric.help.ends_with('.') && metric.help.len() > 15, "{}", metric.name);
            if let Histogram(bounds) = metric.kind {
                assert!(bounds.is_sorted_by(|a, b| a < b) && !bounds.is_empty(), "{}", metric.name);
            }
        }
    }
}
