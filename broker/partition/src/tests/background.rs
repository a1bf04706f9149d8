//! Background work follows the load, reports a backlog that grows, and is not slowed by cores.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Barrier};
use std::time::Duration;

use thalweg_config::{BrokerConfig, StorageConfig};
use thalweg_harness::until_blocking;
use thalweg_metrics::Metrics;
use thalweg_problems::{ProblemKind, Readiness};
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression};
use thalweg_protocol::erasure::{ErasedOffsets, ErasedRange};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_runtime::{Clock, ManualClock, Monotonic, Tasks};
use thalweg_storage::{CheckedBatch, CompactionOptions, KeyIndexOptions, KeyIndexStep};
use thalweg_units::{ByteSize, Millis};

use super::node::{NOW, ReplicaNode};
use crate::background::regulator::Regulation;
use crate::{
    Compactor, CompactorOptions, Partition, PartitionSettings, PartitionTable, ReplicaDurability,
    Throttle,
};

const MIB: u64 = 1 << 20;

/// One disk with logs that have no other replica.
struct Broker {
    node: ReplicaNode,
    table: Arc<PartitionTable>,
    metrics: Arc<Metrics>,
    readiness: Readiness,
}

impl Broker {
    fn new() -> Self {
        let node = ReplicaNode::new(1, ReplicaDurability::Synced);
        let directories = vec![Arc::clone(node.partition.directory())];
        let table = Arc::new(PartitionTable::new(node.me.broker, directories));
        let metrics = Metrics::new(&BrokerConfig::default());
        Self { node, table, metrics, readiness: Readiness::new() }
    }

    fn add_log(&self, number: i32, is_compacted: bool) -> Arc<Partition> {
        let log = self.node.sole_replica_of(number, ReplicaDurability::Synced);
        let mut settings = PartitionSettings::clone(&log.settings());
        settings.log.compaction = is_compacted.then(CompactionOptions::default);
        log.alter(settings).unwrap();
        self.table.insert(Arc::clone(&log));
        log
    }

    /// Appends one batch, and returns its size.
    fn append(&self, log: &Arc<Partition>, keys: std::ops::Range<u32>, value_bytes: usize) -> u64 {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        let value = vec![7; value_bytes];
        for key in keys {
            builder.try_append(NOW, Some(&key.to_be_bytes()), Some(&value), &[]).unwrap();
        }
        let bytes = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        let size = bytes.len() as u64;
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        log.append(&batch, LeaderEpoch::UNCHECKED, true, NOW).unwrap();
        self.node.sync();
        size
    }

    fn close_segment(&self, log: &Arc<Partition>) {
        log.close_segment(NOW, true).unwrap();
        self.node.sync();
    }

    fn start_compactor(
        &self,
        cores: usize,
        memory_bytes_max: usize,
        clock: Arc<dyn Clock>,
    ) -> Compactor {
        let interval = Duration::from_millis(1);
        let options = CompactorOptions { interval, memory_bytes_max, cores };
        let throttle = Arc::new(Throttle::new(u64::MAX));
        let table = Arc::clone(&self.table);
        let metrics = Arc::clone(&self.metrics.compaction);
        Compactor::start(options, throttle, table, clock, metrics, &Tasks::new(|_| {})).unwrap()
    }

    fn regulation(&self, config: &StorageConfig) -> Regulation {
        let table = Arc::clone(&self.table);
        let now = self.node.now();
        let mut regulation =
            Regulation::new(config, table, &self.metrics, self.readiness.clone(), now);
        regulation.step(now);
        regulation
    }

    fn step_after(&self, regulation: &mut Regulation, seconds: u64) {
        self.node.clock.advance(Duration::from_secs(seconds));
        regulation.step(self.node.now());
    }

    fn metric(&self, series: &str) -> u64 {
        let number = |line: &str| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok();
        self.metrics.render().lines().find_map(number).unwrap()
    }

    fn of_work(&self, metric: &str, work: &str) -> u64 {
        self.metric(&format!("thalweg_background_{metric}{{work=\"{work}\"}}"))
    }
}

/// Compacts eight logs, each with 400 keys twice. Returns the bytes that the passes have read.
fn bytes_read_by_compaction(cores: usize, memory_bytes_max: usize) -> u64 {
    let broker = Broker::new();
    for number in 1..=8 {
        let log = broker.add_log(number, true);
        for first in [0, 100, 200, 300, 0, 100, 200, 300] {
            broker.append(&log, first..first + 100, 20);
        }
        broker.close_segment(&log);
    }
    let clock = Arc::<ManualClock>::clone(&broker.node.clock);
    let compactor = broker.start_compactor(cores, memory_bytes_max, clock);
    until_blocking("all logs are compacted", || {
        broker.metric("thalweg_compaction_runs_total") >= 8
    });
    compactor.stop();
    broker.metric("thalweg_compaction_read_bytes_total")
}

