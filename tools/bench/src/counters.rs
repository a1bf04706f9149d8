//! Counters of a broker, read from its `/metrics`.

use thalweg_launcher::Metrics;
use thalweg_operations::failure::Failure;

use super::http_port::HttpPort;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Counters {
    pub(super) cpu_seconds: f64,
    /// The number of group commits.
    pub(super) flushes: f64,
    /// The number of logs synced by all group commits together.
    pub(super) flushed_logs: f64,
    pub(super) requests: f64,
    /// The number of heartbeat requests from group members.
    pub(super) heartbeats: f64,
    /// The number of loaded partitions of `__consumer_offsets`, and of the records in them.
    pub(super) shard_loads: f64,
    pub(super) shard_load_records: f64,
    /// The bytes that queues have read again to find the next record of a key.
    pub(super) rescanned_bytes: f64,
    pub(super) resident_bytes: f64,
}

impl Counters {
    pub(super) async fn read(port: &HttpPort) -> Result<Self, Failure> {
        Ok(Self::parse(&port.metrics().await?))
    }

    pub(super) fn since(self, earlier: Self) -> Self {
        self.combine(earlier, |now, before| now - before)
    }

    /// The sum over two brokers.
    pub(super) fn plus(self, other: Self) -> Self {
        self.combine(other, |one, other| one + other)
    }

    fn combine(self, other: Self, combine: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            cpu_seconds: combine(self.cpu_seconds, other.cpu_seconds),
            flushes: combine(self.flushes, other.flushes),
            flushed_logs: combine(self.flushed_logs, other.flushed_logs),
            requests: combine(self.requests, other.requests),
            heartbeats: combine(self.heartbeats, other.heartbeats),
            shard_loads: combine(self.shard_loads, other.shard_loads),
            shard_load_records: combine(self.shard_load_records, other.shard_load_records),
            rescanned_bytes: combine(self.rescanned_bytes, other.rescanned_bytes),
            resident_bytes: combine(self.resident_bytes, other.resident_bytes),
        }
    }

    fn parse(text: &str) -> Self {
        let metrics = Metrics::parse(text);
        let sum = |name| metrics.sum(name, "");
        Self {
            cpu_seconds: sum("process_cpu_seconds_total"),
            flushes: sum("thalweg_syncs_total"),
            flushed_logs: sum("thalweg_sync_logs_sum"),
            requests: sum("thalweg_requests_total"),
            heartbeats: metrics.sum("thalweg_requests_total", "request=\"group_heartbeat\""),
            shard_loads: sum("thalweg_group_shard_loads_total"),
            shard_load_records: sum("thalweg_group_shard_load_records_total"),
            rescanned_bytes: sum("thalweg_queue_rescanned_bytes_total"),
            resident_bytes: sum("process_resident_memory_bytes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_are_summed_by_metric() {
        let text = "# HELP thalweg_syncs_total Groups.\n\
            thalweg_syncs_total{directory=\"a b\"} 3\nthalweg_syncs_total{directory=\"c\"} 4\n\
            thalweg_syncs_total_other 100\nprocess_cpu_seconds_total 1.25\n\
            thalweg_sync_logs_sum{directory=\"c\"} 9\nthalweg_sync_logs_count 100\n\
            thalweg_requests_total{protocol=\"native\",request=\"fetch\"} 5\n\
            thalweg_requests_total{protocol=\"native\",request=\"group_heartbeat\"} 6\n";
        let expected = Counters {
            cpu_seconds: 1.25,
            flushes: 7.0,
            flushed_logs: 9.0,
            requests: 11.0,
            heartbeats: 6.0,
            ..Counters::default()
        };
        assert_eq!(Counters::parse(text), expected);
    }
}
