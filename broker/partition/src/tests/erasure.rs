//! Old values and tombstones leave the disk in their stated times, also without further records.

use std::sync::Arc;
use std::time::Duration;

use thalweg_config::BrokerConfig;
use thalweg_metrics::{CompactionMetrics, Metrics};
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression};
use thalweg_protocol::{LeaderEpoch, ProducerEpoch, ProducerId, Sequence};
use thalweg_runtime::Clock;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{CheckedBatch, CompactionOptions, JOURNAL_FOLDER, JournalLimits};

use super::node::ReplicaNode;
use crate::{Compactor, CompactorOptions, Leadership, PartitionSettings, ReplicaDurability};

const WEEK_HOURS: u32 = 7 * 24;

/// The only replica of a compacted partition.
struct Broker {
    node: ReplicaNode,
    metrics: Arc<CompactionMetrics>,
    epoch: i32,
}

impl Broker {
    fn new() -> Self {
        let node = ReplicaNode::new(1, ReplicaDurability::Synced);
        node.lead_by(&Leadership::sole(node.me.broker, LeaderEpoch::new(1)));
        let metrics = Arc::clone(&Metrics::new(&BrokerConfig::default()).compaction);
        let broker = Self { node, metrics, epoch: 1 };
        broker.alter(CompactionOptions::default());
        broker
    }

    /// Has just compacted the tombstone of the key `customer`, in a batch with another record.
    fn with_tombstone() -> Self {
        let broker = Self::new();
        broker.append(&[("customer", None), ("other", Some("stays"))]);
        broker.node.partition.close_segment(broker.node.clock.stamp(), true).unwrap();
        broker.node.sync();
        assert_eq!(broker.pass_hours(1), 1);
        broker
    }

    fn alter(&self, rules: CompactionOptions) {
        let mut settings = PartitionSettings::clone(&self.node.partition.settings());
        settings.log.retention_ms = None;
        settings.log.compaction = Some(rules);
        self.node.partition.alter(settings).unwrap();
    }

    fn restart(&mut self) {
        self.node.table().note_appends(self.node.partition.directory());
        self.node.restart();
        self.epoch += 1;
        self.node.lead_by(&Leadership::sole(self.node.me.broker, LeaderEpoch::new(self.epoch)));
    }

    fn append(&self, records: &[(&str, Option<&str>)]) {
        let now = self.node.clock.stamp();
        let mut builder = BatchBuilder::new(Compression::None, 1 << 16);
        for (key, value) in records {
            builder.try_append(now, Some(key.as_bytes()), value.map(str::as_bytes), &[]).unwrap();
        }
        let bytes = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        self.node.partition.append(&batch, LeaderEpoch::UNCHECKED, true, now).unwrap();
        self.node.sync();
    }

    /// Returns the number of runs.
    fn pass_hours(&self, hours: u32) -> usize {
        let options =
            CompactorOptions { interval: Duration::ZERO, memory_bytes_max: 1 << 16, cores: 1 };
        let table = Arc::new(self.node.table());
        let clock = Arc::clone(&self.node.clock);
        let compactor = Compactor::stepped(options, table, clock, Arc::clone(&self.metrics));
        let mut runs = 0;
        for _ in 0..hours {
            self.node.clock.advance(Duration::from_hours(1));
            runs += compactor.run().len();
            self.node.sync();
        }
        runs
    }

    /// Whether a file of the partition or of the journal contains `text`.
    fn stores(&self, text: &str) -> bool {
        let ReplicaNode { disk, partition, .. } = &self.node;
        let mut files = disk.list(partition.reader().folder()).unwrap();
        files.extend(disk.list(&partition.dir().path().join(JOURNAL_FOLDER)).unwrap_or_default());
        files.iter().any(|file| {
            String::from_utf8_lossy(&disk.read_small(file, usize::MAX).unwrap()).contains(text)
        })
    }
}

#[test]
fn quiet_log_loses_its_tombstone_by_one_run() {
    for restarts in [false, true] {
        let mut broker = Broker::with_tombstone();
        for (hours, runs, is_kept) in [(24, 0, true), (3, 1, false), (WEEK_HOURS, 0, false)] {
            if restarts {
                broker.restart();
            }
            assert_eq!((broker.pass_hours(hours), broker.stores("customer")), (runs, is_kept));
        }
        assert!(broker.stores("stays"));
    }
}

#[test]
fn shorter_retention_applies_to_compacted_tombstones() {
    let broker = Broker::with_tombstone();
    broker.alter(CompactionOptions { delete_retention_ms: 1_000, ..CompactionOptions::default() });
    assert_eq!((broker.pass_hours(3), broker.stores("customer")), (2, false));
}

#[test]
fn small_change_is_compacted_within_a_week() {
    for restarts in [false, true] {
        let mut broker = Broker::new();
        broker.append(&[("customer", Some("address")), ("large", Some(&"x".repeat(9_000)))]);
        assert_eq!(broker.pass_hours(WEEK_HOURS + 1), 1);
        broker.append(&[("customer", None)]);
        for _ in 0..7 {
            broker.pass_hours(24);
            broker.append(&[("other", Some("value"))]);
            if restarts {
                broker.restart();
            }
        }
        assert!(!broker.stores("address"), "{restarts}");
        broker.pass_hours(27);
        assert!(!broker.stores("customer") && broker.stores("large"), "{restarts}");
    }
}

#[test]
fn compacted_value_leaves_the_journal_within_a_minute() {
    let mut broker = Broker::new();
    broker.node.partition.directory().allow_journal(JournalLimits::new(1 << 18, 8));
    broker.node.background.flusher.maintain_journal();
    broker.append(&[("customer", Some("address"))]);
    broker.append(&[("customer", None)]);
    assert!(broker.pass_hours(WEEK_HOURS + 1) > 0);
    assert!(broker.stores("address"), "vacuous: the journal has no copy");
    for _ in 0..60 {
        broker.node.background.flusher.maintain_journal();
        broker.node.clock.advance(Duration::from_secs(1));
    }
    assert!(!broker.stores("address"));
    assert!(!broker.node.partition.dir().journal_work().has_records);
}