#[test]
fn more_cores_compact_with_the_same_bytes() {
    let memory_of_one_run = 16 << 10;
    let with_two_cores = bytes_read_by_compaction(2, memory_of_one_run);
    assert_eq!(bytes_read_by_compaction(64, memory_of_one_run), with_two_cores);
    assert_eq!(bytes_read_by_compaction(64, 8 * memory_of_one_run), with_two_cores);
    let with_divided_memory = bytes_read_by_compaction(2, memory_of_one_run / 8);
    assert!(with_divided_memory > 4 * with_two_cores, "the memory does not matter to these logs");
}

/// Holds one caller of [`Clock::now`] until another thread has passed `pause` twice.
#[derive(Debug)]
struct PausingClock {
    time: Arc<ManualClock>,
    calls_before_pause: AtomicI64,
    pause: Barrier,
}

impl Clock for PausingClock {
    fn now(&self) -> Monotonic {
        if self.calls_before_pause.fetch_sub(1, Ordering::SeqCst) == 0 {
            self.pause.wait();
            self.pause.wait();
        }
        self.time.now()
    }

    fn wall(&self) -> TimestampMs {
        self.time.wall()
    }
}

#[test]
fn segment_that_closes_as_a_run_begins_adds_no_passes() {
    for calls in 0..6 {
        let broker = Broker::new();
        let log = broker.add_log(1, true);
        let mut bytes = broker.append(&log, 0..1, 20);
        broker.close_segment(&log);
        let clock = Arc::new(PausingClock {
            time: Arc::clone(&broker.node.clock),
            calls_before_pause: AtomicI64::new(calls),
            pause: Barrier::new(2),
        });
        let compactor = broker.start_compactor(2, 1 << 20, Arc::<PausingClock>::clone(&clock));
        clock.pause.wait();
        bytes += broker.append(&log, 0..1_000, 20);
        broker.close_segment(&log);
        clock.pause.wait();
        until_blocking("the log is compacted", || log.reader().uncompacted_bytes() == 0);
        compactor.stop();
        let read = broker.metric("thalweg_compaction_read_bytes_total");
        assert!(read < 3 * bytes, "after {calls} calls, {read} bytes were read for {bytes}");
    }
}

#[test]
fn rates_follow_the_appends_unless_they_are_set() {
    let broker = Broker::new();
    let plain = broker.add_log(1, false);
    let compacted = broker.add_log(2, true);
    let scrub_interval_ms = Millis::seconds(4);
    let following = StorageConfig { scrub_interval_ms, ..StorageConfig::default() };
    let rate = Some(ByteSize::mib(3));
    let fixed = StorageConfig {
        compaction_bytes_per_second_max: rate,
        key_index_bytes_per_second: rate,
        scrub_bytes_per_second: rate,
        ..following.clone()
    };
    let mut regulations = [&following, &fixed].map(|config| broker.regulation(config));
    let rates = |regulation: &Regulation| {
        let throttles = regulation.throttles();
        [throttles.compaction, throttles.key_index, throttles.scrub].map(|it| it.bytes_per_second())
    };
    assert_eq!(rates(&regulations[0]), [64 * MIB, 64 * MIB, 8 * MIB]);

    let append = |log, batches| (0..batches).map(|_| broker.append(log, 0..1, 1_000_000)).sum();
    let to_plain: u64 = append(&plain, 10);
    let to_compacted: u64 = append(&compacted, 14);
    broker.node.clock.advance(Duration::from_secs(1));
    for regulation in &mut regulations {
        regulation.step(broker.node.now());
    }
    let stored = to_plain + to_compacted;
    let expected = [8 * to_compacted, 2 * (stored + to_compacted), stored / 4 * 2];
    assert_eq!(rates(&regulations[0]), expected);
    assert_eq!(rates(&regulations[1]), [3 * MIB; 3]);
}

#[test]
fn backlogs_show_the_bytes_that_wait() {
    let broker = Broker::new();
    let log = broker.add_log(1, true);
    let mut regulation = broker.regulation(&StorageConfig::default());
    let bytes = broker.append(&log, 0..100, 1_000);
    broker.close_segment(&log);
    let mut backlogs = || {
        broker.step_after(&mut regulation, 60);
        ["compaction", "key_index"].map(|work| broker.of_work("backlog_bytes", work))
    };
    assert_eq!(backlogs(), [bytes, bytes]);

    let index = || log.reader().index_keys(log.high_watermark(), &KeyIndexOptions::default());
    while index().unwrap() != KeyIndexStep::Idle {}
    assert_eq!(backlogs(), [bytes, 0]);

    let options =
        CompactorOptions { interval: Duration::ZERO, memory_bytes_max: 1 << 16, cores: 1 };
    let clock = Arc::clone(&broker.node.clock);
    let metrics = Arc::clone(&broker.metrics.compaction);
    Compactor::stepped(options, Arc::clone(&broker.table), clock, metrics).run();
    assert_eq!(backlogs(), [0, 0]);
}

