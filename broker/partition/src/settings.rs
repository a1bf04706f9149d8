//! The settings of a partition, from those of its topic and its broker.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_config::{
    BrokerConfig, MirrorSettings, SchemaValidation, StoredCompression, TopicConfig,
};
use thalweg_protocol::batch::{Compression, TimestampType};
use thalweg_storage::{
    CompactionOptions, LARGE_SCRATCH_BYTES, LogOptions, RetentionLimits, TailRewrite,
};

use crate::state::high_watermark::ReplicaDurability;

/// The largest allowed ratio between decompressed and compressed size of a batch: far above that of
/// real records, far below that of a decompression bomb.
const COMPRESSION_RATIO_MAX: usize = 1_000;

/// Maximum number of bytes to which one batch may decompress, and so the memory that its validation
/// may use.
const UNCOMPRESSED_BYTES_MAX: usize = LARGE_SCRATCH_BYTES;

/// The most time that a delayed job must have left for its run before retention may delete it.
const RUN_MARGIN_MS_MAX: i64 = 60_000;

/// A codec and its level.
pub type Codec = (Compression, Option<i32>);

/// The settings that only a tiered partition has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TierSettings {
    /// The limits for disks and store together. The options of the log have those for the disk.
    pub retention: RetentionLimits,
    /// Whether new records are uploaded.
    pub uploads: bool,
}

impl TierSettings {
    pub fn of(topic: &TopicConfig) -> Self {
        Self { retention: retention(topic), uploads: !topic.remote_log_copy_disable }
    }
}

/// The settings of a partition; replaced when the topic is altered.
#[derive(Clone, Debug)]
pub struct PartitionSettings {
    /// Options of the log.
    pub log: LogOptions,
    /// When a replica counts as having a record.
    pub durability: ReplicaDurability,
    /// The longest time until a record of a `replicated` topic is synced. The flusher has a limit
    /// of its own.
    pub sync_within: Duration,
    /// The largest batch, in bytes.
    pub batch_bytes_max: usize,
    /// Maximum number of bytes to which a compressed batch may decompress.
    pub uncompressed_bytes_max: usize,
    /// The largest allowed ratio between decompressed and compressed size.
    pub compression_ratio_max: usize,
    /// How far a record's timestamp may be before the broker's clock, in milliseconds.
    pub timestamp_before_ms_max: i64,
    /// How far a record's timestamp may be after the broker's clock, in milliseconds.
    pub timestamp_after_ms_max: i64,
    /// Whether each record must have a key: the topic is compacted.
    pub keys_required: bool,
    /// `None` unless the records of producers must name registered schemas.
    pub validation: Option<SchemaValidation>,
    /// The codec in which batches are stored, and its level; `None` if they stay as the producer
    /// compressed them.
    pub codec: Option<Codec>,
    /// `None` unless the topic is tiered.
    pub tiering: Option<TierSettings>,
    /// A leader takes the state from its [`Leadership`](crate::Leadership) instead.
    pub mirror: MirrorSettings,
    /// False for an internal topic, which no queue can read.
    pub may_have_jobs: bool,
    /// See [`TopicConfig::has_default_retention`].
    pub has_default_retention: bool,
}

impl PartitionSettings {
    /// Resolves the settings: the topic's own ones, then the broker's defaults.
    pub fn of_topic(broker: &BrokerConfig, own: &BTreeMap<String, String>) -> Self {
        let topic = TopicConfig::resolve(&broker.topic_defaults, own);
        let has_default_retention = topic.has_default_retention(&broker.topic_defaults);
        Self { has_default_retention, ..Self::new(broker, &topic) }
    }

    /// The settings of a topic whose defaults are resolved already.
    pub fn new(broker: &BrokerConfig, topic: &TopicConfig) -> Self {
        let durability = match topic.durability {
            thalweg_config::Durability::Synced => ReplicaDurability::Synced,
            thalweg_config::Durability::Replicated => ReplicaDurability::Replicated,
        };
        let log = log_options(broker, topic);
        // The producer's timestamps do not matter if the broker replaces them.
        let timestamp_limit = |ms| match log.timestamp_type {
            TimestampType::CreateTime => ms,
            TimestampType::LogAppendTime => i64::MAX,
        };
        Self {
            durability,
            sync_within: Duration::from_millis(u64::try_from(topic.flush_ms).unwrap_or(u64::MAX)),
            batch_bytes_max: usize::try_from(log.batch_bytes_max).unwrap_or(usize::MAX),
            // A batch that would be allowed without compression is also allowed with it.
            uncompressed_bytes_max: usize::try_from(log.batch_bytes_max)
                .map_or(usize::MAX, |bytes| bytes.max(UNCOMPRESSED_BYTES_MAX)),
            compression_ratio_max: COMPRESSION_RATIO_MAX,
            timestamp_before_ms_max: timestamp_limit(topic.message_timestamp_before_max_ms),
            timestamp_after_ms_max: timestamp_limit(topic.message_timestamp_after_max_ms),
            keys_required: log.compaction.is_some(),
            validation: topic.validation,
            codec: match topic.compression_type {
                StoredCompression::Producer => None,
                StoredCompression::Uncompressed => Some((Compression::None, None)),
                StoredCompression::Gzip => {
                    Some((Compression::Gzip, Some(topic.compression_gzip_level)))
                }
                StoredCompression::Snappy => Some((Compression::Snappy, None)),
                StoredCompression::Lz4 => Some((Compression::Lz4, None)),
                StoredCompression::Zstd => {
                    Some((Compression::Zstd, Some(topic.compression_zstd_level)))
                }
            },
            tiering: topic.remote_storage_enable.then(|| TierSettings::of(topic)),
            mirror: topic.mirror,
            may_have_jobs: true,
            has_default_retention: false,
            log,
        }
    }

