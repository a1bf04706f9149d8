//! Retention, compaction and producers under a clock that jumps, and after a clock that was ahead.

use std::sync::Arc;
use std::time::Duration;

use thalweg_config::BrokerConfig;
use thalweg_harness::assert_caught;
use thalweg_metrics::Metrics;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression, TimestampType};
use thalweg_protocol::{LeaderEpoch, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_runtime::{Clock, GuardedClock};
use thalweg_safeguards::defects::Defect;
use thalweg_storage::{CheckedBatch, CompactionOptions, LogOptions};

use super::node::{NOW, ReplicaNode};
use crate::{Compactor, CompactorOptions, Leadership, PartitionSettings, ReplicaDurability};

const YEAR_MS: i64 = 365 * 24 * 60 * 60 * 1_000;
const KEPT_MS: i64 = 60_000;
const KEPT: Duration = Duration::from_millis(KEPT_MS.unsigned_abs() + 1);

/// The only replica of a partition, whose clock is trusted at first.
struct Broker {
    node: ReplicaNode,
    clock: Arc<GuardedClock>,
    sequence: i32,
}

impl Broker {
    fn new(change: impl FnOnce(&mut LogOptions)) -> Self {
        let node = ReplicaNode::new(1, ReplicaDurability::Synced);
        node.lead_by(&Leadership::sole(node.me.broker, LeaderEpoch::new(1)));
        let mut settings = PartitionSettings::clone(&node.partition.settings());
        settings.log.retention_ms = Some(KEPT_MS);
        settings.log.producer_expiration_ms = KEPT_MS;
        change(&mut settings.log);
        node.partition.alter(settings).unwrap();
        let clock = Arc::new(GuardedClock::new(Arc::clone(&node.clock) as _));
        assert_eq!(clock.resume(), Ok(true));
        Self { node, clock, sequence: 0 }
    }

    fn compacted(lag_ms_min: i64) -> Self {
        let defaults = CompactionOptions { dirty_ppm_min: 0, ..CompactionOptions::default() };
        let rules = CompactionOptions { lag_ms_min, delete_retention_ms: KEPT_MS, ..defaults };
        Self::new(|log| log.compaction = Some(rules))
    }

    fn shift_clock(&self, ms: i64) {
        self.node.clock.set_wall(self.clock.wall().plus(ms));
    }

    /// Appends a record, and closes its segment.
    fn append(&mut self, timestamp: TimestampMs, key: &[u8], value: Option<&[u8]>) {
        let mut builder = BatchBuilder::new(Compression::None, 1024);
        builder.try_append(timestamp, Some(key), value, &[]).unwrap();
        let sequence = Sequence::new(self.sequence);
        let bytes = builder.build(ProducerId::new(9), ProducerEpoch::new(0), sequence);
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        let partition = &self.node.partition;
        partition.append(&batch, LeaderEpoch::UNCHECKED, true, self.clock.stamp()).unwrap();
        partition.close_segment(self.clock.stamp(), true).unwrap();
        self.node.sync();
        self.sequence += 1;
    }

    /// Returns the log start, and the number of known producers.
    fn clean(&self) -> (i64, usize) {
        let partition = &self.node.partition;
        partition.clean(&*self.clock).unwrap();
        let mut producers = 0;
        partition.with_log(&mut |log| producers = log.producers().len());
        (partition.reader().local_start().get(), producers)
    }

    /// Makes a run due, and compacts. Returns the ends of the compacted records and of the removed
    /// tombstones.
    fn compact(&mut self) -> (i64, i64) {
        self.append(NOW, b"other", Some(b"value"));
        let options =
            CompactorOptions { interval: Duration::ZERO, memory_bytes_max: 1 << 16, cores: 1 };
        let metrics = Arc::clone(&Metrics::new(&BrokerConfig::default()).compaction);
        let table = Arc::new(self.node.table());
        Compactor::stepped(options, table, Arc::clone(&self.clock) as _, metrics).run();
        let reader = self.node.partition.reader();
        (reader.cleaned_end().get(), reader.removed_tombstones_end().get())
    }
}

#[test]
fn jump_expires_no_record_and_no_producer() {
    assert_caught(&[(Defect::ExpireByOwnClock, "expired early")], |_| {
        let mut broker = Broker::new(|_| {});
        broker.append(NOW, b"key", Some(b"value"));
        broker.shift_clock(YEAR_MS);
        broker.node.partition.retain_exactly(&*broker.clock).unwrap();
        assert_eq!(broker.clean(), (0, 1), "expired early");
        broker.clock.resume().unwrap();
        assert_eq!(broker.clean(), (1, 0));
    });
}

#[test]
fn step_delays_retention_only_by_its_size() {
    for (step_ms, delay_ms) in [(6_000, 0), (YEAR_MS, 0), (-6_000, 6_000)] {
        let mut broker = Broker::new(|_| {});
        broker.append(NOW, b"key", Some(b"value"));
        broker.shift_clock(step_ms);
        broker.node.clock.advance(Duration::from_millis(KEPT_MS.unsigned_abs() + delay_ms - 1));
        assert_eq!(broker.clean(), (0, 1), "{step_ms}");
        broker.node.clock.advance(Duration::from_millis(2));
        assert_eq!(broker.clean(), (1, 0), "{step_ms}");
    }
}

/// The machine stood still, so the reference is too early, and the wall clock is right.
#[test]
fn untrusted_clock_makes_no_record_older() {
    let mut broker = Broker::new(|_| {});
    broker.shift_clock(YEAR_MS);
    broker.append(NOW, b"key", Some(b"value"));
    assert_eq!(broker.clean(), (0, 1));
    broker.clock.resume().unwrap();
    broker.node.partition.retain_exactly(&*broker.clock).unwrap();
    assert_eq!(broker.clean(), (0, 1));
}

#[test]
fn untrusted_clock_makes_no_tombstone_older() {
    let mut broker = Broker::compacted(0);
    broker.shift_clock(YEAR_MS);
    broker.append(NOW, b"key", None);
    assert_eq!(broker.compact(), (2, 0));
    broker.clock.resume().unwrap();
    assert_eq!(broker.compact(), (3, 0));
}

#[test]
fn tombstone_expires_while_the_clock_is_untrusted() {
    let mut broker = Broker::compacted(0);
    broker.append(NOW, b"key", None);
    assert_eq!(broker.compact(), (2, 0));
    broker.shift_clock(6_000);
    broker.node.clock.advance(KEPT);
    assert_eq!(broker.compact(), (3, 1));
}

#[test]
fn retention_by_size_goes_on_after_a_jump() {
    let mut broker = Broker::new(|log| log.retention_bytes = Some(1));
    broker.append(NOW, b"key", Some(b"first"));
    broker.append(NOW, b"key", Some(b"second"));
    broker.shift_clock(YEAR_MS);
    assert_eq!(broker.clean(), (1, 1));
}

#[test]
fn clock_behind_makes_no_record_older() {
    assert_caught(&[(Defect::StampByOwnClock, "expired early")], |_| {
        let mut broker = Broker::new(|_| {});
        let old = NOW.plus(-10 * KEPT_MS);
        broker.shift_clock(-10 * KEPT_MS);
        broker.append(old, b"key", Some(b"value"));
        broker.clean();
        broker.shift_clock(10 * KEPT_MS);
        assert_eq!(broker.clean(), (0, 1), "expired early");
    });
}

#[test]
fn only_times_of_appends_are_lowered() {
    let cases = [
        (TimestampType::CreateTime, NOW, 1),
        (TimestampType::LogAppendTime, NOW, 1),
        (TimestampType::CreateTime, NOW.plus(YEAR_MS), 0),
    ];
    for (timestamp_type, timestamp, log_start) in cases {
        for restarts in [false, true] {
            let mut broker = Broker::new(|log| log.timestamp_type = timestamp_type);
            broker.shift_clock(YEAR_MS);
            broker.append(timestamp, b"key", Some(b"value"));
            broker.shift_clock(-YEAR_MS);
            if restarts {
                broker.node.table().note_appends(broker.node.partition.directory());
                broker.node.restart();
                broker.node.lead(2, &[1]);
            }
            assert_eq!(broker.node.partition.segment_appends()[0].last_append, NOW.plus(YEAR_MS));
            assert_eq!(broker.clean(), (0, 1));
            broker.node.clock.advance(KEPT);
            assert_eq!(broker.clean(), (log_start, 0), "{timestamp_type}, {restarts}");
        }
    }
}

#[test]
fn jump_expires_no_tombstone() {
    assert_caught(&[(Defect::ExpireByOwnClock, "expired early")], |_| {
        let mut broker = Broker::compacted(0);
        broker.append(NOW, b"key", None);
        assert_eq!(broker.compact(), (2, 0));
        broker.shift_clock(YEAR_MS);
        assert_eq!(broker.compact(), (3, 0), "expired early");
        broker.shift_clock(-YEAR_MS);
        broker.node.clock.advance(KEPT);
        assert_eq!(broker.compact(), (4, 1));
    });
}

#[test]
fn horizon_of_a_clock_ahead_is_lowered() {
    let mut broker = Broker::compacted(0);
    broker.shift_clock(YEAR_MS);
    broker.append(NOW.plus(YEAR_MS), b"key", None);
    assert_eq!(broker.compact(), (2, 0));
    broker.shift_clock(-YEAR_MS);
    assert_eq!(broker.compact(), (3, 0));
    broker.node.clock.advance(KEPT);
    assert_eq!(broker.compact(), (4, 1));
}

#[test]
fn minimum_lag_counts_by_the_right_clock() {
    assert_caught(&[(Defect::ExpireByOwnClock, "compacted early")], |_| {
        let mut broker = Broker::compacted(KEPT_MS);
        broker.append(NOW, b"key", Some(b"value"));
        broker.shift_clock(YEAR_MS);
        assert_eq!(broker.compact(), (0, 0), "compacted early");
        broker.shift_clock(-YEAR_MS);
        assert_eq!(broker.compact(), (0, 0));
        broker.node.clock.advance(KEPT);
        assert_eq!(broker.compact(), (3, 0));
    });
}