#[test]
fn segments_to_erase_from_are_a_backlog_of_compaction() {
    let broker = Broker::new();
    let log = broker.add_log(1, false);
    let sizes = [100, 200, 400].map(|value_bytes| {
        let bytes = broker.append(&log, 0..10, value_bytes);
        broker.close_segment(&log);
        bytes
    });
    let named = |offset| ErasedRange {
        start: Offset::new(offset),
        end: Offset::new(offset + 1),
        leader_epoch: LeaderEpoch::FIRST,
        includes_earlier_epochs: false,
    };
    let erased: ErasedOffsets = [5, 25].map(named).into_iter().collect();
    let mut regulation = broker.regulation(&StorageConfig::default());
    for (from, expected) in [(0, sizes[0] + sizes[2]), (10, sizes[2]), (30, 0)] {
        let bytes = log.reader().bytes_to_erase(&erased, Offset::new(from));
        regulation.throttles().compaction.set_unerased_bytes(bytes);
        broker.step_after(&mut regulation, 1);
        assert_eq!(broker.of_work("backlog_bytes", "compaction"), expected);
    }
}

#[test]
fn requested_run_may_end_inside_a_segment() {
    let broker = Broker::new();
    let log = broker.add_log(1, true);
    // The minimum lag prevents any other run.
    let mut settings = PartitionSettings::clone(&log.settings());
    settings.log.compaction =
        Some(CompactionOptions { lag_ms_min: 3_600_000, ..CompactionOptions::default() });
    log.alter(settings).unwrap();
    for _ in 0..5 {
        broker.append(&log, 0..1, 20);
    }
    broker.close_segment(&log);
    let clock = Arc::<ManualClock>::clone(&broker.node.clock);
    let compactor = broker.start_compactor(1, 1 << 16, clock);
    let removed = || broker.metric("thalweg_compaction_removed_records_total");
    for (end, removed_records) in [(2, 1), (5, 4)] {
        compactor.handle().ask(log.topic_partition(), Some(Offset::new(end)));
        until_blocking("the run ends", || {
            !compactor.handle().standing(log.topic_partition()).is_asked
        });
        assert_eq!((log.reader().cleaned_end().get(), removed()), (end, removed_records));
    }
    compactor.stop();
}

#[test]
fn only_work_without_a_rest_is_reported() {
    let broker = Broker::new();
    let log = broker.add_log(1, true);
    let mut regulation = broker.regulation(&StorageConfig::default());
    let throttles = regulation.throttles();
    let works = [
        ("compaction", &throttles.compaction),
        ("key_index", &throttles.key_index),
        ("scrub", &throttles.scrub),
    ];
    // In turn, each work gets nothing done. Last, all of them rest.
    for stuck in ["compaction", "key_index", "scrub", "none"] {
        for _ in 0..10 {
            broker.append(&log, 0..1, 70_000);
            broker.close_segment(&log);
            for (_, throttle) in works.iter().filter(|(work, _)| *work != stuck) {
                throttle.idle(Duration::from_secs(1), drop);
            }
            broker.step_after(&mut regulation, 300);
        }
        for (work, _) in works {
            assert_eq!(broker.of_work("behind", work), u64::from(work == stuck), "{stuck}");
        }
        let kinds: Vec<_> = broker.readiness.listed().iter().map(|entry| entry.kind).collect();
        let expected = (stuck != "none").then_some(ProblemKind::BackgroundBehind);
        assert_eq!(kinds, Vec::from_iter(expected), "{stuck}");
    }
}

#[test]
fn long_rewrite_of_old_records_is_not_reported() {
    let broker = Broker::new();
    let log = broker.add_log(1, true);
    let mut regulation = broker.regulation(&StorageConfig::default());
    let throttle = regulation.throttles().compaction;
    for _ in 0..10 {
        let bytes = broker.append(&log, 0..1, 70_000);
        throttle.add_rewritten(bytes);
        broker.step_after(&mut regulation, 300);
        assert_eq!(broker.of_work("behind", "compaction"), 0);
    }
    assert!(broker.of_work("backlog_bytes", "compaction") > 700_000);
}