    /// The age at which records are deleted, on the disks and in the store.
    pub fn retention_ms(&self) -> Option<i64> {
        self.tiering.map_or(self.log.retention_ms, |tiering| tiering.retention.ms)
    }

    /// Whether the deletion by age waits for [queues](crate::QueueHolds).
    pub fn retention_waits(&self) -> bool {
        self.may_have_jobs && self.has_default_retention && self.retention_ms().is_some()
    }

    /// The longest delay after which a new job can still run; `None` if retention sets no limit.
    pub fn delay_ms_max(&self) -> Option<i64> {
        let retention_ms = self.retention_ms().filter(|_| !self.retention_waits())?;
        Some(retention_ms - RUN_MARGIN_MS_MAX.min(retention_ms / 10))
    }

    /// Switches retention and compaction off.
    pub fn keep_all_records(&mut self) {
        self.log.retention_ms = None;
        self.log.retention_bytes = None;
        self.log.compaction = None;
        if let Some(tiering) = &mut self.tiering {
            tiering.retention = RetentionLimits { ms: None, bytes: None };
        }
    }
}

/// The limits for the whole log. A mirror has none: its copier follows the log start of the source.
fn retention(topic: &TopicConfig) -> RetentionLimits {
    if topic.is_mirror() {
        RetentionLimits { ms: None, bytes: None }
    } else {
        topic.retention_limits()
    }
}

/// The limits for the records on the disk.
fn local_retention(topic: &TopicConfig) -> RetentionLimits {
    const AS_RETENTION: i64 = -2;
    if !topic.remote_storage_enable {
        return retention(topic);
    }
    let mut limits = topic.retention_limits();
    if topic.local_retention_ms != AS_RETENTION {
        limits.ms = Some(topic.local_retention_ms).filter(|ms| *ms >= 0);
    }
    if topic.local_retention_bytes != AS_RETENTION {
        limits.bytes = u64::try_from(topic.local_retention_bytes).ok();
    }
    limits
}

fn log_options(broker: &BrokerConfig, topic: &TopicConfig) -> LogOptions {
    let retention = local_retention(topic);
    // A tiered topic can inherit the policy only from a default that a broker's file has got since.
    let compacts = topic.cleanup_policy.compacts() && !topic.remote_storage_enable;
    let compaction = compacts.then(|| CompactionOptions {
        dirty_ppm_min: topic.min_cleanable_dirty_ratio.ppm(),
        lag_ms_min: topic.min_compaction_lag_ms,
        lag_ms_max: topic.max_compaction_lag_ms,
        delete_retention_ms: topic.delete_retention_ms,
    });
    let frame_bytes_max = u32::try_from(broker.limits.frame_bytes_max.bytes()).unwrap_or(u32::MAX);
    LogOptions {
        segment_bytes: topic.segment_bytes,
        segment_ms: compaction
            .map_or(topic.segment_ms, |compaction| topic.segment_ms.min(compaction.lag_ms_half())),
        index_interval_bytes: topic.index_interval_bytes,
        // As in Kafka, a batch is never larger than a segment. The limit of requests also bounds
        // what it may decompress to.
        batch_bytes_max: topic.max_message_bytes.min(topic.segment_bytes).min(frame_bytes_max),
        retention_ms: retention.ms,
        retention_bytes: retention.bytes,
        is_tiered: topic.remote_storage_enable,
        compaction,
        timestamp_type: match topic.message_timestamp_type {
            thalweg_config::TimestampType::CreateTime => TimestampType::CreateTime,
            thalweg_config::TimestampType::LogAppendTime => TimestampType::LogAppendTime,
        },
        preallocate: topic.preallocate,
        producers_max: usize::try_from(broker.limits.producers_per_partition_max)
            .unwrap_or(usize::MAX),
        producer_expiration_ms: topic.producer_id_expiration_ms,
        tracks_origin: topic.mirror.first_epoch.is_some(),
        tail_rewrite: match topic.durability {
            thalweg_config::Durability::Synced => TailRewrite::AtOnce,
            thalweg_config::Durability::Replicated => TailRewrite::Late,
        },
        ..LogOptions::default()
    }
}
